"""Mattes whose ground SAM has outlined, and followed through each shot."""

from collections.abc import Generator, Iterable, Iterator
from dataclasses import dataclass, replace

import numpy as np

from soundini.base.resize import fit_within
from soundini.events import MaskMade
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import FootageReader
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.followed import (
    FollowedMattes,
    FollowedObjects,
    following,
    frame_of_ground,
)
from soundini.scene.objects.following import READ_SIDE, load_network
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parser import Parser
from soundini.scene.parts import total_share
from soundini.scene.shot import ShotFootage

_KEPT_SIDE = 512
"""Most pixels of the longer side of the logits that a frame keeps."""


def outline_ground(reader: FootageReader, device: str) -> Generator[MaskMade, None, None]:
    """Give the footage of a reader the outline of its ground, unless it has that, or the network is not installed."""
    footage = reader.read(READ_SIDE)
    mattes = footage.mattes
    if isinstance(mattes, OutlinedMattes) or (network := load_network(device)) is None:
        return
    unfollowed = mattes.others if isinstance(mattes, FollowedMattes) else mattes
    prompts: dict[ShotFootage, list[list[Prompt]]] = {shot: [] for shot in footage.camera.shots}
    named = {}
    for shot in prompts:
        if (frame := frame_of_ground(shot, mattes)) is not None:
            row = shot.first + frame
            (seen,) = unfollowed.follow(
                reader.scenes(READ_SIDE, range(row, row + 1)), footage.frames[row]
            )
            prompts[shot] = [[Prompt(frame, 0, 0, 1, 1)]]
            named[shot] = total_share(seen.parts, *GROUND)
    grounds = yield from following(reader, prompts, network, is_optional=True, grounds=named)
    reader.footage = replace(footage, mattes=OutlinedMattes(mattes, grounds))


@dataclass(frozen=True, eq=False)
class OutlinedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` that adds the logits of the ground to what another finds."""

    others: MatteSource
    grounds: FollowedObjects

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
        footage = self.grounds.footage
        found = self.others.follow(pictures, first, tracker)
        for row, mattes in enumerate(found, first - footage.frames.start):
            shot = footage.shot_of(row)
            for ground in self.grounds.shots[shot]:
                logits = ground.logits(0 if footage.is_still else row - shot.first)
                logits = fit_within(shot.stage(row - shot.first).inside(logits), _KEPT_SIDE)
                mattes = replace(mattes, ground_logits=logits)
            yield mattes
