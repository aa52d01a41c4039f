"""Film a place around the subject: out of focus behind a close-up, or as a world in which the subject stands."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blend, blur, grey, lerp, scale, screen, smoothstep
from soundini.base.resize import fit_within, shrink, size_within
from soundini.compositing.billboards import Billboards
from soundini.compositing.foam import add_foam
from soundini.compositing.layers import CuedFrame
from soundini.compositing.scenery import Scenery
from soundini.compositing.standing import Stander, dry_alpha, mirror_images, shade_of
from soundini.compositing.stream import Frame
from soundini.compositing.surface import CALM, GLOOM, Tiling
from soundini.compositing.tiles import Projection
from soundini.hearing.looks import floods, is_water
from soundini.kit.scene import Scene
from soundini.placement.staging import Staging
from soundini.placement.vantage import Stance, Vantage
from soundini.scene.ground import GROUND
from soundini.scene.parts import LIVING
from soundini.scene.subject import (
    own_colours,
    refine_edge,
    subject_alpha,
    things_alpha,
    without_holes,
)

_SIDE, _WORLD_SIDE = 480, 960
"""Longer side in pixels at which a place is made, and a world."""
_DEFOCUS, _BOKEH = 0.0072, 5.0
"""Radius of the lens's disc in longer sides of the frame, and the light that a camera has cut off from highlights."""
_OVERLAP = 0.14
"""Share of a picture's width over which its ends are joined, so that a pan finds no edge."""
_FACE, _BODY = (0.78, 1.12, 0.045), (0.55, 1.15, 0.22)
"""Least and largest factor on the brightness of a close-up, and its largest colour cast. Beyond these, a face turns grey.

The subject of a world takes more of the light.
"""
_TAKEN, _SHARED = 0.3, 0.2
"""Exponent of the change of light that the subject takes, and that exponent the other way."""
_DAYLIGHT = 0.45
"""Mean brightness of a world by day."""
_TABLE_LIGHT = 2.5
"""Exponent of the subject's loss of light in that of its table, which has no face to keep."""
_LEDGE_REACH = 0.18
"""Frame heights above a ledge from which the end of a body counts as hidden. Higher up, it is a chin or a hand."""
_REPLACED = (6, 18)
"""Mean change in grey levels between which another sound counts as having replaced the sky."""
_WRAP = 0.3
"""Share of the place's light that wraps around the outline."""
_FIRELIT = 1.0
"""Light on the subject from flames around it, in multiples of its own. What is white stays so."""
_WADING, _AMONG_PLANTS, _ON_FLAT = (0.09, 0.15), 0.07, 0.012
"""How deep figures stand, in their own heights: in calm and in rough water, among plants, and on anything else."""
_GLOSS = (0.75, 0.5)
"""Strength of their images in calm and in rough water."""
_HAZE, _AIR = 0.38, 0.06
"""Opacity of the air at the horizon, and the distance below it at which that falls to a third, in picture heights."""
_BANKS = np.array((0.55, 0.68, 0.45), np.float32)
"""Factor on the colours of water that mirrors its banks."""


