"""Choose the method of a recipe, and make the changes that it asks for."""

from soundini.config.presets import differing, load_preset
from soundini.config.recipe import BASELINES, Recipe
from soundini.config.section import with_values
from soundini.models.advice import FOR_LATENTS
from soundini.models.packs.pack import ModelPack
from soundini.sampling.methods.baselines import METHODS
from soundini.sampling.methods.method import SOUNDINI, Method


def applied(recipe: Recipe, pack: ModelPack) -> Recipe:
    """Return a recipe with the changes that its method makes, and a prior of latents that no recipe can name."""
    if pack.denoiser.is_latent and pack.advice is None:
        changed = differing(recipe, load_preset(recipe.preset))
        recipe = with_values(recipe, {n: v for n, v in FOR_LATENTS.items() if n not in changed})
    return method_of(recipe).settings(recipe)


def method_of(recipe: Recipe) -> Method:
    """Return how a recipe samples: by guided diffusion, unless it names a baseline."""
    if recipe.method not in BASELINES:
        return SOUNDINI
    return METHODS[recipe.method]
