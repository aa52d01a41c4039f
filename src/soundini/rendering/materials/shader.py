"""The shader, which makes a thing of a material.

Light is added and multiplied as the square of a colour. Arrays hold the measured pixels of a :class:`Body`, channels first.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import lerp
from soundini.rendering.materials import patterns
from soundini.rendering.materials.body import Body
from soundini.rendering.materials.patterns import channels, look_up, texels_for, wrapped
from soundini.rendering.materials.texture import Texture

TILE = 0.8
"""Side of the texture, in sizes of the thing."""
DETAIL_SCALE = 2.7
"""Times by which its second layer is finer, for things that are larger than the texture."""
OWN_LIGHT = (0.42, 0.4, 0.22)
"""Gain of each band of the thing's own light."""
FACE_LIGHT = (0.95, 0.85, 0.4)
"""The same in a face, which these bands draw."""
KEY_LIGHT = (-0.42, -0.62, 0.66)
"""Direction to the light that gives a dull thing its form: from the upper left."""
CALM = 0.72
"""Share of patterns, waves and cracks that a face is spared."""


@dataclass(frozen=True)
class Shaded:
    """A thing that is all of one material.

    Args:
        colours: in [0, 1].
        matte: where it is. Tufts stand out from it.
        emitted: the light that it gives off, if it glows.
        hue: its mean light, with the strongest channel at 1.
    """

    colours: np.ndarray
    matte: np.ndarray
    emitted: np.ndarray | None
    hue: np.ndarray


@dataclass(frozen=True)
class Finish:
    """How a material takes light. :mod:`~soundini.rendering.materials.finishes` has them all.

    Args:
        phrases: materials that have it.
        pattern: contrast of the texture, 0 to 1.
        bump: slope that the texture gives the surface.
        detail: how much of the thing's finest details it keeps, 0 to 1.
        glows: whether it lights the scene.
        is_clear: whether it reads ``Body.behind``.
    """

    apply: Callable[[Unlit], Shaded]
    phrases: tuple[str, ...]
    pattern: float = 1.0
    bump: float = 0.0
    detail: float = 0.6
    glows: bool = False
    is_clear: bool = False


@dataclass(frozen=True)
class Material:
    """A texture in its colour, and a finish."""

    texture: Texture
    finish: Finish


@dataclass(frozen=True, eq=False)
class Unlit:
    """A material on a thing, before it is lit. A finish replaces some of the fields, and adds up light from the properties.

    Args:
        seconds: for which the material has been moving.
        skin: position of each pixel on the thing, in its sizes.
        slide: offset of the texture from there.
        tilt: added to the slope.
        lift: added to the logarithm of the thing's own light.
        dye: factor on the material's colour.
    """

    texture: Texture
    finish: Finish
    body: Body
    seconds: float
    skin: np.ndarray
    matte: np.ndarray
    slide: np.ndarray | float = 0.0
    tilt: np.ndarray | float = 0.0
    lift: np.ndarray | float = 0.0
    dye: np.ndarray | float = 1.0

    @cached_property
    def rough(self) -> np.ndarray:
        """Weight of patterns, waves and cracks, which is low in a face."""
        return 1 - CALM * self.body.face

    @property
    def brightest(self) -> float:
        return float(self.texture.mean.max())

    @cached_property
    def pattern(self) -> np.ndarray:
        """The logarithm of the material's ratio to its mean light."""
        return self._laid(slice(3))

    @cached_property
    def albedo(self) -> np.ndarray:
        ratio = np.exp(self.finish.pattern * self.rough * self.pattern)
        return self.dye * self.texture.mean * ratio

    @cached_property
    def own(self) -> np.ndarray:
        """The logarithm of the thing's own light."""
        finish = self.finish
        gains = channels(*OWN_LIGHT) * channels(finish.detail, 1 + 0.5 * finish.pattern, 1)
        gains = lerp(gains, channels(*FACE_LIGHT), self.body.face)
        return (gains * self.body.bands).sum(0) + self.lift

    @cached_property
    def normal(self) -> np.ndarray:
        """Its x and y."""
        body = self.body
        relief = 0.75 * body.relief + 0.5 * self.finish.detail * body.fine_relief
        slope = 0.95 * body.form[:2] - (1 - 0.4 * body.face) * relief + self.tilt
        if self.finish.bump:
            slope -= self.finish.bump * self.rough * self._laid(slice(3, 5))
        return slope / np.sqrt(np.sqrt(1 + (slope**2).sum(0) ** 2))

    @cached_property
    def facing(self) -> np.ndarray:
        """The z of the normal."""
        return np.sqrt(1 - 0.99 * (self.normal**2).sum(0))

    @cached_property
    def key(self) -> np.ndarray:
        """The cosine to :data:`KEY_LIGHT`."""
        x, y, z = KEY_LIGHT
        return x * self.normal[0] + y * self.normal[1] + z * self.facing

    @cached_property
    def mirrored(self) -> tuple[np.ndarray, np.ndarray]:
        """What a mirror would show: a studio in the colours of the scene, and its lamps."""
        around, lamps = patterns.studio()
        seen = np.stack([cv2.resize(plane**2 + 0.05, around.shape) for plane in self.body.scene])
        shown = look_up(np.stack([*around * (seen / seen.mean()) ** 0.45, lamps]), self.normal)
        return shown[:3], shown[3]

    def shaded(self, light: np.ndarray, emitted: np.ndarray | None = None) -> Shaded:
        """Expose the light that it reflects, with any that it gives off. As in a camera, the brightest parts fade to white."""
        if not self.finish.is_clear:  # or it shows the scene, which is dim already
            light = light * self.body.exposure**2
        light = light if emitted is None else light + emitted
        light = light + 0.08 * np.maximum(light.max(0) - 1, 0)
        colours = np.sqrt(np.tanh(light) + 1e-5)
        return Shaded(colours, self.matte, emitted, self.texture.mean / self.brightest)

    def _laid(self, planes: slice) -> np.ndarray:
        """Lay some planes of the texture's relief on the thing."""
        uv = (self.skin + self.slide) / TILE
        pixels = TILE * self.body.pixels
        laid = wrapped(self.texture.relief(texels_for(pixels))[planes], uv)
        if (weight := min(0.5, pixels / self.texture.side - 1)) > 0:
            fine = self.texture.relief(texels_for(pixels / DETAIL_SCALE))
            laid += weight * wrapped(fine[planes], DETAIL_SCALE * uv)
        return laid


def shade(
    material: Material, body: Body, *, seconds: float = 0.0, ripple: np.ndarray | None = None
) -> Shaded:
    """Make a thing of a material.

    Args:
        seconds: for which the material has been moving.
        ripple: slope of a wave that runs through the thing.
    """
    surface = Unlit(material.texture, material.finish, body, seconds, body.skin, body.matte)
    if ripple is not None:
        skin = body.skin + 0.02 * ripple
        surface = replace(surface, skin=skin, tilt=ripple, lift=(ripple**2).sum(0))
    return material.finish.apply(surface)
