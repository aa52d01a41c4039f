"""The bare ground of a storm and a blaze."""

import numpy as np

import media_factory as make
from soundini.rendering.compositing.floor import Floor

SIZE = 90, 160
PLANE = np.diag([1 / 80, 1 / 80, 1])


def test_its_stone_and_its_hollows_move_with_the_plane():
    floor = Floor(np.float32(make.texture(64, 64, 0)) / 255)
    panned = PLANE @ np.array([(1, 0, 12), (0, 1, 0), (0, 0, 1)])
    for here, there in zip(
        floor.as_bare_ground(PLANE, SIZE), floor.as_bare_ground(panned, SIZE), strict=True
    ):
        assert np.abs(here[:, 12:] - there[:, :-12]).mean() < 0.05 * here.std()


def test_about_half_of_it_is_hollow():
    _, heights = Floor(np.full((64, 64, 3), 0.5, np.float32)).as_bare_ground(PLANE, SIZE)
    assert 0.3 < (heights < 0).mean() < 0.7
