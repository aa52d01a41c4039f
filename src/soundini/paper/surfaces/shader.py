"""The light prior's second decoder: a shader, which makes a thing of a material. Guidance and the video see the same function.

Light is added and multiplied as the square of a colour.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.geometry import pooled
from soundini.paper.surfaces import patterns
from soundini.paper.surfaces.body import FRINGE, Body
from soundini.paper.surfaces.finishes import Finish
from soundini.paper.surfaces.patterns import closed, wrapped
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
EMBER = (1.0, 0.25, 0.035)
"""Light of what glows by its heat."""
DEEP_WATER = (0.25, 0.6, 1.0)
"""Light that passes a colourless liquid."""
STITCH = 0.085
"""Width of a stitch, in sizes of the thing."""
REFRACTION = 0.16
"""Shift of what is seen through a clear thing where it is steepest, in sizes of the thing."""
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
    device = body.skin.device
    skin = body.skin if ripple is None else body.skin + 0.02 * ripple
    if shift is not None:
        skin = skin + TILE * shift.view(1, 2, 1, 1)
    down = channels(skin, 0.0, finish.speed * seconds)
    outline, thickness, _ = body.form.split((2, 1, 1), 1)
    face = body.face
    rough = 1 - CALM * face
    relief = 0.75 * body.relief + 0.5 * finish.detail * body.fine_relief
    slope = 0.95 * outline - (1 - 0.4 * face) * relief
    if ripple is not None:
        slope = slope + ripple
    texture_at, matte, caustics = skin, body.matte, 0.0
    if finish.waves:
        stretched = channels(skin, 0.8, 0.45)
        waves = wrapped(patterns.waves(device), stretched * (skin - down))
        swell = waves[:, :1]
        waves = waves + 0.7 * wrapped(patterns.waves(device), 2.3 * stretched * (skin - 0.6 * down))
        matte = _grown(body, 0.6 * rough * torch.sigmoid(1.5 * swell - 1))
        caustics = rough * (-5 * waves[:, 1:].abs()).exp() * torch.sigmoid(2 * swell)
        slope = slope + 0.3 * finish.waves * rough * waves
        texture_at = skin - down + 0.012 * waves
    mean, pattern, bumps = _texture(shader.material, texture_at, body.pixels)
    albedo = mean * (finish.pattern * rough * pattern).exp()
    if finish.clear and finish.waves:  # without a colour, a liquid would be taken for glass
        paleness = mean.amin(1, keepdim=True) / mean.amax(1, keepdim=True)
        albedo = albedo * channels(albedo, *DEEP_WATER) ** paleness
    if finish.colour < 1:
        albedo = torch.lerp(albedo.mean(1, keepdim=True), albedo, finish.colour)
    slope = slope - finish.bump * rough * bumps
    gains = shader.gains * channels(skin, finish.detail, 1 + 0.5 * finish.pattern, 1)
    gains = torch.lerp(gains, channels(skin, *FACE_LIGHT), face)
    own = (gains * body.bands).sum(1, keepdim=True)
    if ripple is not None:
        own = own + ripple.square().sum(1, keepdim=True)
    if finish.fuzz:
        tufts = rough * wrapped(_shrunk(patterns.clouds(device)[:, 1:], body.pixels), skin)
        matte = _grown(body, finish.fuzz * rough * torch.sigmoid(tufts - 0.8))
        own = own + 0.2 * tufts - 0.5 * (1 - body.matte)
    if finish.stitches:
        own = own + finish.stitches * rough**0.5 * _stitches(skin + 0.06 * outline, body.pixels)
    if finish.veins:
        albedo = albedo * (1 - finish.veins * rough * _veins(skin))
    normal = slope * (1 + slope.square().sum(1, keepdim=True) ** 2).pow(-0.25)
    facing = (1 - 0.99 * normal.square().sum(1, keepdim=True)).sqrt()
    tone = F.pad(torch.tanh(0.5 * body.bands.sum(1, keepdim=True)), (0, 0, 0, 0, 0, 1))
    sampled = (
        _look_up(_smooth(shader.curve), tone) + _look_up(_smooth(shader.matcap), normal)
    ).exp()
    key = (torch.cat([normal, facing], 1) * channels(skin, *KEY_LIGHT)).sum(1, keepdim=True)
    lambert = 0.25 + 1.2 * ((key + 0.35) / 1.35).clamp(min=0) ** 2
    falling = lambert * sampled * own.exp()
    light = albedo * falling / (0.65 + 0.35 * falling)  # a dull surface has no highlights
    around, lamps = _look_up(_surroundings(body.scene), normal).split((3, 1), 1)
    brightest = mean.amax(1, keepdim=True)
    emitted = torch.zeros_like(light)
    if finish.metal:
        tint = albedo / brightest**0.75
        mirrored = (1.3 * around + 0.6 * lamps) * sampled * (1.2 * own).exp()
        # Light that has bounced between folds has taken the metal's colour twice.
        mirrored = tint ** (1 + 0.35 * (-3 * mirrored.mean(1, keepdim=True)).exp()) * mirrored
        light = torch.lerp(light * 0.6 / brightest**0.75, mirrored, finish.metal * (1 - 0.6 * face))
    if finish.clear:
        hue = albedo / brightest
        behind = _look_up(body.behind, body.place + REFRACTION * body.unit * normal).square()
        # Steep parts show a far and darker part of the scene, and light gathers opposite the lamp.
        rays = (0.14 + 0.95 * _step(facing, 0.4, 0.75)) * (0.8 * own).exp()
        gathered = 0.55 * (-(((key - 0.12) / 0.13) ** 2)).exp()
        through = ((behind + 0.04) * rays + gathered) * sampled * hue ** (0.5 + 2.2 * thickness)
        light = (
            torch.lerp((1.3 - 0.6 * face) * light, through, finish.clear * rough**0.5)
            + 0.6 * caustics * hue**0.4
        )
    if finish.cracks:
        light = light + finish.cracks * rough * _cracks(skin, facing)
    if finish.glow:
        emitted = (
            finish.glow
            * _glow(finish, mean / brightest, pattern, skin, down, body)
            * sampled.mean(1, keepdim=True)
        )
        light = light.mean(1, keepdim=True) / mean.mean(1, keepdim=True) * 0.03 + emitted
    if finish.gloss:
        fresnel = 0.03 + 0.9 * (1 - facing) ** 4
        light = light + finish.gloss * (
            fresnel * (around + 0.25) + (0.02 + 0.06 * finish.clear) * rough * lamps.square()
        )
    return Shaded(_exposed(light), matte, emitted, mean / brightest)


def _texture(material: Material, skin: Tensor, pixels: float) -> tuple[Tensor, Tensor, Tensor]:
    """Return a material's mean light, and on a thing the logarithm of its ratio to that, and its slope."""
    logs = 2 * (material.tiles[:, :3] + 0.03).log()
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
    laid = wrapped(closed(_shrunk(tiles, TILE * pixels)), skin / TILE)
    if (weight := min(0.5, TILE * pixels / texels - 1)) > 0:
        fine = _shrunk(tiles, TILE * pixels / DETAIL_SCALE)
        laid = laid + weight * wrapped(closed(fine), DETAIL_SCALE / TILE * skin)
    return mean.exp(), laid[:, :3], laid[:, 3:]


