"""What the canvas takes care of for every effect, and the contract that checks the rest."""

import inspect
from dataclasses import replace
from itertools import count

import numpy as np
import pytest

from soundini import kit
from soundini.kit import Canvas, Factor, Moment, Particles, Settings, effect
from soundini.kit.testing import check_effect, sample_scene

STREET = sample_scene()
PERSON = np.s_[90:160, 160:180]
ROAD = np.s_[190:, 220:]
REGION = np.zeros(STREET.size, np.float32)
REGION[:, 100:] = 1
GRAINS = [Particles("grains", spacing=40, length=40, width=1)]

PARTS = {
    "paint": lambda canvas: canvas.paint(0.8, "red"),
    "light": lambda canvas: canvas.light(np.ones((3, 5)), "#40a0ff"),
    "grade": lambda canvas: canvas.grade(gain=(1, 0.5, 0.5), saturation=0.5, contrast=1.3),
    "fog": lambda canvas: canvas.fog("white", 0.9, gusts=1),
    "clouds": lambda canvas: canvas.clouds("black"),
    "particles": lambda canvas: canvas.particles(GRAINS, "white"),
    "wet_ground": lambda canvas: canvas.wet_ground(),
    "settle": lambda canvas: canvas.settle("white", "grey"),
}


def change(draw, edge="parts", **scene):
    declared = effect("test", edge=edge)(lambda _, canvas: draw(canvas))
    return np.abs(declared(replace(STREET, **scene)) - STREET.picture).mean(-1)


@pytest.mark.parametrize("part", PARTS)
def test_a_part_follows_the_amount(part):
    tiny, half, full = (change(PARTS[part], amount=amount).mean() for amount in (0.02, 0.5, 1))
    assert tiny < 0.1 * full < half < 0.8 * full


@pytest.mark.parametrize("method", ["paint", "light"])
@pytest.mark.parametrize(("row", "hidden"), [(None, False), (0, True), (120, True), (210, False)])
def test_people_hide_what_stands_behind_them(method, row, hidden):
    changed = change(lambda canvas: getattr(canvas, method)(1, "white", row=row))
    assert changed[ROAD].min() > 0.5
    assert (changed[PERSON].mean() < 0.05) == hidden


@pytest.mark.parametrize("edge", ["parts", "wide", "narrow"])
def test_an_effect_fades_out_towards_the_edge_of_its_region(edge):
    across = change(PARTS["paint"], edge, matte=REGION)[200]
    assert across[:104].max() < 0.02
    assert np.abs(np.diff(across)).max() < 0.05
    assert across[-20:].min() > 0.3


def test_a_few_lit_pixels_get_the_light_that_many_would():
    light = np.full(STREET.size, 0.5)
    many = change(lambda canvas: canvas.light(light, "orange"))
    light[1:] = 0
    few = change(lambda canvas: canvas.light(light, "orange"))
    assert few[0] == pytest.approx(many[0], abs=1e-6)
    assert not few[1:].any()


def test_the_camera_shakes_after_an_onset_but_not_under_a_mask():
    def shake(canvas):
        canvas.shake(10, fade=0.2)

    assert change(shake, moment=Moment(1.0)).max() > 0.1
    assert not change(shake, moment=Moment(1.0, age=3.0)).any()
    assert change(shake, moment=Moment(1.0), matte=REGION).max() < 1e-4


@pytest.mark.parametrize(("heading", "axis"), [((0, 1), 0), ((0, -1), 0), ((1, 0), 1)])
def test_streaks_lie_along_their_way(heading, axis):
    streaks = change(PARTS["particles"], moment=Moment(heading=heading))
    along, across = (np.abs(np.diff(streaks, axis=each)).mean() for each in (axis, 1 - axis))
    assert along < 0.3 * across


class Unused(Settings):
    size: Factor = 1.0
    """Does nothing."""


CALLS = count()


@pytest.mark.parametrize(
    ("draw", "declared", "complaint"),
    [
        (lambda scene, canvas: None, {}, "larger amount"),
        (lambda scene, canvas: canvas.picture.fill(0), {}, "larger amount"),
        (lambda scene, canvas: scene.picture.fill(0), {}, "leave the scene"),
        (lambda scene, canvas: canvas.paint(1 / (1 + next(CALLS)), "red"), {}, "same way"),
        (lambda scene, canvas: canvas.paint(1, "red"), {"settings": Unused}, "setting size"),
    ],
)
def test_the_contract_finds_what_is_wrong(draw, declared, complaint):
    with pytest.raises(AssertionError, match=complaint):
        check_effect(replace(effect("wrong", **declared)(draw), description="Be wrong."))


def test_the_air_stretches_fields_of_any_size():
    scene = sample_scene("street")
    rng = np.random.default_rng(0)
    fields = [rng.random(size, np.float32) for size in ((9, 16), scene.size, (5, 1))]
    gain, alpha, light = fields
    canvas = Canvas(scene)
    air = canvas.air("white")
    air.brighten(gain)
    air.cover(alpha, light)
    gain, alpha, light = (scene.enlarged(each)[..., None] for each in fields)
    expected = scene.picture * gain * (1 - alpha) + alpha * light
    assert np.allclose(canvas.picture, expected, atol=1e-5)


@pytest.mark.parametrize("name", kit.__all__)
def test_every_signature_of_the_kit_can_be_inspected(name):
    found = getattr(kit, name)
    members = [*vars(found).values()] if inspect.isclass(found) else [found]
    for function in filter(inspect.isfunction, members):
        inspect.signature(function)
