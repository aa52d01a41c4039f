"""What weather does to surfaces: wet ground with puddles and the rings of raindrops, and snow that settles.

:meth:`soundini.kit.Canvas.wet_ground` and :meth:`~soundini.kit.Canvas.settle` call these functions. The *amount* goes from 0
for nothing to 1 for the full effect. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blur,
    box_above,
    grey,
    mirrored_rows,
    patches,
    scale,
    smoothstep,
    tint,
)
from soundini.base.resize import shrink
from soundini.kit.camera import warp
from soundini.kit.ground import ground_noise
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND, LIVING, total_share

MIN_GROUND_ALPHA = 0.04  # pixels with less ground are skipped, since wetness would be invisible
WET_ABSORPTION = 0.22  # fraction of the light that wet ground loses
PUDDLE_ABSORPTION = 0.15  # additional loss in puddles
NEAR_REFLECTANCE = 0.16  # of smooth wet ground
FAR_REFLECTANCE = 0.25  # added towards the horizon, where the view is grazing
PUDDLE_REFLECTANCE = 0.38  # added in puddles
GRASS_GREENNESS = (0.01, 0.05)  # reflections fade out across this excess of green over red and blue
ROUGHNESS_RANGE = (0.04, 0.13)  # reflections fade out across this range of local contrast

SNOW_DEPTH = 1.7  # at the full amount; 0.45 covers smooth ground
SNOW_ON_PLANTS = 0.32  # fraction of that depth that plants and slopes hold
SNOW_ON_WALLS = 0.08  # the same for all other objects

RING_GROUPS = 5  # groups of rings with staggered start times
RINGS_PER_GROUP = 130  # at the full amount
RING_SECONDS = 0.55
RING_RADIUS = 17.0  # units, of the largest ring in the lowest row
RING_FLATNESS = 0.33  # height of a ring relative to its width
CIRCLE = np.stack([f(np.linspace(0, 2 * np.pi, 13)[:-1]) for f in (np.cos, np.sin)], -1)


def wet_ground(image: np.ndarray, scene: Scene, amount: float, rings: bool) -> None:
    """Wet the ground of an image in place. The ground gets darker, and reflects what stands on it where it is smooth."""
    ground = dry_land(scene)
    size = scene.grid_size()
    small_ground = shrink(ground, size)
    smooth = _smoothness(scene, small_ground)
    suspected = _suspected_figures(scene)
    smooth *= cv2.resize((1 - 1.5 * blur(suspected, 2.5)).clip(0, 1), size)
    if float(smooth.max()) < 0.05 and not rings:
        scale(image, scene.enlarged(1 - amount * WET_ABSORPTION * small_ground), out=image)
        return
    puddles, near = ground_noise(scene, "puddles", (0.75, 0.55), 5)
    puddle = smooth * smoothstep(cv2.resize(puddles, size) + 0.12 * amount, 0.48, 0.72)
    far = 1 - cv2.resize(near, (1, size[1]))
    gloss = smooth * (NEAR_REFLECTANCE + FAR_REFLECTANCE * far) + PUDDLE_REFLECTANCE * puddle
    reflectance = (amount * gloss).clip(0, 1)
    trusted = shrink(1 - blur(suspected, 0.8), size)
    reflection = None
    if float((reflectance * small_ground).max()) > 0.01:
        mirrored = _reflect_in_ground(shrink(image, size), small_ground)
        reflection = scene.enlarged(scale(mirrored, trusted * reflectance))
    kept = (1 - min(amount, 2) * (WET_ABSORPTION + PUDDLE_ABSORPTION * puddle)) * (1 - reflectance)
    lost = scene.enlarged(trusted * (1 - kept))
    for box in patches(ground, MIN_GROUND_ALPHA):
        scale(image[box], 1 - ground[box] * lost[box], out=image[box])
        if reflection is not None:
            add_scaled(image[box], reflection[box], ground[box])
    if rings:
        pools = 0.3 * puddle * small_ground
        if _has_water(scene):
            pools += 0.5 * shrink(scene.layers.of("water"), size)
        if box := box_above(pools, 0.01, margin=2):
            first = box[0].start * scene.size[0] // len(pools)
            _draw_rings(image[first:], scene, amount, scene.enlarged(pools)[first:])


def _suspected_figures(scene: Scene) -> np.ndarray:
    """Return a small field of uncertain detections of people and animals, which a reflection would erase."""
    share = total_share(scene.layers.shares, *LIVING)
    near = cv2.dilate(share, np.ones((5, 5), np.uint8))
    return smoothstep(share, 0.03, 0.18) * smoothstep(near, 1.0, 0.7)


def _has_water(scene: Scene) -> bool:
    return scene.coverage("water") > 0.01


def dry_land(scene: Scene) -> np.ndarray:
    """Return the ground without open water, ``[H, W]``. It may be shared, so do not change it."""
    if not _has_water(scene):
        return scene.ground
    return np.clip(scene.ground - scene.layers.of("water"), 0, 1)


def _smoothness(scene: Scene, ground: np.ndarray) -> np.ndarray:
    """Estimate how reflective the ground is when wet, in [0, 1], at the resolution of ``ground``."""
    size = ground.shape[::-1]
    green = cv2.extractChannel(scene.filmed[:: max(1, round(2 * scene.unit))], 1)
    colors = scene.layers.pyramid.shrunk(size)
    mean, square = (cv2.blur(shrink(each, size), (2, 2)) for each in (green, green * green))
    variance = (square - mean * mean).clip(0, 1)
    # Exclude the edges of people from the roughness.
    front = scene.coarse_parts(*FOREGROUND)
    free = 1.001 - cv2.resize(cv2.dilate(front, np.ones((3, 3), np.uint8)), size)
    rough = cv2.blur(free * np.sqrt(variance) / np.maximum(mean, 0.1), (9, 9))
    rough /= cv2.blur(free, (9, 9))
    smooth = 1 - smoothstep(rough, *ROUGHNESS_RANGE)
    grass = colors[..., 1] - np.maximum(colors[..., 0], colors[..., 2])
    smooth *= 1 - smoothstep(cv2.blur(grass, (5, 5)), *GRASS_GREENNESS)
    # Slopes and meadows are rough nearly everywhere. A smooth patch on them, such as a rock, must not reflect.
    smooth_fraction = float((smooth * ground).sum() / max(float(ground.sum()), 1))
    return smooth * float(np.clip(2.8 * smooth_fraction - 1, 0, 1))


def _reflect_in_ground(image: np.ndarray, ground: np.ndarray) -> np.ndarray:
    """Return the blurred reflection of the objects that stand on wet ground."""
    columns = np.broadcast_to(np.arange(ground.shape[1], dtype=np.float32), ground.shape)
    reflection = warp(image, mirrored_rows(ground), columns)
    return cv2.GaussianBlur(reflection, (3, 5), 0.55, sigmaY=0.8)


def cover_with_snow(
    image: np.ndarray,
    scene: Scene,
    sky: np.ndarray,
    amount: float,
    color: np.ndarray,
    shadow: np.ndarray,
) -> tuple[np.ndarray, np.ndarray]:
    """Return an image under snow, and the snow's alpha. Rough things show through, and the filmed shadows remain."""
    layers = scene.layers
    unit = scene.unit
    base = scene.base_light
    luminance = grey(scene.picture)
    detail = blur(luminance, 0.8 * unit) - scene.enlarged(blur(scene.coarse(luminance), 0.6 * unit))
    ground = dry_land(scene)
    mounds, near = ground_noise(scene, "mounds", (0.525, 0.4), 2.5)
    # Work out how much snow each surface can hold: the ground most, and the sky and figures none.
    plants = total_share(layers.shares, "plants", "mountain")
    solid = 1 - sky
    solid -= scene.ground
    np.clip(solid, 0, 1, out=solid)
    capacity = np.clip(solid - layers.front, 0, 1)
    capacity *= scene.enlarged(SNOW_ON_WALLS + (SNOW_ON_PLANTS - SNOW_ON_WALLS) * plants)
    capacity += ground
    # Light places face the sky, so they are covered first. Blades, stones and twigs stand out of thin snow.
    grain = np.clip(detail / np.maximum(base, 0.2), -0.35, 0.35)
    # Exclude the edges of people from the grain.
    near_front = blur(scene.coarse_parts(*FOREGROUND), 1)
    grain *= scene.enlarged(np.clip(1 - 4 * near_front, 0, 1))
    unevenness = cv2.blur(np.abs(grain), (2 * round(10 * unit) + 1,) * 2)
    unevenness *= -2.4
    unevenness += scene.enlarged(0.7 * (mounds - 0.5))
    unevenness *= ground
    depth = SNOW_DEPTH * amount**2 * capacity - 0.35 + unevenness + 1.1 * grain
    alpha = blur(smoothstep(depth, -0.1, 0.45), 0.6)
    alpha *= capacity > 0.03
    # Add snow along the top edges of solid objects.
    up = max(1, round(2.5 * unit))
    ledges = amount * solid[up:] * (1 - solid[:-up])
    np.maximum(alpha[up:], ledges, out=alpha[up:])
    # Shade the snow between its two colours, by the filmed light and by its mounds.
    relief = cv2.Sobel(mounds, cv2.CV_32F, 1, 0, ksize=3) * near
    ground_luminance = max(0.05, float((base * ground).sum() + 4) / float(ground.sum() + 10))
    sunlit = 0.4 * np.clip(base / ground_luminance, 0.2, 1.8)
    sunlit += scene.enlarged(0.32 + 0.8 * relief)
    sunlit += 0.6 * detail
    np.clip(sunlit, 0, 1.12, out=sunlit)
    sunlit *= alpha
    snow = scale(image, 1 - alpha)
    snow += tint(sunlit, color)
    snow += tint(alpha - sunlit, shadow)
    return snow, alpha


