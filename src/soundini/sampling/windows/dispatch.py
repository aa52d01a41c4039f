"""Ways to edit a window: guided diffusion, or a baseline on the same models."""

from collections.abc import Iterator
from pathlib import Path

from soundini.config.recipe import Recipe
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep
from soundini.paper.loop.window import WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.method import SOUNDINI, FitStep, Method


def applied(recipe: Recipe) -> Recipe:
    """Return a recipe with the changes that its method makes."""
    method = "soundini" if recipe.method == "auto" else recipe.method
    return method_of(recipe).settings(recipe.replace(method=method))


def takes_amount(pack: ModelPack, recipe: Recipe) -> bool:
    """Return whether the prior itself draws more of an effect for a louder sound.

    Such a prior sees the source and takes the sound as a condition.
    """
    sampling = recipe.sampling
    sees = pack.denoiser.sees_source and sampling.see
    return sees and pack.prior_hears and sampling.condition > 0


def extra_weights(pack: ModelPack, recipe: Recipe) -> dict[str, Path]:
    """Return the weight files that sampling reads in addition to the pack's, by name."""
    files = method_of(recipe).weights(pack, recipe)
    if recipe.guidance.gradient == "secondary" and pack.secondary_file is not None:
        files["secondary"] = pack.secondary_file
    return files


def edit_window(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None = None
) -> Iterator[SamplingStep | FitStep]:
    """Edit one window by the recipe's method. The last step's ``x`` holds the edited frames."""
    method = method_of(recipe)
    return method.edit(pack, inputs, recipe, *([state] if method.resumes else []))


def method_of(recipe: Recipe) -> Method:
    """Return how a recipe samples: by guided diffusion, unless it names a baseline."""
    if recipe.method in ("auto", "drawn", "soundini"):
        return SOUNDINI
    from soundini.baselines.methods import BASELINES

    return BASELINES[recipe.method]
