"""Give the pipeline's stages their sizes and guidance. The first composes the picture, and later ones add detail."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.boxes import round_side
from soundini.config.presets import PIPELINE, load_preset
from soundini.method.prior import Prior
from soundini.method.schedule import NoiseSchedule, Transition, plan_transitions, respace
from soundini.sampling.pipeline.cascade import FEWEST_STEPS, split_steps
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.tunings import Refinement, Tuning

GROWTH = 1.8
"""Factor on the sides in the second stage."""
_GUIDED_UNTIL = 0.32
"""Share of its first timestep below which a single stage is not guided. The small variance there hides the gradient."""
_LEAST_SIGNAL = 5e-4
"""ᾱ below which only DDPM is guided. The other steps divide the shift by its root."""
_ZOOM = 0.7
"""Factor on the side of the second stage's local views."""
_PATCH = 32
"""Side in pixels of the patches into which CLIP cuts a view."""
_USUAL_STEPS = load_preset(PIPELINE).sampling.steps


@dataclass(frozen=True)
class PipelineStage:
    """Sampling at one size.

    Args:
        first: number of the steps before it.
        gains: the factor on the gradient in each step.
        is_exact: whether the gradient passes the U-Net. Otherwise ε_θ counts as constant.
    """

    config: PipelineConfig
    size: tuple[int, int]
    steps: list[Transition]
    gains: list[float]
    first: int = 0
    is_exact: bool = True

    @property
    def stop(self) -> int:
        return self.first + len(self.steps)


def plan_stages(
    prior: Prior,
    config: PipelineConfig,
    coarse: tuple[int, int],
    size: tuple[int, int],
    tuning: Tuning,
) -> list[PipelineStage]:
    """Plan one stage at the coarse size, and more if the settings ask for them and there are enough steps and pixels."""
    count = config.num_inference_steps
    if config.second_stage and size != coarse and count >= 3 * len(tuning.stages) > 0:
        return plan_refinements(prior, config, size, tuning.stages)
    if not config.second_stage or count < FEWEST_STEPS or size == coarse:
        steps = _plan_steps(prior, count, config.strength, 0)
        gains = [float(_is_guided(prior, config, step, steps)) for step in steps]
        return [PipelineStage(config, coarse, steps, gains, is_exact=config.exact_gradient)]
    fine = _zoom_views(config, _ZOOM)
    first, second = (_plan_steps(prior, *span) for span in split_steps(count, config.strength))
    # The losses are means, so a pixel of a larger frame gets less of their gradient.
    # The last step of a stage is not guided, because no step would remove the specks that this leaves.
    gains = [math.prod(size) / math.prod(coarse)] * (len(second) - 1) + [0.0]
    return [
        PipelineStage(
            config, coarse, first, [1.0] * (len(first) - 1) + [0.0], 0, config.exact_gradient
        ),
        PipelineStage(fine, size, second, gains, len(first), is_exact=False),
    ]


def _is_guided(
    prior: Prior, config: PipelineConfig, step: Transition, steps: Sequence[Transition]
) -> bool:
    """Return whether a step of a single stage is guided. In the paper, all are."""
    if config.step != "ddpm" and prior.schedule.abar(step.t) < _LEAST_SIGNAL:
        return False
    if prior.is_latent and step is steps[-1]:  # no step would remove the traces of its gradient
        return False
    return step.t > _GUIDED_UNTIL * steps[0].t or not (config.share_gradient and len(steps) > 3)


def with_steps_for(tuning: Tuning, config: PipelineConfig) -> PipelineConfig:
    """Give a tuning its own number of steps, if the settings still have that of the preset."""
    is_open = config.second_stage and config.num_inference_steps == _USUAL_STEPS
    return (
        config.replace(num_inference_steps=tuning.more_steps * _USUAL_STEPS) if is_open else config
    )


def plan_refinements(
    prior: Prior, config: PipelineConfig, size: tuple[int, int], planned: Sequence[Refinement]
) -> list[PipelineStage]:
    ends = config.num_inference_steps * np.cumsum([0, *(each.steps for each in planned)])
    stages: list[PipelineStage] = []
    for each, count in zip(planned, np.diff(ends.round()).astype(int).tolist(), strict=True):
        height, width = (round_side(each.scale * side, prior.stride) for side in size)
        steps = _plan_steps(
            prior, max(1, count), *(config.strength * level for level in each.levels)
        )
        own = _zoom_views(config, each.zoom).replace(
            views__views=math.ceil(each.views * config.views.views),
            views__size=_PATCH * math.ceil(each.view_side * config.views.size / _PATCH),
        )
        gain, guided = each.gain * math.sqrt(height * width) / 100, int(each.guided * len(steps))
        gains = [gain * (i < max(1, guided)) for i in range(len(steps))]
        first = sum(len(x.steps) for x in stages)
        stages.append(PipelineStage(own, (height, width), steps, gains, first, own.exact_gradient))
    return stages


def _plan_steps(prior: Prior, count: int, level: float, last_level: float) -> list[Transition]:
    """Spread steps evenly between two noise levels.

    A level is a share of the cosine schedule, and any other schedule gets its timesteps with the same ᾱ. A run over all
    levels is spaced evenly in the prior's own timesteps, as in the paper. A prior of latents takes its own
    timesteps too, as in diffusers.
    """
    cosine, total = NoiseSchedule.cosine(), prior.schedule.num_timesteps
    if prior.is_latent or (level, last_level) == (1, 0):
        return plan_transitions(prior.timesteps(count, *prior.schedule.span(level, last_level)))
    start, last = cosine.span(level, last_level)
    wanted = (cosine.abar(last + t) for t in respace(start - last, min(count, start - last)))
    offered = prior.timesteps(total, total)
    return plan_transitions(sorted({prior.schedule.nearest(abar, offered) for abar in wanted}))


def gradient_share(stages: list[PipelineStage]) -> float:
    """Return the largest area at which the gradient passes the U-Net, relative to that of the last stage."""
    return max(math.prod(x.size) * x.is_exact for x in stages) / math.prod(stages[-1].size)


def _zoom_views(config: PipelineConfig, zoom: float) -> PipelineConfig:
    views = config.views
    if not views.local:
        return config
    return config.replace(
        views__min_scale=zoom * views.min_scale, views__max_scale=zoom * views.max_scale
    )
