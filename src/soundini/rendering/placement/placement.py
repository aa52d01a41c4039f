"""The *placement* of one sound's edit in each shot: where it goes, how it moves with the camera, and what occludes it.

Effects, materials and sampling all query it, so they agree. A *look* describes what is shown for a sound, such as a sea. A *site*
is the position of a fire or a lightning bolt, and a *layout* holds a frame's horizon and sites.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from threading import Lock
from typing import Any

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.config.pointing import Point, parse_place
from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout
from soundini.kit.water import MIN_GROUND_COVERAGE
from soundini.rendering.placement.bands import band_of
from soundini.rendering.placement.kept import KeptInShot
from soundini.rendering.placement.plane import (
    CEILING,
    FLOOR,
    UPRIGHT,
    VEIL,
    Facing,
    TiledPlane,
    find_facing,
    track_plane,
)
from soundini.rendering.placement.probe import Probe
from soundini.rendering.placement.region import Region
from soundini.rendering.placement.sites import (
    Site,
    find_pieces,
    point_in_frame,
    point_on_stage,
)
from soundini.rendering.placement.staging import WORLD, Staging, parts_in, stage
from soundini.rendering.placement.survey import Survey, Track, survey_shot
from soundini.rendering.placement.vantage import Stance, Vantage
from soundini.scene.footage import Footage, Seen
from soundini.scene.framing import Framing
from soundini.scene.layers import bystanders
from soundini.scene.masks.parts import BACKGROUND, has_alpha, names_in
from soundini.scene.parts import FOREGROUND, LIVING, PARTS, total_share
from soundini.scene.postproduction import find_backdrop
from soundini.scene.shot import ShotFootage
from soundini.scene.stock import motion_blur
from soundini.sound.hearing.looks import blazes
from soundini.sound.hearing.table import Look

_SAMPLED_FRAMES = 3  # frames per shot that are parsed to classify a region
_ZONES = (("sky",), ("ground", "water"))  # scene parts in which some sounds cannot be shown
_MOSTLY = 0.75  # minimum share of a region in a zone, or of the frame for a whole-scene region
_BACKDROP_BORDER = 0.3
"""Minimum fraction of the frame's border that a plain backdrop covers. A shape that is painted on a wall covers less."""
_SMALL_HOLE = 0.2
"""A mask that excludes less than this fraction of the frame only protects something, and does not position the effect."""
_PLANE_ROWS = 90  # height in pixels of the masks that a plane is fitted to

type _Save = Callable[[list[ShotLayout]], None]
type _Planes = tuple[list[TiledPlane], Iterator[TiledPlane]]  # tracked so far, and still to come
type RegionTest = Callable[[np.ndarray, np.ndarray], bool]
"""A predicate on a region. It takes a frame's scene-part probabilities and the region's mask, cropped to exclude black bars."""


