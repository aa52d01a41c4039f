"""The cloud of an explosion: billows of fire and smoke in space, and what is seen of them."""

from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import smoothstep

ROWS = 144
COLUMNS = 168
DEPTH = 24  # voxels along the line of sight
CLOUD_TOP = -1.85  # ends of the cloud's space, from the burst, in sizes of the cloud
CLOUD_BOTTOM = 0.2
CLOUD_SIDE = 1.35

COOLS = 1.3  # seconds in which the fire falls to a third of its heat
THICK = 0.55  # extinction of the smoke at first
CLEARS = 1.6  # seconds in which it gets thin
ROUGH = 0.22  # depth of the creases between billows, in sizes of the cloud


@dataclass(frozen=True)
class Billows:
    """What is seen of a burst. Each field is ``[ROWS, COLUMNS]``.

    Args:
        cover: how much it hides.
        burning: the part of that which burns.
        hot: how hot that is, up to about 1.
        smoke: daylight on the smoke, times its cover.
        within: light of the fire on the smoke, times its cover.
    """

    cover: np.ndarray
    burning: np.ndarray
    hot: np.ndarray
    smoke: np.ndarray
    within: np.ndarray


def billows(rng: np.random.Generator, age: float) -> Billows:
    """Look at a burst ``age`` seconds after it."""
    solid, heat = (cv2.resize(field, (COLUMNS, ROWS)) for field in _puffs(rng, age))
    shifts = [tuple(rng.integers(0, (ROWS, COLUMNS, DEPTH)).tolist()) for _ in range(2)]
    first, second = map(_moved_noise, (0, 1), shifts, strict=True)
    # One field turns into the other as the cloud rolls.
    turned = np.float32(np.cos(0.5 * age))
    back = np.float32(np.sin(0.5 * age))
    patches = turned * second
    patches -= back * first
    creases = turned * first
    creases += back * second
    np.abs(creases, out=creases)

    rows = np.linspace(CLOUD_TOP, CLOUD_BOTTOM, ROWS, dtype=np.float32)[:, None, None]
    sides = np.abs(np.linspace(-CLOUD_SIDE, CLOUD_SIDE, COLUMNS, dtype=np.float32))[:, None]
    beyond = np.maximum(np.maximum(rows - 0.02, CLOUD_TOP + 0.4 - rows), sides - CLOUD_SIDE + 0.3)
    solid += ROUGH * np.minimum(creases, 2)
    solid -= 0.165 + 4 * np.maximum(beyond, 0)
    density = solid * np.float32(1 / (0.14 + 0.25 * min(age, 2.5)))
    np.clip(density, 0, 1, out=density)

    heat *= float(1.08 * np.exp(-age / COOLS) + 0.5 * np.exp(-age / 0.06))
    np.clip(solid, 0, 0.5, out=solid)
    solid *= 0.5
    heat += solid
    creases *= 0.32 * min(1, 4 * age)
    heat -= creases
    patches *= 0.12 * min(1, 2 * age)
    heat += patches
    heat += 0.6 * 0.32 * min(1, 4 * age) + 0.3 * min(age, 1) * (rows + 0.6) - 0.28 * age**1.4
    np.clip(heat, 0, 1.15, out=heat)

    thick = THICK * float(np.exp(-((max(age - 0.8, 0) / CLEARS) ** 1.5)))
    seen = _visible(density, thick)
    cover = np.einsum("ijk->ij", seen)
    tone = 0.16 + 0.1 * min(age, 2.5)
    smoke = tone * _sum_along(seen, _daylight_in(density))
    squared = heat * heat
    within = 2 * _sum_along(seen, _glow_in(density * heat * squared))
    burning = _sum_along(seen, smoothstep(heat, 0.2, 0.55))
    hot = _sum_along(seen, squared) / np.maximum(_sum_along(seen, heat), 1e-3)
    return Billows(cover, burning, hot, smoke, within)


def _transmittance(density: np.ndarray, extinction: float) -> np.ndarray:
    """Return the light that is left after each row, by Beer-Lambert. The loop is much faster than ``np.cumsum``."""
    depth = np.multiply(density, -extinction, order="C")
    for row in range(1, len(depth)):
        depth[row] += depth[row - 1]
    return cv2.exp(depth)


def _visible(density: np.ndarray, thick: float) -> np.ndarray:
    """Return how much of each voxel is seen through what is in front of it."""
    through = _transmittance(density.reshape(-1, DEPTH).T, thick).T.reshape(density.shape)
    seen = np.empty_like(density)
    np.subtract(1, through[..., 0], out=seen[..., 0])
    np.subtract(through[..., :-1], through[..., 1:], out=seen[..., 1:])
    return seen


def _daylight_in(density: np.ndarray) -> np.ndarray:
    """Return how much daylight falls on each voxel: most on top, and on the side that faces the sun."""
    light = _transmittance(density.reshape(ROWS, -1), 0.06).reshape(density.shape)
    light *= 0.8
    facing = density.copy()
    facing[5:, 4:] -= density[:-5, :-4]
    np.clip(facing, -0.5, 1, out=facing)
    facing *= 0.9
    light += facing
    light += 0.45
    return light


def _sum_along(seen: np.ndarray, values: np.ndarray) -> np.ndarray:
    """Sum values along the line of sight, weighted by how much is seen of each voxel."""
    return np.einsum("ijk,ijk->ij", seen, values)


