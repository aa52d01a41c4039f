"""Find where a drawn effect would stand in a shot, without drawing it.

Sampled fires, explosions and lightning use the drawn effect's position, so that both agree. An effect returns a *spot*, its
position and size on the *stage*: the frame without black bars and camera roll. Frame indices are relative to the shot.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from soundini.base.resize import size_within
from soundini.config.recipe import Recipe
from soundini.config.section import Section
from soundini.kit.compose import Composition, Take
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout, View
from soundini.kit.scene import Moment, Scene
from soundini.rendering.placement.sites import Site, measure_cover, measure_headroom
from soundini.scene.footage import Footage, Seen
from soundini.scene.mattes import Mattes
from soundini.scene.parts import LIVING
from soundini.scene.shot import ShotFootage

_HIDDEN_SHARE = 0.35  # a spot is hidden if the user's kept mattes cover this fraction of it
_TRIED_ONSETS = 6  # explosions and lightning change their spot at each onset, so try several
_DISTANCE_COST = 0.15  # cost per frame height of moving a spot; a fully hidden spot costs 1


@dataclass(frozen=True)
class Probe:
    """Finds the spots of effects in one shot, given the layout of each of its frames."""

    footage: Footage
    shot: ShotFootage
    recipe: Recipe
    layouts: Sequence[ShotLayout]

    def find_site(
        self, effect: Effect, seen: Seen, frame: int, onset: int, onset_frame: int
    ) -> Site | None:
        """Return an effect's site in a frame. ``onset`` is the ID of the sound's latest onset."""
        assert seen.mattes is not None
        stage = self.shot.level.stage(frame, self.footage.camera.pixel_aspect)
        full_size = [*map(round, stage.size_of(seen.picture.shape[:2]))]
        height, width = (max(16, x) for x in size_within(full_size, self.recipe.region.detail))
        image = stage.unfaded(stage.levelled(stage.fitted(seen.picture, (height, width))))
        staged = Seen(image, seen.mattes.levelled(stage))
        settings = effect.read_settings(self.recipe.effect.settings)
        scene = self._scene(effect, settings, staged, frame, onset * effect.strikes, onset_frame)
        if (spot := effect.spot_in(scene)) is None:
            return None
        depth = scene.depth_of(spot.row * height) / height
        site = Site.from_stage(self.shot.level, frame, spot, depth)
        rows, columns = scene.coarse_grid
        is_near = np.hypot(rows - spot.row * height, columns - spot.column * height) < 0.05 * height
        if not effect.strikes and (scene.coarse_parts("vehicle")[is_near] > 0.5).any():
            return replace(site, occluders=LIVING)  # a burning vehicle is not in front of its fire
        return site

    def find_headroom(self, effect: Effect, views: Sequence[View]) -> float:
        """Return the factor on the height of an effect's spot at which it hides little of the figures in most ``views``."""
        settings, factors = effect.read_settings({}), []
        for view in views:
            scene = self._view_scene(effect, settings, view, 0)
            if spot := effect.spot_in(scene):
                depth = scene.depth_of(spot.row * scene.size[0])
                figures, in_front = (scene.layers.hiding(row, LIVING) for row in (0, depth))
                factors.append(measure_headroom(figures, in_front, spot))
        return float(np.quantile(factors or [1], 0.25))

    def find_free_point(
        self, effects: Sequence[Effect], view: View, kept: np.ndarray
    ) -> tuple[float, float] | None:
        """Return the row and column of a better point if the alpha ``kept`` hides the spot of some effect, or else None."""
        stage = self.shot.level.stage(view.frame)
        kept = stage.levelled(stage.fitted(kept, view.colors.shape[:2]))
        rows, columns = (np.indices(kept.shape) + 0.5) / len(kept)
        to_border = np.min([rows - 0.25, 1.08 - rows, columns, columns[:, ::-1]], 0)
        for effect in effects:
            settings = effect.read_settings(self.recipe.effect.settings)
            for onset in range(_TRIED_ONSETS if effect.strikes else 1):
                spot = effect.spot_in(self._view_scene(effect, settings, view, onset))
                if spot is None:
                    continue
                cover = measure_cover(kept, spot)
                distance = np.hypot(rows - spot.row, columns - spot.column)
                if cover.flat[distance.argmin()] > _HIDDEN_SHARE:
                    off_ground = spot.is_foot * (1 - view.parts("ground", "water") * (1 - kept))
                    costs = cover + measure_cover(view.parts(*LIVING), spot)
                    costs = costs + _DISTANCE_COST * (distance + off_ground) + (to_border < 0.2)
                    return float(rows.flat[costs.argmin()]), float(columns.flat[costs.argmin()])
        return None

    def _view_scene(self, effect: Effect, settings: Section, view: View, onset: int) -> Scene:
        staged = Seen(view.picture, Mattes(view.shares))
        return self._scene(effect, settings, staged, view.frame, onset, view.frame)

    def _scene(
        self, effect: Effect, settings: Section, staged: Seen, frame: int, onset: int, since: int
    ) -> Scene:
        """Build the scene that an effect would be drawn into without a mask. ``since`` is the frame of the latest onset."""
        moved = len(staged.picture) * self.shot.level.moved
        moment = Moment(
            float(self.footage.times[self.shot.first + frame]),
            strike=onset,
            camera=tuple(moved[frame].tolist()),
            camera_since_onset=tuple((moved[frame] - moved[since]).tolist()),
        )
        takes = [Take(effect, settings, 1.0, [moment])]
        mask, layout = np.ones(staged.picture.shape[:2], np.float32), self.layouts[frame]
        return Composition(
            staged, mask, takes, seed=self.recipe.seed, spread=False, layout=layout
        ).scene
