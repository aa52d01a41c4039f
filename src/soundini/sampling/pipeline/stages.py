"""Plan the *stages* of sampling: runs of the denoising loop at growing sizes, each from the result of the one before.

The paper has one stage. Our small prior composes an image only at about the size of its training crops, so it gets a coarse
stage, and then one or two that add detail. Those add less noise, because their frames are already steady.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.boxes import round_side
from soundini.method.prior import Prior
from soundini.method.schedule import NoiseSchedule, respace
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.tunings import Refinement, Tuning

FINE_SCALE = 1.8
"""Sides of the second stage, relative to those of the first."""
_FINE_STEPS = 0.43
"""Number of steps of the second stage, relative to the first."""
_FINE_NOISE = 0.56
"""Initial noise level of the second stage, relative to the first."""
_FINE_ZOOM = 0.7
"""Factor on the size of the random crops that CLIP sees in the second stage."""
_MIN_STEPS_OF_TWO_STAGES = 6
_GUIDED_UNTIL = 0.32
"""Guidance of a single stage stops below this fraction of its first timestep, where the small variance mutes the gradient."""
_MIN_GUIDED_ABAR = 5e-4
"""Below this ᾱ only DDPM is guided. The other kinds of step divide the guidance by √ᾱ."""
_CLIP_PATCH_PIXELS = 32

# The unit of these costs is the time in which one pixel passes CLIP in float32.
BFLOAT16_COST = 0.3
_CLIP_WEIGHTS_COST = 25_000
"""Fixed cost per guided step, for reading CLIP's weights from memory."""
_PRIOR_COST = 5.4
"""Cost per pixel of a U-Net with ten million weights."""
_SLIM_PRIOR_COST = 0.6
"""Cost per pixel of our small prior, including the optical-flow warps around it."""


@dataclass(frozen=True)
class PipelineStage:
    """Sampling at one size.

    Args:
        steps: the timestep of each step, the noisiest first.
        gains: the factor on the gradient in each step. A step with 0 computes no gradient.
        first: the number of steps in earlier stages.
        is_exact: whether the gradient passes through the U-Net. Otherwise ε_θ counts as constant.
    """

    config: PipelineConfig
    size: tuple[int, int]
    steps: list[int]
    gains: list[float]
    first: int = 0
    is_exact: bool = True

    @property
    def stop(self) -> int:
        return self.first + len(self.steps)

    def step_costs(self, frames: int, guided: int, pack: ModelPack) -> np.ndarray:
        """Estimate the time of each step. The unit is one pixel's forward and backward pass through CLIP, which cost the same.

        Args:
            guided: the number of frames whose gradient a step computes.
        """
        views, clip = self.config.views, BFLOAT16_COST if pack.rounds_guidance else 1
        view_pixels = views.views * (views.size or pack.joint.image_size) ** 2
        prior = (_SLIM_PRIOR_COST if pack.is_slim else _PRIOR_COST) * math.prod(self.size)
        guidance = clip * (_CLIP_WEIGHTS_COST + 2 * guided * view_pixels)
        guidance += guided * prior * self.is_exact
        return (frames * prior + np.sign(self.gains) * guidance) / 2


def plan_stages(
    prior: Prior,
    config: PipelineConfig,
    coarse: tuple[int, int],
    size: tuple[int, int],
    tuning: Tuning,
) -> list[PipelineStage]:
    """Plan one stage at the coarse size, or several up to ``size`` if the settings ask for that and have enough steps."""
    count = config.num_inference_steps
    if config.second_stage and size != coarse:
        if count >= 3 * len(tuning.stages) > 0:
            return plan_refinements(prior, config, size, tuning.stages)
        if count >= _MIN_STEPS_OF_TWO_STAGES:
            return _plan_two_stages(prior, config, coarse, size)
    steps = _choose_timesteps(prior, count, config.strength, 0)
    gains = [float(_is_guided(prior, config, t, steps)) for t in steps]
    return [PipelineStage(config, coarse, steps, gains, is_exact=config.exact_gradient)]


def _is_guided(prior: Prior, config: PipelineConfig, t: int, steps: Sequence[int]) -> bool:
    """Return whether a step of a single stage is guided. In the paper, all are."""
    if config.step != "ddpm" and prior.schedule.abar(t) < _MIN_GUIDED_ABAR:
        return False
    if prior.is_latent and t == steps[-1]:  # no step would remove the traces of its gradient
        return False
    return t > _GUIDED_UNTIL * steps[0] or not (config.share_gradient and len(steps) > 3)


