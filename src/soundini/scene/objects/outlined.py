"""Add SAM's outline of the ground to the mattes of each frame.

SAM starts from the scene parser's ground in an early frame of each shot, and tracks it from there.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache

import numpy as np

from soundini.base.resize import fit_within
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import FootageReader
from soundini.scene.ground import GROUND
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.followed import SEARCHED_FRAMES, FollowedMattes
from soundini.scene.objects.following import READ_SIDE, load_network
from soundini.scene.objects.ground_carrying import GROUND_LOGITS_SIDE
from soundini.scene.objects.pending import (
    FollowingMattes,
    PendingObject,
    follow_later,
    following_ahead,
)
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parts import total_share
from soundini.scene.shot import ShotFootage

_MIN_GROUND_AREA = 0.03
"""Minimum fraction of a frame that the ground must cover to be tracked."""


def outline_ground(reader: FootageReader, device: str) -> None:
    """Add SAM's outline of the ground to a reader's footage, if SAM is installed. The outline is computed lazily."""
    footage = reader.read(READ_SIDE)
    mattes = footage.mattes
    if isinstance(mattes, OutlinedMattes) or (network := load_network(device)) is None:
        return
    parsed_source = mattes.others if isinstance(mattes, FollowedMattes) else mattes

    @cache
    def ground_of(shot: ShotFootage) -> list[PendingObject]:
        if shot.idle or (frame := _first_frame_with_ground(shot, mattes)) is None:
            return []
        row = shot.first + frame
        images = reader.scenes(READ_SIDE, range(row, row + 1))
        (first_mattes,) = parsed_source.follow(images, footage.frames[row])
        parsed = total_share(first_mattes.parts, *GROUND)
        return [follow_later(reader, shot, [Prompt(frame, 0, 0, 1, 1)], network, parsed)]

    reader.footage = replace(footage, mattes=OutlinedMattes(mattes, footage.in_pieces(), ground_of))


def _first_frame_with_ground(shot: ShotFootage, mattes: MatteSource) -> int | None:
    images = shot.sample_images(SEARCHED_FRAMES)
    areas = {n: total_share(mattes.parts(image), *GROUND).mean() for n, image in images.items()}
    largest = max(areas.values())
    return next(n for n in areas if 2 * areas[n] > largest) if largest >= _MIN_GROUND_AREA else None


@dataclass(frozen=True, eq=False)
class OutlinedMattes(FollowingMattes):
    """Adds the logits of the ground to the mattes of another source."""

    ground_of: Callable[[ShotFootage], list[PendingObject]]

    def follow(
        self, images: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        start = first - self.footage.frames.start
        shot, frame = self.footage.locate(start)
        with following_ahead(self.ground_of(shot), frame):
            for row, mattes in enumerate(self.others.follow(images, first, tracker), start):
                shot, frame = self.footage.locate(row)
                for ground in self.ground_of(shot):
                    logits = shot.stage(frame).inside(ground.logits(frame))
                    mattes = replace(mattes, ground_logits=fit_within(logits, GROUND_LOGITS_SIDE))
                yield mattes


def pending_objects(mattes: MatteSource) -> list[PendingObject]:
    """Return all objects, including the ground, that a matte source tracks in any shot."""
    if isinstance(mattes, OutlinedMattes):
        grounds = (x for shot in mattes.footage.camera.shots for x in mattes.ground_of(shot))
        return [*pending_objects(mattes.others), *grounds]
    if isinstance(mattes, FollowedMattes):
        selections = map(mattes.selection_of, mattes.footage.camera.shots)
        return [each for selection in selections for each in selection.objects]
    return []
