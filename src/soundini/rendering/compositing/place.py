"""Put the subject of a frame in front of a *place*: a replacement background that shows a sampled effect, such as a sea.

Behind a close-up, a place is out of focus. A *world* is a place that is in focus, with the subject standing on its ground. The
*plate* is the image of a place without the subject. :mod:`.plates` and :mod:`.blaze` build plates, then call :meth:`Place.show`.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import (
    LUMA,
    add_scaled,
    blend,
    blur,
    box_above,
    grey,
    lerp,
    scale,
    screen,
    smoothstep,
)
from soundini.base.resize import shrink, size_within
from soundini.kit.scene import Scene
from soundini.rendering.compositing.floor import Floor
from soundini.rendering.compositing.layers import CuedFrame, blur_widely
from soundini.rendering.compositing.scenery import Scenery
from soundini.rendering.compositing.standing import StandingFigure, carried, shadows_of
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.placement.staging import Staging
from soundini.rendering.placement.vantage import Stance, Vantage
from soundini.scene.ground import GROUND
from soundini.scene.subject import (
    foreground_colours,
    refine_edge,
    subject_alpha,
    things_alpha,
    without_holes,
)
from soundini.sound.track.dynamics import FULL_FROM

_DEFOCUSED_SIDE = 480  # longer side of the plate behind a close-up, in pixels
_WORLD_SIDE = 960
_WHOLE_FROM = 0.2  # below this amount, a world dissolves into the footage
_DEFOCUS_RADIUS = 0.0072  # radius of the defocus disc, relative to the frame's longer side
_BOKEH_GAIN = 5.0  # restores the brightness of clipped highlights
_FACE_LIMITS = (0.78, 1.12, 0.045)
"""Minimum and maximum gain on a close-up's brightness, and its maximum colour cast. Beyond these, a face turns grey."""
_BODY_LIMITS = (0.55, 1.15, 0.22)  # the same for the subject of a world
_RELIGHT_EXPONENT = 0.3  # the subject's gain is the background's change of light to this power
_HIGHLIGHT_EXPONENT = 1.5  # highlights are multiplied again by the gain to this power
_SATURATION_EXPONENT = 1.2  # saturation is multiplied by the gain to this power
_TABLE_EXPONENT = 2.5  # exponent on the gain for a table, which may get darker than a face
_DAYLIGHT = 0.45  # mean brightness of a world by day
_SUBJECT_MARGIN = 0.07  # background used to clean the subject's edge, in longer frame sides
_LEDGE_REACH = 0.18
"""A body that ends within this many frame heights above a ledge is assumed to be occluded. A higher end is a chin or a hand."""
_WAVE_SHIFT = 0.12  # shift of a reflection by waves, relative to its distance from the waterline
_LIGHT_WRAP = 0.3  # share of the plate's light that wraps around the subject's outline
_OWN_LIGHT_BY_FIRE = 0.8  # fraction of its original light that a subject keeps near flames
_FIRELIGHT_ALL_OVER = 0.8
_FIRELIGHT_ON_EDGES = 0.9


