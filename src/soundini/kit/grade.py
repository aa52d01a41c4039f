"""The light of a covered sky, its clouds, and haze that grows with distance."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.kit.pixels import (
    LUMA,
    blend,
    blur,
    distance_inside,
    grey,
    scale,
    smoothstep,
    tint,
)
from soundini.kit.scene import Scene
from soundini.parsing.layers import PARTS
from soundini.parsing.resize import shrink

GRID_STEP = 4
"""Units from one place of a smooth field to the next."""

USUAL_BRIGHTNESS = 0.42
"""Mean of a picture taken on a usual day."""

DUSK = (0.28, 0.38)
"""Mean light of a picture at dusk and by day. By day, bright places count as sunlit, not as lamps."""

NEVER_LAMPS = ("ground", "water", "mountain", "person", "animal")


@dataclass(frozen=True, kw_only=True)
class Overcast:
    """The look of a scene under a covered sky, at the full amount.

    Args:
        lost: share of the red, green and blue light that clouds take away.
        fade: share of the colours that fades to grey.
        even: how far sunlight and shadow come closer, in [-1, 1]. Below 0 they come apart.
        sky: brightness of the sky on a usual day.
        clouds: how much darker its thickest clouds are.
        roughness: how much fine structure the clouds have.
        haze: share of the horizon that the air hides.
        haze_light: brightness of the air.
        colour: of the air, and of what falls.
    """

    lost: tuple[float, float, float]
    fade: float
    even: float
    sky: float = 0.0
    clouds: float = 0.0
    roughness: float = 1.0
    haze: float
    haze_light: float
    colour: tuple[float, float, float]


class Air:
    """The air in front of a picture: the share of the picture that is kept, and grey light that is added."""

    def __init__(self, size: tuple[int, int]) -> None:
        self._kept = np.ones(size, np.float32)
        self._added = np.zeros(size, np.float32)

    def brighten(self, factor: np.ndarray) -> None:
        """Multiply everything so far."""
        self._kept *= factor
        self._added *= factor

    def add(self, light: np.ndarray) -> None:
        """Add light."""
        self._added += light

    def cover(self, share: np.ndarray, light: np.ndarray | float) -> None:
        """Put something of a given brightness in front. It hides a share of everything so far."""
        rest = 1 - share
        self._kept *= rest
        self._added *= rest
        if isinstance(light, np.ndarray):
            self._added += light * share
        else:
            cv2.scaleAdd(share, light, self._added, self._added)

    def over(self, picture: np.ndarray, colour: tuple[float, float, float]) -> np.ndarray:
        """Return the picture seen through the air. All added light has one colour."""
        seen = scale(picture, self._kept)
        seen += tint(self._added, np.array(colour))
        return seen


def grid_of(scene: Scene, spacing: float = GRID_STEP) -> tuple[np.ndarray, np.ndarray]:
    """Return rows and columns of a grid of places, ``spacing`` units apart and never closer than pixels."""
    height, width = scene.size
    step = max(1, spacing * scene.unit)
    rows = max(2, round(height / step))
    columns = max(2, round(width / step))
    y, x = np.indices((rows, columns), np.float32)
    return (y + 0.5) * (height / rows) - 0.5, (x + 0.5) * (width / columns) - 0.5


def grid_size(scene: Scene, spacing: float = GRID_STEP) -> tuple[int, int]:
    """Return the width and height of :func:`grid_of`."""
    height, width = scene.size
    step = max(1, spacing * scene.unit)
    return max(2, round(width / step)), max(2, round(height / step))


def brightness_of(scene: Scene) -> float:
    """Return how bright the picture is: 1 for a usual day, less for dusk and rooms."""
    return float(np.clip(scene.picture[::8, ::8].mean() / USUAL_BRIGHTNESS, 0.12, 1.2))


def share_of(scene: Scene, name: str) -> float:
    """Return the share of the picture that a part covers."""
    return float(scene.layers.shares[PARTS.index(name)].mean())


def water_of(scene: Scene) -> np.ndarray | float:
    """Return where open water is, ``[H, W]``, or 0 if there is hardly any."""
    return scene.layers.of("water") if share_of(scene, "water") > 0.01 else 0.0


def base_light(scene: Scene) -> np.ndarray:
    """Return the luminance without its fine structure. Edges of shadows and things stay sharp."""
    light = grey(scene.picture)
    small = shrink(light, grid_size(scene))
    mean = cv2.blur(small, (7, 7))
    spread = np.maximum(cv2.blur(small * small, (7, 7)) - mean * mean, 0)
    slope = spread / (spread + 0.004)
    level = cv2.blur(mean * (1 - slope), (7, 7))
    light *= scene.enlarged(cv2.blur(slope, (7, 7)))
    light += scene.enlarged(level)
    return light


def overcast(scene: Scene, look: Overcast, base: np.ndarray) -> np.ndarray:
    """Return the scene in the light of a covered sky. ``base`` is its :func:`base_light`."""
    amount = scene.amount
    fade = look.fade * amount
    kept = 1 - amount * np.array(look.lost, np.float32)
    matrix = (1 - fade) * np.eye(3) + fade * np.ones((3, 1)) * LUMA
    faded = cv2.transform(scene.picture, (kept[:, None] * matrix).astype(np.float32))
    if share_of(scene, "water") > 0.01:
        faded = _grey_water(scene, faded, fade, kept / kept.mean())
    usual = max(0.05, float(base[::8, ::8].mean()))
    if look.even:
        faded = scale(faded, cv2.pow(np.clip(base, 0.04, 1) / usual, -look.even * amount))
    return _keep_lamps(scene, faded, base, usual)


def _grey_water(scene: Scene, faded: np.ndarray, fade: float, colour: np.ndarray) -> np.ndarray:
    """Fade blue water, because its blue is the sky's."""
    near = blur(scene.layers.shares[PARTS.index("water")].astype(np.float32), 4)
    share = fade * smoothstep(scene.picture[..., 2] - scene.picture[..., 0], 0, 0.15)
    share *= np.clip(2 * scene.enlarged(near), 0, 1)
    return blend(faded, tint(grey(faded), colour), share)


