"""Set an object on fire. Its flames are sampled in a plume that rises from its matte and trails behind its motion.

A *site* is where flames stand in the scene, and a *sprite* is their tracked image. Lengths are in frame heights unless noted.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur, lerp, smoothstep
from soundini.kit.layout import Spot
from soundini.kit.thing import Thing
from soundini.rendering.compositing.elements import add_sparks, flame_size
from soundini.rendering.compositing.layers import CuedFrame, lay_over
from soundini.rendering.compositing.sprites import Element, Sprite, Sprites
from soundini.rendering.drawing.draw import velocities_of
from soundini.rendering.materials.body import Follower
from soundini.rendering.placement.sites import MIN_PIECE_SHARE, Site
from soundini.sampling.pictures.fires import Crop, FireWindow
from soundini.sampling.pipeline.heat import heat_of_plumes
from soundini.scene.figures import lowest_row, pieces
from soundini.sound.track.dynamics import FULL_FROM

AFTERBURN_SECONDS = 0.6
"""Time that flames take to die down after the matte of their object is lost."""
_SITE_SCALE = 2.7
"""Size of an object's site, relative to its half-extent as estimated from image moments. The margin is for limbs."""
_MIN_FLAME_HEIGHT = 0.1
_MAX_FLAME_HEIGHT = 0.45
_MAX_LEAN = 0.8
"""Maximum sideways drift of the flames of a moving object, per unit of height."""
_CROP_FEATHER = 0.1
"""Width of the fade at the edges of the flames' crop, as a fraction of its half-size."""
_VISIBLE_GREEN = (0.02, 0.28)
"""Flames beside the object fade in across this range of the green channel. Dull red flames would outline the object."""
_SINGEING = 0.2
"""Fraction by which a burning object is darkened."""
_FACE_SPARED = 0.9
"""Fraction by which flames are reduced over a face."""
_MAX_FACE_AREA = 0.15
"""Maximum area of a plausible face, as a fraction of the object."""
_ROOT_DEPTH = 0.22
"""How far flames reach down into the upper edge of the object, as a fraction of its shorter side."""


@dataclass
class _BurningObject:
    """Sizes and draws the sprite of an object's flames, as an :class:`Element`.

    Attributes:
        velocities: the object's velocity, by frame number.
        last_seen: the last frame with a matte.
        lost: for the number of each frame without a matte, the last frame before it that had one.
    """

    draws_in_order = True

    velocities: Mapping[int, tuple[float, float]]
    follower: Follower = field(default_factory=Follower)
    last_seen: CuedFrame | None = None
    lost: dict[int, CuedFrame] = field(default_factory=dict)

    def lean(self, at: CuedFrame) -> float:
        at = self.lost.get(at.number, at)
        return _MAX_LEAN * Thing(at.frame.mask, self.velocities.get(at.number, (0, 0))).lean

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        """Move the sprite towards the object, or fade it out if the matte is lost."""
        if self.last_seen and not at.frame.mask.any():
            self.lost[at.number] = self.last_seen
            lost_for = float(at.cue.times[0] - self.last_seen.cue.times[0])
            sprites.active[0].opacity = max(0, 1 - (lost_for / AFTERBURN_SECONDS) ** 2)
            return
        self.last_seen = replace(at)  # the copy drops its cached scene, which is large
        site = _site_of(at.frame.mask)
        if not sprites.active:
            sprites.spawn(site, at.age, 1)
        flames = sprites.active[0]
        flames.site, flames.opacity = flames.site.approach(site), 1

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        """Return the crop that holds the object and its flames."""
        spot, rise, lean = sprite.spot_at(at), _flame_height(at, sprite), self.lean(at)
        width = spot.width + rise * (0.6 + abs(lean))
        return Spot(spot.row + 0.1 * rise, spot.column + lean * rise / 2, spot.height + rise, width)

    def plume(self, at: CuedFrame, crop: Crop, size_factor: float) -> np.ndarray:
        """Return a map of the crop that is 1 on the object, and falls to 0 at the tips of its flames."""
        height, width = crop.image.shape[2:]
        extent, lean = self.extent(at, crop.sprite), self.lean(at)
        loudness = 0.3 + 0.35 * (at.level + at.held)
        rise = _flame_height(at, crop.sprite) * min(size_factor * loudness, 1.05)
        matte = at.stage.inside(self.lost.get(at.number, at).frame.mask)
        matte = np.maximum(matte, _dilate_outlying(matte, 0.08 * rise))
        fuel = smoothstep(blur(matte / max(matte.max(), 1e-6), 0.1 * rise * len(matte)), 0, 0.65)
        plume = np.zeros((height, width), np.float32)
        # Smear the matte upwards, and let it fade on the way.
        for share in np.linspace(0, 1, 16, endpoint=False).tolist():
            left = extent.column - extent.width / 2 - lean * rise * share
            top = extent.row - extent.height + rise * (0.08 + share)
            to_scene = len(matte) * np.array(
                [(extent.width / width, 0, left), (0, extent.height / height, top)]
            )
            risen = cv2.warpAffine(fuel, to_scene, (width, height), flags=cv2.WARP_INVERSE_MAP)
            plume = np.maximum(plume, risen - share)
        return plume

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        """Draw the flames as premultiplied RGBA. Only the brightest lie in front of the object, so that it can be recognised."""
        frame, matte = at.frame, at.scene.matte
        layer = np.zeros((*matte.shape, 4), np.float32)
        lay_over(layer, _faded_out(picture), self.extent(at, sprite))
        add_sparks(layer, at, self.extent(at, sprite))
        light, opacity = layer[..., 1], sprite.opacity * min(1, at.held / FULL_FROM)
        # At a lower amount, only the brightest tongues stay.
        if at.amount < 1 and len(flames := light[light > _VISIBLE_GREEN[0]]):
            threshold = float(np.quantile(flames, 1 - at.amount**2))
            layer *= smoothstep(light, threshold - _VISIBLE_GREEN[1] / 2, threshold)[..., None]
        if (pose := self.follower(frame.seen, frame.source, frame.mask, is_clear=False)) is None:
            return layer * (opacity * smoothstep(light, *_VISIBLE_GREEN))[..., None]
        matte = matte * (1 - _dilate_outlying(matte, 0.02))  # these are too small to show
        face = at.stage.inside(pose.square.paste(pose.face, frame.mask.shape)).clip(0, 1)
        dim, bright = np.quantile(light[matte >= 0.5 * matte.max()], (0.2, 0.85)).tolist()
        tongues = (0.15 + 0.75 * smoothstep(light, dim, bright + 0.01)) * (1 - _FACE_SPARED * face)
        # Sunlit fur is also detected as a face, but covers a larger area.
        is_face = min(1, (_MAX_FACE_AREA * matte.sum() / ((face * matte).sum() + 1)) ** 2)
        body = matte * (1 - _roots(at, sprite, light) * (1 - is_face * face))
        layer *= lerp(smoothstep(light, *_VISIBLE_GREEN), tongues, body)[..., None]
        layer[..., 3] += _SINGEING * at.amount * matte * (1 - face) * (1 - layer[..., 3])
        return layer * opacity