@dataclass(frozen=True, eq=False)
class Placement:
    """The placement of an edit in one shot, computed lazily and cached. Frames are given by their numbers in the video.

    Args:
        region: the edit's masks for all frames of the footage.
        point: the user's point from ``effect.place``, preceded by the index of its frame in the shot.
        stagings: how each look is shown in this shot; cached, or restored from a job.
    """

    footage: Footage
    shot: ShotFootage
    region: Region
    recipe: Recipe
    point: tuple[int, Point] | None = None
    stagings: dict[Look, Staging] = field(default_factory=dict, init=False)
    _layouts: dict[tuple[Effect, ...], list[ShotLayout]] = field(default_factory=dict, init=False)
    _unsaved: dict[tuple[Effect, ...], _Save] = field(default_factory=dict, init=False)
    _verdicts: dict[RegionTest | tuple[Effect, ...], bool] = field(default_factory=dict, init=False)
    _sites: dict[tuple[Effect, int], list[Site]] = field(default_factory=dict, init=False)
    _vantages: dict[float, Vantage] = field(default_factory=dict, init=False)
    _planes: dict[tuple[Facing, str], _Planes] = field(default_factory=dict, init=False)
    _tracking: Lock = field(default_factory=Lock, init=False)

    @property
    def frames(self) -> range:
        return self.footage.frames[self.shot.first : self.shot.first + len(self.shot)]

    @property
    def framing(self) -> Framing:
        return self.footage.mattes.framing(self.shot)

    @property
    def is_edited(self) -> bool:
        """Whether the shot has a region. When soundini chooses the regions, it may skip a shot."""
        return bool(self._suited_parts) or not self.region.suited

    @property
    def spills(self) -> bool:
        """Whether the edit may reach beyond its region, and light what is around it."""
        return bool(self.region.chosen) or self.region.is_object or self.recipe.region.spread

    @property
    def is_given(self) -> bool:
        """Whether the user's region sets the edit's position. Otherwise an effect chooses its own site."""
        if self.region.chosen and not self.region.is_object:
            return False
        return self.has_edge and not self.only_leaves_out

    @property
    def has_edge(self) -> bool:
        """Whether the region is less than the whole frame."""
        return self._first_mask_levels[0] < 1

    @property
    def only_leaves_out(self) -> bool:
        """Whether the region is the whole frame except for something small, such as a logo or a subtitle."""
        return not self.recipe.region.spread and self._first_mask_levels[1] > 1 - _SMALL_HOLE

    @cached_property
    def _first_mask_levels(self) -> tuple[float, float]:
        """The minimum and the mean of the first mask of the shot that is not empty."""
        masked = (row for row in self._rows if self.region.bounds[row])
        mask = self.region.masks[next(masked, self.shot.first)]
        return float(mask.min()), float(mask.mean())

    def samples(self) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield the arguments of a :data:`RegionTest` for a few early frames with a mask. The survey parses the same frames."""
        shot, region = self.shot, self.region
        frames = dict.fromkeys([*shot.views, *shot.copies])
        masked = (frame for frame in frames if region.bounds[shot.first + frame] is not None)
        for frame in islice(masked, _SAMPLED_FRAMES):
            mask = shot.stage(frame).inside(region.masks[shot.first + frame])
            yield self.footage.mattes.parts(shot.picture(frame)), mask

    def is_a(self, test: RegionTest) -> bool:
        """Return whether the region is an object, or passes ``test`` in any sampled frame. The parser can miss figures."""
        if test not in self._verdicts:
            self._verdicts[test] = self.region.is_object or any(test(*x) for x in self.samples())
        return self._verdicts[test]

    @cached_property
    def zone(self) -> tuple[str, ...]:
        """The entry of ``_ZONES``, sky or ground, that contains the region, or ``()``. An object or a whole frame has none."""
        region = self.region
        if region.named:  # trust the name; the parser may misread a downscaled frame
            return next((zone for zone in _ZONES if {*names_in(region.named)} <= {*zone}), ())
        if region.is_object or region.masks[self.shot.first].min() > 0:
            return ()
        if (sample := next(self.samples(), None)) is None:
            return ()
        parts, mask = sample
        mask = shrink(mask, (parts.shape[2], parts.shape[1]))
        shares = (parts * mask).sum((1, 2)) / (mask.sum() + 1e-6)
        return next((zone for zone in _ZONES if shares[np.isin(PARTS, zone)].sum() > _MOSTLY), ())

    @cached_property
    def occluders(self) -> tuple[str, ...]:
        """The kinds of figure that the region does not target, and that therefore stay in front of the edit."""
        names = self._suited_parts or names_in(self.region.chosen or self.region.named)
        if self.region.is_object or (names and BACKGROUND not in names):
            return tuple(kind for kind in FOREGROUND if kind not in names)
        is_background = self._suited_parts == [BACKGROUND]
        if not is_background and any(not bystanders(*sample) for sample in self.samples()):
            return ()
        return FOREGROUND if self.spills and not names else LIVING

    @property
    def is_outlined(self) -> bool:
        """Whether the masks already end at the outlines of the occluders."""
        named = self.region.named
        is_tight = bool(named) and (self.recipe.region.tight or has_alpha(named))
        return self.region.is_object or (is_tight and BACKGROUND not in names_in(named))

    @cached_property
    def is_backdrop(self) -> bool:
        """Whether the region is mostly a plain backdrop, such as a studio's wall or a clear sky."""
        shot, region = self.shot, self.region
        if region.is_object or {*names_in(region.named)} & {*FOREGROUND}:
            return False
        frame = next(iter(shot.copies))
        plain = find_backdrop(shot.picture(frame))
        mask = shrink(shot.stage(frame).inside(region.masks[shot.first + frame]), plain.shape[::-1])
        border = np.concatenate([mask[0], mask[-1], mask[:, 0], mask[:, -1]])
        return bool(border.mean() > _BACKDROP_BORDER and mask[plain].sum() > mask[~plain].sum())

    @cached_property
    def kept(self) -> KeptInShot:
        return KeptInShot(self.footage, self.shot, self.region.each_kept)

    def staging(self, look: Look) -> Staging:
        if look not in self.stagings:
            self.stagings[look] = self._stage(look)
        return self.stagings[look]

    def _stage(self, look: Look) -> Staging:
        """Decide how a look is shown in this shot. A region given by the user takes precedence."""
        region = self._suited_region
        has_own_site = (self.point or self.region.added is not None) and region != WORLD
        if blazes(look) and (self.is_given or has_own_site):
            return Staging("site", region)
        if not blazes(look) and (self.is_given or not region):
            return Staging("surface", region)
        staging = stage(self.framing, look, self.recipe, region)
        if not staging.is_world:
            return staging
        layout = self._survey.shot.layout
        filmed = layout.horizon + float(np.median(self.shot.moved[:, 1]))
        horizon = self.stance.horizon(
            staging.part, filmed if layout.ground > MIN_GROUND_COVERAGE else None
        )
        return replace(staging, horizon=horizon)

    @cached_property
    def stance(self) -> Stance:
        cast = self.region.cast
        return Stance.of([*map(cast.stances, self._rows)] if cast else [], self.shot, self.framing)

    def vantage(self, staging: Staging) -> Vantage:
        """Return the virtual camera of a new background. If the subject's feet are cut off, it follows the old background."""
        if (horizon := staging.horizon) not in self._vantages:
            moves = np.diff(self.shot.moved, axis=0).tolist()

            def motion(frame: int, row: float, column: float) -> tuple[float, float, float]:
                if staging.is_world and not self.stance.is_cut:
                    return self._survey.shot.ground_motion(frame, row, column)
                return *moves[frame], 0

            self._vantages[horizon] = Vantage.of(self.shot, horizon, self.stance, motion)
        return self._vantages[horizon]

    @property
    def _suited_region(self) -> str:
        """The parts of the scene that were chosen for this shot because the user named no region."""
        return self.region.suited[self.shot.first] if self.region.suited else ""

    @property
    def _suited_parts(self) -> list[str]:
        return names_in(parts_in(self._suited_region))

    @property
    def _rows(self) -> range:
        """The indices of the shot's frames in the footage."""
        return range(self.shot.first, self.shot.first + len(self.shot))

    def choose_facing(self, look: Look) -> Facing:
        """Choose the orientation of a look's surface: floor, ceiling, upright, or a translucent veil."""
        staging = self.staging(look)
        if staging.part == "ground":
            return FLOOR
        if staging.mode in ("backdrop", "place"):
            return UPRIGHT
        if staging.part:
            return CEILING
        parts = look.parts
        parsed, may_overrule = self._parsed_facing
        if parts[:1] == ("sky",):  # clouds do not lie on the ground
            return VEIL if parsed is FLOOR else CEILING if may_overrule else parsed
        return FLOOR if "water" in parts and may_overrule and parsed is not CEILING else parsed

    def find_plane(self, look: Look, frame: int) -> np.ndarray:
        """Return the homography from (x, y, 1), in fractions of a frame that has a mask, to tiles on a look's plane."""
        key, index = (self.choose_facing(look), self.staging(look).part), self.frames.index(frame)
        with self._tracking:  # one window is composited while the next is prepared
            if key not in self._planes:
                self._planes[key] = [], self._track_plane(*key)
            planes, later = self._planes[key]
            planes += islice(later, max(0, index + 1 - len(planes)))
        return planes[index].homography @ np.diag([self.shot.frame_aspect, 1, 1])

    def _track_plane(self, facing: Facing, part: str) -> Iterator[TiledPlane]:
        size = max(2, round(_PLANE_ROWS * self.shot.frame_aspect)), _PLANE_ROWS
        masks = (shrink(self.region.masks[row], size) for row in self._rows)
        if part:  # the surface covers a fallback band instead of its region
            band, spares_figures = band_of(part, size[::-1]), BACKGROUND in self._suited_parts
            masks = (band * x if spares_figures and (band * x).max() > 0.5 else band for x in masks)
        if facing is not FLOOR:
            return track_plane(masks, self.shot.matches, facing)
        vanishing = self._survey.find_vanishing_rows()
        return track_plane(masks, self.shot.matches, facing, vanishing, self._survey.advances)

    def find_road_flows(self, frame: int, box: Box, size: tuple[int, int]) -> np.ndarray | None:
        """Return the ground's forward and backward flow in a resized ``box``, ``[2, 2, h, w]``; None unless the camera drives."""
        if (advance := self._survey.advances[self.frames.index(frame)]) is None:
            return None
        (height, width), aspect = self.region.frame_size, self.shot.frame_aspect
        down, across = box.height / height / size[0], aspect * box.width / width / size[1]
        rows, columns = np.indices(size) + 0.5
        corner = complex(aspect * (box.x / width - 0.5), box.y / height - 0.5)
        moves = advance.flows(corner + across * columns + 1j * down * rows)
        return np.stack([np.real(moves) / across, np.imag(moves) / down], 1)

    def lay_out(self, effects: Sequence[Effect]) -> list[ShotLayout]:
        """Return the layout of each frame, including the sites of ``effects``."""
        key = tuple(effects)
        if key not in self._layouts:
            self._layouts[key] = self._survey.lay_out(effects, self._aim(effects))
        if save := self._unsaved.pop(key, None):
            save(self._layouts[key])
        return self._layouts[key]

    def keep_layouts(self, effect: Effect, stored: list[ShotLayout] | None, save: _Save) -> None:
        """Restore an effect's layouts from a job. If none are stored, call ``save`` with them when they are next requested."""
        if stored:
            self._layouts[(effect,)] = stored
        else:
            self._unsaved[(effect,)] = save

    def find_headroom(self, effect: Effect) -> float:
        """Return the factor by which an effect's automatic site must be lowered so that opaque flames do not hide the subject.

        One factor serves the whole shot, so that nothing shrinks as people move. The user's size applies on top of it.
        """
        if self.is_given:
            return 1.0
        return self._probe(self.lay_out([effect])).find_headroom(effect, self._survey.shot.views)

    def find_sites(
        self, effect: Effect, seen: Seen, frame: int, strike: int, onset: int
    ) -> list[Site]:
        """Return an effect's full-size sites, for drawing or sampling: in the user's region, or else where the effect chooses.

        Args:
            strike: the ID of the sound's latest onset. ``onset`` is the number of its frame.
        """
        row, first = frame - self.footage.frames.start, self.frames.start
        if self.is_given:
            size = getattr(effect.read_settings(self.recipe.effect.settings), "size", 1.0)
            sites = find_pieces(self.region.masks[row], self.occluders)
            return [replace(x, width=size * x.width, height=size * x.height) for x in sites]
        if (effect, frame) not in self._sites:
            probe = self._probe(self.lay_out([effect]))
            site = probe.find_site(effect, seen, frame - first, strike, max(0, onset - first))
            self._sites[effect, frame] = [site] if site else []
        added = self.region.added
        return self._sites[effect, frame] + ([] if added is None else find_pieces(added[row], ()))

    def carry(self, site: Site, before: int, frame: int) -> Site:
        """Move a site with its ground from one frame to a later one, through pans, zooms and parallax."""
        shot, first = self.shot.level, self.frames.start
        row, column = point_on_stage(shot, before - first, site.x, site.y)
        scale = 1.0
        for number in range(before - first, frame - first):
            right, down, growth = self._survey.shot.ground_motion(number, row, column)
            row, column, scale = row + down, column + right, scale * (1 + float(growth))
        x, y = point_in_frame(shot, frame - first, row, column)
        depth = site.depth + y - site.y
        return replace(
            site, x=x, y=y, depth=depth, width=scale * site.width, height=scale * site.height
        )

    def is_hidden(self, effects: Sequence[Effect]) -> bool:
        """Return whether a matte that the user keeps in front of the edit hides the site of any of ``effects``."""
        if self.region.kept is None or self.is_given:
            return False
        if (key := tuple(effects)) not in self._verdicts:
            self._verdicts[key] = bool(self._find_free_point(effects, self.lay_out(effects)))
        return self._verdicts[key]

    @cached_property
    def _parsed_facing(self) -> tuple[Facing, bool]:
        """The region's orientation according to the scene parser, and whether a look of water or clouds may override it."""
        if (sample := next(self.samples(), None)) is None:
            return UPRIGHT, True
        parts, mask = sample
        facing = FLOOR if "ground" in self.zone else find_facing(parts, mask)
        return facing, mask.mean() < _MOSTLY and bool(self.zone or not self.region.named)

    @property
    def _survey(self) -> Survey:
        return survey_shot(self.footage, self.shot)

    def _probe(self, layouts: Sequence[ShotLayout]) -> Probe:
        return Probe(self.footage, self.shot, self.recipe, layouts)

    def _aim(self, effects: Sequence[Effect]) -> Track:
        """Track the effects' target: the user's point, or a point clear of the kept mattes. Empty if they choose their own."""
        survey = self._survey
        if self.is_given:
            return []
        if self.point and any(effect.spot for effect in effects):
            frame, point = self.point
            row, column = point_on_stage(self.shot.level, frame, point.x, point.y)
            return survey.shot.track(frame, row, column)
        if self.region.kept is None:
            return []
        free = self._find_free_point(effects, survey.lay_out(effects, []))
        return survey.shot.track(*free) if free else []

    def _find_free_point(
        self, effects: Sequence[Effect], layouts: Sequence[ShotLayout]
    ) -> tuple[int, float, float] | None:
        """Return (frame, row, column) of an unobstructed point, if a kept matte hides a site in the middle of the shot."""
        assert self.region.kept is not None
        views = self._survey.shot.views
        view = views[len(views) // 2]
        kept = self.region.kept[self.shot.first + view.frame]
        point = self._probe(layouts).find_free_point(effects, view, kept)
        return point and (view.frame, *point)

    def find_motion_blur(self, frame: int, picture: np.ndarray, seen: Seen) -> np.ndarray | None:
        """Estimate the kernel of a frame's camera motion blur. ``picture`` is the frame at any size."""
        moved = self.shot.moved
        if len(moved) < 2 or seen.mattes is None:
            return None
        row = min(max(frame - self.frames.start, 1), len(moved) - 1)
        right, down = (moved[row] - moved[row - 1]).tolist()
        return motion_blur(picture, total_share(seen.mattes.parts, *FOREGROUND), (right, down))


class Placements:
    """The :class:`Placement` of each shot of the footage.

    If ``effect.place`` has several points in a shot, the last is used. A point without a time is the default for the other shots,
    and a point whose time is outside the footage is assigned to the nearest frame.
    """

    def __init__(self, footage: Footage, recipe: Recipe, region: Region | None = None) -> None:
        count = len(footage.frames)
        self.footage = footage
        self.region = region = region or Region.of_whole_frames(count)
        self._has_point = bool(recipe.effect.place)
        points = parse_place(recipe.effect.place)
        timed = [
            (p.frame_in(footage.frames, footage.times), p) for p in points if p.moment is not None
        ]
        timed.sort(key=lambda item: 0 <= item[0] < count)
        self.shots: list[Placement] = []
        for shot in footage.camera.shots:
            options = [(0, point) for point in points if point.moment is None]
            options += [(min(max(row, 0), count - 1) - shot.first, point) for row, point in timed]
            last = next((each for each in options[::-1] if 0 <= each[0] < len(shot)), None)
            self.shots.append(Placement(footage, shot, region, recipe, last))
        self._of_row = [each for each in self.shots for _ in range(len(each.shot))]

    def of_frame(self, frame: int) -> Placement:
        return self._of_row[frame - self.footage.frames.start]

    @property
    def first(self) -> Placement:
        """The placement of the first shot that has a mask."""
        rows = (row for row, box in enumerate(self.region.bounds) if box is not None)
        return self._of_row[next(rows, 0)]

    @cached_property
    def has_edge(self) -> bool:
        """Whether the region is less than the whole frame in any shot. This reads a mask of each."""
        return sum(each.has_edge for each in self.shots) > 0

    def layouts(self, effects: Sequence[Effect]) -> Sequence[ShotLayout]:
        """Return each frame's layout, computed lazily per shot, or an empty sequence if no effect needs layouts."""
        may_move = self._has_point or self.region.kept is not None
        is_needed = any("layout" in each.needs or (each.spot and may_move) for each in effects)
        return _Layouts(self._of_row, effects) if is_needed else ()


@dataclass(frozen=True)
class _Layouts(Sequence[ShotLayout]):
    """The layout of each frame of the footage. A shot is surveyed only when one of its frames is read."""

    placements: Sequence[Placement]
    effects: Sequence[Effect]

    def __len__(self) -> int:
        return len(self.placements)

    def __getitem__(self, index: Any) -> Any:
        rows = range(len(self))[index]
        if isinstance(rows, range):
            return [self[row] for row in rows]
        placement = self.placements[rows]
        return placement.lay_out(self.effects)[rows - placement.shot.first]
