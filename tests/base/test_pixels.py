import numpy as np
import pytest

from soundini.base.pixels import patches
from soundini.base.resize import Pyramid, shrink


def test_patches_hold_each_pixel_above_the_value_once_and_little_else():
    field = np.full((540, 960), 0.1, np.float32)
    field[30:400, 100:180] = field[-1, -1] = 0.2
    visits = np.zeros(field.shape, int)
    for box in patches(field, 0.15):
        visits[box] += 1
    assert np.array_equal(visits, field > 0.15)


@pytest.mark.parametrize("size", [(160, 90), (40, 22), (7, 100), (1, 1), (400, 300)])
def test_a_pyramid_shrinks_as_shrink_does(size):
    image = np.random.default_rng(0).random((181, 323, 3), np.float32)
    assert np.array_equal(Pyramid(image).shrunk(size), shrink(image, size))
