"""Synthesise a piece of dance music with a known tempo, for the effect that follows a beat."""

import numpy as np

from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import RATE, Onsets, band_noise, normalised

TEMPO = 124.0
"""Beats per minute. The first beat is at second 0."""
_BARS = ("groove", "groove", "break", "build", "drop", "drop", "drop", "drop")
"""The section of the piece that each bar belongs to. The sequence repeats."""
_CHORDS = ((0, 3, 7), (-4, 0, 3), (3, 7, 10), (-2, 2, 5))  # Am, F, C and G, in semitones from A
_A_HZ = 220.0
_HARMONICS = 8


def music(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise house music: two bars of drums, bass and chords, two that build up, and a drop.

    If ``hits`` are given, drums and bass play only at those seconds, over held chords.
    """
    rng = np.random.default_rng(seed)
    beat = 60 / TEMPO
    samples = np.zeros(max(2, round(seconds * RATE)))
    time = np.arange(round(4 * beat * RATE)) / RATE
    kick = np.sin(2 * np.pi * (48 * time + 3 * (1 - np.exp(-time / 0.025)))) * np.exp(-time / 0.13)
    clap = 0.2 * band_noise(rng, len(time), 900, 7000) * np.exp(-time / 0.05)
    hiss = band_noise(rng, len(time), 6000, 15000)
    hat = 0.07 * hiss * np.exp(-time / 0.03)
    tune = rng.integers(0, 3, 16)

    def play(sound: np.ndarray, beats: float) -> None:
        rest = samples[round(beats * beat * RATE) :]
        rest[: len(sound)] += sound[: len(rest)]

    for bar in range(int(seconds / (4 * beat)) + 1):
        part = _BARS[bar % len(_BARS)]
        chord = _CHORDS[bar % len(_CHORDS)]
        first = 4 * bar
        for note in chord:
            play(0.07 * _tone(note, 4 * beat, fade=3.0), first)
        if hits is not None:
            continue
        for step in range(0, 16, 1 if part == "drop" else 2):
            play(0.11 * _tone(chord[tune[step]] + 12, beat, fade=0.12), first + step / 4)
        if part == "build":
            play(0.06 * hiss * (time / time[-1]) ** 2, first)
            for step in (*range(0, 8, 2), *range(8, 16)):
                play((0.4 + step / 20) * clap, first + step / 4)
        elif part != "break":
            level = 1.0 if part == "drop" else 0.8
            for count in range(first, first + 4):
                play(level * (kick + count % 2 * clap), count)
                play(level * hat, count + 0.5)
                play(0.3 * level * _tone(chord[0] - 24, beat / 2, fade=0.2), count + 0.5)
    for count, onset in enumerate(hits or ()):
        play(kick + count % 2 * clap, onset / beat)
        root = _CHORDS[int(onset / (4 * beat)) % len(_CHORDS)][0]
        play(0.3 * _tone(root - 24, beat, fade=0.2), onset / beat)
    return normalised(samples)


def _tone(semitones: int, seconds: float, fade: float) -> np.ndarray:
    """Synthesise a plucked sawtooth, whose higher harmonics fade sooner."""
    time = np.arange(round(seconds * RATE), dtype=np.float32) / RATE
    numbers = np.arange(1, _HARMONICS + 1, dtype=np.float32)[:, None]
    phase = 2 * np.pi * _A_HZ * 2 ** (semitones / 12) * time
    wave = (np.sin(numbers * phase) * np.exp(-time * np.sqrt(numbers) / fade) / numbers).sum(0)
    return wave * np.clip(np.minimum(time / 0.006, (seconds - time) / 0.02), 0, 1)
