"""The *finishes* of materials, such as metal, glass or wool. Each is one function that lights a :class:`.shader.Unlit` surface.

A built-in material names its finish. A user's description gets the finish whose phrases are nearest to it by CLIP; a language
model wrote those phrases. Lengths are relative to the square root of the area of the *thing*, the object that is shaded.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import numpy as np

from soundini.base.dnn import sigmoid
from soundini.base.pixels import lerp, smoothstep
from soundini.rendering.materials import patterns
from soundini.rendering.materials.body import FRINGE, Body
from soundini.rendering.materials.patterns import channels, look_up, read_tiled, texels_for
from soundini.rendering.materials.shader import FACE_SPARING, Finish, Shaded, Unlit

_EMBER_COLOUR = (1.0, 0.25, 0.035)
_DEEP_WATER_COLOUR = (0.25, 0.6, 1.0)  # tint of light that passes through a colourless liquid
_STITCH_WIDTH = 0.085
_REFRACTION_SHIFT = 0.16  # maximum displacement of the scene behind a transparent material
_RING_SPACING = 0.05  # between two growth rings of wood

FINISHES: dict[str, Finish] = {}


def finish(phrases: str, **fields: Any) -> Callable[[Callable[[Unlit], Shaded]], Finish]:
    """Return a decorator that adds a function to :data:`FINISHES`, with comma-separated ``phrases`` and ``Finish`` fields."""

    def enter(apply: Callable[[Unlit], Shaded]) -> Finish:
        FINISHES[apply.__name__] = Finish(apply, tuple(phrases.split(", ")), **fields)
        return FINISHES[apply.__name__]

    return enter


@finish("gold, chrome, silver, bronze, brass, copper, polished steel, a mirror", pattern=0.12)
def metal(surface: Unlit) -> Shaded:
    around, lamps = surface.reflections
    level = surface.brightest**0.75
    reflected = (1.3 * around + 0.6 * lamps) * np.exp(1.2 * surface.log_light)
    # Light that has bounced between folds has taken the metal's colour twice.
    bounces = 1 + 0.35 * np.exp(-3 * reflected.mean(0))
    reflected *= _power(surface.albedo / level, bounces)
    satin = 0.6 / level * _diffuse(surface)
    return surface.expose(lerp(reflected, satin, 0.6 * surface.body.face))


@finish(
    "water, clear blue water, ocean waves, liquid, red wine",
    pattern=0.15,
    detail=0.4,
    is_clear=True,
)
def water(surface: Unlit) -> Shaded:
    # Without a colour, a liquid would be taken for glass.
    paleness = float(surface.texture.mean.min()) / surface.brightest
    surface, caustics = _with_waves(surface, slope=0.4, speed=0.55)
    surface = replace(surface, dye=channels(*_DEEP_WATER_COLOUR) ** paleness)
    caustics = 0.6 * caustics * _power(surface.albedo / surface.brightest, 0.4)
    return surface.expose(_transmitted(surface, 0.92) + caustics + _gloss(surface, 0.075))


@finish(
    "glass, crystal, diamond, ruby, emerald, amber, jelly", pattern=0.2, detail=0.5, is_clear=True
)
def glass(surface: Unlit) -> Shaded:
    return surface.expose(_transmitted(surface, 0.95) + _gloss(surface, 0.077))


@finish("honey, slime, syrup", pattern=0.1, detail=0.3, is_clear=True)
def viscous(surface: Unlit) -> Shaded:
    surface, _ = _with_waves(surface, slope=0.15, speed=0.1)
    # Light that is scattered inside takes more colour the farther it goes.
    inner = _power(surface.albedo / surface.brightest, 1 + 1.2 * surface.normal_z)
    scattered = 0.7 * inner * surface.normal_z * sigmoid(2.5 * surface.log_light)
    return surface.expose(0.8 * _transmitted(surface, 0.9) + scattered + _gloss(surface, 0.075))


@finish("soap bubbles", pattern=0.4, bump=0.3, is_clear=True)
def soapy(surface: Unlit) -> Shaded:
    film = 9 * surface.normal_z + 4 * surface.skin[1] - surface.seconds
    sheen = 1 + 0.65 * np.sin(film + channels(0.0, 2.1, 4.2))
    reflected = (0.08 + 0.5 * (1 - surface.normal_z)) * sheen
    return surface.expose(0.8 * _transmitted(surface, 0.95) + reflected + _gloss(surface, 0.075))


@finish("ice, frost, frozen", pattern=0.6, bump=0.3, detail=1.0, is_clear=True)
def ice(surface: Unlit) -> Shaded:
    cracks = 0.6 * surface.pattern_weight * _cracks(surface.skin, surface.normal_z)
    return surface.expose(_transmitted(surface, 0.6) + cracks + 0.9 * _gloss(surface, 0.056))


@finish("lava, fire, flames, glowing embers, magma", pattern=0.5, bump=0.8, detail=1.0, glows=True)
def molten(surface: Unlit) -> Shaded:
    glow = _glow(surface, crust=1.0, embers=0.85, speed=0.12)
    return surface.expose(_charred(surface) + 0.25 * _gloss(surface), glow)


@finish("electricity, blue electricity, lightning, plasma", pattern=0.5, detail=1.0, glows=True)
def electric(surface: Unlit) -> Shaded:
    surface, _ = _with_waves(surface, slope=0.3, speed=0.9)
    glow = _glow(surface, crust=0.7, speed=0.9)
    return surface.expose(_charred(surface) + 0.5 * _gloss(surface), glow)


@finish("neon light, a hologram, laser beams", pattern=0.3, detail=1.0, glows=True)
def neon(surface: Unlit) -> Shaded:
    return surface.expose(_charred(surface) + 0.6 * _gloss(surface), _glow(surface))


@finish("marble, white marble, onyx, alabaster", pattern=0.25)
def stone(surface: Unlit) -> Shaded:
    surface = replace(surface, dye=1 - 0.8 * surface.pattern_weight * _veins(surface.skin))
    light = _diffuse(surface)
    pale = lerp(light.mean(0), light, 0.25)
    return surface.expose(pale + 0.5 * _gloss(surface))


@finish("porcelain, plastic, candy, stained glass, scales, jade", bump=0.1)
def glazed(surface: Unlit) -> Shaded:
    return surface.expose(_side_lit(surface) + 0.8 * _gloss(surface))


@finish("chocolate, rubber, wax", pattern=0.15)
def smooth(surface: Unlit) -> Shaded:
    return surface.expose(_side_lit(surface) + 0.45 * _gloss(surface, 0.03))


@finish("moss, grass, leaves, flowers, fur, feathers, snow, clouds, straw", bump=0.15)
def soft(surface: Unlit) -> Shaded:
    surface = _with_tufts(surface, 1.0)
    return surface.expose(_side_lit(surface))


@finish("wool, knitted wool, yarn, crochet", pattern=0.25, detail=0.4)
def knitted(surface: Unlit) -> Shaded:
    stitches = _stitches(surface.skin + 0.06 * surface.body.form[:2], surface.body.pixels)
    lift = surface.lift + surface.pattern_weight**0.5 * stitches
    surface = _with_tufts(replace(surface, lift=lift), 0.4)
    return surface.expose(_side_lit(surface))


@finish("wood, oak", pattern=0.3)
def wooden(surface: Unlit) -> Shaded:
    surface = replace(surface, dye=_rings(surface))
    return surface.expose(_side_lit(surface) + 0.12 * _gloss(surface))


@finish("polished wood, mahogany", pattern=0.3)
def varnished(surface: Unlit) -> Shaded:
    surface = replace(surface, dye=_rings(surface))
    return surface.expose(_side_lit(surface) + 0.6 * _gloss(surface))


@finish("rust, stone, sand, clay, bricks, paper, cloth, gears, stripes", pattern=0.7, bump=0.08)
def dull(surface: Unlit) -> Shaded:
    return surface.expose(_side_lit(surface) + 0.1 * _gloss(surface))


def _diffuse(surface: Unlit) -> np.ndarray:
    """Return soft diffuse light, for a material whose shape is already visible from its reflections."""
    lambert = 0.25 + 1.2 * np.maximum((surface.key_cosine + 0.35) / 1.35, 0) ** 2
    falling = lambert * np.exp(surface.log_light)
    return surface.albedo * (falling / (0.65 + 0.35 * falling))


def _side_lit(surface: Unlit) -> np.ndarray:
    """Return diffuse side light with dark hollows and a dark outline, so that the shape stays visible under a pattern."""
    body = surface.body
    lambert = 0.12 + 1.5 * np.maximum((surface.key_cosine + 0.2) / 1.2, 0) ** 2
    hollows = np.minimum(0.35 * body.bands[:2].sum(0), 0)
    outline = 1 - 0.45 * np.minimum((body.form[:2] ** 2).sum(0), 1) ** 2
    falling = _power(lambert * outline, 1 - 0.35 * body.face) * np.exp(surface.log_light + hollows)
    # The pattern keeps its colours, but its brightness must not outweigh the light.
    contrast = surface.finish.pattern * surface.pattern_weight * surface.pattern.mean(0)
    limit = 0.9 * surface.pattern_weight
    softened = np.exp(limit * np.tanh(contrast / limit) - contrast)
    return surface.albedo * (1.15 * softened * falling / (0.78 + 0.22 * falling))


def _charred(surface: Unlit) -> np.ndarray:
    return 0.03 * _diffuse(surface).mean(0) / surface.texture.mean.mean()


def _gloss(surface: Unlit, highlights: float = 0.02) -> np.ndarray:
    """Return the specular reflection of a clear coat."""
    around, lamps = surface.reflections
    fresnel = 0.03 + 0.9 * ((1 - surface.normal_z) ** 2) ** 2
    return fresnel * (around + 0.25) + highlights * surface.pattern_weight * lamps**2


def _transmitted(surface: Unlit, share: float) -> np.ndarray:
    """Return the light of a refracting material whose transparency is ``share``."""
    body = surface.body
    refracted = body.position + _REFRACTION_SHIFT * body.unit * surface.normal
    behind = look_up(body.behind, refracted) ** 2
    # Steep parts show a far and darker part of the scene, and light gathers opposite the lamp.
    rays = (0.14 + 0.95 * smoothstep(surface.normal_z, 0.4, 0.75)) * np.exp(0.8 * surface.log_light)
    gathered = 0.55 * np.exp(-(((surface.key_cosine - 0.12) / 0.13) ** 2))
    passing = _power(surface.albedo / surface.brightest, 0.5 + 2.2 * body.form[2])
    through = ((behind + 0.04) * rays + gathered) * passing
    milky = (1.3 - 0.6 * body.face) * _diffuse(surface)
    return lerp(milky, through, share * surface.pattern_weight**0.5)


def _with_waves(surface: Unlit, *, slope: float, speed: float) -> tuple[Unlit, np.ndarray]:
    """Add waves that run down a surface. Return the new surface and the waves' caustics."""
    skin, weight = surface.skin, surface.pattern_weight
    down = channels(0.0, speed * surface.seconds)
    stretched = channels(0.8, 0.45)
    waves = read_tiled(patterns.waves(), stretched * (skin - down))
    swell = waves[0]
    waves = waves + 0.7 * read_tiled(patterns.waves(), 2.3 * stretched * (skin - 0.6 * down))
    moved = replace(
        surface,
        matte=_grown_matte(surface.body, 0.6 * weight * sigmoid(1.5 * swell - 1)),
        tilt=surface.tilt + 0.3 * slope * weight * waves,
        slide=0.012 * waves - down,
    )
    return moved, weight * np.exp(-5 * np.abs(waves[1])) * sigmoid(2 * swell)


