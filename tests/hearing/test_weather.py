"""Fire, water and weather are heard under a voice, beside a bang, and through a phone."""

from dataclasses import replace
from itertools import groupby

import numpy as np
import pytest
import torch
from numpy.testing import assert_allclose

from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import thunder
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.sound.hearing import voices
from soundini.sound.hearing.course import NATURE, course_logits
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.passages import _thunder_steps
from soundini.sound.hearing.spectra import RATE, band_magnitudes
from soundini.sound.hearing.table import Kinds
from soundini.sound.hearing.talk import without_words
from soundini.sound.track.hearing import hear
from soundini.sound.track.passages import passages
from soundini_lab.field import mixed, narrowed, normalised, with_automatic_gain, with_wind
from voices import voice


def steady(effect, seconds=6.0):
    samples = SYNTHETIC[effect](seconds).samples[0]
    return samples / samples.std()


def track_of(waveform):
    return hear(Sound(normalised(waveform)[None], RATE), embedded_ear(), SoundConfig())


def heard(waveform):
    return [name for name, _ in groupby(each.effect for each in passages(track_of(waveform)))]


@pytest.mark.parametrize(
    ("effect", "decibels", "during"),
    [
        ("rain", 6, slice(3 * RATE // 2, 4 * RATE)),
        ("fire", 18, slice(2 * RATE, 9 * RATE // 2)),
        ("night", 15, slice(2 * RATE, 9 * RATE // 2)),
        ("river", 15, slice(None)),
    ],
)
def test_a_sound_goes_on_under_a_near_voice(effect, decibels, during):
    waveform = steady(effect)
    waveform[during] = mixed(waveform[during], voice(6), decibels)
    assert heard(waveform) == [effect]


@pytest.mark.parametrize("effect", ["rain", "fire"])
def test_it_keeps_its_level_and_the_voice_is_not_taken_for_wind(effect):
    plain, spoken = steady(effect), steady(effect)
    spoken[2 * RATE : 4 * RATE] += 8 * voice(2)
    without, under = track_of(plain), track_of(spoken)
    assert np.abs(under.strength - without.strength).max() < 0.2
    assert not under.aligned.microphone_noise.suspected_over


def test_the_hiss_of_a_room_under_a_voice_is_no_rain():
    assert heard(mixed(voice(6), steady("rain"), -35)) == ["none"]


def test_talk_after_a_sound_has_ended_changes_nothing():
    assert heard(np.append(steady("rain", 3), 3 * voice(4))) == ["rain", "none"]


def test_words_are_taken_out_only_where_somebody_speaks():
    rain = steady("rain", 8)
    plain, spoken = band_magnitudes(rain), band_magnitudes(rain + 4 * voice(8))
    filled = without_words(spoken, np.arange(800) >= 100)
    np.testing.assert_array_equal(filled[:100], spoken[:100])
    before, after = (
        np.abs(np.log(x[100:].mean(0) / plain.mean(0))).max() for x in (spoken, filled)
    )
    assert after < before / 4


@torch.no_grad()
def test_numpy_takes_out_what_the_trained_network_does(monkeypatch, tmp_path):
    from soundini_lab.ear.voices import VoiceNetwork
    from soundini_lab.loop import write_tensors

    network, columns = VoiceNetwork(), band_magnitudes(steady("rain", 3) + voice(3))
    write_tensors(network.state_dict(), tmp_path / "voices.safetensors")
    monkeypatch.setattr(voices, "VOICES_FILE", tmp_path / "voices.safetensors")
    monkeypatch.setattr(voices, "_weights", voices._weights.__wrapped__)
    expected = network(torch.from_numpy(voices.voice_input(columns))[None])[0]
    assert_allclose(voices.voice_excess(columns), expected, atol=1e-3)


def test_noise_that_swells_is_surf_and_noise_that_ticks_is_rain():
    rng = np.random.default_rng(0)
    noise = np.convolve(rng.normal(size=8 * RATE), 0.85 ** np.arange(40), "same")
    swell = 1 + 0.8 * np.sin(np.linspace(0, 4 * np.pi, len(noise)))
    drops = rng.normal(0, 25, len(noise)) * (rng.random(len(noise)) < 40 / RATE)
    ticks = np.convolve(drops, rng.normal(size=60), "same") / 2
    even, swelling, ticking = (
        dict(zip(NATURE, course_logits(band_magnitudes(x)), strict=False))
        for x in (noise, noise * swell, noise + ticks)
    )
    for course, effect in ((swelling, "sea"), (ticking, "rain")):
        assert course[effect] - course["river"] > even[effect] - even["river"] + 1


@pytest.mark.parametrize("effect", ["rain", "river"])
def test_claps_make_a_storm_although_a_phone_turns_the_rain_down(effect):
    rng, waveform = np.random.default_rng(0), steady(effect, 9)
    clap = thunder(2.0, hits=[0.0]).samples[0]
    for second in (2, 6):
        waveform[second * RATE :][: len(clap)] += 3 * clap / clap.std()
    assert heard(narrowed(with_automatic_gain(waveform, rng), rng)) == ["thunderstorm"]


@pytest.mark.parametrize(
    ("bands", "treble", "is_clap"),
    [(5, 0.2, True), (2, 0.2, False), (5, 3, False)],
    ids=["clap", "wind", "wave"],
)
def test_without_an_even_calm_only_a_broad_rumble_that_ducks_the_treble_is_a_clap(
    bands, treble, is_clap
):
    ear, kinds = embedded_ear(), Kinds.of(embedded_ear().table)
    tags = ear.tag_waveform(steady("river", 9))
    spectra, scores = np.ones_like(tags.spectra), np.full_like(tags.scores, -20)
    spectra[:, :3] *= np.geomspace(0.3, 3, len(spectra))[:, None]  # the gain control recovers
    spectra[80:100, :bands] *= 30
    spectra[80:100, bands:] *= treble
    scores[:, [ear.classes.index("Stream"), ear.classes.index("Thunder")]] = 0, -3
    tags = replace(tags, spectra=spectra, scores=scores)
    assert any(_thunder_steps(tags, kinds, tags.span(0, len(spectra)))) == is_clap


@pytest.mark.long
def test_a_river_is_a_storm_only_around_its_clap():
    waveform, clap = steady("river", 30), thunder(2.0, hits=[0.0]).samples[0]
    rolls_in = np.linspace(0, 6, len(clap)).clip(max=1)
    waveform[3 * RATE :][: len(clap)] += 3 * rolls_in * clap / clap.std()
    assert heard(waveform) == ["thunderstorm", "river"]


@pytest.mark.parametrize("effect", ["sea", "river"])
def test_wind_on_the_microphone_makes_no_storm_of_other_waters(effect):
    assert heard(with_wind(steady(effect, 9), np.random.default_rng(1))) == [effect]


@pytest.mark.parametrize(("effect", "second"), [("river", 0.4), ("river", 7.2), ("sea", 4)])
def test_a_bang_is_heard_near_the_ends_and_in_the_surf(effect, second):
    waveform, bang = steady(effect, 8), SYNTHETIC["explosion"](3.0, hits=[0.0]).samples[0]
    beneath = waveform[round(second * RATE) :][: len(bang)]
    beneath += 4 * bang[: len(beneath)] / bang[: RATE // 2].std()
    found = passages(track_of(waveform))
    assert {each.effect for each in found} == {effect, "explosion"}
    assert [x.begin for x in found if x.effect == "explosion"] == [pytest.approx(second, abs=0.3)]


@pytest.mark.parametrize("effect", ["rain", "river", "sea"])
@pytest.mark.parametrize("gain", [0, 0.05])
def test_a_recording_that_is_cut_at_its_loudest_begins_with_no_bang(effect, gain):
    waveform, cut = steady(effect), RATE // 4
    waveform *= np.interp(np.arange(len(waveform)), (RATE, 2 * RATE), (3.5, 1))
    waveform[:cut] *= gain
    assert heard(waveform) == [effect]


def test_the_tail_of_a_bang_is_no_ambience():
    bang = SYNTHETIC["explosion"](6.0, hits=[0.3]).samples[0]
    assert not track_of(bang).also_heard.shares.any()
