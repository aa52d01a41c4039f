"""Read ``classes.csv``, the table that says what is shown for each class of sound.

Each row names a class of AudioSet, the drawn effect for it, and its *look*: phrases for CLIP, the parts of the scene that suit
it, and its motion. Users can replace rows by a table of their own. Motion is measured in *tiles*, the square textures that
cover a surface.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, replace
from difflib import get_close_matches
from functools import cached_property, lru_cache
from pathlib import Path
from types import MappingProxyType
from typing import Annotated, Self

import numpy as np
from pydantic import Field

from soundini.base.settings_files import parse_number, parse_table
from soundini.config.section import suggest
from soundini.errors import ConfigError, Message, message_of
from soundini.sound.hearing.listener import NO_EFFECT

TABLE = Path(__file__).with_name("classes.csv")
COLUMNS = ("class", "effect", "phrases", "parts", "motion", "thing", "picture", "colour")
TREATMENTS = (
    *("fire", "explosion", "thunderstorm", "water", "puddles", "drops", "underwater"),
    *("still", "soft", "drawn", "other"),
)
"""Ways to sample and composite a look. The first three reuse the placement and onsets of the drawn effects of the same name.

Flowers and stones are ``still``, and clouds and mist are ``soft``. What diffusion cannot sample is ``drawn`` by the effect of
its row.
"""
SAMPLED = "sampled"
"""Placeholder effect of the classes that only diffusion can show."""
PARTS = (
    *("sky", "ground", "water", "plants", "building", "mountain"),
    *("person", "animal", "vehicle", "background"),
)


@dataclass(frozen=True)
class MaterialMotion:
    """The motion of a material.

    Args:
        velocity: right and down, in tiles per second.
        ripple: amplitude in tiles and frequency in Hz of the ripples that distort the texture.
        rises: how far the material may extend above its region, as flames do, as a fraction of the region's size.
        is_upright: whether it stands on the ground, as plants and heaps do, and does not lie flat.
        jolt: how far an onset shifts the whole texture, in tiles.
    """

    velocity: tuple[float, float] = (0.0, 0.0)
    ripple: tuple[float, float] = (0.0, 0.0)
    rises: float = 0.0
    is_upright: bool = False
    jolt: float = 0.0


MOTIONS = {
    "still": MaterialMotion(),
    "blaze": MaterialMotion((0.0, -0.55), (0.008, 2.2), rises=0.45),
    "creep": MaterialMotion((0.015, 0.02), (0.002, 0.25)),
    "drift": MaterialMotion((0.035, 0.0), (0.003, 0.2)),
    "fall": MaterialMotion((0.0, 0.3), (0.003, 1.5)),
    "float": MaterialMotion((0.0, -0.05), (0.004, 0.5)),
    "flow": MaterialMotion((0.22, 0.08), (0.004, 1.2)),
    "gale": MaterialMotion((0.3, 0.0), (0.005, 1.0), is_upright=True),
    "heap": MaterialMotion(is_upright=True),
    "pour": MaterialMotion((0.1, 0.8)),
    "pulse": MaterialMotion(ripple=(0.002, 2.0)),
    "ripple": MaterialMotion((0.004, 0.0), (0.002, 0.8)),
    "rise": MaterialMotion((0.02, -0.15), (0.005, 0.4)),
    "surge": MaterialMotion((0.02, 0.1), (0.006, 0.7)),
    "sway": MaterialMotion(ripple=(0.0015, 0.5), is_upright=True),
    "swirl": MaterialMotion((0.03, 0.0), (0.012, 0.4)),
    "tremble": MaterialMotion(jolt=0.012),
    "trickle": MaterialMotion((0.0, 0.02), (0.001, 0.6)),
    "turn": MaterialMotion((0.006, 0.0)),
    "waft": MaterialMotion((0.06, -0.01), (0.005, 0.25)),
}


@dataclass(frozen=True)
class Look:
    """What is shown for a sound, where in the scene it belongs, and how it moves.

    Args:
        phrases: descriptions of a good shot, for CLIP, the best first.
        parts: parts of the scene that suit the look, the best first. If the scene has none of them, the background is used.
        thing: the material that coats a selected object; if empty, the first phrase is used.
        treatment: one of :data:`TREATMENTS`. Tables and stored jobs call it ``picture``.
        colour: the colour from which sampling starts, as RGB in [0, 1]. Without one, CLIP estimates it from the target.
    """

    phrases: tuple[str, ...]
    parts: tuple[str, ...]
    motion: MaterialMotion
    _: KW_ONLY
    thing: str = ""
    treatment: Annotated[str, Field(alias="picture")] = "still"
    colour: tuple[float, ...] = ()

    @property
    def kind(self) -> str:
        """The key by which the looks of two passages are compared."""
        return self.phrases[0]


@dataclass(frozen=True)
class SoundClass(Look):
    """A row of the table.

    Args:
        name: the name in AudioSet.
        effect: a drawn effect, ``SAMPLED`` or ``NO_EFFECT``.
    """

    name: str
    effect: str

    @property
    def kind(self) -> str:
        """The label of a passage of this class: its effect, or the class name if no effect draws it."""
        return self.name if self.effect == SAMPLED else self.effect


@lru_cache(maxsize=8)
def read_table(
    user_table: str = "", effect_named: Callable[[str], str] = str
) -> Mapping[str, SoundClass]:
    """Read the built-in table, keyed by class name.

    Args:
        user_table: a table of the same form, whose rows replace those of their classes. A row without phrases keeps the
            shipped look.
        effect_named: resolves a word in the user's table to the name of an effect, or raises an error.
    """
    table: dict[str, SoundClass] = {}
    for line, cells in _rows(TABLE.read_text(encoding="utf-8")):
        table[cells["class"]] = _parse(line, cells, None, str)
    shipped = dict(table)
    try:
        for line, cells in _rows(user_table):
            if (name := cells["class"]) not in shipped:
                raise ConfigError(
                    "the table of sounds names {name!r}, which is no class that is heard; {suggest}",
                    name=name,
                    suggest=suggest(name, list(shipped)),
                )
            table[name] = _parse(line, cells, shipped[name], effect_named)
    except ValueError as error:
        raise _unreadable(error) from None
    return MappingProxyType(table)


def check_typos(user_table: str) -> None:
    """Reject typos that :func:`read_table` tolerates: surplus cells, unclosed quotes, repeated classes and misspelt columns.

    A table stored in a recipe still runs with such typos. Columns with unrelated names are allowed, for the user's notes.
    """
    seen: set[str] = set()
    try:
        for line, cells in _rows(user_table, lenient=False):
            for column in cells.keys() - COLUMNS:
                for meant in get_close_matches(column, set(COLUMNS) - cells.keys(), 1, 0.8):
                    raise ValueError(Message("it has no column {column}", {"column": meant}))
            if (name := cells["class"]) in seen:
                values = {"line": line, "name": name}
                raise ValueError(Message("line {line}: an earlier line has {name!r} too", values))
            seen.add(name)
    except ValueError as error:
        raise _unreadable(error) from None


def _unreadable(error: ValueError) -> ConfigError:
    return ConfigError(
        "the table of sounds cannot be read: {why}; correct it", why=message_of(error)
    )


def _rows(text: str, *, lenient: bool = True) -> list[tuple[int, dict[str, str]]]:
    rows = parse_table(text, "class", lenient=lenient) if text else []
    if rows is None:
        raise ValueError(Message("it has no column {column}", {"column": "class"}))
    for line, cells in rows:
        if "class" not in cells:
            raise ValueError(
                Message("line {line} has no {column}", {"line": line, "column": "class"})
            )
        if "color" in cells:  # as the settings of effects spell it
            cells.setdefault("colour", cells.pop("color"))
    return rows


def _parse(
    line: int, cells: dict[str, str], shipped: SoundClass | None, effect_named: Callable[[str], str]
) -> SoundClass:
    def words(column: str, allowed: Iterable[str]) -> tuple[str, ...]:
        found = _split(cells.get(column, "").lower())
        for cell in found:
            if cell not in allowed:
                why = {"line": line, "cell": cell, "allowed": ", ".join(allowed)}
                raise ValueError(Message("line {line}: {cell!r} is none of {allowed}", why))
        return found

    phrases = _split(cells.get("phrases", ""))
    look = shipped if shipped and not phrases else Look(phrases, ("ground",), MOTIONS["still"])
    effect = cells.get("effect", SAMPLED).lower()
    effect = effect if effect in (SAMPLED, NO_EFFECT) else effect_named(effect)
    if shipped and phrases and _keeps_treatment(cells, shipped, effect):
        look = Look(phrases, shipped.parts, shipped.motion)
        cells = cells | {"picture": shipped.treatment}
    parts = words("parts", PARTS) or look.parts
    motion = next((MOTIONS[name] for name in words("motion", MOTIONS)), look.motion)
    treatment = _default_treatment(effect, parts, motion)
    if shipped and look.phrases == shipped.phrases:
        look = replace(look, colour=shipped.colour)
        is_alike = treatment == _default_treatment(shipped.effect, shipped.parts, shipped.motion)
        if is_alike and (shipped.treatment != "drawn" or effect != SAMPLED):
            treatment = shipped.treatment
    treatment = next(iter(words("picture", TREATMENTS)), treatment)
    if treatment == "drawn" and effect == SAMPLED:
        raise ValueError(Message("line {line} has no {column}", {"line": line, "column": "effect"}))
    return SoundClass(
        look.phrases,
        parts,
        motion,
        thing=cells.get("thing", look.thing),
        treatment=treatment,
        colour=_parse_colour(line, cells["colour"]) if "colour" in cells else look.colour,
        name=cells["class"],
        effect=effect,
    )


def _keeps_treatment(cells: Mapping[str, str], shipped: SoundClass, effect: str) -> bool:
    """Return whether a user's row changes only the phrases of a sampled look. Blue flames are still treated as fire."""
    is_sampled = shipped.treatment not in ("drawn", "other") and effect in (SAMPLED, shipped.effect)
    return is_sampled and cells.keys().isdisjoint(("parts", "motion", "picture"))


