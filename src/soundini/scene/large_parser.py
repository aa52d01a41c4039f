"""The parser of fine mattes. DINOv2 says what is where, and the small parser draws the outlines of figures."""

import hashlib
from collections.abc import Sequence
from functools import cached_property, lru_cache
from pathlib import Path

import cv2
import numpy as np

from soundini.base.dnn import logit, softmax
from soundini.base.files import file_hash
from soundini.base.memory import return_memory
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.models.config import embedded_folder
from soundini.models.store import LARGE_PARSER, converted_file
from soundini.scene.figures import SMALLEST, pieces
from soundini.scene.large_network import (
    CLASSES,
    IS_FIGURE,
    PATCHES,
    Backbone,
    LargeNetwork,
    Patches,
)
from soundini.scene.parser import Parser, input_size
from soundini.scene.parts import FOREGROUND, PARTS, total_share

GROUND, BUILDING, PERSON, OTHER, TABLE, PORTABLE = map(
    CLASSES.index, ("ground", "building", "person", "other", "table", "portable")
)
HEAD_FILE = embedded_folder().with_name("large_parser.safetensors")

_RULES = 3
"""Counts the changes of :func:`as_parts`. Mattes that were stored before one are not used."""
INPUT_PIXELS = 512 * 288
FEW_PATCHES = 256
"""Patches of a crop, and of a picture that only has to say what a shot shows. They take a third of the time."""
OUTLINE_WEIGHT = 0.7
DOUBT = 0.05
"""Added to the small parser's probabilities. So its logit is bounded, and decides only where DINOv2 is unsure: along outlines."""
GROUND_BIAS = 0.7
"""Added to the logit of the ground, which the head loses between and under furniture."""
GROUND_YIELDS = 1.3
"""Weight of the small parser's figures against the ground. DINOv2 can mistake a small, blurred animal for ground."""
SCRAPS = (0.015, 0.03)
"""Fractions of the shot or the frame between which ground begins to count. Less is mostly a bed under somebody's feet."""
CLOSE_TABLE = 0.1
"""Fraction of a shot from which a table is its ground, if it is larger than the floor in the lower half."""
TABLE_ODDS = (0.05, 0.2)
"""Odds of a table against other furniture, between which a place comes to count as a table. The head knows few from near."""
HELD = (0.15, 0.3)
"""Fractions of a portable thing's surroundings that are a person, between which it comes to be held."""


class LargeParser(Parser):
    """Loads its network when it first parses, which it does not for stored mattes.

    Args:
        glimpses: some pictures of the shot, by which it decides once for all frames. Without any, each decides for itself.
        is_rough: whether pictures get :data:`FEW_PATCHES`.
    """

    def __init__(
        self, small: Parser, glimpses: Sequence[np.ndarray] = (), *, is_rough: bool = False
    ) -> None:
        self.small = small
        self._glimpses = glimpses
        self._patches = FEW_PATCHES if is_rough else PATCHES
        self._weights = converted_file(LARGE_PARSER)
        made_of = (
            small.fingerprint,
            file_hash(HEAD_FILE),
            self._weights.stat().st_size,
            self._patches,
            _RULES,
        )
        digest = hashlib.blake2b(repr(made_of).encode(), digest_size=12)
        for picture in glimpses:
            digest.update(picture.tobytes())
        self.fingerprint = digest.hexdigest()

    def input_size(self, picture: np.ndarray) -> tuple[int, int]:
        return input_size(picture, INPUT_PIXELS)

    def parse_resized(self, picture: np.ndarray) -> np.ndarray:
        network = _network(self._weights)
        own = network.encode(picture, self._patches)
        front = total_share(self.small.parse_resized(picture), *FOREGROUND)
        coarse = network.logits(own, self._shot)
        logits = np.stack([cv2.resize(each, front.shape[::-1]) for each in coarse])
        outlines = logit(front, DOUBT)
        logits[IS_FIGURE] += OUTLINE_WEIGHT * outlines
        logits[GROUND] += GROUND_BIAS - GROUND_YIELDS * np.maximum(outlines, 0)
        seen = _classes_in(self._shot or [own])
        classes = _with_tables(softmax(logits, 0))
        return as_parts(classes, float((seen == GROUND).mean()), on_table=is_tabletop(seen))

    def sees_tabletop(self) -> bool:
        return is_tabletop(_classes_in(self._shot))

    def figure_logits(self, crop: np.ndarray) -> np.ndarray:
        """Return the logit of all figures together in a crop, by DINOv2 alone."""
        network = _network(self._weights)
        logits = network.logits(network.encode(crop, FEW_PATCHES), None)
        return np.logaddexp.reduce(logits[IS_FIGURE]) - np.logaddexp.reduce(logits[~IS_FIGURE])

    @cached_property
    def _shot(self) -> list[Patches]:
        # At this size the network knows them again when they are parsed one by one.
        pictures = (shrink(each, self.input_size(each)) for each in self._glimpses)
        return [_network(self._weights).encode(picture, FEW_PATCHES) for picture in pictures]


