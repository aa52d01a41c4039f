"""The interface that the paper's method and its three baselines share, so that a sampler can run any of them on a window.

``dispatch.py`` chooses the method of a recipe.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.method.flow import FlowPairs
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import UserTerm
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.finite import not_finite
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline, denoise_stages
from soundini.sampling.pipeline.seam import Seam, until_accepted
from soundini.sampling.pipeline.stages import PipelineStage
from soundini.sampling.pipeline.start import Start


@dataclass(frozen=True)
class Loop:
    """The denoising loop of one window, ready to run: the arguments of :func:`denoise_stages`."""

    pipe: SoundiniPipeline
    network: BatchedPrior
    stages: Sequence[PipelineStage]
    start: Start
    motion: FlowPairs | None
    seed: int
    terms: Sequence[UserTerm] = ()
    seam: Seam = Seam()  # noqa: RUF009 (it is frozen, and records nothing)

    def run(self, state: SamplingState | None = None) -> Iterator[SamplingStep]:
        given = self.pipe, self.network, self.stages, self.start, self.motion
        attempt = partial(denoise_stages, *given, terms=self.terms)
        return until_accepted(attempt, self.seed, self.seam, state)


@dataclass(frozen=True)
class FitStep:
    """A finished step of fitting layered atlases, counted from 0, with its unweighted loss terms."""

    index: int
    total: int
    losses: Mapping[str, Tensor]


@dataclass(frozen=True)
class Method:
    """A way to edit a window.

    Args:
        edit: yields the steps, from a stored state if the method ``resumes``. The last step's ``x`` holds the edited frames.
        settings: changes a recipe to suit the method.
        costs: returns the cost of each of its steps, given the step costs of one run of the denoising loop.
        images: returns the number of images that it samples for a given number of frames.
        fit_steps: the name of the setting that holds the number of fitting steps before sampling; empty without a fit.
        weights: returns weight files in addition to the pack's, by name.
    """

    edit: Callable[[Loop, Recipe, SamplingState | None], Iterator[SamplingStep | FitStep]]
    settings: Callable[[Recipe], Recipe] = lambda recipe: recipe
    costs: Callable[[np.ndarray, Recipe], np.ndarray] = lambda costs, recipe: costs
    images: Callable[[int], int] = lambda frames: frames
    fit_steps: str = ""
    weights: Callable[[ModelPack, Recipe], dict[str, Path]] = lambda pack, recipe: {}
    resumes: bool = False


SOUNDINI = Method(lambda loop, recipe, state: loop.run(state), resumes=True)


def check_steps[Step: SamplingStep | FitStep](steps: Iterable[Step]) -> Iterator[Step]:
    """Yield the steps, and raise an error at the first whose frames are not finite."""
    for step in steps:
        if isinstance(step, SamplingStep) and not step.x.isfinite().all():
            raise not_finite()
        yield step