def _with_tufts(surface: Unlit, length: float) -> Unlit:
    """Add tufts, as on fur or moss. ``length`` is relative to :data:`FRINGE`."""
    body, weight = surface.body, surface.pattern_weight
    tufts = weight * read_tiled(patterns.clouds(texels_for(body.pixels))[1:], surface.skin)[0]
    return replace(
        surface,
        matte=_grown_matte(body, length * weight * sigmoid(tufts - 0.8)),
        lift=surface.lift + 0.24 * weight * tufts - 0.5 * (1 - body.matte),
    )


def _rings(surface: Unlit) -> np.ndarray:
    """Return the tint of wood's growth rings, which bend around the shape as in a carving. Rings of a few pixels fade out."""
    body, skin = surface.body, surface.skin
    noise = patterns.clouds(texels_for(2 * body.pixels))
    bend, fibres = read_tiled(noise, skin * channels(0.4, 0.12))
    radius = skin[0] + 0.55 * body.form[2] + 0.05 * bend
    late = (np.sin(np.pi / _RING_SPACING * radius) ** 2) ** 2 - 0.375
    depth = min(1.0, _RING_SPACING * body.pixels / 6) ** 2 * late + 0.15 * fibres
    return np.exp(-surface.pattern_weight * depth * channels(0.5, 0.68, 0.85))


