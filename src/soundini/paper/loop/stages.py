"""Plan sampling from coarse to fine.

A small prior composes a picture only at about the size of its training crops. Each further stage enlarges the picture, adds
less noise than the one before, and is guided more gently.
"""

import math
from dataclasses import dataclass

import numpy as np

from soundini.base.boxes import round_side
from soundini.config.recipe import Recipe

GROWTH = 2.1
"""Most by which a side grows from one stage to the next."""
LEVEL_DECAY = 0.72
"""Factor on the noise level at which a stage begins, for each stage after the second."""
SOFTENING = 0.5
"""Exponent by which guidance weakens as the side grows."""
FULL_NOISE = 1.0
WARM_SHARE = 0.7
WARM_STEPS = 3
"""Share of its steps that a stage takes when it resamples a picture from its own noise level, and the fewest."""
CLOSER = 0.75
GLANCE = 64
"""Side in pixels of the first stage's views."""
MAX_VIEWS = 64
"""Limit of ``guidance.augment.views``."""


@dataclass(frozen=True)
class Cascade:
    """How stages share the steps and the noise levels.

    Args:
        second_level: the noise level at which the second stage begins.
        last_levels: shares of its first level from which a stage jumps to the clean picture: an earlier stage, and the last.
        step_decay: the steps of a stage, relative to those of the one before.
    """

    second_level: float = 0.62
    last_levels: tuple[float, float] = (0.38, 0.15)
    step_decay: float = 0.66

    def split(self, steps: int, start: float, growth: float) -> list[tuple[int, float, float]]:
        """Return the steps, and the first and last noise level, of the stages in which the sides grow by some factor."""
        count = max(1, min(1 + math.ceil(math.log(growth, GROWTH)), steps // 3))
        shares = np.cumsum([0, *self.step_decay ** np.arange(count)])
        lengths = 2 + np.diff(np.rint(shares / shares[-1] * (steps - 2 * count)))
        stages = []
        for number, length in enumerate(lengths):
            level = min(start, self.second_level * LEVEL_DECAY ** (number - 1) if number else 1)
            stages.append((int(length), level, level * self.last_levels[number == count - 1]))
        return stages


@dataclass(frozen=True)
class SamplingStage:
    """Sampling at one size.

    Args:
        scale: its sides, as a fraction of the final ones.
        last_level: the noise level of its last step.
    """

    recipe: Recipe
    scale: float = 1.0
    last_level: float = 0.0

    def size(self, final: tuple[int, int], stride: int) -> tuple[int, int]:
        return round_side(self.scale * final[0], stride), round_side(self.scale * final[1], stride)


def stages_of(recipe: Recipe, noise_level: float = FULL_NOISE) -> list[SamplingStage]:
    """Share the steps of a recipe among its stages. Without ``sampling.coarse`` there is one.

    Args:
        noise_level: below 1, the noise level from which a finished picture is resampled. It enters at the finest stage that
            reaches this level, and takes fewer steps.
    """
    stages = _from_noise(recipe)
    if noise_level >= FULL_NOISE:
        return stages
    reaching = [i for i, stage in enumerate(stages) if stage.recipe.sampling.start >= noise_level]
    return [_shortened(stage, noise_level) for stage in stages[max(reaching, default=0) :]]


def _shortened(stage: SamplingStage, noise_level: float) -> SamplingStage:
    sampling = stage.recipe.sampling
    start = min(sampling.start, noise_level)
    share = start / max(sampling.start, 1e-3)
    steps = max(min(WARM_STEPS, sampling.steps), round(WARM_SHARE * share * sampling.steps))
    until = stage.recipe.guidance.until
    own = stage.recipe.replace(
        sampling__steps=steps, sampling__start=start, guidance__until=share * until + 0.001
    )
    return SamplingStage(own, stage.scale, share * stage.last_level)


def _from_noise(recipe: Recipe) -> list[SamplingStage]:
    sampling = recipe.sampling
    if not sampling.coarse:
        return [SamplingStage(recipe)]
    growth = max(1.0, recipe.region.size / sampling.coarse)
    spans = Cascade().split(sampling.steps, sampling.start, growth)
    scales = np.geomspace(1, 1 / growth, len(spans))[::-1].tolist()
    stages = []
    for number, (scale, (steps, level, last_level)) in enumerate(zip(scales, spans, strict=True)):
        own = _with_views(recipe, number).replace(
            sampling__steps=steps,
            sampling__start=level,
            guidance__strength=recipe.guidance.strength / max(1, scale * growth) ** SOFTENING,
            # no step would remove the traces of a gradient in the last one
            guidance__until=max(recipe.guidance.until, last_level + 0.002),
        )
        stages.append(SamplingStage(own, scale, last_level))
    return stages


def _with_views(recipe: Recipe, stage: int) -> Recipe:
    """Set the views of a stage. The second has the recipe's, and later ones look closer.

    The first trades them for many small ones: a few large views are content with one flame, and leave the rest as fog.
    """
    augment = recipe.guidance.augment
    closer = CLOSER ** abs(stage - 1)
    return recipe.replace(
        guidance__augment__views=min(augment.views * (1 if stage else 2), MAX_VIEWS),
        guidance__augment__size=augment.size if stage else GLANCE,
        guidance__augment__min_scale=closer * augment.min_scale,
        guidance__augment__max_scale=closer * augment.max_scale,
    )
