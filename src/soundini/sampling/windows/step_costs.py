"""Estimate the relative time of sampling steps. This needs no torch."""

import math

import numpy as np

from soundini.config.recipe import Recipe
from soundini.paper.loop.stages import FULL_NOISE, stages_of
from soundini.sampling.windows.plan import SHAPE_NOISE

_PRIOR_COST = 3.8
_STEP_COST = 25_000
"""Time that the embedded prior takes for a pixel, and that reading CLIP's weights takes at each step, in pixels of CLIP."""
_SHARED_PRIOR_COST = 5.4
"""The first of these when CLIP gets the views of several frames at once, and is more efficient."""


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


def shared_step_cost(
    pixels: int, seen: int, frames: int, guided: int, *, has_gradient: bool
) -> float:
    """Return the time of a step in which only some frames are guided, in the same unit.

    Args:
        seen: pixels of a frame's views. A pass forwards takes about as long as one backwards.
    """
    prior = _SHARED_PRIOR_COST * pixels
    return (_STEP_COST + frames * prior + guided * (seen + has_gradient * (prior + seen))) / 2


def chain_cost(recipe: Recipe, keyframes: int) -> float:
    """Return about the time of some keyframes of one shot, in that of the first."""
    size = recipe.region.size, recipe.region.size
    later = step_costs(
        recipe, size, noise_level=SHAPE_NOISE if recipe.window.warm else FULL_NOISE
    ).sum()
    return min(keyframes, 1) + max(keyframes - 1, 0) * float(later / step_costs(recipe, size).sum())
