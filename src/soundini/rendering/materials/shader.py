"""The shader, which lights a *thing*, such as a person or a car, as if it were made of a material.

Light is linear here, approximated as the square of a colour. Arrays hold the pixels of a :class:`.body.Body`, channels first.
Lengths are relative to the thing's *size*, the square root of its area.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import lerp
from soundini.rendering.materials import patterns
from soundini.rendering.materials.body import Body
from soundini.rendering.materials.patterns import channels, look_up, read_tiled, texels_for
from soundini.rendering.materials.texture import Texture

FACE_SPARING = 0.72  # fraction by which patterns, waves and cracks are weakened on a face
_TILE_SIDE = 0.8  # side of one tile of the texture, relative to the thing's size
_DETAIL_SCALE = 2.7  # frequency of a second texture layer, added when the texture is magnified
_BAND_GAINS = (0.42, 0.4, 0.22)  # gains on the thing's original shading, from fine to broad
_BAND_GAINS_IN_FACE = (0.95, 0.85, 0.4)  # higher, to keep the facial features
_KEY_LIGHT = (-0.42, -0.62, 0.66)  # direction to the key light, which shades matte materials


@dataclass(frozen=True)
class Shaded:
    """The result of shading a whole thing with one material.

    Args:
        colours: in [0, 1].
        matte: the material's alpha. Tufts extend beyond the thing's outline.
        emitted: the light that the material gives off, if it glows.
        hue: the material's mean linear colour, scaled so that its largest channel is 1.
    """

    colours: np.ndarray
    matte: np.ndarray
    emitted: np.ndarray | None
    hue: np.ndarray


@dataclass(frozen=True)
class Finish:
    """How a material responds to light. :mod:`.finishes` defines all finishes.

    Args:
        phrases: names of materials that have this finish.
        pattern: the contrast of the texture, 0 to 1.
        bump: the strength of the bump map that is derived from the texture.
        detail: the fraction of the thing's finest detail that is kept, 0 to 1.
        glows: whether the material lights the scene.
        is_clear: whether the scene behind the thing shows through.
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
    """A coloured texture and a finish."""

    texture: Texture
    finish: Finish


@dataclass(frozen=True, eq=False)
class Unlit:
    """A material on a thing, before lighting. A finish adjusts the fields, and computes its light from the properties.

    Args:
        seconds: the material's animation time.
        skin: the texture coordinates of each pixel.
        slide: an offset on the texture coordinates, for a texture that flows.
        tilt: an offset on the slope of the surface.
        lift: an offset on the log brightness of the thing's original shading.
        dye: a factor on the material's colour.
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
    def pattern_weight(self) -> np.ndarray:
        """The weight of patterns, waves and cracks, which is low in a face."""
        return 1 - FACE_SPARING * self.body.face

    @property
    def brightest(self) -> float:
        return float(self.texture.mean.max())

    @cached_property
    def pattern(self) -> np.ndarray:
        """The log ratio of the texture to its mean colour, per pixel."""
        return self._read_relief(slice(3))

    @cached_property
    def albedo(self) -> np.ndarray:
        ratio = np.exp(self.finish.pattern * self.pattern_weight * self.pattern)
        return self.dye * self.texture.mean * ratio

    @cached_property
    def log_light(self) -> np.ndarray:
        """The thing's original shading, as log brightness."""
        finish = self.finish
        gains = channels(*_BAND_GAINS) * channels(finish.detail, 1 + 0.5 * finish.pattern, 1)
        gains = lerp(gains, channels(*_BAND_GAINS_IN_FACE), self.body.face)
        return (gains * self.body.bands).sum(0) + self.lift

    @cached_property
    def normal(self) -> np.ndarray:
        """The x and y of the surface's normal."""
        body = self.body
        relief = 0.75 * body.relief + 0.5 * self.finish.detail * body.fine_relief
        slope = 0.95 * body.form[:2] - (1 - 0.4 * body.face) * relief + self.tilt
        if self.finish.bump:
            slope -= self.finish.bump * self.pattern_weight * self._read_relief(slice(3, 5))
        return slope / np.sqrt(np.sqrt(1 + (slope**2).sum(0) ** 2))

    @cached_property
    def normal_z(self) -> np.ndarray:
        return np.sqrt(1 - 0.99 * (self.normal**2).sum(0))

    @cached_property
    def key_cosine(self) -> np.ndarray:
        """The cosine between the normal and the key light."""
        x, y, z = _KEY_LIGHT
        return x * self.normal[0] + y * self.normal[1] + z * self.normal_z

    @cached_property
    def reflections(self) -> tuple[np.ndarray, np.ndarray]:
        """The mirror reflections of a studio environment map: its surroundings, tinted by the scene, and its lamps."""
        around, lamps = patterns.studio()
        scene = np.stack([cv2.resize(plane**2 + 0.05, around.shape) for plane in self.body.scene])
        shown = look_up(np.stack([*around * (scene / scene.mean()) ** 0.45, lamps]), self.normal)
        return shown[:3], shown[3]

    def expose(self, light: np.ndarray, emitted: np.ndarray | None = None) -> Shaded:
        """Turn the reflected and the emitted light into colours. As in a camera, the brightest parts fade to white."""
        if not self.finish.is_clear:  # a clear material shows the scene, which is dim already
            light = light * self.body.exposure**2
        light = light if emitted is None else light + emitted
        light = light + 0.08 * np.maximum(light.max(0) - 1, 0)
        colours = np.sqrt(np.tanh(light) + 1e-5)
        return Shaded(colours, self.matte, emitted, self.texture.mean / self.brightest)

    def _read_relief(self, planes: slice) -> np.ndarray:
        """Sample the channels ``planes`` of :meth:`Texture.relief` at each pixel of the thing."""
        uv = (self.skin + self.slide) / _TILE_SIDE
        pixels = _TILE_SIDE * self.body.pixels
        values = read_tiled(self.texture.relief(texels_for(pixels))[planes], uv)
        if (weight := min(0.5, pixels / self.texture.side - 1)) > 0:
            fine = self.texture.relief(texels_for(pixels / _DETAIL_SCALE))
            values += weight * read_tiled(fine[planes], _DETAIL_SCALE * uv)
        return values


def shade(
    material: Material, body: Body, *, seconds: float = 0.0, ripple: np.ndarray | None = None
) -> Shaded:
    """Light a thing as if it were all of one material.

    Args:
        seconds: the material's animation time.
        ripple: the slope of a wave that runs through the thing.
    """
    surface = Unlit(material.texture, material.finish, body, seconds, body.skin, body.matte)
    if ripple is not None:
        skin = body.skin + 0.02 * ripple
        surface = replace(surface, skin=skin, tilt=ripple, lift=(ripple**2).sum(0))
    return material.finish.apply(surface)
