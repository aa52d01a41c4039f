"""The image of an explosion's cloud: the coarse render of :mod:`.billows`, with fine billows added and coloured like flames.

Colours are summed in linear light, approximated as the square of the image's values.
"""

import cv2
import numpy as np

from soundini.base.pixels import box_above, read, scale, smoothstep, tint
from soundini.effects.explosion.billows import (
    CLOUD_BOTTOM,
    CLOUD_TOP,
    COLUMNS,
    ROWS,
    render_billows,
)
from soundini.kit.billow_texture import BILLOW_TILE, take_billows
from soundini.kit.flames import flame_colors

UPSCALE = 3  # pixels of the image per voxel
BULGE_PIXELS = 1.6  # displacement of the coarse render by fine billows, at a slope of 1
SOOT_OPACITY = 0.5  # fraction of a billow's heat that the soot on top of it hides
FOOT_FADE = (0.14, -0.12)
"""The cloud fades in from bottom to top between these rows, which are relative to its size."""
BILLOW_RISE = 26.0  # upward scrolling of the fine billows, in pixels per second
SOOT_COLOR = np.array([1.1, 1.0, 0.92], np.float32)
INNER_GLOW_LEVEL = 45  # index into the flames' colour table for the glow inside the smoke


def fireball(
    rng: np.random.Generator, age: float, daylight: np.ndarray, color: str
) -> tuple[np.ndarray, np.ndarray]:
    """Draw the cloud ``age`` seconds after the burst.

    Returns:
        Its premultiplied RGBA image, ``[UPSCALE * ROWS, UPSCALE * COLUMNS, 4]``, and how brightly it burns, ``[ROWS, COLUMNS]``.
    """
    coarse_render = render_billows(rng, age)
    rgba = np.zeros((UPSCALE * ROWS, UPSCALE * COLUMNS, 4), np.float32)
    if not (voxels := box_above(coarse_render.cover, 0.01, margin=3)):
        return rgba, coarse_render.burning
    box = tuple(slice(UPSCALE * each.start, UPSCALE * each.stop) for each in voxels)
    down, right = rng.integers(BILLOW_TILE, size=2).tolist()
    down += round(BILLOW_RISE * age)
    rows = np.arange(box[0].start, box[0].stop)
    columns = np.arange(box[1].start, box[1].stop)
    relief, lit, wisps, slope_down, slope_right = take_billows(rows + down, columns + right)

    # Old smoke is soft.
    sharpness = float(np.exp(-age / 2.5))
    safe_alpha = np.maximum(coarse_render.cover, 0.02)
    heat = coarse_render.hot * np.sqrt(coarse_render.burning / safe_alpha)
    smoke, inner_glow = coarse_render.smoke / safe_alpha, coarse_render.within / safe_alpha
    coarse = cv2.merge([coarse_render.cover, heat, smoke, inner_glow])
    # Enlarge the coarse fields, displaced by the fine billows.
    at = (
        slope * np.float32(sharpness * BULGE_PIXELS / UPSCALE)
        + ((each + 0.5) / UPSCALE - 0.5).astype(np.float32)
        for slope, each in ((slope_down, rows[:, None]), (slope_right, columns))
    )
    alpha, heat, smoke, inner_glow = cv2.split(read(coarse, *at))
    ragged = smoothstep(alpha * (1 + 0.25 * relief + 0.3 * wisps * (1 - alpha)), 0.06, 0.7)
    alpha += sharpness * (ragged - alpha)
    above = CLOUD_TOP + rows[:, None] * ((CLOUD_BOTTOM - CLOUD_TOP) / len(rgba))
    alpha *= smoothstep(above, *FOOT_FADE)
    # The tops of hot billows are brightest. Once they cool, soot closes over them, and only their creases glow.
    heat += relief * np.clip(0.45 * (heat - 0.45), -0.05, 0.1) * np.minimum(6 * heat, 1)
    sooty = smoothstep(0.07 * lit - 0.1 * relief + 0.13 * wisps - heat, -0.95, -0.1)
    heat *= 1 - SOOT_OPACITY * sooty
    levels = cv2.cvtColor(cv2.convertScaleAbs(_glow(heat), alpha=255), cv2.COLOR_GRAY2RGB)
    table = flame_colors(color)
    light = cv2.LUT(levels, table[None])
    smoke *= 1 + sharpness * (0.13 * lit + 0.15 * relief + 0.1 * wisps)
    inner_glow *= 0.45 - sharpness * (0.17 * lit + 0.08 * relief)
    light += tint(smoke * smoke, np.square(daylight * SOOT_COLOR))
    light += tint(inner_glow * inner_glow, table[INNER_GLOW_LEVEL])
    colors = scale(cv2.sqrt(np.minimum(light, 1, out=light)), alpha)
    rgba[box] = cv2.merge([*cv2.split(colors), alpha])
    return rgba, coarse_render.burning * coarse_render.hot


def _glow(heat: np.ndarray) -> np.ndarray:
    """Map heat to glow, in [0, 1] or more, which selects a colour from :func:`soundini.kit.flames.flame_colors`."""
    heat = np.maximum(heat - 0.12, 0)
    return heat * (0.3 + 0.62 * heat)
