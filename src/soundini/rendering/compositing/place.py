"""Film a place around the subject: out of focus behind a close-up, or as a world in which the subject stands."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blend, blur, grey, lerp, scale, screen, smoothstep
from soundini.base.resize import shrink, size_within
from soundini.kit.scene import Scene
from soundini.rendering.compositing.floor import Floor
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.scenery import Scenery
from soundini.rendering.compositing.standing import Stander, shade_of
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.placement.staging import Staging
from soundini.rendering.placement.vantage import Stance, Vantage
from soundini.scene.ground import GROUND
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
_FACE, _BODY = (0.78, 1.12, 0.045), (0.55, 1.15, 0.22)
"""Least and largest factor on the brightness of a close-up, and its largest colour cast. Beyond these, a face turns grey.

The subject of a world takes more of the light.
"""
_TAKEN = 0.3
"""Exponent of the change of light that the subject takes."""
_DAYLIGHT = 0.45
"""Mean brightness of a world by day."""
_HIGHLIGHTS, _FADING = 1.5, 1.2
"""Exponents of the subject's loss of light in the further loss of its highlights, and in that of its colour."""
_TABLE_LIGHT = 2.5
"""Exponent of the subject's loss of light in that of its table, which has no face to keep."""
_LEDGE_REACH = 0.18
"""Frame heights above a ledge from which the end of a body counts as hidden. Higher up, it is a chin or a hand."""
_ROUGHNESS = 0.12
"""Share of its distance by which a wave moves a mirror image."""
_WRAP = 0.3
"""Share of the place's light that wraps around the outline."""
_AGAINST_FIRE, _FIRELIT, _BACKLIT = 0.8, 0.8, 0.9
"""Share of its own light that a subject keeps before flames, and the strength of theirs on all of it and on its edges."""


