"""Film a place out of focus behind the subject of a close-up."""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, grey, lerp, scale, screen, smoothstep
from soundini.base.resize import fit_within, shrink, size_within
from soundini.compositing.layers import CuedFrame
from soundini.compositing.sets import EmptySet
from soundini.compositing.stream import Frame
from soundini.compositing.surface import GLOOM, Tiling
from soundini.compositing.tiles import Projection
from soundini.kit.scene import Scene
from soundini.placement.staging import Staging
from soundini.scene.ground import GROUND
from soundini.scene.parts import LIVING
from soundini.scene.subject import own_colours, subject_alpha, things_alpha, without_holes

_SIDE = 480
"""Longer side in pixels at which a place is made."""
_DEFOCUS, _BOKEH = 0.0072, 5.0
"""Radius of the lens's disc in longer sides of the frame, and the light that a camera has cut off from highlights."""
_OVERLAP = 0.14
"""Share of a picture's width over which its ends are joined, so that a pan finds no edge."""
_TILT = 0.14
"""How far the horizon follows a camera that tilts, in frame heights."""
_SWATCH, _FAR = 0.8, 0.2
"""Side of the nearest swatch in shorter sides of the frame, and the scale of the ground at the horizon."""
_FACE = (0.78, 1.12)
"""Least and largest factor on the brightness of the subject. Beyond these, a face turns grey or white."""
_TAKEN, _CAST, _SHARED = 0.3, 0.045, 0.2
"""Exponent of the change of light that the subject takes, its largest colour cast, and that exponent the other way."""
_TABLE_LIGHT = 2.5
"""Exponent of the subject's loss of light in that of its table, which has no face to keep."""
_LEDGE_REACH = 0.18
"""Frame heights above a ledge from which the end of a body counts as hidden. Higher up, it is a chin or a hand."""
_REPLACED = (6, 18)
"""Mean change in grey levels between which another sound counts as having replaced the sky."""
_WRAP = 0.3
"""Share of the place's light that wraps around the outline."""


