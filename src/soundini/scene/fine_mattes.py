"""Mattes by the large parser, which looks at each shot before it parses a frame."""

from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path

import numpy as np

from soundini.scene.figures import FigureTracker
from soundini.scene.footage import Footage
from soundini.scene.large_parser import LargeParser
from soundini.scene.mattes import KEYFRAME_STEP, Mattes, ParsedMattes
from soundini.scene.shot import ShotFootage
from soundini.scene.store import StoredClip

GLIMPSES = 3
"""Pictures of a shot by which the large parser decides, at most."""


class FineMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` for one footage. What is found in a file is kept in the store.

    Its ``parser`` stays the small one, so that an object is followed only once, whatever the mattes.
    """

    def __init__(self, footage: Footage, video: Path | None) -> None:
        self.parser = footage.mattes.parser
        self._footage = footage
        self._video = video
        self._source = lru_cache(2)(self._new_source)

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self._source(None).parts(picture)

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        shot = self._footage.shot_of(first - self._footage.frames.start)
        is_one_picture = self._footage.is_still or len(shot) <= KEYFRAME_STEP
        return self._source(None if is_one_picture else shot).follow(pictures, first, tracker)

    def _new_source(self, shot: ShotFootage | None) -> ParsedMattes:
        glimpses = [shot.picture(frame) for frame in shot.glimpses(GLIMPSES)] if shot else []
        parser = LargeParser(self.parser, glimpses)
        return ParsedMattes(parser, self._video and StoredClip(self._video, parser.fingerprint))