def _plan_two_stages(
    prior: Prior, config: PipelineConfig, coarse: tuple[int, int], size: tuple[int, int]
) -> list[PipelineStage]:
    total, level = config.num_inference_steps, config.strength
    count, fine_level = 2 + round((total - 4) / (1 + _FINE_STEPS)), _FINE_NOISE * level
    first = _choose_timesteps(prior, count, level, 0.25 * level)
    second = _choose_timesteps(prior, total - count, fine_level, 0.14 * fine_level)
    # The last step of a stage is not guided, because no step would remove the specks that guidance leaves.
    gains = [1.0] * (len(first) - 1) + [0.0]
    # The losses are means, so a pixel of a larger frame gets less of their gradient.
    fine_gains = [math.prod(size) / math.prod(coarse)] * (len(second) - 1) + [0.0]
    fine = _zoom_views(config, _FINE_ZOOM)
    return [
        PipelineStage(config, coarse, first, gains, is_exact=config.exact_gradient),
        PipelineStage(fine, size, second, fine_gains, len(first), is_exact=False),
    ]


def plan_refinements(
    prior: Prior, config: PipelineConfig, size: tuple[int, int], refinements: Sequence[Refinement]
) -> list[PipelineStage]:
    """Plan the stages for a tuning that defines custom ones."""
    ends = config.num_inference_steps * np.cumsum([0, *(each.steps for each in refinements)])
    stages: list[PipelineStage] = []
    for each, count in zip(refinements, np.diff(ends.round()).astype(int).tolist(), strict=True):
        height, width = (round_side(each.scale * side, prior.stride) for side in size)
        levels = (config.strength * level for level in each.levels)
        steps = _choose_timesteps(prior, max(1, count), *levels)
        patches = math.ceil(each.view_side * config.views.size / _CLIP_PATCH_PIXELS)
        settings = _zoom_views(config, each.zoom).replace(
            views__views=math.ceil(each.views * config.views.views),
            views__size=_CLIP_PATCH_PIXELS * patches,
        )
        gain, guided = each.gain * math.sqrt(height * width) / 100, int(each.guided * len(steps))
        gains = [gain * (i < max(1, guided)) for i in range(len(steps))]
        first = stages[-1].stop if stages else 0
        stages.append(
            PipelineStage(settings, (height, width), steps, gains, first, config.exact_gradient)
        )
    return stages


def with_steps_for(tuning: Tuning, config: PipelineConfig) -> PipelineConfig:
    """Scale the number of steps by the tuning's factor, if there is a second stage."""
    factor = tuning.step_factor if config.second_stage else 1
    return config.model_copy(update={"num_inference_steps": factor * config.num_inference_steps})


def gradient_share(stages: list[PipelineStage]) -> float:
    """Return the largest area at which the gradient passes the U-Net, relative to that of the last stage."""
    return max(math.prod(x.size) * x.is_exact for x in stages) / math.prod(stages[-1].size)


def _choose_timesteps(prior: Prior, count: int, level: float, last_level: float) -> list[int]:
    """Spread timesteps evenly between two noise levels, the noisiest first.

    A level is a share of the cosine schedule, and any other schedule gets its timesteps with the same ᾱ. A run over all
    levels is spaced evenly in the prior's own timesteps, as in the paper. A prior of latents takes its own
    timesteps too, as in diffusers.
    """
    cosine, total = NoiseSchedule.cosine(), prior.schedule.num_timesteps
    if prior.is_latent or (level, last_level) == (1, 0):
        return prior.timesteps(count, *prior.schedule.span(level, last_level))[::-1]
    start, last = cosine.span(level, last_level)
    wanted = (cosine.abar(last + t) for t in respace(start - last, min(count, start - last)))
    available = prior.timesteps(total, total)
    return sorted({prior.schedule.nearest(abar, available) for abar in wanted}, reverse=True)


def _zoom_views(config: PipelineConfig, zoom: float) -> PipelineConfig:
    views = config.views
    if not views.local:
        return config
    return config.replace(
        views__min_scale=zoom * views.min_scale, views__max_scale=zoom * views.max_scale
    )
