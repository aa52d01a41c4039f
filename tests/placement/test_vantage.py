"""The camera of a world: its horizon, and the ground that stays under the subject's feet."""

from types import SimpleNamespace

import numpy as np
import pytest

from soundini.rendering.placement.vantage import Stance, Vantage

COUNT = 40


class Shot(SimpleNamespace):
    def __len__(self):
        return COUNT


def shot_of(pan=(0, 0)):
    return Shot(aspect=16 / 9, moved=np.outer(range(COUNT), pan))


def stance():
    return Stance.of([[(0.3, 0.8, 0.7)]] * COUNT, shot_of(), None)


def vantage(pan, ground):
    return Vantage.of(shot_of(pan), 0.45, stance(), lambda *_: (*ground, 0))


def horizons(casts, pan=(0, 0), part="ground"):
    standing = Stance.of(casts, shot := shot_of(pan), None)
    return Vantage.of(shot, standing.horizon(part, None), standing, lambda *_: (0, 0, 0)).horizons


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


@pytest.mark.parametrize("part", ["ground", "sky"])
def test_the_horizon_stands_still_well_above_somebody_who_walks_away(part):
    feet = np.linspace(0.9, 0.35, COUNT)
    rows = horizons([[(row - 0.2, row, 0.5)] for row in feet], part=part)
    assert np.ptp(rows) == 0
    assert (feet - rows).min() > 0.09


@pytest.mark.parametrize("tilt", [0, 0.005])
def test_the_horizon_is_above_a_far_member_who_enters_late(tilt):
    lead, far = (0.3, 0.9, 0.5), (0.3, 0.45, 1.2)
    rows = horizons([[lead, None]] * 25 + [[None, far]] * (COUNT - 25), (0, tilt))
    assert 0.3 < rows[25:].max() < 0.36


@pytest.mark.parametrize(
    ("part", "filmed", "wanted"),
    [("ground", None, 0.5), ("ground", 0.4, 0.4), ("ground", 0.78, 0.6), ("sky", 0.4, 0.65)],
    ids=["by the subject", "by the shot", "a wall right behind", "room for a sky"],
)
def test_the_horizon_comes_from_the_shot_or_from_the_subject(part, filmed, wanted):
    assert stance().horizon(part, filmed) == pytest.approx(wanted)


def test_the_feet_of_a_car_that_drives_off_do_not_lag_at_the_end_of_the_shot():
    feet = np.linspace(0.9, 0.3, COUNT)
    steadied = Stance.of([[(row - 0.2, row, 0.5)] for row in feet], shot_of(), None)
    np.testing.assert_allclose(steadied.feet, feet)
