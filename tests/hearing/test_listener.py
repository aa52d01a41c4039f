import subprocess
import sys
import tracemalloc
from itertools import groupby

import cv2
import numpy as np
import pytest
from numpy.testing import assert_allclose

from soundini.config.sound import SoundConfig
from soundini.errors import ModelError
from soundini.media.sound import Sound, resample
from soundini.media.synthetic.sounds import bubbles, crackle, shower, surf, thunder
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.sound.hearing.ear import EAR_FILE, Ear, embedded_ear
from soundini.sound.hearing.events import _bursts
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.spectra import RATE
from soundini.sound.hearing.windows import Windows
from soundini.sound.track.hearing import hear


def hiss(samples):
    return np.random.default_rng(0).uniform(-0.5, 0.5, samples).astype(np.float32)


@pytest.mark.parametrize("samples", [0, 1, 300, 5000, 100_000])
def test_any_sound_has_probabilities_at_any_time(samples):
    listener = embedded_ear()
    assert NO_EFFECT in listener.effects
    for waveform in (hiss(samples), np.zeros(samples)):
        shares = listener(waveform, np.array([-1.0, 0.0, 1.0, 60.0]))
        assert shares.shape == (4, len(listener.classes))
        assert_allclose(shares.sum(1), 1, atol=1e-5)
    assert listener(hiss(samples), np.empty(0)).shape == (0, len(listener.classes))


@pytest.mark.long
def test_a_change_of_class_is_heard_within_half_a_second():
    listener = embedded_ear()
    sounds = [resample(make(5.0), listener.sample_rate).samples[0] for make in (crackle, bubbles)]
    times = np.arange(0.1, 10, 0.05)
    names = np.array(listener.effects)[listener(np.concatenate(sounds), times).argmax(1)]
    assert set(names[times < 4.5]) == {"fire"}
    assert set(names[times > 5.5]) == {"underwater"}


def likeliest_effects(waveform, times):
    listener = embedded_ear()
    names = np.unique(listener.effects)
    shares = listener(waveform, times) @ (np.array(listener.effects)[:, None] == names)
    return names[shares.argmax(1)]


def test_a_change_is_heard_between_two_short_sounds():
    sea, rain = (make(3).samples[0, :52_920] for make in (surf, shower))
    waveform = np.concatenate([sea / sea.std(), rain / rain.std()])
    heard = likeliest_effects(waveform / np.abs(waveform).max(), np.array([0, 1.0, 1.4, 9]))
    assert heard.tolist() == ["sea", "sea", "rain", "rain"]


def test_a_clap_in_a_short_rain_is_no_passage_of_its_own():
    rain, clap = 0.1 * shower(1.5).samples[0], thunder(2.5, hits=[0.0]).samples[0]
    waveform = np.concatenate([rain, clap])
    assert len(set(likeliest_effects(waveform, np.array([0, 2.0])))) == 1


def part(effect, seconds):
    samples = SYNTHETIC[effect](max(3.0, seconds)).samples[0, : round(seconds * RATE)]
    return 0.02 * samples / samples.std()


def passages_of(waveform):
    heard = likeliest_effects(waveform, np.arange(0, len(waveform) / RATE, 0.25))
    return [name for name, _ in groupby(heard)]


def test_a_short_passage_is_found_in_a_long_sound():
    rain = part("rain", 4)
    assert passages_of(np.concatenate([rain, part("fire", 1), rain])) == ["rain", "fire", "rain"]


@pytest.mark.parametrize("noise", [0, 1e-3])
def test_a_pause_and_a_tail_are_no_new_sound(noise):
    fire = part("fire", 2)
    waveform = np.concatenate([fire, 0 * fire, fire, fire * np.geomspace(1, 1e-3, len(fire))])
    assert passages_of(waveform + noise * hiss(len(waveform))) == ["fire"]


def test_the_middle_of_a_crossfade_is_no_new_sound():
    turned = np.linspace(-2.5, 3.5, 6 * RATE).clip(0, 1)
    waveform = part("rain", 6) * np.sqrt(1 - turned) + part("underwater", 6) * np.sqrt(turned)
    assert passages_of(waveform) == ["rain", "underwater"]


def test_a_chirp_before_a_bang_is_not_taken_for_its_beginning(monkeypatch):
    spectra = np.ones((160, 20))
    spectra[50:57, 10], spectra[60:72] = 150, 200
    monkeypatch.setattr("soundini.sound.hearing.events._thunders", lambda *_: False)
    ((first, _),) = _bursts(Windows(*[np.zeros(1)] * 5, spectra, np.ones((800, 80))), None)
    assert first == pytest.approx(60, abs=2)


