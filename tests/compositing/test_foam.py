"""Foam around a leg in rippled water."""

import numpy as np

from soundini.rendering.compositing.foam import add_foam


def test_foam_lies_at_the_waterline_and_not_below_an_arm_or_in_open_water():
    water = np.random.default_rng(0).normal(0.4, 0.03, (200, 300, 3)).astype(np.float32)
    front = np.zeros((200, 300), np.float32)
    front[20:150, 60:75] = front[40:50, 75:150] = 1
    alpha = 1 - front
    alpha[135:] = 1
    foamy, cover = add_foam(water.copy(), alpha, front, 200, 1)
    lighter = foamy - water
    assert lighter[133:139, 52:60].mean() > 0.1
    assert lighter[50:60, 90:150].max() <= 0
    np.testing.assert_allclose(lighter[:, 200:], 0, atol=1e-6)
    assert not cover[20:115, 60:75].any()
