"""Prepare one window for the pipeline's loop, and interpolate what it has sampled."""

from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import chain, count, islice
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.memory import return_memory
from soundini.method.filters import resized
from soundini.method.flow import FlowPairs
from soundini.method.terms import WindowInputs
from soundini.models.geometry import binary
from soundini.rendering.compositing.fronts import behind_front
from soundini.rendering.compositing.scenery import Scenery
from soundini.rendering.compositing.stream import Frame
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.motion import add_own_motion
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.windows.inbetween import keyframe_pairs, morph_layers
from soundini.sampling.windows.plan import Kind, PlanEntry
from soundini.sampling.windows.rendering import (
    SampledLayer,
    composite_layer,
)
from soundini.sampling.windows.sampler import Handover, Renderer, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler, flares
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.hearing.looks import is_sky


@dataclass(frozen=True, kw_only=True)
class PipelineInputs(WindowInputs):
    entry: PlanEntry
    start: Start
    seam: Seam

    @classmethod
    def of(cls, entry: PlanEntry, start: Start, pairs: FlowPairs, seam: Seam) -> Self:
        timeline = start.timeline
        return cls(
            indices=tuple(timeline.frames.tolist()),
            source=start.source,
            mask=start.matte,
            sound_embeds=timeline.targets,
            strength=torch.from_numpy(timeline.levels),
            pairs=pairs,
            entry=entry,
            start=start,
            seam=seam,
        )


@dataclass(frozen=True)
class Drafts(Handover):
    """What has been sampled once for a take: the swatch from which its frames start, and the scenery of its place."""

    swatch: np.ndarray | None = None
    scenery: Scenery | None = None


@dataclass
class TakeLayer(SampledLayer):
    """Shows the pictures of a take, and keeps the frame that its next window shares.

    Attributes:
        sample: that frame as it was sampled, and ``seam`` its steps.
    """

    sample: Tensor = field(init=False)
    drafts: Drafts = field(default=Drafts(), init=False)
    seam: Mapping[str, np.ndarray] = field(default_factory=dict, init=False)


