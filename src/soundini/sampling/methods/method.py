"""What a way to edit a window consists of, and the paper's own."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.method.flow import FlowPairs
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import OwnTerm
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.finite import not_finite
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline, denoise_stages
from soundini.sampling.pipeline.retries import until_accepted
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.stages import PipelineStage
from soundini.sampling.pipeline.start import Start


@dataclass(frozen=True)
class Loop:
    """All that :func:`~soundini.sampling.pipeline.pipeline_soundini.denoise_stages` is given for a window."""

    pipe: SoundiniPipeline
    network: BatchedPrior
    stages: Sequence[PipelineStage]
    start: Start
    motion: FlowPairs | None
    seed: int
    terms: Sequence[OwnTerm] = ()
    seam: Seam = Seam()  # noqa: RUF009 (it is frozen, and records nothing)

    def run(self, state: SamplingState | None = None) -> Iterator[SamplingStep]:
        given = self.pipe, self.network, self.stages, self.start, self.motion
        attempt = partial(denoise_stages, *given, terms=self.terms)
        return until_accepted(attempt, self.seed, self.seam, state)


@dataclass(frozen=True)
class FitStep:
    """A finished step of fitting a clip's layers, counted from 0, with its unweighted loss terms."""

    index: int
    total: int
    losses: Mapping[str, Tensor]


@dataclass(frozen=True)
class Method:
    """A way to edit a window.

    Args:
        edit: edits it, from a state if the method ``resumes``. The last step's ``x`` holds the edited frames.
        settings: changes a recipe to suit the method.
        costs: returns the cost of each of its steps, from those of one run of the loop.
        pictures: returns the number of pictures that are sampled for so many frames.
        fit_steps: the setting with the number of steps of a fit before sampling; empty without a fit.
        weights: returns weight files in addition to the pack's, by name.
    """

    edit: Callable[[Loop, Recipe, SamplingState | None], Iterator[SamplingStep | FitStep]]
    settings: Callable[[Recipe], Recipe] = lambda recipe: recipe
    costs: Callable[[np.ndarray, Recipe], np.ndarray] = lambda costs, recipe: costs
    pictures: Callable[[int], int] = lambda frames: frames
    fit_steps: str = ""
    weights: Callable[[ModelPack, Recipe], dict[str, Path]] = lambda pack, recipe: {}
    resumes: bool = False


SOUNDINI = Method(lambda loop, recipe, state: loop.run(state), resumes=True)


def check_steps[Step: SamplingStep | FitStep](steps: Iterable[Step]) -> Iterator[Step]:
    """Pass steps on while they are finite."""
    for step in steps:
        if isinstance(step, SamplingStep) and not step.x.isfinite().all():
            raise not_finite()
        yield step
