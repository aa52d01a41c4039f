"""A person on a lawn, and a parser that goes by colours."""

from functools import cache

import cv2
import numpy as np

import media_factory as make
from soundini.scene.parts import PARTS

SIZE = HEIGHT, WIDTH = 72, 128
SKY, LAWN, COAT = (90, 140, 210), (90, 170, 70), (200, 70, 60)
CAR, FUR, CUP = (150, 40, 200), (190, 190, 30), (30, 190, 190)
PERSON = np.s_[12:52, 20:36]


def parse_by_colour(_parser, picture):
    """See a person in red, ground in green and sky in blue. Grey and glare are a building.

    Exactly the colours ``CAR``, ``FUR`` and ``CUP`` are a vehicle, an animal and a loose thing.
    """
    colors = cv2.resize(picture, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
    parts = np.array([PARTS.index(name) for name in ("person", "ground", "sky", "building")])
    is_seen = (np.ptp(colors, axis=2) > 4) & (colors.min(2) < 200)
    kinds = np.where(is_seen, colors.argmax(2), 3)
    labels = parts[kinds]
    for color, name in ((CAR, "vehicle"), (FUR, "animal"), (CUP, "other")):
        labels[np.abs(colors - np.array(color)).max(2) < 16] = PARTS.index(name)
    return np.eye(len(PARTS), dtype=np.float32)[:, labels]


def cloth(height, width, color, seed):
    return np.uint8(color + (make.texture(height, width, seed)[..., :1] - 128.0) / 3)


@cache
def view(up=0, horizon=26, seed=0, column=20):
    """Return a person on a lawn, seen by a camera that has turned up by some rows."""
    world = cloth(2 * HEIGHT, WIDTH, SKY, seed)
    world[HEIGHT + horizon :] = cloth(HEIGHT - horizon, WIDTH, LAWN, seed + 1)
    world[HEIGHT + 12 : HEIGHT + 52, column : column + 16] = cloth(40, 16, COAT, seed + 2)
    return world[HEIGHT - up : 2 * HEIGHT - up]


def with_thing(frame, place, color):
    frame = frame.copy()
    frame[place] = color
    return frame


def with_person(frame, left, wide, rows=np.s_[:]):
    frame = frame.copy()
    columns = np.arange(max(left, 0), min(left + wide, WIDTH))
    frame[rows, columns] = cloth(HEIGHT, wide, COAT, 7)[rows, columns - left]
    return frame
