"""What a way to edit a window consists of, and the paper's own."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.loop.finite import not_finite
from soundini.paper.loop.window import count_steps, sample_window, sampling_plan
from soundini.paper.packs.pack import ModelPack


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
        settings: changes a recipe to suit the method.
        evaluations: returns the network evaluations of a window, each over all the pictures that are sampled for it.
        edit: edits a window, given the models, the window and the recipe, and the state where it resumes; the last step's
            ``x`` holds the edited frames.
        pictures: returns the number of pictures that are sampled for a window, from its audible frames.
        fit_steps: the setting with the number of steps of a fit before sampling; empty without a fit.
        weights: returns weight files in addition to the pack's, by name.
        resumes: whether it can resume from a state in the middle of a window.
    """

    settings: Callable[[Recipe], Recipe]
    evaluations: Callable[[Recipe, ModelPack], int]
    edit: Callable[..., Iterator[SamplingStep | FitStep]]
    pictures: Callable[[int], int] = lambda frames: frames
    fit_steps: str = ""
    weights: Callable[[ModelPack, Recipe], dict[str, Path]] = lambda pack, recipe: {}
    resumes: bool = False


def _sampled(recipe: Recipe, pack: ModelPack) -> int:
    return len(sampling_plan(recipe, pack)) if pack.samples_materials else count_steps(recipe, pack)


SOUNDINI = Method(lambda recipe: recipe, _sampled, sample_window, resumes=True)


def check_steps(steps: Iterable[SamplingStep | FitStep]) -> Iterator[SamplingStep | FitStep]:
    """Pass steps on while they are finite. Refuse the last one if every guided step has lost its gradient."""
    lost = []
    for step in steps:
        if isinstance(step, SamplingStep):
            if step.lost_guidance is not None:
                lost.append(bool(step.lost_guidance))
            is_unguided = step.index + 1 == step.total and lost and all(lost)
            if is_unguided or not step.x.isfinite().all():
                raise not_finite()
        yield step
