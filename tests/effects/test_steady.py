"""What belongs to a shot does not change with one misread frame, or with the loudness."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.explosion import explosion, place_burst
from soundini.effects.quake.cracks import crack_walls
from soundini.effects.registry import builtin_effects
from soundini.effects.sea import sea
from soundini.effects.thunderstorm import thunderstorm
from soundini.kit import Canvas, Moment
from soundini.kit.ground import nearness
from soundini.kit.testing import sample_scene
from soundini.kit.water import find_basin
from soundini.scene.layers import Layers, unknown
from soundini.scene.parts import PARTS


def misread(place, part, lost):
    """Return two frames of a shot. In the second, the parser has lost some of a part."""
    scene = sample_scene(place)
    scene = replace(
        scene, shot_layout=scene.layout, effect=explosion, settings=explosion.settings()
    )
    shares = scene.layers.shares.copy()
    shares[-1] += lost * shares[PARTS.index(part)]
    shares[PARTS.index(part)] *= 1 - lost
    return scene, replace(scene, layers=Layers(shares, scene.picture))


def test_the_horizon_and_a_burst_stay_when_the_ground_is_lost():
    right, wrong = misread("street", "ground", 0.9)
    assert place_burst(wrong).size == pytest.approx(place_burst(right).size, rel=0.05)
    assert replace(wrong, moment=Moment(camera=(0, 7))).horizon == right.horizon + 7


@pytest.mark.parametrize(("place", "part"), [("street", "ground"), ("lake", "water")])
def test_water_in_a_region_keeps_its_place_when_its_bed_is_lost(place, part):
    _, wrong = misread(place, part, 1)
    basin = find_basin(replace(wrong, matte=np.tril(wrong.matte)))
    assert (basin.has_water, basin.in_front) == (part == "water", False)


@pytest.mark.parametrize("name", ["rain", "snow_wind", "gust"])
def test_the_weather_keeps_its_perspective_when_the_ground_is_lost(name):
    scenes = (replace(s, effect=builtin_effects()[name]) for s in misread("street", "ground", 0.9))
    assert np.array_equal(*map(nearness, scenes))


def test_the_key_light_does_not_jump_when_two_figures_come_near_each_other():
    scene = sample_scene("lake")
    lights = []
    for left in range(190, 250, 8):
        shares = np.zeros_like(scene.layers.shares)
        shares[PARTS.index("person"), 20:100, np.r_[40:60, left // 2 : left // 2 + 20]] = 1
        canvas = Canvas(replace(scene, layers=Layers(shares, scene.picture)))
        canvas.picture = np.zeros_like(scene.picture)
        canvas.key_light()
        lights.append(canvas.picture[120, 155].mean() / scene.picture[120, 155].mean())
    assert np.abs(np.diff(lights)).max() < 0.1 < lights[0]


def test_cracks_stay_when_the_wall_is_lost():
    assert np.array_equal(
        *(crack_walls(s.picture, s, 1, 1) for s in misread("room", "building", 1))
    )


def test_the_sky_stays_when_it_is_doubted():
    _, wrong = misread("lake", "sky", 0.4)
    assert Canvas(wrong).sky[:60].mean() > 0.5


def test_the_horizon_of_a_sea_without_ground_does_not_pump():
    scene = sample_scene("lake")
    scene = replace(scene, layers=unknown(scene.picture))
    changes = (np.abs(sea(replace(scene, amount=each)) - scene.picture) for each in (0.3, 1))
    quiet, loud = (np.argmax((change.max(-1) > 0.01).mean(1) > 0.9) for change in changes)
    assert 0 < quiet == pytest.approx(loud, abs=8)


def test_a_bolt_outlasts_a_short_clap():
    scene = replace(sample_scene("room"), settings=thunderstorm.settings(density=0))
    long, short = (
        thunderstorm(replace(scene, amount=left, moment=Moment(age=0.1, decay=left)))[:25].max()
        for left in (1, 0.15)
    )
    assert short > 0.9 * long
