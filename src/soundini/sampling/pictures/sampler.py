"""Plan the windows in which a video is sampled, and run the denoising loop on each.

The video is split into *sequences*, each of which shows one continuous effect, such as a sea. A sequence may begin with
*drafts*, single images that its frames are made from: a *swatch* is a flat texture, and a *scenery* is a panorama. A *tuning*
holds the sampling settings of one kind of effect, and a *row* is the index of a frame within the edited part.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property, reduce
from typing import Self

import numpy as np

from soundini.base.boxes import Box, area_size, roi_box, round_side
from soundini.config.recipe import Recipe
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import WindowInputs
from soundini.sampling.methods.dispatch import method_of
from soundini.sampling.methods.method import SOUNDINI, FitStep, Loop
from soundini.sampling.pictures.burning import AFTERBURN_SECONDS, BurningWindow
from soundini.sampling.pictures.coats import CoatWindow
from soundini.sampling.pictures.depths import DepthsWindow
from soundini.sampling.pictures.fires import BurningWorldWindow, FireWindow
from soundini.sampling.pictures.places import SceneryRenderer, Surroundings
from soundini.sampling.pictures.prompts import with_prompts
from soundini.sampling.pictures.regions import RegionWindow, SurfaceWindow
from soundini.sampling.pictures.scene_sampler import SceneSampler
from soundini.sampling.pictures.stems import needs_fewer_keyframes
from soundini.sampling.pictures.swatches import StillWindow, SwatchRenderer
from soundini.sampling.pictures.window import PipelineInputs, SceneRenderer
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.sampling.pipeline.setup import set_up_models
from soundini.sampling.pipeline.stages import (
    PipelineStage,
    gradient_share,
    plan_refinements,
    plan_stages,
    with_steps_for,
)
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.pipeline.tunings import (
    FROM_DRAWING,
    FROM_SWATCH,
    TUNINGS,
    Tuning,
    tunings_of,
)
from soundini.sampling.windows.plan import (
    Kind,
    PlanEntry,
    Window,
    split_frames,
    spread_keyframes,
    stride_at,
)
from soundini.sampling.windows.sampler import WindowTask
from soundini.sampling.windows.stored_sample import StoredSample
from soundini.sound.hearing.looks import is_sky
from soundini.sound.track.deciding import runs_of
from soundini.sound.track.dynamics import LASTING

_MAX_CROP_ASPECT = 3.0
_CROP_MASK_STRIDE = 12
"""Only the mask of every n-th frame is used to find the crop of a surface."""
_CROP_MASK_TRIM = 0.02
"""Fraction of a mask's area that the crop may cut off, both at the top and at the bottom."""
_DEFOCUSED_SCALE = 0.78
"""Factor on the sides of a background that is shown out of focus."""
_DEFOCUSED_SWATCH_SCALE = 0.55
_DEFOCUSED_STRIDE_FACTOR = 1.5
"""Factor on the keyframe spacing of such a background. Its blur hides interpolation errors."""
_CLASS_CHANGE_SECONDS = 1.0
"""Maximum time between a window and a change of the sound's class for the window to be treated as near it."""
_MIN_CHANGE_FACTOR = 0.1
"""Factor on ``guidance.min_change`` in such a window."""
_RENDERERS: dict[Kind, type[SceneRenderer]] = {
    "scenery": SceneryRenderer,
    "swatch": SwatchRenderer,
    "still": StillWindow,
    "frame": RegionWindow,
    "surface": SurfaceWindow,
    "fire": FireWindow,
    "explosion": FireWindow,
    "burning": BurningWindow,
    "coat": CoatWindow,
    "depths": DepthsWindow,
}


