"""What fills the air: fog that thickens with distance, clouds, and smoke."""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blur, patches, smoothstep, strips, tint
from soundini.base.resize import shrink
from soundini.kit.cauliflower import TILE, heads_at
from soundini.kit.ground import nearness
from soundini.kit.layout import certainty
from soundini.kit.scene import Scene
from soundini.scene.parts import PARTS

FOG_SPACING = 2  # units between the points at which fog is computed
SMOKE_RISE = 0.25  # speed of smoke, relative to the effect's movement
SMOKE_SPACING = 4  # units between the points at which its billows are computed
BELOW_SLOPES = (0.12, 0.05)  # picture heights of land above a place that make it haze, not sky
SURE_SKY = (0.62, 0.8)  # mean probability of a sky between which it comes to count
HEAD_SIZE = 2  # units for each pixel of their tile


class Air:
    """The air in front of a picture: the fraction of the picture that is kept, and light of one colour that is added.

    Fields of any size are stretched over the picture. The air is only as fine as the finest of them.
    """

    def __init__(self, color: np.ndarray) -> None:
        self.color = color
        self._kept = np.ones((1, 1), np.float32)
        self._added = np.zeros((1, 1), np.float32)

    def brighten(self, factor: np.ndarray) -> None:
        """Multiply everything so far."""
        (factor,) = self._fitted(factor)
        self._kept *= factor
        self._added *= factor

    def add(self, light: np.ndarray) -> None:
        """Add light without hiding anything."""
        (light,) = self._fitted(light)
        self._added += light

    def cover(self, alpha: np.ndarray, light: np.ndarray | float) -> None:
        """Put something of a given brightness in front."""
        alpha, light = self._fitted(alpha, light)
        for box in patches(alpha, 0):
            self._kept[box] *= 1 - alpha[box]
            cv2.accumulateProduct(light[box] - self._added[box], alpha[box], self._added[box])

    def over(self, picture: np.ndarray) -> np.ndarray:
        """Return the picture seen through the air."""
        seen = _stretched(tint(self._added, self.color), picture.shape)
        kept = _stretched(self._kept, picture.shape)
        for rows in strips(picture):
            add_scaled(seen[rows], picture[rows], kept[rows])
        return seen

    def _fitted(self, *fields: np.ndarray | float) -> list[np.ndarray]:
        """Bring the air and some fields to one size."""
        arrays = [np.atleast_2d(np.asarray(each, np.float32)) for each in fields]
        size = np.max([each.shape for each in (self._kept, *arrays)], 0).tolist()
        self._kept, self._added = (
            np.require(_stretched(each, size), requirements=["C", "W"])
            for each in (self._kept, self._added)
        )
        return [_stretched(each, size) for each in arrays]


def _stretched(values: np.ndarray, shape: Sequence[int]) -> np.ndarray:
    height, width = shape[:2]
    if values.size == 1:
        return np.broadcast_to(values, (height, width))
    return shrink(values, (width, height))


def steady(amount: float) -> float:
    """Return the amount of a weather that does not come and go with every gust and clap."""
    return amount**0.72 * min(1.0, 8 * amount)


