"""What a fire does to its surroundings: its flickering light, its halo, its reflection in water, and its smoke.

All of these follow from the *glow* of the flames, which goes from 0 to 1. They are smooth, so they are computed as *coarse*
fields, at an eighth of the frame's size. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, scale, smoothstep, tint
from soundini.effects.fire.placing import ellipses_at_feet, is_on_people, is_on_vehicle
from soundini.kit import Canvas, Scene, recolor
from soundini.kit.billow_texture import BILLOW_TILE, take_billows
from soundini.kit.exposure import bloom, relighting_gain
from soundini.kit.flames import FIRE_COLOR, Flames
from soundini.scene.parts import FOREGROUND, LIVING

LIGHT_COLOR = (1.0, 0.6, 0.2)

NEAR_LIGHT_SIGMA = 0.033  # frame heights
FAR_LIGHT_SIGMA = 0.14
DAYLIGHT_LEVEL = 0.3  # in frames with a higher mean value, the fire's light is weakened
LIGHT_GAIN = 15.0  # the fire's light on nearby surfaces, in multiples of their filmed light
RIM_LIGHT = 0.05  # strength of the light on the side of people that faces the flames
BLOOM_GAIN = 1.15
BLACK_REFLECTANCE = 0.022  # fraction of the light that even black things reflect
SCORCH_DARKENING = 0.55  # fraction of the light that is lost behind the flames
POOL_AXES = (0.3, 0.8)  # half height and width of the lit ground, relative to a flame's height
REFLECTION_GAIN = 0.9  # brightness of the flames' reflection in water
SMOKE_OPACITY = 0.72
VEHICLE_SMOKE_OPACITY = 0.9

SMOKE_SPEED = 0.25  # relative to the effect's velocity
SMOKE_SPACING = 4  # units between the points at which smoke is computed
BILLOW_SCALE = 2  # units for each pixel of the billows' texture


def draw_light_and_smoke(scene: Scene, canvas: Canvas, flames: Flames, glow: np.ndarray) -> None:
    """Draw the fire's light on the scene, its smoke and its halo, given the coarse glow of the flames."""
    color = recolor(LIGHT_COLOR, FIRE_COLOR, scene.settings.color) ** 1.8
    region = scene.coarse(scene.soft_matte)
    small = scene.coarse(scene.picture)
    mean = float(small.mean())
    living = scene.coarse_parts(*LIVING) * (not is_on_people(scene))
    if scene.thing:
        living = 1 - scene.coarse(scene.at_thing)
    near = blur(glow, NEAR_LIGHT_SIGMA * len(glow))
    far = blur(glow, FAR_LIGHT_SIGMA * len(glow))
    flicker = 0.85 + 0.3 * scene.noise("flicker", 1e6, period=0.12, octaves=1)
    # By day, a fire lights its surroundings less.
    flicker *= region * min(2.0, DAYLIGHT_LEVEL / max(mean, 0.01))
    light = LIGHT_GAIN * flicker * _incident_light(scene, flames, near, far) * (1.25 - grey(small))
    scorched = smoothstep(near, 0.05, 0.3) * (1 - scene.coarse_parts("sky", *LIVING))

    gain = scale(
        relighting_gain(small, tint(light, color)), 1 - SCORCH_DARKENING * region * scorched
    )
    # The halo lies over people too, so that the light wraps around them.
    halo = BLOOM_GAIN * region * bloom(glow * (1 - living))
    halo += REFLECTION_GAIN * _reflection_in_water(scene, flames, glow)
    halo += BLACK_REFLECTANCE * np.minimum(light, 4)

    lean = flames.lean + scene.draws("breeze").between(-0.7, 0.7)
    smoke, daylight = _rising_smoke(scene, glow, lean)
    max_opacity = VEHICLE_SMOKE_OPACITY if is_on_vehicle(scene) else SMOKE_OPACITY
    opacity = scene.amount * scene.settings.smoke * max_opacity
    fields = [opacity * region * (1 - 0.65 * living), flicker * (near + 2 * far), halo]
    opacity, firelight, halo = cv2.split(cv2.resize(cv2.merge(fields), smoke.shape[::-1]))
    smoke = np.minimum(opacity * smoke, 1)
    added = tint(smoke * firelight, color)
    added += tint(smoke * (0.04 + (0.15 + 0.45 * mean) * daylight), 0.8 + 0.25 * color)
    # Fold the light, the smoke and the halo into one gain and one offset, so that the frame is touched once.
    unscreened = 1 - tint(np.minimum(halo, 1), color)
    gain = scale(cv2.resize(gain, smoke.shape[::-1]) * unscreened, 1 - smoke)
    added = scene.enlarged(1 - unscreened * (1 - np.minimum(added, 1)))
    canvas.picture = cv2.accumulateProduct(scene.picture, scene.enlarged(gain), added)