@dataclass(frozen=True, eq=False)
class Place:
    """One frame of a place. Its *plate* is all that the camera would see without the subject.

    Args:
        land: what the ground is made of, if the sampled picture is not the ground.
    """

    at: CuedFrame
    staging: Staging
    scenery: Scenery
    land: Billboards

    @cached_property
    def size(self) -> tuple[int, int]:
        """Height and width of the plate."""
        return size_within(self.at.scene.size, _WORLD_SIDE if self.staging.is_world else _SIDE)

    @property
    def frame(self) -> int:
        """Its number in the shot."""
        return self.at.placement.frames.index(self.at.number)

    @property
    def stance(self) -> Stance:
        return self.at.placement.stance

    @property
    def horizon(self) -> float:
        return float(self._vantage.horizons[self.frame])

    @property
    def turn(self) -> float:
        return float(self._vantage.turns[self.frame])

    @cached_property
    def far(self) -> Scenery:
        """The scenery in the pixels of the plate."""
        return self.scenery.seen(self._vantage, self.frame, self.size)

    def travel_at(self, row: float) -> float:
        """Return how far the camera has moved the ground on some row to the right, in picture heights."""
        across = self._vantage.plane(self.frame)[0]
        return -float(across @ (0, row, 1) / across[0])

    def floor(self) -> np.ndarray:
        """Return the land in perspective, in plain light."""
        height, width = self.size
        top = max(0, int(self.horizon * height) - 2)
        crop = np.array(
            [(self._vantage.aspect / width, 0, 0), (0, 1 / height, top / height), (0, 0, 1)]
        )
        floor = self.land.render(self._vantage.plane(self.frame) @ crop, (height - top, width))
        return np.pad(floor, ((top, 0), (0, 0), (0, 0)), "edge")

    def with_shadows(self, plate: np.ndarray, depth: float, amount: float = 1) -> np.ndarray:
        shade = shade_of(self._standers, depth, self.size) * (1 - self.far.banks)
        return scale(plate, 1 - amount * shade)

    def show_surface(self, tiling: Tiling) -> Frame:
        """Return the frame with a place whose ground, sky or wall is a sampled picture."""
        assert isinstance(tiling.tile, Projection)
        picture, sunk = tiling.tile.sharp[..., :3], None
        if self.staging.part == "ground":
            plate, sunk = self._around_ground(picture, tiling)
        else:
            plate = self._spread(picture)
        if self.staging.part == "sky":
            plate = plate * np.float32(lerp(*GLOOM, tiling.level))
            plate, sunk = self._below_sky(plate) if self.staging.horizon < 1 else (plate, None)
        return self.show(plate * _light_of(self._small), tiling.cover, sunk)

    def show(
        self,
        plate: np.ndarray,
        cover: float,
        sunk: np.ndarray | None = None,
        before: np.ndarray | None = None,
    ) -> Frame:
        """Put the subject before a plate, in its light. While the place comes or goes, the old background loses its focus.

        Args:
            sunk: how much of the subject the plate hides.
            before: premultiplied RGBA that lies in front of the subject.
        """
        scene, small, is_world = self.at.scene, self._small, self.staging.is_world
        alpha, table = self._kept_alphas()
        size = self.size[1], self.size[0]
        behind = shrink((1 - alpha) * (1 - table), size) ** 4 + 1e-6
        old = np.average(small, (0, 1), behind).astype(np.float32)
        plate = self._in_motion(plate) if is_world else _through_lens(plate)
        if cover < 1:
            sigma = 4 * _DEFOCUS * max(size)
            hazy = scale(blur(scale(small, behind), sigma), 1 / blur(behind, sigma))
            plate = lerp(hazy, plate, float(smoothstep(cover, 0.2, 1)))
        # A white wall does not light a subject better than the day does.
        old = old * min(1, _DAYLIGHT / (old.mean() + 1e-6)) if is_world else old
        light = _new_light(old, plate.mean((0, 1)), _BODY if is_world else _FACE)
        subject = (own_colours(scene.picture, alpha) * light).clip(0, 1)
        if is_world:  # colours fade in dim light
            subject = lerp(grey(subject)[..., None], subject, min(1, 0.25 + float(light.max())))
        if before is not None:
            glow = blur(shrink(plate + before[..., :3], (24, 16)), 2.5)
            subject += _FIRELIT * _enlarged(glow, scene).clip(0, 1) * subject * (1 - subject)
        reach = 0.006 * max(size) * min(1, self.stance.height if is_world else 1)
        rim = _WRAP * blur(shrink(1 - alpha, size), reach)
        screen(subject, _enlarged(scale(blur(plate, 0.02 * max(size)), rim), scene))
        lit = scene.picture * np.minimum(light, light**_TABLE_LIGHT)
        picture = blend(_enlarged(plate, scene), lit, table)
        picture = blend(
            picture,
            subject,
            alpha if sunk is None else alpha * (1 - shrink(sunk, alpha.shape[::-1])),
        )
        if before is not None:
            colours, opacity = np.dsplit(cover * _enlarged(before, scene).clip(0, 1), [3])
            picture = add_scaled(colours.copy(), picture, 1 - opacity[..., 0])
        return self.at.with_scene(lerp(scene.picture, picture, min(1, 4 * cover)), None)

    @property
    def _vantage(self) -> Vantage:
        return self.at.placement.vantage(self.staging)

    @cached_property
    def _small(self) -> np.ndarray:
        return shrink(self.at.scene.picture, (self.size[1], self.size[0]))

    @cached_property
    def _rows(self) -> np.ndarray:
        return (np.arange(self.size[0], dtype=np.float32)[:, None] + 0.5) / self.size[0]

    @cached_property
    def _standers(self) -> list[Stander]:
        figures = self.at.scene.layers.figures if self.staging.is_world else ()
        return list(filter(None, (Stander.of(each, self.size) for each in figures or ())))

    def _kept_alphas(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the alpha of the subject, and that of the table or ledge in front of it. The far end of a table fades out."""
        scene, layers = self.at.scene, self.at.scene.layers
        if self.staging.is_world:
            alpha = refine_edge(scene.picture, layers.front) if self.stance.is_cut else layers.front
            return alpha, np.zeros_like(alpha)
        if not self.staging.is_tabletop:
            subject = subject_alpha(layers)
            return subject, _ledge_alpha(scene, subject, self.staging.ledge)
        things, table = things_alpha(layers), scene.coarse_parts(*GROUND)
        widths = table.sum(1) / ((1 - scene.coarse(things)).sum(1) + 1)
        below = np.maximum.accumulate(smoothstep(widths, 0.5, 0.8))[:, None] + 0 * table
        table = scene.enlarged(smoothstep(blur(below, 0.06 * len(below)), 0.5, 1))
        # The parser loses a pale shirt where it meets a pale table.
        seated = shrink(without_holes(cv2.max(layers.front, table)), table.shape[::-1]) * (
            1 - table
        )
        seated *= smoothstep(layers.of("building", "plants", "sky"), 0.6, 0.3)
        return cv2.max(things, seated * np.maximum.accumulate(layers.front, 0)), table

    def _spread(self, picture: np.ndarray) -> np.ndarray:
        """Fill the plate with a picture that is far away."""
        (height, width), picture = self.size, _endless(picture)
        rows, columns = np.indices(self.size, np.float32)
        y = (rows / height - self.horizon + float(np.median(self._vantage.horizons))) * len(picture)
        y = np.abs(len(picture) - 1 - np.abs(len(picture) - 1 - np.abs(y)))
        x = (columns - self.turn * height) / width % 1 * picture.shape[1]
        return cv2.remap(picture, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)

    def _around_ground(self, picture: np.ndarray, tiling: Tiling) -> tuple[np.ndarray, np.ndarray]:
        """Put the scenery behind a picture of the ground, and the subject's feet into it."""
        far, (height, width), look = self.far, self.size, tiling.look
        top = self.horizon * height
        warp = np.array([(width / picture.shape[1], 0, 0), (0, (height - top) / len(picture), top)])
        ground = cv2.warpAffine(
            picture, warp, (width, height), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
        ).clip(0, 1)
        sky = (far.banks - far.land).clip(0) * (self._rows < self.horizon)
        low_sky = sky * np.exp(-np.abs(self._rows - self.horizon) / 0.2) + 1e-9
        air = np.average(far.picture, (0, 1), low_sky).astype(np.float32)
        haze = _HAZE * np.exp(-(self._rows - self.horizon).clip(0) / _AIR) + 0 * far.land
        ground = blend(blend(ground, ground * _BANKS, far.mirrored), air, haze * (1 - far.land))
        plate = self._with_earlier_sky(blend(ground, far.picture, far.banks), sky)
        if is_water(look):
            return self._in_water(plate, tiling)
        return self._on_land(plate, _AMONG_PLANTS if look.motion.is_upright else _ON_FLAT)

    def _below_sky(self, sky: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Put dark land below a picture of the sky. It has the sky's light, so lightning shows on it."""
        far, below = self.far, self._rows - self.horizon + 0 * self.far.land
        light = np.quantile(sky[::4, ::4], 0.6, (0, 1)).astype(np.float32)
        glow = (1.35 * light + 0.1).clip(0, 1)
        sky = blend(sky, glow, 0.55 * np.exp(below.clip(max=0) / 0.11))
        # At its rim, the land holds some of the day's sky with which it was sampled.
        hills = cv2.erode(far.land, np.ones((3, 1))) * far.land
        land = blend(self.floor(), far.picture, far.banks)
        land = lerp(grey(land)[..., None], land, 0.55) * (1.4 * light + 0.14)
        land = blend(land, 0.6 * glow, 0.3 * np.exp(-np.abs(below) / _AIR))
        plate = blend(sky, land, np.maximum(hills, smoothstep(below, -0.004, 0)))
        return self._on_land(plate, 0.4 * _AMONG_PLANTS)

    def _on_land(self, plate: np.ndarray, depth: float) -> tuple[np.ndarray, np.ndarray]:
        """Return a plate with shadows, and what its blades hide of the subject. Round tufts would cut holes into a shoe."""
        blades = cv2.blur(_relief(plate), (1, round(0.04 * len(plate)) | 1))
        blades = np.tanh(blades / (blades[round(self.horizon * len(plate)) :].std() + 1e-3))
        return self.with_shadows(plate, 0.6 * depth), self._sunk(depth * (0.75 + 0.3 * blades))

    def _in_water(self, plate: np.ndarray, tiling: Tiling) -> tuple[np.ndarray, np.ndarray]:
        """Return a plate with the subject's image and its foam, and what the water hides of it."""
        rough, waves = float(smoothstep(tiling.level, *CALM)), _relief(plate)
        depth = float(lerp(*_WADING, rough)) if floods(tiling.look) else _ON_FLAT
        sunk = self._sunk(depth * (1 + 0.3 * cv2.blur(waves, (9, 9))))
        if not self._standers:
            return plate, sunk
        image, alpha = mirror_images(self._standers, self._small, depth, cv2.blur(waves, (15, 1)))
        alpha = alpha * (1 - self.far.banks) * smoothstep(waves, 1.1, 0.2)
        plate = blend(plate, 0.6 * image + 0.2 * plate, float(lerp(*_GLOSS, rough)) * alpha)
        plate = self.with_shadows(plate, depth, 0.35)
        if not floods(tiling.look):
            return plate, sunk
        front = shrink(self.at.scene.layers.front, sunk.shape[::-1])
        size = round(len(plate) * min(1, 1.6 * self.stance.height))
        plate, wet = add_foam(plate, 1 - front * (1 - sunk), front, size, rough)
        return plate, wet * sunk

    def _sunk(self, depth: np.ndarray) -> np.ndarray:
        """Return how much of the figures at each pixel lies within some share of their height above the ground."""
        whole = dry_alpha(self._standers, np.full_like(depth, -9))
        return (1 - (dry_alpha(self._standers, depth) + 1e-4) / (whole + 1e-4)).clip(0, 1)

    def _in_motion(self, plate: np.ndarray) -> np.ndarray:
        kernel = self.at.motion_blur if self.size == self.at.scene.size else None
        return plate if kernel is None else cv2.filter2D(plate, -1, kernel)

    def _with_earlier_sky(self, plate: np.ndarray, sky: np.ndarray) -> np.ndarray:
        """Keep the sky that another sound has put behind the subject."""
        frame = self.at.frame
        if frame.source is frame.seen.picture:
            return plate
        change = cv2.absdiff(*map(self.at.stage.inside, (frame.source, frame.seen.picture)))
        change = shrink(change, sky.shape[::-1]).max(2).astype(np.float32)
        is_replaced = float(smoothstep(np.average(change, weights=sky + 1e-6), *_REPLACED))
        return blend(plate, self._small, is_replaced * sky)


def _relief(picture: np.ndarray) -> np.ndarray:
    """Return how far each pixel is lighter than its surroundings, from -1 to 1."""
    light = grey(picture)
    relief = blur(light, 0.002 * len(light)) - blur(light, 0.03 * len(light))
    return np.tanh(relief / (relief[len(light) // 2 :].std() + 1e-3))


def _ledge_alpha(scene: Scene, subject: np.ndarray, row: float) -> np.ndarray:
    """Return what hides the lower end of a subject: a strip along the frame's bottom, and all that is below its body."""
    if row >= 1:
        return np.zeros_like(subject)
    body = scene.coarse(subject)
    rows = np.linspace(0, 1, len(body), dtype=np.float32)[:, None] - row
    below = np.maximum.accumulate(body * (rows > -_LEDGE_REACH)) * (1 - body)
    below = cv2.dilate(below, np.ones((3, 1)))
    return scene.enlarged(blur(np.maximum(below, smoothstep(rows, -0.1, 0)), 1))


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


def _through_lens(plate: np.ndarray) -> np.ndarray:
    """Blur with a disc in linear light, so that highlights become bokeh."""
    radius, light = _DEFOCUS * max(plate.shape), plate.clip(0, 1) ** 2
    steps = np.arange(-int(radius) - 1, int(radius) + 2, dtype=np.float32)
    disc = (radius + 0.5 - np.hypot(steps, steps[:, None])).clip(0, 1)
    peaks = (cv2.morphologyEx(grey(light), cv2.MORPH_TOPHAT, np.ones_like(disc)) - 0.15).clip(0)
    return np.sqrt(cv2.filter2D(scale(light, 1 + _BOKEH * peaks), -1, disc / disc.sum()).clip(0, 1))


def _light_of(picture: np.ndarray) -> np.ndarray:
    """Return the factor that gives a place some of the exposure and the white balance of the footage."""
    small = fit_within(picture, 64)
    light = grey(small)
    bright = float(np.average(light, weights=light**3 + 1e-6))
    white = np.average(small, (0, 1), light**3 + 1e-6) + 0.05
    return (np.clip(0.45 + 0.9 * bright, 0, 1) * (white / white.mean()) ** _SHARED).astype(
        np.float32
    )


def _new_light(old: np.ndarray, new: np.ndarray, limits: tuple[float, float, float]) -> np.ndarray:
    """Return the factor on the subject's colours, given the mean colour of its background before and after."""
    change = _TAKEN * np.log((new + 0.05) / (old + 0.05))
    least, most, hue = limits
    cast = hue * np.tanh(0.5 * (change - change.mean()) / hue)
    return (np.exp(change.mean()).clip(least, most) * np.exp(cast)).astype(np.float32)


def _enlarged(small: np.ndarray, scene: Scene) -> np.ndarray:
    return cv2.resize(small, scene.size[::-1], interpolation=cv2.INTER_CUBIC)
