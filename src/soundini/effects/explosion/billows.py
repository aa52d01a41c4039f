"""The coarse shape of an explosion's cloud, as a volume of fire and smoke that is rendered along the line of sight.

Round *puffs* fill a grid of voxels, and 3D noise carves *creases* into them, which leaves billows. The result is a few small
fields, to which :mod:`.fireball` adds fine detail and colour. Lengths are in cloud sizes, with the origin at the burst.
"""

from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import smoothstep

ROWS = 144
COLUMNS = 168
DEPTH = 24  # voxels along the line of sight
CLOUD_TOP = -1.85  # bounds of the volume
CLOUD_BOTTOM = 0.2
CLOUD_SIDE = 1.35

COOLING_SECONDS = 1.3  # time constant of the heat's decay
SMOKE_EXTINCTION = 0.55  # initial extinction per voxel
CLEARING_SECONDS = 1.6  # time constant of the smoke's thinning
CREASE_DEPTH = 0.22


@dataclass(frozen=True)
class Billows:
    """The rendered cloud. Each field is ``[ROWS, COLUMNS]``.

    Args:
        cover: the alpha.
        burning: the part of the alpha that burns.
        hot: the heat of the burning part, up to about 1.
        smoke: the daylight on the smoke, premultiplied by the alpha.
        within: the light of the fire on the smoke, premultiplied likewise.
    """

    cover: np.ndarray
    burning: np.ndarray
    hot: np.ndarray
    smoke: np.ndarray
    within: np.ndarray


def render_billows(rng: np.random.Generator, age: float) -> Billows:
    """Render the cloud ``age`` seconds after the burst."""
    solid, heat = (cv2.resize(field, (COLUMNS, ROWS)) for field in _place_puffs(rng, age))
    shifts = [tuple(rng.integers(0, (ROWS, COLUMNS, DEPTH)).tolist()) for _ in range(2)]
    first_noise, second_noise = map(_moved_noise, (0, 1), shifts, strict=True)
    # Cross-fade between the two fields of noise, so that the cloud rolls.
    cosine = np.float32(np.cos(0.5 * age))
    sine = np.float32(np.sin(0.5 * age))
    hot_spots = cosine * second_noise
    hot_spots -= sine * first_noise
    creases = cosine * first_noise
    creases += sine * second_noise
    np.abs(creases, out=creases)

    # Density: the puffs with their creases, cut off softly at the ends of the volume.
    rows = np.linspace(CLOUD_TOP, CLOUD_BOTTOM, ROWS, dtype=np.float32)[:, None, None]
    sides = np.abs(np.linspace(-CLOUD_SIDE, CLOUD_SIDE, COLUMNS, dtype=np.float32))[:, None]
    beyond = np.maximum(np.maximum(rows - 0.02, CLOUD_TOP + 0.4 - rows), sides - CLOUD_SIDE + 0.3)
    solid += CREASE_DEPTH * np.minimum(creases, 2)
    solid -= 0.165 + 4 * np.maximum(beyond, 0)
    density = solid * np.float32(1 / (0.14 + 0.25 * min(age, 2.5)))
    np.clip(density, 0, 1, out=density)

    # Heat: it falls with the age, and lasts longest deep inside, in the creases and low down.
    heat *= float(1.08 * np.exp(-age / COOLING_SECONDS) + 0.5 * np.exp(-age / 0.06))
    np.clip(solid, 0, 0.5, out=solid)
    solid *= 0.5
    heat += solid
    creases *= 0.32 * min(1, 4 * age)
    heat -= creases
    hot_spots *= 0.12 * min(1, 2 * age)
    heat += hot_spots
    heat += 0.6 * 0.32 * min(1, 4 * age) + 0.3 * min(age, 1) * (rows + 0.6) - 0.28 * age**1.4
    np.clip(heat, 0, 1.15, out=heat)

    # Render: sum each quantity along the line of sight.
    extinction = SMOKE_EXTINCTION * float(np.exp(-((max(age - 0.8, 0) / CLEARING_SECONDS) ** 1.5)))
    visibility = _visibility(density, extinction)
    cover = np.einsum("ijk->ij", visibility)
    tone = 0.16 + 0.1 * min(age, 2.5)
    smoke = tone * _sum_along_view(visibility, _daylight_per_voxel(density))
    squared = heat * heat
    within = 2 * _sum_along_view(visibility, _scatter_firelight(density * heat * squared))
    burning = _sum_along_view(visibility, smoothstep(heat, 0.2, 0.55))
    hot = _sum_along_view(visibility, squared) / np.maximum(_sum_along_view(visibility, heat), 1e-3)
    return Billows(cover, burning, hot, smoke, within)


