"""The state of the music at one moment, for effects that follow its beat. :mod:`soundini.rendering.cues.music` measures it.

A *drop* is the moment at which dance music comes back in full after a build-up.
"""

import math
from dataclasses import dataclass, replace

import numpy as np

NEVER_SECONDS = 1000.0  # the age of something that has not happened


@dataclass(frozen=True)
class Music:
    """The state of the music at one moment. The defaults describe loud dance music, just after a kick.

    An effect that changes suddenly only at onsets is safe to watch: they come at most three times a second, unless the user
    lifts that limit.

    Args:
        hit: number of the last onset, for random choices. Onsets are the strongest kicks and beats, if there is a beat.
        age: seconds since that onset.
        force: how hard that onset was, in [0, 1].
        bar: number of the bar, for random choices. Music without a beat has slow bars too.
        bar_before: number of the bar before it.
        phase: how much of the bar has passed, in [0, 1].
        clarity: 1 if the music has a clear beat, 0 if it has none.
        energy: 0 in quiet passages and 1 in the loudest.
        build: rises from 0 to 1 in the seconds before a drop, and is 0 elsewhere.
        since_drop: seconds since the last drop.
        harmony: position of the bar's notes on the circle of fifths, in turns from C. Without a beat it changes smoothly.
        punch: how percussive the whole recording is: about 2 for strings, and 5 to 8 for drums.
        depth: fraction of the whole recording's power that is deep bass: above 0.1 for dance music and hip hop.
    """

    hit: int = 0
    age: float = 0.05
    force: float = 1.0
    bar: int = 0
    bar_before: int = 0
    phase: float = 0.3
    clarity: float = 1.0
    energy: float = 1.0
    build: float = 0.0
    since_drop: float = NEVER_SECONDS
    harmony: float = 0.0
    punch: float = 0.0
    depth: float = 0.0

    @classmethod
    def of(cls, row: np.ndarray, delay: float) -> Music:
        """Build the state from one frame's array of values, in field order, ``delay`` seconds later. Empty gives the defaults."""
        music = cls(*row.tolist())
        integers = {name: int(getattr(music, name)) for name in ("hit", "bar", "bar_before")}
        return replace(music, age=max(0.0, music.age + delay), **integers)

    @property
    def swell(self) -> float:
        """The energy of music without a beat. It is 0 if the beat is clear."""
        return (1 - self.clarity) * self.energy

    def pulse(self, seconds: float) -> float:
        """Return an envelope that jumps up at each onset, and decays exponentially with the time constant ``seconds``.

        It reaches 1 at a hard onset in a loud passage, a third of that in a quiet one, and up to 1.5 after a drop.
        """
        height = 0.35 + 0.65 * self.energy + 0.5 * self.rush(1.5)
        return height * self.force * math.exp(-self.age / seconds)

    def rush(self, seconds: float) -> float:
        """Return an envelope that jumps to 1 at a drop, and decays exponentially with the time constant ``seconds``."""
        return math.exp(-self.since_drop / seconds)
