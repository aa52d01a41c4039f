"""The placement of one sound's edit in each shot: its camera, plane, sites and occluders."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from typing import Any

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink, size_within
from soundini.config.pointing import Point, parse_place
from soundini.config.recipe import Recipe
from soundini.config.section import Section
from soundini.kit.compose import Composition, Take
from soundini.kit.effect import Effect
from soundini.kit.ground import vanishing_row
from soundini.kit.layout import ShotLayout
from soundini.kit.scene import Moment, Scene
from soundini.kit.water import HAS_GROUND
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
from soundini.rendering.placement.region import Region
from soundini.rendering.placement.sites import (
    Site,
    find_pieces,
    measure_cover,
    measure_headroom,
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
from soundini.scene.mattes import Mattes
from soundini.scene.parts import FOREGROUND, LIVING, PARTS, total_share
from soundini.scene.picture import find_backdrop
from soundini.scene.shot import ShotFootage
from soundini.scene.stock import motion_blur
from soundini.sound.hearing.looks import blazes
from soundini.sound.hearing.table import Look

SAMPLES = 3
"""Frames of a shot in which the parser looks at a region."""
ZONES = (("sky",), ("ground", "water"))
"""Parts of the scene in which some sounds cannot be."""
MOSTLY = 0.75
"""Fraction of a region from which it lies in a zone, and fraction of the frame from which it is the whole scene."""
BACKDROP_BORDER = 0.3
"""Fraction of the frame's border that a backdrop covers. A shape that is painted on a wall has a form of its own."""
SMALL_HOLE = 0.2
"""Fraction of the frame up to which a mask only leaves something out, rather than choosing a place for the effect."""
PLANE_ROWS = 90
"""Rows of the masks that a plane is fitted to."""
HIDDEN = 0.35
"""Share of a site from which what is kept hides it."""
TRIED_STRIKES = 6
"""Strikes whose sites are tried, since each has another."""
DETOUR = 0.15
"""Hidden share that a site accepts to stay one frame height nearer to where its effect would stand."""

_Save = Callable[[list[ShotLayout]], None]
RegionTest = Callable[[np.ndarray, np.ndarray], bool]
"""Judges a region by the probabilities of the parts in a frame, and its mask between the bars."""


