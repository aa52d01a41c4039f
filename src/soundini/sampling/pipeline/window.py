"""Prepare one window for the pipeline's loop, and interpolate what it has sampled."""

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import ClassVar, Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.memory import return_memory
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import binary, resized
from soundini.paper.loop.window import WindowInputs
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.motion import add_own_motion
from soundini.paper.pipeline.seam import Seam
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.timeline import Timeline
from soundini.sampling.compositing.sampler import SceneSampler
from soundini.sampling.compositing.window import (
    SampledLayer,
    composite_layer,
    cue_frame,
    render_layer,
)
from soundini.sampling.pipeline.growth import Growth, SceneGrowth
from soundini.sampling.windows.inbetween import keyframe_pairs, morph_layers
from soundini.sampling.windows.plan import Kind, PlanEntry
from soundini.sampling.windows.sampler import Handover, Renderer, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

KEEP_CROP = "surface", "coat"
"""Kinds whose pictures grow into another of their kind within one crop."""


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
class Swatch(Handover):
    picture: np.ndarray


@dataclass
class TakeLayer(SampledLayer):
    """Shows the pictures of a take, and keeps the frame that its next window shares.

    Attributes:
        sample: that frame as it was sampled, and ``seam`` its steps.
        swatch: from which the frames start, if the take has one.
        recedes: whether it sinks when another picture grows into its place.
    """

    recedes: ClassVar[bool] = False
    sample: Tensor = field(init=False)
    swatch: np.ndarray | None = field(default=None, init=False)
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
        if isinstance(batch.inherited, Swatch):
            self.layer.swatch = batch.inherited.picture
        self._recorded = dict(batch.stored.seam if batch.stored else {})

    @abstractmethod
    def make_layer(self) -> TakeLayer: ...

    @abstractmethod
    def make_start(self) -> tuple[Start, FlowPairs]:
        """Return the start of all frames, and the motion of the scene in their crops."""

    @abstractmethod
    def crop(self, pictures: Sequence[np.ndarray]) -> Tensor:
        """Cut the crops of :meth:`make_start` out of other pictures of the frames."""

    @abstractmethod
    def pictures(self, sampled: Tensor) -> Tensor:
        """Turn the sampled frames into what the layer shows in every frame."""

    @property
    def seam(self) -> Mapping[str, np.ndarray]:
        return self._recorded

    @property
    def in_scene(self) -> Callable[[Tensor], tuple[int, np.ndarray]]:
        def composite(pictures: Tensor) -> tuple[int, np.ndarray]:
            middle, swatch = len(pictures) // 2, self.layer.swatch
            alone = render_alone(
                self.sampler, self.batch, self.rows[middle], self.batch.entry.kind, swatch
            )
            return alone.glimpse(pictures[middle, None])

        return composite

    @property
    def start(self) -> Start:
        return self._prepared[0]

    def prepare(self) -> PipelineInputs:
        start, _, growth = self._prepared
        if isinstance(growth, SceneGrowth):
            start = growth.start_from(start, self.crop)
        elif growth:
            start = growth.start_from(start)
        start, pairs = start.select(self.rows), keyframe_pairs(self._prepared[1], self.rows)
        return_memory()  # what the threads of mattes and compositing have freed
        return PipelineInputs.of(
            self.batch.entry, start, pairs, Seam(self.layer.seam, self._recorded)
        )

    def finish(self, x: Tensor) -> FinishedWindow:
        new = x[self.batch.shared :].clamp(-1, 1).half().contiguous()
        return FinishedWindow(new.cpu().numpy(), seam=self.seam)

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], TakeLayer]:
        return_memory()
        layer, source = self.layer, self.start.source
        sampled = torch.from_numpy(finished.result).to(source)
        if self.batch.shared:
            sampled = torch.cat([layer.sample, sampled])
        layer.sample, layer.seam = sampled[-1:], finished.seam
        sampled = resized(sampled, self.start.size)
        if self.config.colour_start or self.config.second_stage:  # not for the paper's networks
            sampled = self.start.select(self.rows).sharpen(sampled)
        shown, growth = self.pictures(sampled), self._prepared[2]
        pictures = (growth.show(shown) if isinstance(growth, Growth) else shown).split(1)
        layer.last = pictures[-1]
        if isinstance(growth, SceneGrowth):
            frames = render_layer(self.sampler, self.batch, layer, pictures)
            return [growth.show(*each) for each in enumerate(frames)], layer
        return composite_layer(self.sampler, self.batch, layer, pictures), layer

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
        start, motion, _ = self._prepared
        cover = binary(start.matte[self.rows])
        keys, onsets = torch.cat([sampled, cover, cover], 1), np.flatnonzero(self.timeline.is_onset)
        frames = torch.empty_like(start.source)
        frames[self.rows] = sampled
        for i, layer in morph_layers(keys, self.rows, onsets, motion, self.sampler.pack.flow):
            frames[i] = layer[0, :3]
        return frames

    @cached_property
    def _prepared(self) -> tuple[Start, FlowPairs, Growth | SceneGrowth | None]:
        start, motion = self.make_start()
        growth = self._grow(start, motion) if self.batch.entry.grows else None
        if self.config.natural_motion and len(motion) and not self.timeline.shares["still"].all():
            motion = add_own_motion(motion, start.matte, self.timeline)
        return replace(start, timeline=self.timeline), motion, growth

    def _grow(self, start: Start, motion: FlowPairs) -> Growth | SceneGrowth:
        old, first = self.batch.outgoing, self.batch.window.start
        assert isinstance(old, TakeLayer)
        if self.sampler.kinds[first - 1] == self.sampler.kinds[first] in KEEP_CROP:
            return Growth.of(old.last, motion, start.matte)
        frames = [
            old.begin(cue_frame(self.sampler, frame, row), row, old.last)()
            for row, frame in enumerate(self.batch.frames, first)
        ]
        seconds = float(self.timeline.sound.durations.sum())
        return SceneGrowth.of(frames, seconds, recedes=old.recedes)


def render_alone(
    sampler: SceneSampler, batch: WindowFrames, i: int, kind: Kind, swatch: np.ndarray | None
) -> PipelineWindow:
    """Return the renderer of one frame of a window. It has a layer of its own, so using it leaves the edit as it is."""
    row = batch.window.start + i
    entry = PlanEntry(
        replace(batch.window, start=row, stop=row + 1, keyframes=None), kind, [row], 1
    )
    inherited = None if swatch is None else Swatch(swatch)
    renderer = sampler.renderer(
        WindowFrames(entry, [batch.frames[i]], 0, None, inherited, None, None)
    )
    assert isinstance(renderer, PipelineWindow)
    return renderer
