"""The settings with which each treatment of the table is sampled."""

from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sound.hearing.looks import is_water, treatments_of
from soundini.sound.track.dynamics import Dynamics


class Refinement(NamedTuple):
    """A stage that takes its gradient through the U-Net. Its values are relative to the pipeline's settings.

    Args:
        scale: of its sides, to the final ones.
        steps: its share of the steps, and ``guided`` the share of those that are guided.
        levels: its first and its last noise level.
        gain: factor on the gradient, for a side of 100 pixels.
        views: factor on their number, ``view_side`` on their pixels, and ``zoom`` on how much each sees.
    """

    scale: float
    steps: float
    guided: float
    levels: tuple[float, float]
    gain: float
    views: float
    view_side: float
    zoom: float


@dataclass(frozen=True)
class Tuning:
    """How the pictures of one treatment are sampled.

    Args:
        lifetime: seconds in which the correlation of its noise falls to 1/e.
        reach: deviation in seconds of the Gaussian over which its frames share a gradient.
        steadiness: factor on λ_flow, if that acts on x̂.
        calmer: share by which the result of the first stage returns to its start. The prior makes clouds too harsh.
        detail: factor on the guidance of the second stage.
        ripples: deviation of the noise that the second stage adds to x̂.
        greyer: share of its saturation that the result loses. The prior paints water and skies too blue.
        paler: the same for its start. The prior takes a flat turquoise for a view under water.
        skipped: seconds of frames that lie between two whose gradient a step computes.
        stages: in place of the usual two.
        more_steps: factor on the steps, unless the user has set them.
        enlarged: factor on the sides of the last stage.
        sparser: factor on the time between the sampled frames of a file.
        emphasis: how far its target moves away from what all photographs have in common.
    """

    lifetime: float = 4.0
    reach: float = 0.25
    steadiness: float = 1.0
    detail: float = 1.0
    ripples: float = 0.0
    greyer: float = 0.0
    calmer: float = 0.0
    paler: float = 0.0
    skipped: float = 0.2
    stages: tuple[Refinement, ...] = ()
    more_steps: int = 1
    enlarged: float = 1.0
    sparser: int = 1
    emphasis: float = 0.0


TUNINGS = {
    "fire": Tuning(lifetime=0.65, reach=0.1, steadiness=0.5, detail=1.7, ripples=0.1),
    "explosion": Tuning(lifetime=1.0, reach=0.12, steadiness=0.6, ripples=0.06),
    "thunderstorm": Tuning(detail=0.55, greyer=0.62, calmer=0.3, paler=0.4),
    "water": Tuning(
        lifetime=1.5, reach=0.2, steadiness=0.7, detail=1.3, ripples=0.1, greyer=0.1, paler=0.4
    ),
    "still": Tuning(
        lifetime=100.0,
        reach=1.0,
        steadiness=2.0,
        greyer=0.12,
        calmer=0.15,
        skipped=1.6,
        stages=(
            Refinement(
                scale=0.3,
                steps=0.43,
                guided=0.96,
                levels=(0.85, 0.33),
                gain=5.5,
                views=0.75,
                view_side=1,
                zoom=1,
            ),
            Refinement(
                scale=0.56,
                steps=0.39,
                guided=0.96,
                levels=(0.68, 0.26),
                gain=5.0,
                views=0.5,
                view_side=4 / 3,
                zoom=0.92,
            ),
            Refinement(
                scale=1,
                steps=0.18,
                guided=0.8,
                levels=(0.47, 0.04),
                gain=3.4,
                views=0.6,
                view_side=4 / 3,
                zoom=0.65,
            ),
        ),
        more_steps=4,
        enlarged=1.25,
        sparser=2,
        emphasis=0.5,
    ),
    "soft": Tuning(
        lifetime=30.0,
        reach=1.0,
        steadiness=2.0,
        greyer=0.1,
        skipped=1.2,
        stages=(
            Refinement(
                scale=0.36,
                steps=0.4,
                guided=0.95,
                levels=(0.92, 0.3),
                gain=3.0,
                views=1,
                view_side=2 / 3,
                zoom=1,
            ),
            Refinement(
                scale=0.62,
                steps=0.35,
                guided=0.9,
                levels=(0.55, 0.2),
                gain=3.0,
                views=0.75,
                view_side=1,
                zoom=0.9,
            ),
            Refinement(
                scale=1,
                steps=0.25,
                guided=0.6,
                levels=(0.34, 0.04),
                gain=2.2,
                views=0.75,
                view_side=1,
                zoom=0.6,
            ),
        ),
        more_steps=2,
        enlarged=1.4,
        sparser=2,
        emphasis=0.3,
    ),
    "other": Tuning(),
}
FROM_SWATCH = replace(
    TUNINGS["still"],
    stages=(
        Refinement(
            scale=1,
            steps=0.11,
            guided=0.35,
            levels=(0.2, 0.03),
            gain=6.0,
            views=1.5,
            view_side=1,
            zoom=0.33,
        ),
    ),
    enlarged=2.0,
)
"""Frames that start from a still picture. They take only a last stage."""
FROM_DRAWING = replace(
    TUNINGS["soft"],
    stages=(
        Refinement(
            scale=1,
            steps=0.7,
            guided=0.8,
            levels=(0.48, 0.04),
            gain=2.4,
            views=0.75,
            view_side=4 / 3,
            zoom=0.55,
        ),
    ),
)
"""A panorama that starts from a drawing. The small prior keeps its horizon, and gives it the detail of a photograph."""


def tunings_of(sound: Dynamics, config: PipelineConfig) -> np.ndarray:
    """Return the key of :data:`TUNINGS` for each frame."""
    names = np.where([*map(is_water, sound.look)], "water", treatments_of(sound.look))
    names = np.where(names == "underwater", "soft", names)
    is_aided = config.natural_motion or config.key_flames
    return np.where(np.isin(names, list(TUNINGS)) & is_aided, names, "other")
