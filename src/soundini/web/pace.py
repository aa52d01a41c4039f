"""Estimate how long an edit takes, before it begins."""

from collections import deque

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

DOWNLOAD_FACTOR = 1.2
"""A frame of a download takes that factor more processor time than one that was played."""
PLAYED_SECONDS = 0.045
"""Processor time of a played frame, until one was timed."""
THREADS_POWER = 0.7
"""So many threads are as fast as their number to this power."""
CODING = (0.0, 0.11)
ENLARGING = (0.0, 0.06)
PARSING = (0.015, 0.05)
TRACKING = (0.05, 0.07)
FOLLOWING = (FOLLOWING_SECONDS, 0.05)
SURVEYING = (SURVEY_SECONDS, 0.05)
PAINTING = (0.07, 0.23)
COMPOSITING = (0.05, 0.15)
"""Processor seconds that each takes of a download's frame, and more for a million pixels."""
COPYING_SECONDS = 0.05
"""Processor time for a million pixels outside the bars. They are written to the film, and to the copy of its source."""
LOADING_SECONDS = 10
"""Time in which a server's first take imports its libraries and loads its networks."""
VIEW_PRODUCTS = 62
LOADING_PRODUCTS = 3500
"""Times of a view in a step of the light pack, and of loading it, in products of two stacks of matrices."""
PIXEL_PRODUCTS = 1.87e-4
"""Time of a pixel of a frame or of its views in a step of ``paper-small``. Its prior is slim, and only some frames are guided."""
_MATRICES = 512, 64, 64
"""They are so small that one thread multiplies them. On a busy machine, several would mostly wait for each other."""
SAMPLING_SECONDS = 1.5e-5
"""Processor time of any other prior for a pixel. It counts until the first edit that samples has loaded the network."""
_VIEW_SIDE = 224
"""Side in pixels of CLIP's own pictures."""
_USUAL_RATE = 24
MIN_FRAMES = 5
"""Shorter edits say little: most of their time goes into starting."""
_PLAIN = EditForm()
_REMEMBERED = 64
"""Parts of videos whose figures are taken to be followed already."""


