import numpy as np
import pytest

from soundini.config.sound import SoundConfig
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import bubbles, crackle, shower, write_wav
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.track.hearing import hear


def test_the_same_seed_gives_the_same_fire():
    np.testing.assert_array_equal(crackle(1, seed=5).samples, crackle(1, seed=5).samples)
    assert np.abs(crackle(1, seed=5).samples - crackle(1, seed=6).samples).max() > 0.1


@pytest.mark.parametrize("rate", [8000, 44100])
def test_length_and_level(rate):
    sound = crackle(1.5, rate)
    assert sound.samples.shape == (1, round(1.5 * rate))
    assert sound.peak == pytest.approx(0.9, abs=1e-4)


def test_pops_are_louder_than_the_flames():
    samples = crackle(4.0).samples[0]
    assert np.abs(samples).max() > 8 * samples.std()


def test_wav_is_read_as_it_was_written(tmp_path):
    sound = crackle(0.5)
    write_wav(tmp_path / "a.wav", sound)
    read = load_sound(tmp_path / "a.wav")
    assert read.sample_rate == sound.sample_rate
    np.testing.assert_allclose(read.samples, sound.samples, atol=1e-4)
    assert [p.name for p in tmp_path.iterdir()] == ["a.wav"]


@pytest.mark.parametrize("make", [shower, bubbles])
def test_the_same_seed_gives_the_same_water_at_the_same_level(make):
    np.testing.assert_array_equal(make(0.6, seed=5).samples, make(0.6, seed=5).samples)
    assert np.abs(make(0.6, seed=5).samples - make(0.6, seed=6).samples).max() > 0.1
    assert make(0.6).samples.shape == (1, round(0.6 * 44100))
    assert make(0.6).peak == pytest.approx(0.9, abs=1e-4)


@pytest.mark.long
@pytest.mark.parametrize(
    ("make", "name"), [(crackle, "fire"), (shower, "rain"), (bubbles, "underwater")]
)
def test_the_ear_recognises_them(make, name):
    for seed in (0, 1):
        heard = hear(make(4.0, seed=seed), embedded_ear(), SoundConfig())
        assert heard.mean_chosen[name] > 0.5
