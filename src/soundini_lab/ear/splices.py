"""Splice labelled recordings into sounds with known change points, to train and test the segmentation of soundtracks.

Neighbouring parts of a splice never have the same *subject*, which is what an edit shows for a sound, such as fire.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from soundini.sound.hearing.spectra import RATE
from soundini_lab.ear.corpus import Recording
from soundini_lab.field import normalised, rms
from soundini_lab.sound_views import loudest

FILLED = 0.05
"""Minimum :func:`evenness` of a recording without long pauses."""
STEADY = 0.3
"""Minimum :func:`evenness` of a steady recording."""


@dataclass(frozen=True, eq=False)
class Splice:
    """The name of a test, its sound, the seconds at which the parts change, and the recording of each part."""

    test: str
    waveform: np.ndarray
    borders: Sequence[float]
    parts: Sequence[Recording]


def evenness(recording: Recording) -> float:
    """Return the 20th percentile of the quarter-second amplitudes divided by their maximum, or 0 for a very short recording."""
    quarters = int(4 * recording.seconds)
    if quarters < 7:
        return 0.0
    levels = recording.waveform(0, quarters * RATE // 4).reshape(quarters, -1).std(1)
    return float(np.quantile(levels, 0.2) / (levels.max() + 1e-9))


def splices(
    recordings: Sequence[Recording], rounds: int, rng: np.random.Generator
) -> Iterator[Splice]:
    """Yield five splices per round, with all subjects equally likely. Borders are not aligned with the classifier's windows."""
    evennesses = {each: evenness(each) for each in recordings}

    def draw(*min_evennesses: float) -> list[Recording]:
        """Draw one recording for each minimum evenness, all with different subjects."""
        chosen: list[Recording] = []
        for min_evenness in min_evennesses:
            candidates = [
                x
                for x in recordings
                if evennesses[x] > min_evenness and not any(x.right @ y.right for y in chosen)
            ]
            counts = Counter(each.right.tobytes() for each in candidates)
            chances = 1 / np.array([counts[each.right.tobytes()] for each in candidates])
            chosen.append(candidates[rng.choice(len(candidates), p=chances / chances.sum())])
        return chosen

    def cut(test: str, pieces: Sequence[np.ndarray], parts: Sequence[Recording]) -> Splice:
        borders = np.cumsum([len(each) for each in pieces])[:-1] / RATE
        return Splice(test, normalised(np.concatenate(pieces)), borders.tolist(), parts)

    for _ in range(rounds):
        for test, count, seconds in (*[("two of 1 s", 2, 1)] * 2, ("four of 2 s", 4, 1.9)):
            parts = draw(*[FILLED] * count)
            yield cut(
                test, [_piece(x, seconds + rng.uniform(-0.1, 0.1), rng) for x in parts], parts
            )
        bed, short = draw(STEADY, FILLED)
        before, after = np.split(_piece(bed, 18.5, rng), [round(rng.uniform(4, 14) * RATE)])
        yield cut("1.5 s in 20 s", [before, _piece(short, 1.5, rng), after], [bed, short, bed])
        parts = draw(STEADY, STEADY)
        old, new = (_piece(each, rng.uniform(3, 4), rng) for each in parts)
        faded = normalised(_crossfaded(old, new, RATE))
        yield Splice("crossfade of 1 s", faded, [len(old) / RATE - 0.5], parts)


def with_event(
    ambience: Recording, event: Recording, seconds: float, decibels: float, at: float | None = None
) -> np.ndarray:
    """Repeat an ambience for some seconds, and add an event whose loudest half second is some decibels louder.

    Args:
        at: the second at which the event begins, by default the middle.
    """
    sound = np.resize(ambience.waveform(), round(seconds * RATE))
    first = max(0, int(np.argmax(event.levels > event.levels.max() / 2)) - 1) * RATE // 10
    added = event.waveform(first, first + min(4 * RATE, len(sound) // 3))
    gain = 10 ** (decibels / 20) * rms(sound) / rms(loudest(added, 0.5))
    beneath = sound[len(sound) // 2 if at is None else round(at * RATE) :][: len(added)]
    beneath += gain * added[: len(beneath)]
    return normalised(sound)


def _piece(recording: Recording, seconds: float, rng: np.random.Generator) -> np.ndarray:
    """Cut the loudest part of some length, at a common loudness give or take 3 dB. A shorter recording is looped."""
    looped = once = recording.waveform()
    while len(looped) < seconds * RATE:
        looped = _crossfaded(looped, once[rng.integers(len(once) // 4) :], RATE // 5)
    part = loudest(looped, seconds)
    return part / rms(part) * 10 ** rng.uniform(-0.15, 0.15)


def _crossfaded(old: np.ndarray, new: np.ndarray, length: int) -> np.ndarray:
    fade = np.sqrt(np.linspace(0, 1, length, dtype=np.float32))
    return np.concatenate(
        [old[:-length], old[-length:] * fade[::-1] + new[:length] * fade, new[length:]]
    )
