""":class:`Scene`, the input of an effect for one frame: the image, its segmentation, the region, the amount, the time and a seed.

A *field* is an array with one value a pixel that covers the frame, at any resolution. A *coarse* field has an eighth of the
frame's size. *Parts* are the segmentation's classes, such as sky and ground; *figures* are people, animals and vehicles. A
*unit* is a pixel of a frame that is 540 pixels high.
"""

import math
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import pairwise
from typing import Any, Protocol

import cv2
import numpy as np

from soundini.base.pixels import box_above, distance_inside, grey, read_lattice, smoothstep
from soundini.base.resize import Pyramid, shrink
from soundini.base.seeds import Draws
from soundini.kit.layout import Shot, ShotLayout, View
from soundini.kit.music import Music
from soundini.kit.thing import Thing
from soundini.scene.framing import Framing
from soundini.scene.layers import IN_FRONT_RAMP, Layers, bystanders, guided
from soundini.scene.parts import PARTS

COARSE_STEP = 8  # downscale factor of a coarse field
LATTICE_NODES = 128  # along each side of a noise lattice, after which the noise repeats
OCTAVES = ((1.0, 1.0), (2.0, 0.5), (4.0, 0.25))  # frequency and weight
REGION_THRESHOLD = 0.05  # minimum matte value of a pixel in the region
SOFT_FADE = 0.3  # width of the soft matte's fade, relative to the largest distance to the rim
CERTAIN_SHARE = 0.8  # probability threshold above which a part is treated as certain
MIN_PART_FRACTION = 0.03  # smaller parts and cuts, relative to the region's area, are ignored
SPECK_SIDE = 0.08  # smaller holes in a region are ignored; relative to the frame's shorter side
RIM_CELLS = 6  # lattice cells of the rim's noise along the frame's longer side
DEPTH_MARGIN = 0.04  # frame heights by which a figure must stand behind an effect to be hidden
DAYLIGHT_MEAN = 0.42  # mean pixel value of a frame in normal daylight


class Declared(Protocol):
    """The members of :class:`~soundini.kit.Effect` that a scene uses."""

    @property
    def name(self) -> str: ...

    @property
    def needs(self) -> frozenset[str]: ...

    def sites_in(self, shot: Shot) -> list[Any]: ...


@lru_cache(maxsize=256)
def lattice(seed: int, name: str, number: int) -> np.ndarray:
    """Return the random node values of a noise field, in [0, 1]: read-only ``[LATTICE_NODES, LATTICE_NODES]``."""
    values = Draws(seed, name, number).rng.random((LATTICE_NODES, LATTICE_NODES), np.float32)
    values.setflags(write=False)
    return values


@dataclass(frozen=True)
class Moment:
    """The time at which an effect is drawn, and how far it has moved by then.

    Args:
        time: seconds of the video.
        moved: how far the effect has moved (right, down), pixels.
        heading: direction in which it moves (right, down), of any length. None picks one at random.
        strike: number of the last onset, for the random choices of its bolt or burst.
        age: seconds since that onset, 0 or more.
        camera: how far the scene has moved in the frame since the first frame (right, down), pixels.
        camera_since_onset: how far the scene has moved since that onset.
        decay: how loud the sound is, as a fraction of its loudest since that onset.
        music: the beat and the mood, for effects that need ``music``.
        earlier: copies of this moment for up to seven onsets before the last one, oldest first. Each has its own ``strike``,
            ``age``, ``camera_since_onset`` and ``amounts``.
        amounts: only in ``earlier``: the peak amount after that onset, and the last amount before the next onset.
    """

    time: float = 0.0
    moved: tuple[float, float] = (0.0, 0.0)
    heading: tuple[float, float] | None = None
    strike: int = 0
    age: float = 0.0
    camera: tuple[float, float] = (0.0, 0.0)
    camera_since_onset: tuple[float, float] = (0.0, 0.0)
    decay: float = 1.0
    music: Music = field(default_factory=Music)
    earlier: tuple[Moment, ...] = ()
    amounts: tuple[float, float] | None = None


