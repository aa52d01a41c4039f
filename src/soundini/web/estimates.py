"""Estimate how long an edit will take, from its form alone. The page shows the estimate on the button that starts the edit.

``editing/cost.py`` needs a planned edit, which is too slow after every change. A *take* is a job that runs diffusion, and the
*prior* is its diffusion model. Sampling time is measured in *products*, the time of a benchmark matrix product on this machine.
"""

from collections import deque
from functools import cache
from typing import Literal

import numpy as np

from soundini.base.pace import slowness, time_trial
from soundini.base.threads import thread_count
from soundini.config.pointing import parse_during
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import is_sampled
from soundini.models.pack import Pack
from soundini.models.packs import with_prior
from soundini.sampling.windows.plan import spread_keyframes, stride_at
from soundini.scene.objects.followed import SURVEY_SECONDS
from soundini.scene.objects.following import FOLLOWING_SECONDS, load_network
from soundini.web.form import EditForm, steps_of
from soundini.web.resolved_form import ResolvedForm

# Processor seconds of each stage of an export: (per frame, per megapixel of the frame).
_CODING = (0.0, 0.11)
_FULL_SIZE_DRAWING = (0.0, 0.06)
_PARSING = (0.015, 0.05)
_MASK_TRACKING = (0.05, 0.07)
_OBJECT_TRACKING = (FOLLOWING_SECONDS, 0.05)
_FIGURE_TRACKING = (SURVEY_SECONDS, 0.05)
_PAINTING = (0.07, 0.23)
_COMPOSITING = (0.05, 0.15)

_EXPORT_FACTOR = 1.2
"""Ratio of the processor time of drawing an exported frame to that of a preview frame."""
_PREVIEW_FRAME_SECONDS = 0.045
"""Default processor time of a preview frame, used until one has been timed."""
_COPYING_SECONDS = 0.05
"""Processor time per megapixel of unedited frames. They are written twice: to the result, and to the copy of the source."""
LOADING_SECONDS = 10
"""Time that a server's first take spends importing libraries and loading networks."""
_THREAD_EXPONENT = 0.7
"""Speed grows with the number of threads to this power."""
_MATRIX_STACK = 512, 64, 64
"""Shape of the benchmark matrices. They are small enough for one thread, since several would stall on a busy machine."""
_LOADING_PRODUCTS = 3500
"""Time of loading CLIP and the prior."""
_MATERIAL_VIEW_PRODUCTS = 62
"""Time per CLIP view and step of sampling a material."""
_TAKE_PIXEL_PRODUCTS = 1.87e-4
"""Time per step and pixel (of the frame and CLIP views) with ``paper-small``, which has a slim prior and sparse guidance."""
_PRIOR_PIXEL_SECONDS = 1.5e-5
"""Default processor time per pixel and step of any other prior, used until that prior has been loaded and timed."""
_CLIP_VIEW_SIDE = 224
_USUAL_FRAME_RATE = 24
_MIN_FRAMES_TO_LEARN = 5
"""Minimum length of an edit that corrects the estimates. Shorter edits are dominated by their start-up time."""
_REMEMBERED_PARTS = 64


