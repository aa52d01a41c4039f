"""Which quiet openings of a recording are skipped, and what the others show."""

import numpy as np
import pytest

import media_factory as make
from soundini.config.recipe import Recipe
from soundini.config.sound import SoundConfig
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.silence import keeping_silence, skipped_silence
from soundini.media.sound import load_sound
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.triggers import find_trigger
from soundini.sound.track.hearing import hear
from soundini.sound.track.onsets import strength_and_onsets
from soundini.sound.track.passages import passages
from soundini.sound.track.stems import normalise_passages

THUNDER = SYNTHETIC["thunderstorm"](3.0, hits=[0.0])
RATE = THUNDER.sample_rate


def faint(name, decibels=32):
    """Return three seconds whose mean level lies some decibels below that of the thunder."""
    samples = np.random.default_rng(0).normal(size=3 * RATE)
    if name == "hum":
        samples += 4 * np.sin(2 * np.pi * 50 * np.arange(3 * RATE) / RATE)
    elif name != "hiss":
        samples = SYNTHETIC[name](3.0).samples[0]
    return samples / samples.std() * THUNDER.samples.std() * 10 ** (-decibels / 20)


@pytest.fixture
def before_thunder(tmp_path):
    def write(*parts):
        samples = np.concatenate([*parts, THUNDER.samples[0]], dtype=np.float32)
        return make.write_sound(tmp_path / "mix.wav", samples[None], RATE)

    return write


def skipped(path):
    return skipped_silence(EditRequest(video="a.mp4", sound=str(path), output="b.mp4"), 20)


@pytest.mark.parametrize(("name", "decibels"), [("hiss", 32), ("hum", 32), ("night", 60)])
def test_noise_and_what_cannot_be_heard_are_skipped(before_thunder, name, decibels):
    assert skipped(before_thunder(faint(name, decibels))) == pytest.approx(2.7, abs=0.15)


@pytest.mark.parametrize("name", ["night", "birds"])
def test_only_the_silence_before_a_faint_ambience_is_skipped(before_thunder, name):
    assert skipped(before_thunder(faint(name))) == 0
    assert skipped(before_thunder(np.zeros(2 * RATE), faint(name))) == pytest.approx(1.8, abs=0.4)


def test_an_ambience_is_skipped_if_the_video_would_end_before_anything_shows(before_thunder):
    request = EditRequest(video="a.mp4", sound=str(before_thunder(faint("night"))), output="b.mp4")
    assert skipped_silence(request, 2) == pytest.approx(2.7, abs=0.15)
    assert skipped_silence(keeping_silence(request), 2) == 0


def test_faint_crickets_before_thunder_show_a_night_and_hiss_shows_nothing(before_thunder):
    def heard(name):
        sound = load_sound(before_thunder(faint(name)))
        return normalise_passages(hear(sound, embedded_ear(), SoundConfig()))

    night, storm = passages(heard("night"))
    assert (night.effect, storm.effect) == ("night", "thunderstorm")
    assert np.median(night.track.strength) > 0.7
    assert not heard("hiss").strength[:10].any()


@pytest.mark.parametrize("name", ["night", "rain"])
def test_a_drawn_edit_shows_a_faint_opening_but_no_bolt_before_the_thunder(before_thunder, name):
    path = before_thunder(faint(name))
    assert skipped(path) == 0
    aligned = hear(load_sound(path), None, SoundConfig()).aligned
    storm, times = [find_trigger("thunderstorm")], aligned.times
    strength, _, struck = strength_and_onsets(aligned, times, storm, Recipe(), np.zeros(len(times)))
    opening = (times > 0.5) & (times < 2.5)
    assert strength[opening].min() > 0.3
    assert (times - struck)[times < 2.5].min() > 10
    assert (times - struck)[times > 2.9].min() < 0.3