def _glow_in(light: np.ndarray) -> np.ndarray:
    """Spread the light of what burns to the smoke around it."""
    small = cv2.resize(light, (COLUMNS // 4, ROWS // 4), interpolation=cv2.INTER_AREA)
    small = cv2.blur(small, (7, 7))
    small = np.mean([np.roll(small, shift, 2) for shift in (-3, -1, 0, 1, 3)], 0)
    return cv2.resize(small, (COLUMNS, ROWS))


def _puffs(rng: np.random.Generator, age: float) -> tuple[np.ndarray, np.ndarray]:
    """Return how deep each voxel is in a puff, below 0 outside, and its heat. Both have half the rows and columns.

    20 puffs are the body, and 6 of them stay low. The others are tongues of 6 puffs each.
    """
    way = rng.normal(size=(20, 3))
    way /= np.linalg.norm(way, axis=1, keepdims=True)
    reach = rng.random(20) ** 0.6
    risen = 1 - float(np.exp(-age / 0.8))
    body = reach[:, None] * way * (0.72, 0.52, 0.45)
    body[:, 0] = 0.07 * reach - np.abs(body[:, 0]) - 0.9 * risen * rng.random(20)
    body[:6, :2] = np.stack([np.full(6, -0.08), rng.normal(0, 0.33, 6)], -1)
    count = int(rng.integers(5, 9))
    out = np.linspace(0.35, 1, 6)
    least = (0.2, 0.8, -0.35, 0.17, 0.7)
    most = (2.9, 1.5, 0.35, 0.3, 1.3)
    angle, far, deep, wide, hot = rng.uniform(least, most, (count, 5)).T[..., None]
    down = 0.3 * out**2 - np.sin(angle) * far * out - 0.25 * risen
    tongues = np.stack([down, 0.75 * np.cos(angle) * far * out, deep * out], -1).reshape(-1, 3)
    centres = np.concatenate([body, tongues]).astype(np.float32)
    centres[:, 1] -= np.float32(rng.uniform(-0.25, 0.25)) * centres[:, 0]
    sizes = (0.2 + 0.22 * rng.random(20)) * (1 - 0.25 * reach)
    sizes = np.concatenate([sizes, (wide * (1.2 - 0.85 * out)).ravel()])
    heats = 1.1 - 0.3 * reach + rng.normal(0, 0.2, 20)
    heats = np.concatenate([heats, (hot - 0.3 * out).ravel()])
    return _fill_space(centres, sizes.astype(np.float32), heats.astype(np.float32))


def _fill_space(
    centres: np.ndarray, sizes: np.ndarray, heats: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Draw round puffs into space, see :func:`_puffs`."""
    shape = (ROWS // 2, COLUMNS // 2, DEPTH)
    ends = ((CLOUD_TOP, CLOUD_BOTTOM), (-CLOUD_SIDE, CLOUD_SIDE), (-0.8, 0.8))
    axes = [
        np.linspace(*end, count, dtype=np.float32) for end, count in zip(ends, shape, strict=True)
    ]
    solid = np.full(shape, -1, np.float32)
    total, weights = np.full((2, *shape), 1e-4, np.float32)
    offsets = [
        (axis - at[:, None]) / sizes[:, None] for axis, at in zip(axes, centres.T, strict=True)
    ]
    spans = [np.stack([(each < end).sum(1) for end in (-1.5, 1.5)], 1).tolist() for each in offsets]
    squares = [each**2 for each in offsets]
    for number, (size, heat) in enumerate(zip(sizes.tolist(), heats.tolist(), strict=True)):
        part = tuple(slice(*span[number]) for span in spans)
        down, right, back = (each[number, at] for each, at in zip(squares, part, strict=True))
        depth = np.sqrt(down[:, None, None] + right[:, None] + back)
        np.subtract(1, depth, out=depth)
        depth *= min(1, size / 0.3)
        np.maximum(depth, solid[part], out=solid[part])
        depth += np.float32(0.5)
        np.maximum(depth, 0, out=depth)
        depth *= depth
        weights[part] += depth
        depth *= heat
        total[part] += depth
    total /= weights
    return solid, total


@lru_cache(maxsize=8)
def _moved_noise(number: int, shift: tuple[int, ...]) -> np.ndarray:
    """Return a field of :func:`_noise`, moved by some voxels along each axis. It is the same for a whole burst."""
    return np.roll(_noise()[number], shift, (0, 1, 2))


@lru_cache(maxsize=1)
def _noise() -> np.ndarray:
    """Return two fields of noise in space with a deviation of 1. Their zeros are the creases between billows."""
    shape = (ROWS, COLUMNS, DEPTH)
    noise = np.random.default_rng(0).standard_normal((2, *shape), np.float32)
    down, right, back = (np.fft.fftfreq(count) * COLUMNS for count in shape)
    waves = np.sqrt(down[:, None, None] ** 2 + right[:, None] ** 2 + back[: DEPTH // 2 + 1] ** 2)
    weights = np.where(waves < 2, 0, np.maximum(waves, 1) ** -2.1)
    rough = np.fft.irfftn(np.fft.rfftn(noise, axes=(1, 2, 3)) * weights, shape, axes=(1, 2, 3))
    return (rough / rough.std()).astype(np.float32)
