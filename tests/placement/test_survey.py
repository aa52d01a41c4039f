"""Layouts of shots, and effects that stay on the ground."""

import json
import weakref
from dataclasses import replace

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import footage, layouts_of, path_of, turned
from soundini.editing.jobs.cues import pack_layouts, unpack_layouts
from soundini.effects.fire import fire
from soundini.effects.fire.fuel import FireSite
from soundini.effects.river import river
from soundini.kit.scene import Moment, Scene
from soundini.rendering.placement.survey import survey_shot
from soundini.scene.camera import CameraPath
from soundini.scene.layers import Layers
from soundini.scene.mattes import ParsedMattes
from soundini.scene.parts import PARTS
from thinning import extra

HEIGHT, WIDTH = SIZE = 108, 192


def pan(seed, count=5):
    """Return frames of a texture that goes 4 pixels to the right and 2 up in each."""
    picture = make.texture(*SIZE, seed)
    return [np.roll(picture, (-2 * i, 4 * i), (0, 1)) for i in range(count)]


def filmed(frames):
    frames = list(frames)
    return footage(len(frames), pictures=frames)


@pytest.fixture
def ground_below(monkeypatch):
    """See sky in the upper half of every picture, and ground below."""
    shares = np.zeros((len(PARTS), *SIZE), np.float32)
    shares[PARTS.index("sky"), : HEIGHT // 2] = 1
    shares[PARTS.index("ground"), HEIGHT // 2 :] = 1
    monkeypatch.setattr(ParsedMattes, "parts", lambda _, picture: shares)
    return shares


def test_each_shot_has_its_own_places(ground_below):
    first, *_, last = layouts_of(filmed([*pan(1), *pan(2)]), [fire])
    assert first.low is not last.low


def test_a_hedge_in_front_of_a_field_does_not_lower_the_horizon(ground_below):
    ground_below[:, -16:] = np.eye(len(PARTS))[PARTS.index("plants"), :, None, None]
    first, *_ = layouts_of(filmed(pan(1)), [fire])
    assert first.horizon == pytest.approx(0.5, abs=0.1)


def test_a_fire_stays_on_the_ground_that_passes_faster_than_the_background(ground_below):
    far, near = make.texture(*SIZE, 1), make.texture(*SIZE, 2)
    frames = [
        np.concatenate([np.roll(far, i, 1)[: HEIGHT // 2], np.roll(near, 3 * i, 1)[HEIGHT // 2 :]])
        for i in range(11)
    ]
    found = layouts_of(filmed(frames), [fire])
    before, after = (FireSite(**found[i].sites["fire"]["ground"][0]) for i in (0, 10))
    assert HEIGHT * (after.left - before.left) == pytest.approx(30, abs=3)
    assert HEIGHT * (after.right - before.right) == pytest.approx(30, abs=3)
    assert after.row == pytest.approx(before.row, abs=0.01)


def test_a_fire_stays_when_something_runs_over_its_ground(ground_below):
    ground, dog = make.texture(*SIZE, 1) // 4 + 100, make.texture(50, 90, 2)
    frames = [np.pad(ground, ((0, 0), (90, 200), (0, 0))) for _ in range(48)]
    for number, frame in enumerate(frames[8:40]):
        frame[-50:, 9 * number : 9 * number + 90] = dog
    found = layouts_of(filmed(frame[:, 90 : 90 + WIDTH] for frame in frames), [fire])
    assert HEIGHT * np.ptp([each.sites["fire"]["ground"][0]["left"] for each in found]) < 1
    assert HEIGHT * np.abs([each.drift for each in found]).max() < 2


def test_a_fire_grows_as_the_camera_comes_nearer(ground_below):
    picture = make.texture(*SIZE, 3)
    frames = [
        cv2.warpAffine(
            picture,
            cv2.getRotationMatrix2D((WIDTH / 2, HEIGHT / 2), 0, 1.02**i),
            (WIDTH, HEIGHT),
            borderMode=cv2.BORDER_REFLECT,
        )
        for i in range(11)
    ]
    found = layouts_of(filmed(frames), [fire])
    assert FireSite(**found[10].sites["fire"]["ground"][0]).height / FireSite(
        **found[0].sites["fire"]["ground"][0]
    ).height == pytest.approx(1.02**10, rel=0.08)


def river_at(path, number, shares):
    """Return the change that a river without a current makes in a frame."""
    grey = np.full((*SIZE, 3), 0.5, np.float32)
    moment = Moment(camera=tuple(HEIGHT * path.shots[0].moved[number]))
    matte = np.ones(SIZE, np.float32)
    scene = Scene(
        grey,
        Layers(shares, grey),
        matte,
        1.0,
        0,
        moment,
        shot_layout=layouts_of(replace(footage(len(path)), camera=path), [river])[number],
    )
    return (river(scene) - grey).mean(-1)


def test_a_river_stays_on_the_ground_that_passes_faster_than_the_background(ground_below):
    far, near = make.texture(*SIZE, 1), make.texture(*SIZE, 2)
    path = path_of(np.concatenate([far[:70], np.roll(near, 3 * i, 1)[70:]]) for i in range(7))
    before, after = (river_at(path, number, ground_below)[88:94] for number in (0, 6))
    shift = min(range(30), key=lambda right: np.abs(np.roll(before, right, 1) - after).mean())
    assert shift == pytest.approx(18, abs=3)


def test_a_river_grows_with_a_zoom(ground_below):
    path = path_of(turned(make.texture(*SIZE, 1), 0, 1.05**i) for i in range(11))
    before, after = (river_at(path, number, ground_below) for number in (0, 10))
    grown, wet = (np.abs(each) > 0.02 for each in (turned(before, 0, 1.05**10), after))
    assert (grown & wet).sum() / (grown | wet).sum() > 0.9


@pytest.mark.parametrize("way", [1, -1])
def test_water_without_ground_stays_in_the_scene_when_the_camera_tilts(ground_below, way):
    ground_below[:] = np.eye(len(PARTS))[PARTS.index("plants"), :, None, None]
    tall = make.texture(2 * HEIGHT, WIDTH, 1)
    path = path_of(tall[top : top + HEIGHT] for top in [60, 60, *range(60, -1, -6)][::way])
    low, higher, high = (
        (np.abs(river_at(path, number, ground_below)) > 0.02).any(1).sum()
        for number in range(13)[::way][::6]
    )
    assert low > 0.3 * HEIGHT
    assert low - higher == pytest.approx(24, abs=3)
    assert high == 0


@pytest.mark.long
@pytest.mark.parametrize("speed", [extra(-5), 5])
def test_a_river_stays_in_sight_on_a_long_way_and_back(ground_below, speed):
    picture = make.texture(*SIZE, 1)
    path = CameraPath()
    for way in (range(120), range(120, 0, -1)):
        for i in way:
            path.add(np.roll(picture, speed * i, 1))
        assert (np.abs(river_at(path, 119, ground_below)[HEIGHT // 2 :]) > 0.02).mean() > 0.2


def test_only_the_shot_that_is_needed_is_parsed(ground_below, monkeypatch):
    parsed = []
    monkeypatch.setattr(ParsedMattes, "parts", lambda _, p: parsed.append(p) or ground_below)
    found = layouts_of(filmed([*pan(1), *pan(2), *pan(3)]), [fire])
    assert len(found) == 15
    assert found[5].low is found[9].low
    assert len({picture.tobytes() for picture in parsed}) == 1


@pytest.fixture
def packed(ground_below):
    found = layouts_of(filmed([*pan(1), *pan(2)]), [fire])
    arrays, facts = pack_layouts(found)
    return found, arrays, json.loads(json.dumps(facts))


def assert_same(layouts, others):
    for one, other in zip(layouts, others, strict=True):
        maps = dict.fromkeys(("open", "low", "walls", "waters"))
        assert vars(one) | maps == vars(other) | maps
        for name in maps:
            np.testing.assert_equal(vars(getattr(one, name)), vars(getattr(other, name)))


def test_stored_layouts_come_back_as_they_were(packed):
    found, arrays, facts = packed
    assert len(arrays) == 16
    assert_same(found, unpack_layouts({**arrays, "more": np.zeros(1)}, {**facts, "more": 1}))


@pytest.mark.long
@pytest.mark.parametrize("value", [None, "x", [1, 2, 3]])
def test_anything_else_is_refused(packed, value):
    _, arrays, facts = packed
    intact = facts["frames"][3]
    for name in ("horizon", "open", "drift", "sites"):
        facts["frames"][3] = intact | {name: value}
        with pytest.raises((LookupError, TypeError, ValueError)):
            unpack_layouts(arrays, facts)


def test_the_views_of_earlier_shots_leave_the_memory(ground_below):
    film = filmed([*pan(1), *pan(2)])
    first = survey_shot(film, film.camera.shots[0])
    layouts = first.lay_out([fire], [])
    view = weakref.ref(first.shot.views[0])
    survey_shot(film, film.camera.shots[1])
    assert view() is None
    assert [x.sites for x in first.lay_out([fire], [])] == [x.sites for x in layouts]
