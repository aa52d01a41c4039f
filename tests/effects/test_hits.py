"""What is particular to gust, impact, shatter, quake and sparks."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.effects.sparks import throw_sparks
from soundini.kit import Moment
from soundini.kit.layout import Shot, View
from soundini.kit.sites import place_at_motion, place_beside_people
from soundini.kit.testing import sample_scene
from soundini.scene.layers import Layers

STREET = sample_scene()
ROOM = sample_scene("room")
PERSON = np.s_[90:160, 160:180]
ROAD = np.s_[130:]
SKY = np.s_[:25]


def drawn(name, scene=STREET, moment=None, **settings):
    effect = builtin_effects()[name]
    return effect(
        replace(scene, settings=effect.settings(**settings), moment=moment or scene.moment)
    )


def change(name, scene=STREET, moment=None, **settings):
    return np.abs(drawn(name, scene, moment, **settings) - scene.picture).max(-1)


@pytest.mark.parametrize("name", ["impact", "shatter", "quake"])
def test_the_camera_moves_but_not_under_a_mask(name):
    assert builtin_effects()[name].moves_picture
    hit = Moment(1.0, age=0.05)
    matte = np.ones(STREET.size, np.float32)
    matte[:, :60] = 0
    for scene, still in ((STREET, False), (replace(STREET, matte=matte), True)):
        pictures = (drawn(name, scene, hit, shake=shake) for shake in (0, 1))
        assert np.array_equal(*pictures) == still


@pytest.mark.parametrize("name", ["impact", "shatter"])
def test_a_hit_outlasts_its_sound_and_is_gone_before_it_is_cut_off(name):
    lasting = drawn(name, moment=Moment(1.0, age=0.3))
    faded = drawn(name, replace(STREET, amount=0.25), Moment(1.0, age=0.3, decay=0.25))
    assert np.array_equal(lasting, faded)
    assert change(name, moment=Moment(1.0, age=2.4)).mean() < 0.002


def test_a_soft_hit_cracks_less_of_the_pane_and_cracks_can_stay():
    late = Moment(1.0, age=5.0)
    soft, hard = (
        change("shatter", replace(STREET, amount=each), late, fall=False) for each in (0.15, 1)
    )
    assert 0 < (soft > 0.05).mean() < 0.4 * (hard > 0.05).mean()


def test_a_hit_lands_where_the_picture_moves_and_glass_breaks_beside_people():
    views = []
    for number in range(3):
        picture = sample_scene("lake").picture.copy()
        picture[120:150, 250 + 30 * number : 280 + 30 * number] = 1
        views.append(View(picture, sample_scene("lake").layers.shares, frame=8 * number))
    assert 216 * np.array(place_at_motion(Shot(views, 17))[8]) == pytest.approx((135, 295), abs=15)
    _, column = place_beside_people(Shot([View(ROOM.picture, ROOM.layers.shares)]))[0]
    assert not 140 < 216 * column < 260


def test_the_ground_cracks_and_in_a_room_the_walls():
    street, room = (change("quake", scene, shake=0, dust=0) for scene in (STREET, ROOM))
    assert street[ROAD].max() > 0.25
    assert max(street[SKY].max(), street[PERSON].max()) < 0.01
    assert room.max() > 0.08
    assert room[60:, 160:240].max() < 0.01


@pytest.mark.parametrize("seed", range(4))
def test_the_wall_cracks_on_both_sides_of_a_portrait(seed):
    picture = np.full_like(ROOM.picture, 0.7)
    picture[40:, 140:260] = 0.3
    room = replace(ROOM, picture=picture, layers=Layers(ROOM.layers.shares, picture), seed=seed)
    broken = drawn("quake", room, shake=0, dust=0)
    cracks = broken[..., 0] < 0.5
    assert 0.01 < cracks[:, :140].mean() < 0.3
    assert 0.01 < cracks[:, 260:].mean() < 0.3


def test_a_broken_wall_stays_with_the_scene():
    still, panned = (
        change("quake", ROOM, Moment(1.0, camera=(right, 0.0)), shake=0, dust=0)
        for right in (0.0, 20.0)
    )
    assert np.corrcoef(still[:, 275:345].ravel(), panned[:, 295:365].ravel())[0, 1] > 0.9


def test_dust_and_rubble_fill_a_room_and_spare_the_face():
    dust = change("quake", ROOM, shake=0, cracks=0)
    assert dust[:, 280:].mean() > 0.04
    assert dust[60:140, 160:240].mean() < 0.015


def test_sparks_bounce_only_where_there_is_ground():
    def rising(scene):
        trails, _, _ = throw_sparks(scene, np.array([0, 384 + 0j]), 500)
        rows = np.imag(trails)
        return np.count_nonzero((rows[:, -1] < rows[:, -2]) & (rows[:, -1] > 90))

    assert rising(STREET) > 50
    assert rising(ROOM) == 0


def test_arcs_follow_outlines():
    arcs = np.abs(drawn("sparks", density=0) - drawn("sparks", density=0, arcs=0)).max(-1) > 0.2
    assert arcs[50:200, 130:210].sum() > 0.95 * arcs.sum() > 0


@pytest.mark.parametrize(("towards", "way"), [("right", 1), ("left", -1)])
def test_plants_bend_with_the_wind(towards, way):
    picture = STREET.picture.copy()
    picture[45:60, 318:322] = 1
    bent = drawn("gust", replace(STREET, picture=picture), towards=towards, leaves=0, dust=0)
    assert way * (290 + bent[52, 290:350, 0].argmax() - 320) > 2
