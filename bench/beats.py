"""Measure the beats that soundini finds, against loops of known tempo and against librosa.

    python bench/beats.py --loops FOLDER --songs FOLDER

A loop begins on the first beat of a bar, and its name ends with its number of beats: ``amen-4.flac``. Songs need librosa, which
is no dependency. A beat is right within one frame at 24 frames a second. Half or twice the tempo counts too, as it does when
people tap. Excerpts are edits of three seconds, which are compared with one of the whole song.

Our loops are ``recorded/dubstep.flac`` (16 beats) of github.com/MTG/essentia-audio, and these of
``etc/samples/loop_*.flac`` in github.com/sonic-pi-net/sonic-pi:

    beats  loops
    2      industrial
    4      amen, breakbeat, electric, mehackit1, mehackit2, perc1, perc2
    8      weirdo
    16     amen_full, compus, garzul, mika, safari, tabla
"""

import argparse
from functools import partial
from pathlib import Path

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound, load_sound, resample
from soundini.sound.track.align import CLEAR_BEAT, PlacedSound
from soundini.sound.track.piece import Piece

FRAME = 1 / 24
LOOPED_SECONDS = 20
EXCERPT_SECONDS = 3
LIBROSA_RATE = 22_050
LIBROSA_HOP = 256


def piece_of(sound: Sound, begin: float, end: float) -> Piece:
    return PlacedSound.alone(sound, SoundConfig()).along([begin], (begin, end)).piece


def near(times: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Return which times are within a frame of one of the others."""
    return np.abs(times[:, None] - others).min(1, initial=np.inf) <= FRAME


def agreement(found: np.ndarray, true: np.ndarray) -> float:
    """Return the F-measure of beats at the true tempo, at half of it or at twice it, whichever is best."""
    doubled = np.concatenate([true, (true[1:] + true[:-1]) / 2])
    scores = []
    for level in (true, true[::2], true[1::2], doubled):
        scores.append(2 * near(found, level).sum() / (len(found) + len(level)))
    return max(scores)


def tempo(beats: np.ndarray) -> float:
    return 60 / float(np.median(beats[4:] - beats[:-4]) / 4)


def librosa_beats(sound: Sound) -> np.ndarray:
    import librosa  # pyright: ignore[reportMissingImports]

    samples = resample(sound.mono(), LIBROSA_RATE).samples[0]
    options = {"sr": LIBROSA_RATE, "hop_length": LIBROSA_HOP, "units": "time", "trim": False}
    return librosa.beat.beat_track(y=samples, **options)[1]


def measure_loops(folder: Path, *, with_librosa: bool) -> None:
    print("| loop | tempo | found | beats right | librosa | bars right | clear |")
    print("|---|---|---|---|---|---|---|")
    for path in sorted(folder.iterdir()):
        once = load_sound(path)
        beat = once.duration / int(path.stem.rpartition("-")[2])
        rounds = int(LOOPED_SECONDS / once.duration) + 1
        sound = Sound(np.tile(once.samples, rounds), once.sample_rate)
        true = np.arange(0, sound.duration - FRAME, beat)
        piece = piece_of(sound, 0, sound.duration)
        theirs = f"{agreement(librosa_beats(sound), true):.0%}" if with_librosa else ""
        bars = near(piece.beats[piece.counts == 0], true[::4]).mean()
        print(
            f"| {path.stem} | {60 / beat:.0f} | {tempo(piece.beats):.0f} | {agreement(piece.beats, true):.0%} "
            f"| {theirs} | {bars:.0%} | {np.mean(piece.clarity >= CLEAR_BEAT):.0%} |"
        )


def measure_songs(folder: Path) -> None:
    print("| song | tempo | librosa's | beats agree | clear | excerpts: same beats | same bars |")
    print("|---|---|---|---|---|---|---|")
    for path in sorted(folder.iterdir()):
        sound = load_sound(path)
        whole = piece_of(sound, 0, sound.duration)
        theirs = librosa_beats(sound)
        beats, bars = [], []
        for begin in np.linspace(0, sound.duration - EXCERPT_SECONDS, 6):
            end = begin + EXCERPT_SECONDS
            placed = PlacedSound(sound, SoundConfig(), 0.0, partial(load_sound, path))
            part = placed.along([begin], (begin, end)).piece
            shown = (part.beats >= begin) & (part.beats < end)
            beats += [*near(part.beats[shown], whole.beats)]
            bars += [*near(part.beats[shown & (part.counts == 0)], whole.beats[whole.counts == 0])]
        print(
            f"| {path.stem} | {tempo(whole.beats):.0f} | {tempo(theirs):.0f} | {agreement(whole.beats, theirs):.0%} "
            f"| {np.mean(whole.clarity >= CLEAR_BEAT):.0%} | {np.mean(beats):.0%} | {np.mean(bars):.0%} |"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--loops", type=Path)
    parser.add_argument("--songs", type=Path)
    arguments = parser.parse_args()
    if arguments.loops:
        measure_loops(arguments.loops, with_librosa=bool(arguments.songs))
    if arguments.songs:
        measure_songs(arguments.songs)


if __name__ == "__main__":
    main()
