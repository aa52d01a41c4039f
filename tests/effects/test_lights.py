"""What is particular to applause, night, fireworks, siren, smoke and birds."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.effects.siren import MAX_TURNS_PER_SECOND
from soundini.kit.scene import Moment
from soundini.kit.testing import sample_scene
from soundini.sound.track.onsets import lingering

SKY = np.s_[:85, 75:255]
HOUSE = np.s_[34:96, 2:66]
PERSON = np.s_[74:176, 154:186]
NEAR_GROUND = np.s_[190:, :140]
FAR_GROUND = np.s_[102:115, :140]


def draw(name, moment=None, place="street", region=None, **settings):
    effect = builtin_effects()[name]
    scene = sample_scene(place)
    if region is not None:
        scene = replace(scene, matte=np.zeros_like(scene.matte))
        scene.matte[region] = 1
    scene = replace(scene, moment=moment or scene.moment, settings=effect.settings(**settings))
    return effect(scene).clip(0, 1)


def test_people_hide_far_confetti(monkeypatch):
    def covered():
        return np.abs(draw("applause", density=3) - draw("applause", density=0)).max(-1) > 0.1

    assert covered()[PERSON].any()
    monkeypatch.setattr("soundini.effects.applause.IN_FRONT", ())
    far = covered()
    assert far[SKY].mean() > 0.05
    assert not far[PERSON].any()


def test_stars_and_the_moon_are_in_the_sky_only():
    lights = (draw("night") - draw("night", stars=0, moon=0)).max(-1)
    assert lights[:90].max() > 0.5
    assert lights[HOUSE].max() < 0.2
    assert np.array_equal(draw("night", place="room"), draw("night", place="room", stars=0, moon=0))


def test_the_moon_stays_with_the_scene():
    night = builtin_effects()["night"]
    scene = replace(sample_scene("lake"), settings=night.settings(stars=0, fireflies=0))
    scene = replace(scene, shot_layout=replace(scene.layout, sites={"night": [0.15, 0.5]}))
    still, panned = (
        np.argwhere(night(replace(scene, moment=Moment(camera=camera)))[..., 0] > 0.6).mean(0)
        for camera in ((0, 0), (30, 5))
    )
    np.testing.assert_allclose(panned - still, (5, 30), atol=0.5)


@pytest.mark.parametrize("strike", range(3))
def test_shells_stay_behind_the_skyline(strike):
    picture = draw("fireworks", Moment(2.0, strike=strike, age=0.7), size=3).max(-1)
    sparks = np.abs(np.diff(picture, axis=0))
    assert sparks[SKY].max() > 0.3
    assert max(sparks[place].max() for place in (HOUSE, PERSON, np.s_[185:])) < 0.1


def test_a_bang_lights_the_ground_once():
    ages = (0, 0.2, 0.5, 1, 3)
    light = [draw("fireworks", Moment(age=age), distant=0)[FAR_GROUND].mean() for age in ages]
    assert light == sorted(light, reverse=True)
    assert light[0] > 1.3 * light[-1]


def test_a_shell_outlives_the_next_bang():
    bang = Moment(2.0, strike=20, age=0.1)
    both = replace(bang, earlier=(replace(bang, strike=5, age=0.7),))
    assert (draw("fireworks", both) - draw("fireworks", bang))[:90].max() > 0.5


def test_an_effect_lingers_and_then_fades():
    strength = np.array([0, 0.8, 0.1, 0, 0, 0, 0])
    times = np.arange(7) / 2
    np.testing.assert_allclose(
        lingering(strength, times, np.ones(7)), [0, 0.8, 0.8, 0.8, 0.4, 0.05, 0]
    )
    np.testing.assert_array_equal(lingering(strength, times, np.zeros(7)), strength)


@pytest.mark.long
def test_the_fastest_siren_takes_turns_and_flashes_less_than_three_times_a_second():
    times = np.arange(16) / 16 / MAX_TURNS_PER_SECOND
    walls = np.array(
        [
            draw("siren", Moment(time), "room", speed=MAX_TURNS_PER_SECOND).mean((0, 1))
            for time in times
        ]
    )
    redness = walls[:, 0] - walls[:, 2]
    assert redness.min() < -0.1 < 0.1 < redness.max()
    light = walls.sum(1)
    flashes = (light > np.roll(light, 1)) & (light > np.roll(light, -1))
    assert flashes.sum() * MAX_TURNS_PER_SECOND < 3


def test_fog_thickens_with_distance():
    red = np.mean([draw("smoke", Moment(time), color="red") for time in (1, 9, 17)], 0)
    fog = red[..., 0] - red[..., 1]
    assert fog[FAR_GROUND].mean() > 1.1 * fog[NEAR_GROUND].mean()


def test_smoke_rises_from_a_region_with_the_wind():
    picture = draw("smoke", region=np.s_[130:170, 60:120], color="red", wind=1)
    smoke = np.abs(picture - sample_scene().picture).max(-1)
    assert smoke[:125, 100:].mean() > 5 * smoke[:125, :60].mean()
    assert smoke[:125].max() > 0.2
    assert smoke[195:].max() < 0.01


def test_birds_fly_in_the_sky_and_more_start_up_at_a_call():
    def birds(age):
        moment = Moment(2.0, age=age)
        return (draw("birds", moment, "lake", density=0) - draw("birds", moment, "lake")).max(-1)

    calm = birds(9.0)
    startled = birds(0.3)
    assert 0 < calm.sum() < 0.8 * startled.sum()
    assert startled[84:].max() < 0.01
