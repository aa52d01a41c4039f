"""Beats, bars, kicks and harmony of synthetic music."""

import numpy as np
import pytest

from soundini.media.loudness import strongest
from soundini.sound.track.piece import SAMPLE_RATE, Piece

FRAME = 1 / 24


def drums(beats, meter=4):
    """Play a kick on the first beat of each bar, a snare on the others, and a hi-hat between them."""
    rng = np.random.default_rng(0)
    samples = np.zeros(round((beats[-1] + 0.3) * SAMPLE_RATE))
    time = np.arange(SAMPLE_RATE // 5) / SAMPLE_RATE
    kick = 4 * np.sin(2 * np.pi * 60 * time) * np.exp(-time / 0.06)
    snare = rng.normal(size=len(time)) * np.exp(-time / 0.04)
    hat = 0.3 * np.diff(snare, append=0)
    hits = [(beat, snare if number % meter else kick) for number, beat in enumerate(beats)]
    for at, hit in hits + [(between, hat) for between in (beats[1:] + beats[:-1]) / 2]:
        samples[round(at * SAMPLE_RATE) :][: len(hit)] += hit
    return np.float32(samples)


def clear(piece, count=None):
    return piece.beats[(piece.clarity > 0.5) & (count is None or piece.counts == count)]


@pytest.mark.parametrize(("tempo", "meter"), [(88, 4), (110, 3), (128, 4), (150, 4)])
def test_beats_bars_and_kicks_are_within_a_frame(tempo, meter):
    beats = 0.17 + 60 / tempo * np.arange(24)
    piece = Piece.of(drums(beats, meter), begin=7)
    assert clear(piece) == pytest.approx(7 + beats, abs=FRAME)
    assert clear(piece, 0) == pytest.approx(7 + beats[::meter], abs=FRAME)
    assert piece.kicks == pytest.approx(7 + beats[::meter], abs=FRAME)
    assert not len(piece.drops)


def test_a_change_of_tempo_is_followed():
    beats = np.cumsum([0.1, *[0.6] * 24, *[0.45] * 32])
    found = Piece.of(drums(beats)).beats
    assert np.mean(np.abs(beats[:, None] - found).min(1) < FRAME) > 0.9


@pytest.mark.parametrize("level", [0, 1])
def test_noise_and_silence_have_no_beat(level):
    noise = level * np.random.default_rng(0).normal(size=8 * SAMPLE_RATE)
    assert not len(clear(Piece.of(np.float32(noise))))


@pytest.mark.parametrize(("hertz", "fifths"), [(392.0, 1), (440.0, 3), (349.2, 11)])
def test_harmony_is_the_place_in_the_circle_of_fifths(hertz, fifths):
    tone = np.sin(2 * np.pi * hertz * np.arange(SAMPLE_RATE) / SAMPLE_RATE)
    turns = Piece.of(np.float32(tone)).harmony(np.array([0.2]), np.array([0.8]))
    assert 12 * turns == pytest.approx([fifths], abs=0.1)


def test_strong_events_displace_their_neighbours():
    kept = strongest(np.array([0, 0.2, 0.4, 0.6, 2]), np.array([1, 3, 2, 1, 0]), 0.35)
    assert kept.tolist() == [False, True, False, True, True]
