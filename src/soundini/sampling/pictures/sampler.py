"""Plan the windows that the pipeline's loop denoises, and run it on them."""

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
from soundini.rendering.placement.staging import Staging
from soundini.sampling.methods.dispatch import method_of
from soundini.sampling.methods.method import SOUNDINI, FitStep, Loop
from soundini.sampling.pictures.blazes import BlazeWindow
from soundini.sampling.pictures.burning import LINGERING, BurningWindow
from soundini.sampling.pictures.coats import CoatWindow
from soundini.sampling.pictures.depths import DepthsWindow
from soundini.sampling.pictures.fires import FireWindow
from soundini.sampling.pictures.places import SceneryRenderer, Setting
from soundini.sampling.pictures.prompts import with_prompts
from soundini.sampling.pictures.regions import RegionWindow, SurfaceWindow
from soundini.sampling.pictures.stems import is_sparse
from soundini.sampling.pictures.swatches import StillWindow, SwatchRenderer
from soundini.sampling.pictures.window import PipelineInputs
from soundini.sampling.pipeline.config import PipelineConfig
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
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.temporal import guided_stride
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
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler
from soundini.sampling.windows.step_costs import pipeline_step_costs
from soundini.sampling.windows.stored_sample import StoredSample
from soundini.sound.hearing.looks import is_sky
from soundini.sound.track.deciding import runs_of
from soundini.sound.track.dynamics import LASTING

