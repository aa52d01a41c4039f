"""Paint a stream of frames with materials: a thing by the shader, and a surface with tiles."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.pixels import lerp
from soundini.rendering.compositing.backdrop import Backdrop
from soundini.rendering.compositing.stream import Frame, Stream, edit_in_threads
from soundini.rendering.compositing.surface import Tiling, begin_surface
from soundini.rendering.compositing.tiles import Tile
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import Body, Follower, Pose, outlines_thing
from soundini.rendering.materials.coat import coated, lit, ripple
from soundini.rendering.materials.course import MaterialCourse
from soundini.rendering.materials.shader import Material, shade
from soundini.rendering.placement.placement import Placement, Placements, RegionTest
from soundini.scene.mattes import KEYFRAME_STEP
from soundini.scene.stock import exposure_of
from soundini.sound.hearing.looks import is_sky, is_water
from soundini.sound.hearing.table import Look

BRIDGED = 9
"""Frames of a pause through which a region is still followed, so that a texture stays in place from beat to beat."""
PARSED_STEP = 4 * KEYFRAME_STEP
"""Frames after which the parser is asked again whether a thing is a person. It has seen the keyframes for the region."""
PAINTING_SECONDS = 0.2
"""Processor time to paint a frame of a million pixels. ``bench/edit.py`` measures it."""
PAINTING_BYTES = 280
"""Bytes that a pixel takes at most while it is painted."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Painting:
    """How the frames of a pass are painted.

    Args:
        materials: by their names in the course. A sampler before the painting adds each before its first frame.
        name: of what is shown most, and ``look`` its kind.
        is_thing: tells whether the region of a shot is shaded. Otherwise it is a surface.
        is_continuous: whether the frames follow each other.
    """

    course: MaterialCourse
    materials: dict[str, Material]
    name: str
    look: Look
    is_thing: RegionTest
    placements: Placements
    is_continuous: bool = True

    @property
    def is_shaded(self) -> bool:
        """Whether the region is a thing where it is first seen."""
        return self._shades(self.placements.first)

    def select(self, frames: list[int], *, neighbours: bool) -> Painting:
        return replace(self, course=self.course[frames], is_continuous=neighbours)

    def needs_mattes(self, cues: Cues, is_masked: np.ndarray) -> np.ndarray:
        is_read = is_masked & self._is_followed()
        if not self.is_continuous:
            return is_read
        is_fluid = is_water(self.look) or is_sky(self.look)

        @cache
        def in_all(each: Placement) -> bool:
            is_placed = is_fluid or each.staging(self.look).part
            return bool(_find_occluders(each) or (is_placed and not self._shades(each)))

        few = is_read & [in_all(self.placements.of_frame(frame)) for frame in cues.frames.tolist()]
        for start, stop in pairwise(self._borders(cues)):
            few[start + np.flatnonzero(is_read[start:stop])[:1]] = True
        return few | (is_read & (cues.frames % PARSED_STEP == PARSED_STEP - 1))

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Paint the frames. While one is shaded, its thing is followed into the next.

        Args:
            spent: called with the seconds that each frame takes.
        """
        is_followed, borders = self._is_followed(), set(self._borders(cues))
        tiles = cache(lambda name, grain: Tile.of(self.materials[name].texture.colours(grain)))
        follower = None

        def begin(frame: Frame, row: int) -> Callable[[], Frame]:
            nonlocal follower
            if not is_followed[row]:
                return lambda: frame
            at = Backdrop(frame, cues[[row]], self.placements.of_frame(int(cues.frames[row])))
            if row in borders:
                follower = Follower() if self._shades(at.placement) else None
            if follower is None:
                return self._begin_tiles(at, row, tiles)
            is_clear = any(material.finish.is_clear for material in self.materials.values())
            pose = follower(frame.seen, frame.source, frame.mask, is_clear=is_clear)
            return partial(self._coat, at, row, pose, _find_occluders(at.placement))

        return edit_in_threads(stream, len(cues), begin, 1, spent)

    def _shades(self, placement: Placement) -> bool:
        """Return whether a region gets the shader. A plain backdrop has no form for it, and would mirror one flat colour."""
        return placement.is_a(self.is_thing) and not placement.is_backdrop

    def _begin_tiles(
        self, at: Backdrop, row: int, tiles: Callable[[str, float], Tile]
    ) -> Callable[[], Frame]:
        if not (strength := float(self.course.strength[row])):
            return lambda: at.frame
        grain = at.placement.choose_facing(self.look).grain
        old, new, turned = self.course.turns[row]
        tile = (
            tiles(old, grain).towards(tiles(new, grain), turned)
            if turned < 1
            else tiles(new, grain)
        )
        before, after = (float(self.materials[name].finish.glows) for name in (old, new))
        glow = float(lerp(before, after, turned))
        return begin_surface(
            at, Tiling(tile, self.look, self.course.flowing[row], strength, strength, glow)
        )

    def _coat(self, at: Backdrop, row: int, pose: Pose | None, occluders: tuple[str, ...]) -> Frame:
        frame, course, spills = at.frame, self.course, at.placement.spills
        if pose is None or not (cover := float(course.cover[row])):
            return frame
        old, new, turned = course.turns[row]
        shares = (old, turned < 1), (new, turned)
        layers = [(self.materials[name], cover * share) for name, share in shares if share]
        exposure = exposure_of(*map(at.stage.inside, (frame.source, frame.mask)))
        body = Body.of(pose, frame.source, frame.mask, spills=spills, exposure=exposure)
        seconds, rings = float(course.seconds[row]), ripple(body, float(course.ages[row]))
        shaded = [(shade(each, body, seconds=seconds, ripple=rings), up) for each, up in layers]
        view = pose.view
        edited = frame.source.copy()
        edited[view.y : view.bottom, view.x : view.right], emitted = coated(body, shaded)
        if emitted is not None:
            glow = 0.0
            for material, share in layers:
                glow += share * (spills * material.finish.glows - glow)
            shining = lit(
                edited, body.scattered(emitted), body.scattered(body.matte[None]), pose, glow
            )
            edited = (
                shining if spills else cv2.blendLinear(shining, edited, frame.mask, 1 - frame.mask)
            )
        return at.with_opaque(edited, occluders, frame.mask if cover >= 1 else None)

    def _is_followed(self) -> np.ndarray:
        is_shown = (self.course.strength > 0).view(np.uint8)[None]
        return cv2.morphologyEx(is_shown, cv2.MORPH_CLOSE, np.ones((1, BRIDGED)))[0] > 0

    def _borders(self, cues: Cues) -> list[int]:
        """Return the rows at which following begins anew, and the number of rows."""
        if not self.is_continuous:
            return list(range(len(cues) + 1))
        changes = np.flatnonzero(np.diff(self._is_followed())) + 1
        return sorted({*cues.shot_borders, *changes.tolist()})


def _find_occluders(placement: Placement) -> tuple[str, ...]:
    """Return the kinds of figure that a mask does not already leave out."""
    return () if placement.is_outlined or placement.is_a(outlines_thing) else placement.occluders
