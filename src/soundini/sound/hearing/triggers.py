"""Register the part of each effect that concerns sound: its name, its synonyms, and whether it reacts to onsets.

Built-in effects come from ``triggers.csv``, and plug-ins from entry points. Sound analysis needs only this part of an effect,
and must not import its drawing code.
"""

import csv
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cache
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path
from types import MappingProxyType

from soundini.config.section import suggest
from soundini.errors import ConfigError, Message, message_of
from soundini.sound.hearing.listener import NO_EFFECT

ENTRY_POINTS = "soundini.effects"
_TABLE = Path(__file__).with_name("triggers.csv")
"""One row per built-in effect, in display order. ``strike_gap`` is the minimum time between two onsets that the effect shows,
and empty if it ignores onsets. The gap is above 0 if a second flash follows the first, such as an explosion's fireball."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Trigger:
    """The part of an effect's declaration that concerns the sound. :func:`soundini.kit.effect` explains the fields.

    Args:
        package: the distribution that provides the effect, or "" if it is built in.
        version: the version of that distribution.
    """

    name: str
    words: tuple[str, ...]
    strikes: bool
    strike_gap: float = 0.0
    snowy_form_of: str = ""
    package: str
    version: str = ""

    @property
    def has_hits(self) -> bool:
        return self.strikes


_registered: dict[str, Trigger] = {}


@cache
def builtin_triggers() -> Mapping[str, Trigger]:
    triggers = (
        Trigger(
            name=row["effect"],
            words=tuple(row["words"].split("|")),
            strikes=bool(row["strike_gap"]),
            strike_gap=float(row["strike_gap"] or 0),
            snowy_form_of=row["snowy_form_of"],
            package="",
        )
        for row in csv.DictReader(_TABLE.read_text(encoding="utf-8").splitlines())
    )
    return MappingProxyType({each.name: each for each in triggers})


def all_triggers() -> Mapping[str, Trigger]:
    """Return the triggers of the built-in effects, of the working plug-ins, and of the effects registered at run time."""
    return {**builtin_triggers(), **_plugins()[0], **_registered}


def broken_effects() -> Mapping[str, Message]:
    """Return the error of each unusable plug-in, keyed by the name of its entry point."""
    return _plugins()[1]


def find_trigger(word: str) -> Trigger:
    """Look up an effect's name or synonym. Raise a :class:`ConfigError` if there is none, or if its plug-in is broken."""
    effects = all_triggers().values()
    names = {_normalised_name(each.name): each for each in effects}
    words = {
        _normalised_name(synonym): each for each in reversed([*effects]) for synonym in each.words
    }
    broken = {_normalised_name(name): why for name, why in broken_effects().items()}
    key = _normalised_name(word)
    if key in broken and key not in names:
        raise ConfigError(broken[key])
    known = words | names
    if key not in known:
        raise ConfigError(
            "there is no effect {name!r}; {suggest}",
            name=word,
            suggest=suggest(key, [*all_triggers()]),
        )
    return known[key]


def add_trigger(effect: Trigger) -> None:
    """Register an effect at run time. Raise a :class:`ConfigError` if a built-in effect or a plug-in has its name."""
    if effect.name in {NO_EFFECT, *builtin_triggers(), *_plugins()[0]}:
        raise ConfigError(_name_is_taken(effect))
    _registered[effect.name] = effect


@cache
def _plugins() -> tuple[dict[str, Trigger], dict[str, Message]]:
    """Load the plug-ins, and return the working ones and the errors of the broken ones."""
    working: dict[str, Trigger] = {}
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
        elif loaded.name in {NO_EFFECT, *builtin_triggers(), *working}:
            broken[entry.name] = _name_is_taken(loaded)
        else:
            working[loaded.name] = loaded
    return working, broken


def _load(entry: EntryPoint) -> Trigger | Message:
    """Load the effect of an entry point, or return an error message."""
    package, version = (entry.dist.name, entry.dist.version) if entry.dist else (entry.module, "")
    try:
        loaded = entry.load()
        if not isinstance(loaded, Trigger):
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


def _name_is_taken(effect: Trigger) -> Message:
    return Message(
        "the effect {name} of {package} has a name that is taken; rename it",
        {"name": effect.name, "package": effect.package},
    )


def _normalised_name(word: str) -> str:
    return re.sub(r"[\s_-]+", "_", word.strip().lower())