def _draw_rings(image: np.ndarray, scene: Scene, amount: float, contrast: np.ndarray) -> None:
    """Draw the rings of raindrops in the lowest rows of an image, in place. Their contrast is given per pixel."""
    height, width = scene.size
    horizon = min(scene.horizon, 0.9 * height)
    field = np.zeros(contrast.shape, np.uint8)
    count = round(RINGS_PER_GROUP * amount)
    for group in range(RING_GROUPS):
        number, age = divmod(scene.moment.time / RING_SECONDS + group / RING_GROUPS, 1)
        random = scene.draws(f"rings{group}", int(number)).rng.random((count, 3))
        near = 0.08 + 0.92 * random[:, 0]
        row = horizon + (height - horizon) * near
        column = (random[:, 1] * width + scene.moment.camera[0]) % width
        radius = RING_RADIUS * scene.unit * near * (0.15 + 0.85 * age) * (0.6 + 0.4 * random[:, 2])
        centres = np.stack([column, row - (height - len(contrast))], -1)[:, None]
        corners = centres + radius[:, None, None] * CIRCLE * (1, RING_FLATNESS)
        lines = list(np.round(8 * corners[centres[:, 0, 1] > -radius]).astype(np.int32))
        cv2.polylines(field, lines, True, 255 * (1 - age), 1, cv2.LINE_AA, 3)
    around = cv2.blur(field, (max(3, round(5 * scene.unit) | 1),) * 2)
    for box in patches(contrast, 0.01):
        slopes = cv2.subtract(field[box], around[box], dtype=cv2.CV_32F)
        add_scaled(image[box], image[box], cv2.multiply(slopes, contrast[box], scale=1 / 255))
