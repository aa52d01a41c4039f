"""Compute fine mattes: the large parser (DINOv2) segments keyframes, and figures are segmented again in enlarged crops.

A figure is a person, an animal or a vehicle. ``front`` is the per-pixel probability of all figures together.

Graffiti or smoke can be taken for a part of a small figure, and the ground in a narrow gap between legs can stay in its matte.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from pathlib import Path

import numpy as np

from soundini.base.dnn import logit
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.scene.crops import AdaptedParser, crop_figures, paste_logits, surround
from soundini.scene.exposure import brighten
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import Footage
from soundini.scene.framing import Framing
from soundini.scene.large_parser import LargeParser
from soundini.scene.legs import open_gaps
from soundini.scene.mattes import KEYFRAME_STEP, Correct, Mattes, ParsedMattes, SizedFrame
from soundini.scene.parts import FOREGROUND, total_share, with_front
from soundini.scene.propagation import Carried
from soundini.scene.shot import ShotFootage, spread_evenly

_SHOT_SAMPLES = 3
"""Number of frames that the large parser samples to make its decisions for a whole shot."""
_LARGE_CROP_SIDE = 120
"""Below this crop side, in output pixels, the whole-frame result gets less weight, since it shows small figures as blobs."""
_VEHICLE_BIAS = -1.2
"""Added to the logits of a crop with vehicles. They come out too wide, and have no thin limbs that shrinking would remove."""
_DARK_BIAS = 1.0
"""Added to the logits of a crop in dark frames, where heads get low probabilities."""


class FineMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` for one footage. Results for a ``video`` file are cached on disk.

    ``parser`` is still the small parser, so that fine and quick mattes share the cached results of object tracking.
    """

    def __init__(self, footage: Footage, video: Path | None, device: str = "cpu") -> None:
        self.parser = footage.mattes.parser
        self._footage = footage
        self._video, self._device = video, device
        self._source = lru_cache(2)(self._new_source)
        self._framings: dict[ShotFootage, Framing] = {}

    def parts(self, image: np.ndarray) -> np.ndarray:
        return self._source(None, is_rough=True).parts(image)

    def framing(self, shot: ShotFootage) -> Framing:
        if shot not in self._framings:
            source = self._new_source(shot, is_rough=True)
            verdict = source.compute_once([], lambda: np.array([source.parser.sees_tabletop()]))
            self._framings[shot] = source.framing(shot, is_tabletop=bool(verdict[0]))
        return self._framings[shot]

    def follow(
        self, images: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        shot = self._footage.shot_of(first - self._footage.frames.start)
        is_brief = self._footage.is_still or len(shot) <= KEYFRAME_STEP
        return self._source(None if is_brief else shot).follow(images, first, tracker)

    def _new_source(self, shot: ShotFootage | None, *, is_rough: bool = False) -> CroppingMattes:
        samples = []
        if shot:
            frames = spread_evenly(list(shot.copies), _SHOT_SAMPLES)
            samples = [brighten(shot.picture(frame)) for frame in frames]
        parser = LargeParser(self.parser, samples, is_rough=is_rough, device=self._device)
        return CroppingMattes(parser, self._video and StoredClip(self._video, parser.fingerprint))


class CroppingMattes(ParsedMattes[LargeParser]):
    """Parses half as many keyframes as its base class, plus crops around their figures. Between keyframes, only crops."""

    step = 2 * KEYFRAME_STEP
    min_iou = 0.85

    def keyframe(self, frame: SizedFrame, before: Carried | None = None) -> np.ndarray:
        front = _front(parsed := self.parse(frame))
        carried = _front(before.matte) if before else front

        def refine() -> np.ndarray:
            suspected = front * (1 + 2 * surround(carried))  # faint, but where a figure was
            crops = crop_figures(suspected, frame.exposed, self.parser.small)
            # A larger crop would show no more than the whole frame does.
            crops = [crop for crop in crops if crop.area < front.size / 2]
            logits = [shrink(logit(crop.front, 0.03), crop.size) for crop in crops]
            for number, (crop, total) in enumerate(zip(crops, logits, strict=True)):
                in_frame = front[crop.cells]
                total += min(1, crop.area**0.5 / _LARGE_CROP_SIDE) * logit(in_frame, 0.005)
                vehicle_share = total_share(parsed, "vehicle")[crop.cells].sum() / in_frame.sum()
                total += _DARK_BIAS * frame.darkness + _VEHICLE_BIAS * vehicle_share
                if number < 2:  # DINOv2 is slow, so it gets only the largest crops
                    total += shrink(self.parser.figure_logits(crop.image), crop.size)
            return _with_gaps(paste_logits(front, crops, logits, [carried]), parsed, frame)

        refined = self.compute_once([frame.resized, np.array(frame.source.shape), carried], refine)
        return with_front(super().keyframe(frame, before), refined)

    def corrector(self, *ends: tuple[SizedFrame, np.ndarray]) -> Correct:
        end_fronts = [_front(parts) for _, parts in ends]
        adapted = AdaptedParser(
            (crop, front)
            for (frame, _), front in zip(ends, end_fronts, strict=True)
            for crop in crop_figures(front, frame.exposed, self.parser.small)
        )

        def correct(frame: SizedFrame, mixed: np.ndarray, guesses: Sequence[Carried]) -> np.ndarray:
            front = _front(mixed)

            def refine() -> np.ndarray:
                crops = crop_figures(1.2 * front, frame.exposed, self.parser.small)
                # The flow loses limbs, so the prior is neutral just beside a figure.
                prior = 0.8 * logit(np.maximum(front, surround(front) / 2), 0.02)
                logits = [adapted(crop) + prior[crop.cells] for crop in crops]
                pasted = paste_logits(front, crops, logits, [_front(x.matte) for x in guesses])
                return _with_gaps(pasted, mixed, frame)

            inputs = [frame.resized, np.array(frame.source.shape), front, *end_fronts]
            return with_front(mixed, self.compute_once(inputs, refine))

        return correct


def _with_gaps(front: np.ndarray, parts: np.ndarray, frame: SizedFrame) -> np.ndarray:
    """Open the gaps between the legs of people and animals."""
    vehicles = np.minimum(front, total_share(parts, "vehicle"))
    return vehicles + open_gaps(front - vehicles, total_share(parts, "ground"), frame.exposed)


def _front(parts: np.ndarray) -> np.ndarray:
    return total_share(parts, *FOREGROUND)
