"""What recordings are of: their labels, what names add, and rain that is measured."""

import numpy as np
import pytest

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.mel import MelConfig, mel_spectrogram
from soundini_lab.recordings import rains_throughout, sound_classes

RATE = MelConfig().sample_rate


@pytest.mark.parametrize(
    ("label", "name", "classes"),
    [
        ("rain", "rain-on-leaves.mp3", ("rain",)),
        ("rain", "inside-a-train.mp3", (NO_EFFECT,)),
        ("snow", "node_step_snow.1.ogg", (NO_EFFECT,)),
        ("snow", "snowstorm.ogg", ("snow_wind",)),
        ("fire", "18384_inferno_largex.ogg", ()),
        ("underwater_bubbles", "7778__fish-tank-without-bubble-strips.wav", (NO_EFFECT,)),
        ("thunderstorm", "rain_with_thunder.mp3", ("thunderstorm", "rain")),
        ("thunderstorm", "thunder.mp3", ("thunderstorm",)),
        ("wind", "water_wind.m4a", ("snow_wind", "river")),
        ("wind", "wind-in-trees.mp3", ("snow_wind",)),
        ("other", "rain-of-coins.mp3", (NO_EFFECT,)),
    ],
)
def test_names_say_more_than_labels(label, name, classes):
    # the folder's name says nothing
    assert sound_classes({"label": label, "path": "x.ogg", "original": f"rain/{name}"}) == classes


def test_a_file_that_was_looked_at_is_what_was_seen():
    row = {"label": "thunderstorm", "path": "sounds/thunderstorm/n0040_a.ogg"}
    assert sound_classes(row) == ("snow_wind",)
    assert sound_classes({**row, "path": "sounds/thunderstorm/n0033_a.ogg"}) == ("thunderstorm",)


def thunder(rain_db):
    """Two claps of low noise over steady white noise, whose level relative to their peak is given."""
    rng = np.random.default_rng(0)
    time = np.arange(4 * RATE) / RATE
    low = np.convolve(rng.standard_normal(len(time)), np.ones(300) / 300, mode="same")
    claps = low / np.abs(low).max() * np.exp(-3 * (time % 2))
    samples = claps + 10 ** (rain_db / 20) * rng.standard_normal(len(time))
    return samples.astype(np.float32)


@pytest.mark.parametrize(("rain_db", "rains"), [(-20, True), (-30, True), (-70, False)])
def test_rain_between_claps_of_thunder_is_measured(rain_db, rains):
    power = mel_spectrogram(thunder(rain_db), MelConfig())
    assert rains_throughout(power) == rains
    assert rains_throughout(power / 1e3) == rains  # at any level


def test_a_shower_that_ends_does_not_rain_throughout():
    samples = thunder(-20)
    samples[RATE:] = thunder(-70)[RATE:]
    assert not rains_throughout(mel_spectrogram(samples, MelConfig()))


def test_a_recording_too_short_to_measure_does_not_rain():
    assert not rains_throughout(np.ones((96, 7)))
