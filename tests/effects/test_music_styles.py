"""The styles of the effect for music."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.music import MusicSettings, choose_style, music
from soundini.kit.music import Music
from soundini.kit.scene import Moment
from soundini.kit.testing import _odd_scenes, sample_scene

STYLES = ["lights", "neon", "pulse", "glitch"]
STREET = sample_scene()
PERSON = np.s_[80:170, 158:182]


def drawn(style, scene=STREET, shake=0.0, **played):
    settings = MusicSettings(style=style, shake=shake)
    return music(replace(scene, settings=settings, moment=Moment(1.0, music=Music(**played))))


def difference(a, b):
    return float(np.abs(a - b).mean())


@pytest.mark.parametrize("style", STYLES)
def test_a_hit_shows_and_less_so_in_a_quiet_passage(style):
    loud, quiet = (
        difference(drawn(style, age=0, energy=energy), drawn(style, age=1, energy=energy))
        for energy in (1.0, 0.0)
    )
    assert loud > 0.005
    assert quiet < 0.75 * loud


@pytest.mark.parametrize("style", STYLES)
def test_colours_follow_the_harmony(style):
    assert difference(drawn(style, harmony=0.0), drawn(style, harmony=0.5)) > 0.005


@pytest.mark.parametrize("style", STYLES)
def test_frames_of_any_shape_are_drawn_at_a_drop(style):
    for scene in _odd_scenes():
        assert np.isfinite(drawn(style, scene, 1.0, since_drop=0.0)).all()


@pytest.mark.parametrize("style", STYLES)
def test_nothing_zooms_under_a_mask(style):
    masked = replace(STREET, matte=np.triu(STREET.matte))
    np.testing.assert_array_equal(drawn(style, masked, 3.0), drawn(style, masked))


def test_beams_sweep_behind_people():
    change = np.abs(drawn("lights", phase=0.25) - drawn("lights", phase=0.75))
    assert change[PERSON].mean() < 0.5 * change[PERSON[0]].mean()


def test_lamps_do_not_jump_at_the_end_of_a_bar():
    end = drawn("lights", bar=1, bar_before=0, phase=1.0)
    assert difference(end, drawn("lights", bar=2, bar_before=1, phase=0.0)) < 1e-3


def test_neon_outlines_a_person():
    row = drawn("neon")[125].min(-1)
    assert min(row[143:152].max(), row[188:197].max()) > 0.6 > row[PERSON[1]].max()


def test_lights_play_on_a_figure_that_is_the_region():
    figure = replace(STREET, matte=np.float32(STREET.layers.front > 0.5))
    source = STREET.picture[PERSON]
    masked, whole = (difference(drawn("lights", each)[PERSON], source) for each in (figure, STREET))
    assert masked > 1.5 * whole


def test_drums_and_bass_choose_the_style():
    recordings = [(2.5, 0.0), (8.0, 0.02), (7.0, 0.2), (5.0, 0.15)]
    assert [choose_style(Music(punch=punch, depth=depth)) for punch, depth in recordings] == STYLES
