"""Effects combine as light does, in any order, within one pass and over passes."""

from dataclasses import replace

import numpy as np
import pytest

from cue_factory import cues_of, frame_of, steady
from soundini import load_preset
from soundini.effects.registry import builtin_effects
from soundini.errors import ConfigError
from soundini.kit import effect
from soundini.kit.compose import Composition, Take
from soundini.kit.testing import SIZE, sample_scene
from soundini.rendering.drawing.draw import Drawing
from soundini.rendering.drawing.settings import effect_settings
from thinning import crossed

pytestmark = pytest.mark.long

STREET = sample_scene()
FRAME = frame_of(np.rint(255 * STREET.picture).astype(np.uint8), parts=STREET.layers.shares)
LIGHTS = ("fire", "explosion", "sparks", "fireworks", "siren", "thunderstorm", "music", "impact")
DARKS = ("night", "thunderstorm", "underwater", "rain", "smoke", "music", "fireworks")


def drawn(frame, cues):
    recipe = load_preset("fast")
    drawing = Drawing(recipe, effect_settings(cues.effects.values(), {}), SIZE, SIZE)
    return next(drawing.run(iter([frame.passed_on(frame.mask)]), cues))


def in_passes(*names):
    frame = FRAME
    for name in names:
        frame = drawn(frame, steady(name, 1, first=24))
    return frame.edited


def in_one_pass(*effects, moments=(STREET.moment,)):
    chosen = [builtin_effects().get(each, each) for each in effects]
    takes = [Take(each, each.settings(), 1.0, moments) for each in chosen]
    work = Composition(FRAME.seen, FRAME.mask, takes, seed=1, spread=False, layout=None)
    return work.draw(FRAME.source)


@pytest.mark.parametrize("names", [("fire", "night"), ("night", "fire")])
def test_a_fire_shines_in_the_night(names):
    both, night = in_passes(*names), in_passes("night")
    flames = in_passes("fire")[..., 0] > 240
    assert flames.mean() > 0.01
    assert np.median(both[flames, 0]) > 230
    assert both[:20, :60].mean() < 0.3 * FRAME.source[:20, :60].mean()
    lit = (both[..., 0] > 1.5 * night[..., 0] + 5) & (both[..., 0] < 180)
    assert lit.mean() > 0.05


@pytest.mark.parametrize(
    ("light", "dark"), [case for case in crossed(LIGHTS, DARKS) if len(set(case.values)) == 2]
)
def test_no_light_is_put_out_by_a_later_darkness(light, dark):
    moments = [replace(STREET.moment, age=0.12)]
    alone = in_one_pass(light, moments=moments).max(-1)
    gained = alone.astype(int) - FRAME.source.max(-1)
    shines = gained >= np.quantile(gained, 0.999)
    later = in_one_pass(light, dark, moments=moments).max(-1)
    assert later[shines].mean() > 0.8 * alone[shines].mean()


def test_effects_that_are_heard_together_combine_too():
    first, second = (
        drawn(FRAME, cues_of(names, [[0.5, 0.5]], first=24)).edited[..., 0]
        for names in (("fire", "night"), ("night", "fire"))
    )
    assert (first > 230).sum() > 0.9 * (second > 230).sum() > 100


def test_a_third_pass_goes_below_the_light_of_the_first():
    assert np.array_equal(in_passes("fire", "night", "sea"), in_passes("sea", "fire", "night"))


def test_what_was_sampled_is_not_drawn_again():
    burning = drawn(FRAME, steady("fire", 1, first=24))
    sampled = replace(burning, edited=np.zeros_like(burning.edited))
    night = steady("night", 1)
    expected = drawn(replace(FRAME, edited=sampled.edited), night)
    assert np.array_equal(drawn(sampled, night).edited, expected.edited)


def test_plug_ins_without_layers_combine():
    @effect("lamp")
    def lamp(scene, canvas):
        canvas.light(0.9, "red")

    @effect("shade")
    def shade(scene, canvas):
        canvas.picture *= 0.2

    assert in_one_pass(lamp, "night")[..., 0].mean() > 220
    assert np.array_equal(in_one_pass("fire", shade), in_one_pass(shade, "fire"))
    assert np.array_equal(in_one_pass(lamp, shade), in_one_pass(shade, lamp))


def test_the_camera_shakes_the_light_too():
    @effect("jolt")
    def jolt(scene, canvas):
        canvas.shake(40)

    flames = in_one_pass("fire")[..., 0] > 240
    for order in (("fire", jolt), (jolt, "fire")):
        assert (in_one_pass(*order)[flames, 0] > 240).mean() < 0.8


def test_several_exposures_combine():
    moments = [STREET.moment] * 2
    assert np.array_equal(
        in_one_pass("fire", "night", moments=moments), in_one_pass("fire", "night")
    )


def test_an_unknown_layer_is_named():
    @effect("lost")
    def lost(scene, canvas):
        yield "top"

    with pytest.raises(ConfigError, match="the layer 'top' must be one of"):
        in_one_pass(lost)


def test_a_later_effect_sees_the_scene_as_it_was_filmed():
    """Wet ground was taken for a part of the figure on it, and drops for grain."""
    both = in_passes("rain", "siren").astype(float)
    assert both[182:192, 150:190].mean() < 1.3 * both[200:210, 150:190].mean()
    assert np.abs(both - in_passes("siren", "rain")).mean() < 6
    seen = []

    @effect("probe", layer="lens")
    def probe(scene, canvas):
        seen.append([scene.filmed, scene.layers.front, scene.ground, canvas.sky])

    in_one_pass(probe)
    in_one_pass("rain", "night", probe)
    assert all(map(np.array_equal, *seen, strict=True))
