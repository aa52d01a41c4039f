"""How sampled frames follow a sound through time: its loudness, its hits, and the motion of what it shows."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.cues.sheet import Cues
from soundini.cues.strikes import FLASH_GAP, FULL_AFTER
from soundini.paper.surfaces.looks import Materials
from soundini.soundtrack.align import GIVEN_STRENGTH, AlignedSound
from soundini.soundtrack.piece import strongest

LEAST_RISE = 0.25
"""Rise of the strength within a moment that counts as a hit."""


@dataclass(frozen=True, eq=False)
class Dynamics:
    """The course of a sound through ``T`` frames. A frame is the same in every slice of it.

    Args:
        level: the strength, in [0, 1]. A hit has all of its own in its first frame.
        is_hit: whether a hit falls into a frame.
        travel: how far the picture has moved by itself (right, down), in sizes of the region, ``[T, 2]``.
    """

    level: np.ndarray
    is_hit: np.ndarray
    travel: np.ndarray

    @classmethod
    def of(cls, cues: Cues, driver: AlignedSound, shown: Materials, speed: float) -> Dynamics:
        starts = cues.times - cues.times[0]
        ends = np.searchsorted(starts, starts + FULL_AFTER, "right")
        peaks = np.array([cues.strength[i:end].max() for i, end in enumerate(ends)])
        if (given := driver.given_times) is None:
            hits = _heard_hits(cues.strength, peaks, starts)
        else:
            given = given[(given > -SAME_TIME) & (given < driver.duration)]
            hits = np.searchsorted(starts, given + SAME_TIME, "right") - 1
            hits = hits[strongest(starts[hits], np.ones(len(hits)), FLASH_GAP)]
            peaks = np.maximum(peaks, GIVEN_STRENGTH * (peaks > 0))
        level = cues.strength.copy()
        for hit in hits:
            level[hit : ends[hit]] = peaks[hit : ends[hit]] * (level[hit : ends[hit]] > 0)
        travel = np.array([each.travel for each in shown.flowing(starts.tolist(), speed)])
        return cls(level, np.isin(np.arange(len(cues)), hits), travel)

    def __getitem__(self, rows: slice | list[int]) -> Dynamics:
        return Dynamics(self.level[rows], self.is_hit[rows], self.travel[rows])

    @property
    def intensity(self) -> np.ndarray:
        """From -1 in silence to 0 at full strength, and up to 1 at a hit."""
        return self.level * (1 + self.is_hit) - 1


def _heard_hits(strength: np.ndarray, peaks: np.ndarray, starts: np.ndarray) -> np.ndarray:
    """Return the steepest frame of each leap of the strength. A sound that goes on when the part begins is no hit."""
    step = np.diff(strength, prepend=strength[:1])
    leaps = (step > 0) & (peaks - strength + step >= LEAST_RISE)
    rows = np.flatnonzero(leaps & ((starts > FULL_AFTER) | (strength[0] == 0)))
    return rows[strongest(starts[rows], step[rows], FLASH_GAP)]
