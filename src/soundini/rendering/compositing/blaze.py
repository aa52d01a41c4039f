"""Replace everything around the subject with a burning landscape: rows of flames from the horizon to the camera.

Every row shows copies of one sampled image of flames. Lengths are in frame heights. A *plate* is the new background without the
subject; see :mod:`.place`.
"""

import math

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blend, blur, lerp, scale, screen, smoothstep, tint
from soundini.base.seeds import stable_seed
from soundini.kit.layout import Spot
from soundini.rendering.compositing.elements import add_flash, add_sparks, flame_size, flame_warp
from soundini.rendering.compositing.layers import blur_widely, lay_over
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.standing import reflections_of
from soundini.rendering.compositing.stream import Frame

_ROWS_BEHIND = ((0.0, 0.42, 0.65), (0.2, 0.6, 0.9), (0.4, 0.75, 1.0))
"""For each row behind the subject: its share of the way from the horizon to the feet, its height, and its brightness."""
_FRONT_ROW_HEIGHT = 0.6  # height of the flames along the frame's bottom
_CLEARING = 0.3  # distance from the subject within which the front row stays low
_FLAME_ASPECT = 1.4  # width-to-height ratio of one copy of the flames
_FLAME_SPACING = 0.7  # distance between two copies, relative to their width
_UNLIT_GROUND = 0.14  # brightness of the ground far from flames
_FIRELIGHT = np.array([1.0, 0.42, 0.12], np.float32)
_EMBER_COLOUR = np.array([1.0, 0.3, 0.04], np.float32)
_REFLECTION_TINT = np.array([0.6, 0.42, 0.3], np.float32)
_BLOOM_STRENGTH = 0.35
_SMOKE_DISPLACEMENT = 0.035


def show_blaze(place: Place, flames: np.ndarray, *, is_wall: bool) -> Frame:
    """Return the frame with a burning landscape around its subject.

    Args:
        flames: premultiplied RGBA.
        is_wall: whether they are a wall of flames. Otherwise they are one explosion.
    """
    at, (height, width) = place.at, place.size
    behind, in_front = np.zeros((2, height, width, 4), np.float32)
    feet = min(float(place.stance.feet[place.at.number_in_shot]), 1.1)
    if is_wall:
        for number, (share, size, brightness) in enumerate(_ROWS_BEHIND):
            row = float(lerp(place.horizon, feet, share))
            dimmed = flames * (brightness, brightness**1.5, brightness**2, 1)
            _lay_row(place, behind, dimmed, number, row, size)
        add_sparks(behind, at, Spot(place.horizon, width / height / 2, 1, width / height))
        _lay_row(place, in_front, flames, len(_ROWS_BEHIND), 1.1, _FRONT_ROW_HEIGHT)
    else:
        size = at.amount**0.5
        cloud = Spot(place.horizon + 0.12, width / height / 2 + place.turn, size, 1.1 * size)
        lay_over(behind, flames, cloud)
        add_flash(behind, at, cloud, at.age)
    glow = cv2.resize(behind[..., 0] + in_front[..., 0], (48, 32), interpolation=cv2.INTER_AREA)
    glow = place.to_plate_size(blur(glow, 3))
    nearest = float(lerp(place.horizon, feet, is_wall * _ROWS_BEHIND[-1][0]))
    colours = cv2.cvtColor(behind, cv2.COLOR_RGBA2RGB)
    clipped = colours.clip(0, 1)
    ground = _scorched_ground(place, clipped, nearest, glow)
    plate = blend(ground, _billowing_smoke(place), place.far.banks)
    screen(plate, tint(0.45 * glow * place.far.banks, _FIRELIGHT).clip(0, 1))
    plate = add_scaled(colours, plate, 1 - behind[..., 3].clip(0, 1)).clip(0, 1)
    screen(plate, _BLOOM_STRENGTH * blur_widely(clipped, 0.02 * height))
    return place.show(plate, foreground=in_front)


