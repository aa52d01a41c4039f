"""Paint a stream of frames with materials: a thing by the shader, and a surface with tiles."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import cache, cached_property, reduce
from itertools import count, pairwise

import cv2
import numpy as np

from soundini.base.pixels import lerp
from soundini.base.threads import one_thread
from soundini.cues.layouts import SpotFinder
from soundini.cues.sheet import Cues
from soundini.drawing.stream import Frame, Stream
from soundini.hearing.table import Look
from soundini.materials.body import Body, Follower, outlines_thing
from soundini.materials.canvas import Tile, tiled
from soundini.materials.coat import coated, lit, ripple
from soundini.materials.course import MaterialCourse
from soundini.materials.looks import SKY
from soundini.materials.plane import FLOOR, VEIL, Facing, PlaneFollower, region_size, survey
from soundini.materials.shader import Material, shade
from soundini.scene.layers import bystanders
from soundini.scene.parts import LIVING
from soundini.scene.stock import exposure_of

BRIDGED = 9
"""Frames of a pause through which a region is still followed, so that a texture stays in place from beat to beat."""
PARSED_STEP = 24
"""Frames after which the parser is asked again whether a thing is a person."""
PAINTING_SECONDS = 0.2
"""Processor time to paint a frame of a million pixels. ``bench/edit.py`` measures it."""
PAINTING_BYTES = 280
"""Bytes that a pixel takes at most while it is painted."""


@dataclass(frozen=True)
class PaintedRegion:
    """The region that is painted.

    Args:
        is_thing: whether it is known to be a thing.
        spills: whether a material may reach beyond it, and light what is around it.
        glimpses: yields the probabilities of the parts in a few early frames, each with its mask: of one shot, or of any.
        spot: if the user gave no region, finds where an effect would stand, by its name and the number of the frame.
        names_figures: whether the user's words settle which figures belong to it.
        is_inverted: whether it is all but something, which then stands in front.
    """

    is_thing: bool
    spills: bool
    glimpses: Callable[[int | None], Iterable[tuple[np.ndarray, np.ndarray]]]
    spot: SpotFinder | None = None
    names_figures: bool = False
    is_inverted: bool = False

    def is_a(self, test: Callable[[np.ndarray, np.ndarray], bool]) -> bool:
        """Return whether it is a thing, or any glimpse passes a test. The parser loses a figure in some frames."""
        return self.is_thing or any(test(*glimpse) for glimpse in self.glimpses(None))

    @cached_property
    def bystanders(self) -> Callable[[int], tuple[str, ...]]:
        """The kinds of figure that stand in front of it in a shot, whenever they enter. It is not meant for them."""

        @cache
        def of_shot(shot: int) -> tuple[str, ...]:
            if self.is_thing or self.names_figures:
                return ()
            are_meant = (outlines_thing(*x) or not bystanders(*x) for x in self.glimpses(shot))
            return () if any(are_meant) else LIVING

        return of_shot


@dataclass(frozen=True, eq=False, kw_only=True)
class Painting:
    """How the frames of a pass are painted.

    Args:
        materials: by their names in the course. A sampler before the painting adds each before its first frame.
        name: of what is shown most, and ``look`` its kind.
        is_shaded: whether the region is a thing. Otherwise it is a surface.
        is_continuous: whether the frames follow each other.
    """

    course: MaterialCourse
    materials: dict[str, Material]
    name: str
    look: Look
    is_shaded: bool
    place: PaintedRegion
    is_continuous: bool = True

    def picked(self, frames: list[int], *, neighbours: bool) -> Painting:
        return replace(self, course=self.course[frames], is_continuous=neighbours)

    def needs_mattes(self, cues: Cues, is_masked: np.ndarray) -> np.ndarray:
        """Return whether it reads the mattes of each frame."""
        is_read = is_masked & self._is_followed()
        if not self.is_continuous:
            return is_read
        few = is_read & [bool(self.place.bystanders(shot)) for shot in cues.shots.tolist()]
        for start, stop in pairwise(self._borders(cues)):
            few[start + np.flatnonzero(is_read[start:stop])[::PARSED_STEP]] = True
        return few

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Paint the frames.

        Args:
            spent: called with the seconds that each frame takes.
        """
        is_followed, borders = self._is_followed(), set(self._borders(cues))
        tiles = cache(lambda name, grain: Tile.of(self.materials[name].texture.colours(grain)))
        brush = None
        rows = count()
        with one_thread():  # on small grids, OpenCV's threads cost more than they save
            for item in stream:
                if isinstance(item, Frame) and is_followed[row := next(rows)]:
                    began = time.perf_counter()
                    if brush is None or row in borders:
                        brush = _Coater(self) if self.is_shaded else _Tiler(self, cues, tiles)
                    if (edited := brush.painted(item, row)) is not item.source:
                        front = self._front(item, int(cues.shots[row]))
                        item = replace(item, edited=edited, front=front)
                    if spent is not None:
                        spent(time.perf_counter() - began)
                yield item

    def _front(self, frame: Frame, shot: int) -> np.ndarray | None:
        seen, kinds = frame.seen, self.place.bystanders(shot)
        alphas = [] if frame.front is None else [frame.front]
        alphas += [seen.in_frame(seen.layers().hiding(0, kinds))] if kinds else []
        alphas += [1 - frame.mask] if self.place.is_inverted else []
        return reduce(cv2.max, alphas) if alphas else None

    def _is_followed(self) -> np.ndarray:
        is_shown = (self.course.strength > 0).view(np.uint8)[None]
        return cv2.morphologyEx(is_shown, cv2.MORPH_CLOSE, np.ones((1, BRIDGED)))[0] > 0

    def _borders(self, cues: Cues) -> list[int]:
        """Return the rows at which following begins anew, and the number of rows."""
        if not self.is_continuous:
            return list(range(len(cues) + 1))
        changes = np.flatnonzero(np.diff(self._is_followed())) + 1
        return sorted({*cues.shot_borders, *changes.tolist()})


