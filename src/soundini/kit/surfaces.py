"""What weather does to surfaces: wet ground, and snow that settles."""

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
from soundini.kit import particles
from soundini.kit.camera import warp
from soundini.kit.ground import ground_noise
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND, LIVING, total_share

TRACE = 0.04  # share of ground below which its wetness is not seen
WET_DARK = 0.22  # fraction of the light that wet ground absorbs
PUDDLE_DARK = 0.15  # that puddles absorb in addition
GLOSS = 0.16  # reflectance of smooth ground near the camera
FAR_GLOSS = 0.25  # in addition, far away (Fresnel)
PUDDLE_GLOSS = 0.38  # in addition, of puddles
GRASS = (0.01, 0.05)  # how much greener than red or blue smooth ground can be, and grass always is
SMOOTH = (0.04, 0.13)  # roughness up to which ground mirrors fully, and from which not at all

SNOW_DEPTH = 1.7  # at the full amount; 0.45 covers smooth ground
ON_LEAVES = 0.32  # fraction of it that plants and slopes hold
ON_WALLS = 0.08  # that other things hold


def wet_ground(picture: np.ndarray, scene: Scene, amount: float, rings: bool) -> None:
    """Wet the ground of a picture in place. It gets darker and mirrors what stands on it, most where it is smooth."""
    ground = land(scene)
    size = scene.grid_size()
    level = shrink(ground, size)
    smooth = _smoothness(scene, level)
    doubted = _doubted(scene)
    smooth *= cv2.resize((1 - 1.5 * blur(doubted, 2.5)).clip(0, 1), size)
    if float(smooth.max()) < 0.05 and not rings:
        scale(picture, scene.enlarged(1 - amount * WET_DARK * level), out=picture)
        return
    puddles, near = ground_noise(scene, "puddles", (0.75, 0.55), 5)
    puddle = smooth * smoothstep(cv2.resize(puddles, size) + 0.12 * amount, 0.48, 0.72)
    far = 1 - cv2.resize(near, (1, size[1]))
    gloss = (amount * (smooth * (GLOSS + FAR_GLOSS * far) + PUDDLE_GLOSS * puddle)).clip(0, 1)
    trusted = shrink(1 - blur(doubted, 0.8), size)
    mirror = None
    if float((gloss * level).max()) > 0.01:
        mirror = scene.enlarged(scale(_mirror_image(shrink(picture, size), level), trusted * gloss))
    kept = (1 - min(amount, 2) * (WET_DARK + PUDDLE_DARK * puddle)) * (1 - gloss)
    lost = scene.enlarged(trusted * (1 - kept))
    for box in patches(ground, TRACE):
        scale(picture[box], 1 - ground[box] * lost[box], out=picture[box])
        if mirror is not None:
            add_scaled(picture[box], mirror[box], ground[box])
    if rings:
        pools = 0.3 * puddle * level
        if _has_water(scene):
            pools += 0.5 * shrink(scene.layers.of("water"), size)
        if box := box_above(pools, 0.01, margin=2):
            first = box[0].start * scene.size[0] // len(pools)
            particles.ripple_rings(picture[first:], scene, amount, scene.enlarged(pools)[first:])


def _doubted(scene: Scene) -> np.ndarray:
    """Return a small field of where the parser only suspects a figure, which a reflection would erase."""
    share = total_share(scene.layers.shares, *LIVING)
    near = cv2.dilate(share, np.ones((5, 5), np.uint8))
    return smoothstep(share, 0.03, 0.18) * smoothstep(near, 1.0, 0.7)


def _has_water(scene: Scene) -> bool:
    return scene.coverage("water") > 0.01


def land(scene: Scene) -> np.ndarray:
    """Return the ground without open water, ``[H, W]``. It may be shared, so do not change it."""
    if not _has_water(scene):
        return scene.ground
    return np.clip(scene.ground - scene.layers.of("water"), 0, 1)


