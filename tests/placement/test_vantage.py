"""The camera of a world: its horizon, and the ground that stays under the subject's feet."""

from types import SimpleNamespace

import numpy as np
import pytest

from soundini.rendering.placement.vantage import Stance, Vantage

COUNT = 40


class Shot(SimpleNamespace):
    def __len__(self):
        return COUNT


def stance(top=0.3, feet=0.8):
    return Stance(*(np.broadcast_to(x, COUNT) for x in (top, feet, 0.7)))


def vantage(pan, ground, standing=None):
    shot = Shot(aspect=16 / 9, moved=np.outer(range(COUNT), pan))
    return Vantage.of(shot, 0.45, standing or stance(), lambda *_: (*ground, 0))


def carried(vantage, frame, point):
    x, y, depth = np.linalg.solve(vantage.plane(frame + 1), vantage.plane(frame) @ [*point, 1])
    return np.array([x, y]) / depth - point


@pytest.mark.parametrize(
    ("pan", "ground"),
    [
        pytest.param((0.05, 0), (0.05, 0), id="fast pan"),
        pytest.param((0.01, 0), (0.04, 0), id="travelling"),
        pytest.param((0, 0), (0, 0.02), id="driving"),
        pytest.param((-0.01, 0.01), (-0.01, 0.01), id="tilt"),
    ],
)
def test_the_ground_under_a_foot_moves_as_the_filmed_one_did(pan, ground):
    moves = [carried(vantage(pan, ground), n, (0.7, 0.8)) for n in range(COUNT - 1)]
    np.testing.assert_allclose(moves, np.broadcast_to(ground, (COUNT - 1, 2)), atol=1e-6)


def test_a_shake_moves_the_far_land_with_the_ground_and_a_long_pan_leaves_it_in_view():
    shaken, panned = vantage((0.001, 0), (0.001, 0)), vantage((0.1, 0), (0.1, 0))
    assert np.diff(shaken.turns) == pytest.approx(0.001, rel=0.01)
    assert np.abs(panned.turns).max() < 16 / 9 / 2


def test_the_horizon_stays_above_somebody_who_walks_away():
    feet = np.linspace(0.9, 0.35, COUNT)
    assert (vantage((0, 0), (0, 0), stance(feet - 0.2, feet)).horizons < feet).all()


@pytest.mark.parametrize(
    ("part", "filmed", "wanted"),
    [("ground", None, 0.5), ("ground", 0.4, 0.4), ("ground", 0.78, 0.6), ("sky", 0.4, 0.65)],
    ids=["by the subject", "by the shot", "a wall right behind", "room for a sky"],
)
def test_the_horizon_comes_from_the_shot_or_from_the_subject(part, filmed, wanted):
    assert stance().horizon(part, filmed) == pytest.approx(wanted)


def test_the_feet_of_a_car_that_drives_off_do_not_lag_at_the_end_of_the_shot():
    feet = np.linspace(0.9, 0.3, COUNT)
    steadied = Stance.of([(row - 0.2, row, 0.5) for row in feet], Shot(), None)
    np.testing.assert_allclose(steadied.feet, feet)