@dataclass(frozen=True, eq=False)
class Place:
    """One frame of a place. Rows and lengths are in frame heights.

    Args:
        scenery: the sky and the far land of the whole shot.
        floor: the ground's texture, used unless the sampled effect is itself the ground.
    """

    at: CuedFrame
    staging: Staging
    scenery: Scenery
    floor: Floor

    @cached_property
    def size(self) -> tuple[int, int]:
        """Height and width of the plate."""
        side = _WORLD_SIDE if self.staging.is_world else _DEFOCUSED_SIDE
        return size_within(self.at.scene.size, side)

    @property
    def stance(self) -> Stance:
        return self.at.placement.stance

    @property
    def horizon(self) -> float:
        return float(self.vantage.horizons[self.at.number_in_shot])

    @property
    def turn(self) -> float:
        """How far the camera's pan has moved the far land to the right."""
        return float(self.vantage.turns[self.at.number_in_shot])

    @cached_property
    def far(self) -> Scenery:
        """The scenery in the pixels of the plate."""
        return self.scenery.in_view(self.vantage, self.at.number_in_shot, self.size)

    def to_plate_size(self, field: np.ndarray) -> np.ndarray:
        return cv2.resize(field, self.size[::-1], interpolation=cv2.INTER_CUBIC)

    def travel_at(self, row: float) -> float:
        """Return how far camera motion has shifted the ground at ``row`` to the right."""
        across = self.vantage.plane(self.at.number_in_shot)[0]
        return -float(across @ (0, row, 1) / across[0])

    def plants(self) -> np.ndarray:
        """Render the floor as unlit plants, at the size of the plate."""
        return self._padded_to_top(self.floor.as_plants(*self._ground_plane))

    def bare_ground(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the fields of :meth:`Floor.as_bare_ground` at the size of the plate."""
        light, heights = self.floor.as_bare_ground(*self._ground_plane)
        return self._padded_to_top(light), self._padded_to_top(heights)

    def mirrored(self, image: np.ndarray, row: float, waves: np.ndarray) -> np.ndarray:
        """Return the reflection of an image in a level ground that begins at ``row``. ``waves`` are from -1 to 1."""
        rows, columns = np.indices(self.size, np.float32)
        below = np.abs(rows - np.float32(row * len(rows)))
        above = np.float32(row * len(rows)) - below * (1 + _WAVE_SHIFT * waves)
        return cv2.remap(image, columns, above, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)

    def with_shadows(self, plate: np.ndarray, depth: float, amount: float = 1) -> np.ndarray:
        """Darken a plate by the shadows of the figures, which have sunk by ``depth`` of their heights."""
        shade = shadows_of(self.standing, depth, self.size) * (1 - self.far.banks)
        return scale(plate, 1 - amount * shade)

    def show(
        self,
        plate: np.ndarray,
        cover: float = 1,
        sunk: np.ndarray | None = None,
        foreground: np.ndarray | None = None,
    ) -> Frame:
        """Return the frame with the subject in front of a plate, and in the plate's light.

        Args:
            cover: the transition from the old background (0) to the place (1). In between, the old background is blurred.
                A world is never blurred, and dissolves into the footage as it comes and goes.
            sunk: the alpha of the subject's parts that the plate's ground hides.
            foreground: premultiplied RGBA of flames in front of the subject.
        """
        at, scene, (alpha, table) = self.at, self.at.scene, self._kept_alphas()
        background = shrink((1 - alpha) * (1 - table), plate.shape[1::-1]) ** 4 + 1e-6
        plate = self._with_motion_blur(plate) if self.staging.is_world else _defocused(plate)
        if cover < 1:
            sigma = 4 * _DEFOCUS_RADIUS * max(self.size)
            hazy = blur_widely(scale(self.small, background), sigma)
            hazy = scale(hazy, 1 / blur_widely(background, sigma))
            plate = lerp(hazy, plate, float(smoothstep(cover, 0.2, 1)))
        gain, image = self._subject_gain(plate, background), _enlarged(plate, scene)
        if table.any():
            table_gain = np.diag(np.minimum(gain, gain**_TABLE_EXPONENT))
            image = blend(image, cv2.transform(scene.picture, table_gain), table)
        dry = alpha if sunk is None else alpha * (1 - shrink(sunk, alpha.shape[::-1]))
        if box := box_above(alpha, 0, round(_SUBJECT_MARGIN * max(scene.size))):
            subject = self._relit_subject(box, alpha, gain, plate, foreground)
            image[box] = blend(image[box], subject, dry[box])
        footage_alpha = 1 - (1 - dry) * (1 - table)
        if foreground is not None:
            *colours, opacity = cv2.split(_enlarged(foreground, scene).clip(0, 1))
            image = add_scaled(cv2.merge(colours), image, 1 - opacity)
            footage_alpha *= 1 - opacity
        whole = at.arrived * min(1, at.held / FULL_FROM) * min(1, at.amount / _WHOLE_FROM)
        if (shown := whole if self.staging.is_world else min(1, 4 * cover)) < 1:
            image = lerp(scene.picture, image, shown)
        return at.with_scene(image, None, shown * (1 - footage_alpha))

    def _subject_gain(self, plate: np.ndarray, background: np.ndarray) -> np.ndarray:
        """Return the gain on the subject's colours, by the mean colours of the plate and of the filmed ``background``."""
        old = np.average(self.small[::4, ::4], (0, 1), background[::4, ::4])
        if self.staging.is_world:  # a white wall gives a subject no more light than daylight does
            old *= min(1, _DAYLIGHT / (old.mean() + 1e-6))
        change = _RELIGHT_EXPONENT * np.log((np.array(cv2.mean(plate))[:3] + 0.05) / (old + 0.05))
        low, high, hue = _BODY_LIMITS if self.staging.is_world else _FACE_LIMITS
        cast = hue * np.tanh(0.5 * (change - change.mean()) / hue)
        return (np.exp(change.mean()).clip(low, high) * np.exp(cast)).astype(np.float32)

    def _relit_subject(
        self,
        box: tuple[slice, slice],
        alpha: np.ndarray,
        gain: np.ndarray,
        plate: np.ndarray,
        foreground: np.ndarray | None,
    ) -> np.ndarray:
        """Return the subject's colours within a box of the scene, in the light of the plate and of any flames."""
        scene, is_world = self.at.scene, self.staging.is_world
        subject = foreground_colours(scene.picture[box], alpha[box])
        subject = cv2.transform(subject, np.diag(gain)).clip(0, 1)
        if is_world:
            subject = _without_sunlight(subject, gain)
        around = shrink(1 - alpha, plate.shape[1::-1])
        size = min(1, self.stance.height) if is_world else 1
        if foreground is not None:
            flames = plate + cv2.cvtColor(foreground, cv2.COLOR_RGBA2RGB)
            glow, rim = (_enlarged(x, scene)[box] for x in _firelight(flames, around, size))
            rim = _FIRELIGHT_ON_EDGES * rim * (0.45 + subject)
            subject *= _OWN_LIGHT_BY_FIRE + _FIRELIGHT_ALL_OVER * glow.clip(0, 1) * (1 - subject)
            screen(subject, rim)
        wrap = _LIGHT_WRAP * blur(around, 0.006 * max(self.size) * size)
        light = scale(blur_widely(plate, 0.02 * max(self.size)), wrap)
        screen(subject, _enlarged(light, scene)[box])
        return subject

    @property
    def vantage(self) -> Vantage:
        return self.at.placement.vantage(self.staging)

    @cached_property
    def small(self) -> np.ndarray:
        """The filmed frame at the size of the plate."""
        return shrink(self.at.scene.picture, (self.size[1], self.size[0]))

    @cached_property
    def rows(self) -> np.ndarray:
        """The rows of the plate, ``[h, 1]``."""
        return (np.arange(self.size[0], dtype=np.float32)[:, None] + 0.5) / self.size[0]

    @cached_property
    def standing(self) -> list[StandingFigure]:
        """The figures that stand on the ground of a world."""
        figures = (self.at.scene.layers.figures if self.staging.is_world else ()) or ()
        return [*filter(None, (StandingFigure.of(carried(x, figures), self.size) for x in figures))]

    @property
    def _ground_plane(self) -> tuple[np.ndarray, tuple[int, int]]:
        """The homography from the plate's pixels below the horizon to the ground, and their height and width."""
        height, width = self.size
        top = max(0, int(self.horizon * height) - 2)
        crop = (self.vantage.aspect / width, 0, 0), (0, 1 / height, top / height), (0, 0, 1)
        return self.vantage.plane(self.at.number_in_shot) @ crop, (height - top, width)

    def _padded_to_top(self, ground: np.ndarray) -> np.ndarray:
        return cv2.copyMakeBorder(ground, self.size[0] - len(ground), 0, 0, 0, cv2.BORDER_REPLICATE)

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
        seated = shrink(without_holes(cv2.max(layers.front, table)), table.shape[::-1])
        seated = seated * (1 - table)
        seated *= smoothstep(layers.of("building", "plants", "sky"), 0.6, 0.3)
        return cv2.max(things, seated * np.maximum.accumulate(layers.front, 0)), table

    def _with_motion_blur(self, plate: np.ndarray) -> np.ndarray:
        if (kernel := self.at.motion_blur) is None:
            return plate
        side = round(len(kernel) * len(plate) / self.at.scene.size[0]) | 1
        kernel = shrink(kernel, (side, side))
        return cv2.filter2D(plate, -1, kernel / kernel.sum())


def _ledge_alpha(scene: Scene, subject: np.ndarray, row: float) -> np.ndarray:
    """Return the alpha of what occludes the subject's lower end: a strip at the frame's bottom, and the area below the body."""
    if row >= 1:
        return np.zeros_like(subject)
    body = scene.coarse(subject)
    rows = np.linspace(0, 1, len(body), dtype=np.float32)[:, None] - row
    below = np.maximum.accumulate(body * (rows > -_LEDGE_REACH)) * (1 - body)
    below = cv2.dilate(below, np.ones((3, 1)))
    return scene.enlarged(blur(np.maximum(below, smoothstep(rows, -0.1, 0)), 1))


def _defocused(plate: np.ndarray) -> np.ndarray:
    """Blur with a disc in linear light, so that highlights become bokeh."""
    radius, light = _DEFOCUS_RADIUS * max(plate.shape), plate.clip(0, 1) ** 2
    steps = np.arange(-int(radius) - 1, int(radius) + 2, dtype=np.float32)
    disc = (radius + 0.5 - np.hypot(steps, steps[:, None])).clip(0, 1)
    peaks = (cv2.morphologyEx(grey(light), cv2.MORPH_TOPHAT, np.ones_like(disc)) - 0.15).clip(0)
    light = scale(light, 1 + _BOKEH_GAIN * peaks)
    return np.sqrt(cv2.filter2D(light, -1, disc / disc.sum()).clip(0, 1))


def _without_sunlight(subject: np.ndarray, gain: np.ndarray) -> np.ndarray:
    """Dim the highlights and the saturation of a darkened subject. Its shadows are left alone, or it would turn black."""
    dim = np.minimum(gain, 1)
    dimmed = cv2.transform(subject, np.diag(dim**_HIGHLIGHT_EXPONENT))
    saturation = float(dim.max()) ** _SATURATION_EXPONENT
    return cv2.transform(blend(subject, dimmed, grey(subject)), lerp(LUMA, np.eye(3), saturation))


def _firelight(flames: np.ndarray, around: np.ndarray, size: float) -> list[np.ndarray]:
    """Return the flames' overall light on a subject at low resolution, and their rim light.

    Args:
        around: 1 minus the subject's alpha. ``size`` is the subject's height in frame heights.
    """
    unit = size * len(flames)
    edges = 2 * blur(around, 0.012 * unit) + blur_widely(around, 0.05 * unit)
    near = blur_widely(scale(flames, around), 0.05 * unit)
    return [blur(shrink(flames, (24, 16)), 2.5), scale(near, edges)]


def _enlarged(small: np.ndarray, scene: Scene) -> np.ndarray:
    return cv2.resize(small, scene.size[::-1], interpolation=cv2.INTER_CUBIC)
