"""Places, amounts and movement of rain, snow and thunderstorms."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from soundini.effects.rain import rain
from soundini.effects.registry import builtin_effects
from soundini.effects.snow_wind import snow_wind
from soundini.effects.thunderstorm import thunderstorm
from soundini.kit import Canvas
from soundini.kit.camera import bending_map
from soundini.kit.compose import Composition, Take
from soundini.kit.scene import Moment, Scene, fade_region
from soundini.scene.footage import Seen
from soundini.scene.layers import Layers, unknown
from soundini.scene.mattes import Mattes
from soundini.scene.parts import PARTS

HEIGHT = 120
WIDTH = 200
SKY = slice(0, 50)
GROUND = slice(50, HEIGHT)
CAR = (slice(40, 80), slice(80, 130))
WEATHER = [rain, snow_wind, thunderstorm]
weathers = pytest.mark.parametrize("weather", WEATHER)


def street(amount=1.0, car=(0.7, 0.1, 0.1), **how):
    """Blue sky over a smooth road with a finely striped car."""
    picture = np.empty((HEIGHT, WIDTH, 3), np.float32)
    picture[SKY] = (0.4, 0.6, 0.9)
    picture[GROUND] = 0.35
    stripes = 0.7 + 0.3 * (np.indices((40, 50)).sum(0) // 2 % 2)
    picture[CAR] = stripes[..., None] * np.array(car)
    shares = np.zeros((len(PARTS), HEIGHT, WIDTH), np.float32)
    shares[PARTS.index("sky"), SKY] = shares[PARTS.index("ground"), GROUND] = 1
    shares[:, *CAR] = 0
    shares[PARTS.index("vehicle"), *CAR] = 1
    matte = np.ones((HEIGHT, WIDTH), np.float32)
    how = {"seed": 3, "moment": Moment(age=2.0), "layers": Layers(shares, picture)} | how
    return Scene(picture, matte=matte, amount=amount, **how)


def change(weather, scene):
    return float(np.abs(weather(scene) - scene.picture).mean())


@weathers
def test_things_in_front_keep_their_fine_structure(weather):
    scene = street()
    before, after = (
        (light - cv2.blur(light, (9, 9)))[CAR][5:-5, 5:-5].ravel()
        for light in (scene.picture.mean(-1), weather(scene).mean(-1).astype(np.float32))
    )
    assert np.corrcoef(before, after)[0, 1] > 0.65


@weathers
def test_a_frame_that_was_not_parsed_has_weather_too(weather):
    scene = street()
    scene = replace(scene, layers=unknown(scene.picture))
    assert change(weather, scene) > 0.02
    assert np.isfinite(weather(scene)).all()


@weathers
def test_a_region_has_no_hard_edge(weather):
    """Little changes just inside its border, in the middle of the road."""
    scene = street()
    scene.matte[:, : WIDTH // 4] = 0
    changed = np.abs(weather(scene) - scene.picture).mean(-1)[90:]
    border = changed[:, WIDTH // 4 : WIDTH // 4 + 4]
    inside = changed[:, -20:]
    assert border.mean() < 0.15 * inside.mean()


def test_a_storm_darkens_and_has_no_violet_cast():
    scene = street()
    sky, road = (thunderstorm(scene)[part, :60].mean((0, 1)) for part in (SKY, slice(90, HEIGHT)))
    for seen, before in ((sky, scene.picture[0, 0]), (road, scene.picture[-1, 0])):
        assert seen.mean() < 0.8 * before.mean()
        assert seen[1] >= seen[0]
        assert seen[2] < 1.4 * seen[1]


def test_a_bolt_strikes_from_the_sky_and_fades():
    def seen(strike, age):
        return thunderstorm(street(moment=Moment(age=age, strike=strike))).min(-1)

    struck = seen(3, 0.0)
    faded = seen(3, 1.5)
    bolt = struck > 0.95
    assert bolt[SKY].sum() > 20
    assert not bolt[GROUND].any()
    assert not bolt[CAR][:, 5:-5].any()
    assert faded[bolt].mean() < 0.6
    assert struck[GROUND].mean() > 1.2 * faded[GROUND].mean()
    others = [seen(strike, 0.0) > 0.95 for strike in (4, 5, 6)]
    assert min((bolt & other).sum() for other in others) < 0.5 * bolt.sum()


def test_a_bolt_is_gone_within_a_second():
    bolt = thunderstorm(street(moment=Moment(strike=3))).min(-1) > 0.95
    soon, later = (thunderstorm(street(moment=Moment(age=age, strike=3))) for age in (0.8, 5.0))
    assert (soon - later)[bolt].mean() < 0.1


@pytest.mark.long
def test_a_strike_flashes_once():
    """Strikes come up to three times a second, and more flashes than that are not safe."""
    light = [
        thunderstorm(street(moment=Moment(age=age)))[::4, ::4].mean()
        for age in np.arange(0, 0.6, 0.04)
    ]
    assert max(np.diff(light)) < 0.01 < light[0] - light[-1]


def test_a_wet_road_mirrors_a_car():
    red, blue = (rain(street(car=colour)) for colour in ((0.8, 0.1, 0.1), (0.1, 0.1, 0.8)))
    below = (slice(82, 110), slice(90, 120))
    redder, _, bluer = (red - blue)[below].mean((0, 1))
    assert redder > 0.02
    assert bluer < -0.02
    aside = (red - blue)[82:110, :50]
    assert np.abs(aside).max() < 0.01


def test_snow_covers_the_ground_but_not_the_car():
    scene = street()
    seen = snow_wind(scene).mean(-1)
    assert seen[90:].mean() > 0.7
    door = (slice(50, 75), slice(90, 120))
    assert seen[door].mean() < scene.picture[door].mean() + 0.25


@pytest.mark.parametrize(("weather", "moved"), [(rain, (0, 7)), (snow_wind, (4, 5))])
def test_drops_and_flakes_move_with_the_effect(weather, moved):
    """They are found again where they have moved to, not where they were."""
    dark = np.full((96, 96, 3), 0.2, np.float32)
    seen = [
        weather(
            Scene(
                dark,
                unknown(dark),
                np.ones((96, 96), np.float32),
                1.0,
                5,
                Moment(moved=(k * moved[0], k * moved[1]), heading=moved),
            )
        ).mean(-1)
        for k in range(6)
    ]
    before, after = (picture - np.mean(seen, 0) for picture in seen[1:3])
    inner = (slice(12, -12),) * 2

    def fits(down, right):
        there = np.roll(before, (down, right), (0, 1))
        return np.corrcoef(after[inner].ravel(), there[inner].ravel())[0, 1]

    assert (
        max(fits(round(s * moved[1]), round(s * moved[0])) for s in (0.5, 0.8, 1))
        > fits(0, 0) + 0.1
    )


@pytest.mark.parametrize(("part", "bends"), [("plants", True), ("building", False)])
def test_a_storm_bends_trees_but_no_walls(part, bends):
    picture = np.full((360, 480, 3), 0.3, np.float32)
    picture[:, 238:242] = 1
    shares = np.zeros((len(PARTS), 36, 48), np.float32)
    shares[PARTS.index(part)] = 1
    scene = Scene(picture, Layers(shares, picture), np.ones((360, 480), np.float32), 1.0, 3)
    film = [thunderstorm(replace(scene, moment=Moment(time, age=9.0))) for time in range(6)]
    tops = [frame[170:210].mean((0, 2)).argmax() for frame in film]
    assert (max(tops) > 243) == bends


@pytest.mark.parametrize(
    ("part", "around", "shines"),
    [
        ("other", 0.15, True),
        ("mountain", 0.15, False),
        ("building", 0.4, False),
        ("person", 0.15, False),
    ],
)
def test_a_grade_darkens_what_the_sun_lights_but_no_lamp(part, around, shines):
    picture = np.full((HEIGHT, WIDTH, 3), around, np.float32)
    picture[CAR] = (1.0, 0.95, 0.7)
    shares = np.zeros((len(PARTS), HEIGHT, WIDTH), np.float32)
    shares[PARTS.index(part)] = 1
    scene = replace(street(), picture=picture, layers=Layers(shares, picture))
    canvas = Canvas(scene)
    canvas.grade(gain=(0.27, 0.33, 0.39), saturation=0.45)
    assert (canvas.picture[CAR].mean() > 0.45) == shines


def paved(ground):
    """Return walls without sky above some rows of ground."""
    picture = np.full((HEIGHT, WIDTH, 3), 0.3, np.float32)
    parts = np.full((HEIGHT, WIDTH), PARTS.index("building"))
    parts[HEIGHT - ground :] = PARTS.index("ground")
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    return replace(street(layers=Layers(shares, picture)), picture=picture)


def test_a_street_without_sky_gets_rain_and_a_bolt_nearby():
    struck, later = (
        thunderstorm(replace(paved(HEIGHT // 3), moment=Moment(age=age))) for age in (0.05, 3)
    )
    assert 0.02 < np.abs(np.diff(later, axis=1)).max() < 0.3
    assert struck[HEIGHT // 3].min(-1).max() > 0.8


def test_a_storm_has_black_clouds_over_a_bright_horizon():
    drawn = thunderstorm(street()).mean(-1)
    assert drawn[:12].mean() < 0.2
    assert np.quantile(drawn[42:50], 0.8) > 0.55


def test_a_storm_fills_a_band_of_the_sky():
    scene = street()
    scene.matte[35:] = 0
    assert thunderstorm(scene)[:18].mean() < 0.35 * scene.picture[:18].mean()


def test_haze_on_a_mountain_gets_no_clouds():
    scene = street()
    shares = scene.layers.shares.copy()
    shares[:, :25, :60] = 0
    shares[PARTS.index("mountain"), :25, :60] = 1
    sky = Canvas(replace(scene, layers=Layers(shares, scene.picture))).sky
    assert sky[30:45, :45].max() < 0.01
    assert sky[:35, 80:].min() > 0.9


def test_a_storm_is_drawn_from_stored_places_that_hold_no_sites():
    scene = street()
    stored, usual = (
        replace(scene, shot_layout=replace(scene.layout, sites={"thunderstorm": sites}))
        for sites in (None, {"outdoors": 1.0, "skyline": scene.layout.horizon})
    )
    assert np.array_equal(thunderstorm(stored), thunderstorm(usual))


def test_a_bolt_strikes_where_the_user_points_even_without_sky():
    scene = replace(paved(HEIGHT // 3), moment=Moment(age=0.05))
    scene = replace(scene, shot_layout=replace(scene.layout, pointed=(0.8, 0.4, 1.0)))
    row = thunderstorm(scene)[round(0.78 * HEIGHT)].min(-1)
    assert row.max() > 0.6
    assert row.argmax() == pytest.approx(0.4 * HEIGHT, abs=0.05 * HEIGHT)


@pytest.mark.parametrize("name", ["thunderstorm", "night", "underwater", "snow_wind"])
@pytest.mark.parametrize("part", ["sky", "ground"])
def test_an_effect_fills_a_mask_that_follows_the_outline_of_a_part(name, part):
    scene = street()
    picture, shares = np.uint8(255 * scene.picture), scene.layers.shares
    mask = shares[PARTS.index(part)].copy()
    mask[20:23, 30:33] = mask[100:103, 160:163] = 0  # specks that it misses
    effect = builtin_effects()[name]
    takes = [Take(effect, effect.settings(), 1.0, [Moment(age=2.0)])]

    def changed(region):
        seen = Seen(picture, Mattes(shares))
        drawn = Composition(seen, region, takes, seed=1, spread=False, layout=None).draw(picture)
        return np.abs(drawn - 1.0 * picture)[42:58][mask[42:58] > 0].mean()

    assert changed(mask) > 0.8 * changed(np.ones_like(mask))


def test_the_feather_of_a_sky_between_trees_is_no_cut():
    is_sky = np.broadcast_to(np.arange(WIDTH) % 50 < 30, (HEIGHT, WIDTH))
    kinds = np.where(is_sky, PARTS.index("sky"), PARTS.index("plants"))
    layers = Layers(np.eye(len(PARTS), dtype=np.float32)[:, kinds], street().picture)
    feathered = cv2.dilate(np.float32(is_sky), np.ones((7, 7)))
    assert fade_region(feathered, 0, layers)[is_sky].min() == 1


@pytest.mark.parametrize("distance", [-34, 34])
def test_bent_plants_are_neither_mirrored_at_the_border_nor_smeared(distance):
    picture, shares = (
        np.zeros((640, 360, 3), np.float32),
        np.zeros((len(PARTS), 32, 18), np.float32),
    )
    shares[PARTS.index("plants")] = 1
    scene = Scene(picture, Layers(shares, picture), np.ones((640, 360), np.float32), 1.0, 3)
    _, columns = bending_map(scene, distance)
    assert np.abs(columns - np.arange(360)).max() > 10
    assert -1 < columns.min() < columns.max() < 360
    assert np.abs(np.diff(columns) - 1).max() < 0.25
