"""Decide whether the second ear listens."""

from soundini.errors import Message
from soundini.models.store import has_second_ear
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
