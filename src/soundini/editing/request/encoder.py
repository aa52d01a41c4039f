"""Resolve the setting ``joint.sound_encoder`` from ``auto`` to the encoder that runs, so that the stored recipe names it."""

from soundini.config.recipe import Recipe
from soundini.editing.request.edit import EditRequest
from soundini.models.store import OWN_SOUND_ENCODER, SOUND_HEAD, UNETS


def with_encoder(request: EditRequest, loaded: str) -> EditRequest:
    """Return a request that names its sound encoder, given the one that the models loaded. The first sound chooses for all."""
    recipe = request.recipe
    name = recipe.joint.sound_encoder
    if (
        name == "auto"
        and recipe.samples_frames
        and request.models not in UNETS
        and loaded == OWN_SOUND_ENCODER
    ):
        name = loaded if request.listener else SOUND_HEAD
    if name == recipe.joint.sound_encoder:
        return request
    return request.with_recipes(
        [each.replace(joint__sound_encoder=name) for each in request.recipes]
    )


def with_auto_encoder(recipe: Recipe) -> Recipe:
    """Reset an automatically chosen encoder to ``auto``, so that it is not carried over to other models as a user's choice."""
    if recipe.samples_frames and recipe.joint.sound_encoder == SOUND_HEAD:
        return recipe.replace(joint__sound_encoder="auto")
    return recipe