def open_sky(scene: Scene) -> np.ndarray:
    """Return the sky without darker things in front of it that are too fine for the layers, such as twigs.

    Haze lies below slopes, and of bright walls the parser is unsure. Neither counts.
    """
    share = scene.coarse_parts("sky")
    slopes = scene.coarse_parts("mountain", "ground")
    believed = smoothstep(np.cumsum(slopes, 0) / len(slopes), *BELOW_SLOPES)
    sure = scene.shot_layout and scene.shot_layout.sure_sky
    believed *= smoothstep(sure or certainty(share), *SURE_SKY)
    if scene.coverage("sky") < 0.001 or not believed.any():
        return np.zeros(scene.size, np.float32)
    sky = scene.layers.sky * scene.enlarged(believed)
    blue = cv2.extractChannel(scene.filmed, 2)
    size = scene.grid_size()
    small = shrink(blue, size)
    weight = shrink(sky, size) * small**3 + 1e-6
    side = 2 * (min(size) // 6) + 1
    usual = cv2.blur(weight * small, (side, side)) / cv2.blur(weight, (side, side))
    usual = scene.enlarged(np.maximum(usual, 0.02))
    for box in patches(sky, 0):
        sky[box] *= smoothstep(blue[box] / usual[box], 0.47, 0.74)
    return sky


def fog(scene: Scene, sky: np.ndarray, density: float, gusts: float) -> np.ndarray:
    """Return a small field of the opacity of fog: 0 close by, ``density`` at the horizon, and 0 in the sky."""
    layers = scene.layers
    size = scene.grid_size(FOG_SPACING)
    mountain = layers.shares[PARTS.index("mountain")].astype(np.float32)
    sky, ground, front, mountain = (
        shrink(each, size) for each in (sky, layers.of("ground", "water"), layers.front, mountain)
    )
    clear = 1 - sky
    air = np.clip(clear - ground - front, 0, 1) * (0.35 + 0.4 * mountain) + sky
    air += (1 - cv2.resize(nearness(scene)[:, None], (1, size[1]))) ** 2 * ground
    if gusts:
        drifts = scene.noise(
            "drifts", (60 * scene.unit, 200 * scene.unit), scene.grid(12), speed=0.6
        )
        air *= cv2.resize(1 + gusts * (drifts - 0.5), size)
    return np.clip(density * air * clear, 0, 1)


def clouds(
    scene: Scene, sky: np.ndarray, roughness: float, spacing: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return a ceiling of clouds that drift and shrink towards the horizon.

    Args:
        roughness: how much fine structure they have.
        spacing: units between the points at which they are computed.

    Returns:
        How thick they are, and how much light falls on what is seen of them: fields of these points, around 0.5.
    """
    rows, columns = scene.grid(spacing)
    seen = shrink(sky, rows.shape[::-1]).max(1) > 0.02
    if not seen.any():
        nothing = np.full(rows.shape, 0.5, np.float32)
        return nothing, nothing
    below = len(rows) - int(np.flatnonzero(seen)[-1]) - 1
    rows = rows[: len(rows) - below]
    columns = columns[: len(rows)]
    height, width = scene.size
    right, down = scene.moment.camera
    away = 1 / (np.clip((scene.horizon - rows) / height, -0.12, None) + 0.36)
    aside = (columns - width / 2 - right) / height * away
    # The noise stays with the scene, and these coordinates already follow the camera.
    at = (1.9 * away - 0.10 * scene.moment.time + down, aside + 0.04 * scene.moment.time + right)
    far = np.exp(-0.16 * np.maximum(away - 1.5, 0))
    bank = scene.noise("bank", (1.6, 1.9), at, period=20)
    bent = (at[0] + 0.35 * bank, at[1] + 0.35 * bank)

    def billows(name: str, cell: float, period: float) -> np.ndarray:
        noise = scene.noise(name, (1.2 * cell, 0.8 * cell), bent, period=period, octaves=2)
        return np.abs(2 * noise - 1)

    bumps = 1.1 * billows("heaps", 0.55, 14)
    bumps += 0.7 * far * billows("puffs", 0.22, 8)
    bumps += 0.4 * far**2 * billows("wisps", 0.08, 5)
    thick = 0.62 + 1.5 * (bank - 0.5) - roughness * (bumps - 0.55)
    lit = 0.5 - 0.35 * far * cv2.Sobel(blur(bumps, 0.8), cv2.CV_32F, 0, 1, ksize=3)

    def whole(field: np.ndarray) -> np.ndarray:
        return np.pad(field.astype(np.float32), ((0, below), (0, 0)), mode="edge")

    return whole(thick), whole(lit)


def rising_smoke(scene: Scene, source: np.ndarray, lean: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the opacity of smoke that rises from a source and spreads, and the daylight on it. Both are small, in [0, 1].

    Args:
        source: a coarse field.
        lean: how far it drifts to the right for each step that it rises.
    """
    rising = np.zeros_like(source)
    row = np.zeros((1, source.shape[1]), np.float32)
    spread = np.exp(-0.5 * ((np.arange(-4, 5, dtype=np.float32)[None] + lean) / 0.9) ** 2)
    spread *= 0.98 / spread.sum()
    for number in range(len(source) - 1, -1, -1):
        rising[number] = row
        row = cv2.filter2D(row, -1, spread) + 0.45 * source[number]
    rows, columns = scene.coarse_grid
    right, down = SMOKE_RISE * np.array(scene.moment.moved, np.float32)
    at = rows - down, columns - right + lean * down
    puffs = scene.noise("smoke", 75 * scene.unit, at, period=2.5, octaves=2)
    plume = 1 - np.exp(-rising)
    thick = plume + 1.1 * (puffs - 0.5) + 0.05
    lit = 0.7 - 0.4 * thick + 0.1 * cv2.Sobel(thick, cv2.CV_32F, 0, 1)
    size = scene.grid_size(SMOKE_SPACING)
    plume, thick, lit = cv2.split(cv2.resize(cv2.merge([plume, thick, lit]), size))
    camera = scene.moment.camera
    shift = np.array([down + camera[1], right - lean * down + camera[0]]) / (HEAD_SIZE * scene.unit)
    step = round(SMOKE_SPACING / HEAD_SIZE)
    top, left = np.round(-shift).astype(int) + scene.seed % TILE
    relief, shade, wisps = heads_at(
        top + step * np.arange(size[1]), left + step * np.arange(size[0])
    )[:3]
    thick += 0.1 * relief + 0.06 * wisps
    lit += 0.08 * shade + 0.09 * relief
    return np.minimum(4 * plume, 1) * smoothstep(thick, 0, 1), np.clip(lit, 0, 1)
