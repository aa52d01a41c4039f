"""Parse scenes for fine mattes: DINOv2 says what is where, and the small parser draws the outlines of figures.

The network has two classes beyond the usual parts: tables and portable things. The rules here turn them into parts. In a
*tabletop* shot, the table counts as the ground.
"""

import hashlib
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

import cv2
import numpy as np

from soundini.base.dnn import logit, softmax
from soundini.base.files import file_hash
from soundini.base.memory import return_memory
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.media.file_cache import once_per_file
from soundini.models.config import embedded_folder
from soundini.models.store import LARGE_PARSER, converted_file
from soundini.scene.figures import MIN_FIGURE_CELLS, pieces
from soundini.scene.large_network import (
    CLASSES,
    IS_FIGURE,
    PATCHES,
    Backbone,
    LargeNetwork,
    Patches,
)
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, PARTS, total_share

GROUND, BUILDING, PERSON, OTHER, TABLE, PORTABLE = map(
    CLASSES.index, ("ground", "building", "person", "other", "table", "portable")
)
HEAD_FILE = embedded_folder().with_name("large_parser.safetensors")

_RULES_VERSION = 3
"""Part of the key of stored mattes. Raise it when :func:`as_parts` changes."""
_FEW_PATCHES = 256
"""Patches of a crop, and of an image that is parsed roughly. They take a third of the time."""
_OUTLINE_WEIGHT = 0.7
_OUTLINE_SMOOTHING = 0.05
"""Added to the small parser's probabilities. Its logit is then bounded, and decides only where DINOv2 is unsure."""
_GROUND_BIAS = 0.7
"""Added to the logit of the ground, which the head loses between and under furniture."""
_FIGURE_OVER_GROUND_WEIGHT = 1.3
"""Weight of the small parser's figures against the ground. DINOv2 can mistake a small, blurred animal for ground."""
_GROUND_AREA_RAMP = (0.015, 0.03)
"""Fractions of the frame over which ground begins to count. Less is mostly a bed under somebody's feet."""
_MIN_TABLE_AREA = 0.1
"""Fraction of a shot from which a table is its ground, provided that it is larger than the floor in the lower half."""
_TABLE_ODDS_RAMP = (0.05, 0.2)
"""Odds against other furniture over which a pixel turns into table. The head was trained on few tables from near."""
_HELD_RAMP = (0.15, 0.3)
"""Shares of a person in the surroundings of a portable thing, over which the thing begins to count as held."""


class LargeParser(Parser):
    """Loads its network when it first parses, so stored mattes cost no loading.

    Args:
        samples: some images of the shot, which decide for all its frames. Without any, each frame decides for itself.
        is_rough: whether to use fewer patches.
    """

    input_pixels = 512 * 288

    def __init__(
        self, small: Parser, samples: Sequence[np.ndarray] = (), *, is_rough: bool = False
    ) -> None:
        self.small = small
        self._samples = samples
        self._patch_count = _FEW_PATCHES if is_rough else PATCHES
        self._weights = converted_file(LARGE_PARSER)
        weights = file_hash(HEAD_FILE), self._weights.stat().st_size
        made_of = small.fingerprint, *weights, self._patch_count, _RULES_VERSION
        digest = hashlib.blake2b(repr(made_of).encode(), digest_size=12)
        for image in samples:
            digest.update(image.tobytes())
        self.fingerprint = digest.hexdigest()

    def parse_resized(self, image: np.ndarray) -> np.ndarray:
        network = _network(self._weights)
        patches = network.encode(image, self._patch_count)
        front = total_share(self.small.parse_resized(image), *FOREGROUND)
        coarse = network.logits(patches, self._encoded_samples)
        logits = np.stack([cv2.resize(each, front.shape[::-1]) for each in coarse])
        outlines = logit(front, _OUTLINE_SMOOTHING)
        logits[IS_FIGURE] += _OUTLINE_WEIGHT * outlines
        logits[GROUND] += _GROUND_BIAS - _FIGURE_OVER_GROUND_WEIGHT * np.maximum(outlines, 0)
        labels = _likeliest_classes(self._encoded_samples or [patches])
        classes = _with_tables(softmax(logits, 0))
        return as_parts(classes, float((labels == GROUND).mean()), on_table=is_tabletop(labels))

    def sees_tabletop(self) -> bool:
        return is_tabletop(_likeliest_classes(self._encoded_samples))

    def figure_logits(self, crop: np.ndarray) -> np.ndarray:
        """Return the logit of all figures together in a crop, by DINOv2 alone."""
        network = _network(self._weights)
        logits = network.logits(network.encode(crop, _FEW_PATCHES), None)
        return np.logaddexp.reduce(logits[IS_FIGURE]) - np.logaddexp.reduce(logits[~IS_FIGURE])

    @cached_property
    def _encoded_samples(self) -> list[Patches]:
        # They are also parsed one by one, at this size, which the network's cache then recognises.
        images = (shrink(each, self.input_size(each)) for each in self._samples)
        return [_network(self._weights).encode(image, _FEW_PATCHES) for image in images]


