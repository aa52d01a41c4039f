"""The picture of a burst: its coarse billows with fine ones on them, glowing in linear light."""

import cv2
import numpy as np

from soundini.base.pixels import box_above, read, scale, smoothstep, tint
from soundini.effects.explosion.billows import CLOUD_BOTTOM, CLOUD_TOP, COLUMNS, ROWS, billows
from soundini.kit.cauliflower import TILE, heads_at
from soundini.kit.flames import flame_light

FINER = 3  # pixels of the picture along a voxel
BULGE = 1.6  # pixels by which fine billows carry the coarse fields outwards, at a slope of 1
SOOTY = 0.5  # fraction of a billow's heat that the soot on top of it hides
FOOT = (0.14, -0.12)  # rows between which it rises out of the dust, in sizes of the cloud
ROLL = 26.0  # pixels a second that they rise
SOOT = np.array([1.1, 1.0, 0.92], np.float32)
GLOW_LEVEL = 45  # of the flames' light that shines inside the smoke


def fireball(
    rng: np.random.Generator, age: float, daylight: np.ndarray, color: str
) -> tuple[np.ndarray, np.ndarray]:
    """Draw a burst ``age`` seconds after it.

    Returns:
        Its colours times cover with the cover, ``[FINER * ROWS, FINER * COLUMNS, 4]``, and how brightly it burns,
        ``[ROWS, COLUMNS]``.
    """
    seen = billows(rng, age)
    whole = np.zeros((FINER * ROWS, FINER * COLUMNS, 4), np.float32)
    if not (voxels := box_above(seen.cover, 0.01, margin=3)):
        return whole, seen.burning
    box = tuple(slice(FINER * each.start, FINER * each.stop) for each in voxels)
    down, right = rng.integers(TILE, size=2).tolist()
    down += round(ROLL * age)
    rows = np.arange(box[0].start, box[0].stop)
    columns = np.arange(box[1].start, box[1].stop)
    relief, lit, wisps, pushed_down, pushed_right = heads_at(rows + down, columns + right)

    # Old smoke is soft.
    crisp = float(np.exp(-age / 2.5))
    solid = np.maximum(seen.cover, 0.02)
    coarse = cv2.merge(
        [
            seen.cover,
            seen.hot * np.sqrt(seen.burning / solid),
            seen.smoke / solid,
            seen.within / solid,
        ]
    )
    at = (
        pushed * np.float32(crisp * BULGE / FINER) + ((each + 0.5) / FINER - 0.5).astype(np.float32)
        for pushed, each in ((pushed_down, rows[:, None]), (pushed_right, columns))
    )
    cover, heat, smoke, within = cv2.split(read(coarse, *at))
    cover += crisp * (
        smoothstep(cover * (1 + 0.25 * relief + 0.3 * wisps * (1 - cover)), 0.06, 0.7) - cover
    )
    above = CLOUD_TOP + rows[:, None] * ((CLOUD_BOTTOM - CLOUD_TOP) / len(whole))
    cover *= smoothstep(above, *FOOT)
    # The heads of hot billows are brightest. Once they cool, soot closes over them and their creases glow on.
    heat += relief * np.clip(0.45 * (heat - 0.45), -0.05, 0.1) * np.minimum(6 * heat, 1)
    sooty = smoothstep(0.07 * lit - 0.1 * relief + 0.13 * wisps - heat, -0.95, -0.1)
    heat *= 1 - SOOTY * sooty
    levels = cv2.cvtColor(cv2.convertScaleAbs(_glow(heat), alpha=255), cv2.COLOR_GRAY2RGB)
    table = flame_light(color)
    light = cv2.LUT(levels, table[None])
    smoke *= 1 + crisp * (0.13 * lit + 0.15 * relief + 0.1 * wisps)
    within *= 0.45 - crisp * (0.17 * lit + 0.08 * relief)
    light += tint(smoke * smoke, np.square(daylight * SOOT))
    light += tint(within * within, table[GLOW_LEVEL])
    colors = scale(cv2.sqrt(np.minimum(light, 1, out=light)), cover)
    whole[box] = cv2.merge([*cv2.split(colors), cover])
    return whole, seen.burning * seen.hot


def _glow(heat: np.ndarray) -> np.ndarray:
    """Return the level of :func:`soundini.kit.flames.flame_light` at a heat, in [0, 1] or more."""
    heat = np.maximum(heat - 0.12, 0)
    return heat * (0.3 + 0.62 * heat)
