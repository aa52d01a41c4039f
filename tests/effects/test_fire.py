"""Places, light and movement of fire and explosions."""

from dataclasses import replace
from functools import partial

import numpy as np
import pytest

from soundini.effects.explosion import explosion
from soundini.effects.fire import fire
from soundini.kit.layout import Shot, View
from soundini.kit.scene import Moment, Scene
from soundini.scene.layers import Layers, unknown
from soundini.scene.parts import PARTS

SIZE = HEIGHT, WIDTH = 108, 192
HORIZON = 36
PERSON = np.s_[30:90, 84:108]
HEDGE = np.s_[30:60, 120:]


def street():
    """Sky, brown ground, a hedge on the right, a person with fine stripes in the middle."""
    rng = np.random.default_rng(0)
    picture = np.full((*SIZE, 3), (0.5, 0.6, 0.75), np.float32)
    parts = np.zeros(SIZE, int)
    for part, place, colour in (
        ("ground", np.s_[HORIZON:], (0.45, 0.4, 0.35)),
        ("plants", HEDGE, (0.25, 0.35, 0.15)),
        ("person", PERSON, (0.4, 0.4, 0.4)),
    ):
        parts[place] = PARTS.index(part)
        picture[place] = colour
    picture[PERSON][::2] += 0.3
    picture += rng.normal(0, 0.01, picture.shape).astype(np.float32)
    return picture, Layers(
        (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32), picture
    )


def drawn(effect, amount=1.0, seed=0, matte=None, **moment):
    picture, layers = street()
    matte = np.ones(SIZE, np.float32) if matte is None else matte
    return np.clip(effect(Scene(picture, layers, matte, amount, seed, Moment(**moment))), 0, 1)


def change(after):
    return np.abs(after - street()[0]).mean(-1)


burst = partial(drawn, explosion, age=0.3)
blaze = partial(drawn, fire)


@pytest.mark.parametrize("drawn_at", [burst, blaze])
def test_people_in_front_keep_their_fine_structure(drawn_at):
    stripes = [np.diff(each[PERSON].mean(-1), axis=0).ravel() for each in (drawn_at(), street()[0])]
    assert np.corrcoef(*stripes)[0, 1] > 0.9


@pytest.mark.parametrize("drawn_at", [burst, blaze])
def test_a_region_has_no_visible_edge(drawn_at):
    """Little changes at the region's rim, and a lot inside."""
    matte, inner = np.zeros((2, *SIZE), np.float32)
    matte[40:100, 110:180] = 1
    inner[41:99, 111:179] = 1
    changed = change(drawn_at(matte=matte))
    assert changed[inner > 0].max() > 0.3
    assert changed[inner == 0].max() < 0.1


def test_the_best_fuel_burns():
    """The hedge burns rather than the sky or a person. It lights the person, and the ground in front of it."""
    redder = np.maximum(blaze() - street()[0], 0)[..., 0]
    assert redder[HEDGE].mean() > 3 * redder[PERSON].mean() > 0.1
    assert redder[HEDGE].mean() > 5 * redder[:20].mean()
    red, _, blue = (blaze() - street()[0])[62:80, 120:].mean((0, 1))
    assert red > blue + 0.02


def test_flames_rise():
    """Shortly afterwards the same flames are higher, not lower."""
    here, there = (blaze(time=t)[HEDGE].mean(-1) for t in (1.0, 1.02))
    up, down = (
        np.corrcoef(here[4:-4].ravel(), there[4 + k : 26 + k].ravel())[0, 1] for k in (-1, 1)
    )
    assert up > down


def test_flames_stay_where_they_are():
    """Successive frames look alike."""
    first, next_ = (blaze(time=t) for t in (1.0, 1.04))
    assert np.corrcoef(first.ravel(), next_.ravel())[0, 1] > 0.9


def without_fuel(part, person=np.s_[:0]):
    """Return the change in a grey frame of one part, with a person in front."""
    grey = np.full((*SIZE, 3), 0.5, np.float32)
    parts = np.full(SIZE, PARTS.index(part))
    parts[person] = PARTS.index("person")
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    matte = np.ones(SIZE, np.float32)
    scene = Scene(grey, Layers(shares, grey), matte, 0.8, 1, Moment(time=0.5))
    return np.abs(fire(scene) - grey).mean(-1)


