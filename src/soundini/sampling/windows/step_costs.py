"""Estimate the relative time of sampling steps. This needs no torch."""

import math
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from soundini.models.packs.pack import ModelPack
    from soundini.sampling.pipeline.stages import PipelineStage

_STEP_COST = 25_000
"""Time that reading CLIP's weights takes at each step, in pixels that pass CLIP."""
_PRIOR_COST = 5.4
"""Time that a U-Net of ten million weights takes for a pixel."""
_SLIM_PRIOR_COST = 0.6
"""The same for the slim prior, with the warps of the aids."""
ROUNDED_COST = 0.3
"""Time of a pixel of CLIP in bfloat16."""


def pipeline_step_costs(
    stage: PipelineStage, frames: int, guided: int, pack: ModelPack
) -> np.ndarray:
    """Return the time of each step of a window, in pixels that pass CLIP. A pass backwards takes as long as one forwards."""
    views, clip = stage.config.views, ROUNDED_COST if pack.rounds_guidance else 1
    seen = views.views * (views.size or pack.joint.image_size) ** 2
    prior = (_SLIM_PRIOR_COST if pack.is_slim else _PRIOR_COST) * math.prod(stage.size)
    guidance = clip * (_STEP_COST + 2 * guided * seen) + guided * prior * stage.is_exact
    return (frames * prior + np.sign(stage.gains) * guidance) / 2
