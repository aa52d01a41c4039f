"""How sampled frames follow a sound through time: its loudness, its hits, and the motion of what it shows."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, fields

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.cues.sheet import Cues
from soundini.cues.strikes import FAINT, FULL_AFTER, NOT_YET, hit_ages, without_attack
from soundini.hearing.looks import ShownLooks
from soundini.hearing.table import MOTIONS, SAMPLED, Look, SoundClass
from soundini.materials.course import held_strength
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.names import synonyms

LEAST_RISE = 0.2
RISE_TIME = 0.3
"""Of a sound that does not strike, an onset counts if the strength rises so much in so many seconds. Crackles do not."""
COOLING = (0.1, 1.1)
"""Seconds after a hit between which an explosion turns to smoke, while the sound is at about half of its peak."""
_EVENTS = {"flames": "explosion", "clouds": "thunderstorm"}
"""What the look of a text is taken for, if the text has one of that effect's words."""
GROWTH = 0.75
"""Exponent of the level in the height of flames."""


@dataclass(frozen=True, eq=False)
class Dynamics:
    """The course of a sound through ``T`` frames. A frame is the same in every slice of it.

    Args:
        level: the strength, in [0, 1]. At a hit, and at the beginning, it takes no time to rise.
        held: the same, held through pauses.
        is_hit: whether a hit falls into a frame.
        age: seconds since the last hit, or since the sound began.
        peak: the highest level since then.
        smoke: how far an explosion has cooled, from 0 to 1. It takes less time if the sound dies quickly.
        flowing: the :class:`~soundini.hearing.looks.Flowing` of a surface.
        travel: how far the picture has moved by itself (right, down), in sizes of the region, ``[T, 2]``.
        camera: how far the scene has moved, likewise, in heights of the frame.
        look: the :class:`~soundini.hearing.table.Look` that shows most.
        category: its name, or that of its effect. Thunder and a thunderstorm are one category.
    """

    level: np.ndarray
    held: np.ndarray
    is_hit: np.ndarray
    age: np.ndarray
    peak: np.ndarray
    smoke: np.ndarray
    flowing: np.ndarray
    travel: np.ndarray
    camera: np.ndarray
    look: np.ndarray
    category: np.ndarray

    @classmethod
    def of(
        cls,
        cues: Cues,
        driver: AlignedSound,
        shown: ShownLooks,
        categories: np.ndarray,
        speed: float,
        striking: Sequence[str] = (),
    ) -> Dynamics:
        """Follow a sound.

        Args:
            categories: see :func:`name_categories`.
            striking: the categories whose hits the cue sheet holds.
        """
        starts = cues.times - cues.times[0]
        ends = np.searchsorted(starts, starts + FULL_AFTER, "right")
        peaks = np.array([cues.strength[i:end].max() for i, end in enumerate(ends)])
        is_hit = np.diff(hit_ages(driver, cues.times), prepend=0) < 0
        if driver.given_times is None and not driver.follows_beat:
            is_hit &= peaks - np.interp(starts - RISE_TIME, starts, cues.strength) >= LEAST_RISE
        first = int(np.argmax(cues.strength > FAINT))
        is_hit[first] |= 0 < starts[first] <= FULL_AFTER  # too early for an onset
        strikes = np.isin(categories, striking)
        is_hit = np.where(strikes, np.diff(cues.ages, prepend=0) < 0, is_hit)
        waits = strikes & (cues.ages >= NOT_YET)
        level = without_attack(cues.strength, cues.times, np.flatnonzero(is_hit).tolist())
        level *= ~(waits & (categories == "explosion"))
        held = held_strength(level, cues.times, driver)
        flowing = np.fromiter(shown.flowing(starts, speed), object)
        travel = np.array([each.travel for each in flowing])
        most = shown.shares.argmax(1)
        looks = np.array(list(shown.looks.values()), object)
        begins = is_hit | (np.diff(held > FAINT, prepend=False) & (held > FAINT) & ~strikes)
        runs = np.split(np.array([starts, level]), np.flatnonzero(begins[1:]) + 1, 1)
        age, peak, smoke = np.concatenate([_since_hit(*run) for run in runs], 1)
        return cls(
            level,
            held,
            is_hit,
            np.where(strikes, cues.ages, age),
            peak,
            smoke,
            flowing,
            travel,
            cues.camera,
            looks[most],
            categories,
        )

    def __getitem__(self, rows: slice | list[int]) -> Dynamics:
        return Dynamics(*(getattr(self, field.name)[rows] for field in fields(self)))

    @property
    def intensity(self) -> np.ndarray:
        """From -1 in silence to 0 at full strength, and up to 1 at a hit."""
        return self.level * (1 + self.is_hit) - 1


def _since_hit(times: np.ndarray, level: np.ndarray) -> np.ndarray:
    """Return the age, the peak and the smoke of the frames from one hit to the next."""
    peak = np.maximum.accumulate(level)
    cooled = np.cumsum(np.diff(times, prepend=times[0]) * (1.6 - level / np.maximum(peak, 1e-3)))
    return np.array([times - times[0], peak, smoothstep(cooled, *COOLING)])


def name_categories(shown: ShownLooks, words: str) -> np.ndarray:
    """Return :attr:`Dynamics.category` of each frame."""
    categories = np.array([_category_of(name, look, words) for name, look in shown.looks.items()])
    return categories[shown.shares.argmax(1)]


def name_effect(category: str, look: Look) -> str:
    """Name the effect at whose site a kind of sound is shown on a plate; empty if it fills a region."""
    if look.motion is not MOTIONS["blaze"]:
        return ""
    return "explosion" if category == "explosion" else "fire"


def _category_of(name: str, look: Look, words: str) -> str:
    said = set(re.findall("[a-z]+", words.lower()))
    if (event := _EVENTS.get(name)) and said & {event, *synonyms(event)}:
        return event
    return look.effect if isinstance(look, SoundClass) and look.effect != SAMPLED else name
