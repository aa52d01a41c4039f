"""Give the pipeline's stages their sizes and guidance. The first composes the picture, and the second adds detail."""

import math
from dataclasses import dataclass

from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.schedule import NoiseSchedule, Transition, plan_transitions, respace
from soundini.paper.loop.stages import Cascade
from soundini.paper.pipeline.config import PipelineConfig

GROWTH = 1.8
"""Factor on the sides in the second stage."""
_GUIDED_UNTIL = 0.32
"""Share of its first timestep below which a single stage is not guided. The small variance there hides the gradient."""
_ZOOM = 0.7
"""Factor on the side of the second stage's local views."""


@dataclass(frozen=True)
class PipelineStage:
    """Sampling at one size.

    Args:
        first: number of the steps before it.
        gains: the factor on the gradient in each step.
    """

    config: PipelineConfig
    size: tuple[int, int]
    steps: list[Transition]
    gains: list[float]
    first: int = 0

    @property
    def stop(self) -> int:
        return self.first + len(self.steps)


def plan_stages(
    prior: Prior, config: PipelineConfig, coarse: tuple[int, int], size: tuple[int, int]
) -> list[PipelineStage]:
    """Plan one stage at the coarse size, and a second if the settings ask for it and there are enough steps and pixels."""
    count = config.num_inference_steps
    # Its frames are already steady, so the second stage starts from less noise than that of a keyframe.
    cascade = Cascade(0.56 * config.strength, last_levels=(0.25, 0.14), step_decay=0.43)
    spans = cascade.split(count, config.strength, GROWTH)
    if not config.second_stage or len(spans) == 1 or size == coarse:
        steps = _plan_steps(prior, count, config.strength, 0)
        skips = config.share_gradient and len(steps) > 3
        gains = [float(step.t > _GUIDED_UNTIL * steps[0].t or not skips) for step in steps]
        return [PipelineStage(config, coarse, steps, gains)]
    fine = _look_closer(config) if config.views.local else config
    first, second = (_plan_steps(prior, *span) for span in spans)
    # The losses are means, so a pixel of a larger frame gets less of their gradient.
    # The last step of a stage is not guided, because no step would remove the specks that this leaves.
    gains = [math.prod(size) / math.prod(coarse)] * (len(second) - 1) + [0.0]
    return [
        PipelineStage(config, coarse, first, [1.0] * (len(first) - 1) + [0.0]),
        PipelineStage(fine, size, second, gains, len(first)),
    ]


def _plan_steps(prior: Prior, count: int, level: float, last_level: float) -> list[Transition]:
    """Spread steps evenly between two noise levels.

    A level is a share of the cosine schedule, and any other schedule gets its timesteps with the same ᾱ. A run over all
    levels is spaced evenly in the prior's own timesteps, as in the paper.
    """
    cosine, total = NoiseSchedule.cosine(), prior.schedule.num_timesteps
    if (level, last_level) == (1, 0):
        return plan_transitions(prior.timesteps(count, total))
    start, last = cosine.span(level, last_level)
    wanted = (cosine.abar(last + t) for t in respace(start - last, min(count, start - last)))
    offered = prior.timesteps(total, total)
    return plan_transitions(sorted({prior.schedule.nearest(abar, offered) for abar in wanted}))


def gradient_share(stages: list[PipelineStage]) -> float:
    """Return the area of the first stage relative to the last. Only the first takes its gradient through the U-Net."""
    return math.prod(stages[0].size) / math.prod(stages[-1].size)


def _look_closer(config: PipelineConfig) -> PipelineConfig:
    views = config.views
    return config.replace(
        views__min_scale=_ZOOM * views.min_scale,
        views__max_scale=_ZOOM * views.max_scale,
    )
