"""Points and boxes that name an object, and the choice of a shot's subjects."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import fit_within
from soundini.scene.figures import depths_in, pieces
from soundini.scene.ground import GROUND
from soundini.scene.objects.logits import SPECK, cut, whole
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.picture import Edges

Parse = Callable[[np.ndarray], np.ndarray]
"""Returns the shares of the parts of a ``uint8`` picture, ``[10, h, w]``."""

SCENERY = ("sky", "ground", "water")
"""Parts that are no objects."""

LARGEST = 0.8
"""Fraction of the frame from which something is no object in it."""

_SIDE = 160
"""Pixels of the longer side of the pictures in which subjects are looked for."""
_SMALLEST = 0.002
"""Least area of a subject, as a fraction of the frame."""
_LOWEST = 0.06
"""Least height of a thing in front of the ground, as a fraction of the frame's."""
_BEHIND = 0.15
"""A thing can hide a fire if more than this fraction of the ground lies behind it. Otherwise it counts as backdrop."""
_CENTRE_SPREAD = 0.3
"""Distance from the middle of the frame, in its sides, at which a pixel counts for 0.6."""
_MINOR = 0.15
"""Weight of a bystander, at most, as a fraction of the main subject's."""
_ALIKE = 1.6
"""Factor by which the weight of a subject may differ between two frames that show it equally well."""
_STANDS_OUT = 18.0
"""Difference from every colour at the frame's border, in units of CIELAB, from which a pixel belongs to an object."""
_COLOUR_WEIGHT = 0.2
"""Weight of an object that is found by its colours, compared with a figure of its size."""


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
    """False for a point that takes away."""

    @property
    def is_box(self) -> bool:
        return self.width > 0 or self.height > 0

    def out_of(self, edges: Edges) -> Prompt:
        """Move it from a part of a picture to the whole, given the left, top, right and bottom of that part."""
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
        """Return the pixels that it covers in a frame, at least one."""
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
    return bounds(np.any(pieces(mask, SPECK) or [mask], 0)) or whole(mask.shape)


def prompts_of(mask: np.ndarray, frame: int) -> list[Prompt]:
    """Name the object of a mask by its box and by its innermost point."""
    height, width = mask.shape
    box = box_of(mask)
    row, column = divmod(int(depths_in(mask).argmax()), width)
    around = box.x / width, box.y / height, box.width / width, box.height / height
    return [Prompt(frame, *around), Prompt(frame, (column + 0.5) / width, (row + 0.5) / height)]


