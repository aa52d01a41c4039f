import subprocess
import sys

import cv2
import numpy as np
import pytest
from numpy.testing import assert_allclose

from soundini.errors import ModelError
from soundini.hearing.changes import find_changes
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.tagger import TAGGER_FILE, Tagger, embedded_tagger
from soundini.media.sound import resample
from soundini.media.synthetic.sounds import bubbles, crackle, shower, surf, thunder
from soundini.media.synthetic.synthetic import SYNTHETIC


def hiss(samples):
    return np.random.default_rng(0).uniform(-0.5, 0.5, samples).astype(np.float32)


@pytest.mark.parametrize("samples", [0, 1, 300, 5000, 100_000])
def test_any_sound_has_probabilities_at_any_time(samples):
    listener = embedded_tagger()
    assert NO_EFFECT in listener.effects
    for waveform in (hiss(samples), np.zeros(samples)):
        shares = listener(waveform, np.array([-1.0, 0.0, 1.0, 60.0]))
        assert shares.shape == (4, len(listener.classes))
        assert_allclose(shares.sum(1), 1, atol=1e-5)
    assert listener(hiss(samples), np.empty(0)).shape == (0, len(listener.classes))


@pytest.mark.long
def test_a_change_of_class_is_heard_within_half_a_second():
    listener = embedded_tagger()
    sounds = [resample(make(5.0), listener.sample_rate).samples[0] for make in (crackle, bubbles)]
    times = np.arange(0.1, 10, 0.05)
    names = np.array(listener.effects)[listener(np.concatenate(sounds), times).argmax(1)]
    assert set(names[times < 4.5]) == {"fire"}
    assert set(names[times > 5.5]) == {"underwater"}


def likeliest_effects(waveform, times):
    listener = embedded_tagger()
    names = np.unique(listener.effects)
    shares = listener(waveform, times) @ (np.array(listener.effects)[:, None] == names)
    return names[shares.argmax(1)]


def test_a_sudden_change_is_heard_in_a_sound_that_is_shorter_than_a_window():
    sea, rain = (make(3).samples[0, :52_920] for make in (surf, shower))
    waveform = np.concatenate([sea / sea.std(), rain / rain.std()])
    heard = likeliest_effects(waveform / np.abs(waveform).max(), np.array([0, 1.0, 1.4, 9]))
    assert heard.tolist() == ["sea", "sea", "rain", "rain"]


def test_a_clap_in_a_short_rain_is_no_passage_of_its_own():
    rain, clap = 0.1 * shower(1.5).samples[0], thunder(2.5, hits=[0.0]).samples[0]
    waveform = np.concatenate([rain, clap])
    assert len(set(likeliest_effects(waveform, np.array([0, 2.0])))) == 1


def test_a_short_sound_stays_whole_if_one_of_its_parts_is_unclear():
    fire = crackle(1.2).samples[0]
    waveform = np.concatenate([fire, np.convolve(hiss(len(fire)), np.ones(16) / 16, "same")])
    assert len(find_changes(waveform)) == 3
    assert len(set(likeliest_effects(waveform, np.array([0, 2.0])))) == 1


def samples_of(sound):
    return resample(sound, Tagger.sample_rate).samples[0]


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
    rain[6 * Tagger.sample_rate :][: len(clap)] += clap
    heard = likeliest_effects(rain, times)
    assert set(heard[:16]) == {"thunderstorm"}
    assert set(heard[23:]) == {"rain"}


def test_a_long_sound_is_processed_in_parts_that_fit_together(monkeypatch):
    power = np.random.default_rng(0).random((96, 1096), np.float32)
    whole = embedded_tagger().tag(power).logits
    monkeypatch.setattr("soundini.hearing.tagger._CHUNK_COLUMNS", 256)
    assert_allclose(embedded_tagger().tag(power).logits, whole, atol=1e-3)


def test_the_weights_are_small():
    assert TAGGER_FILE.stat().st_size <= 5_000_000


def test_the_number_of_opencv_threads_changes_no_bit():
    before = cv2.getNumThreads()
    results = []
    try:
        for threads in (1, 2, 5):
            cv2.setNumThreads(threads)
            results.append(embedded_tagger()(hiss(200_000), np.arange(5.0)).tobytes())
    finally:
        cv2.setNumThreads(before)
    assert len(set(results)) == 1


@pytest.mark.parametrize("kept_bytes", [None, 0, 100, -100])
def test_a_missing_or_truncated_file_is_named_in_one_line(tmp_path, kept_bytes):
    path = tmp_path / TAGGER_FILE.name
    if kept_bytes is not None:
        path.write_bytes(TAGGER_FILE.read_bytes()[:kept_bytes])
    with pytest.raises(ModelError, match=path.name) as caught:
        Tagger(path)
    assert "\n" not in str(caught.value)


@pytest.mark.long
def test_hearing_and_parsing_load_without_torch_and_print_nothing():
    code = """
import sys
from soundini.hearing.tagger import embedded_tagger
from soundini.scene.parser import load_parser
embedded_tagger()
load_parser()
assert "torch" not in sys.modules
"""
    ended = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", "")