class Estimator:
    """Estimates how long edits take on this machine. Each finished edit corrects the next estimate.

    Args:
        has_own_prior: whether takes use a custom prior instead of the one in ``paper-small``.
    """

    def __init__(self, models: str, *, has_own_prior: bool = False) -> None:
        self._models = models
        self._has_own_prior = has_own_prior
        self._prior_pixel_seconds: dict[bool, float] = {}  # keyed by `is_take`
        self._threads = 0
        self._load_factor = 1.0  # wall time over processor time
        self._preview_frame: tuple[float, float] | None = None  # its wall and processor seconds
        self._drawing_correction = 1.0
        self._corrections: dict[Literal["take", "material"], float] = {}
        self._parts_with_tracked_figures: deque[object] = deque(maxlen=_REMEMBERED_PARTS)

    @property
    def _speedup(self) -> float:
        return max(1, self._threads) ** _THREAD_EXPONENT

    def calibrate(self, pack: Pack, *, is_take: bool = False) -> None:
        """Count the threads, measure how busy the machine is, and time the pack's prior once if it is loaded."""
        is_needed = is_take not in self._prior_pixel_seconds and (
            self._has_own_prior or not is_take
        )
        if is_needed and pack.has_prior and with_prior(pack).decoder is None:
            from soundini.sampling.cost import time_network

            seconds, side = time_network(with_prior(pack).denoiser)
            self._prior_pixel_seconds[is_take] = seconds / side**2
        if self._preview_frame is None:  # a timed preview already includes the load
            _, self._load_factor = _time_product()
        self._threads = thread_count()

    def estimate(self, edit: ResolvedForm, untracked: int, *, has_samples: bool) -> float | None:
        """Estimate the seconds of an edit, or return None before :meth:`calibrate`.

        Args:
            untracked: number of the edit's objects that are still to be tracked.
            has_samples: whether the take's samples are already stored, so that only compositing remains.
        """
        form, facts = edit.form, edit.facts
        pixels = facts.width * facts.height
        seconds = self.frames_seconds(edit.recipe, edit.edited_frame_count, pixels, form, untracked)
        seconds = seconds and seconds + self.copying_seconds(edit)
        if form.is_generated:
            sampling = sum(
                self._take_seconds(recipe, edit.span, facts.frame_rate)
                for single, recipe in zip(form.per_sound, edit.recipes, strict=True)
                if single.generate and not has_samples
            )
            return self._corrections.get("take", 1.0) * ((seconds or 0.0) + sampling)
        if form.description is not None and not form.material:
            painting = (seconds or 0.0) if form.scope == "all" else 0.0
            return painting + self.material_seconds(edit.recipe)
        return seconds

    def frames_seconds(
        self, recipe: Recipe, frames: int, pixels: int, form: EditForm, untracked: int = 0
    ) -> float | None:
        """Estimate the time for ``frames`` frames of ``pixels`` pixels each, without the sampling of a take or a material."""
        if not self._threads:
            return None
        wall_seconds, processor_seconds = self._preview_frame or (
            _PREVIEW_FRAME_SECONDS * self._load_factor / self._speedup,
            _PREVIEW_FRAME_SECONDS,
        )
        stages = [_CODING]
        if form.is_generated:  # a take downloads SAM first, so it always tracks
            stages += [_OBJECT_TRACKING] * untracked
            if not form.object and _part_of(form) not in [*self._parts_with_tracked_figures]:
                stages.append(_FIGURE_TRACKING)
        elif load_network():
            stages += [_OBJECT_TRACKING] * (untracked or recipe.effect.figures == "followed")
        for single in form.per_sound:
            is_drawn = single.description is None
            if is_drawn:
                stages += [_FULL_SIZE_DRAWING, (_EXPORT_FACTOR * processor_seconds, 0.0)]
            else:
                stages.append(_COMPOSITING if single.generate else _PAINTING)
            if single.tracks:
                stages.append(_MASK_TRACKING)
            elif single.object or (single.region and is_drawn):
                stages.append(_PARSING)
        work = sum(fixed + by_size * pixels / 1e6 for fixed, by_size in stages)
        if form.is_generated:  # a take is long, so the current load is ignored
            loading = 0 if "take" in self._corrections else LOADING_SECONDS
            return slowness() * (loading + frames * work / self._speedup)
        seconds = work * wall_seconds / processor_seconds
        if is_sampled(recipe, self._models) and not form.is_described:
            prior_seconds = self._prior_seconds(recipe, is_take=False) * len(form.per_sound)
            seconds += prior_seconds / stride_at(recipe.window, _USUAL_FRAME_RATE)
        return self._drawing_correction * frames * seconds

    def copying_seconds(self, edit: ResolvedForm) -> float:
        """Estimate the time of copying the frames that no sound affects."""
        frames = max(0, edit.frame_count - edit.edited_frame_count)
        megapixels = frames * edit.facts.width * edit.facts.height / 1e6
        return slowness() * _COPYING_SECONDS * megapixels / self._speedup

    def material_seconds(self, recipe: Recipe) -> float:
        """Estimate the time of sampling a material."""
        views = steps_of(recipe) * recipe.guidance.augment.views * recipe.window.frames
        products = _MATERIAL_VIEW_PRODUCTS * views
        products += 0 if "material" in self._corrections else _LOADING_PRODUCTS
        return (
            self._corrections.get("material", 1.0) * products * _product_seconds() / self._speedup
        )

    def _take_seconds(self, recipe: Recipe, span: tuple[float, float], frame_rate: float) -> float:
        """Estimate the time that ``paper-small`` takes to sample one sound. Onsets and cuts add time that is not included."""
        spans = parse_during(recipe.sound.during) or (span,)
        lengths = (round((min(b, span[1]) - max(a, span[0])) * frame_rate) for a, b in spans)
        stride = stride_at(recipe.window, frame_rate)
        frames = sum(len(spread_keyframes(0, n, (), stride)) for n in lengths if n > 0)
        augment = recipe.guidance.augment
        pixels = recipe.region.size**2 + augment.views * (augment.size or _CLIP_VIEW_SIDE) ** 2
        products = _TAKE_PIXEL_PRODUCTS * frames * steps_of(recipe) * pixels
        products += 0 if "take" in self._corrections else _LOADING_PRODUCTS
        own_prior = frames * self._prior_seconds(recipe, is_take=True) if self._has_own_prior else 0
        return products * _product_seconds() / self._speedup + own_prior

    def _prior_seconds(self, recipe: Recipe, *, is_take: bool) -> float:
        """Estimate the time that the prior takes for one frame, in all steps."""
        guess = _PRIOR_PIXEL_SECONDS / max(1, self._threads)
        pixel_seconds = self._prior_pixel_seconds.get(is_take, guess)
        return pixel_seconds * steps_of(recipe) * recipe.region.size**2

    def learn_from_preview(self, wall_seconds: float, processor_seconds: float) -> None:
        """Record the time of a frame of the live preview, which shows what the effect costs and how busy the machine is."""
        if processor_seconds > 0:
            if self._preview_frame is None:  # the correction was based on the default time
                self._drawing_correction = 1.0
            self._preview_frame = wall_seconds, processor_seconds

    def learn_from_drawing(
        self, recipe: Recipe, frames: int, pixels: int, form: EditForm, seconds: float
    ) -> None:
        """Correct :meth:`frames_seconds` by the time of an uninterrupted edit."""
        expected = self.frames_seconds(recipe, frames, pixels, form)
        if expected is not None and frames >= _MIN_FRAMES_TO_LEARN:
            self._drawing_correction *= seconds / expected

    def learn_from_sampling(self, kind: Literal["take", "material"], ratio: float) -> None:
        """Update a correction by the square root of ``ratio``, real over estimated time, since some error is chance."""
        self._corrections[kind] = self._corrections.get(kind, 1.0) * ratio**0.5

    def remember_tracked_figures(self, form: EditForm) -> None:
        """Leave the tracking of figures out of later estimates for the same part of the video."""
        self._parts_with_tracked_figures.append(_part_of(form))


def _part_of(form: EditForm) -> object:
    return form.video, form.start, form.end


def _time_product() -> tuple[float, float]:
    """Return the best time of the benchmark matrix product, in seconds, and the current slowdown from other load."""
    matrices = np.ones(_MATRIX_STACK, np.float32)
    return time_trial(lambda: matrices @ matrices)


@cache
def _product_seconds() -> float:
    return _time_product()[0]
