"""The effect ``underwater``: distant objects fade into deep blue, and caustics move over near ones.

The distance of each pixel is guessed from the row on which it stands on the ground; the frame's lowest row is at a distance of
1. Water absorbs red first along that distance. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import math
from collections.abc import Iterator

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, lerp, read, screen, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, dots, effect, recolor
from soundini.kit.ground import Plane, nearness
from soundini.kit.particles import draw_bubbles, scatter
from soundini.kit.waves import TILE, caustics, project_tile, wave_tile

WATER_COLOR = "#2eb8e6"
ABSORPTION = (0.36, 0.08, 0.06)  # of red, green and blue, over a distance of 1
SCATTERING = 0.18  # rate at which objects fade into the water's colour, per unit of distance
MAX_DISTANCE = 12.0  # the distance of the sky and of mountains
SURFACE_DISTANCE = 1.0  # from the surface down to the scene
CAUSTICS_CONTRAST = 0.4
KEY_LIGHT_COLOR = (0.76, 1.02, 1.08)  # the key light keeps the subject visible
PALETTE = (
    (0.01, 0.15, 0.26),  # deep water at the bottom of the frame
    (0.12, 0.50, 0.62),  # deep water at the top of the frame
    (0.72, 0.95, 0.98),  # the surface overhead
    (0.25, 0.55, 0.60),  # shafts of light
    (0.75, 0.95, 1.00),  # specks and bubbles
)
SPECKS = (("far", 260, 0.6, 0.3), ("mid", 60, 1.3, 0.3), ("near", 14, 5.0, 0.16))
"""Name, number, radius in units and brightness of the specks at each distance."""
BUBBLE_COUNT = 70
MIN_BUBBLE_RADIUS = 1.5  # units
MEAN_EXTRA_RADIUS = 2.4
MAX_BUBBLE_RADIUS = 12.0


class UnderwaterSettings(Settings):
    color: Color = WATER_COLOR
    """Colour of the water."""
    density: Factor = 1.0
    """Factor on the number of bubbles and specks."""
    murk: Factor = 1.0
    """Factor on how fast things fade with distance."""
    rays: Factor = 1.0
    """Factor on the shafts of light from above."""


@effect(
    "underwater",
    labels={"ko": "물속"},
    color="#2dd4bf",
    velocity=(0.0, -0.18),
    needs={"layout"},
    edge="wide",
    takes_things=True,
    settings=UnderwaterSettings,
)
def underwater(scene: Scene[UnderwaterSettings], canvas: Canvas) -> Iterator[Layer]:
    """Sink the scene under water, with shafts of light, caustics and bubbles."""
    settings = scene.settings
    amount = scene.amount
    height = scene.size[0]
    bottom, top, surface, shafts, floating = recolor(np.array(PALETTE), WATER_COLOR, settings.color)
    transmittance = recolor(np.exp(np.negative(ABSORPTION)), WATER_COLOR, settings.color)
    sky = canvas.sky
    distance = _guess_distances(scene)
    distance += sky * (MAX_DISTANCE - distance)
    distance *= amount**2
    transmitted = cv2.exp(-SCATTERING * settings.murk * (distance + 0.6 * amount))
    rays = _light_shafts(scene) * (1.25 - transmitted)
    rays *= 1 - 0.7 * scene.close_up * scene.subject  # they would veil a face
    transmitted *= 1 - amount * sky  # nothing is seen through the surface
    gain = 1 + CAUSTICS_CONTRAST * amount * (_caustic_light(scene) - 1) * transmitted
    gain *= transmitted
    distance += SURFACE_DISTANCE * amount
    canvas.ripple(1.7)
    drawn = canvas.picture
    # Absorb each channel along the distance, and add the light that the water scatters in.
    channels = [cv2.exp(math.log(max(each, 0.5)) * distance) * gain for each in transmittance]
    drawn *= cv2.merge(channels)

    light = 0.45 + 0.7 * float(scene.picture.mean())
    elevation = 1 - np.arange(height, dtype=np.float32)[:, None] / height
    scattered = 1 - transmitted
    gradient = [light * lerp(*ends, elevation**1.4) for ends in zip(bottom, top, strict=True)]
    drawn += cv2.merge([scattered * channel for channel in gradient])
    above = slice(0, int(np.flatnonzero(sky.max(1) > 0.01).max(initial=0)) + 2)
    surface_alpha = amount * sky[above] * _surface_from_below(scene, above.stop)
    drawn[above] = blend(drawn[above], surface, surface_alpha)
    canvas.key_light(recolor(np.array(KEY_LIGHT_COLOR), WATER_COLOR, settings.color))
    canvas.opacity = min(1.0, 6 * amount)
    yield "light"
    shine = tint(rays, amount * settings.rays * light * shafts)
    shine += tint(_specks_and_bubbles(scene), light * floating)
    screen(canvas.picture, shine)


def _surface_from_below(scene: Scene, count: int) -> np.ndarray:
    """Return the brightness of the water's surface, seen from below, in the frame's top ``count`` rows: ``[count, W]``.

    The surface is bright overhead, and fades out towards the horizon.
    """
    height, width = scene.size
    horizon = np.clip(scene.horizon, 0.3 * height, height)
    near = np.clip(1 - np.arange(min(count, height)) / horizon, 0.03, 1).astype(np.float32)
    slopes = wave_tile(scene.seed, scene.moment.time)[1]
    shown = project_tile(slopes, Plane(scene, near, scene.layers.step), (height, height))
    shown = cv2.resize(0.45 * shown + 1.3 * near[:, None], (width, len(near)))
    return smoothstep(shown, 0.5, 1.9) * (1 - np.exp(-3 * near))[:, None]


def _specks_and_bubbles(scene: Scene[UnderwaterSettings]) -> np.ndarray:
    """Return a field in [0, 1] of specks that float in the water, far and near, and of bubbles that rise."""
    density = scene.settings.density * scene.amount
    field = np.zeros(scene.size, np.float32)
    for name, count, radius, brightness in SPECKS:
        points, strengths = scatter(scene, name, count * density, speed=0.15, margin=9, sway=3)
        dots(field, points, brightness * strengths, radius * scene.unit)
    count = BUBBLE_COUNT * density
    points, strengths = scatter(scene, "bubbles", count, speed=1.5, margin=14, sway=4)
    extra = scene.draws("bubble sizes").rng.exponential(MEAN_EXTRA_RADIUS, len(points))
    radii = np.minimum(MIN_BUBBLE_RADIUS + extra, MAX_BUBBLE_RADIUS)
    draw_bubbles(field, points, strengths, radii * scene.unit)
    return np.clip(field, 0, 1, out=field)


def _light_shafts(scene: Scene) -> np.ndarray:
    """Return shafts of light that spread from above the frame, in [0, 1]."""
    height, width = scene.size
    small = max(1, height // 4), max(1, width // 4)
    y, x = np.indices(small, np.float32) / small[0]
    side = scene.draws("sun").between(0.2, 0.8) * width / height
    angle = height * (x - side) / (y + 0.5)
    at = (np.zeros_like(angle), angle)
    thin = scene.noise("rays", 0.09 * height, at, period=1.8, octaves=2)
    return scene.enlarged(smoothstep(thin, 0.45, 0.9) * np.exp(-1.6 * y)) * scene.soft_matte


def _caustic_light(scene: Scene) -> np.ndarray:
    """Return a gain with a mean of 1 for the caustics on the ground and, stretched vertically, on upright objects."""
    height, width = scene.size
    step = scene.layers.step
    pattern = caustics(scene.seed, scene.moment.time)
    right, down = scene.moment.camera
    # On upright things the pattern is wide and soft, and on people hardly visible.
    frequency = 0.42 / scene.unit
    rows = np.arange(height, dtype=np.float32)[:, None]
    columns = np.arange(0, width, step, dtype=np.float32)
    y, x = 0.8 * frequency * (rows - down), frequency * (columns - right)
    y, x = np.broadcast_arrays(y % TILE, x % TILE)
    upright = read(pattern, y, x, tiled=True)
    light = scene.enlarged(np.minimum(upright, 3) - 1)
    light *= 0.3 - 0.13 * scene.layers.front
    light += 1
    near = nearness(scene)
    begin = int(np.argmax(near > near[0]))
    plane = Plane(scene, np.maximum(near[begin:], 0.12), step)
    flat = cv2.resize(project_tile(pattern, plane, (height, height)), (width, height - begin))
    light[begin:] += scene.layers.of("ground", "water")[begin:] * (flat - light[begin:])
    return np.minimum(light, 5, out=light)


def _guess_distances(scene: Scene) -> np.ndarray:
    """Estimate each pixel's distance from the ground row on which it stands: from 1 to :data:`MAX_DISTANCE`."""
    layers = scene.layers
    height, width = scene.size
    ground = float(scene.coarse_parts("ground", "water").mean())
    groundless = lerp(4.5, 1.8, min(1, 8 * ground))  # fallback distance, without ground contact
    near = np.append(nearness(scene), 1 / groundless)
    by_row = 1 / np.maximum(near, 1 / MAX_DISTANCE).astype(np.float32)
    people = layers.foreground
    # The point of contact is hidden behind and above people. Fill it in from their surroundings.
    people_rows = np.where(people.labels > 0, np.arange(height, dtype=np.float32)[:, None], height)
    visible = np.minimum.accumulate(people_rows[::-1], 0)[::-1] >= scene.contact
    small = (max(1, width // 8), max(1, height // 8))
    soft = 0.004 * height
    weight = shrink(visible.astype(np.float32), small)
    behind = shrink(by_row[scene.contact.astype(np.int32)], small)
    nearby = blur(behind * weight, 5 * soft) + 1e-4 * behind
    behind = lerp(nearby / (blur(weight, 5 * soft) + 1e-4), behind, weight)
    distance = scene.enlarged(blur(behind, soft))
    if len(people.bottom) > 1:
        per_person = by_row[np.minimum(people.bottom, height - 1)]
        people_distance = scene.enlarged(per_person[people.labels])
        distance += (people_distance - distance) * layers.front
    return distance
