"""Expose, key and bend plates, which are pictures of light on black."""

import math
from dataclasses import dataclass, replace

import numpy as np

from soundini.base.pixels import (
    blur,
    box_above,
    grey,
    read_lattice,
    scale,
    screen,
    smoothstep,
    tint,
)
from soundini.base.seeds import Draws
from soundini.compositing.layers import BOLT_DECAY, CuedFrame, lay_over
from soundini.compositing.stream import Frame
from soundini.effects.thunderstorm import thunderstorm
from soundini.hearing.looks import LOOKS
from soundini.kit.exposure import bloom
from soundini.kit.layout import Spot
from soundini.kit.scene import lattice

FLASH = np.array([0.8, 0.85, 1.0], np.float32)


@dataclass(frozen=True)
class Eddies:
    """Smooth noise that bends a plate, the more the higher up. Lengths are heights of the plate."""

    seed: int
    risen: float
    reach: float
    aspect: float = 1.0

    def __call__(self, rows: np.ndarray, columns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        return rows + 1.3 * self._shift(rows, columns, 0), columns + self._shift(rows, columns, 1)

    def _shift(self, rows: np.ndarray, columns: np.ndarray, axis: int) -> np.ndarray:
        values = lattice(self.seed, "eddies", axis)
        columns, reach = self.aspect * columns, self.reach / self.aspect**axis
        broad = read_lattice(values, 3 * (rows + self.risen), 4 * columns) - 0.5
        fine = read_lattice(values, 7 * (rows + 1.3 * self.risen), 11 * columns + 50) - 0.5
        return reach * (1.15 - rows).clip(0, 1) * (broad + 0.35 * fine)


def overexpose(plate: np.ndarray, exposure: float) -> np.ndarray:
    """Expose a plate as a camera would. What is brighter than its strongest channel can hold spills into the others."""
    light = exposure * plate
    over = (light.max(2, keepdims=True) - 1).clip(0, None)
    return np.minimum(light + over * np.sqrt(plate), 1)


def key_black(plate: np.ndarray) -> np.ndarray:
    """Key out the black of a plate of light, and return it as premultiplied RGBA."""
    light = plate.max(2)
    ramp = np.linspace(0, 1, len(light), dtype=np.float32)
    inside = np.minimum(ramp, 1 - ramp)
    # What is bright comes nearer to the border, so that no straight edge shows.
    inside = smoothstep(np.minimum(inside, inside[:, None]) * (0.4 + light), 0.01, 0.14)
    cooled = plate * inside[..., None] ** np.array([0, 0.5, 1.2], np.float32)
    return np.dstack([cooled, light]) * (smoothstep(light, 0.06, 0.3) * inside)[..., None]


def add_bolt(at: CuedFrame, frame: Frame, plate: np.ndarray) -> Frame:
    """Let a bolt flash in an edited frame just after a hit: where the drawn one would, or anywhere in the user's region."""
    scene = at.scene
    flash = float(smoothstep(at.peak, 0.2, 0.8)) * math.exp(
        -max(at.age - BOLT_DECAY, 0) / BOLT_DECAY
    )
    if flash < 0.03 or (box := box_above(scene.matte, 0.5)) is None:
        return frame
    draws = Draws(at.seed, "bolt", round(10 * (float(at.cue.times[0]) - at.age)))
    room = np.cumsum(scene.matte[::4].sum(0) ** 2)
    column = float(room.searchsorted(room[-1] * draws.rng.uniform(0.2, 0.8))) / scene.size[0]
    top, foot, seen = box[0].start / scene.size[0], box[0].stop / scene.size[0], scene.matte
    placement = at.placement
    if (staging := placement.staging(LOOKS["clouds"])).part:  # without a sky, only its light shows
        seen = scene.layers.sky * (staging.mode == "surface")
    if not placement.is_given:
        site, *_ = at.find_sites(thunderstorm)
        column = at.spot_of(site).column
        if placement.point:
            foot, seen = at.spot_of(site).row, 1 - at.hiding(site)
    height = 1.25 * max(foot - top, 0.1)
    size = thunderstorm.read_settings(placement.recipe.effect.settings).model_dump()["size"]
    width = size * height * draws.rng.choice((-0.8, 0.8))
    picture = np.multiply(at.stage.inside(frame.edited), np.float32(1 / 255))
    layer = np.zeros((*scene.size, 4), np.float32)
    spot = Spot(foot + 0.05 * height, column, height, width)
    lay_over(
        layer,
        key_black(tint(1.4 * grey(plate) ** 2, FLASH)),
        spot,
        Eddies(0, draws.rng.uniform(0, 99), 0.22),
    )
    glow = scene.coarse(grey(layer[..., :3]))
    around = blur(glow, 0.2 * len(glow))
    lights = scene.enlarged(0.25 + 0.9 * around / (around.max() + 1e-6))
    lights = flash * lights * (0.3 + 0.7 * scene.matte if placement.spills else scene.matte)
    picture = picture + scale(picture * FLASH, lights) * (1 - picture)
    bolt = layer[..., :3] + tint(scene.enlarged(2 * bloom(glow)), FLASH)
    screen(picture, scale(bolt, flash * seen))
    allowed = None if placement.spills else scene.matte
    return replace(frame, edited=at.with_scene(picture, allowed).edited)


def blank_draft(spot: Spot, extent: Spot, rows: int) -> tuple[np.ndarray, Spot]:
    """Return an empty layer that spans an extent, and a spot in heights of that layer."""
    unit = max(extent.height, 1e-3)
    layer = np.zeros((rows, max(1, round(rows * extent.width / unit)), 4), np.float32)
    row, column = 1 + (spot.row - extent.row) / unit, extent.width / 2 / unit
    return layer, Spot(row, column, spot.height / unit, spot.width / unit)
