"""Mattes by the large parser, which looks at each shot before it parses a frame."""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from pathlib import Path

import numpy as np

from soundini.base.dnn import logit
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.scene.crops import AdaptedParser, crop_figures, paste_logits, surround
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import Footage
from soundini.scene.framing import Framing
from soundini.scene.large_parser import LargeParser
from soundini.scene.legs import open_gaps
from soundini.scene.mattes import KEYFRAME_STEP, Correct, Mattes, ParsedMattes, SizedFrame
from soundini.scene.parts import FOREGROUND, total_share, with_front
from soundini.scene.picture import brighten
from soundini.scene.propagation import Carried
from soundini.scene.shot import ShotFootage

GLIMPSES = 3
"""Pictures of a shot by which the large parser decides, at most."""
LARGE_CROP = 120
"""Side of a crop, in cells, below which the whole frame counts less and less. It shows small figures as blobs."""
VEHICLE_BIAS = -1.2
DARK_BIAS = 1.0
"""Added to the logits of a crop. Vehicles come out too wide, and have no limbs to lose; in the dark, heads come out faint."""


class FineMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` for one footage. What is found in a file is kept in the store.

    Its ``parser`` stays the small one, so that an object is followed only once, whatever the mattes.
    """

    def __init__(self, footage: Footage, video: Path | None) -> None:
        self.parser = footage.mattes.parser
        self._footage = footage
        self._video = video
        self._source = lru_cache(2)(self._new_source)
        self._framings: dict[ShotFootage, Framing] = {}

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self._source(None, is_rough=True).parts(picture)

    def framing(self, shot: ShotFootage) -> Framing:
        if shot not in self._framings:
            own = self._new_source(shot, is_rough=True)
            is_tabletop = bool(own.once([], lambda: np.array([own.parser.sees_tabletop()]))[0])
            self._framings[shot] = own.framing(shot, is_tabletop=is_tabletop)
        return self._framings[shot]

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        shot = self._footage.shot_of(first - self._footage.frames.start)
        is_one_picture = self._footage.is_still or len(shot) <= KEYFRAME_STEP
        return self._source(None if is_one_picture else shot).follow(pictures, first, tracker)

    def _new_source(self, shot: ShotFootage | None, *, is_rough: bool = False) -> CroppingMattes:
        glimpses = (
            [brighten(shot.picture(frame)) for frame in shot.glimpses(GLIMPSES)] if shot else []
        )
        parser = LargeParser(self.parser, glimpses, is_rough=is_rough)
        return CroppingMattes(parser, self._video and StoredClip(self._video, parser.fingerprint))


class CroppingMattes(ParsedMattes[LargeParser]):
    """Parses half as many keyframes, and crops around their figures. Between them, it parses only crops."""

    step = 2 * KEYFRAME_STEP
    agreement = 0.85
    least_gap = 1

    def keyframe(self, frame: SizedFrame, before: Carried | None = None) -> np.ndarray:
        front = _front(parsed := self.parse(frame))
        carried = _front(before.matte) if before else front

        def refine() -> np.ndarray:
            suspected = front * (1 + 2 * surround(carried))  # faint, but where a figure was
            crops = crop_figures(suspected, frame.exposed, self.parser.small)
            crops = [crop for crop in crops if crop.area < front.size / 2]  # others show no more
            logits = [shrink(logit(crop.front, 0.03), crop.size) for crop in crops]
            for number, (crop, own) in enumerate(zip(crops, logits, strict=True)):
                own += min(1, crop.area**0.5 / LARGE_CROP) * logit(front[crop.cells], 0.005)
                wheeled = total_share(parsed, "vehicle")[crop.cells].sum() / front[crop.cells].sum()
                own += DARK_BIAS * frame.darkness + VEHICLE_BIAS * wheeled
                if number < 2:
                    own += shrink(self.parser.figure_logits(crop.picture), crop.size)
            return _with_gaps(paste_logits(front, crops, logits, [carried]), parsed, frame)

        refined = self.once([frame.picture, np.array(frame.source.shape), carried], refine)
        return with_front(super().keyframe(frame, before), refined)

    def corrector(self, *ends: tuple[SizedFrame, np.ndarray]) -> Correct:
        known = [_front(parts) for _, parts in ends]
        adapted = AdaptedParser(
            (crop, front)
            for (frame, _), front in zip(ends, known, strict=True)
            for crop in crop_figures(front, frame.exposed, self.parser.small)
        )

        def correct(frame: SizedFrame, mixed: np.ndarray, guesses: Sequence[Carried]) -> np.ndarray:
            front = _front(mixed)

            def refine() -> np.ndarray:
                crops = crop_figures(1.2 * front, frame.exposed, self.parser.small)
                # The flow loses limbs, so it says nothing against what is beside a figure.
                prior = 0.8 * logit(np.maximum(front, surround(front) / 2), 0.02)
                logits = [adapted(crop) + prior[crop.cells] for crop in crops]
                pasted = paste_logits(front, crops, logits, [_front(x.matte) for x in guesses])
                return _with_gaps(pasted, mixed, frame)

            inputs = [frame.picture, np.array(frame.source.shape), front, *known]
            return with_front(mixed, self.once(inputs, refine))

        return correct


def _with_gaps(front: np.ndarray, parts: np.ndarray, frame: SizedFrame) -> np.ndarray:
    wheeled = np.minimum(front, total_share(parts, "vehicle"))
    return wheeled + open_gaps(front - wheeled, total_share(parts, "ground"), frame.exposed)


def _front(parts: np.ndarray) -> np.ndarray:
    return total_share(parts, *FOREGROUND)
