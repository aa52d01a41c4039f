"""Set a world on fire, with rows of flames from the horizon to the camera. All show one sampled picture."""

import math

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blend, blur, scale, screen, smoothstep, tint
from soundini.base.seeds import stable_seed
from soundini.compositing.elements import add_flash, add_sparks, flame_size, reshaping
from soundini.compositing.fronts import FULL_FROM
from soundini.compositing.layers import lay_over
from soundini.compositing.place import Place
from soundini.compositing.stream import Frame
from soundini.kit.layout import Spot

_BEHIND = ((0.0, 0.3, 0.6), (0.35, 0.55, 0.85), (0.75, 0.95, 1.0))
"""Rows behind the subject: how far each stands from the horizon to its feet, its height in picture heights, its brightness."""
_BEFORE, _CLEARING = 0.55, 0.3
"""Height of the row along the frame's bottom, and the distance from the subject within which it stays low."""
_WIDTH, _SPACING = 1.4, 0.7
"""Width of a picture of flames in its heights, and the distance between two in its widths."""
_ASH, _FIRELIGHT = 0.3, np.array([1.0, 0.42, 0.12], np.float32)
"""Share of its brightness that the ground keeps, and the colour of the light on it."""
_RISE = 0.035
"""How far smoke billows, in picture heights."""


def show_blaze(place: Place, flames: np.ndarray, *, is_wall: bool) -> Frame:
    """Return the frame with a burning world, given premultiplied RGBA of a wall of flames or else of an explosion."""
    at, (height, width) = place.at, place.size
    behind, before = np.zeros((2, height, width, 4), np.float32)
    feet = min(float(place.stance.feet[place.frame]), 1.1)
    if is_wall:
        for number, (share, size, brightness) in enumerate(_BEHIND):
            row = place.horizon + 0.03 + share * (feet - place.horizon - 0.03)
            _lay_row(
                place,
                behind,
                flames * (brightness, brightness**1.5, brightness**2, 1),
                number,
                row,
                size,
            )
        _lay_row(place, before, flames, len(_BEHIND), 1.1, _BEFORE)
        add_sparks(before, at, Spot(1, width / height / 2, 1, width / height))
    else:
        cloud = Spot(place.horizon + 0.12, width / height / 2 + place.turn, 1.0, 1.1)
        lay_over(behind, flames, cloud)
        add_flash(behind, at, cloud, at.age)
    glow = blur(
        cv2.resize(behind[..., 0] + before[..., 0], (48, 32), interpolation=cv2.INTER_AREA), 3
    )
    glow = cv2.resize(glow, (width, height), interpolation=cv2.INTER_CUBIC)
    floor = place.floor()
    ground = _ASH * floor + tint(glow * (0.15 + floor[..., 0]), _FIRELIGHT)
    plate = blend(ground, _billowing(place), place.far.banks)
    screen(plate, tint(0.45 * glow, _FIRELIGHT).clip(0, 1))
    plate = place.with_shadows(plate, 0)
    plate = add_scaled(behind[..., :3].copy(), plate, 1 - behind[..., 3].clip(0, 1)).clip(0, 1)
    return place.show(plate, min(1, at.held / FULL_FROM), before=before)


def _lay_row(
    place: Place, layer: np.ndarray, flames: np.ndarray, number: int, row: float, size: float
) -> None:
    """Lay copies of the flames side by side. They move with the ground on their row, and each has an outline of its own."""
    at, aspect = place.at, layer.shape[1] / len(layer)
    size *= flame_size(at) * min(1, aspect) ** 0.3
    step, shift = _SPACING * _WIDTH * size, place.travel_at(row)
    sides = smoothstep(np.abs(np.linspace(-1, 1, flames.shape[1], dtype=np.float32)), 1, 0.75)
    flames = (flames * sides[:, None]).astype(np.float32)
    for copy in range(math.floor(-shift / step) - 1, math.ceil((aspect - shift) / step) + 2):
        chance = np.random.default_rng(stable_seed(at.seed, number, copy))
        column = shift + step * (copy + chance.uniform(-0.2, 0.2))
        height = size * chance.uniform(0.75, 1.2)
        if row > 1:  # they must not hide the subject
            away = abs(column - place.stance.columns[place.frame])
            height *= 0.55 + 0.45 * float(smoothstep(away, _CLEARING, 2 * _CLEARING))
        spot = Spot(row + 0.1 * height, column, height, (-1) ** copy * _WIDTH * size)
        lay_over(layer, flames, spot, reshaping(at, 1 + int(chance.integers(50))))


def _billowing(place: Place) -> np.ndarray:
    """Return the scenery with its smoke in motion, and lit as far as the fire is loud."""
    far, (height, width) = place.far, place.size
    rows, columns = np.indices(place.size, np.float32)
    cells = np.indices((18, 24), np.float32) / 18
    risen = cells[0] + np.float32(0.22 * place.at.seconds), cells[1] * width / height * 0.75
    sky = smoothstep(rows / height, place.horizon - 0.15, place.horizon - 0.3) * (
        2 * _RISE * height
    )
    down, right = (
        sky
        * cv2.resize(
            place.at.scene.noise(name, 0.3, risen, octaves=2) - 0.5,
            (width, height),
            interpolation=cv2.INTER_CUBIC,
        )
        for name in "yx"
    )
    moved = cv2.remap(
        far.picture, columns + right, rows + down, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT
    )
    return scale(moved, np.full(place.size, 0.7 + 0.4 * place.at.level, np.float32))