class PipelineWindow(Renderer):
    """The frames of one window. A subclass chooses their crop, and how its pictures join the scene.

    Args:
        timeline: of all its frames, sampled or not.
    """

    def __init__(
        self, sampler: SceneSampler, batch: WindowFrames, timeline: Timeline, config: PipelineConfig
    ) -> None:
        self.sampler, self.batch, self.timeline, self.config = sampler, batch, timeline, config
        self.rows = list(batch.window.sampled)
        self.layer = (
            batch.inherited if isinstance(batch.inherited, TakeLayer) else self.make_layer()
        )
        if isinstance(batch.inherited, Drafts):
            self.layer.drafts = batch.inherited
        self._recorded = dict(batch.stored.seam if batch.stored else {})

    @abstractmethod
    def make_layer(self) -> TakeLayer: ...

    @abstractmethod
    def make_start(self) -> tuple[Start, FlowPairs]:
        """Return the start of all frames, and the motion of the scene in their crops."""

    @abstractmethod
    def pictures(self, sampled: Tensor) -> Tensor:
        """Turn the sampled frames into what the layer shows in every frame."""

    @property
    def speed(self) -> float:
        return self.sampler.recipe.sampling.drift.speed

    @property
    def seam(self) -> Mapping[str, np.ndarray]:
        return self._recorded

    @property
    def in_scene(self) -> Callable[[Tensor], tuple[int, np.ndarray]]:
        def composite(pictures: Tensor) -> tuple[int, np.ndarray]:
            middle, drafts = len(pictures) // 2, self.layer.drafts
            alone = render_alone(
                self.sampler, self.batch, self.rows[middle], self.batch.entry.kind, drafts
            )
            return alone.glimpse(pictures[middle, None])

        return composite

    @property
    def start(self) -> Start:
        return self._prepared[0]

    def prepare(self) -> PipelineInputs:
        start, pairs = self.start.select(self.rows), keyframe_pairs(self._prepared[1], self.rows)
        return_memory()  # what the threads of mattes and compositing have freed
        return PipelineInputs.of(
            self.batch.entry, start, pairs, Seam(self.layer.seam, self._recorded)
        )

    def finish(self, x: Tensor) -> FinishedWindow:
        new = x[self.batch.shared :].clamp(-1, 1).half().contiguous()
        return FinishedWindow(new.cpu().numpy(), seam=self.seam)

    def composite(self, finished: FinishedWindow) -> tuple[Iterator[Frame], TakeLayer]:
        return_memory()
        layer, source = self.layer, self.start.source
        sampled = torch.from_numpy(finished.result).to(source)
        if self.batch.shared:
            sampled = torch.cat([layer.sample, sampled])
        layer.sample, layer.seam = sampled[-1:], finished.seam
        sampled = resized(sampled, self.start.size)
        if self.config.colour_start or self.config.second_stage:  # not for the paper's networks
            sampled = self.start.select(self.rows).sharpen(sampled)
        pictures = self.pictures(sampled).split(1)
        layer.last = pictures[-1]
        frames = composite_layer(self.sampler, self.batch, layer, pictures)
        shared, first = self.batch.shared, self.batch.window.start
        new = map(partial(_behind_front, self.sampler), frames, count(first + shared))
        return chain(islice(frames, shared), new), layer

    def glimpse(self, picture: Tensor) -> tuple[int, np.ndarray]:
        """Return the number of its only frame in the video, and the frame with a picture in it."""
        (frame,), number = self.batch.frames, int(self.timeline.frames[0])
        if frame.mask.any():  # flames that outlast their matte need the frames before
            (frame,), _ = self.composite(self.finish(picture))
        if (front := frame.front) is None:
            return number, frame.edited
        return number, cv2.blendLinear(frame.source, frame.edited, front, 1 - front)

    def interpolate(self, sampled: Tensor) -> Tensor:
        """Morph pictures of the sampled frames along the flow, ``[K, 3, h, w]`` -> ``[T, 3, h, w]``."""
        start, motion = self._prepared
        cover = binary(start.matte[self.rows])
        keys, onsets = torch.cat([sampled, cover, cover], 1), np.flatnonzero(self.timeline.is_onset)
        frames = torch.empty_like(start.source)
        frames[self.rows] = sampled
        for i, layer in morph_layers(keys, self.rows, onsets, motion, self.sampler.pack.flow):
            frames[i] = layer[0, :3]
        return frames

    @cached_property
    def _prepared(self) -> tuple[Start, FlowPairs]:
        start, motion = self.make_start()
        if self.config.natural_motion and len(motion) and not self.timeline.shares["still"].all():
            motion = add_own_motion(motion, start.matte, self.timeline)
        return replace(start, timeline=self.timeline), motion


def _behind_front(sampler: SceneSampler, frame: Frame, row: int) -> Frame:
    stem, look = sampler.stem, sampler.dynamics.look[row]
    if stem is None or flares(sampler.entry_kinds[row], look):
        return frame
    shares = float(stem.spread[row]), float(stem.displaced[row])
    return behind_front(frame, *shares, descends=is_sky(look))


def render_alone(
    sampler: SceneSampler, batch: WindowFrames, i: int, kind: Kind, drafts: Drafts
) -> PipelineWindow:
    """Return the renderer of one frame of a window. It has a layer of its own, so using it leaves the edit as it is."""
    row = batch.window.start + i
    entry = PlanEntry(
        replace(batch.window, start=row, stop=row + 1, keyframes=None), kind, [row], 1
    )
    renderer = sampler.renderer(WindowFrames(entry, [batch.frames[i]], 0, drafts, None, None))
    assert isinstance(renderer, PipelineWindow)
    return renderer
