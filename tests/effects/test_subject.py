"""The subject stays in the light, and is not covered unasked."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.night import NightSettings
from soundini.effects.registry import builtin_effects
from soundini.effects.thunderstorm import StormSettings
from soundini.kit import Canvas
from soundini.kit.scene import Moment
from soundini.kit.testing import SIZE, sample_scene
from soundini.scene.layers import Layers
from soundini.scene.parts import PARTS


def with_person(place, box):
    """Return a sample scene in which a checked person stands alone."""
    scene = sample_scene(place)
    picture = scene.picture.copy()
    picture[box] = (0.3 + 0.4 * (np.indices(SIZE) // 4).sum(0) % 0.8)[box][..., None]
    shares = scene.layers.shares.repeat(2, 1).repeat(2, 2)
    shares[:, *box] = 0
    shares[PARTS.index("person"), *box] = 1
    return replace(scene, picture=picture, layers=Layers(shares, picture))


def drawn(name, scene):
    return np.clip(builtin_effects()[name](scene), 0, 1).mean(-1)


@pytest.mark.parametrize(
    "name", ["thunderstorm", "night", "fireworks", "siren", "underwater", "rain", "snow_wind"]
)
def test_the_subject_keeps_most_of_its_contrast(name):
    box = np.s_[70:180, 150:190]
    scene = replace(with_person("street", box), moment=Moment(1.0, age=3.0))
    assert drawn(name, scene)[box].std() > 0.6 * scene.picture.mean(-1)[box].std()


def test_the_surroundings_stay_dark():
    scene = with_person("street", np.s_[70:180, 150:190])
    assert np.median(drawn("night", scene)[120:, :90]) < 0.4 * scene.picture[120:, :90].mean()


def test_the_key_light_makes_no_halo_of_a_matte_that_is_too_wide():
    scene = with_person("lake", np.s_[70:180, 150:190])
    picture = scene.picture.copy()
    picture[70:180, 150:154] = picture[70:180, 146:150]
    scene = replace(scene, picture=picture, layers=Layers(scene.layers.shares, picture))
    light = drawn("night", replace(scene, settings=NightSettings(fireflies=0)))[100:160].mean(0)
    assert light[150:152].mean() < 1.4 * light[144:148].mean()


@pytest.mark.parametrize(("sure", "is_sky"), [(0.55, False), (0.95, True)])
def test_a_wall_that_may_be_sky_gets_no_clouds(sure, is_sky):
    scene = sample_scene("lake")
    shares = scene.layers.shares.copy()
    shares[PARTS.index("building")] = (1 - sure) * shares[0]
    shares[0] *= sure
    assert Canvas(replace(scene, layers=Layers(shares, scene.picture))).sky.any() == is_sky


@pytest.mark.parametrize(("foot", "is_in_front"), [(100, False), (200, True)])
def test_an_explosion_hides_whoever_is_clearly_beyond_it(foot, is_in_front):
    box = np.s_[foot - 60 : foot, 100:290]
    scene = replace(with_person("lake", box), moment=Moment(1.0, age=0.5))
    pointed = replace(scene, shot_layout=replace(scene.layout, pointed=(0.8, 0.9, 1.0)))
    for each in (scene, pointed):
        likeness = np.corrcoef(
            drawn("explosion", each)[box].ravel(), scene.picture.mean(-1)[box].ravel()
        )
        assert (likeness[0, 1] > 0.85) == is_in_front


@pytest.mark.parametrize("time", [0.0, 1.1, 2.2])
def test_in_a_portrait_the_sea_sinks_below_the_face(time):
    scene = replace(sample_scene("room"), moment=Moment(time))
    is_wet = np.abs(drawn("sea", scene) - scene.picture.mean(-1)) > 0.03
    assert is_wet[:150, 160:230].mean() < 0.02
    assert is_wet[150:, :40].mean() > 0.7


def test_in_a_portrait_nothing_floats_in_the_sea_that_is_taken_for_a_person():
    scrap = np.s_[165:185, 10:70]
    scene = with_person("room", scrap)
    before, after = scene.picture.mean(-1)[scrap], drawn("sea", scene)[scrap]
    assert np.corrcoef(before.ravel(), after.ravel())[0, 1] < 0.3


@pytest.mark.parametrize("name", ["sea", "river"])
def test_water_crosses_a_portrait_whatever_ground_is_beside_it(name):
    scene = with_person("street", np.s_[20:, 120:260])
    red, _, blue = builtin_effects()[name](scene)[-15:].mean(0).T
    assert (blue > red + 0.05).mean() > 0.9


def test_no_snow_settles_beside_a_portrait():
    far, near = (
        with_person("street", box) for box in (np.s_[70:180, 150:190], np.s_[20:, 120:260])
    )
    white, bare = (np.median(drawn("snow_wind", each)[-40:, :90]) for each in (far, near))
    assert white > bare + 0.2


def test_shards_leave_a_face_whole():
    face = np.s_[40:200, 130:250]
    scene = replace(with_person("lake", face), moment=Moment(1.0, age=0.6))
    before, after = scene.picture.mean(-1)[face], drawn("shatter", scene)[face]
    assert np.corrcoef(before.ravel(), after.ravel())[0, 1] > 0.7


def test_a_new_background_covers_a_speck_and_spares_a_smaller_person():
    shares = np.zeros((len(PARTS), *SIZE), np.float32)
    for box in (np.s_[30:, 150:280], np.s_[120:, 320:350], np.s_[50:62, 50:62]):
        shares[PARTS.index("person"), *box] = 1
    layers = Layers(shares, np.dstack([shares.sum(0)] * 3))
    assert layers.front[56, 56] == layers.background[56, 56] == 1
    assert layers.background[170, 335] < 0.01


def test_a_storm_brings_clouds_and_a_bolt_into_a_room():
    scene = replace(sample_scene("room"), settings=StormSettings(density=0))
    lit, dark = (drawn("thunderstorm", replace(scene, moment=Moment(age=age))) for age in (0, 3))
    wall, face = np.s_[:50, :120], np.s_[60:140, 160:240]
    assert dark[wall].mean() < 0.25 * scene.picture[wall].mean()
    assert dark[face].mean() > 0.6 * scene.picture[face].mean()
    assert (lit - dark)[:50].max() > 0.7


def test_fog_leaves_a_face_clear():
    scene = with_person("lake", np.s_[20:, 130:250])
    face = np.s_[60:140, 150:230]
    assert drawn("smoke", scene)[face].std() > 0.7 * scene.picture.mean(-1)[face].std()


def test_wet_ground_spares_a_dog_that_the_parser_only_suspects():
    scene = sample_scene()
    shares = scene.layers.shares.copy()
    shares[np.isin(PARTS, ("ground", "animal")), 70:90, 30:50] = [[[0.7]], [[0.3]]]
    canvas = Canvas(replace(scene, layers=Layers(shares, scene.picture)))
    canvas.wet_ground()
    change = np.abs(canvas.picture - scene.picture)
    assert change[146:174, 66:94].max() < 0.01 < change[146:174, 260:].mean()
