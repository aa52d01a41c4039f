"""Refine the scene parser's coarse ground with SAM.

In one frame, SAM is prompted with points until its segments cover the likely ground. Each segment is accepted or rejected as a
whole. Their union is then tracked as one object, so that an object on the ground does not flicker.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import cv2
import numpy as np

from soundini.base.pixels import smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import distance_to_edge
from soundini.scene.objects.logits import Sighting, nowhere, overlap, stretch
from soundini.scene.objects.prompts import Prompt
from soundini.scene.objects.seeking import MIN_MEMORY_QUALITY, best_proposal

if TYPE_CHECKING:
    from soundini.models.sam import Encoded, Proposal, Sam

_MAX_POINTS = 24
_MIN_HALF_WIDTH = 1.3
"""Minimum half-width of an area that gets a point prompt, in pixels of SAM's output."""
_MIN_SCORE = 0.35
_DUPLICATE_IOU = 0.85
_SURROUNDINGS = np.ones((11, 11), np.uint8)
"""Pixels within this kernel of a ground segment, but outside it, get a vote against ground. In pixels of SAM's output."""


class GroundSeeker:
    """Finds the ground in whole frames. It has the interface of ``NetworkSeeker``, but ignores prompts and guesses.

    Args:
        parsed: the parser's probability of the ground in the frame that is given to :meth:`pick`.
    """

    def __init__(self, sam: Sam, parsed: np.ndarray) -> None:
        self._sam = sam
        self._parsed = parsed

    def pick(self, image: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        encoded = self._sam.encode(image)
        side = encoded.maps[0].shape[-1]
        parsed = shrink(self._parsed, (side, side))
        segments = self._segments(encoded, parsed)
        voted = _vote(parsed, segments)
        if not segments or voted.max() <= 0.5:
            return Sighting(nowhere(image.shape))
        nearest = max((each for each, _ in segments), key=lambda x: overlap(x.logits, voted - 0.5))
        memory = self._sam.remember(encoded, replace(nearest, logits=20 * voted - 10))
        # A second pass with this memory removes the seams between the segments.
        return replace(self.find(image, voted, [memory], ()), memory=memory)

    def find(
        self,
        image: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        encoded = self._sam.encode(image)
        best = best_proposal(self._sam.propose(encoded, (), memories))
        memory = self._sam.remember(encoded, best) if best.quality > MIN_MEMORY_QUALITY else None
        # The network draws the ground a little too small, and is uncertain at the border of its input.
        logits = np.pad(best.logits[2:-2, 2:-2], 2, "edge") + 0.5
        return Sighting(stretch(logits, image.shape), memory)

    def _segments(self, encoded: Encoded, parsed: np.ndarray) -> list[tuple[Proposal, float]]:
        """Return segments that cover the likely ground and its border, each with a score, the best first."""
        uncovered = cv2.dilate((parsed > 0.25).view(np.uint8), np.ones((5, 5), np.uint8))
        found = []
        for _ in range(_MAX_POINTS):
            depths = distance_to_edge(uncovered)
            row, column = divmod(int(cv2.blur(depths, (3, 3)).argmax()), len(uncovered))
            if (depth := depths[row, column]) < _MIN_HALF_WIDTH:
                break
            point = (column + 0.5) / len(uncovered), (row + 0.5) / len(uncovered), 1
            scored = [(each, _score(each)) for each in self._sam.propose(encoded, [point])]
            if usable := [each for each in scored if each[1] > _MIN_SCORE]:
                purest, _ = max(usable, key=lambda x: x[1] * (1 + _purity(parsed, x[0].logits)))
                uncovered[purest.logits > 0] = 0
                found += usable
            cv2.circle(uncovered, (column, row), int(max(3, 0.8 * depth)), 0, -1)
        return sorted(found, key=lambda each: -each[1])


def _score(segment: Proposal) -> float:
    """Rate a segment by SAM's predicted quality times its stability, which is how little it depends on the threshold."""
    return segment.quality * (segment.logits > 1).sum() / max(1, (segment.logits > -1).sum())


def _purity(parsed: np.ndarray, logits: np.ndarray) -> float:
    """Return 1 if the parser labels all or none of a segment as ground, and 0 for an even mixture."""
    return abs(2 * float(parsed[logits > 0].mean()) - 1)


def _vote(parsed: np.ndarray, segments: Sequence[tuple[Proposal, float]]) -> np.ndarray:
    """Return the probability of the ground, by the parser's mean in each segment. Outside the segments, the parser decides."""
    certain = smoothstep(cv2.erode(parsed, np.ones((3, 3), np.uint8)), 0.85, 0.97)
    weights = 0.02 + 0.05 * certain
    votes, voters = weights * parsed, []
    for segment, score in segments:
        logits = segment.logits
        if any(overlap(logits, other) > _DUPLICATE_IOU for other in voters):
            continue
        voters.append(logits)
        share = float(parsed[logits > 0].mean())
        alpha = smoothstep(logits + 0.5 * (share > 0.5), -1.5, 1.5)
        weight = score**4 * (_purity(parsed, logits) + 0.1) ** 2
        votes += weight * alpha * smoothstep(share, 0.4, 0.85)
        weights += weight * alpha
        if share > 0.7:
            near = cv2.blur(cv2.dilate(alpha, _SURROUNDINGS), (5, 5))
            weights += 0.1 * weight * (1 - certain) * near * (1 - alpha)
    # One segment may hold both an ice rink and its walls, so stay near the parser's ground.
    near = cv2.dilate(parsed, np.ones((5, 5), np.uint8))
    return smoothstep(votes / weights, 0.25, 0.75) * smoothstep(near, 0.2, 0.45)