class Pace:
    """Estimates how long edits take on this machine. Each finished edit corrects the next estimate.

    Args:
        has_prior: whether takes are sampled by another prior than that of ``paper-small``.
    """

    def __init__(self, models: str, *, has_prior: bool = False) -> None:
        self._models = models
        self._has_prior = has_prior
        self._pixel_seconds: dict[bool, float] = {}  # by whether it is the prior of takes
        self._threads = 0
        self._waiting = 1.0
        self._correction = 1.0
        self._described: float | None = None
        self._generated: float | None = None
        self._surveyed: deque[object] = deque(maxlen=_REMEMBERED)
        self._played: tuple[float, float] | None = None

    def calibrate(self, pack: Pack, *, is_take: bool = False) -> None:
        """Count the threads, see how busy the machine is, and time the diffusion network on small squares if it is loaded."""
        is_needed = is_take not in self._pixel_seconds and (self._has_prior or not is_take)
        if is_needed and pack.has_prior and with_prior(pack).decoder is None:
            from soundini.sampling.cost import time_network

            seconds, side = time_network(with_prior(pack).denoiser)
            self._pixel_seconds[is_take] = seconds / side**2
        self._threads = thread_count()
        _, self._waiting = _product_seconds()

    def observe(self, seconds: float, processor_seconds: float) -> None:
        """Note how long a frame took to draw for playing. That shows what the effect costs, and how busy the machine is."""
        if processor_seconds > 0:
            if self._played is None:  # it corrected another estimate
                self._correction = 1.0
            self._played = seconds, processor_seconds

    def learn(
        self, recipe: Recipe, frames: int, pixels: int, seconds: float, form: EditForm = _PLAIN
    ) -> None:
        """Correct the estimate by an uninterrupted edit."""
        expected = self.seconds(recipe, frames, pixels, form)
        if expected is not None and frames >= MIN_FRAMES:
            self._correction *= seconds / expected

    def seconds(
        self, recipe: Recipe, frames: int, pixels: int, form: EditForm = _PLAIN, unfollowed: int = 0
    ) -> float | None:
        """Estimate the seconds of an edit, or return None before the models are loaded.

        Args:
            pixels: of each frame.
            form: tells its sounds and their masks.
            unfollowed: number of its objects that are still to be followed.
        """
        if not self._threads:
            return None
        waited, played = self._played or (
            PLAYED_SECONDS * self._waiting / self._threads**THREADS_POWER,
            PLAYED_SECONDS,
        )
        costs = [CODING]
        if form.is_generated:  # which downloads the network first
            is_known = _part_of(form) in [*self._surveyed]
            costs += [FOLLOWING] * unfollowed + [SURVEYING] * (not is_known and not form.object)
        elif load_network():
            costs += [FOLLOWING] * (unfollowed or recipe.effect.figures == "followed")
        for alone in form.each:
            is_drawn = alone.description is None
            joining = COMPOSITING if alone.generate else PAINTING
            costs += [ENLARGING, (DOWNLOAD_FACTOR * played, 0.0)] if is_drawn else [joining]
            is_parsed = alone.object or (alone.region and is_drawn)
            costs += [TRACKING] if alone.tracks else [PARSING] if is_parsed else []
        work = sum(each + more * pixels / 1e6 for each, more in costs)
        # A take outlasts what keeps the machine busy now, and has a correction of its own.
        if form.is_generated:
            loading = LOADING_SECONDS * (not self._generated)
            return slowness() * (loading + frames * work / self._threads**THREADS_POWER)
        samples = is_sampled(recipe, self._models) and not form.is_described
        share = 1 / stride_at(recipe.window, _USUAL_RATE)
        sampling = share * self._network_seconds(recipe, is_take=False) * len(form.each) * samples
        return self._correction * frames * (work * waited / played + sampling)

    def copying(self, pixels: int) -> float:
        """Estimate the seconds that the pixels of all frames outside the bars take."""
        return slowness() * COPYING_SECONDS * pixels / 1e6 / max(1, self._threads) ** THREADS_POWER

    def describing(self, recipe: Recipe) -> float:
        """Estimate the seconds in which the light pack samples a material, by how fast matrices are multiplied."""
        views = steps_of(recipe) * recipe.guidance.augment.views * recipe.window.frames
        products = VIEW_PRODUCTS * views + LOADING_PRODUCTS * (self._described is None)
        threads = max(1, self._threads) ** THREADS_POWER
        return (self._described or 1.0) * products * _product_seconds()[0] / threads

    def learn_describing(self, promised: float, seconds: float) -> None:
        """Correct that estimate by half of its error, of which the rest may be chance. The models stay loaded."""
        self._described = (self._described or 1.0) * (seconds / promised) ** 0.5

    def generating(self, recipe: Recipe, part: tuple[float, float], frame_rate: float) -> float:
        """Estimate the seconds in which ``paper-small`` samples a sound. Hits and cuts add some."""
        spans = parse_during(recipe.sound.during) or (part,)
        lengths = (round((min(b, part[1]) - max(a, part[0])) * frame_rate) for a, b in spans)
        stride = stride_at(recipe.window, frame_rate)
        frames = sum(len(spread_keyframes(0, n, (), stride)) for n in lengths if n > 0)
        augment = recipe.guidance.augment
        pixels = recipe.region.size**2 + augment.views * (augment.size or _VIEW_SIDE) ** 2
        products = LOADING_PRODUCTS * (not self._generated)
        products += PIXEL_PRODUCTS * frames * steps_of(recipe) * pixels
        threads = max(1, self._threads) ** THREADS_POWER
        network = frames * self._network_seconds(recipe, is_take=True) * self._has_prior
        return products * _product_seconds()[0] / threads + network

    def _network_seconds(self, recipe: Recipe, *, is_take: bool) -> float:
        """Estimate the seconds that the prior takes for one frame, in all steps."""
        guess = SAMPLING_SECONDS / max(1, self._threads)
        return self._pixel_seconds.get(is_take, guess) * steps_of(recipe) * recipe.region.size**2

    def take(self, seconds: float) -> float:
        """Correct the sum of :meth:`seconds` and :meth:`generating` by earlier takes."""
        return (self._generated or 1.0) * seconds

    def note_take(self, form: EditForm) -> None:
        """Remember that the figures of its part have been followed."""
        self._surveyed.append(_part_of(form))

    def learn_take(self, promised: float, seconds: float) -> None:
        """Correct that estimate by half of its error. The rest may be due to the clip, or to previews that ran beside it."""
        self._generated = (self._generated or 1.0) * (seconds / promised) ** 0.5


def _part_of(form: EditForm) -> object:
    return form.video, form.start, form.end


def _product_seconds() -> tuple[float, float]:
    """Time a product of matrices. What slows it now, such as following an object, mostly ends before sampling."""
    matrices = np.ones(_MATRICES, np.float32)
    return time_trial(lambda: matrices @ matrices)
