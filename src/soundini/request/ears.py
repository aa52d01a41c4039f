"""Decide whether the second ear listens, and which of our sound encoders does."""

from soundini.config.recipe import Recipe
from soundini.errors import Message
from soundini.models.store import (
    OWN_SOUND_ENCODER,
    SMALL_PACK,
    SOUND_HEAD,
    WITHOUT_WHISPER,
    has_second_ear,
)
from soundini.request.edit import EditRequest

_NOT_INSTALLED = Message(
    "the sound is heard without the second ear; for it, run: soundini weights fetch recommended"
)


def with_ears(request: EditRequest, notes: list[Message]) -> EditRequest:
    """Return a request in which the recipe of each recording says whether the second ear will run."""
    is_there = has_second_ear()
    if not is_there and request.needs_second_ear:
        notes.append(_NOT_INSTALLED)
    recipes = [
        recipe.replace(sound__second_ear=is_there and not request.listener)
        if one.sound and recipe.sound.second_ear
        else recipe
        for one, recipe in zip(request.each, request.recipes, strict=True)
    ]
    return request.with_recipes(recipes)


def with_encoder(request: EditRequest, loaded: str, notes: list[Message]) -> EditRequest:
    """Return a request that names the sound encoder of the pipeline, given that of the pack. The first recipe chooses for all."""
    recipe = request.recipe
    name = recipe.joint.sound_encoder
    is_pipeline = recipe.window.is_pipeline and recipe.effect.has("sound_head")
    if (
        name == "auto"
        and is_pipeline
        and request.models == SMALL_PACK
        and loaded == OWN_SOUND_ENCODER
    ):
        name = SOUND_HEAD if recipe.sound.second_ear and not request.listener else loaded
    if name == SOUND_HEAD and not has_second_ear():
        name = OWN_SOUND_ENCODER
        if any(
            one.sound and not (one.recipe.guidance.words or one.recipe.sound.heard_as)
            for one in request.each
        ):
            notes.append(WITHOUT_WHISPER)
    if name == recipe.joint.sound_encoder:
        return request
    return request.with_recipes(
        [each.replace(joint__sound_encoder=name) for each in request.recipes]
    )


def with_open_encoder(recipe: Recipe) -> Recipe:
    """Undo what :func:`with_encoder` chose by itself, so that it does not pass to other models as the user's choice."""
    chosen = SOUND_HEAD if recipe.sound.second_ear else OWN_SOUND_ENCODER
    if recipe.window.is_pipeline and recipe.joint.sound_encoder == chosen:
        return recipe.replace(joint__sound_encoder="auto")
    return recipe