def _keep_lamps(scene: Scene, dark: np.ndarray, base: np.ndarray, usual: float) -> np.ndarray:
    """Keep fires and lamps bright in a dark scene. They are recognised by their warm colour."""
    brightest = max(0.6, 2.2 * usual)
    dusk = 1 - float(smoothstep(usual, *DUSK))
    if dusk == 0 or float(base.max()) < brightest - 0.2:
        return dark
    shines = smoothstep(base, brightest - 0.2, brightest + 0.1)
    shines *= scene.enlarged(1 - scene.coarse_parts(*NEVER_LAMPS))
    red, _, blue = cv2.split(scene.coarse(scene.picture))
    bright = scene.coarse(shines)
    # The middle of a flame is white, so its surroundings count.
    warm = blur(np.maximum(red - blue, 0) * bright, 12)
    lamps = dusk * smoothstep(warm / (blur(bright, 12) + 0.005), 0.05, 0.12)
    if not lamps.any():
        return dark
    return blend(dark, scene.picture, shines * scene.enlarged(lamps))


def open_sky(scene: Scene) -> np.ndarray:
    """Return the sky without darker things in front of it that are too fine for the layers, such as twigs."""
    if share_of(scene, "sky") < 0.001:
        return np.zeros(scene.size, np.float32)
    sky = scene.layers.sky
    blue = cv2.extractChannel(scene.picture, 2)
    size = grid_size(scene)
    small = shrink(blue, size)
    weight = shrink(sky, size) * small**3 + 1e-6
    side = 2 * (min(size) // 6) + 1
    usual = cv2.blur(weight * small, (side, side)) / cv2.blur(weight, (side, side))
    blue /= scene.enlarged(np.maximum(usual, 0.02))
    return sky * smoothstep(blue, 0.47, 0.74)


def haze(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return how much air is in front of each thing: 0 close by, 1 at the horizon, and 0 in the sky."""
    layers = scene.layers
    mountain = layers.shares[PARTS.index("mountain")].astype(np.float32)
    clear = 1 - sky
    air = clear - layers.ground
    air -= layers.front
    np.clip(air, 0, 1, out=air)
    air *= scene.enlarged(0.35 + 0.4 * mountain)
    air += sky
    air += (1 - layers.nearness) ** 2 * layers.ground
    air *= clear
    return air


def clouds(
    scene: Scene, sky: np.ndarray, *, roughness: float = 1.0, spacing: float = 2.5
) -> tuple[np.ndarray, np.ndarray]:
    """Return a ceiling of clouds that drift and shrink towards the horizon.

    Args:
        roughness: how much fine structure they have.
        spacing: units between the places at which they are computed.

    Shape:
        how thick they are, and how much light falls on what is seen of them; each ``[H, W]``, around 0.5.
    """
    rows, columns = grid_of(scene, spacing)
    seen = shrink(sky, rows.shape[::-1]).max(1) > 0.02
    if not seen.any():
        nothing = np.full(scene.size, 0.5, np.float32)
        return nothing, nothing
    below = len(rows) - int(np.flatnonzero(seen)[-1]) - 1
    rows = rows[: len(rows) - below]
    columns = columns[: len(rows)]
    height, width = scene.size
    right, down = scene.moment.camera
    away = 1 / (np.clip((scene.layers.horizon - rows) / height, -0.12, None) + 0.36)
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
        padded = np.pad(field, ((0, below), (0, 0)), mode="edge")
        return scene.enlarged(padded.astype(np.float32))

    return whole(thick), whole(lit)


def limit_to_region(drawn: np.ndarray, scene: Scene) -> np.ndarray:
    """Fade weather out where the region ends in the middle of the sky, of the ground or of a thing."""
    outside = scene.matte < 0.5
    if not outside.any():
        return drawn
    layers = scene.layers
    total = np.zeros(scene.size, np.float32)
    reach = 0.3 * max(scene.box_size)
    for part in (layers.sky, layers.ground, 1 - layers.sky - layers.ground):
        cut = outside & (part > 0.5)
        total += part * (smoothstep(distance_inside(~cut), 0, reach) if cut.any() else 1)
    return blend(scene.picture, drawn, total)
