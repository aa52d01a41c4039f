"""Soft dots, of which sparks and floating bits are made."""

import numpy as np
import pytest

from soundini import kit


def dots(size, *args):
    field = np.zeros(size, np.float32)
    kit.dots(field, *args)
    return field


@pytest.mark.parametrize("radius", [0.3, 1.0, 5.0])
def test_a_dot_moves_between_pixels_without_flickering(radius):
    columns = np.linspace(20, 21, 7)
    fields = [dots((40, 50), np.array([[19.0, at]]), np.array([0.5]), radius) for at in columns]
    light = [field.sum() for field in fields]
    middles = [np.average(np.arange(50), weights=field.sum(0)) for field in fields]
    assert light == pytest.approx([light[0]] * 7, rel=1e-4)
    assert middles == pytest.approx(columns, abs=0.1)


def test_dots_are_cut_off_at_the_border():
    places = np.array([[10.0, -0.5], [-30.0, 5.0], [10.0, 500.0]])
    field = dots((20, 30), places, np.ones(3), 1.0)
    assert field[10, 0] > 0.3
    assert not field[:, 5:].any()
    assert not field[:5].any()
