"""Mattes whose ground SAM has outlined, and followed through each shot."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache

import numpy as np

from soundini.base.resize import fit_within
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.followed import FollowedMattes, follow_later, frame_of_ground
from soundini.scene.objects.following import READ_SIDE, load_network
from soundini.scene.objects.ground_carrying import SIDE
from soundini.scene.objects.pending import PendingObject, following_ahead
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parser import Parser
from soundini.scene.parts import total_share
from soundini.scene.shot import ShotFootage


def outline_ground(reader: FootageReader, device: str) -> None:
    """Give the footage of a reader the outline of its ground, if the network is installed. It is found when needed."""
    footage = reader.read(READ_SIDE)
    mattes = footage.mattes
    if isinstance(mattes, OutlinedMattes) or (network := load_network(device)) is None:
        return
    unfollowed = mattes.others if isinstance(mattes, FollowedMattes) else mattes

    @cache
    def ground_of(shot: ShotFootage) -> list[PendingObject]:
        if shot.idle or (frame := frame_of_ground(shot, mattes)) is None:
            return []
        row = shot.first + frame
        pictures = reader.scenes(READ_SIDE, range(row, row + 1))
        (seen,) = unfollowed.follow(pictures, footage.frames[row])
        named = total_share(seen.parts, *GROUND)
        return [follow_later(reader, shot, [Prompt(frame, 0, 0, 1, 1)], network, named)]

    reader.footage = replace(footage, mattes=OutlinedMattes(mattes, footage.in_pieces(), ground_of))


@dataclass(frozen=True, eq=False)
class OutlinedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` that adds the logits of the ground to what another finds.

    Args:
        footage: in pieces, each of which has its own ground.
    """

    others: MatteSource
    footage: Footage
    ground_of: Callable[[ShotFootage], list[PendingObject]]

    @property
    def parser(self) -> Parser:
        return self.others.parser

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self.others.parts(picture)

    def framing(self, shot: ShotFootage) -> Framing:
        return self.others.framing(shot)

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        footage, start = self.footage, first - self.footage.frames.start
        shot = footage.shot_of(start)
        with following_ahead(self.ground_of(shot), start - shot.first):
            for row, mattes in enumerate(self.others.follow(pictures, first, tracker), start):
                shot = footage.shot_of(row)
                for ground in self.ground_of(shot):
                    logits = ground.logits(0 if footage.is_still else row - shot.first)
                    logits = fit_within(shot.stage(row - shot.first).inside(logits), SIDE)
                    mattes = replace(mattes, ground_logits=logits)
                yield mattes


def pending_objects(mattes: MatteSource) -> list[PendingObject]:
    """Return the grounds, figures and things that some mattes follow, in all shots."""
    if isinstance(mattes, OutlinedMattes):
        grounds = (x for shot in mattes.footage.camera.shots for x in mattes.ground_of(shot))
        return [*pending_objects(mattes.others), *grounds]
    if isinstance(mattes, FollowedMattes):
        casts = map(mattes.cast_of, mattes.footage.camera.shots)
        return [each for cast in casts for each in cast.objects]
    return []
