"""Underwater: far things fade into the deep, and light from above wanders over near ones."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit.effect import effect
from soundini.kit.pixels import blend, blur, dots, lerp, screen, smoothstep
from soundini.kit.scene import Scene
from soundini.kit.waves import TILE, Plane, caustics, nearness, project_tile, waves
from soundini.parsing.resize import shrink


@dataclass(frozen=True)
class DeepLook:
    """The look of a scene under water. Distances are relative to that of the ground at the picture's foot.

    Args:
        far: distance of the sky and of mountains.
        behind: distance of what is behind, in a scene without ground and in one with ground.
        lost: how fast red, green and blue light is lost with the distance.
        haze: how fast things fade into the colour of the deep with the distance.
        depth: distance from the surface down to the scene.
        bottom: colour of the deep at the picture's foot, relative to daylight.
        top: the same at its upper end.
        surface: colour of the water's surface overhead.
        caustics: strength of the net of light.
        sway: how far the water moves the picture, units.
    """

    far: float = 12.0
    behind: tuple[float, float] = (4.5, 1.8)
    lost: tuple[float, float, float] = (0.36, 0.08, 0.06)
    haze: float = 0.18
    depth: float = 1.0
    bottom: tuple[float, float, float] = (0.01, 0.15, 0.26)
    top: tuple[float, float, float] = (0.12, 0.50, 0.62)
    surface: tuple[float, float, float] = (0.72, 0.95, 0.98)
    caustics: float = 0.4
    sway: float = 1.7


@dataclass(frozen=True)
class Floating:
    """Bits that float in the water at one distance.

    Args:
        name: of the distance. Another name gives other places.
        count: at the full amount.
        radius: units.
        brightness: in [0, 1].
    """

    name: str
    count: int
    radius: float
    brightness: float


@dataclass(frozen=True)
class BubblesLook:
    """The look of bubbles.

    Args:
        count: at the full amount.
        smallest: radius, units.
        spread: how much larger bubbles are on average, units.
        largest: radius, units.
    """

    count: int = 70
    smallest: float = 1.5
    spread: float = 2.4
    largest: float = 12.0


LOOK = DeepLook()
BUBBLES = BubblesLook()
FLOATING = (
    Floating("far", 260, radius=0.6, brightness=0.3),
    Floating("mid", 60, radius=1.3, brightness=0.3),
    Floating("near", 14, radius=5.0, brightness=0.16),
)


@effect(
    "underwater",
    words=("bubble", "bubbles", "diving", "deep sea", "aquarium"),
    labels={"ko": "물속"},
    color="#2dd4bf",
    velocity=DriftConfig().underwater,
    needs={"layout"},
)
def underwater(scene: Scene) -> np.ndarray:
    """Sink the scene: a tinge of water at a small amount, deep under it at 1."""
    amount = scene.amount
    height = scene.size[0]
    sky = _open_sky(scene)
    way = _distance(scene)
    way += sky * (LOOK.far - way)
    way *= amount**2
    seen = cv2.exp(-LOOK.haze * (way + 0.6 * amount))
    rays = _rays(scene)
    rays *= amount * (1.25 - seen)
    # Nothing is seen through the surface.
    seen *= 1 - amount * sky
    net = 1 + LOOK.caustics * amount * (_caustics(scene) - 1) * seen
    net *= seen
    way += LOOK.depth * amount
    drawn = _swaying(scene)
    drawn *= cv2.merge([cv2.exp(-lost * way) * net for lost in LOOK.lost])

    light = 0.45 + 0.7 * float(scene.picture.mean())
    up = 1 - np.arange(height, dtype=np.float32)[:, None] / height
    hidden = 1 - seen
    deep = [light * lerp(*ends, up**1.4) for ends in zip(LOOK.bottom, LOOK.top, strict=True)]
    drawn += cv2.merge([hidden * channel for channel in deep])
    above = slice(0, int(np.flatnonzero(sky.max(1) > 0.01).max(initial=0)) + 2)
    surface = amount * sky[above] * _surface(scene, above.stop)
    drawn[above] = blend(drawn[above], np.array(LOOK.surface, np.float32), surface)

    floating = _floating(scene)
    shine = [light * (r * rays + f * floating) for r, f in ((0.25, 0.75), (0.55, 0.95), (0.6, 1))]
    drawn = screen(drawn, cv2.merge(shine))
    share = scene.soft_matte * min(1, 6 * amount)
    return drawn if share.min() == 1 else blend(scene.picture, drawn, share)


def _swaying(scene: Scene) -> np.ndarray:
    """Move the picture by a pixel or two, like water in front of the camera."""
    height, width = scene.size
    unit = scene.unit
    time = scene.moment.time
    rows = np.arange(height, dtype=np.float32)[:, None]
    columns = np.arange(width, dtype=np.float32)
    far = np.float32(LOOK.sway * unit * min(1, 2 * scene.amount)) * scene.soft_matte
    x = far * np.sin(np.float32(1.3 * time) + rows / np.float32(80 * unit))
    x += columns
    y = far
    y *= np.float32(0.7) * np.sin(np.float32(0.9 * time) + columns / np.float32(120 * unit))
    y += rows
    return cv2.remap(scene.picture, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)


def _open_sky(scene: Scene) -> np.ndarray:
    """Return the sky without things that have much less blue than the sky, such as trees that were taken for it."""
    if float(scene.coarse_parts("sky").max()) < 0.01:
        return np.zeros(scene.size, np.float32)
    sky = scene.layers.sky
    blue = cv2.extractChannel(scene.picture, 2)
    usual = float((blue * sky).sum()) / max(float(sky.sum()), 1)
    return sky * smoothstep(blue, 0.6 * max(usual, 0.05), 0.85 * max(usual, 0.05))


def _distance(scene: Scene) -> np.ndarray:
    """Return how far away things are, by where they stand on the ground: from 1 to ``LOOK.far``."""
    layers = scene.layers
    height, width = scene.size
    ground = float(scene.coarse_parts("ground", "water").mean())
    hidden = lerp(*LOOK.behind, min(1, 8 * ground))
    at = 1 / np.maximum(np.append(nearness(scene), 1 / hidden), 1 / LOOK.far).astype(np.float32)
    figures = layers.foreground
    # The place of contact is hidden behind and above figures. It is taken from next to them.
    own = np.where(figures.labels > 0, np.arange(height, dtype=np.float32)[:, None], height)
    visible = np.minimum.accumulate(own[::-1], 0)[::-1] >= scene.contact
    small = (max(1, width // 8), max(1, height // 8))
    soft = 0.004 * height
    known = shrink(visible.astype(np.float32), small)
    behind = shrink(at[scene.contact.astype(np.int32)], small)
    nearby = blur(behind * known, 5 * soft) + 1e-4 * behind
    behind = lerp(nearby / (blur(known, 5 * soft) + 1e-4), behind, known)
    distance = scene.enlarged(blur(behind, soft))
    if len(figures.bottom) > 1:
        own_distance = scene.enlarged(at[np.minimum(figures.bottom, height - 1)][figures.labels])
        distance += (own_distance - distance) * smoothstep(layers.front, 0.6, 1.0)
    return distance


def _caustics(scene: Scene) -> np.ndarray:
    """Return the light that waves throw on the ground and, stretched downwards, on what stands there: 1 on average."""
    height, width = scene.size
    step = scene.layers.step
    net = caustics(scene.seed, scene.moment.time)
    right, down = scene.moment.camera
    # On upright things it is wide and soft, and on people hardly visible.
    wide = 0.42 / scene.unit
    rows = np.arange(height, dtype=np.float32)[:, None]
    columns = np.arange(0, width, step, dtype=np.float32)
    y, x = np.broadcast_arrays(0.8 * wide * (rows - down) % TILE, wide * (columns - right) % TILE)
    upright = cv2.remap(net, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP)
    light = scene.enlarged(np.minimum(upright, 3) - 1)
    light *= 0.3 - 0.13 * scene.layers.front
    light += 1
    near = nearness(scene)
    begin = int(np.argmax(near > near[0]))
    plane = Plane(scene, np.maximum(near[begin:], 0.12), step)
    flat = cv2.resize(project_tile(net, plane, (height, height)), (width, height - begin))
    light[begin:] += scene.layers.ground[begin:] * (flat - light[begin:])
    return np.minimum(light, 5, out=light)


def _surface(scene: Scene, count: int) -> np.ndarray:
    """Return how bright the highest rows of the water's surface are from below: ``[count, W]``.

    It is bright overhead, and lost in the deep towards the horizon.
    """
    height, width = scene.size
    horizon = np.clip(scene.layers.horizon, 0.3 * height, height)
    near = np.clip(1 - np.arange(min(count, height)) / horizon, 0.03, 1).astype(np.float32)
    slopes = np.ascontiguousarray(waves(scene.seed, scene.moment.time)[..., 1])
    shown = project_tile(slopes, Plane(scene, near, scene.layers.step), (height, height))
    shown = cv2.resize(0.45 * shown + 1.3 * near[:, None], (width, len(near)))
    return smoothstep(shown, 0.5, 1.9) * (1 - np.exp(-3 * near))[:, None]


def _rays(scene: Scene) -> np.ndarray:
    """Return shafts of light that spread from above the picture, in [0, 1]."""
    height, width = scene.size
    small = max(1, height // 4), max(1, width // 4)
    y, x = np.mgrid[: small[0], : small[1]].astype(np.float32) / small[0]
    side = scene.draws("sun").between(0.2, 0.8) * width / height
    angle = height * (x - side) / (y + 0.5)
    at = (np.zeros_like(angle), angle)
    thin = scene.noise("rays", 0.09 * height, at, period=1.8, octaves=2)
    return scene.enlarged(smoothstep(thin, 0.45, 0.9) * np.exp(-1.6 * y)) * scene.soft_matte


def _floating(scene: Scene) -> np.ndarray:
    """Draw bits that float in the water, far and near, and bubbles that rise: in [0, 1]."""
    unit = scene.unit
    total = _bubbles(scene)
    for kind in FLOATING:
        count = kind.count * scene.amount
        places, strengths = _scatter(
            scene, kind.name, count, speed=0.15, margin=9 * unit, sway=3 * unit
        )
        total += kind.brightness * dots(scene.size, places, strengths, kind.radius * unit)
    return np.clip(total, 0, 1, out=total)


def _scatter(
    scene: Scene,
    name: str,
    count: float,
    *,
    speed: float = 1.0,
    margin: float = 0.0,
    sway: float = 0.0,
) -> tuple[np.ndarray, np.ndarray]:
    """Return where particles are, and how strong each is. A smaller count gives the first of a larger one.

    Args:
        speed: how fast they move, relative to the effect.
        margin: pixels beyond the border at which they leave and come in again.
        sway: how far each swings to the side, pixels.

    Shape:
        rows and columns ``[N, 2]``, and strengths ``[N]`` in [0.5, 1].
    """
    drawn = scene.draws(name).rng.random((max(0, round(count)), 4))
    size = np.array(scene.size) + 2 * margin
    moved = np.array(scene.moment.moved[::-1])
    places = drawn[:, :2] * size + speed * moved + np.array(scene.moment.camera[::-1])
    places[:, 1] += sway * np.sin(2 * np.pi * (scene.moment.time / 1.7 + drawn[:, 3]))
    return places % size - margin, 0.5 + 0.5 * drawn[:, 2]


def _bubbles(scene: Scene) -> np.ndarray:
    """Draw bubbles: clear in the middle, bright at the rim, with the light from above on each."""
    unit = scene.unit
    field = np.zeros(scene.size, np.float32)
    count = round(BUBBLES.count * scene.amount)
    places, strengths = _scatter(
        scene, "bubbles", count, speed=1.5, margin=14 * unit, sway=4 * unit
    )
    sizes = BUBBLES.smallest + scene.draws("bubble sizes").rng.exponential(BUBBLES.spread, 100)
    sizes = np.minimum(sizes[:count], BUBBLES.largest) * unit
    for (row, column), strength, size in zip(places, strengths, sizes, strict=True):
        top = max(0, int(row - size - 1))
        left = max(0, int(column - size - 1))
        part = field[top : int(row + size + 3), left : int(column + size + 3)]
        y = (np.arange(top, top + part.shape[0])[:, None] - row) / size
        x = (np.arange(left, left + part.shape[1]) - column) / size
        out = np.hypot(x, y)
        edge = np.clip((1 - out) * size + 0.5, 0, 1)
        shine = np.exp(-((x + 0.35) ** 2 + (y + 0.4) ** 2) / 0.05)
        part += strength * edge * (0.12 + 0.6 * np.minimum(out, 1) ** 5 + 0.8 * shine)
    return field
