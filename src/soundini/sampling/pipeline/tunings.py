"""Sampling settings for each kind of effect, such as water or fire.

The table of sounds gives each class a *treatment*, which selects one of :data:`TUNINGS`. ``stages.py`` and ``aids.py``
read the tunings.
"""

from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sound.hearing.looks import is_water, treatments_of
from soundini.sound.track.dynamics import Dynamics


class Refinement(NamedTuple):
    """One stage of sampling whose gradient passes through the U-Net. Its values are relative to the pipeline's settings.

    Args:
        steps: the stage's fraction of all steps.
        guided: the share of its steps that are guided.
        levels: its first and its last noise level.
        gain: factor on the gradient, for frames with a side of 100 pixels.
        scale: its resolution, relative to the final one.
        views: factor on the number of the crops that CLIP sees.
        view_side: factor on their side in pixels.
        zoom: factor on the part of the region that each crop shows.
    """

    steps: float
    guided: float
    levels: tuple[float, float]
    gain: float
    scale: float = 1
    views: float = 1
    view_side: float = 1
    zoom: float = 1


@dataclass(frozen=True)
class Tuning:
    """The sampling settings of one treatment.

    Args:
        noise_seconds: time in which the correlation of the noise between frames falls to 1/e.
        gradient_seconds: standard deviation of the Gaussian over which frames share a gradient.
        unguided_seconds: time between two frames that get a gradient in the same step, not counting those frames.
        flow_gain: factor on λ_flow, if L_flow acts directly on x̂.
        detail_gain: factor on the guidance of the second stage.
        ripple_noise: standard deviation of the noise that the second stage adds to x̂.
        fade_to_start: share by which a stage's result returns to the start image. The prior makes clouds too harsh.
        desaturation: share of its saturation that the result loses. The prior paints water and skies too blue.
        start_desaturation: the same for the start image. The prior takes a flat turquoise for a view under water.
        emphasis: how far the target moves away from what the embeddings of all photographs have in common.
        stages: custom stages that replace the usual two.
        step_factor: factor on the number of steps.
        size_factor: factor on the sides of the last stage.
        stride_factor: factor on the time between keyframes, in edits of files.
    """

    noise_seconds: float = 4.0
    gradient_seconds: float = 0.25
    unguided_seconds: float = 0.2
    flow_gain: float = 1.0
    detail_gain: float = 1.0
    ripple_noise: float = 0.0
    fade_to_start: float = 0.0
    desaturation: float = 0.0
    start_desaturation: float = 0.0
    emphasis: float = 0.0
    stages: tuple[Refinement, ...] = ()
    step_factor: int = 1
    size_factor: float = 1.0
    stride_factor: int = 1

    def guided_stride(self, interval: float) -> int:
        """Return n if a step computes the gradient of every n-th frame, given the seconds from one frame to the next."""
        return 1 + round(self.unguided_seconds / interval)


_STILL_STAGES = (
    Refinement(steps=0.43, guided=0.96, levels=(0.85, 0.33), gain=5.5, scale=0.3, views=0.75),
    Refinement(
        steps=0.39,
        guided=0.96,
        levels=(0.68, 0.26),
        gain=5.0,
        scale=0.56,
        views=0.5,
        view_side=4 / 3,
        zoom=0.92,
    ),
    Refinement(
        steps=0.18, guided=0.8, levels=(0.47, 0.04), gain=3.4, views=0.6, view_side=4 / 3, zoom=0.65
    ),
)
_SOFT_STAGES = (
    Refinement(steps=0.4, guided=0.95, levels=(0.92, 0.3), gain=3.0, scale=0.36, view_side=2 / 3),
    Refinement(
        steps=0.35, guided=0.9, levels=(0.55, 0.2), gain=3.0, scale=0.62, views=0.75, zoom=0.9
    ),
    Refinement(steps=0.25, guided=0.6, levels=(0.34, 0.04), gain=2.2, views=0.75, zoom=0.6),
)
_SWATCH_STAGE = Refinement(
    steps=0.11, guided=0.35, levels=(0.2, 0.03), gain=6.0, views=1.5, zoom=0.33
)
_DRAWING_STAGE = Refinement(
    steps=0.7, guided=0.8, levels=(0.48, 0.04), gain=2.4, views=0.75, view_side=4 / 3, zoom=0.55
)

TUNINGS = {
    "fire": Tuning(
        noise_seconds=0.65, gradient_seconds=0.1, flow_gain=0.5, detail_gain=1.7, ripple_noise=0.1
    ),
    "explosion": Tuning(noise_seconds=1.0, gradient_seconds=0.12, flow_gain=0.6, ripple_noise=0.06),
    "thunderstorm": Tuning(
        detail_gain=0.55, fade_to_start=0.3, desaturation=0.62, start_desaturation=0.4
    ),
    "water": Tuning(
        noise_seconds=1.5,
        gradient_seconds=0.2,
        flow_gain=0.7,
        detail_gain=1.3,
        ripple_noise=0.1,
        desaturation=0.1,
        start_desaturation=0.4,
    ),
    "still": Tuning(
        noise_seconds=100.0,
        gradient_seconds=1.0,
        unguided_seconds=1.6,
        flow_gain=2.0,
        fade_to_start=0.15,
        desaturation=0.12,
        emphasis=0.5,
        stages=_STILL_STAGES,
        step_factor=4,
        size_factor=1.25,
        stride_factor=2,
    ),
    "soft": Tuning(
        noise_seconds=30.0,
        gradient_seconds=1.0,
        unguided_seconds=1.2,
        flow_gain=2.0,
        desaturation=0.1,
        emphasis=0.3,
        stages=_SOFT_STAGES,
        step_factor=2,
        size_factor=1.4,
        stride_factor=2,
    ),
    "other": Tuning(),
}
"""``still`` is for flowers, stones and stars, and ``soft`` for mist and glowing skies."""
FROM_SWATCH = replace(TUNINGS["still"], stages=(_SWATCH_STAGE,), size_factor=2.0)
"""For frames that start from a sampled texture, and only need detail."""
FROM_DRAWING = Tuning(stages=(_DRAWING_STAGE,))
"""For a panorama that starts from a drawing. The small prior keeps its horizon, and gives it the detail of a photograph."""


def tunings_of(sound: Dynamics, config: PipelineConfig) -> np.ndarray:
    """Return the key of :data:`TUNINGS` for each frame."""
    names = np.where([*map(is_water, sound.look)], "water", treatments_of(sound.look))
    names = np.where(names == "underwater", "soft", names)
    is_aided = config.natural_motion or config.key_flames
    return np.where(np.isin(names, list(TUNINGS)) & is_aided, names, "other")
