"""Lay a picture of light into the scene, where it lights what is near: flames, an explosion or a bolt."""

from collections.abc import Callable
from dataclasses import astuple, dataclass

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blur,
    scale,
    screen,
)
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene
from soundini.rendering.compositing.backdrop import Backdrop
from soundini.sound.track.push import Push

SHINE = 9.0
BLOOM = 0.5
"""Light on what is near, in multiples of its own, and the brightness of the halo."""
BACKLIT = 0.12
"""Share of that light on a figure in front, whose lit side we do not see."""
SOOT = 0.4
"""Share of its light that the scene loses around flames. By day they would look pale without that."""
GAMMA = 1.25
"""Exponent that gives flames back the contrast which sampling takes."""
BOLT_DECAY = 0.07
"""Seconds in which a bolt falls to a third."""

Bend = Callable[[np.ndarray, np.ndarray], tuple[np.ndarray, np.ndarray]]
"""Moves the rows and columns at which a picture is read, in shares of its sides."""


@dataclass(frozen=True, eq=False)
class CuedFrame(Backdrop):
    """A backdrop with the state of the sound at its moment.

    Args:
        seconds: for which what is shown has been moving.
        level, held, peak, age, push: see :class:`~soundini.sound.track.dynamics.Dynamics`.
        amount, arrived: see :class:`~soundini.sampling.windows.scene_sampler.SceneSampler`. They must not change a sample.
    """

    seconds: float
    level: float
    held: float
    peak: float
    age: float
    push: Push | None
    amount: float
    arrived: float

    @property
    def shown(self) -> float:
        """The share of a picture that does not flare up by itself."""
        return self.amount * self.arrived


def lay_over(
    layer: np.ndarray,
    picture: np.ndarray,
    spot: Spot,
    bend: Bend | None = None,
) -> None:
    """Lay a picture over a layer in place, with the middle of its foot at a spot. A negative width mirrors it."""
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
    if bend is not None:
        rows, columns = bend(rows, columns)
    picture = blur(picture, 0.4 * (len(picture) / height - 1))
    seen = cv2.remap(
        picture, picture.shape[1] * columns, len(picture) * rows, cv2.INTER_CUBIC
    ).clip(0, None)
    below = layer[top:bottom, left:right]
    below *= 1 - np.minimum(seen[..., 3:], 1)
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