def share_of(names: tuple[str, ...], shares: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Return the total share of some parts, at the size of a picture."""
    return cv2.resize(total_share(shares, *names), shape[1::-1])


def subjects(
    pictures: Mapping[int, np.ndarray], parse: Parse, most: int = 1, *, is_early: bool = False
) -> list[Prompt]:
    """Return a prompt for each of the main subjects of a shot, the best first. There may be none.

    A subject is large and near the middle. It is a figure, which gets a point, or else has colours that the border of the
    frame lacks, and gets a box. All prompts are in one frame, so no two are the same subject. If possible, that frame shows
    the whole figure: of one that is cut off, a point may name only a wheel.

    Args:
        pictures: a few frames of the shot, ``uint8``, by their number in it.
        is_early: whether to take the first frame that is about as good as the best. Following then needs few later ones.
    """
    found = [_weighed(number, picture, parse) for number, picture in pictures.items()]
    found = sorted(filter(None, found), key=lambda weighed: weighed[0].weight)
    if not found:
        return []
    least = _MINOR * found[len(found) // 2][0].weight
    found = [each for each in found if each[0].is_whole and each[0].weight > least] or found
    typical = found[len(found) // 2]  # in the heaviest, two subjects may have run together
    if is_early:
        alike = (x for x in found if 1 / _ALIKE < x[0].weight / typical[0].weight < _ALIKE)
        typical = min(alike, key=lambda weighed: weighed[0].prompt.frame)
    return [each.prompt for each in typical[:most] if each.weight > _MINOR * typical[0].weight]


def standing_things(frame: int, shares: np.ndarray, most: int | None = None) -> list[list[Prompt]]:
    """Return a box and a point for each thing that has ground on both sides, the largest first. Figures do not count.

    The parser sees only the part in front of the ground, so the box is twice as high.

    Args:
        most: how many of the largest are considered. A piece of the backdrop among them is left out, and not replaced.
    """
    height, width = shares.shape[1:]
    ground = total_share(shares, *GROUND) > 0.5
    is_free = (total_share(shares, *GROUND, *FOREGROUND) > 0.5).view(np.uint8)
    between = cv2.morphologyEx(is_free, cv2.MORPH_BLACKHAT, np.ones((1, width // 3 | 1), np.uint8))
    between = cv2.morphologyEx(between, cv2.MORPH_OPEN, np.ones((round(_LOWEST * height) | 1, 1)))
    found = []
    for inside in pieces(between > 0, pixels=round(_SMALLEST * between.size))[:most]:
        row, column = divmod(int(cv2.blur(depths_in(inside), (3, 9)).argmax()), width)
        box = bounds(inside)
        assert box is not None
        if ground[: box.bottom].sum() <= _BEHIND * ground.sum():
            continue
        top = max(0, box.y - box.height)
        around = Prompt(
            frame, box.x / width, top / height, box.width / width, (box.bottom - top) / height
        )
        found.append([around, Prompt(frame, (column + 0.5) / width, (row + 0.5) / height)])
    return found


def _weighed(frame: int, picture: np.ndarray, parse: Parse) -> list[_Candidate]:
    """List the candidates of one frame, the heaviest first."""
    small = fit_within(picture, _SIDE)
    height, width = small.shape[:2]
    figures = share_of(FOREGROUND, parse(picture), small.shape)
    y, x = np.ogrid[-0.5 : 0.5 : height * 1j, -0.5 : 0.5 : width * 1j]
    central = np.exp(-(x * x + y * y) / (2 * _CENTRE_SPREAD**2))
    found = []
    for mask, are_figures in ((figures > 0.5, True), (_standing_out(small), False)):
        for inside in pieces(mask, pixels=round(_SMALLEST * mask.size)):
            if inside.mean() >= LARGEST or not (box := bounds(inside)):
                continue
            if are_figures:  # it may be a crowd, of which a point takes one figure and a box all
                row, column = divmod(int((depths_in(inside) * central).argmax()), width)
                point = Prompt(frame, (column + 0.5) / width, (row + 0.5) / height)
                is_whole = inside[1:-1, 1:-1].sum() == inside.sum()
                found.append(_Candidate(float((central * figures)[inside].sum()), point, is_whole))
            elif (figures[inside] > 0.5).mean() < 0.25:
                weight = _COLOUR_WEIGHT * central[inside].sum() * cut(inside, box).mean()
                shares = box.x / width, box.y / height, box.width / width, box.height / height
                found.append(_Candidate(float(weight), Prompt(frame, *shares)))
    return sorted(found, key=lambda each: -each.weight)


def _standing_out(picture: np.ndarray) -> np.ndarray:
    """Mark the pixels whose colour is unlike all at the border of a picture."""
    colours = cv2.cvtColor(cv2.blur(picture, (3, 3)).astype(np.float32) / 255, cv2.COLOR_RGB2LAB)
    colours[..., 0] *= 0.5  # shading changes the lightness within one surface
    border = np.concatenate([colours[0], colours[-1], colours[:, 0], colours[:, -1]])[::4]
    squares = (colours**2).sum(-1)[..., None] - 2 * colours @ border.T + (border**2).sum(-1)
    mask = (squares.min(-1) > _STANDS_OUT**2).astype(np.uint8)
    closed = cv2.morphologyEx(mask, cv2.MORPH_CLOSE, np.ones((5, 5), np.uint8))
    return cv2.morphologyEx(closed, cv2.MORPH_OPEN, np.ones((3, 3), np.uint8)) > 0
