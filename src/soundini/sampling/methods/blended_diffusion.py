"""Blended Diffusion (Avrahami et al., CVPR 2022, arXiv 2111.14818), guided by sound.

It samples every frame several times and keeps the best result.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace

import torch
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.method.step import SamplingStep


def uncoupled(recipe: Recipe) -> Recipe:
    """Return a recipe that edits every frame independently: without L_flow, L_DSG and the aids that tie frames together."""
    return recipe.replace(
        sampling__noise="independent",
        sampling__drift__speed=0,
        guidance__lambda_directional=0,
        guidance__lambda_flow=0,
        guidance__smooth=0,
        guidance__flow_on="predicted",
    )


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
    results, scores = [], []
    for number in range(candidates):
        for step in sample(number):
            if step.index + 1 == step.total:
                results.append(step.x)
                scores.append(score(step.x))
                winners = torch.stack(scores).argmax(0)
                step = replace(step, x=torch.stack(results)[winners, range(len(step.x))])
            yield step
