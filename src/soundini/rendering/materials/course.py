"""Plan the timeline (*course*) of materials: which material the sound selects in each frame, and how much of it is visible."""

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace
from typing import NamedTuple

import numpy as np

from soundini.rendering.compositing.fronts import COVERED
from soundini.rendering.cues.sheet import Cues
from soundini.sound.hearing.looks import ShownLooks
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.dynamics import (
    held_strength,
    last_heard,
    limit_rise,
    may_linger,
)
from soundini.sound.track.onsets import onset_ages
from soundini.sound.track.push import Push

_CHANGE_SECONDS = 0.8  # duration of the transition from one material to the next


class Turn(NamedTuple):
    """A frame's place in a transition of materials: ``new`` has spread over the fraction ``share`` of ``old``."""

    old: str
    new: str
    share: float


@dataclass(frozen=True, eq=False)
class MaterialCourse:
    """The materials of ``T`` frames and their motion. Slicing it does not change any frame's values.

    Args:
        turns: a :class:`Turn` for each frame.
        flowing: a :class:`~soundini.sound.hearing.looks.Flowing` for each frame: how far a material on a surface has moved.
        seconds: animation time of a material on an object.
        strength: the sound's level in [0, 1], held through pauses.
        cover: the fraction of an object that is covered.
        ages: seconds since the last onset.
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
        """Derive the course from a sound. A level from the user's curve or from the beat is neither held nor slowed.

        Args:
            names: the name of each frame's material.
            speed: the factor on all motion.
        """
        heard_at = last_heard(cues.strength)
        strength = held_strength(cues.strength, cues.times, driver)
        cover = np.minimum(strength / COVERED, 1)
        if may_linger(driver):
            cover = limit_rise(cover, cues.times, driver.config.transition)
        turns = turns_of([names[int(row)] for row in heard_at], cover, cues.times)
        push = Push.of(driver, cues.times)
        jolts = push.jolts * [[min(speed, 1) * x.motion.jolt] for x in shown[heard_at].by_frame]
        steady = shown[heard_at].flowing(push.clock, speed)
        flowing = [
            replace(each, travel=(each.travel[0] + right, each.travel[1] + down))
            for each, (right, down) in zip(steady, jolts.tolist(), strict=True)
        ]
        turns, flowing = np.fromiter(turns, object), np.fromiter(flowing, object)
        ages = onset_ages(driver, cues.times)
        return cls(turns, flowing, speed * cues.times, strength, cover, ages)

    def __getitem__(self, rows: slice | list[int]) -> MaterialCourse:
        return MaterialCourse(*(getattr(self, field.name)[rows] for field in fields(self)))

    @property
    def names(self) -> list[str]:
        """The names of the visible materials, in order of appearance."""
        turns = self.turns[self.strength > 0]
        shown = ((old, new) if share < 1 else (new,) for old, new, share in turns)
        return list(dict.fromkeys(name for names in shown for name in names))


def turns_of(names: Sequence[str], cover: np.ndarray, times: np.ndarray) -> list[Turn]:
    """Return the state of the transition in each frame. Each material finishes spreading before the next one begins."""
    old = new = names[0]
    began = -np.inf
    turns = []
    for row, time in enumerate(times.tolist()):
        if not cover[max(0, row - 1)]:
            new, began = names[row], -np.inf
        elif time - began >= _CHANGE_SECONDS and names[row] != new:
            old, new, began = new, names[row], time
        turns.append(Turn(old, new, min(1.0, (time - began) / _CHANGE_SECONDS)))
    return turns