@dataclass(frozen=True, eq=False, kw_only=True)
class PipelineSampler(SceneSampler):
    """Samples the frames of a video in windows, each of which shares one keyframe with the next."""

    def split(self) -> list[Window]:
        """Cut each sequence into windows, all with the same crop."""
        onsets = np.flatnonzero(self._timeline.is_onset).tolist()
        # Also sample the frame before an explosion. Flames that are only warped up to it would lift off the ground.
        onsets += [row - 1 for row in onsets if row in self._fire_rows]
        windows: list[Window] = []
        for sequence in self._sequences:
            box = self._crop_of(sequence)
            size = self._sampling_size(sequence.start, box)
            gaps = max(1, self.recipe.window.frames - 1)
            max_keyframes = 1 + math.ceil(gaps / self._tunings[sequence.start].stride_factor)
            rows = spread_keyframes(sequence.start, sequence.stop, onsets, self._strides)
            for first, stop in split_frames(len(rows), max_keyframes):
                start, end = rows[first], rows[stop - 1] + 1
                keyframes = tuple(row - start for row in rows[first:stop])
                windows.append(Window(len(windows), start, end, box, size, keyframes))
        return windows

    def make_plan(self) -> list[PlanEntry]:
        plan: list[PlanEntry] = []
        cuts = set(self.cues.shot_borders)
        for window in self.windows:
            start = window.start
            if window.box is None or not self._is_shown(start):
                plan.append(PlanEntry(window))
                continue
            continues = bool(plan) and plan[-1].window.stop > start
            follows = bool(plan and plan[-1].rows) and start not in cuts
            is_sudden = len(window) == 1 or self._timeline.is_onset[window.sampled_rows[:2]].any()
            fades_in = follows and not (continues or is_sudden)
            rows, kind = window.sampled_rows[continues:], self._entry_kind(start)
            settings = self._settings_near_change(window)
            entry = PlanEntry(window, kind, rows, len(rows), settings=settings, fades_in=fades_in)
            drafts = [] if continues else [*self._plan_drafts(window)]
            for number, each in enumerate([*drafts, entry]):
                predecessor = len(plan) - 1 if continues or number else None
                level = self._noise_level(each)
                plan.append(replace(each, predecessor=predecessor, noise_level=level))
        return plan

    def select(self, frames: list[int]) -> Self:
        """Select frames for a preview. Each uses the swatch of its whole sequence, so the full edit finds that swatch cached."""
        firsts = {
            row: rows.start for rows in self._sequences for row in rows if self._has_swatch(row)
        }
        embeds = self.embeds[[firsts.get(row, row) for row in frames]]
        return replace(super().select(frames), embeds=embeds)

    def renderer(self, task: WindowTask) -> SceneRenderer:
        kind, window = task.entry.kind, task.entry.window
        rows = list(range(window.start, window.stop))
        if kind == "swatch":
            # Computing it together with other frames would change its rounding, and so its cache key.
            sound, numbers = self.dynamics[rows], self.cues.frames[rows]
            timeline = Timeline.of(sound, numbers, self.embeds[rows], self.pack, self.config)
        else:
            timeline = self._timeline.select(rows)
        if self.pack.denoiser.reads_text:
            words, placement = self.recipe.guidance.words, self.placement_of(window.start)
            timeline = with_prompts(timeline, words, placement, kind)
        if task.entry.is_layer and self.staging_of(window.start).is_world:
            return BurningWorldWindow(self, task, timeline)
        return _RENDERERS[kind](self, task, timeline)

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep | FitStep]:
        set_up_models(self.pack, recipe)
        return method_of(recipe).edit(self._loop_of(inputs), recipe, state)

    def cache_of(self, entry: PlanEntry, inputs: WindowInputs) -> StoredSample | None:
        """Return the cache entry of a sample. Its key is a hash of all inputs of the loop, so it cannot go stale."""
        if not self.is_storable or method_of(self.recipe) is not SOUNDINI:
            return None
        loop = self._loop_of(inputs)
        # ``seam.last`` is left out, because a resumed window has recorded some of its steps there already.
        given = loop.stages, loop.start, loop.motion, loop.seam.first, loop.seed
        video = None if entry.is_draft else self.placements.footage.video
        return StoredSample(self.pack, given, self.recipe.compute.compile, video=video)

    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        if not entry.rows:
            return np.zeros(0)
        method, size, row = method_of(self.recipe), self.size_of(entry), entry.window.start
        frames = method.images(entry.pictures)
        if (key := (size, frames, entry.kind, self._tunings[row])) not in self._cost_cache:
            guided, stages = self.guided_of(frames, row), self._stages(size, entry)
            costs = [stage.step_costs(frames, guided, self.pack) for stage in stages]
            self._cost_cache[key] = method.costs(np.concatenate(costs), self.recipe)
        return self._cost_cache[key]

    def guided_of(self, frames: int, row: int) -> int:
        if self.terms or not self.config.share_gradient:
            return frames
        interval = self._strides[row] * self.cues.durations[row]
        return max(1, round(frames / self._tunings[row].guided_stride(interval)))

    def gradient_share(self, entry: PlanEntry) -> float:
        return gradient_share(self._stages(entry.window.size, entry))

    @cached_property
    def stride(self) -> int:
        return round(float(self._strides.mean()))

    @property
    def unweighted(self) -> set[str]:
        names = "sound", "directional", "flow", "background", "range"
        return {name for name in names if not getattr(self.config, f"lambda_{name}")}

    def _loop_of(self, inputs: WindowInputs) -> Loop:
        assert isinstance(inputs, PipelineInputs)
        entry, timeline = inputs.entry, inputs.start.timeline
        if not self.terms:  # a user's loss terms may read any field of the timeline
            timeline, row = timeline.loop_inputs_only(), entry.window.start
            if self._recurs(row) and not entry.is_draft:  # frame numbers seed the noise
                first = next(rows.start for rows in self._sequences if row in rows)
                timeline = replace(timeline, frames=timeline.frames - self.cues.frames[first])
        batch_size = self.recipe.compute.frames_at_once or len(inputs.source)
        return Loop(
            SoundiniPipeline(self.pack),
            BatchedPrior(self.pack.denoiser, batch_size),
            self._stages(inputs.start.size, entry),
            replace(inputs.start, timeline=timeline),
            inputs.pairs if self.config.follows_flow else None,
            self.recipe.seed,
            self.terms,
            inputs.seam,
        )

    def _stages(self, size: tuple[int, int], entry: PlanEntry) -> list[PipelineStage]:
        prior, tuning = self.pack.denoiser, self._tuning_of(entry)
        config = self.config.replace(min_change=self.recipe_of(entry).guidance.min_change)
        config, coarse = with_steps_for(tuning, config), size
        if tuning in (FROM_DRAWING, FROM_SWATCH):
            return plan_refinements(prior, config, size, tuning.stages)
        if 0 < (side := self.recipe.sampling.coarse) < self.recipe.region.size:
            coarse = area_size(Box(0, 0, size[1], size[0]), side, prior.stride)
        return plan_stages(prior, config, coarse, size, tuning)

    def _tuning_of(self, entry: PlanEntry) -> Tuning:
        if entry.kind == "scenery":
            return FROM_DRAWING
        row = entry.window.start
        return FROM_SWATCH if self._has_swatch(row) and not entry.is_draft else self._tunings[row]

    def _noise_level(self, entry: PlanEntry) -> float:
        """Return :attr:`PlanEntry.noise_level`, which differs from the recipe's if the tuning has stages of its own."""
        stages = self._tuning_of(entry).stages
        if stages and self.config.second_stage:
            return round(self.config.strength * stages[0].levels[0], 2)
        return 1.0

    def _settings_near_change(self, window: Window) -> dict[str, float]:
        """Lower the threshold of the directional loss L_DSG near a change of class. Elsewhere, small changes are jitter."""
        times, margin = self.dynamics.times, _CLASS_CHANGE_SECONDS
        ends = times[window.start] - margin, times[window.stop - 1] + margin
        near = self.dynamics.look[slice(*times.searchsorted(ends))]
        if len({look.phrases for look in near}) < 2 or not self.recipe.sampling.aids:
            return {}
        return {"guidance__min_change": _MIN_CHANGE_FACTOR * self.config.min_change}

    def _entry_kind(self, row: int) -> Kind:
        """Return the kind of the entries that show a frame. An explosion that adjoins a fire is sampled as part of it."""
        kind = self.entry_kinds[row]
        if kind == "explosion" and row in self._fire_rows:
            return "fire"
        return "still" if kind == "surface" and self._has_swatch(row) else kind

    def _plan_drafts(self, first: Window) -> Iterator[PlanEntry]:
        """Yield the entries that are sampled once, before the first window of a sequence."""
        row, side, stride = first.start, self.recipe.region.size, self.pack.denoiser.stride

        def draft(kind: Kind, size: tuple[int, int]) -> PlanEntry:
            window = replace(first, stop=row + 1, size=size, keyframes=None)
            return PlanEntry(window, kind, [row], 1, is_draft=True)

        can_sample = self.pack.has_looks and method_of(self.recipe) is SOUNDINI
        if self.staging_of(row).is_world and can_sample:
            yield draft("scenery", Surroundings(self, row).size)
        if self._has_swatch(row):
            side = round_side(TUNINGS["still"].size_factor * side, stride)
            yield draft("swatch", (side, side))

    def _sampling_size(self, row: int, box: Box | None) -> tuple[int, int]:
        side, has_swatch = self.recipe.region.size, self._has_swatch(row)
        if self.config.second_stage:
            side *= (FROM_SWATCH if has_swatch else self._tunings[row]).size_factor
        if self._is_defocused(row):
            side *= _DEFOCUSED_SWATCH_SCALE if has_swatch else _DEFOCUSED_SCALE
        shape = box if box and self.entry_kinds[row] != "coat" else Box(0, 0, 1, 1)
        return area_size(shape, round(side), self.pack.denoiser.stride)

    def _crop_of(self, rows: range) -> Box | None:
        if not self._is_shown(rows.start):
            return None
        is_surface = self.entry_kinds[rows.start] == "surface"
        if is_surface and (box := self.staging_of(rows.start).box(self.frame_size)):
            return box
        if self._recurs(rows.start):
            shot = np.flatnonzero(self.cues.shots == self.cues.shots[rows.start])
            rows = range(shot[0], shot[-1] + 1)
        pad = self.recipe.region.pad
        return roi_box(self._bounds_of(rows), self.frame_size, pad=pad, aspect=_MAX_CROP_ASPECT)

    def _bounds_of(self, rows: range) -> Box:
        """Return the box around the masks of some rows. For a surface, which is extended beyond its crop, ignore specks."""
        if self.entry_kinds[rows.start] == "depths":
            return Box(0, 0, *self.frame_size[::-1])
        whole = reduce(Box.union, filter(None, self.bounds[rows.start : rows.stop]))
        if self.entry_kinds[rows.start] != "surface":
            return whole
        masks, first = self.placements.region.masks, self.placements.footage.frames.start
        ends = []
        for frame in set(self.cues.frames[[*rows[::_CROP_MASK_STRIDE], rows[-1]]].tolist()):
            area = masks[frame - first].mean(1).cumsum()  # from the top down
            limits = _CROP_MASK_TRIM * area[-1], (1 - _CROP_MASK_TRIM) * area[-1]
            ends += [*area.searchsorted(limits) / len(area)]
        top, bottom = (round(end * self.frame_size[0]) for end in (min(ends), max(ends)))
        return replace(whole, y=top, height=bottom + 1 - top)

    def _has_swatch(self, row: int) -> bool:
        can_be_tiled = self.config.second_stage and self.entry_kinds[row] in ("surface", "coat")
        return can_be_tiled and self._tunings[row] is TUNINGS["still"]

    def _is_defocused(self, row: int) -> bool:
        staging = self.staging_of(row)
        return staging.mode == "place" and not staging.is_world

    def _recurs(self, row: int) -> bool:
        """Return whether all sequences of an effect share their crop and noise, so that it looks the same when it returns."""
        return self.stem is not None and self.dynamics.look[row].treatment in LASTING

    def _is_shown(self, row: int) -> bool:
        return bool((self.bounds[row] or self._burns_on(row)) and self.dynamics.held[row])

    def _burns_on(self, row: int) -> bool:
        """Return whether the flames of a burning object go on in a frame that has lost its matte."""
        if self.entry_kinds[row] != "burning":
            return False
        times, shots = self.dynamics.times, self.cues.shots
        recent = range(int(times.searchsorted(times[row] - AFTERBURN_SECONDS, "right")), row)
        return any(
            self.bounds[i]
            and self.dynamics.held[i:row].all()
            and {*self.entry_kinds[i:row]} == {"burning"}
            for i in recent
            if shots[i] == shots[row]
        )

    @cached_property
    def _sequences(self) -> list[range]:
        """The runs of rows that show one continuous effect, or none. A cut, a silence or another kind of sound ends a run."""
        shots = np.searchsorted(self.cues.shot_borders, range(len(self.cues)), "right")

        def identity(row: int) -> object:
            kind, look = self.entry_kinds[row], self.dynamics.look[row]
            if self.recipe.sampling.aids and kind in ("fire", "explosion"):
                return shots[row], "fire"
            # The compositor of a surface keeps the look and the staging of its first frame.
            surface = kind == "surface" and (look.treatment, self.staging_of(row))
            swatch = self._has_swatch(row) and look.phrases[0]
            return shots[row], kind, self._tunings[row], is_sky(look), surface, swatch

        found = runs_of(self._is_shown(row) and identity(row) for row in range(len(self.cues)))
        return [range(rows[0], rows[-1] + 1) for rows in found]

    @cached_property
    def _fire_rows(self) -> set[int]:
        """The rows of the sequences that show a fire in any frame."""
        fires = (x for x in self._sequences if "fire" in self.entry_kinds[x.start : x.stop])
        return {row for rows in fires for row in rows}

    @cached_property
    def _tunings(self) -> list[Tuning]:
        return [TUNINGS[name] for name in tunings_of(self.dynamics, self.config)]

    @cached_property
    def _strides(self) -> np.ndarray:
        """The maximum distance between keyframes at each row, in frames."""
        factors = np.array([tuning.stride_factor for tuning in self._tunings])
        if self.stem is not None:
            factors *= 1 + needs_fewer_keyframes(self.stem, self.dynamics)
        is_defocused = [*map(self._is_defocused, range(len(factors)))]
        factors = factors * np.where(is_defocused, _DEFOCUSED_STRIDE_FACTOR, 1)
        rates = (factors / self.cues.durations.clip(1e-3)).round(3)
        return np.array([stride_at(self.recipe.window, rate) for rate in rates])

    @cached_property
    def _timeline(self) -> Timeline:
        timeline = Timeline.of(self.dynamics, self.cues.frames, self.embeds, self.pack, self.config)
        for rows in (each for each in self._sequences if each.start in self._fire_rows):
            for name, share in timeline.select([*rows]).cross_fade().shares.items():
                timeline.shares[name][rows.start : rows.stop] = share
        # Only the onset's keyframe gets a bolt, which fades out by interpolation. In a pan, a second bolt would show beside it.
        return timeline.with_lightning(self.pack, 0)

    @cached_property
    def _cost_cache(self) -> dict[object, np.ndarray]:
        """A cache for :meth:`step_costs`. Planning the stages of thousands of windows would be slow."""
        return {}
