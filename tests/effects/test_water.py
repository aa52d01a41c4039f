"""Level, transparency and movement of the water in sea, river and underwater."""

import numpy as np
import pytest

from soundini.effects.river import river
from soundini.effects.sea import sea
from soundini.effects.underwater import underwater
from soundini.kit.scene import Moment, Scene
from soundini.scene.layers import Layers, unknown
from soundini.scene.parts import PARTS

HEIGHT = 120
WIDTH = 200
HORIZON = 48
BODY = slice(42, 90), slice(90, 110)
"""A person who stands on the ground."""

EFFECTS = pytest.mark.parametrize("effect", [sea, river, underwater])


def seen(effect, amount=1.0, *, coat=(0.7, 0.2, 0.2), matte=None, parts=None, seed=0, moment=None):
    """Draw into sky, rough ground and a person in a striped coat; return the scene before and after."""
    rng = np.random.default_rng(3)
    picture = np.full((HEIGHT, WIDTH, 3), (0.6, 0.7, 0.9), np.float32)
    picture[HORIZON:] = (0.5, 0.45, 0.35)
    picture[HORIZON:] += rng.normal(0, 0.05, (HEIGHT - HORIZON, WIDTH, 1))
    picture[BODY] = coat
    picture[BODY][::2] *= 0.6
    shares = np.zeros((len(PARTS), HEIGHT, WIDTH), np.float32)
    shares[PARTS.index("sky"), :HORIZON] = 1
    shares[PARTS.index("ground"), HORIZON:] = 1
    shares[:, *BODY] = 0
    shares[PARTS.index("person"), *BODY] = 1
    picture = picture.clip(0, 1)
    layers = Layers(shares, picture) if parts is None else parts(shares, picture)
    matte = np.ones((HEIGHT, WIDTH), np.float32) if matte is None else matte
    moment = moment or Moment(1.0, (0.0, 5.0), (0.0, 1.0))
    after = effect(Scene(picture, layers, matte, amount, seed, moment))
    return picture, np.clip(after, 0, 1)


def change(pair, rows=slice(None), columns=slice(None)):
    before, after = pair
    return float(np.abs(after - before)[rows, columns].mean())


@EFFECTS
def test_water_flows_and_does_not_flicker(effect):
    now, soon, later = (
        seen(effect, moment=Moment(t, (0.0, 30 * t), (0.0, 1.0)))[1] for t in (1, 1.02, 3)
    )
    assert 0 < np.abs(now - soon).mean() < 0.5 * np.abs(now - later).mean()


@pytest.mark.parametrize("effect", [sea, river])
def test_water_covers_only_the_feet_of_people(effect):
    pair = seen(effect)
    rows, columns = BODY
    assert (
        change(pair, slice(rows.start, rows.stop - 15), slice(columns.start + 1, columns.stop - 1))
        < 0.01
    )
    assert change(pair, slice(rows.stop - 3, rows.stop), columns) > 0.05


def test_the_shore_comes_closer_with_the_amount():
    """The sea reaches from the horizon to a shore, and at last leaves no strip of the ground."""

    def shore(pair):
        blue = pair[1][..., 2] > pair[1][..., 0]  # the ground is brown
        assert blue[HORIZON + 4 : HORIZON + 12].mean() > 0.5
        return HEIGHT - np.argmax(blue[::-1], 0)

    far, near = (shore(seen(sea, a)) for a in (0.4, 1.0))
    assert np.median(near) > np.median(far) + 10
    assert np.median(near) == HEIGHT
    assert np.percentile(near, 90) - np.percentile(near, 10) < 12


@pytest.mark.long
def test_waves_roll_in_from_the_horizon():
    """The white crests of a moment later fit best to rows that are a little closer."""
    film = [seen(sea, moment=Moment(t))[1][..., 0] for t in np.arange(0, 3.4, 0.25)]
    white = np.array(film)[:, :, :80] - np.mean(film, 0)[:, :80]

    def likeness(down):
        return (white[:-1, 62:90] * white[1:, 62 + down : 90 + down]).mean()

    assert 0 < max(range(-8, 9), key=likeness) < 8


