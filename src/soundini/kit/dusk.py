"""Evening and night: a dark scene under a dark sky, with stars and a moon."""

import cv2
import numpy as np

from soundini.base.pixels import (
    blend,
    blur,
    grey,
    lerp,
    read_lattice,
    scale,
    screen,
    smoothstep,
    tint,
)
from soundini.base.resize import shrink
from soundini.kit.canvas import Canvas
from soundini.kit.layout import GRID_ROWS, SceneMap, Shot
from soundini.kit.particles import dots, scatter
from soundini.kit.scene import Scene, lattice
from soundini.kit.settings import RGB, rgb

FULL_DARK = 0.75  # amount from which it gets no darker
DARK_ALREADY = 0.35  # brightness of a scene that needs no darkening
KEY_TINT = 0.35  # power of the night's colour that the light on the subject has
CONTRAST = 0.3  # that sunlight and shadow gain
VIGNETTE = 0.5
STARS = ((1500, 0.45, 0.55), (200, 0.65, 1.1), (22, 0.95, 1.5))  # in a square, radius, light
MOON_RADIUS = 21.0  # units
MOON_COLOR = (1.0, 0.98, 0.9)
MOON_ROW = 0.15  # where it is preferred, frame heights
CLEAR_SKY = 0.8  # fraction of sky that the moon needs around it


def darkness(amount: float) -> float:
    """Return how far night has fallen. It stays dark while a loud sound wavers."""
    return min(1.0, amount / FULL_DARK)


def darken(scene: Scene, canvas: Canvas, gain: RGB, saturation: float, key: float = 1.0) -> None:
    """Take the daylight away, as in filming day for night: least from the subject, and from a scene that is dark already.

    Args:
        gain: factor on red, green and blue of a usual day.
        key: brightness of the light on the subject. It needs less if the effect lights it.
    """
    amount = canvas.amount
    day = max(scene.brightness, DARK_ALREADY)
    needed = np.minimum(rgb(gain) / day**0.8, 1)
    kept = float(lerp(1, saturation, min(1, 0.3 + day)))
    canvas.grade(gain=needed, saturation=kept, contrast=1 + CONTRAST * min(1, day) ** 2)
    rows, columns = scene.coarse_grid
    height, width = scene.size
    outside = (2 * rows / height - 0.9) ** 2 + (2 * columns / width - 1) ** 2
    pool = 1 + amount * (np.exp(-VIGNETTE * outside) - 1)
    canvas.picture = scale(canvas.picture, scene.enlarged(pool))
    canvas.key_light(np.maximum(key * (needed / needed.max()) ** KEY_TINT, needed))


def dark_sky(scene: Scene, canvas: Canvas, zenith: RGB, horizon: RGB) -> None:
    """Replace the sky by a gradient, in which its own clouds stay faintly visible."""
    sky = canvas.sky
    if float(sky.max()) < 0.05:
        return
    rows, _ = scene.grid(4)
    small = shrink(sky, scene.grid_size())
    above = (scene.horizon - rows) / scene.size[0]
    low = np.exp(-np.maximum(above, 0) / 0.3)
    light = grey(scene.shrunk(scene.grid_size()))
    usual = float((light * small).sum() / (small.sum() + 1e-3))
    clouds = 1 + np.clip(1.3 * (light - usual), -0.3, 0.4) * small
    colors = tint((1 - low) * clouds, rgb(zenith)) + tint(low * clouds, rgb(horizon))
    colors = scene.enlarged(colors)
    # Daylight between twigs and along outlines would be a bright rim, so nothing there is brighter than the sky.
    alike = cv2.dilate(smoothstep(light / max(usual, 0.05), 0.55, 0.9), np.ones((3, 3), np.uint8))
    nearby = cv2.blur(cv2.blur(small, (25, 25)), (25, 25))
    glare = scene.enlarged(np.clip(3 * blur(small, 1.2) + 6 * nearby * alike, 0, 1))
    glare *= canvas.amount * (1 - scene.layers.front**2)
    picture = canvas.picture
    too_bright = np.maximum(grey(picture) / (grey(colors) + 1e-3), 1)
    dimmed = scale(picture, 1 + glare * (1 / too_bright - 1))
    canvas.picture = blend(dimmed, colors, canvas.amount * sky)


def stars(scene: Scene, density: float) -> np.ndarray:
    """Return twinkling stars, which fade towards the horizon: ``[H, W]``."""
    height, width = scene.size
    field = np.zeros(scene.size, np.float32)
    for layer, (count, radius, light) in enumerate(STARS):
        number = density * count * width / height
        points, strengths = scatter(scene, f"stars{layer}", number, speed=0, margin=4, sway=0)
        twinkle = 0.8 + 0.2 * np.sin(9 * strengths * scene.moment.time + 400 * strengths)
        above = (scene.horizon - points[:, 0]) / height
        clear = smoothstep(above, 0, 0.3)
        dots(field, points, light * strengths**2 * twinkle * clear, radius * scene.unit)
    return field


def place_moon(shot: Shot) -> list[list[float] | None]:
    """Choose a row and a column of the first frame where the sky stays open, in frame heights, or None if there is none."""
    skies = [view.parts("sky") for view in shot.views]
    sky = SceneMap.mean(skies, shot.shifts)
    rows, columns = np.indices(sky.values.shape) + sky.first[:, None, None] + 0.5
    across = (columns + np.median(shot.shifts[:, 1])) / skies[0].shape[1]
    clear = cv2.blur(sky.values, (7, 7), borderType=cv2.BORDER_CONSTANT)
    worth = clear - np.abs(rows / GRID_ROWS - MOON_ROW) - 0.5 * np.abs(np.abs(across - 0.5) - 0.25)
    best = np.argmax(worth + (clear > CLEAR_SKY))
    site = [float(rows.flat[best] / GRID_ROWS), float(columns.flat[best] / GRID_ROWS)]
    return [site if clear.flat[best] > CLEAR_SKY else None] * len(shot)


def moon(scene: Scene, canvas: Canvas, row: float, column: float, size: float) -> None:
    """Draw a full moon behind the skyline, and its halo."""
    radius = MOON_RADIUS * size * scene.unit
    rows, columns = scene.coarse_grid
    away = np.hypot(rows - row, columns - column) / radius
    halo = 0.4 * np.exp(-away / 1.6) + 0.17 * np.exp(-away / 7)
    canvas.light(scene.enlarged(halo) * (0.3 + 0.7 * canvas.sky), (0.62, 0.76, 1.0))
    box = tuple(
        slice(max(0, int(middle - radius) - 1), max(0, int(middle + radius) + 2))
        for middle in (row, column)
    )
    picture = canvas.picture[box]
    if not picture.size:
        return
    y, x = np.mgrid[: len(picture), : picture.shape[1]].astype(np.float32)
    y = (y + box[0].start - row) / radius
    x = (x + box[1].start - column) / radius
    surface = lattice(0, "moon", 0)
    seas = read_lattice(surface, 2.2 * y, 2.2 * x) + 0.4 * read_lattice(surface, 6 * y, 6 * x)
    disc = np.clip((1 - np.hypot(y, x)) * radius + 0.5, 0, 1) * canvas.sky[box]
    light = canvas.amount * disc * (0.95 - 0.45 * smoothstep(seas, 0.5, 1.1))
    screen(picture, tint(light, rgb(MOON_COLOR)))
