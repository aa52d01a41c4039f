"""The camera's path and cuts."""

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.cues.camera import CameraPath

HEIGHT, WIDTH = SIZE = 108, 192


def path_of(frames):
    path = CameraPath()
    for frame in frames:
        path.add(frame)
    return path


def pan(seed, count=5):
    """Return frames of a texture that goes 4 pixels to the right and 2 up in each."""
    picture = make.texture(*SIZE, seed)
    return [np.roll(picture, (-2 * i, 4 * i), (0, 1)) for i in range(count)]


def test_the_path_begins_anew_at_a_cut():
    path = path_of([*pan(1), *pan(2)])
    assert path.moved[4] == pytest.approx((16 / HEIGHT, -8 / HEIGHT), rel=0.1)
    assert path.moved[5] == (0, 0)
    assert path.moved[9] == pytest.approx(path.moved[4], rel=0.1)
    assert path.moved_since([2] * 10)[4] == pytest.approx((8 / HEIGHT, -4 / HEIGHT), rel=0.1)
    assert path.moved_since([2] * 10)[9].tolist() == list(path.moved[9])


def test_a_flash_is_no_cut():
    frames = pan(1)
    frames[2] = cv2.convertScaleAbs(frames[2], alpha=1.3, beta=40)
    assert path_of(frames).moved[4] == pytest.approx((16 / HEIGHT, -8 / HEIGHT), rel=0.1)
