"""Full effect is set by what is loud, however long the quiet around it lasts."""

import numpy as np
import pytest

import media_factory as make
from soundini.media.loudness import envelope, full_level, onset_times
from soundini.media.sound import Sound, in_band
from thinning import crossed

HISS = 10 ** (-60 / 20)


def recording(seconds, *hits):
    """Hiss, and at some seconds a blow of low and high frequencies that dies away within 0.2 s."""
    rng = np.random.default_rng(0)
    samples = rng.normal(0, 0.3 * HISS, round(seconds * make.RATE))
    time = np.arange(round(0.2 * make.RATE)) / make.RATE
    blow = np.exp(-time / 0.04) * (
        np.sin(2 * np.pi * 60 * time) + rng.uniform(-0.5, 0.5, len(time))
    )
    for hit in hits:
        at = round(hit * make.RATE)
        samples[at : at + len(blow)] += 0.6 * blow
    return Sound(samples[None].astype(np.float32), make.RATE)


def strength(sound, times, kind="loudness"):
    return envelope(sound, times, kind=kind, reference=full_level(sound).reference)


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "seconds", "hits"), crossed(["loudness", "onset"], [8, 40, 200], [(5.0,), (5.0, 6.5)])
)
def test_one_bang_and_two_knocks(kind, seconds, hits):
    sound = recording(seconds, *hits)
    before, *at, after = strength(sound, [4.5, *(hit + 0.05 for hit in hits), 7.9], kind)
    assert before == 0
    assert min(at) > 0.6
    assert after < 0.1


def test_the_bass_of_a_kick_drum():
    sound = in_band(recording(60, 5.0), 20, 200)
    before, at, after = strength(sound, [4.5, 5.1, 7.0])
    assert (before, after) == (0, pytest.approx(0, abs=0.05))
    assert at > 0.6


def test_the_hiss_has_no_onsets():
    assert onset_times(recording(60, 5.0, 8.0)) == pytest.approx([5.0, 8.0], abs=0.05)


def test_steady_sounds_are_as_before():
    noise = np.random.default_rng(0).normal(0, 0.2, (1, 10 * make.RATE)).astype(np.float32)
    assert full_level(Sound(noise, make.RATE)).reference == pytest.approx(0.2, rel=0.02)