def test_a_bang_over_an_ambience_is_heard_and_drawn_as_both():
    waveform = part("night", 7)
    waveform[3 * RATE : 5 * RATE] += 2 * part("explosion", 2)
    assert passages_of(waveform) == ["night", "explosion", "night"]
    track = hear(Sound(waveform[None], RATE), embedded_ear(), SoundConfig())
    bang = track.at(np.flatnonzero(track.also_heard.shares.any(1)).tolist())
    assert next(iter(bang.also_heard.mean)) == "Cricket"
    assert [n for n, share in bang.mean_chosen.items() if share > 0.3] == ["explosion", "night"]


def test_thunder_that_rolls_on_over_a_night_is_heard():
    waveform, roll = part("night", 8), part("thunderstorm", 4)
    waveform[3 * RATE :] += 4 * np.resize(roll[np.abs(roll).argmax() :][:RATE], 5 * RATE)
    assert passages_of(waveform)[:2] == ["night", "thunderstorm"]


@pytest.mark.parametrize("effect", ["thunderstorm", "explosion", "fireworks"])
def test_only_thunder_is_heard_over_crickets_that_have_just_ended(effect):
    bang = SYNTHETIC[effect](3.0, hits=[0.0]).samples[0]
    waveform = np.concatenate([part("night", 3), np.zeros(RATE // 10), 0.1 * bang / bang.std()])
    assert passages_of(waveform)[:2] == ["night", effect]
    beneath = embedded_ear().also_heard(waveform, np.array([3.5]))
    assert beneath.any() == (effect == "thunderstorm")


@pytest.mark.long
def test_a_long_sound_needs_hardly_more_memory_than_a_short_one():
    peaks, ear = [], Ear()
    for waveform in (hiss(25 * RATE), hiss(100 * RATE)):
        tracemalloc.start()
        ear(waveform, np.zeros(1))
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < 1.15 * peaks[0]


def samples_of(sound):
    return resample(sound, Ear.sample_rate).samples[0]


@pytest.mark.long
@pytest.mark.parametrize("effect", SYNTHETIC)
def test_the_synthetic_sound_of_an_effect_is_heard_as_that(effect):
    heard = likeliest_effects(samples_of(SYNTHETIC[effect](4.0)), np.array([2.0]))
    assert heard == [{"snow_wind": "gust"}.get(effect, effect)]


@pytest.mark.long
def test_rain_is_a_thunderstorm_around_a_clap_and_rain_far_from_it():
    rain, clap = samples_of(shower(32.0)) / 3, samples_of(thunder(3.0))
    times = np.arange(0.0, 32.0)
    assert set(likeliest_effects(rain, times)) == {"rain"}
    rain[6 * Ear.sample_rate :][: len(clap)] += clap
    heard = likeliest_effects(rain, times)
    assert set(heard[:16]) == {"thunderstorm"}
    assert set(heard[23:]) == {"rain"}


def test_a_long_sound_is_processed_in_parts_that_fit_together(monkeypatch):
    whole = embedded_ear().tag_waveform(hiss(200_000))
    monkeypatch.setattr("soundini.sound.hearing.ear._CHUNK_COLUMNS", 100)
    for name, rows in vars(embedded_ear().tag_waveform(hiss(200_000))).items():
        assert_allclose(rows, getattr(whole, name), rtol=1e-4, atol=1e-3)


def test_the_weights_are_small():
    assert EAR_FILE.stat().st_size <= 8_000_000


def test_the_number_of_opencv_threads_changes_no_bit():
    before = cv2.getNumThreads()
    results = []
    try:
        for threads in (1, 2, 5):
            cv2.setNumThreads(threads)
            results.append(Ear()(hiss(200_000), np.arange(5.0)).tobytes())
    finally:
        cv2.setNumThreads(before)
    assert len(set(results)) == 1


@pytest.mark.parametrize("kept_bytes", [None, 0, 100, -100])
def test_a_missing_or_truncated_file_is_named_in_one_line(tmp_path, kept_bytes):
    path = tmp_path / EAR_FILE.name
    if kept_bytes is not None:
        path.write_bytes(EAR_FILE.read_bytes()[:kept_bytes])
    with pytest.raises(ModelError, match=path.name) as caught:
        Ear(path)
    assert "\n" not in str(caught.value)


@pytest.mark.long
def test_hearing_and_parsing_load_without_torch_and_print_nothing():
    code = """
import sys
from soundini.sound.hearing.events import _bursts
from soundini.sound.hearing.windows import Windows
from soundini.sound.hearing.ear import embedded_ear
from soundini.scene.parser import load_parser
embedded_ear()
load_parser()
assert "torch" not in sys.modules
"""
    ended = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", "")
