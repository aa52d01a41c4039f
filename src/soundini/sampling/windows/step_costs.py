"""Estimate the relative time of sampling steps. This needs no torch."""

import math
from typing import TYPE_CHECKING

import numpy as np

from soundini.config.recipe import Recipe
from soundini.paper.loop.stages import FULL_NOISE, stages_of
from soundini.sampling.windows.plan import SHAPE_NOISE

if TYPE_CHECKING:
    from soundini.paper.packs.pack import ModelPack
    from soundini.paper.pipeline.stages import PipelineStage

_PRIOR_COST = 3.8
_STEP_COST = 25_000
"""Time that the embedded prior takes for a pixel, and that reading CLIP's weights takes at each step, in pixels of CLIP."""
_SHARED_PRIOR_COST = 5.4
"""The first of these when CLIP gets the views of several frames at once, and is more efficient."""
_SLIM_PRIOR_COST = 0.6
"""The same for the slim prior, with the warps of the aids."""
ROUNDED_COST = 0.3
"""Time of a pixel of CLIP in bfloat16."""


def step_costs(
    recipe: Recipe, size: tuple[int, int], view: int = 224, noise_level: float = FULL_NOISE
) -> np.ndarray:
    """Return the time of each step of a frame, in pixels that pass the image encoder.

    Args:
        view: side of the image encoder's own pictures.
        noise_level: see :func:`stages_of`.
    """
    stages = stages_of(recipe, noise_level)
    costs = []
    for stage in stages:
        augment = stage.recipe.guidance.augment
        prior = _PRIOR_COST * stage.scale**2 * math.prod(size)
        costs.append(_STEP_COST + prior + augment.views * (augment.size or view) ** 2)
    steps = [stage.recipe.sampling.steps for stage in stages]
    return np.repeat(costs, steps)


def pipeline_step_costs(
    stage: PipelineStage, frames: int, guided: int, pack: ModelPack
) -> np.ndarray:
    """Return the time of each step of a window, in the same unit. A pass backwards takes about as long as one forwards."""
    views, clip = stage.config.views, ROUNDED_COST if pack.rounds_guidance else 1
    seen = views.views * (views.size or pack.joint.image_size) ** 2
    prior = (_SLIM_PRIOR_COST if pack.is_slim else _SHARED_PRIOR_COST) * math.prod(stage.size)
    guidance = clip * (_STEP_COST + 2 * guided * seen) + guided * prior * stage.is_exact
    return (frames * prior + np.sign(stage.gains) * guidance) / 2


def chain_cost(recipe: Recipe, keyframes: int) -> float:
    """Return about the time of some keyframes of one shot, in that of the first."""
    size = recipe.region.size, recipe.region.size
    later = step_costs(
        recipe, size, noise_level=SHAPE_NOISE if recipe.window.warm else FULL_NOISE
    ).sum()
    return min(keyframes, 1) + max(keyframes - 1, 0) * float(later / step_costs(recipe, size).sum())
