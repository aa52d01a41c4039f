"""Bumps and wind on the microphone are neither the loudness of a steady sound nor its hits."""

from unittest.mock import Mock

import numpy as np
import pytest
import torch

from soundini.config.recipe import Recipe
from soundini.config.sound import SoundConfig
from soundini.editing.passes import track_of
from soundini.media.sound import Sound
from soundini.media.synthetic.hits import explosion
from soundini.media.synthetic.sounds import crackle, shower, surf, thunder, wind
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.hearing import listen
from soundini.sound.track.onsets import find_onsets
from soundini_lab.field import RATE, mixed, normalised, with_wind

pytestmark = pytest.mark.long


def bumped(sound):
    """Add a dull bump near each end."""
    samples, times = sound.samples[0] / sound.samples.std(), np.arange(RATE // 2) / RATE
    dull = np.convolve(np.random.default_rng(0).normal(size=len(times)), np.hanning(150), "same")
    for start in (RATE // 10, -RATE):
        samples[start:][: len(times)] += 15 * dull / dull.std() * np.exp(-times / 0.06)
    return Sound(normalised(samples)[None], RATE)


def windy(sound):
    samples = sound.samples[0]
    rumble = with_wind(samples, np.random.default_rng(0)) - samples
    return Sound(normalised(mixed(samples, rumble, 6))[None], RATE)


def along(sound, **settings):
    return PlacedSound.alone(sound, SoundConfig(**settings)).along(np.arange(0.05, 6, 0.1), (0, 6))


def strength(sound, **settings):
    return along(sound, **settings).strength()[1]


@pytest.mark.parametrize(
    ("make", "spoil", "settings"),
    [
        (shower, bumped, {}),
        (crackle, bumped, {}),
        (surf, bumped, {"called": "waves"}),
        (surf, bumped, {}),
        (crackle, windy, {"called": "fire"}),
        (shower, windy, {"heard_as": "rain"}),
    ],
)
def test_the_level_is_that_of_the_sound_without_the_noise(make, spoil, settings):
    clean, noisy = strength(make(6.0)), spoil(make(6.0))
    assert np.abs(strength(noisy, **settings) - clean).mean() < 0.1
    assert np.abs(strength(noisy, speech="followed") - clean).mean() > 0.15


def test_a_name_does_not_overrule_what_sounds_like_thunder():
    noise = along(windy(shower(6.0)), called="rain").microphone_noise
    assert noise.gains is None
    assert noise.suspected_over == "rain"


def test_bumps_are_no_hits_unless_the_sound_is_said_to_have_hits():
    rain, storm = (along(bumped(shower(6.0)), heard_as=said) for said in ("", "thunderstorm"))
    assert not (find_onsets(rain, rain.times, 0) > 1).any()
    assert (find_onsets(storm, storm.times, 0) > 1).any()


def test_an_effect_with_hits_follows_every_bang():
    sound, recipe = bumped(shower(6.0)), Recipe().replace(effect__name="thunderstorm")
    track = track_of(Mock(), recipe, along(sound, called="rain"))
    np.testing.assert_array_equal(track.strength, strength(sound, speech="followed"))


def test_a_chosen_effect_does_not_follow_bumps():
    track = track_of(Mock(), Recipe().replace(effect__name="rain"), along(bumped(shower(6.0))))
    assert track.strength[5:].min() > 0.8


@pytest.mark.parametrize("settings", [{}, {"offset": -0.5, "loop": True}])
def test_the_sound_is_classified_without_the_noise(settings):
    noisy = bumped(shower(6.0))
    without, followed = (
        listen(along(noisy, speech=speech, **settings), embedded_ear()).mean_predicted["rain"]
        for speech in ("auto", "followed")
    )
    assert without > followed + 0.1


@pytest.mark.parametrize("make", [thunder, explosion])
def test_a_bang_in_rain_is_followed_exactly(make):
    sound = Sound(normalised(mixed(shower(6.0).samples[0], make(6.0).samples[0], 6))[None], RATE)
    np.testing.assert_array_equal(strength(sound), strength(sound, speech="followed"))


def test_the_pipeline_does_not_follow_bumps():
    times, config = np.arange(0.05, 6, 0.1), PipelineConfig(follow_loudness=True)
    pack = Mock(has_looks=False, device="cpu", denoiser=Mock(reads_text=False))
    track = hear_audio(pack, config, bumped(shower(6.0)), times)
    assert make_timeline(pack, config, track, torch.ones(60, 2)).levels.min() > 0.9


@pytest.mark.parametrize("make", [thunder, surf, explosion, wind, crackle])
def test_deep_sounds_are_followed_exactly(make):
    sound = make(6.0)
    np.testing.assert_array_equal(strength(sound), strength(sound, speech="followed"))
