"""Make recipes from presets, from files of settings and from ``name=value`` assignments.

A *recipe* holds all settings of an edit. A *preset* is a JSON file in ``presets/`` with changes to their defaults.
"""

import json
from collections.abc import Iterable, Mapping
from functools import cache
from importlib import resources
from operator import attrgetter
from typing import Any

from pydantic import BaseModel

from soundini.config.recipe import Recipe
from soundini.config.section import (
    merge_settings,
    setting_names,
    settings_from,
    suggest,
    with_values,
)
from soundini.errors import ConfigError

PIPELINE = "pipeline"
"""The preset of the paper's method plus our own heuristics, the *aids*. It is the default for an edit that samples frames."""
PAPER = "paper"
"""The preset of the paper's method without the aids."""
_FAST_PACKS = ("embedded", "materials", "debug")
_FOLDER = resources.files("soundini.config") / "presets"


@cache
def preset_names() -> list[str]:
    """List the names of all presets."""
    return sorted(entry.name.removesuffix(".json") for entry in _FOLDER.iterdir())


@cache
def load_preset(name: str) -> Recipe:
    """Load a preset by its name.

    Raises:
        ConfigError: the name is unknown. The message suggests a similar one.
    """
    return recipe_from({"preset": name})


def recipe_from(settings: Any) -> Recipe:
    """Build a recipe from nested settings. They override the preset that their key ``preset`` names."""
    if not isinstance(settings, Mapping):
        return settings_from(settings, Recipe)  # raises an error that says what is wrong
    name, names = settings.get("preset", "fast"), preset_names()
    if name not in names:
        raise ConfigError(
            "there is no preset {name!r}; {suggest}", name=name, suggest=suggest(str(name), names)
        )
    return settings_from(merge_settings(_preset_settings(name), settings), Recipe)


def override[SettingsT: BaseModel](recipe: SettingsT, assignments: Iterable[str]) -> SettingsT:
    """Apply ``section.name=value`` assignments."""
    return with_values(recipe, parse_assignments(assignments))


def parse_assignments(assignments: Iterable[str]) -> dict[str, Any]:
    """Parse ``section.name=value`` assignments to a dict. A value is read as JSON, with plain text as the fallback."""
    values: dict[str, Any] = {}
    for assignment in assignments:
        key, equals, text = assignment.partition("=")
        if not equals:
            raise ConfigError("{text!r} is not a setting; write key=value", text=assignment)
        try:
            value = json.loads(text)
        except ValueError, RecursionError:  # not JSON, too many digits, or nested too deeply
            value = text
        values[key.strip()] = value
    return values


def preset_of(models: str | None) -> str:
    """Return the default preset for a pack of models."""
    if models is None or models in _FAST_PACKS:
        return "fast"
    return models if models in preset_names() and models != "paper-small" else PIPELINE


def _preset_settings(name: str) -> dict[str, Any]:
    """Read a preset's file, and merge it over the parent preset that its key ``base`` names."""
    settings = json.loads((_FOLDER / f"{name}.json").read_text("utf-8"))
    base = settings.pop("base", None)
    return settings if base is None else merge_settings(_preset_settings(base), settings)


def differing(recipe: Recipe, base: Recipe) -> dict[str, Any]:
    """Return the settings in which a recipe differs from a base, by their dotted names."""
    names = setting_names(Recipe)
    read = attrgetter(*names)
    pairs = zip(names, read(recipe), read(base), strict=True)
    return {name: ours for name, ours, theirs in pairs if ours != theirs}


def setting(recipe: Recipe, name: str) -> Any:
    """Return the value of a setting by its dotted name."""
    return attrgetter(name)(recipe)
