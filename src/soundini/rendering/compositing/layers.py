"""Build layers of flames and explosions, and composite them into a frame, where they light their surroundings.

Layers are premultiplied RGBA in floats. The samplers pass a :class:`CuedFrame` to every compositing function.
"""

from collections.abc import Callable
from dataclasses import astuple, dataclass

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blur, scale, screen
from soundini.kit.exposure import bloom, relighting_gain
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene
from soundini.rendering.compositing.placed_frame import PlacedFrame
from soundini.sound.track.push import Push

FLAME_GAMMA = 1.25  # exponent that restores the contrast which flames lose in sampling
BOLT_DECAY_SECONDS = 0.07  # time constant of the exponential decay of a lightning bolt
_LIGHT_GAIN = 9.0  # firelight on the surroundings, in multiples of the scene's own light
_BLOOM_STRENGTH = 0.5
_BACKLIT_SHARE = 0.12  # fraction of the firelight on a figure in front, which is lit from behind
_SOOT = 0.4  # fraction by which the scene darkens around flames, or they would look pale by day

type Bend = Callable[[np.ndarray, np.ndarray], tuple[np.ndarray, np.ndarray]]
"""A warp: it displaces the rows and columns at which an image is sampled, in fractions of the image's sides."""


@dataclass(frozen=True, eq=False)
class CuedFrame(PlacedFrame):
    """A :class:`PlacedFrame` plus the state of the sound at that frame.

    Args:
        seconds: the animation time of the effect, such as a fire or a sea.
        level: the effect's intensity according to the loudness, 0 to 1.
        held: the level, held through short pauses.
        peak: the highest level since the last onset, and ``age`` the seconds since that onset.
        push: how strongly the sound drives the effect's motion, or None.
        amount: ``effect.amount``, at most 1.
        arrived: the progress of the effect's entrance, 0 to 1. Neither this nor ``amount`` may affect sampling, so that changing
            them only requires compositing again.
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
        """The visible fraction of the effect. Fires use ``amount`` alone, because they flare up by themselves."""
        return self.amount * self.arrived


def lay_over(layer: np.ndarray, image: np.ndarray, spot: Spot, bend: Bend | None = None) -> None:
    """Lay an image over a layer in place, with the middle of its lower edge at a spot. A negative width mirrors it."""
    row, column, height, width = len(layer) * np.array(astuple(spot)[:4])
    margin = 0.6 * abs(width)
    top, bottom = np.clip([row - 1.1 * height, row + 1], 0, len(layer)).astype(int)
    left, right = np.clip([column - margin, column + margin], 0, layer.shape[1]).astype(int)
    if min(bottom - top, right - left) < 2:
        return
    rows, columns = np.mgrid[top:bottom, left:right].astype(np.float32)
    rows = 1 + (rows - float(row)) / float(height)
    columns = 0.5 + (columns - float(column)) / float(width)
    if bend is not None:
        rows, columns = bend(rows, columns)
    image = blur(image, 0.4 * (len(image) / height - 1))
    warped = cv2.remap(image, image.shape[1] * columns, len(image) * rows, cv2.INTER_CUBIC).clip(0)
    below = layer[top:bottom, left:right]
    below *= cv2.merge([1 - np.minimum(warped[..., 3], 1)] * 4)  # broadcasting is slower
    below += warped


def add_layer(
    scene: Scene, image: np.ndarray, layer: np.ndarray, occlusion: np.ndarray
) -> np.ndarray:
    """Composite a layer over an image of the scene, behind the alpha ``occlusion``.

    The more saturated the layer is, the more it lights the scene and blooms. So flames do both, and smoke does neither.
    """
    colours = cv2.cvtColor(layer, cv2.COLOR_RGBA2RGB)
    small = scene.coarse(colours)
    glow = small * np.ptp(small, axis=2, keepdims=True)
    around = 0.5 * blur(glow, 0.05 * len(glow)) + 1.5 * blur(glow, 0.16 * len(glow))
    front = scene.coarse(occlusion)
    facing = (1 - scene.coarse_parts("sky").clip(0, 1)) * (1 - (1 - _BACKLIT_SHARE) * front)
    light = _LIGHT_GAIN * scale(around, facing)
    soot = _SOOT * np.tanh(3 * blur(glow.max(2), 0.09 * len(glow)))
    factors = scale(relighting_gain(scene.coarse(image), light), 1 - soot * (1 - front))
    image = image * scene.enlarged(factors)
    image = add_scaled(scale(colours, 1 - occlusion), image, 1 - layer[..., 3] * (1 - occlusion))
    image = image.clip(0, 1)
    screen(image, scene.enlarged(_BLOOM_STRENGTH * bloom(scale(glow, 1 - front))))
    return image


def blur_widely(field: np.ndarray, across: float, down: float | None = None) -> np.ndarray:
    """Apply a fast Gaussian blur at reduced resolution. ``across`` and ``down`` are the sigmas in pixels."""
    size, sigmas = np.array(field.shape[1::-1]), np.array([across, down or across]).clip(0.01)
    coarse = np.ceil(size / np.maximum(1, sigmas / 2)).astype(int)
    x, y = (sigmas * coarse / size).tolist()
    small = cv2.resize(field, coarse.tolist(), interpolation=cv2.INTER_AREA)
    # The small offset avoids denormal numbers, which are slow.
    return cv2.resize(cv2.GaussianBlur(small + 1e-12, (0, 0), x, sigmaY=y), size.tolist())
