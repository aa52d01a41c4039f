"""The settings of :class:`~soundini.SoundiniPipeline`."""

from __future__ import annotations

from pydantic import Field

from soundini.config.presets import load_preset
from soundini.config.section import Section, settings_from
from soundini.models.config import read_config
from soundini.models.store import SMALL_PACK, UNETS
from soundini.paper.guidance.views import AugmentConfig
from soundini.paper.packs.pack import ModelPack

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
    hold_region: bool = False
    """Apply L_back inside the mask too, as the authors' code does, so that a start from pure noise keeps its subject."""
    size: int = _PAPER.region.size
    """Longest side in pixels at which frames are sampled, before a second stage."""
    segment_seconds: float | None = None
    """Length of the sound around a frame, or None for the encoder's own."""
    colour_start: bool = False
    """Start the region from the colour of the sound's target, instead of the source. It needs CLIP."""
    follow_loudness: bool = False
    """Edit only the core of the region while the sound is quiet."""
    round_boxes: bool = False
    """Give the edit of a rectangular region a soft, irregular outline."""
    padding_mask_crop: int | None = Field(default=None, ge=0)
    """Sample only a crop around the masks, with this margin in pixels of the video. None samples the whole frame."""
    warped_noise: bool = False
    """Carry the noise of every step along the flow, and renew it slowly."""
    share_gradient: bool = False
    """Compute the gradient of only some frames in each step, and share it along the flow."""
    flow_on_xstart: bool = False
    """Let L_flow move the predicted clean frames directly, instead of through the U-Net."""
    second_stage: bool = False
    """Spend the last steps on adding detail at a larger size."""
    natural_motion: bool = False
    """Let water travel, flames rise, explosions expand, and lightning strike only at a clap. It needs CLIP."""
    key_flames: bool = False
    """Sample a fire on a darkened region, and keep only its flames. It needs CLIP."""

    @classmethod
    def of(cls, pack: ModelPack) -> PipelineConfig:
        """Return the defaults of a pack. A folder has them under ``pipeline`` in its ``pack.json``."""
        if pack.folder is not None:
            return settings_from(read_config(pack.folder).get("pipeline", {}), cls)
        if pack.name in UNETS:
            return cls(size=load_preset(pack.name).region.size, hold_region=True)
        return _SMALL if pack.name == SMALL_PACK else cls()

    def with_given(self, **values: float | None) -> PipelineConfig:
        return self.replace(**{name: value for name, value in values.items() if value is not None})


_SMALL = PipelineConfig(
    num_inference_steps=14,
    strength=0.76,
    lambda_sound=4800,
    lambda_directional=1000,
    lambda_flow=7000,
    lambda_background=1000,
    min_change=0.05,
    perceptual="none",
    views=AugmentConfig(
        views=8, min_scale=0.4, max_scale=1.0, size=96, noise=0.05, local=True, shared=True
    ),
    size=160,
    segment_seconds=1,
    colour_start=True,
    follow_loudness=True,
    round_boxes=True,
    padding_mask_crop=32,
    warped_noise=True,
    share_gradient=True,
    flow_on_xstart=True,
    second_stage=True,
    natural_motion=True,
    key_flames=True,
)