def _classes_in(pictures: Sequence[Patches]) -> np.ndarray:
    return np.array([_with_tables(np.exp(each.logits)).argmax(0) for each in pictures])


def is_tabletop(seen: np.ndarray) -> bool:
    """Judge a shot by the likeliest of :data:`CLASSES` at each place of some frames, ``[T, h, w]``."""
    near = seen[:, seen.shape[1] // 2 :]
    has_table = (near == TABLE).sum() > max(CLOSE_TABLE * seen.size, (near == GROUND).sum())
    # From very near, a cup hides its table.
    others = (seen == GROUND).mean(), IS_FIGURE[seen].mean()
    return bool(has_table or (seen == PORTABLE).mean() > max(2 * CLOSE_TABLE, *others))


def _with_tables(classes: np.ndarray) -> np.ndarray:
    """Move probability from other furniture to the table wherever a table is plausible, in place."""
    moved = classes[OTHER] * smoothstep(classes[TABLE] / (classes[OTHER] + 1e-6), *TABLE_ODDS)
    classes[OTHER] -= moved
    classes[TABLE] += moved
    return classes


def as_parts(classes: np.ndarray, floor: float, *, on_table: bool) -> np.ndarray:
    """Turn probabilities of :data:`CLASSES` into those of the parts. What somebody holds counts as the person.

    Args:
        floor: fraction of the shot that the ground covers.
        on_table: whether the shot is a tabletop. The furniture behind it then counts as building, and only its things as other.
    """
    parts = classes[: len(PARTS)].copy()
    if on_table:
        level, behind = classes[GROUND] + classes[TABLE], classes[BUILDING] + classes[OTHER]
        missed = behind * _between_things(level, classes[PORTABLE])
        parts[GROUND], parts[BUILDING] = level + missed, behind - missed
        parts[OTHER] = 0
    else:
        is_there = smoothstep(max(floor, (classes[GROUND] > 0.5).mean()), *SCRAPS)
        parts[OTHER] += (1 - is_there) * parts[GROUND] + classes[TABLE]
        parts[GROUND] *= is_there
    held = np.zeros_like(classes[PORTABLE])
    for thing in pieces(classes[PORTABLE] > 0.5, pixels=SMALLEST):
        near = cv2.dilate(thing.view(np.uint8), np.ones((7, 7), np.uint8)).view(bool)
        if thing.sum() < classes[PERSON].sum():
            held[near] = smoothstep(classes[PERSON][near & ~thing].mean(), *HELD)
    parts[PERSON] += held * classes[PORTABLE]
    parts[OTHER] += (1 - held) * classes[PORTABLE]
    return parts


def _between_things(table: np.ndarray, things: np.ndarray) -> np.ndarray:
    """Return where a table goes on between and around its things. The head takes it for a wall or for furniture there."""
    side = len(table) // 4 | 1
    near = cv2.dilate(smoothstep(table, 0.3, 0.5), np.ones((1, 2 * side + 1)))
    closed = cv2.morphologyEx(
        smoothstep(table + things, 0.3, 0.5), cv2.MORPH_CLOSE, np.ones((side, side))
    )
    # A laptop is furniture too, but has no trace of the table in it.
    return near * closed * smoothstep(blur(table, 0.03 * len(table)), 0.03, 0.15)


def _network(weights: Path) -> LargeNetwork:
    status = weights.stat()
    return _load_network(weights, (status.st_size, status.st_mtime_ns))


@lru_cache(1)
def _load_network(weights: Path, _version: object) -> LargeNetwork:
    network = LargeNetwork(Backbone(weights), HEAD_FILE)
    return_memory()  # building it leaves several copies of the weights behind
    return network
