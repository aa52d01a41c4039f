"""Plan the *course* of a material through the frames: which material the sound asks for, and how much of it shows."""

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

_CHANGE_SECONDS = 0.8  # in which one material turns into the next


class Turn(NamedTuple):
    """The material of a frame, and the share by which it has spread over the one before."""

    old: str
    new: str
    share: float


@dataclass(frozen=True, eq=False)
class MaterialCourse:
    """The course of materials through ``T`` frames. A slice of it gives each frame the same values.

    Args:
        turns: a :class:`Turn` for each frame.
        flowing: a :class:`~soundini.sound.hearing.looks.Flowing` for each frame: how far a material on a surface has moved.
        seconds: for which a material on a thing has been moving.
        strength: the sound's level in [0, 1], held through pauses.
        cover: the share of a thing that is covered.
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
        """Follow a sound. A level that the user drew, or tied to the beat, neither lingers nor lags.

        Args:
            names: of the material that each frame asks for.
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
        """The materials that show, in their order."""
        turns = self.turns[self.strength > 0]
        shown = ((old, new) if share < 1 else (new,) for old, new, share in turns)
        return list(dict.fromkeys(name for names in shown for name in names))


def turns_of(names: Sequence[str], cover: np.ndarray, times: np.ndarray) -> list[Turn]:
    """Return the turn of each frame. Each material finishes spreading before the next one begins."""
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
