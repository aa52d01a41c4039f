"""Build the plate of a place whose ground, sky or wall is a sampled image (``picture``), such as a sea, a storm or planks.

A *place* replaces the background, and its *plate* is that background without the subject; see :mod:`.place`. Most functions here
return a plate, and the alpha of the subject's parts that have sunk into its ground.
"""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, grey, lerp, smoothstep, tint
from soundini.base.resize import fit_within, shrink
from soundini.base.seeds import stable_seed
from soundini.rendering.compositing.foam import add_foam
from soundini.rendering.compositing.layers import CuedFrame, blur_widely
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.standing import dry_alpha, reflections_of
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.surface import (
    ROUGHENING_LEVELS,
    SKY_BRIGHTNESS,
    Tiling,
    darken_storm,
)
from soundini.rendering.compositing.tiles import Projection
from soundini.rendering.placement.staging import Staging
from soundini.scene.parts import LIVING
from soundini.sound.hearing.looks import floods, is_water
from soundini.sound.hearing.table import Look

_SEAM_WIDTH = 0.14
"""Fraction of an image's width over which its two ends are cross-faded, so that a pan reveals no edge."""
_CAST_EXPONENT = 0.2  # a place takes the footage's colour cast to this power
_DEPTH_IN_WATER = 0.14  # in figure heights; in less, a figure seems to stand on the water
_DEPTH_IN_PLANTS = 0.07
_DEPTH_ON_FLAT = 0.012
_CALM_CONTRAST = 0.07  # how far a world's colours still vary at the lowest amount
_FOAM_REACH = 1.6  # height up to which a figure stirs foam, relative to its sinking depth
_WATER_GLOSS = (0.75, 0.5)  # strength of reflections in calm and in rough water
_STONE_GLOSS = (0.22, 0.88)  # the same on wet stone and in a pool
_WET_STONE = np.array((0.2, 0.2, 0.17), np.float32)
_HAZE_OPACITY = 0.38  # at the horizon
_HAZE_FALLOFF = 0.06  # decay length of the haze below the horizon, in frame heights
_BANK_TINT = np.array((0.55, 0.68, 0.45), np.float32)  # tint of water that reflects its banks


def show_surface(place: Place, tiling: Tiling) -> Frame:
    """Return the frame with its background replaced by a place that shows the sampled image in ``tiling``."""
    assert isinstance(tiling.tile, Projection)
    picture, sunk, is_world = tiling.tile.sharp[..., :3], None, place.staging.is_world
    if is_world and (amount := place.at.amount) < 1:  # crests, blossoms and bolts fade
        grain = np.tanh((picture - blur_widely(picture, 0.03 * len(picture))) / _CALM_CONTRAST)
        picture = lerp(np.median(picture, (0, 1)) + _CALM_CONTRAST * grain, picture, amount)
    if place.staging.part == "ground":
        plate, sunk = _ground_plate(place, picture, tiling)
    else:
        plate = _distant_plate(place, picture)
    if place.staging.part == "sky":
        brightness = np.float32(lerp(*SKY_BRIGHTNESS, tiling.level))
        plate = darken_storm(plate * brightness, place.at, tiling)
        if place.staging.horizon < 1:
            plate, sunk = _with_land_below(place, plate, tiling.look)
    plate = cv2.transform(plate, np.diag(_footage_gain(place.small)))
    return place.show(plate, 1 if is_world else tiling.cover * place.at.shown, sunk)


def _distant_plate(place: Place, picture: np.ndarray) -> np.ndarray:
    """Fill the plate with a picture that is far away, so that it moves with the horizon."""
    (height, width), picture = place.size, _seamless(picture)
    rows, columns = np.indices(place.size, np.float32)
    y = (rows / height - place.horizon + float(np.median(place.vantage.horizons))) * len(picture)
    y = np.abs(len(picture) - 1 - np.abs(len(picture) - 1 - np.abs(y)))
    x = (columns - place.turn * height) / width % 1 * picture.shape[1]
    return cv2.remap(picture, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)