@dataclass(frozen=True)
class Scene[SettingsT]:
    """A frame that an effect is drawn into.

    All random choices follow from the seed and the name of what is drawn. So a scene at two moments shows the same effect.

    Args:
        picture: the whole frame, ``[H, W, 3]`` in [0, 1]. It must not be changed.
        layers: its segmentation. ``layers.of("sky")`` is a field in [0, 1]; see :data:`soundini.scene.parts.PARTS`.
        matte: the region that the effect is meant for, ``[H, W]`` in [0, 1]. It is 1 everywhere if none was chosen.
        amount: how much of the effect, above 0 and up to 1. Half the amount changes the frame about half as much.
        shot_layout: the layout of the whole shot. If None, :attr:`layout` is estimated from this frame alone.
        settings: an instance of the effect's settings. None is replaced by the defaults when the effect is drawn.
        variety: how far random sizes and numbers may stray from the middle of their ranges, from 0 to 1.
        effect: the effect that is being drawn.
        thing: the object that the user has chosen, if any. The segmentation labels it as an animal.
        occluders: the :attr:`bystanders`, decided once for the whole shot. If None, they are decided from this frame alone.
    """

    picture: np.ndarray
    layers: Layers
    matte: np.ndarray
    amount: float
    seed: int
    moment: Moment = Moment()
    shot_layout: ShotLayout | None = None
    settings: SettingsT = None  # pyright: ignore[reportAssignmentType]
    variety: float = 0.4
    effect: Declared | None = None
    thing: Thing | None = None
    occluders: tuple[str, ...] | None = None
    _behind: dict[float, np.ndarray] = field(default_factory=dict, init=False, repr=False)
    _coarse_parts: dict[str, np.ndarray] = field(default_factory=dict, init=False, repr=False)

    @property
    def layout(self) -> ShotLayout:
        """The properties of the whole shot: its horizon, and how much sky, ground and water it shows."""
        return self.shot_layout or self._single_frame_shot.layout

    @property
    def has_layout(self) -> bool:
        """Whether the effect declares that it needs :attr:`layout`."""
        return self.effect is not None and "layout" in self.effect.needs

    @cached_property
    def sites(self) -> Any:
        """The value that the effect's ``place`` function returned for this frame."""
        assert self.effect is not None
        if self.shot_layout and self.effect.name in self.shot_layout.sites:
            return self.shot_layout.sites[self.effect.name]
        return self.effect.sites_in(self._single_frame_shot)[0]

    @cached_property
    def _single_frame_shot(self) -> Shot:
        right, down = self.moment.camera
        camera = right / self.size[0], down / self.size[0]
        return Shot([View(self.filmed, self.layers.shares, camera)])

    @property
    def filmed(self) -> np.ndarray:
        """The :attr:`picture` before any effect was drawn into it. Use it to measure the scene."""
        return self.layers.picture

    @property
    def size(self) -> tuple[int, int]:
        """Height and width."""
        return self.matte.shape[0], self.matte.shape[1]

    @property
    def unit(self) -> float:
        """Pixels per unit: 1 in a frame that is 540 pixels high. Sizes of drops, flakes and bolts are given in units."""
        return self.size[0] / 540

    @cached_property
    def brightness(self) -> float:
        """How bright the frame is: 1 for a usual day, less for dusk and rooms."""
        return float(np.clip(self.picture[::8, ::8].mean() / DAYLIGHT_MEAN, 0.12, 1.2))

    @cached_property
    def base_light(self) -> np.ndarray:
        """The luminance without its fine structure, by a guided filter. Edges of shadows and things stay sharp."""
        small = self.shrunk(self.grid_size())
        return guided(grey(small), small, grey(self.picture), side=7, flat=0.004)

    @cached_property
    def is_masked(self) -> bool:
        """Whether the matte is below 1 anywhere."""
        return bool(self.matte.min() < 1)

    @cached_property
    def has_region(self) -> bool:
        """Whether the effect is meant for a part of the frame only."""
        return self.is_masked and bool(self.matte.min() <= 0.5)

    @cached_property
    def soft_matte(self) -> np.ndarray:
        """The matte with a wide feather, for effects without an edge of their own, such as haze and light: ``[H, W]``."""
        if not self.is_masked:
            return self.matte
        if (region := extend_to_outlines(self.matte > REGION_THRESHOLD, self.layers)).all():
            return self.matte
        distance = distance_inside(region)
        return self.matte * smoothstep(distance, 0, SOFT_FADE * max(float(distance.max()), 1))

    @cached_property
    def box(self) -> tuple[slice, slice]:
        """The region's bounding box, as slices of rows and columns."""
        return box_above(self.matte, REGION_THRESHOLD) or np.s_[0 : self.size[0], 0 : self.size[1]]

    @property
    def box_size(self) -> tuple[int, int]:
        """Height and width of :attr:`box`."""
        rows, columns = self.box
        return rows.stop - rows.start, columns.stop - columns.start

    @property
    def centre(self) -> np.ndarray:
        """Row and column of the region's centre of mass. Unlike :attr:`box`, it does not jump when a speck joins the region."""
        matte = self.coarse(self.matte)
        total = max(float(matte.sum()), 1e-3)
        return np.array([float((matte * place).sum()) / total for place in self.coarse_grid])

    def coarse(self, values: np.ndarray) -> np.ndarray:
        """Resize a field to an eighth of the frame's size, which is enough for smooth things such as light and smoke."""
        height, width = self.size
        size = max(2, width // COARSE_STEP), max(2, height // COARSE_STEP)
        if values is self.matte and not self.is_masked:
            return np.ones(size[::-1], np.float32)
        return self.shrunk(size).copy() if values is self.picture else shrink(values, size)

    def shrunk(self, size: tuple[int, int]) -> np.ndarray:
        """Return the frame downscaled to a width and height. The result is cached, so do not change it."""
        return self._pyramid.shrunk(size)

    @cached_property
    def _pyramid(self) -> Pyramid:
        return self.layers.pyramid if self.picture is self.filmed else Pyramid(self.picture)

    def coverage(self, *names: str) -> float:
        """Return the fraction of the frame that the named parts cover together, such as ``"sky"`` or ``"person"``."""
        return sum(float(self.layers.coverage[PARTS.index(name)]) for name in names)

    def coarse_parts(self, *names: str) -> np.ndarray:
        """Return the summed probability of the named parts, as a coarse field."""
        for name in set(names) - self._coarse_parts.keys():
            share = self.layers.shares[PARTS.index(name)]
            self._coarse_parts[name] = self.coarse(np.asarray(share, np.float32))
        return np.asarray(sum(self._coarse_parts[name] for name in names))

    @property
    def ground(self) -> np.ndarray:
        """The alpha of ground and water, with edges fitted to the objects that stand on them: ``[H, W]``."""
        return self.layers.ground

    @cached_property
    def contact(self) -> np.ndarray:
        """The row on which each pixel stands, ``[H, w]``: the first :attr:`ground` row at or below it, or the frame's height."""
        return self.contact_with(self.ground)

    def contact_with(self, surface: np.ndarray) -> np.ndarray:
        """Return :attr:`contact` for the alpha of any level surface."""
        height, columns = self.size[0], np.s_[:, :: self.layers.step]
        row_numbers = np.arange(height, dtype=np.float32)[:, None]
        front = self.layers.front[columns].copy()
        # Along outlines and between legs, people cover part of a pixel, so compare the ground with the uncovered part.
        is_surface = (surface[columns] > 0.5 * (1 - front)) & (front < 0.5)
        rows = np.where(is_surface, row_numbers, np.float32(height))
        accumulate_rows(np.minimum, rows[::-1])
        return rows

    @cached_property
    def bystanders(self) -> tuple[str, ...]:
        """The kinds of figure that can occlude the effect, because they are not its target."""
        if self.has_region and self.occluders is not None:
            return self.occluders
        return bystanders(self.layers.shares, self.matte if self.has_region else None)

    def behind(self, row: float) -> np.ndarray:
        """Return the visibility matte of something that stands on a ground row. It is 0 where nearer :attr:`bystanders` are."""
        if row not in self._behind:
            self._behind[row] = 1 - self.layers.hiding(row, self.bystanders)
        return self._behind[row]

    def depth_of(self, row: float) -> float:
        """Return the row to pass to :meth:`behind` for a large effect on a row, so that it hides only figures clearly behind it.

        In a close-up, the position of feet does not indicate depth, so the effect hides nobody unless the user has placed it.
        """
        is_placed = self.has_region or bool(self.shot_layout and self.shot_layout.pointed)
        depth = min(row, self.size[0]) - DEPTH_MARGIN * self.size[0]
        return depth if is_placed and row < self.size[0] else max(1, depth * (1 - self.close_up))

    @property
    def subject(self) -> np.ndarray:
        """The chosen :attr:`thing`, or else all figures: ``[H, W]``."""
        return self.thing.matte if self.thing else self.layers.front

    @cached_property
    def subject_foot(self) -> float:
        """The row on which the largest figure of the :attr:`subject` stands, or the frame's height if there is none."""
        figures = self.layers.foreground
        labels = figures.labels[self.subject[:, :: self.layers.step] > 0.5]
        return float(figures.bottom[np.bincount(labels).argmax()] if len(labels) else self.size[0])

    @cached_property
    def at_thing(self) -> np.ndarray:
        """The visibility matte of an effect that comes from the :attr:`thing`, in front of it and of whoever holds it."""
        return self.behind(self.subject_foot - IN_FRONT_RAMP[0] * self.size[0])

    @cached_property
    def close_up(self) -> float:
        """1 if the shot is a portrait or shows no ground, 0 if it shows enough, or a value between."""
        return (self.shot_layout or Framing.of([self.layers.shares])).close_up

    @property
    def horizon(self) -> float:
        """Row where the ground begins. With :attr:`has_layout`, only the camera moves it."""
        if self.has_layout:
            return self.layout.horizon * self.size[0] + self.moment.camera[1]
        # Unlike the ground's first row, its area does not jump.
        return (1 - self.coverage("ground", "water")) * self.size[0]

    @cached_property
    def coarse_grid(self) -> tuple[np.ndarray, np.ndarray]:
        """The row and column in the frame of each pixel of a coarse field."""
        height, width = (max(2, side // COARSE_STEP) for side in self.size)
        rows, columns = np.mgrid[:height, :width].astype(np.float32) + np.float32(0.5)
        return rows * (self.size[0] / height), columns * (self.size[1] / width)

    def grid_size(self, spacing: float = 4) -> tuple[int, int]:
        """Return the width and height of :meth:`grid`."""
        step = max(1, spacing * self.unit)
        return max(2, round(self.size[1] / step)), max(2, round(self.size[0] / step))

    def grid(self, spacing: float) -> tuple[np.ndarray, np.ndarray]:
        """Return the rows and columns of a grid of points that are ``spacing`` units apart, but at least one pixel."""
        height, width = self.size
        columns, rows = self.grid_size(spacing)
        y, x = np.indices((rows, columns), np.float32)
        return (y + 0.5) * (height / rows) - 0.5, (x + 0.5) * (width / columns) - 0.5

    def enlarged(self, values: np.ndarray) -> np.ndarray:
        """Enlarge a field to the size of the frame."""
        return values if values.shape[:2] == self.size else cv2.resize(values, self.size[::-1])

    def draws(self, name: str, number: int = 0) -> Draws:
        """Return a random generator for one element of the effect. It depends only on the seed, the name and the number."""
        return Draws(self.seed, name, number, self.variety)

    def noise(
        self,
        name: str,
        cell: float | tuple[float, float],
        at: tuple[np.ndarray, np.ndarray] | None = None,
        *,
        speed: float = 0.0,
        period: float = 0.0,
        octaves: int = 3,
    ) -> np.ndarray:
        """Return smooth random values in about [0, 1]: value noise that stays with the scene when the camera moves.

        Args:
            name: seeds the field.
            cell: the size of the noise's features in pixels, as one number or as height and width.
            at: rows and columns at which to read it, by default :attr:`coarse_grid`.
            speed: how fast the field scrolls, relative to the effect's movement.
            period: seconds in which the field morphs into an independent one, or 0 for a static field.
            octaves: 1 to 3. Each has half the cell and half the weight of the one before.
        """
        rows, columns = at or self.coarse_grid
        moved = self.moment.moved
        camera = self.moment.camera
        high, wide = cell if isinstance(cell, tuple) else (cell, cell)
        y = (rows - (speed * moved[1] + camera[1])) / high
        x = (columns - (speed * moved[0] + camera[0])) / wide
        total = np.zeros(rows.shape, np.float32)
        bands = OCTAVES[:octaves]
        for number, (frequency, weight) in enumerate(bands):
            values = self._morphing_lattice(f"{name}{number}", period)
            total += weight * read_lattice(values, frequency * y, frequency * x)
        return total / sum(weight for _, weight in bands)

    def _morphing_lattice(self, name: str, period: float) -> np.ndarray:
        """Return a noise lattice that cross-fades to a new one in each period, at a constant variance."""
        if not period:
            return lattice(self.seed, name, 0)
        number, fraction = divmod(self.moment.time / period, 1)
        before, after = (lattice(self.seed, name, int(number) + later) for later in (0, 1))
        old, new = math.cos(fraction * math.pi / 2), math.sin(fraction * math.pi / 2)
        return cv2.addWeighted(before, old, after, new, 0.5 * (1 - old - new))


def pointed(scene: Scene) -> tuple[float, float, float] | None:
    """Return the tracked row and column in pixels of the point that the user chose, and the scene's relative scale there.

    Return None if the user has chosen no point, or has chosen a region or an object.
    """
    point = scene.shot_layout and scene.shot_layout.pointed
    if not point or scene.has_region or scene.thing:
        return None
    row, column, scale = point
    return row * scene.size[0], column * scene.size[0], scale


def accumulate_rows(operation: np.ufunc, values: np.ndarray) -> np.ndarray:
    """Accumulate a field from top to bottom in place, and return it. This is four times as fast as ``ufunc.accumulate``."""
    for above, row in pairwise(values):
        operation(above, row, out=row)
    return values


def extend_to_outlines(region: np.ndarray, layers: Layers) -> np.ndarray:
    """Extend a region, ``bool [H, W]``, so that it has an edge only where it cuts through a part.

    A mask of the sky should be filled right up to the skyline. A region whose edge mostly cuts through parts stays as it is.
    """
    shares = layers.shares[:, ::2, ::2].astype(np.float32)
    inside = cv2.resize(region.view(np.uint8), shares.shape[:0:-1]) > 0
    speck = np.ones((round(SPECK_SIDE * min(inside.shape)) | 1,) * 2, np.uint8)
    core = cv2.erode(inside.view(np.uint8), speck) > 0  # a feather reaches into other parts
    # Find the parts that the region is meant for, and what it leaves out of them.
    is_in_region = (shares[:, core] > CERTAIN_SHARE).sum(1) > MIN_PART_FRACTION * core.sum()
    cut = cv2.erode(((shares[is_in_region].sum(0) > 0.5) & ~inside).view(np.uint8), speck)
    cut = cv2.dilate(cut * (cut.sum() > MIN_PART_FRACTION * core.sum()), speck, iterations=2)
    rim = cv2.dilate(inside.view(np.uint8), np.ones((3, 3))) > inside
    if not is_in_region.any() or 2 * cut[rim].sum() >= rim.sum():
        return region
    return region | (cv2.resize(cut, region.shape[::-1]) == 0)


def fade_region(region: np.ndarray, seed: int, layers: Layers) -> np.ndarray:
    """Return the effect's opacity: 1 deep inside the region, falling to 0 towards its rim.

    The rim is uneven, like the ends of flames and clouds. There is no fade at the frame's border, nor along the outlines of
    the parts in ``layers``. Both fields are ``[H, W]`` in [0, 1].
    """
    draws = Draws(seed, "matte")
    fade_width = draws.between(0.03, 0.18) * max(region.shape)
    unevenness = draws.between(0, 0.9)
    inside = region > 0.5
    if inside.all():
        return np.ones_like(region)
    matte = np.clip(1.5 * region, 0, 1)
    if (inside := extend_to_outlines(inside, layers)).all():
        return matte
    distance = distance_inside(inside) * (1 + unevenness * _rim_noise(seed, *region.shape))
    return np.minimum(smoothstep(distance, 0, fade_width), matte)


@lru_cache(maxsize=2)
def _rim_noise(seed: int, height: int, width: int) -> np.ndarray:
    """Return noise around 0, the same for all frames: ``[H, W]``."""
    rows, columns = np.mgrid[:height, :width] * (RIM_CELLS / max(height, width))
    coarse = read_lattice(lattice(seed, "rim1", 0), rows, columns)
    fine = read_lattice(lattice(seed, "rim2", 0), 2 * rows, 2 * columns)
    return 0.7 * coarse + 0.3 * fine - 0.5
