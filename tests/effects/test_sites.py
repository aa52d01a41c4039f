"""Places that are chosen once for a shot."""

import numpy as np
import pytest

from soundini.effects.fire import fire
from soundini.effects.fire.fuel import FireSite
from soundini.kit.layout import Shot, View
from soundini.scene.parts import PARTS

SIZE = HEIGHT, WIDTH = 108, 192


def view(camera=(0.0, 0.0), **places):
    """Return a grey frame with ground from the middle down, and other parts at their places."""
    parts = np.full(SIZE, PARTS.index("sky"))
    parts[HEIGHT // 2 :] = PARTS.index("ground")
    for name, place in places.items():
        parts[place] = PARTS.index(name)
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    return View(np.full((*SIZE, 3), 0.5, np.float32), shares, camera)


def chosen(views):
    return {key: value for key, value in fire.sites_in(Shot(views))[0].items() if key != "farthest"}


def sites(views):
    return [FireSite(**site) for site in chosen(views)["ground"]]


def test_one_fire_burns_as_long_as_it_is_in_sight():
    (site,) = sites([view((-right, 0.0)) for right in (0.0, 0.05, 0.1)])
    assert 0.5 < site.row < 1
    assert 0 < site.left < site.right < WIDTH / HEIGHT + 0.1


def test_another_fire_burns_where_the_camera_leaves_the_first():
    assert len(sites([view(), view((-3.0, 0.0))])) == 2


def test_a_hedge_burns_rather_than_a_street_and_a_car_rather_than_a_hedge():
    hedge = np.s_[50:70, 100:160]
    (site,) = sites([view(plants=hedge)])
    assert 50 < HEIGHT * site.row < 74
    assert 90 < HEIGHT * site.left < HEIGHT * site.right < 170
    assert chosen([view(plants=hedge, vehicle=np.s_[60:80, 20:60])])["vehicle"]


def test_a_fire_keeps_away_from_people():
    (site,) = sites([view(person=np.s_[30:88, 70:192])])
    assert HEIGHT * site.right < 75


def test_a_fire_drifts_on_water_if_there_is_no_land():
    (site,) = sites([view((right, 0.02), water=np.s_[54:]) for right in (0, 0.1)])
    assert 0.5 < site.row < 1


def test_a_bank_burns_rather_than_water():
    (site,) = sites([view(water=np.s_[54:, :110])])
    assert HEIGHT * site.left > 105


def test_a_vehicle_burns_if_the_camera_follows_it():
    here, there = (view(vehicle=np.s_[60:80, left : left + 40]) for left in (20, 120))
    assert chosen([here, here, here])["vehicle"] == pytest.approx((0.65, 0.37), abs=0.02)
    assert chosen([here, there])["vehicle"] is None


@pytest.mark.parametrize("part", ["person", "building"])
def test_fires_burn_behind_whoever_fills_the_frame(part):
    assert chosen([view(**{part: np.s_[:]})]) == {"vehicle": None, "ground": []}


def test_maps_average_what_several_frames_show_of_a_place():
    low = Shot([view(), view((-0.5, 0.0), building=np.s_[54:])]).layout.low
    assert low.at(0.9, np.array([0.2, 1.0, 2.0])) == pytest.approx([1, 0.5, 0], abs=0.01)


def test_no_fire_hangs_in_the_trees_behind_a_portrait():
    assert chosen([view(plants=np.s_[:], person=np.s_[10:, 60:130])]) == {
        "vehicle": None,
        "ground": [],
    }


def test_no_fire_hangs_in_the_trees_behind_a_portrait_that_shows_ground():
    park = view(plants=np.s_[:80], person=np.s_[10:, 60:130])
    assert not sites([park])  # it rises behind the figure instead


@pytest.mark.parametrize("kind", ["person", "animal"])
@pytest.mark.parametrize("left", [30, 60])
def test_a_fire_takes_free_ground_rather_than_covering_legs(kind, left):
    (site,) = sites([view(other=np.s_[54:, :90], **{kind: np.s_[20:68, left : left + 14]})])
    assert HEIGHT * site.left > left + 14 or HEIGHT * site.right < left


def test_fires_at_the_edge_of_the_frame_are_not_stacked():
    assert len(sites([view(plants=np.s_[20:, :28], water=np.s_[54:, 28:])] * 4)) == 1
