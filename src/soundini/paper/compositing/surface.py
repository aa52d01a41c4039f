"""Lay a sampled tile on a surface of the scene: in perspective, in its light, and as rough as the sound is loud."""

from __future__ import annotations

from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, decontaminate, grey, lerp, scale, smoothstep, tint
from soundini.hearing.table import Look
from soundini.kit.mirror import mirror_image, seen_in_waves
from soundini.kit.scene import Scene
from soundini.kit.water import Basin, covered, daylight, sunlight
from soundini.materials.canvas import Tile, laid, revealed
from soundini.materials.course import COVERED
from soundini.materials.looks import SKY, Flowing
from soundini.materials.painting import PaintedRegion
from soundini.materials.plane import CEILING, FLOOR, Facing, PlaneFollower, TiledPlane, survey
from soundini.paper.compositing.backdrop import Backdrop
from soundini.scene.parts import FOREGROUND

OVERLAP = 0.125
"""Share of a picture's side over which its opposite edges are joined."""
EVENED = 0.75
"""Share of its broadest changes that a picture loses. They would show where each tile lies."""
SURF = (0.48, 0.7)
RIPPLES = (1.3, 2.4)
"""Tiles of rough and of calm water, across and down, in one of the plane. Waves are wider than high."""
CALM = (0.33, 0.88)
"""Levels between which rough water takes the place of calm water."""
CALM_CONTRAST = 0.07
"""Largest deviation of the brightness of calm water."""
WATER_SATURATION = 0.62
FULL_FROM = 0.1
"""Level from which an edit is opaque. Below it, the edit fades out."""
WADING = (0.055, 0.075)
"""Depth of calm and of rough water at the lowest row, in picture heights."""
GLOSS = (0.42, 0.2)
"""Strength of the reflections in calm and in rough water."""
GLOOM = (1.6, 0.85)
AMBIENT = 0.7
"""Brightness of a quiet and of a loud sky, and the share of its darkening that the land takes."""
HAZE = 0.3
"""Opacity of the air at the far edge of the ground."""
SHADING = 0.5
"""Exponent of the old surface's brightness in that of the new."""
DIMMEST = 0.25
"""Added to the brightness of a scene, so that a surface can be seen at night."""
ALIKE = 0.15
FADE = 9.0
"""Difference up to which a colour is taken for the old sky's, and the gain on their share around a pixel."""


def is_water(look: Look) -> bool:
    return "water" in look.parts


