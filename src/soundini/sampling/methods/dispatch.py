"""Choose how a recipe samples: by the paper's method, or by one of the baselines that the paper compares with."""

from soundini.config.presets import differing, load_preset
from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.models.advice import LATENT_SETTINGS
from soundini.models.packs.pack import ModelPack
from soundini.sampling.methods.baselines import METHODS
from soundini.sampling.methods.method import SOUNDINI, Method


def applied(recipe: Recipe, pack: ModelPack) -> Recipe:
    """Return a recipe with the overrides that its sampling method requires.

    A latent prior passed in from Python also gets gentler guidance, in each setting that is still at the preset's value.
    """
    if pack.denoiser.is_latent and pack.advice is None:
        changed = differing(recipe, load_preset(recipe.preset))
        recipe = with_values(recipe, {n: v for n, v in LATENT_SETTINGS.items() if n not in changed})
    return method_of(recipe).settings(recipe)


def method_of(recipe: Recipe) -> Method:
    return METHODS.get(recipe.method, SOUNDINI)
