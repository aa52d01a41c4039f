"""All effects: the built-in ones, those of installed packages, and those that a program registers."""

import pkgutil
import re
from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from importlib import import_module
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path
from types import MappingProxyType

from soundini.config.section import suggest
from soundini.errors import ConfigError, Message, message_of
from soundini.kit.effect import Effect

ENTRY_POINTS = "soundini.effects"

FIRST = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "snow_wind", "underwater")
"""Effects that lists begin with. The others follow by name."""

RESERVED = "none"
"""The name of having no effect."""

_registered: dict[str, Effect] = {}


@cache
def builtin_effects() -> Mapping[str, Effect]:
    """Return the effects of this package by name. Each module holds the effect that it is named after."""
    modules = {module.name for module in pkgutil.iter_modules([str(Path(__file__).parent)])}
    names = [*FIRST, *sorted(modules - {*FIRST, "registry"})]
    return MappingProxyType(
        {name: getattr(import_module(f"{__package__}.{name}"), name) for name in names}
    )


@cache
def all_effects() -> Mapping[str, Effect]:
    """Return the effects that work by name, the built-in ones first."""
    return MappingProxyType({**builtin_effects(), **_plugins()[0], **_registered})


def broken_effects() -> Mapping[str, Message]:
    """Return why plug-ins cannot be used, by the name of their entry point."""
    return _plugins()[1]


def find_effect(word: str) -> Effect:
    """Return the effect with a name or synonym. Case, underscores and hyphens do not matter.

    Raises:
        ConfigError: there is none, or its plug-in is broken.
    """
    effects = all_effects().values()
    names = {_plain(each.name): each for each in effects}
    words = {_plain(synonym): each for each in reversed([*effects]) for synonym in each.words}
    broken = {_plain(name): why for name, why in broken_effects().items()}
    key = _plain(word)
    if key in broken and key not in names:
        raise ConfigError(broken[key])
    known = words | names
    if key not in known:
        raise ConfigError(
            "there is no effect {name!r}; {suggest}",
            name=word,
            suggest=suggest(key, [*all_effects()]),
        )
    return known[key]


def register(effect: Effect) -> Effect:
    """Make an effect known to this process, and return it. It replaces one that was registered under its name before.

    Raises:
        ConfigError: a built-in effect or a plug-in has the name.
    """
    if effect.name in {RESERVED, *builtin_effects(), *_plugins()[0]}:
        raise ConfigError(_taken(effect))
    _registered[effect.name] = effect
    all_effects.cache_clear()
    return effect


@cache
def _plugins() -> tuple[dict[str, Effect], dict[str, Message]]:
    """Load the plug-ins, and return those that work and the reasons of those that do not."""
    working: dict[str, Effect] = {}
    broken: dict[str, Message] = {}
    try:
        entries = entry_points(group=ENTRY_POINTS)
    except (OSError, TypeError, ValueError) as error:
        why = Message(
            "no plug-in can be loaded, because an installed package has damaged entry points ({why})",
            {"why": message_of(error)},
        )
        return {}, {ENTRY_POINTS: why}
    for entry in sorted(entries, key=lambda e: (e.name, e.value)):
        loaded = _load(entry)
        if isinstance(loaded, Message):
            broken[entry.name] = loaded
        elif loaded.name in {RESERVED, *builtin_effects(), *working}:
            broken[entry.name] = _taken(loaded)
        else:
            working[loaded.name] = loaded
    return working, broken


def _load(entry: EntryPoint) -> Effect | Message:
    """Return the effect of an entry point, or why there is none."""
    package, version = (entry.dist.name, entry.dist.version) if entry.dist else (entry.module, "")
    try:
        loaded = entry.load()
        if not isinstance(loaded, Effect):
            raise TypeError(f"{entry.value} is not declared with @effect")
    except (Exception, SystemExit) as error:
        return Message(
            "the effect {name} of {package} cannot be loaded ({kind}: {why}); update or uninstall that package",
            {
                "name": entry.name,
                "package": package,
                "kind": type(error).__name__,
                "why": message_of(error),
            },
        )
    return replace(loaded, package=package or entry.module, version=version or "")


def _taken(effect: Effect) -> Message:
    return Message(
        "the effect {name} of {package} has a name that is taken; rename it",
        {"name": effect.name, "package": effect.package},
    )


def _plain(word: str) -> str:
    return re.sub(r"[\s_-]+", "_", word.strip().lower())