def _incident_light(scene: Scene, flames: Flames, near: np.ndarray, far: np.ndarray) -> np.ndarray:
    """Return how much of the fire's light falls on each coarse cell, given its glow blurred narrowly and widely."""
    pool = ellipses_at_feet(scene, flames, POOL_AXES)
    pool = cv2.GaussianBlur(pool, (0, 0), 0.12 * len(pool), sigmaY=0.05 * len(pool))
    # A figure's edge faces the fire where the gradients of its matte and of the light point in opposite directions.
    figures = scene.coarse_parts(*FOREGROUND)
    matte_slope = cv2.Sobel(blur(figures, 1), cv2.CV_32F, 1, 0)
    faces_fire = np.maximum(-matte_slope * cv2.Sobel(np.sqrt(far), cv2.CV_32F, 1, 0), 0)
    light = (0.5 * near + 1.5 * far) * (1 - scene.coarse_parts("sky") - 0.45 * figures)
    light += 0.5 * pool * scene.coarse_parts("ground")
    return np.maximum(light, 0) + RIM_LIGHT * len(far) * figures * faces_fire


def _reflection_in_water(scene: Scene, flames: Flames, glow: np.ndarray) -> np.ndarray:
    """Return the coarse glow that water reflects below the flames."""
    water = scene.coarse_parts("water")
    if water.max() < 0.1:
        return np.zeros_like(glow)
    foot = float(np.median(flames.feet[:, 0])) * len(glow) / scene.size[0]
    mirrored = np.round(2 * foot - np.arange(len(glow))).astype(int)
    below = (mirrored < foot) & (mirrored >= 0)
    glints = scene.noise("glints", (12 * scene.unit, 70 * scene.unit), period=0.5)
    reflected = glow[mirrored.clip(0, len(glow) - 1)] * below[:, None]
    return water * cv2.blur(reflected, (3, 5)) * smoothstep(glints, 0.3, 0.7)


def _rising_smoke(scene: Scene, source: np.ndarray, lean: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the opacity of smoke that rises from a source and spreads, and the daylight on it. Both are small, in [0, 1].

    Args:
        source: a coarse field.
        lean: the smoke's drift to the right per unit of rise.
    """
    # Carry the smoke up row by row, and spread it a little in each.
    rising = np.zeros_like(source)
    row = np.zeros((1, source.shape[1]), np.float32)
    spread = np.exp(-0.5 * ((np.arange(-4, 5, dtype=np.float32)[None] + lean) / 0.9) ** 2)
    spread *= 0.98 / spread.sum()
    for number in range(len(source) - 1, -1, -1):
        rising[number] = row
        row = cv2.filter2D(row, -1, spread) + 0.45 * source[number]
    rows, columns = scene.coarse_grid
    right, down = SMOKE_SPEED * np.array(scene.moment.moved, np.float32)
    at = rows - down, columns - right + lean * down
    puffs = scene.noise("smoke", 75 * scene.unit, at, period=2.5, octaves=2)
    plume = 1 - np.exp(-rising)
    thickness = plume + 1.1 * (puffs - 0.5) + 0.05
    lit = 0.7 - 0.4 * thickness + 0.1 * cv2.Sobel(thickness, cv2.CV_32F, 0, 1)
    # Add fine billows, which rise with the smoke.
    size = scene.grid_size(SMOKE_SPACING)
    plume, thickness, lit = cv2.split(cv2.resize(cv2.merge([plume, thickness, lit]), size))
    camera = scene.moment.camera
    moved = np.array([down + camera[1], right - lean * down + camera[0]])
    shift = moved / (BILLOW_SCALE * scene.unit)
    step = round(SMOKE_SPACING / BILLOW_SCALE)
    top, left = np.round(-shift).astype(int) + scene.seed % BILLOW_TILE
    rows, columns = top + step * np.arange(size[1]), left + step * np.arange(size[0])
    relief, shade, wisps = take_billows(rows, columns)[:3]
    thickness += 0.1 * relief + 0.06 * wisps
    lit += 0.08 * shade + 0.09 * relief
    return np.minimum(4 * plume, 1) * smoothstep(thickness, 0, 1), np.clip(lit, 0, 1)