def test_in_a_close_up_it_burns_behind_people():
    changed = without_fuel("building", np.s_[20:, 60:130])
    for seen in (changed[20:, :50], changed[20:, 140:]):
        assert seen.mean() > 2 * changed[40:, 70:120].mean()


def test_a_burst_flashes_burns_and_cools_to_smoke():
    flash, ball, smoke, gone = (drawn(explosion, age=age) for age in (0.0, 0.3, 2.5, 6.0))
    assert flash.mean() > 1.2 * street()[0].mean()
    warm = [(each[..., 0] - each[..., 2]).max() for each in (ball, smoke)]
    assert warm[0] > 0.6 > warm[1] + 0.2
    assert change(gone).mean() < 0.2 * change(smoke).mean()


def test_a_burst_stays_where_it_is_in_the_scene():
    """The cloud moves with the ground if the camera turns."""
    first, later = (change(burst(camera_since_onset=(-left, 0.0))).mean(0) for left in (0.0, 30.0))
    moved = np.subtract(*(np.average(np.arange(WIDTH), weights=each**2) for each in (later, first)))
    assert -45 < moved < -15


@pytest.mark.parametrize("effect", [fire, explosion])
@pytest.mark.parametrize("size", [(180, 101), (48, 48), (20, 200)])
def test_something_always_burns(effect, size):
    """Frames of any shape that were not parsed."""
    grey = np.full((*size, 3), 0.4, np.float32)
    scene = Scene(grey, unknown(grey), np.ones(size, np.float32), 1.0, 0, Moment(age=0.2, time=0.2))
    assert np.abs(effect(scene) - grey).max() > 0.2


def test_of_a_row_of_vehicles_one_burns():
    grey = np.full((*SIZE, 3), 0.5, np.float32)
    parts = np.full(SIZE, PARTS.index("ground"))
    parts[60:80, 10:180] = PARTS.index("vehicle")
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    sites = {"fire": {"vehicle": (0.65, 0.4), "ground": []}}
    layout = replace(Shot([View(grey, shares)]).layout, sites=sites)
    scene = Scene(grey, Layers(shares, grey), np.ones(SIZE, np.float32), 1.0, 1, shot_layout=layout)
    drawn = fire(scene)
    flames = (drawn[..., 0] - drawn[..., 2] > 0.4).sum(0)
    assert flames[:100].max() > 8
    assert flames[130:].max() == 0


def test_the_middle_of_a_large_fire_is_no_flat_patch():
    dark = np.full((360, 480, 3), 0.1, np.float32)
    drawn = fire(Scene(dark, unknown(dark), np.ones((360, 480), np.float32), 1.0, 0))
    flames = drawn[..., 0] > 0.9
    assert flames.mean() > 0.1
    assert (drawn[..., 2][flames] > 0.68).mean() < 0.1


@pytest.mark.parametrize("way", [-1, 1])
def test_flames_trail_behind_a_vehicle_that_the_camera_follows(way):
    grey = np.full((*SIZE, 3), 0.2, np.float32)
    parts = np.full(SIZE, PARTS.index("ground"))
    parts[65:90, 70:122] = PARTS.index("vehicle")
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    shot = Shot([View(grey, shares, (0.03 * way * frame, 0.0), frame) for frame in (0, 4)], 5)
    layout = replace(shot.layout, sites={"fire": fire.sites_in(shot)[2]})
    scene = Scene(grey, Layers(shares, grey), np.ones(SIZE, np.float32), 1.0, 1, shot_layout=layout)
    rows, columns = np.nonzero(fire(scene)[..., 0] > 0.8)
    high = rows < np.median(rows)
    assert way * (columns[high].mean() - columns[~high].mean()) > 2


def test_fire_brightens_more_of_the_picture_than_it_dims():
    gain = (blaze() - street()[0]).mean(-1)
    assert (gain > 0.02).mean() > 2 * (gain < -0.02).mean()
