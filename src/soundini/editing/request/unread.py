"""Refuse settings that would change nothing."""

from collections.abc import Collection

from soundini.config.presets import differing, load_preset, setting
from soundini.config.reading import is_read
from soundini.config.section import with_values
from soundini.editing.request.edit import EditRequest, preset_for, way_of
from soundini.errors import ConfigError
from soundini.models.store import LIGHT_PACK

_READERS = {"effect": "a drawn effect", "material": "a material"}


def refuse_unread(request: EditRequest) -> None:
    """Raise a :class:`ConfigError` for a changed setting that no sound of an edit reads. Later sounds inherit from the first."""
    for one in request.each:
        if unread := _unread(one, request):
            way = way_of(one.recipe, one.models)
            raise ConfigError(
                "{reader} does not read {names} here; leave that out, or choose the method or the models that it is for",
                reader=_READERS.get(way, f"the method {one.recipe.method}"),
                names=", ".join(unread),
            )


def without_unread(request: EditRequest, given: Collection[str]) -> EditRequest:
    """Reset the settings of a stored recipe that options have left unread, unless these name them too."""
    recipes = []
    for one in request.each:
        unread = [name for name in _unread(one, request) if name not in given]
        usual = preset_for(one.models, one.recipe.preset, one.prior) if unread else one.recipe
        recipes.append(with_values(one.recipe, {name: setting(usual, name) for name in unread}))
    return request.with_recipes(recipes)


def _unread(one: EditRequest, request: EditRequest) -> list[str]:
    return [
        name
        for name, value in _changes(one).items()
        if not any(_reads(x, name) and setting(x.recipe, name) == value for x in request.each)
    ]


def _changes(one: EditRequest) -> dict[str, object]:
    """Return the settings that come neither from a recipe's preset, nor from what its models make of that."""
    recipe = one.recipe
    changes = differing(recipe, load_preset(recipe.preset))
    if not (unread := {name: value for name, value in changes.items() if not _reads(one, name)}):
        return {}
    adapted = preset_for(one.models, recipe.preset, one.prior)
    return {name: value for name, value in unread.items() if value != setting(adapted, name)}


def _reads(one: EditRequest, name: str) -> bool:
    way = way_of(one.recipe, one.models)
    samples_textures = way == "material" and one.models == LIGHT_PACK
    return is_read(
        name, one.recipe, samples_frames=way == "paper", samples_textures=samples_textures
    )