def _ground_plate(
    place: Place, picture: np.ndarray, tiling: Tiling
) -> tuple[np.ndarray, np.ndarray]:
    """Lay a picture of the ground below the horizon, with the scenery behind it and the subject's feet in it."""
    far, (height, width), look = place.far, place.size, tiling.look
    top = place.horizon * height
    warp = np.array([(width / picture.shape[1], 0, 0), (0, (height - top) / len(picture), top)])
    ground = cv2.warpAffine(
        picture, warp, (width, height), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
    ).clip(0, 1)
    sky = (far.banks - far.land).clip(0) * (place.rows < place.horizon)
    low_sky = sky * np.exp(-np.abs(place.rows - place.horizon) / 0.2) + 1e-9
    air = np.average(far.picture[::4, ::4], (0, 1), low_sky[::4, ::4]).astype(np.float32)
    haze = _HAZE_OPACITY * np.exp(-(place.rows - place.horizon).clip(0) / _HAZE_FALLOFF)
    ground = blend(ground, cv2.transform(ground, np.diag(_BANK_TINT)), far.mirrored)
    ground = blend(ground, air, haze * (1 - far.land))
    plate = _with_earlier_sky(place, blend(ground, far.picture, far.banks), sky)
    if is_water(look):
        return _in_water(place, plate, tiling)
    return _on_land(place, plate, _DEPTH_IN_PLANTS if look.motion.is_upright else _DEPTH_ON_FLAT)


def _with_land_below(place: Place, sky: np.ndarray, look: Look) -> tuple[np.ndarray, np.ndarray]:
    """Put dark land below a picture of the sky. The land takes the sky's light, so lightning shows on it."""
    far, below = place.far, place.rows - place.horizon + 0 * place.far.land
    light = np.quantile(sky[::4, ::4], 0.6, (0, 1)).astype(np.float32)
    glow = (1.35 * light + 0.1).clip(0, 1)
    sky = blend(sky, glow, 0.55 * np.exp(below.clip(max=0) / 0.11))
    # Erode the land, because its edge contains some of the daytime sky that it was sampled with.
    hills = cv2.erode(far.land, np.ones((3, 1))) * far.land
    cover = np.maximum(hills, smoothstep(below, -0.004, 0))

    def with_land(ground: np.ndarray) -> np.ndarray:
        land = blend(ground, far.picture, far.banks)
        # Desaturate the land, and give it the sky's light.
        land = cv2.transform(land, (1.4 * light + 0.14)[:, None] * lerp(LUMA, np.eye(3), 0.55))
        haze = 0.3 * np.exp(-np.abs(below) / _HAZE_FALLOFF)
        return blend(sky, blend(land, 0.6 * glow, haze), cover)

    if not is_flooded(look, place.staging):
        return _on_land(place, with_land(place.plants()), _DEPTH_IN_PLANTS)
    stone, heights = place.bare_ground()
    return _with_pools(place, with_land(tint(stone**1.5, _WET_STONE)), heights)


def is_flooded(look: Look, staging: Staging) -> bool:
    """Return whether the land below a sky is bare stone with pools. Plants would hide where the feet stand."""
    return staging.is_world and look.treatment == "thunderstorm"


