"""What a sound asks of a material in each frame: which one it is, how much of it shows, and when it is hit."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields
from typing import NamedTuple

import cv2
import numpy as np

from soundini.config.written import parse_envelope
from soundini.cues.sheet import Cues
from soundini.cues.strikes import hit_ages, lingering
from soundini.hearing.looks import ShownLooks, normalised
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.hearing import SoundTrack
from soundini.soundtrack.timeline import presence

LINGERS = 1.5
"""Seconds for which a material outlasts its sound before it fades."""
QUIET = 0.15
"""Fraction of the highest strength below which a frame keeps the material of the sound before."""
COVERED = 0.7
"""Strength at which a material covers all of a thing."""
SPREADING = 0.8
"""Seconds that it takes for that at least."""
STEADIED = 1.5
"""Seconds over which the sound is averaged for a material."""


class Turn(NamedTuple):
    """The material of a frame, and how far it has spread over the one before."""

    old: str
    new: str
    share: float


@dataclass(frozen=True, eq=False)
class MaterialCourse:
    """The course of materials through ``T`` frames. A frame is the same in every slice of it.

    Args:
        turns: a :class:`Turn` for each frame.
        flowing: a :class:`~soundini.hearing.looks.Flowing` for each frame.
        seconds: for which a material on a thing has been moving.
        strength: in [0, 1], held through pauses.
        cover: fraction of a thing that is covered.
        ages: seconds since the last hit.
    """

    turns: np.ndarray
    flowing: np.ndarray
    seconds: np.ndarray
    strength: np.ndarray
    cover: np.ndarray
    ages: np.ndarray

    @classmethod
    def of(
        cls, names: Sequence[str], shown: ShownLooks, cues: Cues, driver: AlignedSound, speed: float
    ) -> MaterialCourse:
        """Follow a sound. A strength that the user drew, or tied to the beat, neither lingers nor lags.

        Args:
            names: of the material that each frame calls for.
            speed: factor on all motion.
        """
        before = last_heard(cues.strength)
        strength = held_strength(cues.strength, cues.times, driver)
        cover = np.minimum(strength / COVERED, 1)
        if _is_free(driver):
            spread = (cues.times - cues.times[0]) / SPREADING
            cover = np.minimum(cover, np.minimum.accumulate(cover - spread) + spread + 1e-9)
        turns = turns_of([names[int(row)] for row in before], cover, cues.times)
        flowing = ShownLooks(shown.looks, shown.shares[before]).flowing(cues.times, speed)
        return cls(
            np.fromiter(turns, object),
            np.fromiter(flowing, object),
            speed * cues.times,
            strength,
            cover,
            hit_ages(driver, cues.times),
        )

    def __getitem__(self, rows: slice | list[int]) -> MaterialCourse:
        return MaterialCourse(*(getattr(self, field.name)[rows] for field in fields(self)))

    @property
    def names(self) -> list[str]:
        """The materials that show, in their order."""
        turns = self.turns[self.strength > 0]
        shown = ((old, new) if share < 1 else (new,) for old, new, share in turns)
        return list(dict.fromkeys(name for names in shown for name in names))


def last_heard(strength: np.ndarray) -> np.ndarray:
    """Return for each frame the last one that is loud enough to say what the sound is, or else the first such."""
    heard = np.flatnonzero(strength >= QUIET * strength.max())
    return heard[(np.searchsorted(heard, np.arange(len(strength)), "right") - 1).clip(0)]


def held_strength(strength: np.ndarray, times: np.ndarray, driver: AlignedSound) -> np.ndarray:
    """Hold a strength through pauses, unless the user drew it or tied it to the beat."""
    if not _is_free(driver):
        return strength
    held = lingering(strength, times, np.full(len(times), LINGERS))
    return np.minimum(held, presence(driver.during, driver.times))


def _is_free(driver: AlignedSound) -> bool:
    config = driver.config
    return parse_envelope(config.envelope) == ("loudness", ()) and not config.envelope_points


def turns_of(names: Sequence[str], cover: np.ndarray, times: np.ndarray) -> list[Turn]:
    """Let each material finish spreading before the next one begins."""
    old = new = names[0]
    began = -np.inf
    turns = []
    for row, time in enumerate(times.tolist()):
        if not cover[max(0, row - 1)]:
            new, began = names[row], -np.inf
        elif time - began >= SPREADING and names[row] != new:
            old, new, began = new, names[row], time
        turns.append(Turn(old, new, min(1.0, (time - began) / SPREADING)))
    return turns


def class_shares(track: SoundTrack) -> np.ndarray:
    """Return how much each frame of a material is to show each class of the table, ``[T, classes]``."""
    return normalised(steadied(track.chosen_classes.shares, track))


def steadied(rows: np.ndarray, track: SoundTrack) -> np.ndarray:
    """Average rows over :data:`STEADIED` seconds, the loud moments most. A pause is not another sound."""
    count = len(rows)
    reach = min(round(STEADIED / 2 * count / max(track.aligned.duration, 1e-3)), count)
    weighted = (rows * (track.strength[:, None] ** 2 + 1e-3)).astype(np.float32)
    return cv2.blur(weighted, (1, 2 * reach + 1), borderType=cv2.BORDER_CONSTANT)
