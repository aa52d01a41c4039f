"""Smoke: banks of fog that thicken with distance, or a plume that rises from a region."""

import cv2
import numpy as np

from soundini.base.pixels import read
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
    blur,
    effect,
    pointed,
    rgb,
    smoothstep,
)
from soundini.kit.ground import vanishing_row
from soundini.kit.volumes import steady

SPACING = 3  # units between the points at which smoke is computed
BANKS = ((0.25, 0.8, 0.36, 1.5), (1.05, 1.4, 0.4, 1.25))  # nearness, size, height, thickness
VEIL = 0.3  # fraction of its smoke that lies in front of a thing
HAZE = (0.15, 0.6)  # opacity in a close-up, which has little depth, and in a wide shot
THINNED = 0.88  # fraction of a bank that nearer people are free of
FEATHER = 10.0  # units over which it thins out
CLEAR_ROWS = (1.05, 0.7)  # between which the nearest bank leaves them free too, frame heights
STEP_BACK = 0.1  # frame heights by which they must stand before it
BILLOW = 120.0  # units
DRIFT = 90.0  # units per second, of a bank of size 1 in a wind of 1
RISE = 105.0  # units per second
SWIRL = 45.0  # points by which billows push a plume aside
SOURCE = 0.3  # width of the source at the user's point, frame heights
TRAIL = 1.8  # steps that smoke stays behind the fastest thing for each that it rises
SHADE = 0.4  # fraction of its light that it lacks in front of what is bright
FROM_THING = 4.5  # thickness of the smoke of a chosen thing
KEPT = 0.995  # fraction of a plume that rises from one row of its grid to the next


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
    row, column, grown = pointed(scene) or (0.9 * height, width / 2, 1.0)
    side = grown * scene.settings.size * SOURCE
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
    canvas.amount = steady(scene.amount)
    color = rgb(scene.settings.color) * min(1.0, 0.5 + 0.47 * scene.brightness)
    if thing := scene.thing:
        source = shrink(thing.matte, scene.grid_size(SPACING))
        visible = scene.at_thing * (1 - (1 - VEIL) * scene.enlarged(blur(source, 2)))
        # White smoke would vanish in front of a white wall.
        wall = np.average(scene.coarse(scene.base_light), weights=scene.coarse(thing.surroundings))
        shaded = color * (1 - SHADE * smoothstep(float(wall), 0.5, 0.75))
        _plume(scene, canvas, shaded, source, visible, thing.lean)
    elif scene.has_region:
        source = shrink(scene.soft_matte, scene.grid_size(SPACING))
        visible = np.maximum(scene.behind(scene.box[0].stop + STEP_BACK * height), scene.matte)
        _plume(scene, canvas, color, source, visible)
    elif point := pointed(scene):
        row, column, grown = point
        rows, columns = scene.grid(SPACING)
        radius = grown * scene.settings.size * SOURCE * height / 2
        far = np.hypot(rows - row + radius, columns - column) / radius
        source = 1 - smoothstep(far, 0.3, 1.3)
        _plume(scene, canvas, color, source, scene.behind(row + STEP_BACK * height))
    else:
        _fog(scene, canvas, color)


def _fog(scene: Scene[SmokeSettings], canvas: Canvas, color: np.ndarray) -> None:
    """Draw haze, and banks on the ground from far to near. People stand between them."""
    settings = scene.settings
    height = scene.size[0]
    canvas.grade(gain=(0.56, 0.61, 0.68), saturation=0.8)
    canvas.key_light()
    canvas.clouds(color, brightness=0.9, shade=0.12)
    haze = float(np.interp(1 - scene.close_up, (0, 1), HAZE))
    canvas.fog(color, haze * settings.density, brightness=0.88, gusts=0.9)
    rows, _ = scene.grid(SPACING)
    horizon = height * vanishing_row(scene.horizon / height)
    for number, (near, size, depth, opacity) in enumerate(BANKS):
        foot = horizon + near * (height - horizon)
        motion = (size * DRIFT * settings.wind, -6 * size)
        puffs, light = _billows(scene, f"bank{number}", (0.8 * size, 1.5 * size), motion)
        above = (foot - rows) / (settings.size * height)
        layer = np.exp(-((above / np.where(above > 0, depth, 0.6 * depth)) ** 2))
        thick = 0.1 * layer + smoothstep(puffs + 0.4 * layer, 0.55, 1.3) * layer**0.5
        alpha = canvas.amount * (1 - np.exp(-opacity * settings.density * thick))
        # Fog thins out over a figure. An edge would show every error of its matte.
        hidden = 1 - shrink(
            scene.behind(foot + STEP_BACK * height if near < 1 else 0), rows.shape[::-1]
        )
        hidden = smoothstep(blur(hidden, FEATHER / SPACING), 0.25, 0.9)
        if near >= 1:
            hidden *= smoothstep(rows / height, *CLEAR_ROWS)
        alpha *= 1 - THINNED * hidden
        canvas.air(color).cover(scene.enlarged(alpha), scene.enlarged(light))


def _plume(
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
    rising = np.zeros_like(source)
    row = np.zeros_like(columns)
    for number in range(len(source) - 1, -1, -1):
        row = KEPT * np.interp(
            columns - wind - TRAIL * lean, columns, cv2.blur(row[None], (5, 1))[0]
        )
        row += 0.14 * source[number] * (1 - row)
        rising[number] = row
    puffs, light = _billows(scene, "plume", (1.1, 0.6), (RISE * wind, -RISE))
    y, x = np.indices(source.shape, np.float32)
    swirl = SWIRL * (puffs - 0.5)
    thick = read(0.7 * rising + 0.3 * source, y + 0.5 * swirl, x + swirl)
    thick = smoothstep(puffs + 0.4 * thick, 0.4, 1.3) * smoothstep(thick, 0, 0.45)
    # It is thinner towards the rim, where a region may cut it off.
    thick *= FROM_THING if scene.thing else 1.1 + 1.2 * source
    alpha = scene.enlarged(canvas.amount * (1 - np.exp(-settings.density * thick)))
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
    high, wide = (BILLOW * scene.unit * factor for factor in size)
    right, down = (scene.unit * scene.moment.time * speed for speed in motion)
    at = rows - down, columns - right
    curl = scene.noise(f"{name} curl", (high, wide), at, period=3.5, octaves=2) - 0.5
    # Its gradient, turned by a right angle, twists the billows as eddies do.
    curl /= 8 * SPACING * scene.unit
    y = at[0] + 0.28 * high * wide * cv2.Sobel(curl, cv2.CV_32F, 1, 0)
    x = at[1] - 0.2 * high * wide * cv2.Sobel(curl, cv2.CV_32F, 0, 1)
    wisps = scene.noise(f"{name} wisps", (high / 7, wide / 7), (y, x), period=2, octaves=2)
    puffs = scene.noise(name, (high, wide), (y, x), period=6) + 0.13 * (wisps - 0.5)
    slope = cv2.Sobel(blur(puffs, 2.5), cv2.CV_32F, 0, 1) * size[0]
    return puffs, 0.95 + 0.08 * np.tanh(5 * slope)
