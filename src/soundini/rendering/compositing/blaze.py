"""Set a world on fire, with rows of flames from the horizon to the camera. All show one sampled picture."""

import math

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blend, blur, lerp, scale, screen, smoothstep, tint
from soundini.base.seeds import stable_seed
from soundini.kit.layout import Spot
from soundini.rendering.compositing.elements import add_flash, add_sparks, flame_size, reshaping
from soundini.rendering.compositing.fronts import risen
from soundini.rendering.compositing.layers import lay_over
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.standing import mirror_images
from soundini.rendering.compositing.stream import Frame
from soundini.sound.track.dynamics import FULL_FROM

_BEHIND = ((0.0, 0.42, 0.65), (0.2, 0.6, 0.9), (0.4, 0.75, 1.0))
"""Rows behind the subject: how far each stands from the horizon to its feet, its height in picture heights, its brightness."""
_BEFORE, _CLEARING = 0.6, 0.3
"""Height of the row along the frame's bottom, and the distance from the subject within which it leaves the feet clear."""
_WIDTH, _SPACING = 1.4, 0.7
"""Width of a picture of flames in its heights, and the distance between two in its widths."""
_ASH, _FIRELIGHT = 0.14, np.array([1.0, 0.42, 0.12], np.float32)
"""Brightness of the ground by itself, and the colour of the light on it."""
_EMBERS, _SHEEN = np.array([(1.0, 0.3, 0.04), (0.6, 0.42, 0.3)], np.float32)
"""The colour of its cracks, and the factor on its image of the flames."""
_BLOOM = 0.35
"""Strength of the glare around flames."""
_RISE = 0.035
"""How far smoke billows, in picture heights."""


def show_blaze(place: Place, flames: np.ndarray, *, is_wall: bool) -> Frame:
    """Return the frame with a burning world, given premultiplied RGBA of a wall of flames or else of an explosion."""
    at, (height, width) = place.at, place.size
    behind, before = np.zeros((2, height, width, 4), np.float32)
    feet = min(float(place.stance.feet[place.frame]), 1.1)
    if is_wall:
        for number, (share, size, brightness) in enumerate(_BEHIND):
            row = float(lerp(place.horizon, feet, share))
            _lay_row(
                place,
                behind,
                flames * (brightness, brightness**1.5, brightness**2, 1),
                number,
                row,
                size,
            )
        add_sparks(behind, at, Spot(place.horizon, width / height / 2, 1, width / height))
        _lay_row(place, before, flames, len(_BEHIND), 1.1, _BEFORE)
    else:
        cloud = Spot(place.horizon + 0.12, width / height / 2 + place.turn, 1.0, 1.1)
        lay_over(behind, flames, cloud)
        add_flash(behind, at, cloud, at.age)
    glow = blur(
        cv2.resize(behind[..., 0] + before[..., 0], (48, 32), interpolation=cv2.INTER_AREA), 3
    )
    glow = cv2.resize(glow, (width, height), interpolation=cv2.INTER_CUBIC)
    nearest = float(lerp(place.horizon, feet, is_wall * _BEHIND[-1][0]))
    ground = _scorched(place, behind[..., :3], nearest, glow)
    plate = blend(ground, _billowing(place), place.far.banks)
    screen(plate, tint(0.45 * glow * place.far.banks, _FIRELIGHT).clip(0, 1))
    plate = add_scaled(behind[..., :3].copy(), plate, 1 - behind[..., 3].clip(0, 1)).clip(0, 1)
    screen(plate, _BLOOM * blur(behind[..., :3].clip(0, 1), 0.02 * height))
    burning = place.show(plate, min(1, at.held / FULL_FROM), before=before)
    return risen(burning, at.shown if is_wall else at.amount)


def _scorched(place: Place, flames: np.ndarray, row: float, glow: np.ndarray) -> np.ndarray:
    """Return a ground that mirrors the flames on some row, and whose cracks glow. The subject darkens it by its own image."""
    stone, heights = place.bare_ground()
    image = blur(place.mirrored(flames.clip(0, 1), row, np.tanh(heights)), 0.012 * len(stone))
    image = scale(image, np.exp(-np.abs(place.rows - row) / 0.3) + 0 * stone)
    _, hidden = mirror_images(place.standers, place.small, 0, 0.4 * np.tanh(heights))
    light = tint(0.35 * glow + _ASH, _FIRELIGHT) + _SHEEN * image
    ground = scale(light, np.tanh(stone) * 1.3 * (1 - 0.85 * np.sqrt(hidden)))
    heat = smoothstep(stone, 0.62, 0.2) * smoothstep(heights, -0.2, -1.2)
    ground += tint(heat * (0.6 + 0.4 * place.at.level), _EMBERS)
    return place.with_shadows(ground.clip(0, 1), 0)


def _lay_row(
    place: Place, layer: np.ndarray, flames: np.ndarray, number: int, row: float, size: float
) -> None:
    """Lay copies of the flames side by side. They move with the ground on their row, and each has an outline of its own."""
    at, aspect = place.at, layer.shape[1] / len(layer)
    size *= flame_size(at) * at.amount**0.5 * min(1, aspect) ** 0.3
    step, shift = _SPACING * _WIDTH * size, place.travel_at(row)
    sides = smoothstep(np.abs(np.linspace(-1, 1, flames.shape[1], dtype=np.float32)), 1, 0.75)
    roots = smoothstep(np.linspace(0, 1, len(flames), dtype=np.float32), 1, 0.9)
    flames = (flames * np.outer(roots, sides)[..., None]).astype(np.float32)
    for copy in range(math.floor(-shift / step) - 1, math.ceil((aspect - shift) / step) + 2):
        chance = np.random.default_rng(stable_seed(at.seed, number, copy))
        column = shift + step * (copy + chance.uniform(-0.2, 0.2))
        height = size * chance.uniform(0.75, 1.2)
        if row > 1:  # they must not hide the subject
            away = abs(column - place.stance.columns[place.frame])
            height *= 0.3 + 0.7 * float(smoothstep(away, _CLEARING, 2.5 * _CLEARING))
        foot = row + height * chance.uniform(0.02, 0.06)
        spot = Spot(foot, column, height, (-1) ** number * _WIDTH * size * chance.uniform(1, 1.3))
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
