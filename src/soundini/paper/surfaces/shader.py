"""The light prior's second decoder: a shader, which makes a thing of a material. Guidance and the video see the same function.

Light is added and multiplied as the square of a colour.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.geometry import pooled
from soundini.paper.surfaces import patterns
from soundini.paper.surfaces.body import Body
from soundini.paper.surfaces.patterns import closed, look_up, shrunk, wrapped
from soundini.paper.surfaces.prior import Material, MaterialDecoder, channels

TILE = 0.8
"""Side of the sampled texture, in sizes of the thing."""
DETAIL_SCALE = 2.7
"""Times by which its second layer is finer, for things that are larger than the texture."""
CURVE = 0.035
MATCAP = 0.03
GAINS = 0.025
"""Standard deviations of the logarithms of the tone curve, the matcap, and the gains of the thing's own light."""
LIMIT = 0.8
"""Largest logarithm of the first two. CLIP would go on until parts are black or white."""
CHROMA = 0.25
"""Deviation of the colour of the first two, as a fraction of that of their brightness."""
OWN_LIGHT = (0.42, 0.4, 0.22)
"""Mean gain of each band of the thing's own light."""
FACE_LIGHT = (0.95, 0.85, 0.4)
"""The same in a face, which these bands draw."""
KEY_LIGHT = (-0.42, -0.62, 0.66)
"""Direction to the light that gives a dull thing its form: from the upper left."""
CALM = 0.72
"""Share of patterns, waves and cracks that a face is spared."""


@dataclass(frozen=True)
class Shader:
    """What a latent says of a thing at some moments.

    Args:
        material: its texture.
        curve: the logarithm of a factor on its colour by its own light, ``[T, 3, 1, 8]``.
        matcap: the same by the direction of its surface, ``[T, 3, 6, 6]``.
        gains: of the bands of its own light, ``[T, 3, 1, 1]``.
    """

    material: Material
    curve: Tensor
    matcap: Tensor
    gains: Tensor

    def between(self, first: int, fraction: float) -> Shader:
        """Interpolate from one moment towards the next."""
        second = min(first + 1, len(self.curve) - 1)
        parts = (self.curve, self.matcap, self.gains)
        mixed = (torch.lerp(x[first], x[second], fraction)[None] for x in parts)
        return Shader(self.material.between(first, fraction), *mixed)


@dataclass(frozen=True)
class ShaderDecoder:
    """Decodes the latents of a :class:`MaterialDecoder` to shaders. Their further parts lie in cells that a tile leaves free."""

    tiles: MaterialDecoder

    def __call__(self, latents: Tensor) -> Shader:
        curve, matcap, gains = (latents[cell] for cell in self._cells())
        return Shader(
            self.tiles(latents),
            _tinted(CURVE * curve),
            _tinted(MATCAP * matcap),
            channels(latents, *OWN_LIGHT) * (0.5 * torch.tanh(2 * GAINS * gains)).exp(),
        )

    def equalise(self, gradient: Tensor) -> Tensor:
        """See :meth:`MaterialDecoder.equalise`."""
        equal = self.tiles.equalise(gradient)
        for cell in self._cells():
            size = gradient[cell].square().mean((1, 2, 3), keepdim=True).sqrt()
            equal[cell] = gradient[cell] / size.clamp_min(1e-15)
        return equal

    def _cells(self) -> Iterator[tuple[slice, ...]]:
        row, column = self.tiles.side // 2, self.tiles.side * 5 // 4
        for height, width in ((1, 8), (6, 6), (1, 1)):
            yield slice(None), slice(None), slice(row, row + height), slice(column, column + width)
            row += height


@dataclass(frozen=True)
class Shaded:
    """A thing that is all of one material.

    Args:
        colours: in [0, 1].
        matte: where it is. Tufts stand out from it.
        emitted: the light that it gives off.
        hue: its mean light, with the strongest channel at 1.
    """

    colours: Tensor
    matte: Tensor
    emitted: Tensor
    hue: Tensor