@dataclass(frozen=True, eq=False)
class Place:
    """One frame of a place. Its *plate* is all that the camera would see without the subject.

    Args:
        floor: what the ground is made of, if the sampled picture is not the ground.
    """

    at: CuedFrame
    staging: Staging
    scenery: Scenery
    floor: Floor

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
        return float(self.vantage.horizons[self.frame])

    @property
    def turn(self) -> float:
        return float(self.vantage.turns[self.frame])

    @cached_property
    def far(self) -> Scenery:
        """The scenery in the pixels of the plate."""
        return self.scenery.seen(self.vantage, self.frame, self.size)

    def travel_at(self, row: float) -> float:
        """Return how far the camera has moved the ground on some row to the right, in picture heights."""
        across = self.vantage.plane(self.frame)[0]
        return -float(across @ (0, row, 1) / across[0])

    def plants(self) -> np.ndarray:
        """Return the floor as plants, in plain light."""
        return self._from_top(self.floor.upright(*self._ground))

    def bare_ground(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the floor as in :meth:`Floor.flat`."""
        light, heights = self.floor.flat(*self._ground)
        return self._from_top(light), self._from_top(heights)

    def mirrored(self, picture: np.ndarray, row: float, waves: np.ndarray) -> np.ndarray:
        """Return the image of a picture in a level ground that begins on some row, and whose waves are from -1 to 1."""
        rows, columns = np.indices(self.size, np.float32)
        below = np.abs(rows - np.float32(row * len(rows)))
        seen = np.float32(row * len(rows)) - below * (1 + _ROUGHNESS * waves)
        return cv2.remap(picture, columns, seen, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)

    def with_shadows(self, plate: np.ndarray, depth: float, amount: float = 1) -> np.ndarray:
        shade = shade_of(self.standers, depth, self.size) * (1 - self.far.banks)
        return scale(plate, 1 - amount * shade)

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
        scene, small, is_world = self.at.scene, self.small, self.staging.is_world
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
        subject = _out_of_the_sun(subject, light) if is_world else subject
        if before is not None:
            subject = _firelit(subject, alpha, plate + before[..., :3], self.stance.height)
        reach = 0.006 * max(size) * min(1, self.stance.height if is_world else 1)
        rim = _WRAP * blur(shrink(1 - alpha, size), reach)
        screen(subject, _enlarged(scale(blur(plate, 0.02 * max(size)), rim), scene))
        lit = scene.picture * np.minimum(light, light**_TABLE_LIGHT)
        picture = blend(_enlarged(plate, scene), lit, table)
        alpha = alpha if sunk is None else alpha * (1 - shrink(sunk, alpha.shape[::-1]))
        picture, clear = blend(picture, subject, alpha), 1 - (1 - alpha) * (1 - table)
        if before is not None:
            colours, opacity = np.dsplit(cover * _enlarged(before, scene).clip(0, 1), [3])
            picture = add_scaled(colours.copy(), picture, 1 - opacity[..., 0])
            clear *= 1 - opacity[..., 0]
        shown = min(1, 4 * cover)
        return self.at.with_scene(lerp(scene.picture, picture, shown), None, shown * (1 - clear))

    @property
    def vantage(self) -> Vantage:
        return self.at.placement.vantage(self.staging)

    @cached_property
    def small(self) -> np.ndarray:
        """The filmed picture at the size of the plate."""
        return shrink(self.at.scene.picture, (self.size[1], self.size[0]))

    @cached_property
    def rows(self) -> np.ndarray:
        """The rows of the plate in picture heights, ``[h, 1]``."""
        return (np.arange(self.size[0], dtype=np.float32)[:, None] + 0.5) / self.size[0]

    @cached_property
    def standers(self) -> list[Stander]:
        figures = self.at.scene.layers.figures if self.staging.is_world else ()
        return list(filter(None, (Stander.of(each, self.size) for each in figures or ())))

    @property
    def _ground(self) -> tuple[np.ndarray, tuple[int, int]]:
        """The homography to swatches from the rows below the horizon, and their size."""
        height, width = self.size
        top = max(0, int(self.horizon * height) - 2)
        crop = np.array(
            [(self.vantage.aspect / width, 0, 0), (0, 1 / height, top / height), (0, 0, 1)]
        )
        return self.vantage.plane(self.frame) @ crop, (height - top, width)

    def _from_top(self, ground: np.ndarray) -> np.ndarray:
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
        seated = shrink(without_holes(cv2.max(layers.front, table)), table.shape[::-1]) * (
            1 - table
        )
        seated *= smoothstep(layers.of("building", "plants", "sky"), 0.6, 0.3)
        return cv2.max(things, seated * np.maximum.accumulate(layers.front, 0)), table

    def _in_motion(self, plate: np.ndarray) -> np.ndarray:
        if (kernel := self.at.motion_blur) is None:
            return plate
        side = round(len(kernel) * len(plate) / self.at.scene.size[0]) | 1
        kernel = shrink(kernel, (side, side))
        return cv2.filter2D(plate, -1, kernel / kernel.sum())


def _ledge_alpha(scene: Scene, subject: np.ndarray, row: float) -> np.ndarray:
    """Return what hides the lower end of a subject: a strip along the frame's bottom, and all that is below its body."""
    if row >= 1:
        return np.zeros_like(subject)
    body = scene.coarse(subject)
    rows = np.linspace(0, 1, len(body), dtype=np.float32)[:, None] - row
    below = np.maximum.accumulate(body * (rows > -_LEDGE_REACH)) * (1 - body)
    below = cv2.dilate(below, np.ones((3, 1)))
    return scene.enlarged(blur(np.maximum(below, smoothstep(rows, -0.1, 0)), 1))


def _through_lens(plate: np.ndarray) -> np.ndarray:
    """Blur with a disc in linear light, so that highlights become bokeh."""
    radius, light = _DEFOCUS * max(plate.shape), plate.clip(0, 1) ** 2
    steps = np.arange(-int(radius) - 1, int(radius) + 2, dtype=np.float32)
    disc = (radius + 0.5 - np.hypot(steps, steps[:, None])).clip(0, 1)
    peaks = (cv2.morphologyEx(grey(light), cv2.MORPH_TOPHAT, np.ones_like(disc)) - 0.15).clip(0)
    return np.sqrt(cv2.filter2D(scale(light, 1 + _BOKEH * peaks), -1, disc / disc.sum()).clip(0, 1))


def _new_light(old: np.ndarray, new: np.ndarray, limits: tuple[float, float, float]) -> np.ndarray:
    """Return the factor on the subject's colours, given the mean colour of its background before and after."""
    change = _TAKEN * np.log((new + 0.05) / (old + 0.05))
    least, most, hue = limits
    cast = hue * np.tanh(0.5 * (change - change.mean()) / hue)
    return (np.exp(change.mean()).clip(least, most) * np.exp(cast)).astype(np.float32)


def _out_of_the_sun(subject: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Take the highlights and some colour from a subject that has lost light. Its shadows stay, or it would drown."""
    dim, bright = np.minimum(light, 1), grey(subject)
    subject = blend(subject, subject * dim**_HIGHLIGHTS, bright)
    return lerp(grey(subject)[..., None], subject, float(dim.max()) ** _FADING)


def _firelit(
    subject: np.ndarray, alpha: np.ndarray, flames: np.ndarray, height: float
) -> np.ndarray:
    """Light a subject of some height by the flames around it: all over, and most along the edges that face them."""
    size, unit = alpha.shape[::-1], min(1, height) * len(flames)
    around = 1 - shrink(alpha, (flames.shape[1], len(flames)))
    glow = cv2.resize(blur(shrink(flames, (24, 16)), 2.5), size, interpolation=cv2.INTER_CUBIC)
    near = blur(scale(flames, around), 0.05 * unit)
    edge = cv2.resize(scale(near, 2 * blur(around, 0.012 * unit) + blur(around, 0.05 * unit)), size)
    lit = subject * (_AGAINST_FIRE + _FIRELIT * glow.clip(0, 1) * (1 - subject))
    screen(lit, (_BACKLIT * edge * (0.45 + subject)).clip(0, 1))
    return lit


def _enlarged(small: np.ndarray, scene: Scene) -> np.ndarray:
    return cv2.resize(small, scene.size[::-1], interpolation=cv2.INTER_CUBIC)
