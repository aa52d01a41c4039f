"""What a stretch of sound is told apart by that its spectrum does not show; how well, tests/demo/test_sounds.py says."""

import numpy as np
import pytest

from soundini.models.joint.pooling import TEXTURE_BANDS, TEXTURE_FEATURES, sound_texture


def noise(columns=400, number=0):
    """Exponential power, as that of a band of white noise."""
    return np.random.default_rng(number).exponential(size=(TEXTURE_BANDS, columns))


def test_texture_does_not_depend_on_the_level():
    np.testing.assert_allclose(
        sound_texture(noise()), sound_texture(1e-3 * noise()), atol=1e-3, rtol=1e-3
    )


@pytest.mark.parametrize("columns", [1, 8, 40])
def test_short_and_silent_stretches_have_a_texture_too(columns):
    for bands in (noise(columns), np.zeros((TEXTURE_BANDS, columns))):
        texture = sound_texture(bands)
        assert texture.shape == (TEXTURE_FEATURES,)
        assert np.isfinite(texture).all()


def test_several_sounds_are_summed_up_at_once():
    both = np.stack([noise(), noise(number=1)])
    np.testing.assert_allclose(sound_texture(both)[1], sound_texture(both[1]))
