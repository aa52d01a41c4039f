"""Figures stand on a new ground."""

import numpy as np
import pytest

from soundini.rendering.compositing.standing import (
    StandingFigure,
    carried,
    dry_alpha,
    reflections_of,
    shadows_of,
)
from soundini.scene.figures import Figure

SIZE = 200, 160
DEEP = np.full(SIZE, 0.15, np.float32)


def stander(*boxes, foot):
    alpha = np.zeros(SIZE, np.float32)
    for box in boxes:
        alpha[box] = 1
    return [StandingFigure.of(Figure(1, alpha, foot / SIZE[0]), SIZE)]


def test_both_feet_of_a_stride_wade_and_a_raised_hand_does_not():
    body, near, far = np.s_[20:80, 50:110], np.s_[80:120, 50:60], np.s_[80:110, 100:110]
    dry = dry_alpha(stander(body, near, far, np.s_[40:50, 110:150], foot=120), DEEP)
    assert dry[112:, 50:60].max() == dry[104:, 100:110].max() == 0
    assert dry[body].min() == dry[40:50, 110:150].min() == 1


def test_a_jump_leaves_the_water_and_its_shadow_stays_on_the_ground():
    figure = np.s_[20:100, 70:90]
    stands, jumps = (stander(figure, foot=foot) for foot in (100, 140))
    assert dry_alpha(stands, DEEP)[92:].max() == 0
    assert dry_alpha(jumps, DEEP)[figure].min() == 1
    assert shadows_of(stands, 0, SIZE)[101:104, 70:90].min() > 0.3
    assert shadows_of(jumps, 0, SIZE)[:130].max() < 0.01
    assert shadows_of(jumps, 0, SIZE)[140:].max() > 0.3


def test_a_trailing_foot_leaves_the_water_with_the_jump():
    body, near, far = np.s_[20:80, 20:140], np.s_[80:120, 20:30], np.s_[80:120, 130:140]
    (jumps,) = stander(body, near, far, foot=140)
    assert jumps.ground == pytest.approx(140 - 20)  # in rows from the figure's top


@pytest.mark.parametrize(
    ("number", "box", "foot"),
    [
        pytest.param(0, np.s_[80:95, 94:102], 0.7, id="a kept hoof"),
        pytest.param(0, np.s_[130:170, 80:88], 0.85, id="a post in front"),
        pytest.param(0, np.s_[80:95, 140:148], 0.475, id="a stone apart"),
        pytest.param(0, np.s_[20:100, 85:125], 0.5, id="a hut behind"),
        pytest.param(-2, np.s_[80:95, 94:102], 0.475, id="a far companion"),
    ],
)
def test_only_a_loose_piece_beside_a_figure_hangs_above_its_ground(number, box, foot):
    body, piece = np.zeros((2, *SIZE), np.float32)
    body[20:140, 50:90] = piece[box] = 1
    figures = Figure(-1, body, 0.7), Figure(number, piece, box[0].stop / SIZE[0])
    assert [carried(each, figures).foot for each in figures] == pytest.approx([0.7, foot])


def test_a_body_that_the_frame_cuts_off_does_not_wade():
    figure = np.s_[40:, 40:120]
    assert dry_alpha(stander(figure, foot=200), DEEP)[figure].min() == 1


def test_water_shows_the_legs_nearest_and_fades_the_head():
    picture = np.zeros((*SIZE, 3), np.float32)
    picture[:60, :, 0] = picture[60:, :, 2] = 1
    standing = stander(np.s_[20:100, 70:90], foot=100)
    image, alpha = reflections_of(standing, picture, 0, np.zeros(SIZE, np.float32))
    assert image[110, 80] == pytest.approx((0, 0, 1), abs=0.01)
    assert image[160, 80] == pytest.approx((1, 0, 0), abs=0.01)
    assert alpha[110, 80] > 2 * alpha[160, 80] > 0
    assert alpha[:98].max() == alpha[:, :60].max() == 0
