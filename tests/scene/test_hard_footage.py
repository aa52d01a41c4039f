"""Dim light, jump cuts, scrolling screens, legs and blurred outlines."""

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import path_of
from lawn import parse_by_colour, view
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.drawing.flash_guard import FlashGuard
from soundini.rendering.materials.body import Body, Follower
from soundini.rendering.placement.wading import without_wading_feet
from soundini.scene.exposure import brighten
from soundini.scene.footage import Seen
from soundini.scene.legs import open_gaps
from soundini.scene.mattes import Mattes, matte_source
from soundini.scene.parser import SceneParser
from soundini.scene.parts import PARTS

SCENE = make.texture(108, 192, 1)


@pytest.fixture(autouse=True)
def pictures_are_parsed_once(monkeypatch):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)


def test_a_dim_room_is_parsed_like_a_bright_one_in_spite_of_its_lamp():
    lit = cv2.resize(view(), (640, 360))
    dim = lit // 5
    dim[:60, -60:] = 255
    bright, found = (matte_source().parts(x)[PARTS.index("person")] > 0.5 for x in (lit, dim))
    assert (bright & found).sum() > 0.8 * (bright | found).sum()


def test_a_lit_thing_on_black_is_not_brightened():
    picture = np.zeros_like(SCENE)
    picture[40:60, 80:100] = 200
    assert brighten(picture) is picture


@pytest.mark.parametrize("cut", [1, 3, 5, 6])
def test_no_matte_is_carried_over_a_jump_cut(cut):
    frames = [view(column=20 if number < cut else 90) for number in range(9)]
    source = matte_source()
    for frame, mattes in zip(frames, source.follow(frames), strict=True):
        assert np.abs(mattes.parts - source.parts(frame)).max() < 0.01


def test_a_jump_cut_is_no_flash():
    frames = [SCENE.copy() for _ in range(12)]
    for number, frame in enumerate(frames):
        frame[:, 72:120] = cv2.addWeighted(
            make.texture(108, 48, 2 + (number >= 6)), 0.3, frame[:, 72:120], 0, 90
        )
    assert not any(shot.is_hidden.any() for shot in path_of(frames).shots)


def scrolling():
    page = np.full((200, 192, 3), 255, np.uint8)
    for line in range(14):
        cv2.putText(page, str(7 ** (line + 20))[:14], (20, 14 * line), 0, 0.4, (0, 0, 0))
    return np.array([page[top : top + 108] for top in (0, 0, 5, 10, 15, 20, 20)])


@pytest.mark.parametrize("shown", [np.copy, np.invert, lambda x: x.swapaxes(1, 2).copy()])
def test_a_scrolling_page_is_no_camera(shown):
    (shot,) = path_of(shown(scrolling())).shots
    assert not shot.moved.any()


def test_a_tilt_under_a_white_sky_is_a_camera():
    tall = np.concatenate([np.full_like(SCENE[:60], 255), SCENE])
    (shot,) = path_of(tall[top : top + 108] for top in range(0, 15, 3)).shots
    assert 108 * shot.moved[-1, 1] == pytest.approx(-12, abs=1)


def test_a_flash_that_is_held_back_leaves_no_earlier_words():
    pages, mask = scrolling()[[0] * 9 + [2]], np.ones((108, 192), np.float32)
    frames = [Frame(x, mask, x // (2 - n % 2), Seen(x)) for n, x in enumerate(pages)]
    guard = FlashGuard(frames[0])
    *_, last = (guard.guarded(frame, n / 24, mask) for n, frame in enumerate(frames))
    assert last.edited.mean() < 0.8 * last.source.mean()
    paper, was_ink = pages[-1] == 255, pages[0] < 60
    beside = np.roll(was_ink, 2, 1) & (pages[0] == 255)
    assert last.edited[paper & was_ink].mean() < last.edited[paper & beside].mean() + 5


def test_a_flash_that_is_held_back_leaves_no_negative_of_the_pass_beneath():
    filmed, mask = np.full((108, 192, 3), 90, np.uint8), np.ones((108, 192), np.float32)
    burning, greyed = (np.full_like(filmed, x) for x in ((255, 140, 20), (220, 170, 130)))
    pairs = [(burning, greyed), (filmed, filmed)] * 6
    frames = [Frame(source, mask, edited, Seen(filmed)) for source, edited in pairs]
    guard = FlashGuard(frames[0])
    shown = np.int16([guard.guarded(x, n / 24, mask).edited for n, x in enumerate(frames)])
    assert (shown != [x.edited for x in frames]).any()
    assert (shown[..., 0] >= shown[..., 2]).all()


@pytest.mark.parametrize(("column", "radius"), [(138, 13), (172, 5)], ids=["dog", "goose"])
def test_what_is_kept_wades_with_its_legs_but_not_with_a_lowered_head(column, radius):
    head = cv2.circle(np.zeros((120, 200), np.float32), (column, 108 - radius), radius, 1, -1)
    animal = cv2.line(head.copy(), (120, 45), (column, 100), 1, radius)
    animal[30:70, 40:130] = animal[70:110, 44:52] = animal[70:110, 90:98] = 1
    kept = without_wading_feet(animal, [animal], Mattes(np.zeros((len(PARTS), 12, 20), np.float32)))
    assert kept[head > 0].min() == 1
    assert kept[100:, :100].max() == 0


def test_sand_between_legs_is_ground_but_a_sandy_spot_on_the_body_is_not():
    picture = np.full((144, 256, 3), (200, 180, 130), np.uint8)
    front = np.zeros((144, 256), np.float32)
    picture[20:120, 70:180], front[20:120, 70:180] = (90, 60, 40), 1
    gap, spot = np.s_[95:120, 90:110], np.s_[76:88, 135:150]
    picture[gap] = picture[spot] = picture[0, 0]
    opened = open_gaps(front, 1 - front, picture)
    assert opened[gap][5:, 5:-5].max() < 0.1
    assert opened[spot].min() == opened[20:120, 70:88].min() == 1


def test_a_material_takes_the_dark_rim_of_a_blurred_thing_and_spares_a_sharp_scene():
    mask = cv2.circle(np.zeros((200, 200), np.float32), (100, 100), 70, 1, -1)

    def around(picture):
        pose = Follower()(Seen(picture), picture, mask)
        bodies = (Body.of(pose, picture, mask, spills=each) for each in (False, True))
        return [body.source[pose.solid == 0].astype(int) for body in bodies]

    plain = np.dstack([200 * (1 - mask)] * 3).astype(np.uint8)
    before, after = around(cv2.GaussianBlur(plain, (0, 0), 3))
    assert before.min() < 130 < 185 < after.min()
    before, after = around(np.where(plain, make.texture(200, 200, 1) // 4 + 150, 0))
    assert np.abs(after - before).mean() < 0.1
