"""Confetti that tumbles down and lands."""

from dataclasses import dataclass

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit.fragments import Sheet
from soundini.kit.ground import nearness
from soundini.kit.scene import Scene

CORNERS = np.array([-1 - 1j, 1 - 1j, 1 + 1j, -1 + 1j]) / 2
FALL = 0.3  # frame heights per second, of pieces of USUAL_LENGTH
USUAL_LENGTH = 10.0  # units
REST = 0.6  # of the way through the frame: how long pieces that land stay beyond it
FLAT = 0.4  # height of a lying piece relative to its width
GLINT = 0.55  # white that a piece gains when it faces the light


@dataclass(frozen=True)
class Confetti:
    """A layer of confetti.

    Args:
        name: another name gives other pieces.
        count: in a square of the frame's height.
        lengths: of the farthest and of the nearest piece, units.
        defocus: how blurred they are, units.
        lands: whether they come to rest on the ground.
    """

    name: str
    count: float
    lengths: tuple[float, float]
    defocus: float = 0.0
    lands: bool = False


def confetti(
    scene: Scene, layer: Confetti, palette: np.ndarray, density: float, size: float
) -> Sheet:
    """Draw a layer in colours ``[K, 3]``. A smaller amount shows some of the pieces of a larger one."""
    height, width = scene.size
    count = round(layer.count * density * width / height)
    random = scene.draws(layer.name).rng.random((count, 8))
    across, start, depth, phase, spin, shape, hue, rank = random.T
    length = np.interp(depth, (0, 1), layer.lengths)
    speed = FALL * height * (length / USUAL_LENGTH) ** 0.6 * (0.8 + 0.4 * spin)
    length *= size * scene.unit
    margin = length + 4 * layer.defocus * scene.unit
    way = height * (1 + REST * layer.lands) + 2 * margin
    right, down = scene.moment.camera
    turn, row = np.divmod(start * way + speed * scene.moment.time + down, way)
    row -= margin
    lying = np.zeros(count)  # seconds
    if layer.lands and scene.layout.ground > 0.05:
        floor = np.searchsorted(nearness(scene), 0.12 + 0.8 * depth)
        lying = np.maximum(row - floor, 0) / speed
    time = scene.moment.time - lying
    swing = 2 * np.pi * (phase + time * (0.4 + 0.5 * shape))
    column = (across + 0.618 * turn) * (width + 2 * margin) + right + 1.8 * length * np.sin(swing)
    column = column % (width + 2 * margin) - margin
    landed = smoothstep(lying, 0, 0.1)
    remains = smoothstep(way - margin - row, 0, 0.15 * height) if layer.lands else 1
    row -= lying * speed
    at = row.clip(0, height - 1).astype(int), column.clip(0, width - 1).astype(int)
    shown = remains * smoothstep(1.2 * scene.amount - rank, 0, 0.2)
    if landed.any():
        shown *= 1 - landed * (1 - scene.layers.ground[at])
    flip = 2 * np.pi * (hue * 7 + time * (0.8 + 1.4 * spin))
    face = np.cos(flip) * (1 - landed) + landed
    narrow = (0.3 + 0.45 * shape) * face
    corners = CORNERS.real + CORNERS.imag * (1j * narrow + 0.25 * np.sin(flip))[:, None]
    corners *= (length * np.exp(1j * (9 * phase + 4 * (spin - 0.5) * time + np.cos(swing))))[
        :, None
    ]
    x = column[:, None] + corners.real
    y = row[:, None] + corners.imag * (1 - (1 - FLAT) * landed)[:, None]
    colors = palette[(hue * len(palette)).astype(int)] * (0.62 + 0.38 * np.abs(face))[:, None]
    colors += (1 - colors) * (GLINT * (1 - landed) * np.cos(flip - 0.5).clip(0) ** 12)[:, None]
    colors *= min(1.0, 0.7 + 0.4 * scene.brightness)
    return Sheet(scene, layer.defocus).fill(x + 1j * y, colors, shown)
