"""Build the plate of a place from a sampled picture of its ground, its sky or its wall."""

import cv2
import numpy as np

from soundini.base.pixels import (
    blend,
    blur,
    grey,
    lerp,
    smoothstep,
    tint,
)
from soundini.base.resize import fit_within, shrink
from soundini.base.seeds import stable_seed
from soundini.rendering.compositing.foam import add_foam
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.standing import dry_alpha, mirror_images
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.surface import CALM, GLOOM, Tiling, by_night
from soundini.rendering.compositing.tiles import Projection
from soundini.rendering.placement.staging import Staging
from soundini.scene.parts import LIVING
from soundini.sound.hearing.looks import floods, is_water
from soundini.sound.hearing.table import Look

_OVERLAP = 0.14
"""Share of a picture's width over which its ends are joined, so that a pan finds no edge."""
_SHARED = 0.2
"""Exponent of the footage's colour cast that a place takes."""
_REPLACED = (6, 18)
"""Mean change in grey levels between which another sound counts as having replaced the sky."""
_WADING, _AMONG_PLANTS, _ON_FLAT = (0.09, 0.15), 0.07, 0.012
"""How deep figures stand, in their own heights: in calm and in rough water, among plants, and on anything else."""
_GLOSS = (0.75, 0.5)
"""Strength of their images in calm and in rough water."""
_POOLS, _WET_STONE = (0.22, 0.88), np.array((0.2, 0.2, 0.17), np.float32)
"""Strength of the images on wet stone and in a pool, and the colour of that stone."""
_HAZE, _AIR = 0.38, 0.06
"""Opacity of the air at the horizon, and the distance below it at which that falls to a third, in picture heights."""
_BANKS = np.array((0.55, 0.68, 0.45), np.float32)
"""Factor on the colours of water that mirrors its banks."""


def show_surface(place: Place, tiling: Tiling) -> Frame:
    """Return the frame with a place whose ground, sky or wall is a sampled picture."""
    assert isinstance(tiling.tile, Projection)
    picture, sunk = tiling.tile.sharp[..., :3], None
    if place.staging.part == "ground":
        plate, sunk = _around_ground(place, picture, tiling)
    else:
        plate = _spread(place, picture)
    if place.staging.part == "sky":
        plate = by_night(plate * np.float32(lerp(*GLOOM, tiling.level)), place.at, tiling)
        plate, sunk = (
            _below_sky(place, plate, tiling.look) if place.staging.horizon < 1 else (plate, None)
        )
    return place.show(plate * _light_of(place.small), tiling.cover, sunk)


def _spread(place: Place, picture: np.ndarray) -> np.ndarray:
    """Fill the plate with a picture that is far away."""
    (height, width), picture = place.size, _endless(picture)
    rows, columns = np.indices(place.size, np.float32)
    y = (rows / height - place.horizon + float(np.median(place.vantage.horizons))) * len(picture)
    y = np.abs(len(picture) - 1 - np.abs(len(picture) - 1 - np.abs(y)))
    x = (columns - place.turn * height) / width % 1 * picture.shape[1]
    return cv2.remap(picture, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)


def _around_ground(
    place: Place, picture: np.ndarray, tiling: Tiling
) -> tuple[np.ndarray, np.ndarray]:
    """Put the scenery behind a picture of the ground, and the subject's feet into it."""
    far, (height, width), look = place.far, place.size, tiling.look
    top = place.horizon * height
    warp = np.array([(width / picture.shape[1], 0, 0), (0, (height - top) / len(picture), top)])
    ground = cv2.warpAffine(
        picture, warp, (width, height), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
    ).clip(0, 1)
    sky = (far.banks - far.land).clip(0) * (place.rows < place.horizon)
    low_sky = sky * np.exp(-np.abs(place.rows - place.horizon) / 0.2) + 1e-9
    air = np.average(far.picture, (0, 1), low_sky).astype(np.float32)
    haze = _HAZE * np.exp(-(place.rows - place.horizon).clip(0) / _AIR) + 0 * far.land
    ground = blend(blend(ground, ground * _BANKS, far.mirrored), air, haze * (1 - far.land))
    plate = _with_earlier_sky(place, blend(ground, far.picture, far.banks), sky)
    if is_water(look):
        return _in_water(place, plate, tiling)
    return _on_land(place, plate, _AMONG_PLANTS if look.motion.is_upright else _ON_FLAT)