class _Coater:
    """Follows a thing through successive frames, and shades it."""

    def __init__(self, painting: Painting) -> None:
        self._painting = painting
        self._follower = Follower()

    def painted(self, frame: Frame, row: int) -> np.ndarray:
        painting, course = self._painting, self._painting.course
        is_clear = any(material.finish.is_clear for material in painting.materials.values())
        pose = self._follower(frame.seen, frame.source, frame.mask, is_clear=is_clear)
        if pose is None or not (cover := float(course.cover[row])):
            return frame.source
        old, new, turned = course.turns[row]
        shares = (old, turned < 1), (new, turned)
        layers = [(painting.materials[name], cover * share) for name, share in shares if share]
        spills = painting.place.spills
        body = Body.of(pose, frame.source, frame.mask, spills=spills, exposure=_exposure(frame))
        seconds, rings = float(course.seconds[row]), ripple(body, float(course.ages[row]))
        shaded = [(shade(each, body, seconds=seconds, ripple=rings), up) for each, up in layers]
        view = pose.view
        edited = frame.source.copy()
        edited[view.y : view.bottom, view.x : view.right], emitted = coated(body, shaded)
        if emitted is None:
            return edited
        glow = 0.0
        for material, share in layers:
            glow += share * (spills * material.finish.glows - glow)
        shining = lit(edited, body.scattered(emitted), body.scattered(body.matte[None]), pose, glow)
        if spills:
            return shining
        return cv2.blendLinear(shining, edited, frame.mask, 1 - frame.mask)


class _Tiler:
    """Follows a surface through successive frames, and lays tiles on it."""

    def __init__(self, painting: Painting, cues: Cues, tiles: Callable[[str, float], Tile]) -> None:
        self._painting = painting
        self._cues = cues
        self._tiles = tiles
        self._follower = PlaneFollower(self._facing)

    def painted(self, frame: Frame, row: int) -> np.ndarray:
        painting, course = self._painting, self._painting.course
        plane = self._follower(frame.seen, frame.mask, self._cues.camera[row])
        strength = float(course.strength[row])
        if plane is None or not strength or not frame.mask.any():
            return frame.source
        mask, facing, spills = frame.mask, plane.orientation, painting.place.spills
        if spills:
            mask = _risen(mask, painting.look.motion.rises * facing.far)
        old, new, turned = course.turns[row]
        tile = self._tiles(new, facing.grain)
        if turned < 1:
            tile = self._tiles(old, facing.grain).towards(tile, turned)
        before, after = (float(painting.materials[name].finish.glows) for name in (old, new))
        exposure = float(lerp(_exposure(frame), 1, lerp(before, after, turned)))
        flowing = course.flowing[row]
        return tiled(
            frame.source, mask, tile, plane, flowing, strength, spills=spills, exposure=exposure
        )

    def _facing(self, parts: np.ndarray, mask: np.ndarray) -> Facing:
        facing = survey(parts, mask)
        is_sky = self._painting.look.parts[:1] == SKY
        return VEIL if facing is FLOOR and is_sky else facing  # clouds do not lie on the ground


def _exposure(frame: Frame) -> float:
    return exposure_of(*map(frame.seen.stage.inside, (frame.source, frame.mask)))


def _risen(mask: np.ndarray, share: float) -> np.ndarray:
    """Extend a region upwards by a share of its size, fading as it goes."""
    rows = round(share * min(region_size(mask), 0.5) * len(mask)) if share else 0
    if rows < 2:
        return mask
    above = cv2.blur(
        mask, (1 + rows // 3, rows), anchor=(rows // 6, 0), borderType=cv2.BORDER_CONSTANT
    )
    return np.maximum(mask, above)