def _with_pools(
    place: Place, plate: np.ndarray, heights: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Fill the hollows of the ground with pools that reflect the sky and the subject."""
    rng = np.random.default_rng(stable_seed(place.at.seed, place.at.number))
    drops = rng.standard_normal((len(plate) // 2, plate.shape[1] // 12 + 1), np.float32)
    waves = np.tanh(0.4 * cv2.resize(drops, plate.shape[1::-1]) + 0.5 * _relief(heights))
    reflection = place.mirrored(plate, place.horizon, waves)
    figures, alpha = reflections_of(place.standing, place.small, _DEPTH_ON_FLAT, 0.5 * waves)
    reflection = blend(cv2.blur(reflection, (3, 5)), 0.55 * figures, 0.9 * alpha)
    gloss = lerp(*_STONE_GLOSS, smoothstep(heights, 0.22, 0.02))
    gloss *= (1 - place.far.banks) * smoothstep(place.rows - place.horizon, 0, 0.02)
    plate = place.with_shadows(blend(plate, reflection, gloss), _DEPTH_ON_FLAT, 0.7)
    return plate, _sunk_alpha(place, _DEPTH_ON_FLAT * (1 + 0.5 * waves))


def _on_land(place: Place, plate: np.ndarray, depth: float) -> tuple[np.ndarray, np.ndarray]:
    """Add the subject's shadow, and hide its feet behind blades of grass. Round tufts would cut holes into a shoe."""
    blades = cv2.blur(_relief(grey(plate)), (1, round(0.04 * len(plate)) | 1))
    blades = np.tanh(blades / (blades[round(place.horizon * len(plate)) :].std() + 1e-3))
    return place.with_shadows(plate, 0.6 * depth), _sunk_alpha(place, depth * (0.75 + 0.3 * blades))


def _in_water(place: Place, plate: np.ndarray, tiling: Tiling) -> tuple[np.ndarray, np.ndarray]:
    """Add the subject's reflection, shadow and foam to a plate of water."""
    roughness, waves = float(smoothstep(tiling.level, *ROUGHENING_LEVELS)), _relief(grey(plate))
    depth = _DEPTH_IN_WATER if floods(tiling.look) else _DEPTH_ON_FLAT
    sunk = _sunk_alpha(place, depth * (1 + 0.3 * cv2.blur(waves, (9, 9))))
    if not place.standing:
        return plate, sunk
    reflection, alpha = reflections_of(place.standing, place.small, depth, cv2.blur(waves, (15, 1)))
    alpha = alpha * (1 - place.far.banks) * smoothstep(waves, 1.1, 0.2)
    gloss = float(lerp(*_WATER_GLOSS, roughness))
    plate = blend(plate, 0.6 * reflection + 0.2 * plate, gloss * alpha)
    plate = place.with_shadows(plate, depth, 0.35)
    if not floods(tiling.look):
        return plate, sunk
    # Only what reaches the surface stirs it. A soft outline in the air would count as half sunk.
    front = shrink(place.at.scene.layers.front, sunk.shape[::-1])
    front = front * _sunk_alpha(place, np.full_like(waves, _FOAM_REACH * depth))
    size = round(len(plate) * min(1, 1.6 * place.stance.height))
    plate, wet = add_foam(plate, 1 - front * (1 - sunk), front, size, roughness)
    return plate, wet * sunk


def _sunk_alpha(place: Place, depth: np.ndarray) -> np.ndarray:
    """Return the alpha of the figures' parts that are less than ``depth`` of their heights above open ground or water."""
    figures_alpha = dry_alpha(place.standing, np.full_like(depth, -9))
    dry = (dry_alpha(place.standing, depth) + 1e-4) / (figures_alpha + 1e-4)
    return (1 - dry).clip(0, 1) * (1 - place.far.banks)


def _with_earlier_sky(place: Place, plate: np.ndarray, sky: np.ndarray) -> np.ndarray:
    """Keep the sky that another sound has put behind the subject, without the footage that shows through it as it dissolves."""
    frame, inside = place.at.frame, place.at.stage.inside
    if frame.covered is None or not (sky > 0.5).any():
        return plate
    covered, filmed = (
        shrink(inside(x), sky.shape[::-1]) for x in (frame.covered, frame.seen.picture)
    )
    share = float(np.median(covered[sky > 0.5]))
    earlier = (place.small - np.float32((1 - share) / 255) * filmed) / max(share, 1e-3)
    return blend(plate, earlier.clip(0, 1), share * sky)


def _relief(light: np.ndarray) -> np.ndarray:
    """Return how far each pixel is lighter than its surroundings, from -1 to 1."""
    relief = blur(light, 0.002 * len(light)) - blur_widely(light, 0.03 * len(light))
    return np.tanh(relief / (relief[len(light) // 2 :].std() + 1e-3))


def free_column(at: CuedFrame, staging: Staging) -> float:
    """Return the column of a place's sampled image where lightning is farthest from the subject, as a fraction of the width."""
    occupied = at.scene.coarse_parts(*LIVING).mean(0)
    columns = (np.arange(len(occupied)) + 0.5) / len(occupied)
    crowded = np.exp(-np.abs(np.subtract.outer(columns, columns)) / 0.08) @ occupied / len(occupied)
    best = columns[(crowded + 0.02 * smoothstep(np.abs(columns - 0.5), 0.3, 0.5)).argmin()]
    height, width = at.scene.size
    turn = at.placement.vantage(staging).turns[at.number_in_shot]
    best = float(best - turn * height / width) % 1
    # The beginning of the image fades in over its end.
    return best * (1 - _SEAM_WIDTH) + (1 - _SEAM_WIDTH) * (best < _SEAM_WIDTH / 2)


def _seamless(image: np.ndarray) -> np.ndarray:
    """Fade the right end of an image into its left end, so that it repeats sideways."""
    count = max(1, round(_SEAM_WIDTH * image.shape[1]))
    share = smoothstep(np.linspace(0, 1, count, dtype=np.float32), 0, 1)[:, None]
    joined = lerp(image[:, -count:], image[:, :count], share)
    return np.hstack([joined, image[:, count:-count]])


def _footage_gain(image: np.ndarray) -> np.ndarray:
    """Return the gain that gives a place some of the exposure and the white balance of the footage."""
    small = fit_within(image, 64)
    light = grey(small)
    bright = float(np.average(light, weights=light**3 + 1e-6))
    white = np.average(small, (0, 1), light**3 + 1e-6) + 0.05
    exposure = np.clip(0.45 + 0.9 * bright, 0, 1)
    return (exposure * (white / white.mean()) ** _CAST_EXPONENT).astype(np.float32)