def _shrunk(tiles: Tensor, pixels: float) -> Tensor:
    """Average the texels of tiles that are shown at fewer pixels. They would glitter."""
    side = max(4, round(1.2 * pixels))
    return (
        tiles
        if side >= tiles.shape[-1]
        else F.interpolate(tiles, side, mode="bilinear", antialias=True)
    )


def _surroundings(scene: Tensor) -> Tensor:
    """Return what a mirror shows by its normal: a studio in the colours of the scene, and its lamps."""
    around, lamps = patterns.studio(scene.device).expand(len(scene), -1, -1, -1).split(1, 1)
    seen = F.interpolate(F.avg_pool2d(scene, 4).square() + 0.05, around.shape[2:], mode="bilinear")
    seen = seen / seen.mean((1, 2, 3), keepdim=True)
    return torch.cat([around * seen**0.45, lamps], 1)


def _grown(body: Body, share: Tensor) -> Tensor:
    """Return the matte of a thing that stands out by some share of :data:`FRINGE`."""
    return torch.maximum(
        body.matte, ((share * FRINGE - body.outside) * body.pixels + 0.5).clamp(0, 1)
    )


def _veins(skin: Tensor) -> Tensor:
    broad = wrapped(patterns.lines(skin.device), 0.45 * skin)[:, 1:].abs()
    thin = wrapped(patterns.lines(skin.device), 0.9 * skin.flip(1))[:, 1:].abs()
    patches = torch.sigmoid(1 + 1.5 * wrapped(patterns.clouds(skin.device), 0.4 * skin)[:, :1])
    veins = 0.6 * (-7 * broad).exp() + 0.5 * (-2.2 * broad).exp() + 0.35 * (-6 * thin).exp()
    return (patches * veins).clamp(max=1)


