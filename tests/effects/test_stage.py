"""Places that are chosen once for a shot."""

import numpy as np
import pytest

from soundini.effects.stage import View, choose_stage
from soundini.parsing.layers import PARTS

SIZE = HEIGHT, WIDTH = 108, 192


def view(camera=(0.0, 0.0), **places):
    """Return a grey frame with ground from the middle down, and other parts at their places."""
    parts = np.full(SIZE, PARTS.index("sky"))
    parts[HEIGHT // 2 :] = PARTS.index("ground")
    for name, place in places.items():
        parts[place] = PARTS.index(name)
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    return View(np.full((*SIZE, 3), 0.5, np.float32), shares, camera)


def test_one_fire_burns_as_long_as_it_is_in_sight():
    (hearth,) = choose_stage([view((-right, 0.0)) for right in (0.0, 0.05, 0.1)]).hearths
    assert 0.5 < hearth.row < 1
    assert 0 < hearth.left < hearth.right < WIDTH / HEIGHT + 0.1


def test_another_fire_burns_where_the_camera_leaves_the_first():
    first, second = choose_stage([view(), view((-3.0, 0.0))]).hearths
    assert {first.view, second.view} == {0, 1}


def test_a_hedge_burns_rather_than_a_street_and_a_car_rather_than_a_hedge():
    hedge = np.s_[50:70, 100:160]
    (hearth,) = choose_stage([view(plants=hedge)]).hearths
    assert 50 < HEIGHT * hearth.row < 74
    assert 90 < HEIGHT * hearth.left < HEIGHT * hearth.right < 170
    assert choose_stage([view(plants=hedge, vehicle=np.s_[60:80, 20:60])]).vehicle


def test_a_fire_keeps_away_from_people():
    (hearth,) = choose_stage([view(person=np.s_[30:100, 70:192])]).hearths
    assert HEIGHT * hearth.right < 75


def test_on_water_a_fire_has_wood_that_drifts():
    (hearth,) = choose_stage([view((right, 0.02), water=np.s_[54:]) for right in (0, 0.1)]).hearths
    assert hearth.bare
    assert 0.5 < hearth.row < 1


def test_a_bank_burns_rather_than_water():
    (hearth,) = choose_stage([view(water=np.s_[54:, :110])]).hearths
    assert HEIGHT * hearth.left > 105


def test_a_fire_on_a_street_needs_wood():
    hedge = np.s_[50:70, 100:160]
    assert [choose_stage([seen]).hearths[0].bare for seen in (view(), view(plants=hedge))] == [1, 0]


def test_a_vehicle_burns_if_the_camera_follows_it():
    here, there = (view(vehicle=np.s_[60:80, left : left + 40]) for left in (20, 120))
    assert choose_stage([here, here, here]).vehicle == pytest.approx((0.65, 0.37), abs=0.02)
    assert choose_stage([here, there]).vehicle is None


@pytest.mark.parametrize("part", ["person", "building"])
def test_fires_burn_behind_whoever_fills_the_frame(part):
    assert choose_stage([view(**{part: np.s_[:]})]).behind


def test_maps_average_what_several_frames_show_of_a_place():
    low = choose_stage([view(), view((-0.5, 0.0), building=np.s_[54:])]).low
    assert low.at(0.9, np.array([0.2, 1.0, 2.0])) == pytest.approx([1, 0.5, 0], abs=0.01)


def test_no_fire_hangs_in_the_trees_behind_a_portrait():
    assert choose_stage([view(plants=np.s_[:], person=np.s_[10:, 60:130])]).behind
