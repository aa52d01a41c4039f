import numpy as np
import pytest

from soundini.media.loudness import onset_times
from soundini.media.synthetic import ambiences


@pytest.mark.parametrize("name", ["applause", "night", "fireworks", "siren", "smoke", "birds"])
def test_the_same_seed_gives_the_same_sound_at_the_same_level(name):
    make = getattr(ambiences, name)
    sound = make(0.6, seed=5)
    np.testing.assert_array_equal(sound.samples, make(0.6, seed=5).samples)
    assert np.abs(sound.samples - make(0.6, seed=6).samples).max() > 0.1
    assert sound.samples.shape == (1, round(0.6 * 44100))
    assert sound.peak == pytest.approx(0.9, abs=1e-4)


@pytest.mark.parametrize("make", [ambiences.fireworks, ambiences.birds])
def test_bangs_and_calls_are_onsets(make):
    assert 3 <= len(onset_times(make(4.0))) <= 8


def spectrogram(sound, seconds):
    """Return the frequencies in Hz, and the power of each in consecutive stretches."""
    size = round(seconds * sound.sample_rate)
    samples = sound.samples[0]
    stretches = samples[: len(samples) // size * size].reshape(-1, size)
    return np.fft.rfftfreq(size, 1 / sound.sample_rate), np.abs(np.fft.rfft(stretches)) ** 2


@pytest.mark.parametrize(
    ("name", "low", "high"),
    [
        ("applause", 500, 6000),
        ("night", 3500, 5200),
        ("siren", 600, 3000),
        ("smoke", 3000, 10000),
        ("river", 400, 5000),
        ("birds", 2000, 6500),
    ],
)
def test_the_power_lies_in_the_band_of_the_real_sound(name, low, high):
    """White noise has at most a third of its power in any of these bands."""
    hertz, power = spectrogram(getattr(ambiences, name)(1.0), 1.0)
    assert power[0, (low < hertz) & (hertz < high)].sum() > 0.7 * power.sum()


@pytest.mark.parametrize(
    ("name", "is_steady"), [("applause", False), ("night", False), ("smoke", True)]
)
def test_claps_and_chirps_stand_out_and_steam_is_steady(name, is_steady):
    levels = spectrogram(getattr(ambiences, name)(1.5), 0.005)[1].sum(1)[60:]
    assert (np.quantile(levels, 0.95) < 2 * np.median(levels)) == is_steady


def test_a_siren_rises_and_falls_more_slowly():
    hertz, power = spectrogram(ambiences.siren(2.8), 0.1)
    pitch = hertz[power.argmax(1)]
    top = pitch.argmax()
    assert pitch[top] - pitch[0] > 300
    assert pitch[top] - pitch[-1] > 500
    assert top < len(pitch) / 2
