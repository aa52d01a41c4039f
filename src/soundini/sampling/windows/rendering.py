"""Hand the pictures of a window to the compositing, and fade from one sound to the next."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

import cv2
import numpy as np
from torch import Tensor

from soundini.base.boxes import Box, area_size
from soundini.base.threads import thread_count
from soundini.kit.layout import Spot
from soundini.models.geometry import to_model
from soundini.models.packs.pack import ModelPack
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame, edit_in_threads
from soundini.sampling.windows.sampler import Handover, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler

_MOST_THREADS = 4
"""Each holds the fields of a whole frame."""
_FADING = 4
"""Most sampled frames over which one sound takes the place of another."""


class SampledLayer(Handover, ABC):
    """A surface or a fire that is being shown, with its last picture. The next sound fades in over it."""

    last: Tensor

    @abstractmethod
    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        """Do the part of compositing that needs the frames in their order, and return the rest for any thread."""


def composite_layer(
    sampler: SceneSampler, batch: WindowFrames, layer: SampledLayer, pictures: Sequence[Tensor]
) -> Iterator[Frame]:
    """Render each new frame of a window as it is taken, and fade out the last picture of the sound before."""
    fade = batch.window.sampled[:_FADING][-1]

    def begin(frame: Frame, i: int) -> Callable[[], Frame]:
        row = batch.window.start + i
        if i < batch.shared or not sampler.dynamics.held[row]:
            return lambda: frame
        new = layer.begin(cue_frame(sampler, frame, row), row, pictures[i])
        if not batch.entry.fades_in or i > fade:
            return new
        assert isinstance(batch.outgoing, SampledLayer)
        old = batch.outgoing.begin(cue_frame(sampler, frame, row), row, batch.outgoing.last)
        return lambda: _mixed(old(), new(), i / fade)

    threads = min(thread_count(), _MOST_THREADS)
    rendered = edit_in_threads(iter(batch.frames), len(batch.frames), begin, threads)
    return (each for each in rendered if isinstance(each, Frame))


def _mixed(old: Frame, new: Frame, share: float) -> Frame:
    edited = cv2.addWeighted(new.edited, share, old.edited, 1 - share, 0)
    hidden = [
        each.hidden
        for each in (new.hiding_less(share), old.hiding_less(1 - share))
        if each.hidden is not None
    ]
    return replace(new, edited=edited, hidden=np.sum(hidden, 0) if hidden else None)


def cue_frame(sampler: SceneSampler, frame: Frame, row: int) -> CuedFrame:
    """Return a frame with its placement and the state of its sound, for a compositor."""
    now, cue = sampler.dynamics[[row]], sampler.cues[[row]]
    seconds = sampler.recipe.sampling.drift.speed * float(cue.times[0])
    level, held, peak, age = (float(x[0]) for x in (now.level, now.held, now.peak, now.age))
    placement = sampler.placement_of(row)
    shares = sampler.amount, float(sampler.arrived[row])
    return CuedFrame(frame, cue, placement, seconds, level, held, peak, age, now.push, *shares)


def to_array(picture: Tensor) -> np.ndarray:
    return ((picture[0] + 1) / 2).clamp(0, 1).permute(1, 2, 0).float().contiguous().cpu().numpy()


def crop_around(
    at: CuedFrame, extent: Spot, size: int | tuple[int, int], pack: ModelPack
) -> Tensor:
    """Cut an extent out of a frame, at a size or with the area of a square: ``[1, 3, h, w]``."""
    picture = at.stage.inside(at.frame.source)
    height, width = (max(1, round(len(picture) * x)) for x in (extent.height, extent.width))
    foot, middle = (round(len(picture) * x) for x in (extent.row, extent.column))
    # Beyond its border the frame is mirrored, because the prior would continue streaks.
    shift = np.array([[1, 0, width // 2 - middle], [0, 1, height - foot]], np.float32)
    crop = cv2.warpAffine(picture, shift, (width, height), borderMode=cv2.BORDER_REFLECT)
    box = Box(0, 0, width, height)
    size = area_size(box, size, pack.denoiser.stride) if isinstance(size, int) else size
    return to_model([crop], box, size, device=pack.device)