_ASPECT = 3.0
"""Largest ratio of the sides of a crop."""
_GLANCE, _STRAY = 12, 0.02
"""Frames between the masks by which a surface is cropped, and the share of each that may lie above its box, or below."""
_DEFOCUSED = (0.78, 0.55)
"""Factor on the sides of a place, which is out of focus, and on those of one that starts from a swatch."""
_SPARSER_PLACE = 1.5
"""Factor on the time between its sampled frames. The blur hides what the flow gets wrong."""
_SLOW_CHANGE, _LEAST_STEP = 1.0, 0.1
"""Seconds around a window in which a change of class counts, and the share of ``min_change`` that then remains."""
_WINDOWS = {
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
    """Runs the pipeline's loop on overlapping windows."""

    config: PipelineConfig

    @cached_property
    def stride(self) -> int:
        return round(float(self._strides.mean()))

    @property
    def unweighted(self) -> set[str]:
        names = "sound", "directional", "flow", "background", "range"
        return {name for name in names if not getattr(self.config, f"lambda_{name}")}

    def split(self) -> list[Window]:
        """Cut each take into windows that share one sampled frame. All of them have the same crop."""
        region, stride = self.recipe.region, self.pack.denoiser.stride
        hits = np.flatnonzero(self._timeline.is_onset).tolist()
        # Flames that are only carried up to a bang would leave the ground.
        hits += [row - 1 for row in hits if row in self._fire_rows]
        windows: list[Window] = []
        for take in self._takes:
            tuning, box = self._tunings[take.start], self._crop_of(take)
            frames = 1 + math.ceil(max(1, self.recipe.window.frames - 1) / tuning.sparser)
            side = region.size
            if self.config.second_stage:
                side *= (FROM_SWATCH if self._has_swatch(take.start) else tuning).enlarged
            if _is_defocused(self.staging_of(take.start)):
                side *= _DEFOCUSED[self._has_swatch(take.start)]
            shape = box if box and self.entry_kinds[take.start] != "coat" else Box(0, 0, 1, 1)
            size = area_size(shape, round(side), stride)
            rows = spread_keyframes(take.start, take.stop, hits, self._strides)
            for first, stop in split_frames(len(rows), frames):
                start, end = rows[first], rows[stop - 1] + 1
                sampled = tuple(row - start for row in rows[first:stop])
                windows.append(Window(len(windows), start, end, box, size, sampled))
        return windows

    def make_plan(self) -> list[PlanEntry]:
        plan: list[PlanEntry] = []
        cuts = set(self.cues.shot_borders)
        for window in self.windows:
            start = window.start
            if window.box is None or not self._is_shown(start):
                plan.append(PlanEntry(window))
                continue
            kind, shared = self._entry_kind(start), bool(plan) and plan[-1].window.stop > start
            rows = window.sampled_rows[shared:]
            entry = PlanEntry(window, kind, rows, len(rows), len(plan) - 1 if shared else None)
            follows = bool(plan and plan[-1].rows) and not shared and start not in cuts
            is_sudden = len(window) == 1 or self._timeline.is_onset[window.sampled_rows[:2]].any()
            for draft in () if shared else self._plan_drafts(window):
                plan.append(replace(draft, predecessor=entry.predecessor))
                entry = replace(entry, predecessor=len(plan) - 1)
            if follows and not is_sudden:
                entry = replace(entry, fades_in=True)
            plan.append(self._with_direction(entry))
        return [self._with_noise_level(entry) for entry in plan]

    def select(self, frames: list[int]) -> Self:
        """Give a frame the swatch of its whole take. The film then finds the one that its preview has sampled."""
        firsts = {row: take.start for take in self._takes for row in take if self._has_swatch(row)}
        return replace(
            super().select(frames), embeds=self.embeds[[firsts.get(i, i) for i in frames]]
        )

    def renderer(self, batch: WindowFrames) -> Renderer:
        window = batch.window
        rows = list(range(window.start, window.stop))
        if batch.entry.kind == "scenery":
            return SceneryRenderer(self, batch, self.config)
        if batch.entry.kind == "swatch":
            # Other frames would change its last bits, and so its key in the store.
            alone = self.dynamics[rows], self.cues.frames[rows], self.embeds[rows]
            timeline = Timeline.of(*alone, self.pack, self.config)
        else:
            timeline = self._timeline.select(rows)
        if self.pack.denoiser.reads_text:
            words, placement = self.recipe.guidance.words, self.placement_of(window.start)
            timeline = with_prompts(timeline, words, placement, batch.entry.kind)
        if batch.entry.is_layer and self.staging_of(window.start).is_world:
            return BlazeWindow(self, batch, timeline, self.config)
        return _WINDOWS[batch.entry.kind](self, batch, timeline, self.config)

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep | FitStep]:
        set_up_models(self.pack, recipe)
        return method_of(recipe).edit(self._loop_of(inputs, recipe), recipe, state)

    def cache_of(self, entry: PlanEntry, inputs: WindowInputs) -> StoredSample | None:
        """Store a sample under a hash of what its loop is given, so that the two cannot disagree."""
        recipe = self.recipe_of(entry)
        if not self.is_storable or method_of(recipe) is not SOUNDINI:
            return None
        loop = self._loop_of(inputs, recipe)
        # A resumed window has recorded some of its steps already.
        given = loop.stages, loop.start, loop.motion, loop.seam.first, loop.seed
        video = None if entry.is_draft else self.placements.footage.video
        return StoredSample(self.pack, given, recipe.compute.compile, video=video)

    def _loop_of(self, inputs: WindowInputs, recipe: Recipe) -> Loop:
        assert isinstance(inputs, PipelineInputs)
        count, _, height, width = inputs.source.shape
        start = self._with_noise_of_take(inputs.start, inputs.entry)
        return Loop(
            SoundiniPipeline(self.pack),
            BatchedPrior(self.pack.denoiser, recipe.compute.frames_at_once or count),
            self._stages((height, width), inputs.entry),
            start if self.terms else replace(start, timeline=start.timeline.loop_inputs_only()),
            inputs.pairs if self.config.follows_flow else None,
            recipe.seed,
            self.terms,
            inputs.seam,
        )

    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        if not entry.rows:
            return np.zeros(0)
        method, size, row = method_of(self.recipe), self.size_of(entry), entry.window.start
        frames = method.pictures(entry.pictures)
        if (key := repr((size, frames, entry.kind, self._tunings[row]))) not in self._costs:
            work = frames, self.guided_of(frames, row), self.pack
            costs = [pipeline_step_costs(each, *work) for each in self._stages(size, entry)]
            self._costs[key] = method.costs(np.concatenate(costs), self.recipe)
        return self._costs[key]

    def guided_of(self, frames: int, row: int) -> int:
        if self.terms or not self.config.share_gradient:
            return frames
        interval = self._strides[row] * self.cues.durations[row]
        return max(1, round(frames / guided_stride(self._tunings[row], interval)))

    def gradient_share(self, entry: PlanEntry) -> float:
        return gradient_share(self._stages(entry.window.size, entry))

    def _stages(self, size: tuple[int, int], entry: PlanEntry) -> list[PipelineStage]:
        prior, side, tuning = (
            self.pack.denoiser,
            self.recipe.sampling.coarse,
            self._tunings[entry.window.start],
        )
        config = self.config.replace(min_change=self.recipe_of(entry).guidance.min_change)
        if entry.kind == "scenery":
            return plan_refinements(prior, config, size, FROM_DRAWING.stages)
        coarse, config = size, with_steps_for(tuning, config)
        if 0 < side < self.recipe.region.size:
            coarse = area_size(Box(0, 0, size[1], size[0]), side, prior.stride)
        if self._starts_from_swatch(entry):
            return plan_refinements(prior, config, size, FROM_SWATCH.stages)
        return plan_stages(prior, config, coarse, size, tuning)

    def _with_noise_level(self, entry: PlanEntry) -> PlanEntry:
        """Note where a tuning with stages of its own starts, for a dry run."""
        tuning = (
            FROM_SWATCH if self._starts_from_swatch(entry) else self._tunings[entry.window.start]
        )
        tuning = FROM_DRAWING if entry.kind == "scenery" else tuning
        if not (tuning.stages and self.config.second_stage):
            return entry
        return replace(
            entry, noise_level=round(self.config.strength * tuning.stages[0].levels[0], 2)
        )

    def _with_direction(self, entry: PlanEntry) -> PlanEntry:
        """Let L_DSG follow small steps near a change of class. Elsewhere they are the encoder's jitter."""
        times, window = self.dynamics.times, entry.window
        ends = times[window.start] - _SLOW_CHANGE, times[window.stop - 1] + _SLOW_CHANGE
        near = self.dynamics.look[slice(*times.searchsorted(ends))]
        if len({look.phrases for look in near}) < 2 or not self.recipe.sampling.aids:
            return entry
        return replace(
            entry, settings={"guidance__min_change": _LEAST_STEP * self.config.min_change}
        )

    def _entry_kind(self, row: int) -> Kind:
        """Return the kind of the entries that show a frame. An explosion that adjoins a fire takes its site."""
        if self.entry_kinds[row] == "explosion" and row in self._fire_rows:
            return "fire"
        return (
            "still"
            if self.entry_kinds[row] == "surface" and self._has_swatch(row)
            else self.entry_kinds[row]
        )

    @cached_property
    def _fire_rows(self) -> set[int]:
        return {
            row
            for take in self._takes
            if "fire" in self.entry_kinds[take.start : take.stop]
            for row in take
        }

    def _starts_from_swatch(self, entry: PlanEntry) -> bool:
        return not entry.is_draft and self._has_swatch(entry.window.start)

    def _has_swatch(self, row: int) -> bool:
        is_still = (
            self.entry_kinds[row] in ("surface", "coat") and self._tunings[row] is TUNINGS["still"]
        )
        return is_still and self.config.second_stage

    def _plan_drafts(self, first: Window) -> Iterator[PlanEntry]:
        """Yield what is sampled once before the first window of a take."""
        row, side, stride = first.start, self.recipe.region.size, self.pack.denoiser.stride

        def draft(kind: Kind, size: tuple[int, int]) -> PlanEntry:
            window = replace(first, stop=row + 1, size=size, keyframes=None)
            return PlanEntry(window, kind, [row], 1, is_draft=True)

        setting = Setting.of(self, row)
        can_sample = self.pack.has_looks and method_of(self.recipe) is SOUNDINI
        if setting and setting.staging.is_world and can_sample:
            yield draft("scenery", setting.size)
        if self._has_swatch(row):
            square = round_side(TUNINGS["still"].enlarged * side, stride)
            yield draft("swatch", (square, square))

    @cached_property
    def _takes(self) -> list[range]:
        """The runs of frames that show one moving picture, or none. A cut, a silence or another kind of sound ends one."""
        shots = np.searchsorted(self.cues.shot_borders, range(len(self.cues)), "right")

        def shown(row: int) -> object:
            if self.recipe.sampling.aids and self.entry_kinds[row] in ("fire", "explosion"):
                return shots[row], "fire"
            look, surface = self.dynamics.look[row], None
            if self.entry_kinds[row] == "surface":  # its compositor keeps the first look of a take
                surface = look.treatment, self.staging_of(row)
            swatch = self._has_swatch(row) and look.phrases[0]
            return (
                shots[row],
                self.entry_kinds[row],
                self._tunings[row],
                is_sky(look),
                surface,
                swatch,
            )

        each = runs_of(self._is_shown(row) and shown(row) for row in range(len(self.cues)))
        return [range(rows[0], rows[-1] + 1) for rows in each]

    def _returns_by_noise(self, row: int) -> bool:
        """Return whether all takes of a picture share their crop and their noise. It then comes back as it was."""
        return self.stem is not None and self.dynamics.look[row].treatment in LASTING

    def _with_noise_of_take(self, start: Start, entry: PlanEntry) -> Start:
        """Count the frames from the first of their take, unless a user's terms read the numbers."""
        row = entry.window.start
        if self.terms or entry.is_draft or not self._returns_by_noise(row):
            return start
        first = self.cues.frames[next(take.start for take in self._takes if row in take)]
        return replace(
            start, timeline=replace(start.timeline, frames=start.timeline.frames - first)
        )

    def _crop_of(self, take: range) -> Box | None:
        if not self._is_shown(take.start):
            return None
        if self.entry_kinds[take.start] == "surface" and (
            box := self.staging_of(take.start).box(self.frame_size)
        ):
            return box
        if self._returns_by_noise(take.start):
            shot = np.flatnonzero(self.cues.shots == self.cues.shots[take.start])
            take = range(shot[0], shot[-1] + 1)
        return roi_box(
            self._bounds_of(take), self.frame_size, pad=self.recipe.region.pad, aspect=_ASPECT
        )

    def _bounds_of(self, take: range) -> Box:
        """Return the box around a take's masks. A surface goes on beyond its crop, so stray specks of it do not count."""
        if self.entry_kinds[take.start] == "depths":
            return Box(0, 0, *self.frame_size[::-1])
        whole = reduce(Box.union, filter(None, self.bounds[take.start : take.stop]))
        if self.entry_kinds[take.start] != "surface":
            return whole
        masks, first = self.placements.region.masks, self.placements.footage.frames.start
        ends = []
        for frame in set(self.cues.frames[[*take[::_GLANCE], take[-1]]].tolist()):
            rows = masks[frame - first].mean(1).cumsum()
            ends += [*rows.searchsorted([_STRAY * rows[-1], (1 - _STRAY) * rows[-1]]) / len(rows)]
        top, bottom = (round(end * self.frame_size[0]) for end in (min(ends), max(ends)))
        return replace(whole, y=top, height=bottom + 1 - top)

    def _is_shown(self, row: int) -> bool:
        return bool((self.bounds[row] or self._lingers(row)) and self.dynamics.held[row])

    def _lingers(self, row: int) -> bool:
        """Return whether the flames of a thing burn on in a frame that has lost its matte."""
        if self.entry_kinds[row] != "burning":
            return False
        times, shots = self.dynamics.times, self.cues.shots
        recent = range(int(times.searchsorted(times[row] - LINGERING, "right")), row)
        return any(
            self.bounds[i]
            and self.dynamics.held[i:row].all()
            and {*self.entry_kinds[i:row]} == {"burning"}
            for i in recent
            if shots[i] == shots[row]
        )

    @cached_property
    def _tunings(self) -> list[Tuning]:
        return [TUNINGS[name] for name in tunings_of(self.dynamics, self.config)]

    @cached_property
    def _strides(self) -> np.ndarray:
        """The stride that suits the duration of each frame."""
        sparser = np.array([tuning.sparser for tuning in self._tunings])
        if self.stem is not None:
            sparser *= 1 + is_sparse(self.stem, self.dynamics)
        is_place = [_is_defocused(self.staging_of(row)) for row in range(len(sparser))]
        sparser = sparser * np.where(is_place, _SPARSER_PLACE, 1)
        rates = (sparser / self.cues.durations.clip(1e-3)).round(3)
        return np.array([stride_at(self.recipe.window, rate) for rate in rates])

    @cached_property
    def _timeline(self) -> Timeline:
        timeline = Timeline.of(self.dynamics, self.cues.frames, self.embeds, self.pack, self.config)
        for take in (each for each in self._takes if each.start in self._fire_rows):
            for name, share in timeline.select([*take]).cross_fade().shares.items():
                timeline.shares[name][take.start : take.stop] = share
        # A bolt fades until the next sampled frame. In a pan, a second one would show beside it.
        return timeline.with_lightning(self.pack, 0)


def _is_defocused(staging: Staging) -> bool:
    return staging.mode == "place" and not staging.is_world
