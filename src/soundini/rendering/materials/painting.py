"""Paint a stream of frames with materials.

A *thing*, such as a person, is tracked and lit by the shader. A *surface*, such as the ground, is covered with a tiled texture.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.pixels import lerp
from soundini.rendering.compositing.placed_frame import PlacedFrame
from soundini.rendering.compositing.stream import Frame, Stream, edit_in_threads
from soundini.rendering.compositing.surface import Tiling, begin_surface
from soundini.rendering.compositing.tiles import Tile
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import Body, Follower, Pose, outlines_thing
from soundini.rendering.materials.coat import add_glow, lay_materials, ripple_slope
from soundini.rendering.materials.course import MaterialCourse
from soundini.rendering.materials.shader import Material, shade
from soundini.rendering.placement.placement import Placement, Placements, RegionTest
from soundini.scene.mattes import KEYFRAME_STEP
from soundini.scene.stock import exposure_of
from soundini.sound.hearing.looks import is_sky, is_water
from soundini.sound.hearing.table import Look

PAINTING_SECONDS = 0.2  # processor time per megapixel of a frame; see bench/edit.py
PAINTING_BYTES = 280  # peak memory per pixel while a frame is painted
_BRIDGED_FRAMES = 9
"""Tracking continues through pauses shorter than this, so that a texture stays in place from beat to beat."""
_PARSING_STEP = 4 * KEYFRAME_STEP
"""Frames between checks of whether a thing is a person. They fall on keyframes, which are already parsed for the region."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Painting:
    """Paints the frames of one sound.

    Args:
        materials: the materials by name. If textures are sampled, each material is added before its first frame.
        name: the name of the material that is shown most. ``look`` describes how that material moves on a surface.
        is_thing: tells whether the region of a shot is a thing. Otherwise it is a surface.
        is_continuous: whether the frames are consecutive. A preview may skip frames.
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
        """Whether the region gets the shader in the first shot that has a mask."""
        return self._shades(self.placements.first)

    def select(self, frames: list[int], *, neighbours: bool) -> Painting:
        return replace(self, course=self.course[frames], is_continuous=neighbours)

    def needs_mattes(self, cues: Cues, is_masked: np.ndarray) -> np.ndarray:
        """Return whether each frame needs the scene's mattes. Without figures in front, a few frames per shot suffice."""
        is_read = is_masked & self._is_tracked()
        if not self.is_continuous:
            return is_read
        is_fluid = is_water(self.look) or is_sky(self.look)

        @cache
        def needs_every_frame(placement: Placement) -> bool:
            is_placed = is_fluid or placement.staging(self.look).part
            return bool(_find_occluders(placement) or (is_placed and not self._shades(placement)))

        placements = map(self.placements.of_frame, cues.frames.tolist())
        is_needed = is_read & [needs_every_frame(each) for each in placements]
        for start, stop in pairwise(self._run_starts(cues)):
            is_needed[start + np.flatnonzero(is_read[start:stop])[:1]] = True
        return is_needed | (is_read & (cues.frames % _PARSING_STEP == _PARSING_STEP - 1))

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Paint the frames. One frame is shaded in another thread while the thing is tracked into the next.

        Args:
            spent: is called with the seconds that each frame takes.
        """
        is_tracked, borders = self._is_tracked(), set(self._run_starts(cues))
        tiles = cache(lambda name, grain: Tile.of(self.materials[name].texture.colours(grain)))
        follower = None

        def begin(frame: Frame, row: int) -> Callable[[], Frame]:
            nonlocal follower
            if not is_tracked[row]:
                return lambda: frame
            at = PlacedFrame(frame, cues[[row]], self.placements.of_frame(int(cues.frames[row])))
            if row in borders:
                follower = Follower() if self._shades(at.placement) else None
            if follower is None:
                return self._begin_tiles(at, row, tiles)
            is_clear = any(material.finish.is_clear for material in self.materials.values())
            pose = follower(frame.seen, frame.source, frame.mask, is_clear=is_clear)
            return partial(self._shade_thing, at, row, pose, _find_occluders(at.placement))

        return edit_in_threads(stream, len(cues), begin, 1, spent)

    def _shades(self, placement: Placement) -> bool:
        """Return whether a region gets the shader. A plain backdrop does not: it has no shape, and would reflect one colour."""
        return placement.is_a(self.is_thing) and not placement.is_backdrop

    def _begin_tiles(
        self, at: PlacedFrame, row: int, tiles: Callable[[str, float], Tile]
    ) -> Callable[[], Frame]:
        if not (strength := float(self.course.strength[row])):
            return lambda: at.frame
        grain = at.placement.choose_facing(self.look).grain
        old, new, turned = self.course.turns[row]
        tile = tiles(new, grain)
        if turned < 1:
            tile = tiles(old, grain).towards(tile, turned)
        before, after = (float(self.materials[name].finish.glows) for name in (old, new))
        glow = float(lerp(before, after, turned))
        tiling = Tiling(tile, self.look, self.course.flowing[row], strength, strength, glow)
        return begin_surface(at, tiling)

    def _shade_thing(
        self, at: PlacedFrame, row: int, pose: Pose | None, occluders: tuple[str, ...]
    ) -> Frame:
        frame, course, spills = at.frame, self.course, at.placement.spills
        if pose is None or not (cover := float(course.cover[row])):
            return frame
        old, new, turned = course.turns[row]
        shares = (old, turned < 1), (new, turned)
        layers = [(self.materials[name], cover * share) for name, share in shares if share]
        exposure = exposure_of(*map(at.stage.inside, (frame.source, frame.mask)))
        body = Body.of(pose, frame.source, frame.mask, spills=spills, exposure=exposure)
        seconds, rings = float(course.seconds[row]), ripple_slope(body, float(course.ages[row]))
        shaded = [(shade(each, body, seconds=seconds, ripple=rings), top) for each, top in layers]
        view = pose.view
        edited = frame.source.copy()
        edited[view.y : view.bottom, view.x : view.right], emitted = lay_materials(body, shaded)
        if emitted is not None:
            glow = 0.0
            for material, share in layers:
                glow += share * (spills * material.finish.glows - glow)
            light, matte = body.to_image(emitted), body.to_image(body.matte[None])
            lit = add_glow(edited, light, matte, pose, glow)
            edited = lit if spills else cv2.blendLinear(lit, edited, frame.mask, 1 - frame.mask)
        return at.with_opaque_edit(edited, occluders, frame.mask if cover >= 1 else None)

    def _is_tracked(self) -> np.ndarray:
        """Return whether the region is tracked in each frame: while a material is visible, and through short pauses."""
        is_shown = (self.course.strength > 0).view(np.uint8)[None]
        return cv2.morphologyEx(is_shown, cv2.MORPH_CLOSE, np.ones((1, _BRIDGED_FRAMES)))[0] > 0

    def _run_starts(self, cues: Cues) -> list[int]:
        """Return the indices of the frames at which tracking restarts, followed by the number of frames."""
        if not self.is_continuous:
            return list(range(len(cues) + 1))
        changes = np.flatnonzero(np.diff(self._is_tracked())) + 1
        return sorted({*cues.shot_borders, *changes.tolist()})


def _find_occluders(placement: Placement) -> tuple[str, ...]:
    """Return the kinds of figure that must be put back in front of the material, because the mask does not exclude them."""
    return () if placement.is_outlined or placement.is_a(outlines_thing) else placement.occluders