def _stitches(skin: Tensor, pixels: float) -> Tensor:
    """Return the log brightness of columns of V-shaped stitches. Those of a few pixels fade, because they would glitter."""
    across, down = (skin / STITCH).split(1, 1)
    aside = (2 * (across % 1) - 1).abs()
    yarn = torch.sin(torch.pi * aside) * torch.sin(torch.pi * (1.3 * down + 1.1 * aside)).abs()
    return min(1.0, STITCH * pixels / 10) ** 2 * (2.2 * yarn.clamp(min=0).sqrt() - 1.45)


def _cracks(skin: Tensor, facing: Tensor) -> Tensor:
    """Return the light that cracks and frost scatter."""
    crack = wrapped(patterns.lines(skin.device), 0.45 * skin)[:, :1]
    rough, fine = wrapped(patterns.clouds(skin.device), 0.5 * skin).split(1, 1)
    frost = (1 - facing) ** 2 * torch.sigmoid(rough + fine)
    return (
        torch.sigmoid(2 * rough) * (0.7 * (-30 * crack).exp() + 0.15 * (-6 * crack).exp()) + frost
    )


def _glow(
    finish: Finish, hue: Tensor, pattern: Tensor, skin: Tensor, down: Tensor, body: Body
) -> Tensor:
    """Return the light of a melt between plates of crust. It is hottest in the thing's folds, and where the texture is bright."""
    crack = wrapped(patterns.lines(skin.device), 0.7 * skin)[:, :1]
    small = wrapped(patterns.lines(skin.device), 1.7 * skin.flip(1))[:, :1]
    pulse = wrapped(patterns.clouds(skin.device), 0.35 * (skin + down))[:, :1]
    fine, middle, broad = body.bands.split(1, 1)
    rim = body.form[:, :2].square().sum(1, keepdim=True)
    warmth = 0.4 * pulse + 0.3 * pattern.mean(1, keepdim=True) + 0.3 * broad + 0.9 * rim - 0.45
    width = 0.075 * warmth.clamp(-2, 1.5).exp()
    heat = (-crack / width).exp() + 0.3 * (-small / width).exp() + 0.07 * warmth.clamp(max=2).exp()
    folds = 0.5 * (-0.7 * fine - middle - 0.25).clamp(0, 1.5) + 0.25 * rim**4
    heat = finish.crust * heat + (3 - 2 * finish.crust) * folds + 0.1 * (1 - finish.crust)
    heat = heat * (0.35 * finish.crust * (middle + broad)).exp()
    features = 0.4 * (0.8 * fine + 0.7 * middle + 0.35 * broad).exp()
    heat = torch.lerp(heat, features, CALM**0.5 * body.face)
    white = 0.8 * hue.amin(1, keepdim=True)
    hue = torch.lerp((hue - white) / (1 - white), channels(hue, *EMBER), finish.heat)
    return 4 * heat**2 * hue ** (1.0 + 1.8 * (-1.5 * heat).exp())


def _exposed(light: Tensor) -> Tensor:
    """Turn light into colours as a camera does: the brightest parts fade to white."""
    light = light + 0.08 * (light.amax(1, keepdim=True) - 1).clamp(min=0)
    return (torch.tanh(light) + 1e-5).sqrt()


def _look_up(table: Tensor, at: Tensor) -> Tensor:
    return F.grid_sample(table, at.permute(0, 2, 3, 1), padding_mode="border", align_corners=False)


def _smooth(table: Tensor) -> Tensor:
    return F.interpolate(table, scale_factor=4, mode="bicubic")


def _step(x: Tensor, low: float, high: float) -> Tensor:
    share = ((x - low) / (high - low)).clamp(0, 1)
    return share * share * (3 - 2 * share)


def _tinted(cells: Tensor) -> Tensor:
    brightness, warmth, green = (cells - cells.mean((2, 3), keepdim=True)).split(1, 1)
    return LIMIT * torch.tanh(
        (brightness + CHROMA * torch.cat([warmth, green / 2, -warmth], 1)) / LIMIT
    )