def _likeliest_classes(images: Sequence[Patches]) -> np.ndarray:
    return np.array([_with_tables(np.exp(each.logits)).argmax(0) for each in images])


def is_tabletop(labels: np.ndarray) -> bool:
    """Judge a shot by the likeliest of :data:`CLASSES` at each place of some frames, ``[T, h, w]``."""
    near = labels[:, labels.shape[1] // 2 :]
    has_table = (near == TABLE).sum() > max(_MIN_TABLE_AREA * labels.size, (near == GROUND).sum())
    # From very near, a cup hides its table.
    others = (labels == GROUND).mean(), IS_FIGURE[labels].mean()
    return bool(has_table or (labels == PORTABLE).mean() > max(2 * _MIN_TABLE_AREA, *others))


def _with_tables(classes: np.ndarray) -> np.ndarray:
    """Move probability from other furniture to the table wherever a table is plausible, in place."""
    moved = classes[OTHER] * smoothstep(classes[TABLE] / (classes[OTHER] + 1e-6), *_TABLE_ODDS_RAMP)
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
        is_there = smoothstep(max(floor, (classes[GROUND] > 0.5).mean()), *_GROUND_AREA_RAMP)
        parts[OTHER] += (1 - is_there) * parts[GROUND] + classes[TABLE]
        parts[GROUND] *= is_there
    held = np.zeros_like(classes[PORTABLE])
    for thing in pieces(classes[PORTABLE] > 0.5, pixels=MIN_FIGURE_CELLS):
        near = cv2.dilate(thing.view(np.uint8), np.ones((7, 7), np.uint8)).view(bool)
        if thing.sum() < classes[PERSON].sum():
            held[near] = smoothstep(classes[PERSON][near & ~thing].mean(), *_HELD_RAMP)
    parts[PERSON] += held * classes[PORTABLE]
    parts[OTHER] += (1 - held) * classes[PORTABLE]
    return parts


def _between_things(table: np.ndarray, things: np.ndarray) -> np.ndarray:
    """Return where a table goes on between and around its things. The head takes it for a wall or for furniture there."""
    side = len(table) // 4 | 1
    near = cv2.dilate(smoothstep(table, 0.3, 0.5), np.ones((1, 2 * side + 1)))
    covered = smoothstep(table + things, 0.3, 0.5)
    closed = cv2.morphologyEx(covered, cv2.MORPH_CLOSE, np.ones((side, side)))
    # A laptop is furniture too, but has no trace of the table in it.
    return near * closed * smoothstep(blur(table, 0.03 * len(table)), 0.03, 0.15)


@once_per_file(1)
def _network(weights: Path) -> LargeNetwork:
    network = LargeNetwork(Backbone(weights), HEAD_FILE)
    return_memory()  # building it leaves several copies of the weights behind
    return network