def _below_sky(place: Place, sky: np.ndarray, look: Look) -> tuple[np.ndarray, np.ndarray]:
    """Put dark land below a picture of the sky. It has the sky's light, so lightning shows on it."""
    far, below = place.far, place.rows - place.horizon + 0 * place.far.land
    light = np.quantile(sky[::4, ::4], 0.6, (0, 1)).astype(np.float32)
    glow = (1.35 * light + 0.1).clip(0, 1)
    sky = blend(sky, glow, 0.55 * np.exp(below.clip(max=0) / 0.11))
    # At its rim, the land holds some of the day's sky with which it was sampled.
    hills = cv2.erode(far.land, np.ones((3, 1))) * far.land
    cover = np.maximum(hills, smoothstep(below, -0.004, 0))

    def with_land(ground: np.ndarray) -> np.ndarray:
        land = blend(ground, far.picture, far.banks)
        land = lerp(grey(land)[..., None], land, 0.55) * (1.4 * light + 0.14)
        return blend(sky, blend(land, 0.6 * glow, 0.3 * np.exp(-np.abs(below) / _AIR)), cover)

    if not is_flooded(look, place.staging):
        return _on_land(place, with_land(place.plants()), _AMONG_PLANTS)
    stone, heights = place.bare_ground()
    return _with_pools(place, with_land(tint(stone**1.5, _WET_STONE)), heights)


def is_flooded(look: Look, staging: Staging) -> bool:
    """Return whether the land below a sky is bare, and full of pools. Plants would hide where feet stand."""
    return staging.is_world and look.treatment == "thunderstorm"


