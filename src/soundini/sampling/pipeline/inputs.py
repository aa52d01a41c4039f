"""Check the arguments of :class:`~soundini.SoundiniPipeline`, crop its video for sampling, and paste the result back."""

import math
import warnings
from numbers import Integral
from typing import Any, SupportsFloat, get_args

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, bounds, edit_size
from soundini.errors import ConfigError, MaskError, MediaError
from soundini.media.difference import looks_same
from soundini.media.sound import Sound
from soundini.method.flow import estimate_pairs
from soundini.method.terms import WindowInputs
from soundini.models.geometry import binary, mask_to_model, to_model
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.conversion import (
    FramesLike,
    GivenFrames,
    MaskLike,
    OutputType,
    SoundLike,
    as_mask,
    as_rate,
    as_sound,
)
from soundini.sampling.pipeline.paste import paste_change
from soundini.sampling.pipeline.start import Start, prepare_start
from soundini.sampling.pipeline.timeline import Timeline
from soundini.scene.mattes import matte_source
from soundini.scene.parts import IS_FIGURE

_MIN_MASK_PIXELS = 16
"""Minimum area of a mask at the sampling resolution. A smaller mask shows no edit."""
_MIN_VISIBLE_LEVEL = 0.02


class MaskedVideo:
    """A video and its masks. ``size`` is the height and width at which the crop around them is first sampled."""

    def __init__(
        self,
        video: FramesLike,
        mask: MaskLike,
        config: PipelineConfig,
        stride: int,
        output_type: OutputType | None = None,
    ) -> None:
        if output_type not in (None, *get_args(OutputType)):
            raise ConfigError("output_type is {given!r}; give np, pt or pil", given=output_type)
        self._given = GivenFrames(video)
        self._output_type: OutputType | None = output_type
        self.frames = self._given.rgb
        count, height, width, _ = self.frames.shape
        masks = as_mask(mask, (count, height, width)).reshape(-1, height, width)
        if (covered := bounds(masks.max(0))) is None:
            raise MaskError("the mask is empty; give 1 where to edit, and 0 elsewhere")
        self._masks = np.broadcast_to(masks, (count, height, width))
        self._box = Box(0, 0, width, height)
        self._stride = stride
        self._is_cropped = config.padding_mask_crop is not None
        if (margin := config.padding_mask_crop) is not None:
            left, top = max(0, covered.x - margin), max(0, covered.y - margin)
            right, bottom = min(width, covered.right + margin), min(height, covered.bottom + margin)
            self._box = Box(left, top, right - left, bottom - top)
        self.size = self.size_for(config.size)
        scale = math.prod(self.size) / (self._box.width * self._box.height)
        if min(scale, 1) * np.count_nonzero(masks, (1, 2)).max() < _MIN_MASK_PIXELS:
            warnings.warn("the mask is too small to show an edit; enlarge it", stacklevel=5)

    def size_for(self, side: int) -> tuple[int, int]:
        """Return the size at which the crop has as many pixels as the whole frame resized to a longer side of ``side``."""
        height, width = self.frames.shape[1:3]
        size = edit_size(Box(0, 0, width, height), min(side, max(height, width)), self._stride)
        return _largest_size(self._box, math.prod(size), self._stride) if self._is_cropped else size

    def make_start(
        self,
        size: tuple[int, int],
        timeline: Timeline,
        pack: ModelPack,
        config: PipelineConfig,
        seed: int = 0,
    ) -> Start:
        """Crop the frames, and prepare them for sampling.

        Raises:
            MediaError: the sound is too quiet to edit any frame.
        """
        if timeline.levels[self._masks.any((1, 2))].max() < _MIN_VISIBLE_LEVEL:
            raise MediaError(
                "the audio is almost silent during the masked frames, so nothing would change; cut off its quiet opening"
            )
        source = to_model(map(np.copy, self.frames), self._box, size, device=pack.device)
        mask = mask_to_model(map(np.copy, self._masks), self._box, size, device=pack.device)
        edges = self._box.inner_edges(self.frames.shape[1:3])
        return prepare_start(source, mask, timeline, pack, config, seed, edges=edges)

    def paste(self, sampled: Tensor, start: Start) -> Any:
        """Add what sampling has changed to the frames as they were given, weighted by their masks."""
        sampled, figures = sampled.clamp(-1, 1), None
        if sampled.shape[-2:] != self.size:
            sampled = start.sharpen(sampled)
        if start.is_overlay:
            parsed = [matte_source().parts(frame)[IS_FIGURE].sum(0) for frame in self.frames]
            figures = torch.from_numpy(np.stack(parsed))[:, None]
        edited, detail = start.composite(sampled, figures)
        frames = [
            paste_change(frame, edited[i], start.source[i], self._masks[i], self._box, detail[i])
            for i, frame in enumerate(self.frames)
        ]
        if all(map(looks_same, self.frames, frames, strict=True)):
            warnings.warn(
                "the edit has changed no frame; check the audio, the mask and strength",
                stacklevel=5,
            )
        return self._given.restore(np.stack(frames), self._output_type)


def _largest_size(box: Box, pixels: int, stride: int) -> tuple[int, int]:
    """Return the largest size of a crop that has at most ``pixels`` pixels."""
    sizes = (edit_size(box, side, stride) for side in range(stride, pixels // stride + 1, stride))
    return max(size for size in sizes if math.prod(size) <= pixels)


def read_audio(
    audio: SoundLike, sample_rate: int | None, fps: SupportsFloat, frames: int
) -> tuple[Sound, np.ndarray]:
    """Return a sound as mono with a peak of 1, and the time in seconds at the middle of each frame."""
    sound, fps = as_sound(audio, sample_rate).mono(), as_rate(fps, "fps")
    if sound.duration < (frames - 1) / fps:
        raise MediaError(
            "the audio ends after {seconds:.2f} s, before the last frame; give more of it, or fewer frames",
            seconds=sound.duration,
        )
    if not 0 < sound.peak < math.inf:
        raise MediaError("the audio is silent or not finite; give another sound")
    normalised = Sound(sound.samples / sound.peak, sound.sample_rate, called=sound.called)
    return normalised, (np.arange(frames) + 0.5) / fps


def draw_seed(generator: object) -> int:
    """Draw a seed from a ``torch.Generator``, a list with one generator, or an integer seed. None gives 0."""
    if generator is None:
        return 0
    if isinstance(generator, list) and len(generator) == 1:
        (generator,) = generator
    if isinstance(generator, Integral):
        generator = torch.Generator().manual_seed(int(generator) % 2**64)
    if not isinstance(generator, torch.Generator):
        raise ConfigError("generator must be one torch.Generator or a seed; a call makes one video")
    return int(torch.randint(2**62, (), generator=generator, device=generator.device))


def describe_window(start: Start, pack: ModelPack) -> WindowInputs:
    """Collect the inputs that a user's loss terms get for one stage."""
    timeline, m = start.timeline, binary(start.matte)
    indices, levels = tuple(timeline.frames.tolist()), torch.from_numpy(timeline.levels).to(m)
    pairs = estimate_pairs(start.source, pack.flow)
    return WindowInputs(indices, start.source, m, timeline.targets, levels, pairs)
