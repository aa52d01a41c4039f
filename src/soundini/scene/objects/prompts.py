"""Define prompts, the points and boxes that tell SAM which object to outline, and make prompts for the subjects of a shot.

A *figure* is a person, an animal or a vehicle that the scene parser sees. A *thing* is any other object.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import fit_within
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.ground import GROUND
from soundini.scene.objects.logits import SPECK_SHARE, crop, full_box
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.postproduction import Edges

Parse = Callable[[np.ndarray], np.ndarray]
"""Returns the probability of each part of the scene in a ``uint8`` image, ``[10, h, w]``."""

SCENERY = ("sky", "ground", "water")
"""Parser classes that cannot be selected as objects."""
MAX_OBJECT_AREA = 0.8
"""Maximum area of an object, as a fraction of the frame."""

_WORK_SIDE = 160
"""Longer side in pixels of the images in which subjects are looked for."""
_MIN_AREA = 0.002
"""Minimum area of a subject or a thing, as a fraction of the frame."""
_MIN_THING_HEIGHT = 0.06
"""Minimum height of a thing, as a fraction of the frame's height."""
_MIN_GROUND_BEHIND = 0.15
"""Minimum fraction of the ground that must lie behind a thing for it to hide a fire. Otherwise it is part of the backdrop."""
_MIN_RELATIVE_WEIGHT = 0.15
"""A candidate below this fraction of the main subject's weight is ignored as a bystander."""
_SIMILAR_WEIGHT_FACTOR = 1.6
"""Factor by which the weight of a subject may differ between two frames that show it equally well."""
_MIN_COLOUR_DISTANCE = 18.0
"""A pixel belongs to an object if its CIELAB distance from every colour at the frame's border exceeds this."""
_COLOUR_WEIGHT = 0.2
"""Weight of an object that is found by its colours, relative to a figure of its size."""


@dataclass(frozen=True)
class Prompt:
    """A point, or a box whose top left corner is ``x, y``, in fractions of the frame's sides."""

    frame: int
    """Counted from the first frame of the shot."""
    x: float
    y: float
    width: float = 0.0
    height: float = 0.0
    adds: bool = True
    """False for a negative point, which removes an area from the mask."""

    @classmethod
    def of_box(cls, frame: int, box: Box, shape: tuple[int, ...]) -> Prompt:
        height, width = shape[:2]
        return cls(frame, box.x / width, box.y / height, box.width / width, box.height / height)

    @classmethod
    def at_peak(cls, frame: int, scores: np.ndarray) -> Prompt:
        """Make a point at the pixel with the highest score."""
        height, width = scores.shape
        row, column = divmod(int(scores.argmax()), width)
        return cls(frame, (column + 0.5) / width, (row + 0.5) / height)

    @property
    def is_box(self) -> bool:
        return self.width > 0 or self.height > 0

    def out_of(self, edges: Edges) -> Prompt:
        """Convert the prompt from a crop to the whole image, given the crop's left, top, right and bottom edge."""
        left, top, right, bottom = edges
        wide, high = right - left, bottom - top
        x, y = left + wide * self.x, top + high * self.y
        return replace(self, x=x, y=y, width=wide * self.width, height=high * self.height)

    def into(self, edges: Edges) -> Prompt:
        """Undo :meth:`out_of`."""
        left, top, right, bottom = edges
        wide, high = right - left, bottom - top
        return self.out_of((-left / wide, -top / high, (1 - left) / wide, (1 - top) / high))

    def box(self, shape: tuple[int, ...]) -> Box:
        """Return the pixels that the prompt covers in a frame, at least one."""
        height, width = shape[:2]
        left = min(max(0, int(self.x * width)), width - 1)
        top = min(max(0, int(self.y * height)), height - 1)
        right = min(width, round((self.x + self.width) * width))
        bottom = min(height, round((self.y + self.height) * height))
        return Box(left, top, max(1, right - left), max(1, bottom - top))


class _Candidate(NamedTuple):
    weight: float
    prompt: Prompt
    is_whole: bool = False
    """Whether it is a figure that the frame does not cut off."""


def box_of(mask: np.ndarray) -> Box:
    """Return the box around a mask without its specks."""
    return bounds(np.any(pieces(mask, SPECK_SHARE) or [mask], 0)) or full_box(mask.shape)


def prompts_of(mask: np.ndarray, frame: int) -> list[Prompt]:
    """Return the box of a mask, and its innermost point."""
    around = Prompt.of_box(frame, box_of(mask), mask.shape)
    return [around, Prompt.at_peak(frame, distance_to_edge(mask))]


def centrality(shape: tuple[int, ...]) -> np.ndarray:
    """Return a Gaussian weight for each pixel, which is 1 in the middle of the frame."""
    y, x = np.ogrid[-0.5 : 0.5 : shape[0] * 1j, -0.5 : 0.5 : shape[1] * 1j]
    return np.exp(-(x * x + y * y) / (2 * 0.3**2))