def _grown_matte(body: Body, share: np.ndarray) -> np.ndarray:
    """Return a thing's matte, dilated by the fraction ``share`` of :data:`FRINGE`."""
    return np.maximum(body.matte, ((share * FRINGE - body.outside) * body.pixels + 0.5).clip(0, 1))


def _veins(skin: np.ndarray) -> np.ndarray:
    field = patterns.lines()[1:]
    broad, thin = (abs(read_tiled(field, uv)) for uv in (0.45 * skin, 0.9 * skin[::-1]))
    patches = sigmoid(1 + 1.5 * read_tiled(patterns.clouds()[:1], 0.4 * skin))
    veins = 0.6 * np.exp(-7 * broad) + 0.5 * np.exp(-2.2 * broad) + 0.35 * np.exp(-6 * thin)
    return np.minimum(patches * veins, 1)


def _stitches(skin: np.ndarray, pixels: float) -> np.ndarray:
    """Return the log brightness of columns of V-shaped stitches. Stitches only a few pixels wide fade out, to avoid aliasing."""
    across, down = skin / _STITCH_WIDTH
    aside = np.abs(2 * (across - np.floor(across)) - 1)
    yarn = np.sin(np.pi * aside) * np.abs(np.sin(np.pi * (1.3 * down + 1.1 * aside)))
    return min(1.0, _STITCH_WIDTH * pixels / 10) ** 2 * (2.2 * np.sqrt(np.maximum(yarn, 0)) - 1.45)