def _faded_out(image: np.ndarray) -> np.ndarray:
    """Fade a premultiplied crop towards its edges, beyond which a limb may reach."""
    down, across = (
        smoothstep(1 - abs(np.linspace(-1, 1, n)), 0, _CROP_FEATHER) for n in image.shape[:2]
    )
    return image * np.outer(down, across)[..., None]


def _bounding_corners(matte: np.ndarray) -> np.ndarray:
    """Estimate an object's upper left and lower right corners from its moments, as fractions of the frame's size."""
    thing = Thing(matte)
    return (thing.centre + np.outer((-0.5, 0.5), thing.reach) * _SITE_SCALE) / matte.shape


def _outlying_pieces(matte: np.ndarray) -> list[np.ndarray]:
    """Return the small pieces of a matte that lie too far out to burn with the rest."""
    box, found = _bounding_corners(matte), pieces(matte > 0.5 * matte.max(), MIN_PIECE_SHARE)[1:]
    middle, reach = box.mean(0), 0.4 * np.ptp(box, axis=0)
    soft = (piece * matte for piece in found)
    return [x for x in soft if (abs(_bounding_corners(x).mean(0) - middle) > reach).any()]


def _dilate_outlying(matte: np.ndarray, margin: float) -> np.ndarray | float:
    """Dilate the outlying pieces of a matte by a margin in frame heights. A narrow plume is sampled as a dull smudge."""
    if not (outlying := _outlying_pieces(matte)):
        return 0.0
    side = round(2 * margin * len(matte)) | 1
    return cv2.dilate(np.max(outlying, 0), np.ones((side, side), np.uint8))


def _site_of(matte: np.ndarray) -> Site:
    points = np.vstack([*map(_bounding_corners, (matte, *_outlying_pieces(matte)))])
    (top, left), (foot, right) = points.min(0).tolist(), points.max(0).tolist()
    foot = max(foot, lowest_row(matte))  # the legs of a near animal are too thin for its moments
    return Site((left + right) / 2, foot, right - left, foot - top, 1, occluders=())


def _roots(at: CuedFrame, sprite: Sprite, light: np.ndarray) -> np.ndarray:
    """Return where the flames above an object reach down into it. They would otherwise seem to burn behind it."""
    matte, spot = at.scene.coarse(at.scene.matte), sprite.spot_at(at)
    rows = max(2, round(_ROOT_DEPTH * min(spot.height, spot.width) * len(matte)))
    depth = cv2.blur(matte / max(matte.max(), 1e-6), (3, rows), anchor=(1, rows - 1))
    depth = at.scene.enlarged(depth)
    return smoothstep(1.2 * light - depth, -0.1, 0.3) * smoothstep(depth, 1, 0.7)


def _flame_height(at: CuedFrame, sprite: Sprite) -> float:
    spot = sprite.spot_at(at)
    height = _MIN_FLAME_HEIGHT + 0.5 * (spot.height * spot.width) ** 0.5
    return flame_size(at) * min(height, _MAX_FLAME_HEIGHT)


class BurningWindow(FireWindow):
    def make_element(self) -> Element:
        sampler = self.sampler
        return _BurningObject(velocities_of(sampler.bounds, sampler.frame_size, sampler.cues))

    def find_heat(self, crops: list[Crop]) -> Tensor:
        burning, timeline = self.fire.element, self.timeline
        assert isinstance(burning, _BurningObject)
        plumes, leans = [], []
        for i, crop in enumerate(crops):
            plumes.append(burning.plume(at := self.cue_frame(i), crop, timeline.flame_sizes[i]))
            leans.append(burning.lean(at))
        burning.lost = {n: at for n, at in burning.lost.items() if n >= timeline.frames[0]}
        fields = torch.from_numpy(np.stack(plumes))[:, None]
        return heat_of_plumes(fields, leans, timeline, self.seed, moves=self.config.natural_motion)
