"""Lay a picture of light into the scene, where it lights what is near: flames, an explosion or a bolt."""

import math
from dataclasses import astuple, dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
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
from soundini.drawing.backdrop import Backdrop
from soundini.drawing.stream import Frame
from soundini.effects.thunderstorm import thunderstorm
from soundini.hearing.looks import SKY
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene, lattice

SHINE = 9.0
BLOOM = 0.5
"""Light on what is near, in multiples of its own, and the brightness of the halo."""
BACKLIT = 0.12
"""Share of that light on a figure in front, whose lit side we do not see."""
SOOT = 0.4
"""Share of its light that the scene loses around flames. By day they would look pale without that."""
BOLT = 0.07
"""Seconds in which a bolt falls to a third."""
FLASH = np.array([0.8, 0.85, 1.0], np.float32)


@dataclass(frozen=True, eq=False)
class PlateFrame(Backdrop):
    """A backdrop with the state of the sound at its moment.

    Args:
        seconds: for which what is shown has been moving.
        level, held, peak, age: see :class:`~soundini.sampling.sound.dynamics.Dynamics`.
    """

    seconds: float
    level: float
    held: float
    peak: float
    age: float


def overexpose(plate: np.ndarray, exposure: float) -> np.ndarray:
    """Expose a plate as a camera would. What is brighter than its strongest channel can hold spills into the others."""
    light = exposure * plate
    over = (light.max(2, keepdims=True) - 1).clip(0, None)
    return np.minimum(light + over * np.sqrt(plate), 1)


def add_bolt(at: PlateFrame, frame: Frame, plate: np.ndarray) -> Frame:
    """Let a bolt flash in an edited frame just after a hit: where the drawn one would, or anywhere in the user's region."""
    scene = at.scene
    flash = float(smoothstep(at.peak, 0.2, 0.8)) * math.exp(-max(at.age - BOLT, 0) / BOLT)
    if flash < 0.03 or (box := box_above(scene.matte, 0.5)) is None:
        return frame
    draws = Draws(at.seed, "bolt", round(10 * (float(at.cue.times[0]) - at.age)))
    room = np.cumsum(scene.matte[::4].sum(0) ** 2)
    column = float(room.searchsorted(room[-1] * draws.rng.uniform(0.2, 0.8))) / scene.size[0]
    top, foot, seen = box[0].start / scene.size[0], box[0].stop / scene.size[0], scene.matte
    placement = at.placement
    if stand_in := placement.find_stand_in(SKY):  # without a sky, only its light shows
        seen = stand_in.matte(scene, 1) * (not stand_in.is_missing)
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


@dataclass(frozen=True)
class Eddies:
    """Smooth noise that bends a plate, the more the higher up. Lengths are heights of the plate."""

    seed: int
    risen: float
    reach: float
    aspect: float = 1.0

    def at(self, rows: np.ndarray, columns: np.ndarray, axis: int) -> np.ndarray:
        values = lattice(self.seed, "eddies", axis)
        columns, reach = self.aspect * columns, self.reach / self.aspect**axis
        broad = read_lattice(values, 3 * (rows + self.risen), 4 * columns) - 0.5
        fine = read_lattice(values, 7 * (rows + 1.3 * self.risen), 11 * columns + 50) - 0.5
        return reach * (1.15 - rows).clip(0, 1) * (broad + 0.35 * fine)


def key_black(plate: np.ndarray) -> np.ndarray:
    """Key out the black of a plate of light, and return it as premultiplied RGBA."""
    light = plate.max(2)
    ramp = np.linspace(0, 1, len(light), dtype=np.float32)
    inside = np.minimum(ramp, 1 - ramp)
    # What is bright comes nearer to the border, so that no straight edge shows.
    inside = smoothstep(np.minimum(inside, inside[:, None]) * (0.4 + light), 0.01, 0.14)
    cooled = plate * inside[..., None] ** np.array([0, 0.5, 1.2], np.float32)
    return np.dstack([cooled, light]) * (smoothstep(light, 0.06, 0.3) * inside)[..., None]


def lay_over(
    layer: np.ndarray,
    plate: np.ndarray,
    spot: Spot,
    eddies: Eddies | None = None,
    hides: float = 1.0,
) -> None:
    """Lay a plate over a layer in place, with the middle of its foot at a spot. A negative width mirrors it.

    Args:
        hides: how much of the light behind it is lost where it is opaque. The rest adds up.
    """
    row, column, height, width = len(layer) * np.array(astuple(spot)[:4])
    top, bottom = np.clip([row - 1.1 * height, row + 1], 0, len(layer)).astype(int)
    left, right = np.clip(column + abs(width) * np.array([-0.6, 0.6]), 0, layer.shape[1]).astype(
        int
    )
    if min(bottom - top, right - left) < 2:
        return
    rows, columns = np.mgrid[top:bottom, left:right].astype(np.float32)
    rows, columns = (
        1 + (rows - float(row)) / float(height),
        0.5 + (columns - float(column)) / float(width),
    )
    if eddies is not None:
        down, aside = 1.3 * eddies.at(rows, columns, 0), eddies.at(rows, columns, 1)
        rows, columns = rows + down, columns + aside
    plate = blur(plate, 0.4 * (len(plate) / height - 1))
    seen = cv2.remap(plate, plate.shape[1] * columns, len(plate) * rows, cv2.INTER_CUBIC).clip(
        0, None
    )
    below = layer[top:bottom, left:right]
    alpha = np.minimum(seen[..., 3:], 1)
    below[..., :3] *= 1 - hides * alpha - (1 - hides) * np.minimum(seen[..., :3], 1)
    below[..., 3:] *= 1 - alpha
    below += seen


def add_layer(
    scene: Scene, picture: np.ndarray, layer: np.ndarray, hidden: np.ndarray
) -> np.ndarray:
    """Composite a layer behind figures. As far as it has a colour, it lights the scene and gets a halo."""
    colours = cv2.cvtColor(layer, cv2.COLOR_RGBA2RGB)
    small = scene.coarse(colours)
    glow = small * np.ptp(small, axis=2, keepdims=True)
    around = 0.5 * blur(glow, 0.05 * len(glow)) + 1.5 * blur(glow, 0.16 * len(glow))
    front = scene.coarse(hidden)
    facing = (1 - scene.coarse_parts("sky").clip(0, 1)) * (1 - (1 - BACKLIT) * front)
    light = SHINE * scale(around, facing)
    soot = SOOT * np.tanh(3 * blur(glow.max(2), 0.09 * len(glow)))
    factors = scale(lit_by(scene.coarse(picture), light), 1 - soot * (1 - front))
    picture = picture * scene.enlarged(factors)
    picture = add_scaled(scale(colours, 1 - hidden), picture, 1 - layer[..., 3] * (1 - hidden))
    picture = picture.clip(0, 1)
    screen(picture, scene.enlarged(BLOOM * bloom(scale(glow, 1 - front))))
    return picture