def _with_pools(
    place: Place, plate: np.ndarray, heights: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return a plate whose hollows mirror the sky and the subject, and what they hide of its soles."""
    chance = np.random.default_rng(stable_seed(place.at.seed, place.at.number))
    drops = chance.standard_normal((len(plate) // 2, plate.shape[1] // 12 + 1), np.float32)
    waves = np.tanh(0.4 * cv2.resize(drops, plate.shape[1::-1]) + 0.5 * _relief(heights))
    image = place.mirrored(plate, place.horizon, waves)
    own, alpha = mirror_images(place.standers, place.small, _ON_FLAT, 0.5 * waves)
    image = blend(cv2.blur(image, (3, 5)), 0.55 * own, 0.9 * alpha)
    gloss = lerp(*_POOLS, smoothstep(heights, 0.22, 0.02))
    gloss *= (1 - place.far.banks) * smoothstep(place.rows - place.horizon, 0, 0.02)
    plate = place.with_shadows(blend(plate, image, gloss), _ON_FLAT, 0.7)
    return plate, _sunk(place, _ON_FLAT * (1 + 0.5 * waves))


def _on_land(place: Place, plate: np.ndarray, depth: float) -> tuple[np.ndarray, np.ndarray]:
    """Return a plate with shadows, and what its blades hide of the subject. Round tufts would cut holes into a shoe."""
    blades = cv2.blur(_relief(grey(plate)), (1, round(0.04 * len(plate)) | 1))
    blades = np.tanh(blades / (blades[round(place.horizon * len(plate)) :].std() + 1e-3))
    return place.with_shadows(plate, 0.6 * depth), _sunk(place, depth * (0.75 + 0.3 * blades))


def _in_water(place: Place, plate: np.ndarray, tiling: Tiling) -> tuple[np.ndarray, np.ndarray]:
    """Return a plate with the subject's image and its foam, and what the water hides of it."""
    rough, waves = float(smoothstep(tiling.level, *CALM)), _relief(grey(plate))
    depth = float(lerp(*_WADING, rough)) if floods(tiling.look) else _ON_FLAT
    sunk = _sunk(place, depth * (1 + 0.3 * cv2.blur(waves, (9, 9))))
    if not place.standers:
        return plate, sunk
    image, alpha = mirror_images(place.standers, place.small, depth, cv2.blur(waves, (15, 1)))
    alpha = alpha * (1 - place.far.banks) * smoothstep(waves, 1.1, 0.2)
    plate = blend(plate, 0.6 * image + 0.2 * plate, float(lerp(*_GLOSS, rough)) * alpha)
    plate = place.with_shadows(plate, depth, 0.35)
    if not floods(tiling.look):
        return plate, sunk
    front = shrink(place.at.scene.layers.front, sunk.shape[::-1])
    size = round(len(plate) * min(1, 1.6 * place.stance.height))
    plate, wet = add_foam(plate, 1 - front * (1 - sunk), front, size, rough)
    return plate, wet * sunk


def _sunk(place: Place, depth: np.ndarray) -> np.ndarray:
    """Return how much of the figures at each pixel lies within some share of their height above the ground."""
    whole = dry_alpha(place.standers, np.full_like(depth, -9))
    return (1 - (dry_alpha(place.standers, depth) + 1e-4) / (whole + 1e-4)).clip(0, 1)


def _with_earlier_sky(place: Place, plate: np.ndarray, sky: np.ndarray) -> np.ndarray:
    """Keep the sky that another sound has put behind the subject."""
    frame = place.at.frame
    if frame.source is frame.seen.picture:
        return plate
    change = cv2.absdiff(*map(place.at.stage.inside, (frame.source, frame.seen.picture)))
    change = shrink(change, sky.shape[::-1]).max(2).astype(np.float32)
    is_replaced = float(smoothstep(np.average(change, weights=sky + 1e-6), *_REPLACED))
    return blend(plate, place.small, is_replaced * sky)


def _relief(light: np.ndarray) -> np.ndarray:
    """Return how far each pixel is lighter than its surroundings, from -1 to 1."""
    relief = blur(light, 0.002 * len(light)) - blur(light, 0.03 * len(light))
    return np.tanh(relief / (relief[len(light) // 2 :].std() + 1e-3))


def free_column(at: CuedFrame, staging: Staging) -> float:
    """Return where in the picture of a place a bolt keeps farthest from the subject, as a share of its width."""
    taken = at.scene.coarse_parts(*LIVING).mean(0)
    places = (np.arange(len(taken)) + 0.5) / len(taken)
    crowded = np.exp(-np.abs(np.subtract.outer(places, places)) / 0.08) @ taken / len(taken)
    place = places[(crowded + 0.02 * smoothstep(np.abs(places - 0.5), 0.3, 0.5)).argmin()]
    height, width = at.scene.size
    turn = at.placement.vantage(staging).turns[at.placement.frames.index(at.number)]
    place = float(place - turn * height / width) % 1
    # The beginning of the picture fades in over its end.
    return place * (1 - _OVERLAP) + (1 - _OVERLAP) * (place < _OVERLAP / 2)


def _endless(picture: np.ndarray) -> np.ndarray:
    """Fade the end of a picture into its beginning, so that it repeats sideways."""
    count = max(1, round(_OVERLAP * picture.shape[1]))
    share = smoothstep(np.linspace(0, 1, count, dtype=np.float32), 0, 1)[:, None]
    joined = lerp(picture[:, -count:], picture[:, :count], share)
    return np.hstack([joined, picture[:, count:-count]])


def _light_of(picture: np.ndarray) -> np.ndarray:
    """Return the factor that gives a place some of the exposure and the white balance of the footage."""
    small = fit_within(picture, 64)
    light = grey(small)
    bright = float(np.average(light, weights=light**3 + 1e-6))
    white = np.average(small, (0, 1), light**3 + 1e-6) + 0.05
    return (np.clip(0.45 + 0.9 * bright, 0, 1) * (white / white.mean()) ** _SHARED).astype(
        np.float32
    )