def _smoothness(scene: Scene, ground: np.ndarray) -> np.ndarray:
    """Return how well the ground mirrors when it is wet, in [0, 1], at the resolution of ``ground``."""
    size = ground.shape[::-1]
    green = cv2.extractChannel(scene.filmed[:: max(1, round(2 * scene.unit))], 1)
    colors = scene.layers.pyramid.shrunk(size)
    mean, square = (cv2.blur(shrink(each, size), (2, 2)) for each in (green, green * green))
    spread = (square - mean * mean).clip(0, 1)
    # Ignore people's edges.
    front = scene.coarse_parts(*FOREGROUND)
    free = 1.001 - cv2.resize(cv2.dilate(front, np.ones((3, 3), np.uint8)), size)
    rough = cv2.blur(free * np.sqrt(spread) / np.maximum(mean, 0.1), (9, 9))
    rough /= cv2.blur(free, (9, 9))
    smooth = 1 - smoothstep(rough, *SMOOTH)
    grass = colors[..., 1] - np.maximum(colors[..., 0], colors[..., 2])
    smooth *= 1 - smoothstep(cv2.blur(grass, (5, 5)), *GRASS)
    # Slopes and meadows are rough nearly everywhere. What is smooth on them, such as a rock, is not a mirror.
    flat = float((smooth * ground).sum() / max(float(ground.sum()), 1))
    return smooth * float(np.clip(2.8 * flat - 1, 0, 1))


def _mirror_image(picture: np.ndarray, ground: np.ndarray) -> np.ndarray:
    """Return the blurred image that wet ground shows of what stands on it."""
    columns = np.broadcast_to(np.arange(ground.shape[1], dtype=np.float32), ground.shape)
    image = warp(picture, mirrored_rows(ground), columns)
    return cv2.GaussianBlur(image, (3, 5), 0.55, sigmaY=0.8)


def settled(
    picture: np.ndarray,
    scene: Scene,
    sky: np.ndarray,
    amount: float,
    color: np.ndarray,
    shadow: np.ndarray,
) -> tuple[np.ndarray, np.ndarray]:
    """Return a picture under snow, and its alpha. What is rough comes through, and the scene's light and shadows stay in it."""
    layers = scene.layers
    unit = scene.unit
    base = scene.base_light
    light = grey(scene.picture)
    fine = blur(light, 0.8 * unit) - scene.enlarged(blur(scene.coarse(light), 0.6 * unit))
    ground = land(scene)
    mounds, near = ground_noise(scene, "mounds", (0.525, 0.4), 2.5)
    growing = total_share(layers.shares, "plants", "mountain")
    solid = 1 - sky
    solid -= scene.ground
    np.clip(solid, 0, 1, out=solid)
    holds = np.clip(solid - layers.front, 0, 1)
    holds *= scene.enlarged(ON_WALLS + (ON_LEAVES - ON_WALLS) * growing)
    holds += ground
    # Light places face the sky, so they are covered first. Blades, stones and twigs stand out of thin snow.
    grain = np.clip(fine / np.maximum(base, 0.2), -0.35, 0.35)
    # Ignore people's edges.
    near_front = blur(scene.coarse_parts(*FOREGROUND), 1)
    grain *= scene.enlarged(np.clip(1 - 4 * near_front, 0, 1))
    steep = cv2.blur(np.abs(grain), (2 * round(10 * unit) + 1,) * 2)
    steep *= -2.4
    steep += scene.enlarged(0.7 * (mounds - 0.5))
    steep *= ground
    depth = SNOW_DEPTH * amount**2 * holds - 0.35 + steep + 1.1 * grain
    cover = blur(smoothstep(depth, -0.1, 0.45), 0.6)
    cover *= holds > 0.03
    up = max(1, round(2.5 * unit))
    ledges = amount * solid[up:] * (1 - solid[:-up])
    np.maximum(cover[up:], ledges, out=cover[up:])
    relief = cv2.Sobel(mounds, cv2.CV_32F, 1, 0, ksize=3) * near
    usual = max(0.05, float((base * ground).sum() + 4) / float(ground.sum() + 10))
    shine = 0.4 * np.clip(base / usual, 0.2, 1.8)
    shine += scene.enlarged(0.32 + 0.8 * relief)
    shine += 0.6 * fine
    np.clip(shine, 0, 1.12, out=shine)
    shine *= cover
    snow = scale(picture, 1 - cover)
    snow += tint(shine, color)
    snow += tint(cover - shine, shadow)
    return snow, cover
