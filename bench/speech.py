"""Measure how far a voice moves the strength of an effect, on held-out recordings.

    python bench/speech.py RUN --own DATA [--split dev|test]

RUN and DATA are the folders of `soundini train ear`.
"""

import argparse
from collections.abc import Iterator, Sequence
from itertools import cycle
from pathlib import Path

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.hearing.table import read_table
from soundini.media.sound import Sound
from soundini.soundtrack.align import PlacedSound
from soundini_lab.ear.copies import labelled
from soundini_lab.ear.corpus import Recording
from soundini_lab.field import RATE, mixed, normalised

KINDS = ("fire", "rain", "thunderstorm", "sea", "river", "gust")
RECORDINGS = 60
SECONDS = 8
VOICE_DB = 6
"""Level of the voice above that of the sound. It speaks in the second half."""
NOTICED = 0.1
"""Mean error of the strength from which a recording is counted."""


def strength(waveform: np.ndarray, speech: str) -> np.ndarray:
    """Compute the strength ten times a second."""
    sound = Sound(normalised(waveform)[None], RATE)
    placed = PlacedSound.alone(sound, SoundConfig.model_validate({"speech": speech}))
    return placed.along(np.arange(0.05, sound.duration, 0.1), (0, sound.duration)).strength()[1]


def some_of(clips: Sequence[Recording]) -> list[np.ndarray]:
    """Return the beginnings of a random few recordings."""
    chosen = np.random.default_rng(0).permutation(len(clips))[:RECORDINGS]
    return [clips[number].waveform(0, SECONDS * RATE) for number in chosen]


def talked_over(sound: np.ndarray, voice: np.ndarray) -> np.ndarray:
    """Add a voice to the second half of a sound."""
    first, second = np.array_split(sound, 2)
    return np.concatenate([first, mixed(second, voice, VOICE_DB)])


def report(clips: Sequence[Recording]) -> Iterator[str]:
    """Compare the strength of each mixture with the plain loudness of its sound alone."""
    sounds = some_of(
        [c for c in clips if read_table()[c.labels[0]].effect in KINDS and c.seconds >= SECONDS]
    )
    voices = some_of([c for c in clips if c.labels == ("Speech",)])
    mixtures = list(map(talked_over, sounds, cycle(voices)))
    for title, heard, alone, speech in (
        ("under a voice that is followed", mixtures, sounds, "followed"),
        ("under a voice", mixtures, sounds, "auto"),
        ("without a voice", sounds, sounds, "auto"),
        ("a voice alone", voices, voices, "auto"),
    ):
        pairs = zip(heard, alone, strict=True)
        errors = np.array(
            [abs(strength(a, speech) - strength(b, "followed")).mean() for a, b in pairs]
        )
        counted = f"above {NOTICED} in {(errors > NOTICED).sum()} of {len(errors)}"
        yield f"{title}: the mean error is {errors.mean():.3f}, and {counted}"


def main() -> None:
    """Print the figures."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("run", type=Path)
    parser.add_argument("--own", type=Path, required=True)
    parser.add_argument("--split", choices=("dev", "test"), default="dev")
    args = parser.parse_args()
    print(*report(labelled(args.run, args.own, args.split)), sep="\n")


if __name__ == "__main__":
    main()
