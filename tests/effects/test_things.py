"""Effects belong to the object that the user has chosen, and a mask outranks the parser."""

import numpy as np
import pytest

from cue_factory import steady
from soundini.base.boxes import Box
from soundini.effects.registry import builtin_effects
from soundini.kit import Thing, effect
from soundini.kit.compose import Composition, Take
from soundini.kit.scene import Moment
from soundini.kit.testing import SIZE, sample_scene
from soundini.rendering.drawing.draw import velocities_of
from soundini.scene.footage import Seen
from soundini.scene.mattes import Mattes

CUP = np.s_[150:190, 250:290]


def field(box):
    values = np.zeros(SIZE, np.float32)
    values[box] = 1
    return values


def change(chosen, box=CUP, velocity=(0.0, 0.0), place="street", is_thing=True):
    """Return what an effect adds to a street with a blue cup, which the parser takes for ground."""
    chosen = builtin_effects().get(chosen, chosen)
    scene = sample_scene(place)
    picture = np.round(255 * scene.picture).astype(np.uint8)
    picture[CUP] = (40, 90, 200)
    mask = field(box)
    takes = [Take(chosen, chosen.settings(), 1.0, [Moment(1.0, (0.0, -90.0), age=0.2)])]
    seen = Seen(picture, Mattes(scene.layers.shares))
    thing = Thing(mask, velocity) if is_thing else None
    drawn = Composition(seen, mask, takes, seed=1, spread=is_thing, layout=None, thing=thing).draw(
        picture
    )
    return drawn.astype(int) - picture


def test_flames_rise_above_a_thing_and_light_the_ground_beside_it():
    red = change("fire")[..., 0]
    assert (red[120:150, 250:290] > 100).mean() > 0.3
    assert red[165:190, 295:310].mean() > 8
    assert np.abs(red[:, :100]).max() < 8


@pytest.mark.parametrize("name", ["fire", "smoke"])
def test_what_rises_trails_behind_a_thing(name):
    def column(right):
        weights = np.abs(change(name, velocity=(right, 0.0))[90:145]).sum((0, 2)) ** 2
        return np.average(np.arange(SIZE[1]), weights=weights)

    assert column(1.0) + 10 < column(0.0) < column(-1.0) - 10


@pytest.mark.parametrize("name", ["music", "sparks", "smoke", "shatter"])
def test_a_thing_is_taken_and_not_its_neighbour(name):
    added = change(name).max(-1)
    assert (added[135:200, 240:300] > 50).mean() > 0.05
    assert (added[60:190, 140:200] > 50).mean() < 0.01


@pytest.mark.long
@pytest.mark.parametrize("name", builtin_effects())
@pytest.mark.parametrize("box", [CUP, np.s_[:1, :1], np.s_[:, :]], ids=["cup", "speck", "all"])
def test_every_effect_draws_on_things_of_any_size(name, box):
    changed = change(name, box)
    assert box is not CUP or np.abs(changed[120:210, 220:320]).mean() > 0.5


def test_a_plug_in_gets_the_surroundings_of_a_thing_or_the_whole_frame():
    def veil(scene, canvas):
        assert scene.thing.centre == pytest.approx((169.5, 269.5))
        canvas.paint(1.0, "white", row=0)

    around = change(effect("veil")(veil))
    assert around[140:148, 260:280].min() > 50
    assert not around[:, :100].any()
    assert not around[155:185, 255:285].any()
    assert change(effect("veil", takes_things=True)(veil))[120:, :100].min() > 50


def test_a_thing_that_the_camera_follows_moves_through_the_scene():
    cues = steady("fire", 12, first=5)
    cues.camera[:, 0] = -0.5 * cues.times
    bounds = [None, *[Box(10, 10, 20, 20)] * 11]
    velocities = velocities_of(bounds, (100, 200), cues)
    assert list(velocities) == list(range(6, 17))
    assert np.allclose(list(velocities.values()), (0.5, 0), atol=0.01)


def test_water_covers_what_the_parser_takes_for_a_car_inside_a_mask():
    changed = np.abs(change("sea", np.s_[110:, :], place="car", is_thing=False)).max(-1)
    assert (changed[135:150, 130:240] > 10).mean() > 0.95