@dataclass(frozen=True, eq=False)
class Place:
    at: CuedFrame
    staging: Staging
    tiling: Tiling

    def render(self) -> Frame:
        """Return the frame with the place in it. While that comes or goes, the old background loses its focus first."""
        scene, cover = self.at.scene, self.tiling.cover
        alpha, table = self._kept_alphas()
        height, width = size_within(scene.size, _SIDE)
        size = width, height
        small = shrink(scene.picture, size)
        behind = shrink((1 - alpha) * (1 - table), size) ** 4 + 1e-6
        old = np.average(small, (0, 1), behind).astype(np.float32)
        plate = _through_lens(self._plate(small))
        if cover < 1:
            sigma = 4 * _DEFOCUS * max(size)
            hazy = scale(blur(scale(small, behind), sigma), 1 / blur(behind, sigma))
            plate = lerp(hazy, plate, float(smoothstep(cover, 0.2, 1)))
        light = _new_light(old, plate.mean((0, 1)))
        subject = (own_colours(scene.picture, alpha) * light).clip(0, 1)
        rim = _WRAP * blur(shrink(1 - alpha, size), 0.006 * max(size))
        screen(subject, _enlarged(scale(blur(plate, 0.02 * max(size)), rim), scene))
        lit = scene.picture * np.minimum(light, light**_TABLE_LIGHT)
        picture = blend(_enlarged(plate, scene), lit, table)
        picture = blend(picture, subject, alpha)
        return self.at.with_scene(lerp(scene.picture, picture, min(1, 4 * cover)), None)

    def _kept_alphas(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the alpha of the subject, and that of the table or ledge in front of it. The far end of a table fades out."""
        scene, layers = self.at.scene, self.at.scene.layers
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

    def _plate(self, small: np.ndarray) -> np.ndarray:
        """Return the place as the camera sees it, in the light of the footage, but still sharp."""
        at, staging, tiling = self.at, self.staging, self.tiling
        assert isinstance(tiling.tile, Projection)
        height, width = small.shape[:2]
        right, down = _shift(at)
        rows, columns = np.indices((height, width), np.float32)
        rows, columns = rows - down * height, columns - right * height
        top = staging.horizon * height * (staging.part == "ground")
        picture = _endless(tiling.tile.sharp[..., :3])
        y = (rows - top) / (height - top) * len(picture)
        y = np.abs(len(picture) - 1 - np.abs(len(picture) - 1 - np.abs(y)))
        x = columns / width % 1 * picture.shape[1]
        plate = cv2.remap(picture, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP)
        side = min(height, width)
        below, aside = (rows - staging.horizon * height) / side, (columns - width / 2) / side
        around = EmptySet(below, aside, at.seed, at.seconds)
        if staging.part == "ground":
            plate, land = around.around_ground(plate, tiling.look)
            plate = self._with_earlier_sky(plate, small, 1 - land)
        elif staging.part == "sky":
            plate = plate * np.float32(lerp(*GLOOM, tiling.level))
            plate = around.below_sky(plate) if staging.horizon < 1 else plate
        return plate * _light_of(small)

    def _with_earlier_sky(
        self, plate: np.ndarray, small: np.ndarray, sky: np.ndarray
    ) -> np.ndarray:
        """Keep the sky that another sound has put behind the subject."""
        frame = self.at.frame
        if frame.source is frame.seen.picture:
            return plate
        change = cv2.absdiff(*map(self.at.stage.inside, (frame.source, frame.seen.picture)))
        change = shrink(change, sky.shape[::-1]).max(2).astype(np.float32)
        is_replaced = float(smoothstep(np.average(change, weights=sky + 1e-6), *_REPLACED))
        return blend(plate, small, is_replaced * sky)


def _ledge_alpha(scene: Scene, subject: np.ndarray, row: float) -> np.ndarray:
    """Return what hides the lower end of a subject: a strip along the frame's bottom, and all that is below its body."""
    if row >= 1:
        return np.zeros_like(subject)
    body = scene.coarse(subject)
    rows = np.linspace(0, 1, len(body), dtype=np.float32)[:, None] - row
    below = np.maximum.accumulate(body * (rows > -_LEDGE_REACH)) * (1 - body)
    below = cv2.dilate(below, np.ones((3, 1)))
    return scene.enlarged(blur(np.maximum(below, smoothstep(rows, -0.1, 0)), 1))


def plane_of_place(staging: Staging, size: tuple[int, int]) -> np.ndarray:
    """Return the homography from the pixels of a frame to the swatches of a place, before the camera moves it."""
    height, width = size
    side = _SWATCH * min(size)
    slope = (1 - _FAR) / (height * (1 - staging.horizon)) if staging.part == "ground" else 0
    across, down = (1 / side, 0, -width / 2 / side), (0, 1 / side, -height / side)
    return np.array([across, down, (0, slope, 1 - slope * height)])


def free_column(at: CuedFrame) -> float:
    """Return where in the picture of a place a bolt keeps farthest from the subject, as a share of its width."""
    taken = at.scene.coarse_parts(*LIVING).mean(0)
    places = (np.arange(len(taken)) + 0.5) / len(taken)
    crowded = np.exp(-np.abs(np.subtract.outer(places, places)) / 0.08) @ taken / len(taken)
    place = places[(crowded + 0.02 * smoothstep(np.abs(places - 0.5), 0.3, 0.5)).argmin()]
    height, width = at.scene.size
    place = float(place - _shift(at)[0] * height / width) % 1
    # The beginning of the picture fades in over its end.
    return place * (1 - _OVERLAP) + (1 - _OVERLAP) * (place < _OVERLAP / 2)


def _shift(at: CuedFrame) -> tuple[float, float]:
    """Return how far the camera has moved a place (right, down), in frame heights."""
    right, down = at.cue.camera[0].tolist()
    return right, _TILT * float(np.tanh(down / _TILT))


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


def _new_light(old: np.ndarray, new: np.ndarray) -> np.ndarray:
    """Return the factor on the subject's colours, given the mean colour of its background before and after."""
    change = _TAKEN * np.log((new + 0.05) / (old + 0.05))
    cast = _CAST * np.tanh(0.5 * (change - change.mean()) / _CAST)
    return (np.exp(change.mean()).clip(*_FACE) * np.exp(cast)).astype(np.float32)


def _enlarged(small: np.ndarray, scene: Scene) -> np.ndarray:
    return cv2.resize(small, scene.size[::-1], interpolation=cv2.INTER_CUBIC)
