"""The table that says what each class of sound looks like."""

from __future__ import annotations

import csv
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from soundini.errors import ConfigError
from soundini.hearing.listener import NO_EFFECT

TABLE = Path(__file__).with_name("classes.csv")
SAMPLED = "sampled"
"""Stands for the effect of classes that have no drawn one."""
PARTS = (
    *("sky", "ground", "water", "plants", "building", "mountain"),
    *("person", "animal", "vehicle", "background"),
)
NONE_LOGIT = -1.5
"""Logit that a class must exceed to outweigh ``NO_EFFECT``."""


@dataclass(frozen=True)
class Motion:
    """The motion of a material.

    Args:
        velocity: right and down, in tiles a second.
        ripple: amplitude in tiles and frequency in Hz of the waves that stir it.
    """

    velocity: tuple[float, float] = (0.0, 0.0)
    ripple: tuple[float, float] = (0.0, 0.0)


MOTIONS = {
    "still": Motion(),
    "blaze": Motion((0.0, -0.55), (0.008, 2.2)),
    "creep": Motion((0.015, 0.02), (0.002, 0.25)),
    "drift": Motion((0.035, 0.0), (0.003, 0.2)),
    "fall": Motion((0.0, 0.3), (0.003, 1.5)),
    "float": Motion((0.0, -0.05), (0.004, 0.5)),
    "flow": Motion((0.22, 0.08), (0.004, 1.2)),
    "gale": Motion((0.3, 0.0), (0.005, 1.0)),
    "pulse": Motion(ripple=(0.002, 2.0)),
    "ripple": Motion((0.004, 0.0), (0.002, 0.8)),
    "rise": Motion((0.02, -0.15), (0.005, 0.4)),
    "surge": Motion((0.02, 0.1), (0.006, 0.7)),
    "sway": Motion(ripple=(0.0015, 0.5)),
    "swirl": Motion((0.03, 0.0), (0.012, 0.4)),
    "tremble": Motion(ripple=(0.001, 6.0)),
    "trickle": Motion((0.0, 0.02), (0.001, 0.6)),
}


@dataclass(frozen=True)
class SoundClass:
    """A row of the table.

    Args:
        name: the name in AudioSet.
        effect: a drawn effect, ``SAMPLED`` or ``NO_EFFECT``.
        phrases: descriptions of a good shot, for CLIP.
        parts: parts of the scene that suit it, the best first.
    """

    name: str
    effect: str
    phrases: tuple[str, ...]
    parts: tuple[str, ...]
    motion: Motion


def read_table(path: Path = TABLE) -> dict[str, SoundClass]:
    """Read a table of classes, by their names. Lines that start with # are comments."""
    try:
        lines = path.read_text(encoding="utf-8-sig").splitlines()
        rows = csv.DictReader((line for line in lines if not line.startswith("#")), restval="")
        classes = [_parse(row) for row in rows]
    except (OSError, ValueError, csv.Error) as error:
        raise ConfigError(
            "cannot read {file}: {why}; correct it, or name another table", file=path, why=error
        ) from None
    return {each.name: each for each in classes}


def _parse(row: dict[str, str]) -> SoundClass:
    for column in ("class", "effect", "phrases", "parts", "motion"):
        if column not in row:
            raise ValueError(f"it has no column {column}")
    name, parts = row["class"], tuple(row["parts"].split("|"))
    if not row["phrases"]:
        raise ValueError(f"{name} has no phrase")
    if not set(parts) <= set(PARTS):
        raise ValueError(f"the parts of {name} must be among {', '.join(PARTS)}")
    if row["motion"] not in MOTIONS:
        raise ValueError(f"the motion of {name} must be one of {', '.join(MOTIONS)}")
    phrases = tuple(row["phrases"].split("|"))
    return SoundClass(name, row["effect"] or SAMPLED, phrases, parts, MOTIONS[row["motion"]])


class Effects:
    """Turns the logits of classes into shares of effects.

    An effect is as likely as its likeliest class, so it gains nothing from having many. Classes without an effect do not compete:
    ``NO_EFFECT`` has what is left when nothing else is heard, so speech hides no other sound.

    Args:
        effects: the effect of each class.

    Attributes:
        names: the effects, sorted, including ``NO_EFFECT``.
        members: which classes count for each effect, ``bool [effects, classes]``.
    """

    def __init__(self, effects: Sequence[str]) -> None:
        self.names = tuple(sorted({*effects, NO_EFFECT}))
        self.members = np.array([[NO_EFFECT != name == e for e in effects] for name in self.names])

    def shares(self, logits: np.ndarray) -> np.ndarray:
        """Compute shares that add up to 1: ``[T, classes]`` -> ``[T, effects]``."""
        best = np.stack(
            [
                logits[:, m].max(1) if m.any() else np.full(len(logits), NONE_LOGIT)
                for m in self.members
            ],
            1,
        )
        odds = np.exp(best - best.max(1, keepdims=True))
        return (odds / odds.sum(1, keepdims=True)).astype(np.float32)
