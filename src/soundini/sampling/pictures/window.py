"""The base classes of the renderers: prepare one window for the denoising loop, interpolate its result, and composite it.

A *sequence* is a run of windows that show one continuous effect, such as a sea. It ends at a cut, a silence or
another kind of sound. A *draft* is one image that is sampled before a sequence, and from which its frames are made.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.memory import return_memory
from soundini.base.threads import spare_threads, thread_count
from soundini.method.filters import resized
from soundini.method.flow import FlowPairs
from soundini.method.terms import WindowInputs
from soundini.models.geometry import binary
from soundini.rendering.compositing.fronts import between_fronts, faded
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.scenery import Scenery
from soundini.rendering.compositing.stream import Frame, edit_in_threads
from soundini.sampling.pictures.scene_sampler import SceneSampler, fades_by_size
from soundini.sampling.pipeline.motion import add_own_motion
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.windows.inbetween import frames_between, keyframe_pairs
from soundini.sampling.windows.plan import Kind, PlanEntry
from soundini.sampling.windows.sampler import Renderer, WindowTask
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.hearing.looks import is_sky

_CROSS_FADE_KEYFRAMES = 4


@dataclass(frozen=True, kw_only=True)
class PipelineInputs(WindowInputs):
    entry: PlanEntry
    start: Start
    seam: Seam

    @classmethod
    def of(cls, entry: PlanEntry, start: Start, pairs: FlowPairs, seam: Seam) -> Self:
        timeline = start.timeline
        indices, levels = tuple(timeline.frames.tolist()), torch.from_numpy(timeline.levels)
        described = indices, start.source, start.matte, timeline.targets, levels, pairs
        return cls(*described, entry=entry, start=start, seam=seam)


@dataclass(frozen=True)
class Drafts:
    """The drafts of a sequence: the flat texture from which its frames start, and the panorama behind its subject."""

    swatch: np.ndarray | None = None
    scenery: Scenery | None = None


@dataclass
class SequenceCompositor(ABC):
    """Composites the images of a sequence into its frames. Each window hands it on to the next.

    Attributes:
        last_sample: the frame that the next window shares, as it was sampled.
        seam: the noise, predictions and gradients that the loop recorded for that frame.
        last_image: its finished image, over which the next sound fades in.
    """

    drafts: Drafts = field(default=Drafts(), init=False)
    last_sample: Tensor = field(init=False)
    seam: Mapping[str, np.ndarray] = field(default_factory=dict, init=False)
    last_image: Tensor = field(init=False)

    @abstractmethod
    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        """Do the part of compositing that must run in frame order, and return a function that any thread can run to finish."""


class SceneRenderer(Renderer[SceneSampler]):
    """A renderer that knows the sound and the scene of its window.

    Args:
        timeline: the targets and levels of all its frames, sampled or not.
    """

    def __init__(self, sampler: SceneSampler, task: WindowTask, timeline: Timeline) -> None:
        super().__init__(sampler, task)
        self.timeline, self.config, self.pack = timeline, sampler.config, sampler.pack
        self.seed, self.speed = sampler.recipe.seed, sampler.recipe.sampling.drift.speed
        self.look = sampler.dynamics.look[self.window.start]
        self.placement = sampler.placement_of(self.window.start)
        self.staging = self.placement.staging(self.look)

    def cue_frame(self, i: int) -> CuedFrame:
        return self.sampler.cue_frame(self.task.frames[i], self.window.start + i)

    def render_preview(
        self, i: int, kind: Kind, drafts: Drafts, sampled: Tensor | None = None
    ) -> tuple[int, np.ndarray]:
        """Composite an unfinished sample, or else the start image, into frame ``i``. A new renderer avoids side effects."""
        row, frame = self.window.start + i, self.task.frames[i]
        window = replace(self.window, start=row, stop=row + 1, keyframes=None)
        task = WindowTask(PlanEntry(window, kind, [row], 1), [frame], inherited=drafts)
        renderer = self.sampler.renderer(task)
        assert isinstance(renderer, PipelineWindow)
        if frame.mask.any():  # flames that outlast their matte would need the frames before
            sampled = renderer.start.frames if sampled is None else sampled
            (frame,), _ = renderer.composite(renderer.finish(sampled))
        number = int(renderer.timeline.frames[0])
        if (front := frame.front) is None:
            return number, frame.edited
        return number, cv2.blendLinear(frame.source, frame.edited, front, 1 - front)


class DraftRenderer(SceneRenderer):
    """Samples one draft, and leaves the frames as they are."""

    @abstractmethod
    def make_start(self) -> Start: ...

    @abstractmethod
    def make_drafts(self, image: np.ndarray) -> Drafts: ...

    def prepare(self) -> PipelineInputs:
        start = self.make_start()
        return PipelineInputs.of(self.task.entry, start, FlowPairs.still(start.matte[1:]), Seam())

    def finish(self, x: Tensor) -> FinishedWindow:
        return FinishedWindow(x.clamp(-1, 1).cpu().numpy())

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], Drafts]:
        return list(self.task.frames), self.make_drafts(to_array(torch.from_numpy(finished.result)))

    def preview(self, x_hat: Tensor) -> tuple[int, np.ndarray]:
        kind = self.sampler.entry_kinds[self.window.start]
        if self.task.entry.kind == "swatch" and kind == "surface":
            kind = "still"
        return self.render_preview(0, kind, self.make_drafts(to_array(x_hat)))


class PipelineWindow(SceneRenderer):
    """Edits the frames of one window. A subclass chooses their crop, and how the sampled images join the scene."""

    def __init__(self, sampler: SceneSampler, task: WindowTask, timeline: Timeline) -> None:
        super().__init__(sampler, task, timeline)
        self.keyframes, inherited = list(self.window.sampled), task.inherited
        is_continued = isinstance(inherited, SequenceCompositor)
        self.compositor = inherited if is_continued else self.make_compositor()
        if isinstance(inherited, Drafts):
            self.compositor.drafts = inherited

    @abstractmethod
    def make_compositor(self) -> SequenceCompositor: ...

    @abstractmethod
    def make_start(self) -> tuple[Start, FlowPairs]:
        """Return the start images of all frames, and the motion of the scene in their crops."""

    @abstractmethod
    def make_images(self, sampled: Tensor) -> Tensor:
        """Turn the sampled keyframes into the image that the compositor gets for each frame."""

    @cached_property
    def _start_and_motion(self) -> tuple[Start, FlowPairs]:
        start, motion = self.make_start()
        if self.config.natural_motion and len(motion) and not self.timeline.shares["still"].all():
            motion = add_own_motion(motion, start.matte, self.timeline)
        return replace(start, timeline=self.timeline), motion

    @property
    def start(self) -> Start:
        return self._start_and_motion[0]

    def prepare(self) -> PipelineInputs:
        start, motion = self._start_and_motion
        start, pairs = start.select(self.keyframes), keyframe_pairs(motion, self.keyframes)
        return_memory()  # release what the matting and compositing threads have freed
        seam = Seam(self.compositor.seam, self.seam)
        return PipelineInputs.of(self.task.entry, start, pairs, seam)

    def finish(self, x: Tensor) -> FinishedWindow:
        new = x[self.task.shared :].clamp(-1, 1).half().contiguous()
        return FinishedWindow(new.cpu().numpy(), seam=self.seam)

    def composite(self, finished: FinishedWindow) -> tuple[Iterator[Frame], SequenceCompositor]:
        return_memory()
        compositor, sampled = self.compositor, torch.from_numpy(finished.result)
        sampled = sampled.to(self.start.source)
        if self.task.shared:
            sampled = torch.cat([compositor.last_sample, sampled])
        compositor.last_sample, compositor.seam = sampled[-1:], finished.seam
        sampled = resized(sampled, self.start.size)
        if self.config.colour_start or self.config.second_stage:  # not for the paper's networks
            sampled = self.start.select(self.keyframes).sharpen(sampled)
        # Other threads composite them, and torch aborts if two threads use Apple's GPU.
        images = self.make_images(sampled).cpu().split(1)
        compositor.last_image = images[-1]
        return _composite_frames(self.sampler, self.task, compositor, images), compositor

    def preview(self, x_hat: Tensor) -> tuple[int, np.ndarray]:
        middle, kind, drafts = len(x_hat) // 2, self.task.entry.kind, self.compositor.drafts
        return self.render_preview(self.keyframes[middle], kind, drafts, x_hat[middle, None])

    def interpolate(self, sampled: Tensor) -> Tensor:
        """Fill in the frames between the keyframes along the flow, ``[K, 3, h, w]`` -> ``[T, 3, h, w]``."""
        start, motion = self._start_and_motion
        layers = torch.cat([sampled, binary(start.matte[self.keyframes])], 1)
        frames, onsets = torch.empty_like(start.source), np.flatnonzero(self.timeline.is_onset)
        frames[self.keyframes] = sampled
        for i, image in frames_between(layers, self.keyframes, onsets, motion, self.pack.flow):
            frames[i] = image
        return frames

    def interpolate_change(self, sampled: Tensor) -> Tensor:
        """Interpolate only the difference from the start images, so that the scene in the keyframes leaves no ghosts."""
        start = self.start.frames
        return self.interpolate(sampled - start[self.keyframes]).add_(start)


def _composite_frames(
    sampler: SceneSampler,
    task: WindowTask,
    compositor: SequenceCompositor,
    images: Sequence[Tensor],
) -> Iterator[Frame]:
    """Lazily composite the new frames of a window, and cross-fade from the last image of the previous sound."""
    first, fade_frames = (
        task.entry.window.start,
        task.entry.window.sampled[:_CROSS_FADE_KEYFRAMES][-1],
    )

    def begin(frame: Frame, i: int) -> Callable[[], Frame]:
        row = first + i
        if i < task.shared or not sampler.dynamics.held[row]:
            return lambda: frame
        new = compositor.begin(sampler.cue_frame(frame, row), row, images[i])
        if not task.entry.fades_in or i > fade_frames:
            return new
        assert isinstance(task.outgoing, SequenceCompositor)
        old = task.outgoing.begin(sampler.cue_frame(frame, row), row, task.outgoing.last_image)
        return lambda: _cross_fade(old(), new(), i / fade_frames)

    threads = min(thread_count(), 2) + spare_threads()
    rendered = edit_in_threads(iter(task.frames), len(task.frames), begin, threads)
    for i, frame in enumerate(each for each in rendered if isinstance(each, Frame)):
        yield frame if i < task.shared else _wipe_in(sampler, frame, first + i)


def _cross_fade(old: Frame, new: Frame, share: float) -> Frame:
    edited = cv2.addWeighted(new.edited, share, old.edited, 1 - share, 0)
    both = new.with_scaled_occlusion(share), old.with_scaled_occlusion(1 - share)
    hidden = [each.hidden for each in both if each.hidden is not None]
    return replace(new, edited=edited, hidden=np.sum(hidden, 0) if hidden else None)


def _wipe_in(sampler: SceneSampler, frame: Frame, row: int) -> Frame:
    """Apply the transition by which this effect replaces, or gives way to, the effect of another sound."""
    stem, look = sampler.stem, sampler.dynamics.look[row]
    if stem is not None and sampler.staging_of(row).is_world:
        # Two worlds are both whole half way, so the footage never shows between them.
        return faded(frame, min(1, 2 * float(stem.presence[row])))
    if stem is None or fades_by_size(sampler.entry_kinds[row], look):
        return frame
    shares = float(stem.spread[row]), float(stem.displaced[row])
    return between_fronts(frame, *shares, descends=is_sky(look))


def to_array(image: Tensor) -> np.ndarray:
    """Convert ``[1, C, h, w]`` in [-1, 1] to ``float32 [h, w, C]`` in [0, 1], as the compositors take it."""
    return ((image[0] + 1) / 2).clamp(0, 1).permute(1, 2, 0).float().contiguous().cpu().numpy()


def to_tensor(image: np.ndarray) -> Tensor:
    """Convert ``[h, w, C]`` in [0, 1] to ``[C, h, w]`` in [-1, 1]."""
    return torch.from_numpy(2 * image - 1).movedim(2, 0)
