"""Give the pipeline's stages their sizes and guidance. The first composes the picture, and later ones add detail."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.boxes import round_side
from soundini.config.presets import PIPELINE, load_preset
from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.schedule import NoiseSchedule, Transition, plan_transitions, respace
from soundini.paper.loop.stages import Cascade
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.tunings import Refinement, Tuning

GROWTH = 1.8
"""Factor on the sides in the second stage."""
_GUIDED_UNTIL = 0.32
"""Share of its first timestep below which a single stage is not guided. The small variance there hides the gradient."""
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
    # Its frames are already steady, so the second stage starts from less noise than that of a keyframe.
    cascade = Cascade(0.56 * config.strength, last_levels=(0.25, 0.14), step_decay=0.43)
    spans = cascade.split(count, config.strength, GROWTH)
    if not config.second_stage or len(spans) == 1 or size == coarse:
        steps = _plan_steps(prior, count, config.strength, 0)
        skips = config.share_gradient and len(steps) > 3
        gains = [float(step.t > _GUIDED_UNTIL * steps[0].t or not skips) for step in steps]
        return [PipelineStage(config, coarse, steps, gains)]
    fine = _zoom_views(config, _ZOOM)
    first, second = (_plan_steps(prior, *span) for span in spans)
    # The losses are means, so a pixel of a larger frame gets less of their gradient.
    # The last step of a stage is not guided, because no step would remove the specks that this leaves.
    gains = [math.prod(size) / math.prod(coarse)] * (len(second) - 1) + [0.0]
    return [
        PipelineStage(config, coarse, first, [1.0] * (len(first) - 1) + [0.0]),
        PipelineStage(fine, size, second, gains, len(first), is_exact=False),
    ]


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
        stages.append(
            PipelineStage(own, (height, width), steps, gains, sum(len(x.steps) for x in stages))
        )
    return stages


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
    """Return the largest area at which the gradient passes the U-Net, relative to that of the last stage."""
    return max(math.prod(x.size) for x in stages if x.is_exact) / math.prod(stages[-1].size)


def _zoom_views(config: PipelineConfig, zoom: float) -> PipelineConfig:
    views = config.views
    if not views.local:
        return config
    return config.replace(
        views__min_scale=zoom * views.min_scale, views__max_scale=zoom * views.max_scale
    )