def _transmittance(density: np.ndarray, extinction: float) -> np.ndarray:
    """Return the Beer-Lambert transmittance after each row. The loop is much faster than ``np.cumsum``."""
    depth = np.multiply(density, -extinction, order="C")
    for row in range(1, len(depth)):
        depth[row] += depth[row - 1]
    return cv2.exp(depth)


def _visibility(density: np.ndarray, extinction: float) -> np.ndarray:
    """Return each voxel's compositing weight: its opacity times the transmittance in front of it."""
    through = _transmittance(density.reshape(-1, DEPTH).T, extinction).T.reshape(density.shape)
    visibility = np.empty_like(density)
    np.subtract(1, through[..., 0], out=visibility[..., 0])
    np.subtract(through[..., :-1], through[..., 1:], out=visibility[..., 1:])
    return visibility


def _daylight_per_voxel(density: np.ndarray) -> np.ndarray:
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


def _sum_along_view(visibility: np.ndarray, values: np.ndarray) -> np.ndarray:
    """Sum values along the line of sight, weighted by each voxel's visibility."""
    return np.einsum("ijk,ijk->ij", visibility, values)


def _scatter_firelight(light: np.ndarray) -> np.ndarray:
    """Blur the light of burning voxels into the smoke around them."""
    small = cv2.resize(light, (COLUMNS // 4, ROWS // 4), interpolation=cv2.INTER_AREA)
    small = cv2.blur(small, (7, 7))
    small = np.mean([np.roll(small, shift, 2) for shift in (-3, -1, 0, 1, 3)], 0)
    return cv2.resize(small, (COLUMNS, ROWS))


def _place_puffs(rng: np.random.Generator, age: float) -> tuple[np.ndarray, np.ndarray]:
    """Return each voxel's depth inside a puff (negative outside) and its heat, both at half the rows and columns.

    The body has 20 puffs, of which 6 stay low. A few tongues of 6 puffs each shoot out of it.
    """
    directions = rng.normal(size=(20, 3))
    directions /= np.linalg.norm(directions, axis=1, keepdims=True)
    radii = rng.random(20) ** 0.6
    risen = 1 - float(np.exp(-age / 0.8))
    body = radii[:, None] * directions * (0.72, 0.52, 0.45)
    body[:, 0] = 0.07 * radii - np.abs(body[:, 0]) - 0.9 * risen * rng.random(20)
    body[:6, :2] = np.stack([np.full(6, -0.08), rng.normal(0, 0.33, 6)], -1)
    count = int(rng.integers(5, 9))
    along = np.linspace(0.35, 1, 6)
    lower = (0.2, 0.8, -0.35, 0.17, 0.7)
    upper = (2.9, 1.5, 0.35, 0.3, 1.3)
    angle, length, depth, width, heat = rng.uniform(lower, upper, (count, 5)).T[..., None]
    down = 0.3 * along**2 - np.sin(angle) * length * along - 0.25 * risen
    right = 0.75 * np.cos(angle) * length * along
    tongues = np.stack([down, right, depth * along], -1).reshape(-1, 3)
    centres = np.concatenate([body, tongues]).astype(np.float32)
    centres[:, 1] -= np.float32(rng.uniform(-0.25, 0.25)) * centres[:, 0]
    sizes = (0.2 + 0.22 * rng.random(20)) * (1 - 0.25 * radii)
    sizes = np.concatenate([sizes, (width * (1.2 - 0.85 * along)).ravel()])
    heats = 1.1 - 0.3 * radii + rng.normal(0, 0.2, 20)
    heats = np.concatenate([heats, (heat - 0.3 * along).ravel()])
    return _voxelize(centres, sizes.astype(np.float32), heats.astype(np.float32))


def _voxelize(
    centres: np.ndarray, sizes: np.ndarray, heats: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Draw round puffs into the volume, and return the two fields of :func:`_place_puffs`."""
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
    """Return one field of :func:`_noise`, rolled by ``shift`` voxels. The result is the same in all frames of a burst."""
    return np.roll(_noise()[number], shift, (0, 1, 2))


@lru_cache(maxsize=1)
def _noise() -> np.ndarray:
    """Return two fields of 3D noise with a standard deviation of 1. Their zero crossings become the creases between billows."""
    shape = (ROWS, COLUMNS, DEPTH)
    noise = np.random.default_rng(0).standard_normal((2, *shape), np.float32)
    down, right, back = (np.fft.fftfreq(count) * COLUMNS for count in shape)
    squares = down[:, None, None] ** 2 + right[:, None] ** 2 + back[: DEPTH // 2 + 1] ** 2
    frequencies = np.sqrt(squares)
    weights = np.where(frequencies < 2, 0, np.maximum(frequencies, 1) ** -2.1)
    rough = np.fft.irfftn(np.fft.rfftn(noise, axes=(1, 2, 3)) * weights, shape, axes=(1, 2, 3))
    return (rough / rough.std()).astype(np.float32)
