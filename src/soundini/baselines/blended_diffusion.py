"""Blended Diffusion (Avrahami et al., CVPR 2022, arXiv 2111.14818), guided by sound.

It samples every frame several times and keeps the best result.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Literal

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.config.recipe import Recipe
from soundini.paper.diffusion.sampling import SamplingStep


def uncoupled(recipe: Recipe, noise: Literal["shared", "independent"] = "independent") -> Recipe:
    """Return a recipe that edits every frame independently.

    The background is restored, with noise, after every step. The models, the augmentation of
    the region and L_back stay as in our method.
    """
    off = {"lambda_directional": 0.0, "lambda_flow": 0.0, "smooth": 0, "settle": 0}
    guidance = recipe.guidance.model_copy(update={**off, "blend_background": True})
    sampling = recipe.sampling.model_copy(update={"noise": noise})
    return recipe.model_copy(update={"guidance": guidance, "sampling": sampling})


def candidate(recipe: Recipe, number: int) -> Recipe:
    """Return the recipe of a candidate, with its own seed."""
    seed = recipe.seed if number == 0 else stable_seed(recipe.seed, number)
    return recipe.model_copy(update={"seed": seed})


def best_of(
    sample: Callable[[int], Iterator[SamplingStep]],
    score: Callable[[Tensor], Tensor],
    candidates: int,
) -> Iterator[SamplingStep]:
    """Sample several candidates, and keep the best for each frame.

    The last step of every candidate contains the best frames so far.

    Args:
        sample: starts the sampler of a candidate, given its number.
        score: rates finished frames, ``[T, 3, H, W]`` -> ``[T]``. The paper uses CLIP for this, we use the joint space.
    """
    best: Tensor | None = None
    scores: Tensor | None = None
    for number in range(candidates):
        for step in sample(number):
            if step.index + 1 < step.total:
                yield step
                continue
            current = score(step.x)
            if best is None or scores is None:
                best = step.x
                scores = current
            else:
                better = (current > scores).view(-1, 1, 1, 1)
                best = torch.where(better, step.x, best)
                scores = torch.maximum(current, scores)
            yield replace(step, x=best)
