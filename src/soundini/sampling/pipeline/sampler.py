"""Plan the windows that the pipeline's loop denoises, and run it on them."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property, reduce
from itertools import groupby
from typing import Self

import numpy as np

from soundini.base.boxes import Box, area_size, roi_box
from soundini.config.recipe import Recipe
from soundini.cues.strikes import NOT_YET
from soundini.errors import ConfigError, Option
from soundini.hearing.looks import blazes, is_sky, is_water
from soundini.hearing.table import Look
from soundini.legacy.versions import aids_every_pack
from soundini.models.store import SMALL_PACK, UNETS
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep
from soundini.paper.diffusion.slim import SlimDenoiser
from soundini.paper.loop.setup import set_up_models
from soundini.paper.loop.window import WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.base import check_pixel_model
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.memory import BatchedPrior
from soundini.paper.pipeline.pipeline_soundini import SoundiniPipeline, denoise
from soundini.paper.pipeline.stages import PipelineStage, gradient_share, plan_stages
from soundini.paper.pipeline.temporal import guided_stride
from soundini.paper.pipeline.timeline import KINDS, Timeline
from soundini.sampling.keyframes.chain import ChainSampler
from soundini.sampling.pipeline.fires import FireWindow
from soundini.sampling.pipeline.regions import RegionWindow, SurfaceWindow
from soundini.sampling.pipeline.window import PipelineInputs
from soundini.sampling.windows.plan import (
    Keyframe,
    Window,
    split_frames,
    spread_keyframes,
    stride_at,
)
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.step_costs import pipeline_step_costs
from soundini.sampling.windows.store import FinishedWindow, RunningWindow

_ASPECT = 3.0
"""Largest ratio of the sides of a crop."""
_GLANCE, _STRAY = 12, 0.02
"""Frames between the masks by which a surface is cropped, and the share of each that may lie above its box, or below."""
_MIXED = 0.5
"""Seconds on each side of a change of sound in which the targets are mixed."""
_WINDOWS = {
    "frame": RegionWindow,
    "surface": SurfaceWindow,
    "fire": FireWindow,
    "explosion": FireWindow,
}


@dataclass(frozen=True, eq=False, kw_only=True)
class PipelineSampler(ChainSampler):
    """Runs the pipeline's loop on overlapping windows, with the same targets and placement as keyframes."""

    @cached_property
    def stride(self) -> int:
        return stride_at(self.recipe.window, 1 / self._interval)

    @property
    def counts_keyframes(self) -> bool:
        return False

    def with_separate_sounds(self) -> Self:
        """Let the sound before an explosion go on until its bang, and mix no target with that of another take."""
        dynamics, rows = self.dynamics, np.arange(len(self.cues))
        waits = (self._pictures == "explosion") & (dynamics.age >= NOT_YET)
        margin = round(_MIXED / self._interval)
        for run in np.split(
            rows.copy(), np.flatnonzero(self._pictures[1:] != self._pictures[:-1]) + 1
        ):
            first, last, most = run[0], run[-1], min(margin, (len(run) - 1) // 2)
            rows[run] = run.clip(first + most * (first > 0), last - most * (last < len(rows) - 1))
        shown = np.maximum.accumulate(np.arange(len(rows)) * ~waits)
        return replace(
            self,
            kinds=[self.kinds[row] for row in shown],
            steady=self.steady[rows[shown]],
            dynamics=replace(
                dynamics, look=dynamics.look[shown], category=dynamics.category[shown]
            ),
        )

    def split(self) -> list[Window]:
        """Cut each take into windows that share one sampled frame. All of them have the same crop."""
        region, stride = self.recipe.region, self.pack.denoiser.stride
        config = self.recipe.window.replace(frames=max(2, self.recipe.window.frames), overlap=1)
        hits = np.flatnonzero(self._timeline.is_onset).tolist()
        windows: list[Window] = []
        for take in self._takes():
            box = None
            if self._is_shown(take.start):
                box = roi_box(
                    self._bounds_of(take), self.frame_size, pad=region.pad, aspect=_ASPECT
                )
            size = area_size(box or Box(0, 0, 1, 1), region.size, stride)
            rows = spread_keyframes(take.start, take.stop, hits, self.stride)
            for first, stop in split_frames(len(rows), config):
                start, end = rows[first], rows[stop - 1] + 1
                sampled = tuple(row - start for row in rows[first:stop])
                windows.append(Window(len(windows), start, end, box, size, sampled))
        return windows

    def make_plan(self) -> list[Keyframe]:
        plan: list[Keyframe] = []
        cuts = set(self.cues.shot_borders)
        for window in self.windows:
            start = window.start
            if window.box is None or not self._is_shown(start):
                plan.append(Keyframe(window))
                continue
            kind = "surface" if self.kinds[start] == "tile" else self.kinds[start]
            shared = bool(plan) and plan[-1].window.stop > start
            rows = window.sampled_rows[shared:]
            entry = Keyframe(window, kind, rows, len(rows), len(plan) - 1 if shared else None)
            follows = bool(plan and plan[-1].rows) and not shared and start not in cuts
            is_sudden = len(window) == 1 or self._timeline.is_onset[window.sampled_rows[:2]].any()
            plan.append(replace(entry, fades_in=follows and not is_sudden))
        return plan

    def renderer(self, batch: WindowFrames) -> Renderer:
        window = batch.window
        timeline = self._timeline.select(list(range(window.start, window.stop)))
        return _WINDOWS[batch.keyframe.kind](self, batch, timeline, self._config)

    def fits(self, keyframe: Keyframe, stored: FinishedWindow | RunningWindow) -> bool:
        return True

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep]:
        assert isinstance(inputs, PipelineInputs)
        set_up_models(self.pack, recipe)
        count, _, height, width = inputs.source.shape
        return denoise(
            SoundiniPipeline(self.pack),
            BatchedPrior(self.pack.denoiser, recipe.compute.frames_at_once or count),
            self._stages((height, width)),
            inputs.start,
            inputs.pairs if self._config.follows_flow else None,
            recipe.seed,
            self.terms,
            inputs.seam,
            state,
        )

    def step_costs(self, keyframe: Keyframe) -> np.ndarray:
        if not keyframe.rows:
            return np.zeros(0)
        size, frames = self.size_of(keyframe), keyframe.pictures
        if (key := repr((size, frames))) not in self._costs:
            work = frames, self.guided_of(frames), self.pack.joint.image_size
            is_slim = isinstance(self.pack.denoiser, SlimDenoiser)
            costs = [pipeline_step_costs(x, *work, is_slim=is_slim) for x in self._stages(size)]
            self._costs[key] = np.concatenate(costs)
        return self._costs[key]

    def guided_of(self, frames: int) -> int:
        if self.terms or not self._config.share_gradient:
            return frames
        return max(1, round(frames / guided_stride(self.stride * self._interval)))

    def gradient_share(self, size: tuple[int, int]) -> float:
        return gradient_share(self._stages(size))

    def _stages(self, size: tuple[int, int]) -> list[PipelineStage]:
        prior, side = self.pack.denoiser, self.recipe.sampling.coarse
        coarse = size
        if 0 < side < self.recipe.region.size:
            coarse = area_size(Box(0, 0, size[1], size[0]), side, prior.stride)
        return plan_stages(prior, self._config, coarse, size)

    def _takes(self) -> Iterator[range]:
        """Yield the runs of frames that show one moving picture, or none. A cut, a silence or another kind of sound ends one."""
        shots = np.searchsorted(self.cues.shot_borders, range(len(self.cues)), "right")

        def shown(row: int) -> object:
            what = shots[row], self.kinds[row], self._pictures[row], is_sky(self.dynamics.look[row])
            return self._is_shown(row) and what

        for _, group in groupby(range(len(self.cues)), shown):
            rows = list(group)
            yield range(rows[0], rows[-1] + 1)

    def _bounds_of(self, take: range) -> Box:
        """Return the box around a take's masks. A surface goes on beyond its crop, so stray specks of it do not count."""
        whole = reduce(Box.union, filter(None, self.bounds[take.start : take.stop]))
        if self.kinds[take.start] != "tile":
            return whole
        masks, first = self.placements.region.masks, self.placements.footage.frames.start
        ends = []
        for frame in set(self.cues.frames[[*take[::_GLANCE], take[-1]]].tolist()):
            rows = masks[frame - first].mean(1).cumsum()
            ends += [*rows.searchsorted([_STRAY * rows[-1], (1 - _STRAY) * rows[-1]]) / len(rows)]
        top, bottom = (round(end * self.frame_size[0]) for end in (min(ends), max(ends)))
        return replace(whole, y=top, height=bottom + 1 - top)

    def _is_shown(self, row: int) -> bool:
        return bool(self.bounds[row] and self.dynamics.held[row])

    @cached_property
    def _config(self) -> PipelineConfig:
        config = PipelineConfig.from_recipe(self.recipe)
        return config.as_published() if is_unaided(self.pack, self.recipe) else config

    @cached_property
    def _interval(self) -> float:
        return float(self.cues.durations.mean())

    @cached_property
    def _pictures(self) -> np.ndarray:
        if not (self._config.natural_motion or self._config.key_flames):
            return np.full(len(self.cues), "other")
        return np.array(list(map(_picture_of, self.dynamics.category, self.dynamics.look)))

    @cached_property
    def _timeline(self) -> Timeline:
        """The sound at every frame, from the cue sheet, so that all settings of the sound count."""
        dynamics, pictures = self.dynamics, self._pictures
        is_hit = dynamics.is_hit.copy()
        is_hit[0] |= dynamics.age[0] < self._interval
        targets = self.steady.clone()
        if bursts := np.flatnonzero(pictures == "explosion").tolist():
            targets[bursts] = self.embed("cooling", bursts)
        timeline = Timeline(
            interval=self._interval,
            frames=self.cues.frames,
            targets=targets.to(self.pack.device),
            levels=(dynamics.level + dynamics.held) / 2,
            peaks=dynamics.peak,
            shares={name: 1.0 * (pictures == name) for name in KINDS},
            ages=dynamics.age,
            is_onset=is_hit & np.isin(pictures, ("explosion", "storm")),
            flashes=np.zeros(len(pictures)),
        )
        # A bolt fades until the next sampled frame. In a pan, a second one would show beside it.
        return timeline.with_lightning(self.pack.looks, 0) if self.pack.has_looks else timeline


def is_unaided(pack: ModelPack, recipe: Recipe) -> bool:
    """Return whether the pipeline runs the paper's own networks, which get none of our aids."""
    is_new = not aids_every_pack(recipe.effect.look)
    return recipe.window.is_pipeline and pack.name in UNETS and is_new


def check_pipeline(pack: ModelPack, recipe: Recipe) -> None:
    check_pixel_model(pack)
    if recipe.method not in ("auto", "soundini"):
        raise ConfigError(
            "the preset pipeline runs only the paper's method; for {method}, use {option}",
            method=recipe.method,
            option=Option("preset", SMALL_PACK),
        )


def _picture_of(category: str, look: Look) -> str:
    """Return the key of :data:`KINDS` for a sound."""
    if blazes(look):
        return "explosion" if category == "explosion" else "fire"
    return "storm" if category == "thunderstorm" else "water" if is_water(look) else "other"