def _scorched_ground(place: Place, flames: np.ndarray, row: float, glow: np.ndarray) -> np.ndarray:
    """Return a stone ground with glowing cracks, which reflects the flames that stand on ``row``."""
    stone, heights = place.bare_ground()
    reflection = blur_widely(place.mirrored(flames, row, np.tanh(heights)), 0.012 * len(stone))
    reflection = scale(reflection, np.exp(-np.abs(place.rows - row) / 0.3) + 0 * stone)
    _, subject_reflection = reflections_of(place.standing, place.small, 0, 0.4 * np.tanh(heights))
    light = tint(0.35 * glow + _UNLIT_GROUND, _FIRELIGHT)
    light += cv2.transform(reflection, np.diag(_REFLECTION_TINT))
    ground = scale(light, np.tanh(stone) * 1.3 * (1 - 0.85 * np.sqrt(subject_reflection)))
    heat = smoothstep(stone, 0.62, 0.2) * smoothstep(heights, -0.2, -1.2)
    ground += tint(heat * (0.6 + 0.4 * place.at.level * place.at.amount), _EMBER_COLOUR)
    return place.with_shadows(ground.clip(0, 1), 0)


def _lay_row(
    place: Place, layer: np.ndarray, flames: np.ndarray, number: int, row: float, size: float
) -> None:
    """Lay copies of the flames side by side into a layer. They move with the ground, and each has its own outline."""
    at, aspect = place.at, layer.shape[1] / len(layer)
    size *= flame_size(at) * min(1, aspect) ** 0.3
    step, shift = _FLAME_SPACING * _FLAME_ASPECT * size, place.travel_at(row)
    sides = smoothstep(np.abs(np.linspace(-1, 1, flames.shape[1], dtype=np.float32)), 1, 0.75)
    roots = smoothstep(np.linspace(0, 1, len(flames), dtype=np.float32), 1, 0.9)
    flames = (flames * np.outer(roots, sides)[..., None]).astype(np.float32)
    for copy in range(math.floor(-shift / step) - 1, math.ceil((aspect - shift) / step) + 2):
        rng = np.random.default_rng(stable_seed(at.seed, number, copy))
        column = shift + step * (copy + rng.uniform(-0.2, 0.2))
        height = size * at.amount**0.5 * rng.uniform(0.75, 1.2)
        if row > 1:  # the front row must not hide the subject
            distance = abs(column - place.stance.columns[place.at.number_in_shot])
            height *= 0.3 + 0.7 * float(smoothstep(distance, _CLEARING, 2.5 * _CLEARING))
        foot = row + height * rng.uniform(0.02, 0.06)
        width = (-1) ** number * _FLAME_ASPECT * size * rng.uniform(1, 1.3)
        bend = flame_warp(at, 1 + int(rng.integers(50)))
        lay_over(layer, flames, Spot(foot, column, height, width), bend)


def _billowing_smoke(place: Place) -> np.ndarray:
    """Return the scenery with its smoke displaced by rising noise. The louder the fire, the brighter the smoke."""
    at, (height, width) = place.at, place.size
    rows, columns = np.indices(place.size, np.float32)
    cells = np.indices((18, 24), np.float32) / 18
    rising = cells[0] + np.float32(0.22 * at.seconds), cells[1] * width / height * 0.75
    amplitude = smoothstep(rows / height, place.horizon - 0.15, place.horizon - 0.3)
    amplitude *= 2 * _SMOKE_DISPLACEMENT * height
    noises = (at.scene.noise(name, 0.3, rising, octaves=2) - 0.5 for name in "yx")
    down, right = (amplitude * place.to_plate_size(noise) for noise in noises)
    x, y = columns + right, rows + down
    smoke = cv2.remap(place.far.picture, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
    return scale(smoke, np.full(place.size, 0.7 + 0.4 * at.level * at.amount, np.float32))