@dataclass(frozen=True, eq=False)
class Placement:
    """Where an edit stands in one shot. Frames have their numbers in the video, and all is found when it is first asked for.

    Args:
        shot: with the camera's way.
        region: in all frames of the footage.
        point: the frame of the shot in which the user pointed, and where.
        stagings: of the pictures that were asked about, or that a job has stored.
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
    _planes: dict[tuple[Facing, str], tuple[list[TiledPlane], Iterator[TiledPlane]]] = field(
        default_factory=dict, init=False
    )

    @property
    def frames(self) -> range:
        return self.footage.frames[self.shot.first : self.shot.first + len(self.shot)]

    @property
    def framing(self) -> Framing:
        return self.footage.mattes.framing(self.shot)

    @property
    def is_edited(self) -> bool:
        """Whether the shot was not spared when regions were chosen."""
        return bool(self._suited) or not self.region.suited

    @property
    def spills(self) -> bool:
        """Whether the edit may reach beyond its region, and light what is around it."""
        return bool(self.region.chosen) or self.region.is_object or self.recipe.region.spread

    @property
    def is_given(self) -> bool:
        """Whether the user has chosen the region as the place of the edit. Otherwise an effect finds its own."""
        if self.region.chosen and not self.region.is_object:
            return False
        return self.has_edge and not self.only_leaves_out

    @property
    def has_edge(self) -> bool:
        """Whether the region is less than the whole frame."""
        return self._first_mask[0] < 1

    @property
    def only_leaves_out(self) -> bool:
        """Whether the region only spares something small, such as a logo or a subtitle."""
        return not self.recipe.region.spread and self._first_mask[1] > 1 - SMALL_HOLE

    @property
    def is_background(self) -> bool:
        """Whether the background was chosen as the region, because no part suits the sound better."""
        return self._suited == [BACKGROUND]

    @cached_property
    def _first_mask(self) -> tuple[float, float]:
        """The minimum and the mean of the first mask of the shot that is not empty."""
        rows = range(self.shot.first, self.shot.first + len(self.shot))
        mask = self.region.masks[next((i for i in rows if self.region.bounds[i]), rows[0])]
        return float(mask.min()), float(mask.mean())

    def samples(self) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield the arguments of a :data:`RegionTest` in a few early frames that have a mask. The survey parses the same ones."""
        shot, region = self.shot, self.region
        frames = dict.fromkeys([*shot.views, *shot.copies])
        masked = (frame for frame in frames if region.bounds[shot.first + frame] is not None)
        for frame in islice(masked, SAMPLES):
            mask = shot.stage(frame).inside(region.masks[shot.first + frame])
            yield self.footage.mattes.parts(shot.picture(frame)), mask

    def is_a(self, test: RegionTest) -> bool:
        """Return whether the region is an object, or passes a test in any sample. The parser loses a figure in some frames."""
        if test not in self._verdicts:
            self._verdicts[test] = self.region.is_object or any(test(*x) for x in self.samples())
        return self._verdicts[test]

    @cached_property
    def zone(self) -> tuple[str, ...]:
        """The one of :data:`ZONES` in which the region lies, if any. An object or a whole frame can be made of anything."""
        region = self.region
        if region.named:  # the parser can see something else in a small copy of the frame
            return next((zone for zone in ZONES if {*names_in(region.named)} <= {*zone}), ())
        if region.is_object or region.masks[self.shot.first].min() > 0:
            return ()
        if (sample := next(self.samples(), None)) is None:
            return ()
        parts, mask = sample
        mask = shrink(mask, (parts.shape[2], parts.shape[1]))
        shares = (parts * mask).sum((1, 2)) / (mask.sum() + 1e-6)
        return next((zone for zone in ZONES if shares[np.isin(PARTS, zone)].sum() > MOSTLY), ())

    @cached_property
    def occluders(self) -> tuple[str, ...]:
        """The kinds of figure that can stand in front of the region, whenever they enter. It is not meant for them."""
        names = self._suited or names_in(self.region.chosen or self.region.named)
        if self.region.is_object or (names and BACKGROUND not in names):
            return tuple(kind for kind in FOREGROUND if kind not in names)
        if not self.is_background and any(not bystanders(*sample) for sample in self.samples()):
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
        return bool(border.mean() > BACKDROP_BORDER and mask[plain].sum() > mask[~plain].sum())

    @cached_property
    def kept(self) -> KeptInShot:
        return KeptInShot(self.footage, self.shot, self.region.each_kept)

    def staging(self, look: Look) -> Staging:
        if look not in self.stagings:
            self.stagings[look] = self._stage(look)
        return self.stagings[look]

    def _stage(self, look: Look) -> Staging:
        """Stage a picture, unless the user has said where it goes."""
        region = self.region.suited[self.shot.first] if self.region.suited else ""
        is_put = self.point or self.region.added is not None
        if self.is_given or (is_put and region != WORLD if blazes(look) else not region):
            return Staging("site" if blazes(look) else "surface", region)
        staging = stage(self.framing, look, self.recipe, region)
        if not staging.is_world:
            return staging
        layout = self._survey.shot.layout
        filmed = layout.horizon + float(np.median(self.shot.moved[:, 1]))
        horizon = self.stance.horizon(staging.part, filmed if layout.ground > HAS_GROUND else None)
        return replace(staging, horizon=horizon)

    @cached_property
    def stance(self) -> Stance:
        cast, rows = self.region.cast, range(self.shot.first, self.shot.first + len(self.shot))
        return Stance.of([*map(cast.stance, rows)] if cast else [], self.shot, self.framing)

    def vantage(self, staging: Staging) -> Vantage:
        """Return the camera of a place. Behind a subject without feet, that moves with the background."""
        if staging.horizon not in self._vantages:
            moves = np.diff(self.shot.moved, axis=0).tolist()

            def motion(frame: int, row: float, column: float) -> tuple[float, float, float]:
                if staging.is_world and not self.stance.is_cut:
                    return self._survey.shot.ground_motion(frame, row, column)
                return *moves[frame], 0

            self._vantages[staging.horizon] = Vantage.of(
                self.shot, staging.horizon, self.stance, motion
            )
        return self._vantages[staging.horizon]

    @property
    def _suited(self) -> list[str]:
        return names_in(parts_in(self.region.suited[self.shot.first])) if self.region.suited else []

    def choose_facing(self, look: Look) -> Facing:
        """Tell how the surface of a picture faces the camera."""
        staging = self.staging(look)
        if staging.part == "ground":
            return FLOOR
        if staging.mode in ("backdrop", "place"):
            return UPRIGHT
        if staging.part:
            return CEILING
        parts = look.parts
        seen, is_open = self._facing
        if parts[:1] == ("sky",):  # clouds do not lie on the ground
            return VEIL if seen is FLOOR else CEILING if is_open else seen
        return FLOOR if "water" in parts and is_open and seen is not CEILING else seen

    def find_plane(self, look: Look, frame: int) -> np.ndarray:
        """Return the homography from (x, y, 1), in fractions of a frame that has a mask, to the tiles of a picture's plane."""
        facing, part = self.choose_facing(look), self.staging(look).part
        shot = self.shot
        if (facing, part) not in self._planes:
            size = max(2, round(PLANE_ROWS * shot.frame_aspect)), PLANE_ROWS
            region, rows = self.region, range(shot.first, shot.first + len(shot))
            masks = (shrink(region.masks[row], size) for row in rows)
            if part:
                band, spares = band_of(part, size[::-1]), BACKGROUND in self._suited
                masks = (
                    band * mask if spares and (band * mask).max() > 0.5 else band for mask in masks
                )
            vanishing = _find_vanishing_rows(self._survey, shot) if facing is FLOOR else None
            advances = self._survey.advances if facing is FLOOR else ()
            self._planes[facing, part] = (
                [],
                track_plane(masks, shot.matches, facing, vanishing, advances),
            )
        planes, later = self._planes[facing, part]
        planes += islice(later, max(0, self.frames.index(frame) + 1 - len(planes)))
        return planes[self.frames.index(frame)].homography @ np.diag([shot.frame_aspect, 1, 1])

    def find_road_flows(self, frame: int, box: Box, size: tuple[int, int]) -> np.ndarray | None:
        """Return the ground's flow to the next frame and back in a resized crop, ``[2, 2, h, w]``, if the camera drives."""
        if (advance := self._survey.advances[self.frames.index(frame)]) is None:
            return None
        (height, width), aspect = self.region.frame_size, self.shot.frame_aspect
        down, across = box.height / height / size[0], aspect * box.width / width / size[1]
        rows, columns = np.indices(size) + 0.5
        corner = complex(aspect * (box.x / width - 0.5), box.y / height - 0.5)
        moves = advance.flows(corner + across * columns + 1j * down * rows)
        return np.stack([np.real(moves) / across, np.imag(moves) / down], 1)

    def lay_out(self, effects: Sequence[Effect]) -> list[ShotLayout]:
        """Return the layout of each frame, in which some effects are drawn."""
        key = tuple(effects)
        if key not in self._layouts:
            self._layouts[key] = self._survey.lay_out(effects, self._aim(effects))
        if save := self._unsaved.pop(key, None):
            save(self._layouts[key])
        return self._layouts[key]

    def keep_layouts(self, effect: Effect, stored: list[ShotLayout] | None, save: _Save) -> None:
        """Take the layouts that a job has stored for an effect, or else save them when they are next needed."""
        if stored:
            self._layouts[(effect,)] = stored
        else:
            self._unsaved[(effect,)] = save

    def find_headroom(self, effect: Effect) -> float:
        """Return the factor on the height of an effect's own site at which something opaque leaves the subject in view.

        One factor serves the whole shot, so that nothing shrinks as people move. The user's size applies on top of it.
        """
        if self.is_given:
            return 1.0
        settings, layouts, factors = effect.read_settings({}), self.lay_out([effect]), []
        for view in self._survey.shot.views:
            seen = Seen(view.picture, Mattes(view.shares))
            scene = self._stage_scene(effect, settings, seen, layouts, view.frame, 0, view.frame)
            if spot := effect.spot_in(scene):
                depth = scene.depth_of(spot.row * scene.size[0])
                figures, in_front = (scene.layers.hiding(row, LIVING) for row in (0, depth))
                factors.append(measure_headroom(figures, in_front, spot))
        return float(np.quantile(factors or [1], 0.25))

    def find_sites(
        self, effect: Effect, seen: Seen, frame: int, strike: int, onset: int
    ) -> list[Site]:
        """Return where an effect stands at its full amount, whoever draws it: in the user's region, or at its own spot.

        Args:
            strike: the number of the last strike, and ``onset`` its frame.
        """
        settings = effect.read_settings(self.recipe.effect.settings)
        row = frame - self.footage.frames.start
        if self.is_given:
            size = getattr(settings, "size", 1.0)
            sites = find_pieces(self.region.masks[row], self.occluders)
            return [replace(x, width=size * x.width, height=size * x.height) for x in sites]
        if (effect, frame) not in self._sites:
            self._sites[effect, frame] = self._find_own_site(
                effect, settings, seen, frame, strike * effect.strikes, onset
            )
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
        """Return whether what is kept hides the site of one of some effects."""
        if (key := tuple(effects)) not in self._verdicts:
            self._verdicts[key] = self._may_hide and bool(
                self._find_hidden(effects, self.lay_out(effects))
            )
        return self._verdicts[key]

    @cached_property
    def _facing(self) -> tuple[Facing, bool]:
        """The facing that the parser sees, and whether water or clouds may overrule it."""
        if (sample := next(self.samples(), None)) is None:
            return UPRIGHT, True
        parts, mask = sample
        seen = FLOOR if "ground" in self.zone else find_facing(parts, mask)
        return seen, mask.mean() < MOSTLY and bool(self.zone or not self.region.named)

    @property
    def _survey(self) -> Survey:
        return survey_shot(self.footage, self.shot)

    def _aim(self, effects: Sequence[Effect]) -> Track:
        """Follow the point at which effects stand: the user's, or one beside what is kept, if that hides their own."""
        survey = self._survey
        if self.is_given:
            return []
        if self.point and any(effect.spot for effect in effects):
            frame, point = self.point
            return survey.shot.track(
                frame, *point_on_stage(self.shot.level, frame, point.x, point.y)
            )
        if not self._may_hide or not (
            found := self._find_hidden(effects, survey.lay_out(effects, []))
        ):
            return []
        frame, costs = found
        row, column = (
            (int(at) + 0.5) / len(costs) for at in np.unravel_index(costs.argmin(), costs.shape)
        )
        return survey.shot.track(frame, row, column)

    @property
    def _may_hide(self) -> bool:
        return self.region.kept is not None and not self.is_given

    def _find_hidden(
        self, effects: Sequence[Effect], layouts: Sequence[ShotLayout]
    ) -> tuple[int, np.ndarray] | None:
        """Find a site that is hidden in the middle of the shot. Return that frame, and how badly each place would suit it."""
        assert self.region.kept is not None
        views = self._survey.shot.views
        view = views[len(views) // 2]
        stage = self.shot.level.stage(view.frame)
        kept = self.region.kept[self.shot.first + view.frame]
        kept = stage.levelled(stage.fitted(kept, view.colors.shape[:2]))
        seen = Seen(view.picture, Mattes(view.shares))
        rows, columns = (np.indices(kept.shape) + 0.5) / len(kept)
        border = np.minimum(
            np.minimum(rows - 0.25, 1.08 - rows), np.minimum(columns, columns[:, ::-1])
        )
        for effect in effects:
            settings = effect.read_settings(self.recipe.effect.settings)
            for strike in range(TRIED_STRIKES if effect.strikes else 1):
                scene = self._stage_scene(
                    effect, settings, seen, layouts, view.frame, strike, view.frame
                )
                if (spot := effect.spot_in(scene)) is None:
                    continue
                cover = measure_cover(kept, spot)
                away = np.hypot(rows - spot.row, columns - spot.column)
                if cover.flat[away.argmin()] > HIDDEN:
                    floats = spot.is_foot * (1 - view.parts("ground", "water") * (1 - kept))
                    crowd = measure_cover(view.parts(*LIVING), spot)
                    return view.frame, cover + crowd + DETOUR * (away + floats) + (border < 0.2)
        return None

    def _find_own_site(
        self, effect: Effect, settings: Section, seen: Seen, frame: int, strike: int, onset: int
    ) -> list[Site]:
        assert seen.mattes is not None
        shot, first = self.shot.level, self.frames.start
        stage = shot.stage(frame - first, self.footage.camera.pixel_aspect)
        size = size_within(
            [*map(round, stage.size_of(seen.picture.shape[:2]))], self.recipe.region.detail
        )
        picture = stage.unfaded(
            stage.levelled(stage.fitted(seen.picture, (max(16, size[0]), max(16, size[1]))))
        )
        staged = Seen(picture, seen.mattes.levelled(stage))
        layouts = self.lay_out([effect])
        scene = self._stage_scene(
            effect, settings, staged, layouts, frame - first, strike, max(0, onset - first)
        )
        if (spot := effect.spot_in(scene)) is None:
            return []
        height = scene.size[0]
        site = Site.from_stage(
            shot, frame - first, spot, scene.depth_of(spot.row * height) / height
        )
        # A vehicle that burns is not in front of its fire.
        is_near = (
            np.hypot(
                scene.coarse_grid[0] - spot.row * height,
                scene.coarse_grid[1] - spot.column * height,
            )
            < 0.05 * height
        )
        burns = not effect.strikes and (scene.coarse_parts("vehicle")[is_near] > 0.5).any()
        return [replace(site, occluders=LIVING) if burns else site]

    def find_motion_blur(self, frame: int, picture: np.ndarray, seen: Seen) -> np.ndarray | None:
        """Return the kernel by which the camera's motion has blurred a frame, given its picture at any size."""
        moved = self.shot.moved
        if len(moved) < 2 or seen.mattes is None:
            return None
        row = min(max(frame - self.frames.start, 1), len(moved) - 1)
        right, down = (moved[row] - moved[row - 1]).tolist()
        return motion_blur(picture, total_share(seen.mattes.parts, *FOREGROUND), (right, down))

    def _stage_scene(
        self,
        effect: Effect,
        settings: Section,
        staged: Seen,
        layouts: Sequence[ShotLayout],
        frame: int,
        strike: int,
        onset: int,
    ) -> Scene:
        """Return the scene in which an effect would be drawn without a mask. Frames count from the shot's first."""
        moved = len(staged.picture) * self.shot.level.moved
        camera, since = (
            tuple(each.tolist()) for each in (moved[frame], moved[frame] - moved[onset])
        )
        time = float(self.footage.times[self.shot.first + frame])
        take = Take(
            effect,
            settings,
            1.0,
            [Moment(time, strike=strike, camera=camera, camera_since_onset=since)],
        )
        whole = np.ones(staged.picture.shape[:2], np.float32)
        return Composition(
            staged, whole, [take], seed=self.recipe.seed, spread=False, layout=layouts[frame]
        ).scene


def _find_vanishing_rows(survey: Survey, shot: ShotFootage) -> list[float] | None:
    """Return the row of each frame at which the ground would vanish, or None if the shot shows none."""
    layout, level = survey.shot.layout, shot.level
    if layout.ground <= HAS_GROUND:
        return None
    rows = (vanishing_row(layout.horizon + down) for down in level.moved[:, 1])
    return [point_in_frame(level, n, row, level.aspect / 2)[1] for n, row in enumerate(rows)]


class Placements:
    """The :class:`Placement` of each shot of some footage.

    Of the points of ``effect.place``, the last one in a shot counts. One without a moment is for all other shots, and one
    outside the footage is taken for the nearest frame.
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
            own = [(0, point) for point in points if point.moment is None]
            own += [(min(max(row, 0), count - 1) - shot.first, point) for row, point in timed]
            last = next((each for each in own[::-1] if 0 <= each[0] < len(shot)), None)
            self.shots.append(Placement(footage, shot, region, recipe, last))
        self._of_row = [each for each in self.shots for _ in range(len(each.shot))]

    def of_frame(self, frame: int) -> Placement:
        return self._of_row[frame - self.footage.frames.start]

    @property
    def first(self) -> Placement:
        """That of the first shot with a mask."""
        rows = (row for row, box in enumerate(self.region.bounds) if box is not None)
        return self._of_row[next(rows, 0)]

    @cached_property
    def has_edge(self) -> bool:
        """Whether the region is less than the whole frame in any shot. This reads a mask of each."""
        return sum(each.has_edge for each in self.shots) > 0

    def layouts(self, effects: Sequence[Effect]) -> Sequence[ShotLayout]:
        """Return the layout of each frame, or none if no effect needs it. A shot is surveyed when a frame of it is needed."""
        may_move = self._has_point or self.region.kept is not None
        is_needed = any("layout" in each.needs or (each.spot and may_move) for each in effects)
        return _Layouts(self._of_row, effects) if is_needed else ()


@dataclass(frozen=True)
class _Layouts(Sequence[ShotLayout]):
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