def share_of(names: tuple[str, ...], shares: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Return the summed probability of some of the parser's classes, resized to an image's shape."""
    return cv2.resize(total_share(shares, *names), shape[1::-1])


def find_subjects(
    images: Mapping[int, np.ndarray], parse: Parse, most: int = 1, *, is_early: bool = False
) -> list[Prompt]:
    """Return a prompt for each of the main subjects of a shot, the best first. There may be none.

    A subject is large and near the middle. A figure gets a point, and anything else whose colours stand out gets a box. All
    prompts are in one frame, so no two select the same subject. If possible, that frame shows the whole figure, because a point
    on a figure that is cut off may select only a wheel.

    Args:
        images: a few frames of the shot, ``uint8``, by their number in it.
        is_early: whether to take the first frame that is about as good as the best. Tracking can then begin sooner.
    """
    found = [_find_candidates(number, image, parse) for number, image in images.items()]
    found = sorted(filter(None, found), key=lambda candidates: candidates[0].weight)
    if not found:
        return []
    cutoff = _MIN_RELATIVE_WEIGHT * found[len(found) // 2][0].weight
    found = [each for each in found if each[0].is_whole and each[0].weight > cutoff] or found
    typical = found[len(found) // 2]  # at the highest weight, two subjects may have merged
    if is_early:
        factor, weight = _SIMILAR_WEIGHT_FACTOR, typical[0].weight
        alike = (x for x in found if 1 / factor < x[0].weight / weight < factor)
        typical = min(alike, key=lambda candidates: candidates[0].prompt.frame)
    cutoff = _MIN_RELATIVE_WEIGHT * typical[0].weight
    return [each.prompt for each in typical[:most] if each.weight > cutoff]


def standing_things(frame: int, shares: np.ndarray, limit: int | None = None) -> list[list[Prompt]]:
    """Return a box and a point for each thing that has ground on both sides, the largest first. Figures are excluded.

    This detects only the lower part of a thing, which has ground beside it, so the box is extended to twice that height.

    Args:
        limit: number of the largest candidates to consider. Any that turn out to be backdrop are dropped, and not replaced.
    """
    height, width = shares.shape[1:]
    ground = total_share(shares, *GROUND) > 0.5
    is_free = (total_share(shares, *GROUND, *FOREGROUND) > 0.5).view(np.uint8)
    between = cv2.morphologyEx(is_free, cv2.MORPH_BLACKHAT, np.ones((1, width // 3 | 1), np.uint8))
    column = np.ones((round(_MIN_THING_HEIGHT * height) | 1, 1))
    between = cv2.morphologyEx(between, cv2.MORPH_OPEN, column)
    found = []
    for inside in pieces(between > 0, pixels=round(_MIN_AREA * between.size))[:limit]:
        box = box_of(inside)
        if ground[: box.bottom].sum() > _MIN_GROUND_BEHIND * ground.sum():
            taller = box.union(replace(box, y=max(0, box.y - box.height)))
            point = Prompt.at_peak(frame, cv2.blur(distance_to_edge(inside), (3, 9)))
            found.append([Prompt.of_box(frame, taller, inside.shape), point])
    return found


def _find_candidates(frame: int, image: np.ndarray, parse: Parse) -> list[_Candidate]:
    """List the possible subjects of one frame by descending weight."""
    small = fit_within(image, _WORK_SIDE)
    figures, central = share_of(FOREGROUND, parse(image), small.shape), centrality(small.shape)
    found = []
    for mask, are_figures in ((figures > 0.5, True), (_standing_out(small), False)):
        for inside in pieces(mask, pixels=round(_MIN_AREA * mask.size)):
            if inside.mean() >= MAX_OBJECT_AREA:
                continue
            if are_figures:  # in a crowd, a point takes one figure, and a box would take all
                point = Prompt.at_peak(frame, distance_to_edge(inside) * central)
                is_whole = inside[1:-1, 1:-1].sum() == inside.sum()
                found.append(_Candidate(float((central * figures)[inside].sum()), point, is_whole))
            elif (figures[inside] > 0.5).mean() < 0.25:
                box = box_of(inside)
                weight = _COLOUR_WEIGHT * central[inside].sum() * crop(inside, box).mean()
                found.append(_Candidate(float(weight), Prompt.of_box(frame, box, small.shape)))
    return sorted(found, key=lambda each: -each.weight)


def _standing_out(image: np.ndarray) -> np.ndarray:
    """Mark the pixels whose colour differs from every colour at the border of an image."""
    colours = cv2.cvtColor(cv2.blur(image, (3, 3)).astype(np.float32) / 255, cv2.COLOR_RGB2LAB)
    colours[..., 0] *= 0.5  # shading changes the lightness within one surface
    border = np.concatenate([colours[0], colours[-1], colours[:, 0], colours[:, -1]])[::4]
    squares = (colours**2).sum(-1)[..., None] - 2 * colours @ border.T + (border**2).sum(-1)
    mask = (squares.min(-1) > _MIN_COLOUR_DISTANCE**2).astype(np.uint8)
    closed = cv2.morphologyEx(mask, cv2.MORPH_CLOSE, np.ones((5, 5), np.uint8))
    return cv2.morphologyEx(closed, cv2.MORPH_OPEN, np.ones((3, 3), np.uint8)) > 0
