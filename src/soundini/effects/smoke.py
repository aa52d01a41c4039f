"""The effect ``smoke``: banks of fog that thicken with distance, or a plume from a chosen object, region or point.

Both are curling noise on a small grid. A *unit* is a pixel of a frame that is 540 pixels high, and *figures* are people,
animals and vehicles.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, read, smoothstep
from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    Spot,
    Wind,
    effect,
    pointed,
    rgb,
)
from soundini.kit.amounts import weather_amount
from soundini.kit.ground import vanishing_row

SPACING = 3  # units between the points at which smoke is computed
FOG_BANKS = ((0.25, 0.8, 0.36, 1.5), (1.05, 1.4, 0.4, 1.25))
"""One tuple per bank, from far to near: position from the horizon (0) to the bottom (1), billow size, height, density."""
VEIL_FRACTION = 0.3  # fraction of an object's smoke that is drawn over the object
HAZE_OPACITIES = (0.15, 0.6)  # in a close-up, which has little depth, and in a wide shot
THINNING = 0.88  # fraction of a bank's opacity that is removed over nearer figures
FEATHER_UNITS = 10.0  # softness of the edge of that thinning
CLEAR_ROWS = (1.05, 0.7)  # the nearest bank thins over figures above these rows, in frame heights
DEPTH_MARGIN = 0.1  # frame heights by which a figure must stand in front of smoke
BILLOW_SIZE = 120.0  # units
DRIFT_SPEED = 90.0  # units a second, for billows of size 1 in a wind of 1
RISE_SPEED = 105.0  # units a second
SWIRL_POINTS = 45.0  # displacement of a plume by its billows, in grid points
SOURCE_WIDTH = 0.3  # width of a plume's source at the user's point, in frame heights
MAX_TRAILING = 1.8  # maximum sideways drift per unit of rise, for smoke behind a fast object
BRIGHT_WALL_SHADE = 0.4  # fraction of its light that smoke loses in front of a bright wall
OBJECT_SMOKE_DENSITY = 4.5
PLUME_PERSISTENCE = 0.995  # fraction of the smoke that carries over to the next grid row up


class SmokeSettings(Settings):
    size: Size = 1.0
    """Factor on the height of banks of fog, and on the width of smoke that rises from a point."""
    color: Color = "#e6eaef"
    """Colour of the smoke."""
    density: Factor = 1.0
    """Factor on its thickness."""
    wind: Wind = 0.4
    """How far the wind drives it to the right for each step that it rises."""


def _spot(scene: Scene[SmokeSettings]) -> Spot:
    """Return the source of the plume, or the foot of the fog."""
    height, width = scene.size
    row, column, scale = pointed(scene) or (0.9 * height, width / 2, 1.0)
    side = scale * scene.settings.size * SOURCE_WIDTH
    return Spot(row / height, column / height, 2 * side, side, is_foot=True)


@effect(
    "smoke",
    labels={"ko": "연기"},
    color="#9ca3af",
    spreads=True,
    takes_things=True,
    edge="none",
    needs={"layout"},
    lingers=0.5,
    layer="cover",
    settings=SmokeSettings,
    spot=_spot,
)
def smoke(scene: Scene[SmokeSettings], canvas: Canvas) -> None:
    """Roll in fog that thickens with distance, or let smoke rise from a region or a point."""
    height = scene.size[0]
    canvas.amount = weather_amount(scene.amount)
    color = rgb(scene.settings.color) * min(1.0, 0.5 + 0.47 * scene.brightness)
    if thing := scene.thing:
        source = shrink(thing.matte, scene.grid_size(SPACING))
        visible = scene.at_thing * (1 - (1 - VEIL_FRACTION) * scene.enlarged(blur(source, 2)))
        # White smoke would vanish in front of a white wall.
        wall = np.average(scene.coarse(scene.base_light), weights=scene.coarse(thing.surroundings))
        shaded = color * (1 - BRIGHT_WALL_SHADE * smoothstep(float(wall), 0.5, 0.75))
        _draw_plume(scene, canvas, shaded, source, visible, thing.lean)
    elif scene.has_region:
        source = shrink(scene.soft_matte, scene.grid_size(SPACING))
        visible = np.maximum(scene.behind(scene.box[0].stop + DEPTH_MARGIN * height), scene.matte)
        _draw_plume(scene, canvas, color, source, visible)
    elif point := pointed(scene):
        row, column, scale = point
        rows, columns = scene.grid(SPACING)
        radius = scale * scene.settings.size * SOURCE_WIDTH * height / 2
        distance = np.hypot(rows - row + radius, columns - column) / radius
        source = 1 - smoothstep(distance, 0.3, 1.3)
        _draw_plume(scene, canvas, color, source, scene.behind(row + DEPTH_MARGIN * height))
    else:
        _draw_fog(scene, canvas, color)


def _draw_fog(scene: Scene[SmokeSettings], canvas: Canvas, color: np.ndarray) -> None:
    """Draw haze, and banks of fog on the ground from far to near. People stand between the banks."""
    settings = scene.settings
    height = scene.size[0]
    canvas.grade(gain=(0.56, 0.61, 0.68), saturation=0.8)
    canvas.key_light()
    canvas.clouds(color, brightness=0.9, shade=0.12)
    haze = float(np.interp(1 - scene.close_up, (0, 1), HAZE_OPACITIES))
    canvas.fog(color, haze * settings.density, brightness=0.88, gusts=0.9)
    rows, _ = scene.grid(SPACING)
    horizon = height * vanishing_row(scene.horizon / height)
    for number, (near, size, depth, opacity) in enumerate(FOG_BANKS):
        foot = horizon + near * (height - horizon)
        motion = (size * DRIFT_SPEED * settings.wind, -6 * size)
        puffs, light = _billows(scene, f"bank{number}", (0.8 * size, 1.5 * size), motion)
        above = (foot - rows) / (settings.size * height)
        profile = np.exp(-((above / np.where(above > 0, depth, 0.6 * depth)) ** 2))
        thickness = 0.1 * profile + smoothstep(puffs + 0.4 * profile, 0.55, 1.3) * profile**0.5
        alpha = canvas.amount * (1 - np.exp(-opacity * settings.density * thickness))
        # Fog thins out over a figure. An edge would show every error of its matte.
        row = foot + DEPTH_MARGIN * height if near < 1 else 0
        figures = 1 - shrink(scene.behind(row), rows.shape[::-1])
        figures = smoothstep(blur(figures, FEATHER_UNITS / SPACING), 0.25, 0.9)
        if near >= 1:
            figures *= smoothstep(rows / height, *CLEAR_ROWS)
        alpha *= 1 - THINNING * figures
        canvas.air(color).cover(scene.enlarged(alpha), scene.enlarged(light))


def _draw_plume(
    scene: Scene[SmokeSettings],
    canvas: Canvas,
    color: np.ndarray,
    source: np.ndarray,
    visible: np.ndarray,
    lean: float = 0.0,
) -> None:
    """Draw smoke that leaves a source on the grid, widens, and is torn into wisps as it rises.

    Args:
        lean: see :attr:`Thing.lean`.
    """
    settings = scene.settings
    wind = float(np.clip(settings.wind, -1.5, 1.5))
    columns = np.arange(source.shape[1], dtype=np.float32)
    # Carry the smoke up row by row.
    rising = np.zeros_like(source)
    row = np.zeros_like(columns)
    for number in range(len(source) - 1, -1, -1):
        widened = cv2.blur(row[None], (5, 1))[0]
        row = PLUME_PERSISTENCE * np.interp(columns - wind - MAX_TRAILING * lean, columns, widened)
        row += 0.14 * source[number] * (1 - row)
        rising[number] = row
    puffs, light = _billows(scene, "plume", (1.1, 0.6), (RISE_SPEED * wind, -RISE_SPEED))
    y, x = np.indices(source.shape, np.float32)
    swirl = SWIRL_POINTS * (puffs - 0.5)
    thickness = read(0.7 * rising + 0.3 * source, y + 0.5 * swirl, x + swirl)
    thickness = smoothstep(puffs + 0.4 * thickness, 0.4, 1.3) * smoothstep(thickness, 0, 0.45)
    # The smoke is thinner towards the rim, where a region may cut it off.
    thickness *= OBJECT_SMOKE_DENSITY if scene.thing else 1.1 + 1.2 * source
    alpha = scene.enlarged(canvas.amount * (1 - np.exp(-settings.density * thickness)))
    alpha *= visible
    canvas.air(color).cover(alpha, light**1.6)


def _billows(
    scene: Scene, name: str, size: tuple[float, float], motion: tuple[float, float]
) -> tuple[np.ndarray, np.ndarray]:
    """Return the thickness of curling smoke, around 0.5, and the light that falls on it from above.

    Args:
        size: factors on the height and the width of its billows.
        motion: right and down, units per second.
    """
    rows, columns = scene.grid(SPACING)
    height, width = (BILLOW_SIZE * scene.unit * factor for factor in size)
    right, down = (scene.unit * scene.moment.time * speed for speed in motion)
    at = rows - down, columns - right
    curl = scene.noise(f"{name} curl", (height, width), at, period=3.5, octaves=2) - 0.5
    # The gradient of this noise, turned by a right angle, twists the billows as eddies do.
    curl /= 8 * SPACING * scene.unit
    y = at[0] + 0.28 * height * width * cv2.Sobel(curl, cv2.CV_32F, 1, 0)
    x = at[1] - 0.2 * height * width * cv2.Sobel(curl, cv2.CV_32F, 0, 1)
    wisps = scene.noise(f"{name} wisps", (height / 7, width / 7), (y, x), period=2, octaves=2)
    puffs = scene.noise(name, (height, width), (y, x), period=6) + 0.13 * (wisps - 0.5)
    slope = cv2.Sobel(blur(puffs, 2.5), cv2.CV_32F, 0, 1) * size[0]
    return puffs, 0.95 + 0.08 * np.tanh(5 * slope)
