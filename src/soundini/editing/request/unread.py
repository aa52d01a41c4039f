"""Refuse a changed setting that nothing in the edit reads, such as the number of steps for a drawn effect.

If it were ignored, an ablation would silently compare two equal edits. ``single`` is the request for one of the edit's sounds.
"""

import re
from collections.abc import Collection

from soundini.config.presets import differing, load_preset, setting
from soundini.config.reading import is_read
from soundini.config.section import with_values
from soundini.editing.request.edit import EditRequest, preset_for, way_of
from soundini.errors import ConfigError, Option
from soundini.models.store import LIGHT_PACK

_READERS = {"effect": "a drawn effect", "material": "a material"}
_PICTURE_NAME = re.compile(
    r"\S\.(jpe?g|jfif|png|webp|gif|bmp|tiff?|tga|hei[cf]|avif|jxl|exr|dng|psd|svg)\s*$",
    re.IGNORECASE,
)


def refuse_unused_settings(request: EditRequest) -> None:
    """Raise a :class:`ConfigError` for a changed setting that no sound of an edit reads. Later sounds inherit from the first."""
    for single in request.per_sound:
        if unread := _unread(single, request):
            way = way_of(single.recipe, single.models)
            raise ConfigError(
                "{reader} does not read {names} here; leave that out, or choose the method or the models that it is for",
                reader=_READERS.get(way, f"the method {single.recipe.method}"),
                names=", ".join(unread),
            )


def refuse_pictures_as_text(request: EditRequest) -> None:
    """Raise a :class:`ConfigError` for a text that is the file name of a picture, because only its letters would be read.

    The name alone decides, so that a visitor of the web app cannot learn which files the server has.
    """
    for recipe in request.recipes:
        if _PICTURE_NAME.search(text := recipe.guidance.words):
            raise ConfigError(
                "{option} takes words, and {text!r} is a picture, which cannot guide an edit; describe it in words",
                option=Option("guidance.text"),
                text=text,
            )


def reset_unused_settings(request: EditRequest, given: Collection[str]) -> EditRequest:
    """Reset the unread settings of a stored recipe to their preset's values, except those that the user has just ``given``."""
    recipes = []
    for single in request.per_sound:
        unread = [name for name in _unread(single, request) if name not in given]
        preset = (
            preset_for(single.models, single.recipe.preset, single.prior)
            if unread
            else single.recipe
        )
        recipes.append(with_values(single.recipe, {name: setting(preset, name) for name in unread}))
    return request.with_recipes(recipes)


def _unread(single: EditRequest, request: EditRequest) -> list[str]:
    return [
        name
        for name, value in _changes(single).items()
        if not any(_reads(x, name) and setting(x.recipe, name) == value for x in request.per_sound)
    ]


def _changes(single: EditRequest) -> dict[str, object]:
    """Return the settings that this sound does not read, and that differ from both its plain and its model-adapted preset."""
    recipe = single.recipe
    changes = differing(recipe, load_preset(recipe.preset))
    if not (unread := {name: value for name, value in changes.items() if not _reads(single, name)}):
        return {}
    adapted = preset_for(single.models, recipe.preset, single.prior)
    return {name: value for name, value in unread.items() if value != setting(adapted, name)}


def _reads(single: EditRequest, name: str) -> bool:
    way = way_of(single.recipe, single.models)
    samples_textures = way == "material" and single.models == LIGHT_PACK
    return is_read(
        name, single.recipe, samples_frames=way == "paper", samples_textures=samples_textures
    )