@dataclass(frozen=True)
class Finish:
    """How a material takes light. :mod:`~soundini.paper.surfaces.finishes` has them all.

    Args:
        phrases: materials that have it.
        pattern: contrast of the sampled texture, 0 to 1.
        bump: slope that this texture gives the surface.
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

    shader: Shader
    finish: Finish
    body: Body
    seconds: float
    skin: Tensor
    matte: Tensor
    slide: Tensor | float = 0.0
    tilt: Tensor | float = 0.0
    lift: Tensor | float = 0.0
    dye: Tensor | float = 1.0

    @cached_property
    def rough(self) -> Tensor:
        """Weight of patterns, waves and cracks, which is low in a face."""
        return 1 - CALM * self.body.face

    @cached_property
    def mean(self) -> Tensor:
        """The material's mean light, ``[1, 3, 1, 1]``."""
        return _logs(self.shader.material).mean((2, 3), keepdim=True).exp()

    @property
    def brightest(self) -> Tensor:
        return self.mean.amax(1, keepdim=True)

    @cached_property
    def texture(self) -> tuple[Tensor, Tensor]:
        """The logarithm of the material's ratio to its mean, and the slope of that."""
        return _texture(self.shader.material, self.skin + self.slide, self.body.pixels)

    @cached_property
    def albedo(self) -> Tensor:
        return self.dye * self.mean * (self.finish.pattern * self.rough * self.texture[0]).exp()

    @cached_property
    def own(self) -> Tensor:
        """The logarithm of the thing's own light."""
        finish = self.finish
        gains = self.shader.gains * channels(self.skin, finish.detail, 1 + 0.5 * finish.pattern, 1)
        gains = torch.lerp(gains, channels(self.skin, *FACE_LIGHT), self.body.face)
        return (gains * self.body.bands).sum(1, keepdim=True) + self.lift

    @cached_property
    def normal(self) -> Tensor:
        """Its x and y."""
        body = self.body
        relief = 0.75 * body.relief + 0.5 * self.finish.detail * body.fine_relief
        slope = 0.95 * body.form[:, :2] - (1 - 0.4 * body.face) * relief + self.tilt
        slope = slope - self.finish.bump * self.rough * self.texture[1]
        return slope * (1 + slope.square().sum(1, keepdim=True) ** 2).sqrt().rsqrt()

    @cached_property
    def facing(self) -> Tensor:
        """The z of the normal."""
        return (1 - 0.99 * self.normal.square().sum(1, keepdim=True)).sqrt()

    @cached_property
    def key(self) -> Tensor:
        """The cosine to :data:`KEY_LIGHT`."""
        normal = torch.cat([self.normal, self.facing], 1)
        return (normal * channels(normal, *KEY_LIGHT)).sum(1, keepdim=True)

    @cached_property
    def sampled(self) -> Tensor:
        """The factor of the tone curve and the matcap."""
        tone = F.pad(torch.tanh(0.5 * self.body.bands.sum(1, keepdim=True)), (0, 0, 0, 0, 0, 1))
        curve = look_up(_smooth(self.shader.curve), tone)
        return (curve + look_up(_smooth(self.shader.matcap), self.normal)).exp()

    @cached_property
    def mirrored(self) -> tuple[Tensor, ...]:
        """What a mirror would show: the surroundings, and the lamps."""
        return look_up(_surroundings(self.body.scene), self.normal).split((3, 1), 1)

    def shaded(self, light: Tensor, emitted: Tensor | None = None) -> Shaded:
        """Expose the light that it reflects, with any that it gives off."""
        emitted = torch.zeros_like(light) if emitted is None else emitted
        return Shaded(_exposed(light + emitted), self.matte, emitted, self.mean / self.brightest)


def shade(
    shader: Shader,
    finish: Finish,
    body: Body,
    *,
    seconds: float = 0.0,
    ripple: Tensor | None = None,
    shift: Tensor | None = None,
) -> Shaded:
    """Make a thing of a material. Differentiable in the shader.

    Args:
        seconds: for which the material has been moving.
        ripple: slope of a wave that runs through the thing, ``[T, 2, H, W]``.
        shift: offset of the texture in tiles, ``[2]``.
    """
    skin = body.skin if shift is None else body.skin + TILE * shift.view(1, 2, 1, 1)
    surface = Unlit(shader, finish, body, seconds, skin, body.matte)
    if ripple is not None:
        lift = ripple.square().sum(1, keepdim=True)
        surface = replace(surface, skin=skin + 0.02 * ripple, tilt=ripple, lift=lift)
    return finish.apply(surface)


def _logs(material: Material) -> Tensor:
    return 2 * (material.tiles[:, :3] + 0.03).log()


def _texture(material: Material, skin: Tensor, pixels: float) -> tuple[Tensor, Tensor]:
    logs = _logs(material)
    mean = logs.mean((2, 3), keepdim=True)
    height = logs.mean(1, keepdim=True)
    texels = logs.shape[-1]
    # Blotches would hide the thing's form.
    blotches = F.interpolate(
        closed(pooled(logs - mean, 8)),
        texels + 1,
        mode="bilinear",
        align_corners=True,
    )
    blotches = blotches[..., :-1, :-1].roll((texels // 16,) * 2, (2, 3))
    tiles = torch.cat([logs - mean - 0.6 * blotches, texels / 128 * patterns.slopes(height)], 1)
    laid = wrapped(closed(shrunk(tiles, TILE * pixels)), skin / TILE)
    if (weight := min(0.5, TILE * pixels / texels - 1)) > 0:
        fine = shrunk(tiles, TILE * pixels / DETAIL_SCALE)
        laid = laid + weight * wrapped(closed(fine), DETAIL_SCALE / TILE * skin)
    return laid[:, :3], laid[:, 3:]


def _surroundings(scene: Tensor) -> Tensor:
    """Return what a mirror shows by its normal: a studio in the colours of the scene, and its lamps."""
    around, lamps = patterns.studio(scene.device).expand(len(scene), -1, -1, -1).split(1, 1)
    seen = F.interpolate(F.avg_pool2d(scene, 4).square() + 0.05, around.shape[2:], mode="bilinear")
    seen = seen / seen.mean((1, 2, 3), keepdim=True)
    return torch.cat([around * seen**0.45, lamps], 1)


def _exposed(light: Tensor) -> Tensor:
    """Turn light into colours as a camera does: the brightest parts fade to white."""
    light = light + 0.08 * (light.amax(1, keepdim=True) - 1).clamp(min=0)
    return (torch.tanh(light) + 1e-5).sqrt()


def _smooth(table: Tensor) -> Tensor:
    return F.interpolate(table, scale_factor=4, mode="bicubic")


def _tinted(cells: Tensor) -> Tensor:
    brightness, warmth, green = (cells - cells.mean((2, 3), keepdim=True)).split(1, 1)
    return LIMIT * torch.tanh(
        (brightness + CHROMA * torch.cat([warmth, green / 2, -warmth], 1)) / LIMIT
    )
