"""A voice over a lasting sound is neither its loudness nor a hit."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.config.sound import SoundConfig
from soundini.media.loudness import full_level
from soundini.media.sound import Sound, Stretch, resample
from soundini.media.synthetic.sounds import crackle, shower
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.onsets import find_onsets
from soundini.sound.track.speech import speech_gains
from voices import RATE, talked_over, voice

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def rain():
    return talked_over(shower(6.0), 3)


def along(sound, span=(0, 6), **settings):
    placed = PlacedSound.alone(sound, SoundConfig(**settings))
    return placed.along(np.arange(*span, 0.1) + 0.05, span)


def strength(sound, span=(0, 6), **settings):
    return along(sound, span, **settings).strength()[1]


def test_steady_rain_stays_steady_unless_the_voice_is_followed(rain):
    assert strength(rain).min() > 0.9
    assert strength(rain, speech="followed")[:25].max() < 0.6


def test_a_fire_is_as_strong_under_a_voice_as_before():
    before, under = strength(talked_over(crackle(8.0), 4), (0, 8)).reshape(2, -1).mean(1)
    assert under == pytest.approx(before, abs=0.1)


def test_rain_that_swells_under_a_voice_is_followed():
    swelling = Sound(shower(6.0).samples * np.repeat(np.float32([0.3, 1]), 3 * RATE), RATE)
    difference = strength(talked_over(swelling, 0)) - strength(swelling)
    assert np.abs(difference).mean() < 0.06


def test_words_are_no_hits(rain):
    held, followed = along(rain), along(rain, speech="followed")
    assert (find_onsets(followed, followed.times, 0) > 1).any()
    assert not (find_onsets(held, held.times, 0) > 1).any()


def test_the_voice_stays_in_the_sound_that_is_heard(rain):
    held, followed = along(rain), along(rain, speech="followed")
    np.testing.assert_array_equal(held.strength()[0].samples, followed.strength()[0].samples)


def test_a_voice_alone_and_rain_alone_are_followed_exactly():
    for sound in (Sound(voice(4)[None] / 10, RATE), shower(4.0)):
        np.testing.assert_array_equal(strength(sound), strength(sound, speech="followed"))


def test_the_words_are_found_wherever_the_sound_is_placed(rain):
    stereo = resample(replace(rain, samples=rain.samples.repeat(2, 0)), 48_000)
    part = Sound(rain.samples[:, RATE:], RATE, Stretch(1.0, full_level(rain)))
    late = strength(stereo, (0, 8), offset=2)
    assert late[:19].max() == 0
    assert late[25:].min() > 0.9
    assert strength(part, (2, 6)).min() > 0.9
    assert strength(rain, (0, 13), loop=True).min() > 0.9
    assert strength(rain, gain=0.3).max() < 0.55


def test_a_bang_elsewhere_does_not_raise_the_level_under_a_voice():
    plain = shower(12.0)
    spoken = talked_over(plain, 7)
    for sound in (plain, spoken):
        sound.samples[:, 2 * RATE : 5 * RATE // 2] *= 25
    assert speech_gains(embedded_ear(), spoken.samples[0] / spoken.peak).max() <= 1
    without, under = (strength(sound, (0, 12))[80:].mean() for sound in (plain, spoken))
    assert under == pytest.approx(without, abs=0.05)