def _default_treatment(effect: str, parts: Sequence[str], motion: MaterialMotion) -> str:
    """Choose the treatment of a row that names none."""
    if motion is MOTIONS["blaze"]:
        return "explosion" if effect == "explosion" else "fire"
    if effect == "rain":
        return "puddles" if "water" in parts else "drops"
    if effect in ("thunderstorm", "underwater"):
        return effect
    if "water" in parts:
        return "water"
    return "soft" if parts[0] in ("sky", "background") else "still"


def _parse_colour(line: int, cell: str) -> tuple[float, ...]:
    with suppress(ValueError):
        rgb = tuple(map(parse_number, cell.split()))
        if len(rgb) == 3 and all(0 <= each <= 1 for each in rgb):
            return rgb
    why = {"line": line, "cell": cell}
    raise ValueError(
        Message("line {line}: the colour {cell!r} is not three numbers from 0 to 1", why)
    )


def _split(cell: str) -> tuple[str, ...]:
    return tuple(part.strip() for part in cell.split("|") if part.strip())


@dataclass(frozen=True)
class Kinds:
    """The :attr:`SoundClass.kind` of each class of a table."""

    of_class: tuple[str, ...]

    @classmethod
    def of(cls, table: Mapping[str, SoundClass]) -> Self:
        return cls(tuple(row.kind for row in table.values()))

    @cached_property
    def names(self) -> list[str]:
        return sorted(set(self.of_class))

    @cached_property
    def _members(self) -> np.ndarray:
        return np.equal.outer(self.of_class, self.names).astype(np.float32)

    def totals(self, shares: np.ndarray) -> np.ndarray:
        """Add up the shares of the classes of each kind, such as crackling and fire: ``[..., classes]`` -> ``[..., kinds]``."""
        return shares @ self._members

    def likeliest(self, shares: np.ndarray) -> str:
        return self.names[self.totals(shares).argmax()]