class TileCompositor:
    """Follows a surface through successive frames, and lays pictures on it.

    Args:
        calm: the picture of quiet water, if there is one. Pictures are square, ``[side, side, 3]`` in [0, 1].
    """

    def __init__(self, look: Look, place: PaintedRegion, calm: np.ndarray | None) -> None:
        self._look = look
        self._place = place
        self._calm = None if calm is None else _ripples(calm)
        self._follower = PlaneFollower(self._facing)

    def _facing(self, parts: np.ndarray, mask: np.ndarray) -> Facing:
        facing = survey(parts, mask)
        if self._look.parts[:1] == SKY:
            return CEILING
        return FLOOR if self._look.parts[:1] in (("ground",), ("water",)) else facing

    def shown(self, at: Backdrop, picture: np.ndarray) -> tuple[np.ndarray, np.ndarray | None]:
        """Return the scene of the next frame with a picture on the surface, and where that may have changed it."""
        scene = at.scene
        plane = self._follower(at.frame.seen, at.frame.mask, at.cue.camera[0])
        if plane is None or not scene.matte.any():
            return scene.picture, scene.matte
        is_wet = plane.orientation is FLOOR and is_water(self._look)
        reach = _below_figures(scene) if is_wet and self._place.spills else scene.matte
        rough = float(smoothstep(at.level, *CALM))
        look, order = self._colours(at, plane, picture, reach, rough)
        if is_wet or plane.orientation is CEILING:
            strength = min(at.held / FULL_FROM, 1)
        else:
            strength = min(float(lerp(at.held, at.level, 0.4)) / COVERED, 1)
        alpha = revealed(order, strength * reach)
        near = _nearness(plane, at)
        look = _lit(scene, look, near, plane.orientation)
        front = scene.layers.hiding(0, FOREGROUND if self._place.spills else scene.bystanders)
        if is_wet:
            alpha = _waded(scene, alpha, front, near * lerp(*WADING, rough) * (0.6 + 0.8 * order))
            look = _mirroring(scene, look, alpha, near, rough)
        else:
            alpha *= 1 - front
        if plane.orientation is CEILING:
            return self._overhead(scene, look * float(lerp(*GLOOM, at.level)), alpha, strength)
        behind = scene.picture.copy()
        decontaminate(behind, front if is_wet else np.maximum(front, 1 - scene.matte), alpha)
        return blend(behind, look, alpha), reach

    def _overhead(
        self, scene: Scene, sky: np.ndarray, alpha: np.ndarray, strength: float
    ) -> tuple[np.ndarray, np.ndarray | None]:
        """Composite a sky. If light may spill, the land gets as dark as the sky does."""
        picture = scene.picture.copy()
        if self._place.spills:
            weights = scene.coarse(scene.matte) + 1e-9
            new, old = (np.average(scene.coarse(x), (0, 1), weights) for x in (sky, picture))
            picture *= lerp(1, (new / (old + 0.01)).clip(0.3, 1), AMBIENT * strength)
        alpha = alpha * (1 - _remains(scene))
        decontaminate(picture, 1 - scene.matte, alpha)
        return blend(picture, sky, alpha), None if self._place.spills else scene.matte

    def _colours(
        self, at: Backdrop, plane: TiledPlane, picture: np.ndarray, reach: np.ndarray, rough: float
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return the colours of the surface in each pixel, and the order in which they appear."""
        if self._calm is None:
            flowing = replace(at.flowing, ripple=at.flowing.ripple * (0.4 + 0.9 * at.level))
            return _laid(at, _tile(picture), plane, (1, 1), flowing, reach)
        picture = lerp(grey(picture)[..., None], picture, WATER_SATURATION)
        deep = np.quantile(picture[::4, ::4], 0.4, (0, 1)).astype(np.float32)
        heaving = replace(at.flowing, ripple=2 * at.flowing.ripple)
        surf, order = _laid(at, _tile(picture), plane, SURF, heaving, reach)
        right, down = at.flowing.travel
        across = Flowing((1.3 * right - 0.5 * down, 0.6 * down), 0.012, at.flowing.phase)
        ripples, _ = _laid(at, self._calm, plane, RIPPLES, across, reach)
        # Crests come first, and the ripples stay on all of them.
        crests = revealed(cv2.blur(order, (9, 3)), rough) * np.float32(rough**0.3)
        ripples = scale(ripples - np.float32(0.5), 1 - 0.3 * crests)
        return cv2.add(blend(surf, deep, 1 - crests), ripples), order


def _ripples(calm: np.ndarray) -> Tile:
    """Return the light and shade of calm water around a middle grey. Its colour comes from the rough water."""
    waves = grey(calm) - grey(calm).mean()
    return _tile(cv2.merge([0.5 + waves * min(1, CALM_CONTRAST / (float(waves.std()) + 1e-6))] * 3))


def _tile(picture: np.ndarray) -> Tile:
    return Tile.of(seamless(picture).clip(0, 1).transpose(2, 0, 1))


def seamless(picture: np.ndarray) -> np.ndarray:
    """Make a square picture repeat without a seam. Where its edges overlap, the brighter one lies on top."""
    broad = cv2.resize(
        blur(cv2.resize(picture, (16, 16), None, 0, 0, cv2.INTER_AREA), 3), picture.shape[:2]
    )
    picture = picture - EVENED * (broad - broad.mean((0, 1)))
    side = 4 * int(len(picture) * (1 - OVERLAP) / 4)
    ramp = np.linspace(0, 1, len(picture) - side, dtype=np.float32)[:, None]
    for _ in range(2):
        head, tail = picture[: len(ramp)], picture[side:]
        lead = 4 * ramp * (1 - ramp) * blur(grey(head) - grey(tail), 1.5)
        share = smoothstep(ramp + lead, 0.3, 0.7)
        # Broad colours change over all of the overlap.
        joined = blend(tail, head, share) + scale(blur(head - tail, len(ramp) / 4), ramp - share)
        picture = np.concatenate([joined, picture[len(ramp) : side]]).swapaxes(0, 1).copy()
    return picture


def _laid(
    at: Backdrop,
    tile: Tile,
    plane: TiledPlane,
    tiles: tuple[float, float],
    flowing: Flowing,
    reach: np.ndarray,
) -> tuple[np.ndarray, np.ndarray]:
    mask = np.zeros_like(at.frame.mask)
    at.stage.inside(mask)[:] = reach
    colours, order = tint(np.ones_like(mask), tile.light), np.zeros_like(mask)
    for box, *found in laid(tile, np.diag([*tiles, 1]) @ plane.homography, flowing, mask):
        colours[box], order[box] = found
    return np.ascontiguousarray(at.stage.inside(colours)), at.stage.inside(order)


def _nearness(plane: TiledPlane, at: Backdrop) -> np.ndarray:
    """Return the size of things on a plane at each row of the scene, relative to the nearest, ``[H, 1]``."""
    height, width = at.frame.mask.shape
    _, down, middle = plane.homography[2] + (0, 0, plane.homography[2, 0] * width / height / 2)
    near = (middle + down * np.linspace(0, 1, height)).astype(np.float32)
    near = (near / max(float(near.max()), 1e-6)).clip(0.02, 1)
    return at.stage.inside(np.broadcast_to(near[:, None], (height, width)))[:, :1]


def _below_figures(scene: Scene) -> np.ndarray:
    """Return the matte, continued over the feet of whoever stands on it."""
    side = round(2 * WADING[1] * scene.size[0]) | 1
    near = cv2.dilate(scene.matte, np.ones((side, side), np.uint8))
    solid = cv2.dilate(scene.layers.front, np.ones((5, 5)))  # a doubtful figure would drown
    return np.maximum(scene.matte, near * smoothstep(solid, 0.5, 0.9))


def _waded(scene: Scene, wet: np.ndarray, front: np.ndarray, depth: np.ndarray) -> np.ndarray:
    """Return the alpha of water in which figures stand, given its depth in picture heights."""
    if not front.any():
        return wet
    columns = np.s_[:, :: scene.layers.step]
    rows = np.arange(len(wet), dtype=np.float32)[:, None]
    seen = rows + len(wet) * cv2.blur(depth, (9, 5))[columns]
    legs = covered(scene, Basin(0, depth[:, 0]), seen, wet[columns])
    return np.minimum(lerp(wet, legs, np.minimum(1.5 * front, 1)), wet)


def _mirroring(
    scene: Scene, water: np.ndarray, cover: np.ndarray, near: np.ndarray, rough: float
) -> np.ndarray:
    """Let water mirror the scene, broken up by its own waves. Foam mirrors nothing."""
    sky = daylight(scene)
    # Hide the old ground, or the water would mirror it.
    flooded = replace(scene, picture=blend(scene.picture, sky, cover))
    image = mirror_image(flooded, Basin(0, near[:, 0]), cover, sky**2, 0.2 + 0.5 * rough)
    first = int(cover.any(1).argmax())
    light, near = grey(water[first:]), near[first:]
    waves = near * (light - cv2.blur(light, (1, round(20 * scene.unit) | 1)))
    mirrored = seen_in_waves(np.sqrt(image), first / len(cover), 0.5 * waves, 0.25 * waves)
    mean = float(np.average(light[::4, ::4], weights=cover[first::4, ::4] + 1e-6))
    gloss = lerp(*GLOSS, rough) * (1.25 - 0.5 * near) * smoothstep(light - mean, 0.35, 0.1)
    water[first:] = blend(water[first:], scale(mirrored, 0.5 + 0.5 * light / (mean + 0.01)), gloss)
    return water


def _lit(scene: Scene, look: np.ndarray, near: np.ndarray, facing: Facing) -> np.ndarray:
    """Give a surface the light and the shadows of the old one, and haze in the distance."""
    brightness = min(DIMMEST + scene.brightness, 1)
    if facing is CEILING:
        return brightness * look
    light = sunlight(daylight(scene))
    own = scene.coarse(scene.matte) ** 4 * (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1) ** 4
    levels = np.log(grey(scene.coarse(scene.picture)) + 0.06)
    shadows = _spread(levels, own) - np.average(levels, weights=own + 1e-9)
    shade = brightness * np.exp(SHADING * blur(shadows, 0.8)).clip(0, 1.1)
    haze = cv2.resize(HAZE * smoothstep(near, 0.8, 0.1) ** 2 * (facing is FLOOR), shade.shape[::-1])
    kept = scene.enlarged(tint(shade * (1 - haze), light / (light.max() + 1e-6)))
    return cv2.accumulateProduct(look, kept, scene.enlarged(tint(haze, 0.8 * brightness * light)))


def _spread(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Continue a coarse field or picture from where its weight is 1 over the rest."""
    weight = weight if values.ndim == 2 else cv2.merge([weight] * 3)
    sigma = 0.05 * max(weight.shape)
    around = blur(values * (weight + 1e-6), sigma) / blur(weight + 1e-6, sigma)
    return lerp(around, values, weight)


def _remains(scene: Scene) -> np.ndarray:
    """Return how near each pixel is to remains of the old sky outside the matte, such as those between twigs.

    A new sky fades out towards them like haze. Otherwise they would outline the skyline.
    """
    small, matte = scene.coarse(scene.picture), scene.coarse(scene.matte)
    unlike = np.abs(small - _spread(small, matte**4)).max(2)
    remains = (1 - matte) * (1 - unlike / ALIKE).clip(0, 1)
    return scene.enlarged(1 - np.exp(-FADE * blur(remains, 0.05 * max(matte.shape))))