def _cracks(skin: np.ndarray, normal_z: np.ndarray) -> np.ndarray:
    """Return the light that cracks and frost scatter."""
    (crack,) = read_tiled(patterns.lines()[:1], 0.45 * skin)
    rough, fine = read_tiled(patterns.clouds(), 0.5 * skin)
    frost = (1 - normal_z) ** 2 * sigmoid(rough + fine)
    return sigmoid(2 * rough) * (0.7 * np.exp(-30 * crack) + 0.15 * np.exp(-6 * crack)) + frost


def _glow(
    surface: Unlit, *, crust: float = 0.0, embers: float = 0.0, speed: float = 0.0
) -> np.ndarray:
    """Return the glow of molten matter between plates of crust. It is hottest in folds, and where the texture is bright.

    Args:
        crust: how much of the light comes from cracks, rather than from the thing's outline and folds.
        embers: how much of the light has the colour of embers, rather than the material's.
    """
    body, skin = surface.body, surface.skin
    hue = surface.texture.mean / surface.brightest
    down = channels(0.0, speed * surface.seconds)
    (crack,) = read_tiled(patterns.lines()[:1], 0.7 * skin)
    (small,) = read_tiled(patterns.lines()[:1], 1.7 * skin[::-1])
    (pulse,) = read_tiled(patterns.clouds()[:1], 0.35 * (skin + down))
    fine, middle, broad = body.bands
    rim = (body.form[:2] ** 2).sum(0)
    warmth = 0.4 * pulse + 0.3 * surface.pattern.mean(0) + 0.3 * broad + 0.9 * rim - 0.45
    width = 0.075 * np.exp(warmth.clip(-2, 1.5))
    heat = np.exp(-crack / width) + 0.3 * np.exp(-small / width)
    heat += 0.07 * np.exp(np.minimum(warmth, 2))
    folds = 0.5 * (-0.7 * fine - middle - 0.25).clip(0, 1.5) + 0.25 * (rim**2) ** 2
    heat = crust * heat + (3 - 2 * crust) * folds + 0.1 * (1 - crust)
    heat *= np.exp(0.35 * crust * (middle + broad))
    features = 0.4 * np.exp(0.8 * fine + 0.7 * middle + 0.35 * broad)
    heat = lerp(heat, features, FACE_SPARING**0.5 * body.face)
    white = 0.8 * hue.min()
    hue = lerp((hue - white) / (1 - white), channels(*_EMBER_COLOUR), embers)
    return 4 * heat**2 * _power(hue, 1.0 + 1.8 * np.exp(-1.5 * heat))


def _power(base: np.ndarray, exponent: np.ndarray | float) -> np.ndarray:
    """Raise positive numbers to a power. NumPy's own takes several times as long on most processors."""
    return np.exp(exponent * np.log(base))
