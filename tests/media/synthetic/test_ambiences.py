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
