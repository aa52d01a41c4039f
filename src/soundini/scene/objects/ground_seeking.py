"""Let the network outline the ground that the parser has named.

In one frame, points are prompted until segments cover the likely ground. Each segment is ground as a whole or not at all.
Their union is then followed as one object, so that a thing does not come and go between frames.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import cv2
import numpy as np

from soundini.base.pixels import smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import depths_in
from soundini.scene.objects.logits import Sighting, nowhere, overlap, pasted, whole
from soundini.scene.objects.prompts import Prompt
from soundini.scene.objects.seeking import MEMORABLE, surest_of

if TYPE_CHECKING:
    from soundini.models.sam import Encoded, Proposal, Sam

_MOST_POINTS = 24
_THINNEST = 1.3
"""Half the width of what still gets a point, in cells of the network's output."""
_USABLE = 0.35
"""Score from which a segment counts."""
_SAME = 0.85
"""Overlap from which two segments vote only once."""
_NEAR = 11
"""Side of the square around a segment of ground, in cells, within which what it leaves out is taken for a thing."""


class GroundSeeker:
    """Finds the ground in whole frames. Only the frame of a prompt counts, and not its place.

    Args:
        named: the parser's share of the ground in that frame.
    """

    def __init__(self, sam: Sam, named: np.ndarray) -> None:
        self._sam = sam
        self._named = named

    def pick(self, picture: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        encoded = self._sam.encode(picture)
        side = encoded.maps[0].shape[-1]
        named = shrink(self._named, (side, side))
        segments = self._segments(encoded, named)
        voted = _vote(named, segments)
        if not segments or voted.max() <= 0.5:
            return Sighting(nowhere(picture.shape))
        nearest = max((each for each, _ in segments), key=lambda x: overlap(x.logits, voted - 0.5))
        memory = self._sam.remember(encoded, replace(nearest, logits=20 * voted - 10))
        # Found again by its own memory, the mask has no seams, and is like those of the frames that follow.
        return replace(self.find(picture, voted, [memory], ()), memory=memory)

    def find(
        self,
        picture: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        encoded = self._sam.encode(picture)
        best = surest_of(self._sam.propose(encoded, (), memories))
        memory = self._sam.remember(encoded, best) if best.quality > MEMORABLE else None
        # The network draws the ground a little too small, and doubts the border of its input.
        logits = np.pad(best.logits[2:-2, 2:-2], 2, "edge") + 0.5
        return Sighting(pasted(logits, whole(picture.shape), picture.shape), memory)

    def _segments(self, encoded: Encoded, named: np.ndarray) -> list[tuple[Proposal, float]]:
        """Return segments that cover the likely ground and its border, each with a score, the best first."""
        left = cv2.dilate((named > 0.25).view(np.uint8), np.ones((5, 5), np.uint8))
        found = []
        for _ in range(_MOST_POINTS):
            depths = depths_in(left)
            row, column = divmod(int(cv2.blur(depths, (3, 3)).argmax()), len(left))
            if (depth := depths[row, column]) < _THINNEST:
                break
            point = (column + 0.5) / len(left), (row + 0.5) / len(left), 1
            scored = [(each, _score(each)) for each in self._sam.propose(encoded, [point])]
            if usable := [each for each in scored if each[1] > _USABLE]:
                purest, _ = max(usable, key=lambda x: x[1] * (1 + _purity(named, x[0].logits)))
                left[purest.logits > 0] = 0
                found += usable
            cv2.circle(left, (column, row), int(max(3, 0.8 * depth)), 0, -1)
        return sorted(found, key=lambda each: -each[1])


def _score(segment: Proposal) -> float:
    """Rate a segment by its expected quality, and by how little it depends on the threshold."""
    return segment.quality * (segment.logits > 1).sum() / max(1, (segment.logits > -1).sum())


def _purity(named: np.ndarray, logits: np.ndarray) -> float:
    return abs(2 * float(named[logits > 0].mean()) - 1)


def _vote(named: np.ndarray, segments: Sequence[tuple[Proposal, float]]) -> np.ndarray:
    """Return the probability of the ground, by the parser's mean in each segment. Where there is none, the parser's stays."""
    sure = smoothstep(cv2.erode(named, np.ones((3, 3), np.uint8)), 0.85, 0.97)
    weights = 0.02 + 0.05 * sure
    votes, voters = weights * named, []
    for segment, score in segments:
        logits = segment.logits
        if any(overlap(logits, other) > _SAME for other in voters):
            continue
        voters.append(logits)
        share = float(named[logits > 0].mean())
        alpha = smoothstep(logits + 0.5 * (share > 0.5), -1.5, 1.5)
        weight = score**4 * (_purity(named, logits) + 0.1) ** 2
        votes += weight * alpha * smoothstep(share, 0.4, 0.85)
        weights += weight * alpha
        if share > 0.7:
            near = cv2.blur(cv2.dilate(alpha, np.ones((_NEAR, _NEAR), np.uint8)), (5, 5))
            weights += 0.1 * weight * (1 - sure) * near * (1 - alpha)
    # One segment may hold both a rink and its boards.
    near = cv2.dilate(named, np.ones((5, 5), np.uint8))
    return smoothstep(votes / weights, 0.25, 0.75) * smoothstep(near, 0.2, 0.45)
