"""Look up effects by name: the built-in ones, those of installed plug-ins, and those that a program registers.

The list itself is kept in :mod:`soundini.sound.hearing.triggers`, because the audio analysis needs the names and must not import
drawing code. A *trigger* is the part of an effect's declaration that concerns the sound.
"""

from collections.abc import Mapping
from functools import cache
from importlib import import_module
from types import MappingProxyType

from soundini.kit.effect import Effect
from soundini.sound.hearing.triggers import (
    add_trigger,
    all_triggers,
    builtin_triggers,
    find_trigger,
)


@cache
def builtin_effects() -> Mapping[str, Effect]:
    """Return the effects of this package by name. Each module holds the effect that it is named after."""
    return MappingProxyType(
        {name: getattr(import_module(f"{__package__}.{name}"), name) for name in builtin_triggers()}
    )


def all_effects() -> Mapping[str, Effect]:
    """Return all effects by name, the built-in ones first. Broken plug-ins are left out."""
    added = {name: each for name, each in all_triggers().items() if isinstance(each, Effect)}
    return {**builtin_effects(), **added}


def find_effect(word: str) -> Effect:
    """Return the effect with a name or synonym. Case, underscores and hyphens do not matter.

    Raises:
        ConfigError: no effect matches, or its plug-in is broken.
    """
    return all_effects()[find_trigger(word).name]


def register(effect: Effect) -> Effect:
    """Make an effect known to this process, and return it. It replaces any effect registered earlier under the same name.

    Raises:
        ConfigError: a built-in effect or a plug-in already has that name.
    """
    add_trigger(effect)
    return effect
