"""Check and convert the arguments of :class:`~soundini.SoundiniPipeline`."""

from __future__ import annotations

import numpy as np
import soxr
import torch
from pydantic import Field
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.memory import FREE_FRACTION, free_bytes
from soundini.config.presets import load_preset
from soundini.config.recipe import ComputeConfig
from soundini.config.section import Section, settings_from
from soundini.errors import ConfigError, MaskError, MediaError
from soundini.models.config import read_config
from soundini.models.store import SMALL_PACK, UNETS
from soundini.paper.geometry import mask_to_model, to_model
from soundini.paper.guidance.terms import AugmentConfig
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.footprint import footprint
from soundini.paper.sampling.paste import paste_change
from soundini.paper.sampling.plan import edit_size

Array = np.ndarray | Tensor
_PAPER = load_preset("paper")


class PipelineConfig(Section):
    """The settings of the pipeline. The defaults are those of the paper's networks."""

    num_inference_steps: int = Field(default=_PAPER.sampling.steps, ge=1, le=1000)
    strength: float = Field(default=_PAPER.sampling.start, gt=0, le=1)
    lambda_sound: float = Field(default=_PAPER.guidance.lambda_sound, ge=0)
    lambda_directional: float = Field(default=_PAPER.guidance.lambda_directional, ge=0)
    lambda_flow: float = Field(default=_PAPER.guidance.lambda_flow, ge=0)
    lambda_background: float = Field(default=_PAPER.guidance.lambda_background, ge=0)
    lambda_range: float = _PAPER.guidance.lambda_range
    min_change: float = _PAPER.guidance.min_change
    perceptual: str = _PAPER.guidance.perceptual
    views: AugmentConfig = AugmentConfig(**_PAPER.guidance.augment.model_dump())
    size: int = _PAPER.region.size
    """Longest side in pixels at which frames are sampled."""
    segment_seconds: float | None = None
    """Length of the sound around a frame, or None for the encoder's own."""

    @classmethod
    def of(cls, pack: ModelPack) -> PipelineConfig:
        """Return the defaults of a pack. A folder has them under ``pipeline`` in its ``pack.json``."""
        if pack.folder is not None:
            return settings_from(read_config(pack.folder).get("pipeline", {}), cls)
        if pack.name in UNETS:
            return cls(size=load_preset(pack.name).region.size)
        return _SMALL if pack.name == SMALL_PACK else cls()

    def with_given(self, **values: float | None) -> PipelineConfig:
        return self.replace(**{name: value for name, value in values.items() if value is not None})


_SMALL = PipelineConfig(
    num_inference_steps=24,
    strength=0.8,
    lambda_sound=10_000,
    lambda_directional=5000,
    lambda_flow=15_000,
    lambda_background=1000,
    min_change=0.05,
    perceptual="none",
    views=AugmentConfig(views=8, min_scale=0.3, max_scale=0.8, size=64, noise=0.05),
    size=128,
    segment_seconds=1,
)


class MaskedVideo:
    """A video and its masks, with the height and the width at which they are sampled."""

    def __init__(self, video: Array, mask: Array, longest: int, stride: int) -> None:
        self._device = video.device if isinstance(video, Tensor) else None
        self.frames = frames = _to_numpy(video)
        if frames.dtype != np.uint8 or frames.shape[3:] != (3,) or not frames.size:
            raise MediaError(
                "the video is {dtype} {shape}; give uint8 [N, H, W, 3]",
                dtype=frames.dtype,
                shape=list(frames.shape),
            )
        mask, shape = _to_numpy(mask), frames.shape[:3]
        if mask.shape not in (shape, shape[1:], (1, *shape[1:])):
            raise MaskError(
                "the mask is {shape}; give {one} for all frames, or {each}",
                shape=list(mask.shape),
                one=list(shape[1:]),
                each=list(shape),
            )
        mask = mask / np.float32(255 if mask.dtype == np.uint8 and mask.max() > 1 else 1)
        if not (mask.min() >= 0 and 0 < mask.max() <= 1):
            raise MaskError(
                "the mask is empty or out of range; give 1 where to edit, and 0 elsewhere"
            )
        self._masks = np.broadcast_to(mask, shape)
        self._box = Box(0, 0, shape[2], shape[1])
        self.size = edit_size(self._box, min(longest, max(shape[1:])), stride)

    def tensors(self, device: torch.device) -> tuple[Tensor, Tensor]:
        """Return the frames, ``[N, 3, h, w]`` in [-1, 1], and the masks, ``[N, 1, h, w]``."""
        frames = to_model(map(np.copy, self.frames), self._box, self.size, device=device)
        return frames, mask_to_model(map(np.copy, self._masks), self._box, self.size, device=device)

    def paste(self, edited: Tensor, source: Tensor) -> Array:
        """Add what sampling has changed to the frames as they were given."""
        each = zip(self.frames, edited, source, self._masks > 0, strict=True)
        frames = np.stack([paste_change(*frame, self._box) for frame in each])
        return frames if self._device is None else torch.from_numpy(frames).to(self._device)


def read_audio(audio: Array, sample_rate: int, fps: float, frames: int, rate: int) -> Tensor:
    """Return a sound that reaches the last frame as mono at another rate, with a peak of 1."""
    samples = np.atleast_2d(_to_numpy(audio)).astype(np.float32)
    if samples.ndim != 2 or not 0 < len(samples) <= samples.shape[1]:
        raise MediaError(
            "the audio is {shape}; give [samples] or [channels, samples]", shape=list(samples.shape)
        )
    if not (0 < sample_rate < np.inf and 0 < fps < np.inf):
        raise ConfigError("sample_rate and fps must be above 0; give both per second")
    if (seconds := samples.shape[1] / sample_rate) < (frames - 1) / fps:
        raise MediaError(
            "the audio ends after {seconds:.2f} s, before the last frame; give more of it, or fewer frames",
            seconds=seconds,
        )
    mono = samples.mean(0)
    if not 0 < (peak := np.abs(mono).max()) < np.inf:
        raise MediaError("the audio is silent or not finite; give another sound")
    return torch.from_numpy(soxr.resample(mono / peak, sample_rate, rate))


def check_memory(pack: ModelPack, config: PipelineConfig, clip: MaskedVideo) -> bool:
    """Return whether all frames can pass the prior at once, and refuse more than fit even one by one."""
    recipe = _PAPER.replace(
        guidance__augment__views=config.views.views,
        guidance__augment__size=config.views.size,
        guidance__perceptual=config.perceptual,
    )
    with torch.enable_grad():
        taken = footprint(pack, recipe, clip.size)
    free, count = FREE_FRACTION * free_bytes(pack.device), len(clip.frames)
    if count > (most := int(max(0, free - taken.network) // taken.losses)):
        raise ConfigError(
            "{count} frames do not fit into memory together; give at most {most}, or use edit_file, which takes any length",
            count=count,
            most=most,
        )
    return taken.need(count, ComputeConfig(), exact=True) <= free


def _to_numpy(array: Array) -> np.ndarray:
    return array.numpy(force=True) if isinstance(array, Tensor) else np.asarray(array)