@pytest.mark.long
def test_a_breaker_lasts():
    film = [seen(sea, moment=Moment(t))[1][70:, :, 0] for t in np.arange(0, 2, 0.1)]
    white_by_quarter = (np.array(film) > 0.6).reshape(20, -1, 4, WIDTH // 4).mean((1, 3))
    assert np.abs(np.diff(white_by_quarter, axis=0)).max() < 0.1


def test_a_river_crosses_the_ground_between_banks():
    """It is farther away on one side, or at one height if it runs aside."""
    down, aside = (
        np.abs(np.subtract(*seen(river, moment=Moment(1.0, heading, heading)))).mean(-1) > 0.05
        for heading in ((0.0, 1.0), (1.0, 0.0))
    )
    far, near = sorted(
        np.argmax(down[:, side].mean(1) > 0.5) for side in (slice(15), slice(-15, None))
    )
    assert HORIZON - 2 < far < near - 15
    left, right = (
        np.argmax(aside[:, side].mean(1) > 0.5) for side in (slice(15), slice(-15, None))
    )
    assert abs(left - right) < 15
    for changed in (down, aside):
        assert 0.2 < changed[HORIZON:].mean() < 0.8


def test_a_stream_runs_through_any_region_on_the_ground():
    matte = np.zeros((HEIGHT, WIDTH), np.float32)
    matte[52:76, 20:180] = 1
    assert change(seen(river, matte=matte), slice(60, 74), slice(60, 140)) > 0.02


def test_a_speck_in_the_region_does_not_move_the_river():
    matte = np.zeros((HEIGHT, WIDTH), np.float32)
    matte[HORIZON:] = 1
    clean = seen(river, matte=matte.copy())[1]
    matte[:2, :2] = 1
    assert change((clean, seen(river, matte=matte)[1])) < 0.003


def test_water_of_a_river_runs():
    runs = [
        seen(river, moment=Moment(t, (0.0, 60 * t), (0.0, 1.0)))[1][60:, 50:150].mean(-1)
        for t in np.arange(8) / 4
    ]
    moves = np.std(runs, 0)
    assert (moves > 0.02).mean() > 0.2


def test_a_lake_gets_waves_and_keeps_its_shore():
    def lake(shares, picture):
        shares[1:3, 70:100] = np.array([0, 1])[:, None, None]
        return Layers(shares, picture)

    pair = seen(sea, parts=lake)
    assert change(pair, slice(72, 98)) > 0.03
    assert change(pair, slice(112, None)) < 0.01
    assert change(pair, slice(0, 60)) < 0.01


@pytest.mark.parametrize("effect", [sea, river])
def test_without_ground_water_rises_at_the_pictures_foot(effect):
    pair = seen(effect, parts=lambda _, picture: unknown(picture))
    assert change(pair, slice(0, 60)) < 0.01
    assert change(pair, slice(105, None)) > 0.05


@pytest.mark.parametrize("effect", [sea, river])
def test_in_a_portrait_water_is_behind_the_shoulders(effect):
    def portrait(shares, picture):
        shares[PARTS.index("plants")] = shares[:2].sum(0)
        shares[:2] = 0
        return Layers(shares, picture)

    pair = seen(effect, parts=portrait)
    shoulders = slice(80, 86)
    assert change(pair, shoulders, slice(0, 80)) > 0.05
    assert change(pair, shoulders, slice(94, 106)) < 0.01


@pytest.mark.parametrize("effect", [sea, river])
def test_water_is_seen_if_the_only_ground_is_far_behind_a_wall(effect):
    def walled(shares, picture):
        shares[:] = 0
        shares[PARTS.index("ground"), :HORIZON] = 1
        shares[PARTS.index("building"), HORIZON:] = 1
        return Layers(shares, picture)

    pair = seen(effect, parts=walled)
    assert change(pair, slice(100, None)) > 0.05
    assert change(pair, slice(0, HORIZON)) < 0.01


def test_the_sea_ends_before_the_edge_of_a_region():
    matte = np.zeros((HEIGHT, WIDTH), np.float32)
    matte[50:, 40:160] = 1
    pair = seen(sea, matte=matte)
    assert change(pair, slice(100, None), slice(80, 120)) > 0.05
    assert change(pair, slice(60, None), slice(38, 42)) < 0.02


def test_water_hides_far_things_and_absorbs_red_first():
    before, after = seen(underwater)
    kept = []  # of the ground's own pattern
    for rows in (slice(HORIZON + 2, HORIZON + 10), slice(-10, None)):
        was, now = (each[rows, :80].mean(-1).ravel() for each in (before, after))
        kept.append(np.polyfit(was, now, 1)[0])
    assert kept[0] < 0.6 * kept[1]
    red, _, blue = after[-20:].mean((0, 1)) / before[-20:].mean((0, 1))
    assert red < 0.8 * blue


def test_a_river_runs_on_below_the_picture():
    wet = seen(river, moment=Moment(1.0, (0.0, 5.0), (1.0, 0.0)))
    assert change(wet, slice(-2, None)) > 0.5 * change(wet, slice(-20, -10))


@pytest.mark.parametrize("effect", [sea, river])
def test_water_mirrors_people_below_their_feet(effect):
    red, green = (seen(effect, coat=coat)[1] for coat in ((0.9, 0.1, 0.1), (0.1, 0.9, 0.1)))
    redder = (red - green)[92:112, :, 0]
    assert redder[:, BODY[1]].mean() > 0.02 + 3 * np.abs(redder[:, :60]).mean()


@pytest.mark.parametrize("effect", [sea, river])
def test_water_takes_its_colour_from_the_sky(effect):
    def warmth(sky):
        def painted(shares, picture):
            picture[:HORIZON] = sky
            return Layers(shares, picture)

        red, _, blue = seen(effect, parts=painted)[1][HORIZON + 8 :].mean((0, 1))
        return red - blue

    assert warmth((1.0, 0.6, 0.3)) > warmth((0.4, 0.6, 1.0)) + 0.05


def test_a_river_wets_its_banks():
    """Wet ground is darker, and keeps its colour."""
    before, after = seen(river)
    kept = (after / before)[HORIZON:]
    assert ((np.ptp(kept, axis=-1) < 0.005) & (kept[..., 0] < 0.85)).mean() > 0.03


def test_a_reflection_leaves_the_matte_of_figures_to_later_effects():
    kept = []

    def keep(shares, picture):
        layers = Layers(shares, picture)
        kept.extend([layers, layers.front.copy()])
        return layers

    seen(river, parts=keep)
    assert np.array_equal(kept[0].front, kept[1])
