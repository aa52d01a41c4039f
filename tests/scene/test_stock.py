"""What is drawn takes on the levels, sharpness and grain of the footage."""

import cv2
import numpy as np
import pytest

from soundini.scene.stock import CameraLook, defocus_of, motion_blur

PATCH = np.s_[60:120, 100:200]


def film(*, grain=0.0, blur=0.0, levels=(0, 255)):
    picture = np.full((216, 384), 128.0)
    picture[:, 20:40], picture[:, 300:320] = levels
    if blur:
        picture = cv2.GaussianBlur(picture, (0, 0), blur)
    picture += np.random.default_rng(0).normal(0, grain, picture.shape)
    return np.dstack([picture.round().clip(0, 255).astype(np.uint8)] * 3)


def squares():
    small = np.random.default_rng(0).integers(256, size=(12, 20, 3), dtype=np.uint8)
    return cv2.resize(small, (640, 360), interpolation=cv2.INTER_NEAREST)


def with_patch(source, level, time=0.0):
    drawn = source.copy()
    drawn[PATCH] = level
    return CameraLook.of(source).filmed(source, drawn, time)


def test_what_was_not_drawn_stays():
    source = film(grain=4, blur=2, levels=(14, 240))
    assert np.array_equal(CameraLook.of(source).filmed(source, source.copy(), 0.0), source)


@pytest.mark.parametrize("levels", [(0, 255), (14, 240)])
def test_nothing_is_darker_or_brighter_than_the_footage_can_be(levels):
    source = film(levels=levels)
    assert tuple(with_patch(source, level)[90, 150, 0] for level in (0, 255)) == levels


def test_edges_are_soft_in_soft_footage_only():
    sharp, soft = (with_patch(film(blur=blur), 220)[90, 100, 0] for blur in (0, 2))
    assert soft < 205 < sharp == 220


def test_grain_goes_on_over_what_is_drawn_and_changes_with_time():
    first, second = (with_patch(film(grain=4), 220, time)[PATCH] for time in (0.0, 0.04))
    assert 2.5 < first.std() < 5
    assert not np.array_equal(first, second)
    assert with_patch(film(), 220)[PATCH].std() == 0


def test_what_is_drawn_is_blurred_along_the_way_of_a_panning_camera():
    panned = cv2.blur(squares(), (13, 1))
    pan = motion_blur(panned, np.zeros((9, 16), np.float32), (0.1, 0))
    source = film()
    drawn = source.copy()
    drawn[PATCH] = 220
    drawn = CameraLook.of(source).filmed(source, drawn, 0.0, pan)[..., 0]
    assert drawn[90, 102] < 205  # inside its left edge
    assert drawn[62, 150] == 220  # and its upper one


def test_the_defocus_is_that_of_the_background_and_not_of_a_sharp_figure():
    sharp, soft = (np.float32(film(blur=blur)[..., 0] / 255) for blur in (0, 5))
    background = np.ones_like(soft)
    soft[PATCH] = background[PATCH] = 0
    assert defocus_of(sharp, background) == defocus_of(soft, 0 * background) == 0
    assert defocus_of(soft, background) > 2


@pytest.mark.parametrize(("length", "speed", "found"), [(1, 30, 0), (13, 30, 13), (13, 0, 0)])
def test_motion_blur_is_read_from_the_background_of_a_pan(length, speed, found):
    picture = cv2.blur(squares(), (length, 1))
    front = np.zeros(picture.shape[:2], np.float32)
    picture[100:300, 300:360], front[100:300, 300:360] = 255, 1  # the camera follows it
    kernel = motion_blur(picture, front, (speed / len(picture), 0))
    rows, columns = (0, 0) if kernel is None else (np.count_nonzero(kernel.sum(n)) for n in (1, 0))
    assert columns == pytest.approx(found, rel=0.5)
    assert rows <= 1
