"""Parse scenes for fine mattes. DINOv2 gives a coarse semantic segmentation, and the small parser sharpens the figures.

*Figures* are people, animals and vehicles. The network has two classes beyond the usual ones (``PARTS``): tables and portable
things. The rules here map them to the usual classes. In a *tabletop* shot, the table is treated as the ground.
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
"""Part of the cache key of mattes. Increment it when :func:`as_parts` changes."""
_FEW_PATCHES = 256
"""Number of patches for crops and for quick parsing. This takes a third of the time of the full number."""
_OUTLINE_WEIGHT = 0.7
_OUTLINE_SMOOTHING = 0.05
"""Added to the small parser's probabilities. This bounds its logits, so that they decide only where DINOv2 is uncertain."""
_GROUND_BIAS = 0.7
"""Added to the logit of the ground, which the network tends to miss between and under furniture."""
_FIGURE_OVER_GROUND_WEIGHT = 1.3
"""Weight of the small parser's figures against the ground. DINOv2 can mistake a small, blurred animal for ground."""
_GROUND_AREA_RAMP = (0.015, 0.03)
"""The ground class fades in as its area grows across this range. Smaller areas are usually a bed under a person's feet."""
_MIN_TABLE_AREA = 0.1
"""Minimum area for a table to be treated as the ground. In the frame's lower half, it must also be larger than the floor."""
_TABLE_ODDS_RAMP = (0.05, 0.2)
"""A pixel becomes table as its odds against other furniture grow across this range. Training had few close-ups of tables."""
_HELD_RAMP = (0.15, 0.3)
"""A portable thing becomes part of a person as the person probability around it grows across this range."""


class LargeParser(Parser):
    """The DINOv2 scene parser. Its network is loaded lazily, so cached mattes need no loading.

    Args:
        samples: a few frames of the shot, which keep the classes consistent across it. If empty, each frame is parsed by itself.
        is_rough: whether to use fewer patches.
        device: ``cpu``, which needs no torch, or the name of a GPU.
    """

    input_pixels = 512 * 288

    def __init__(
        self,
        small: Parser,
        samples: Sequence[np.ndarray] = (),
        *,
        is_rough: bool = False,
        device: str = "cpu",
    ) -> None:
        self.small = small
        self._samples, self._device = samples, device
        self._patch_count = _FEW_PATCHES if is_rough else PATCHES
        self._weights = converted_file(LARGE_PARSER)
        weights = file_hash(HEAD_FILE), self._weights.stat().st_size
        identity = small.fingerprint, *weights, self._patch_count, _RULES_VERSION
        identity += () if device == "cpu" else (device,)  # devices round differently
        digest = hashlib.blake2b(repr(identity).encode(), digest_size=12)
        for image in samples:
            digest.update(image.tobytes())
        self.fingerprint = digest.hexdigest()

    def parse_resized(self, image: np.ndarray) -> np.ndarray:
        network = _network(self._weights, self._device)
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
        """Return the foreground logits (all figures together) of a crop, from DINOv2 alone."""
        network = _network(self._weights, self._device)
        logits = network.logits(network.encode(crop, _FEW_PATCHES), None)
        return np.logaddexp.reduce(logits[IS_FIGURE]) - np.logaddexp.reduce(logits[~IS_FIGURE])

    @cached_property
    def _encoded_samples(self) -> list[Patches]:
        # The samples are also parsed individually at this size, so resizing them here gives cache hits.
        images = (shrink(each, self.input_size(each)) for each in self._samples)
        return [
            _network(self._weights, self._device).encode(image, _FEW_PATCHES) for image in images
        ]


def _likeliest_classes(images: Sequence[Patches]) -> np.ndarray:
    return np.array([_with_tables(np.exp(each.logits)).argmax(0) for each in images])


def is_tabletop(labels: np.ndarray) -> bool:
    """Return whether a shot is a tabletop, given each pixel's index into :data:`CLASSES` in a few frames, ``[T, h, w]``."""
    near = labels[:, labels.shape[1] // 2 :]
    has_table = (near == TABLE).sum() > max(_MIN_TABLE_AREA * labels.size, (near == GROUND).sum())
    # In an extreme close-up, an object such as a cup hides the table.
    others = (labels == GROUND).mean(), IS_FIGURE[labels].mean()
    return bool(has_table or (labels == PORTABLE).mean() > max(2 * _MIN_TABLE_AREA, *others))


def _with_tables(classes: np.ndarray) -> np.ndarray:
    """Move probability from other furniture to the table wherever a table is plausible, in place."""
    moved = classes[OTHER] * smoothstep(classes[TABLE] / (classes[OTHER] + 1e-6), *_TABLE_ODDS_RAMP)
    classes[OTHER] -= moved
    classes[TABLE] += moved
    return classes


def as_parts(classes: np.ndarray, floor: float, *, on_table: bool) -> np.ndarray:
    """Convert probabilities of :data:`CLASSES` to probabilities of ``PARTS``. Held objects are merged into the person.

    Args:
        floor: fraction of the shot that the ground covers.
        on_table: whether the shot is a tabletop. Furniture then becomes ``building``, and only portable things ``other``.
    """
    parts = classes[: len(PARTS)].copy()
    if on_table:
        surface, behind = classes[GROUND] + classes[TABLE], classes[BUILDING] + classes[OTHER]
        missed = behind * _between_things(surface, classes[PORTABLE])
        parts[GROUND], parts[BUILDING] = surface + missed, behind - missed
        parts[OTHER] = 0
    else:
        ground_weight = smoothstep(max(floor, (classes[GROUND] > 0.5).mean()), *_GROUND_AREA_RAMP)
        parts[OTHER] += (1 - ground_weight) * parts[GROUND] + classes[TABLE]
        parts[GROUND] *= ground_weight
    held = np.zeros_like(classes[PORTABLE])
    for thing in pieces(classes[PORTABLE] > 0.5, pixels=MIN_FIGURE_CELLS):
        near = cv2.dilate(thing.view(np.uint8), np.ones((7, 7), np.uint8)).view(bool)
        if thing.sum() < classes[PERSON].sum():
            held[near] = smoothstep(classes[PERSON][near & ~thing].mean(), *_HELD_RAMP)
    parts[PERSON] += held * classes[PORTABLE]
    parts[OTHER] += (1 - held) * classes[PORTABLE]
    return parts


def _between_things(table: np.ndarray, things: np.ndarray) -> np.ndarray:
    """Return the table area between and around the objects on it. The network mistakes that area for a wall or furniture."""
    side = len(table) // 4 | 1
    near = cv2.dilate(smoothstep(table, 0.3, 0.5), np.ones((1, 2 * side + 1)))
    covered = smoothstep(table + things, 0.3, 0.5)
    closed = cv2.morphologyEx(covered, cv2.MORPH_CLOSE, np.ones((side, side)))
    # A laptop is furniture too, but has no table probability at all.
    return near * closed * smoothstep(blur(table, 0.03 * len(table)), 0.03, 0.15)


@once_per_file(2)
def _network(weights: Path, device: str) -> LargeNetwork:
    network = LargeNetwork(Backbone(weights, device), HEAD_FILE)
    return_memory()  # building it leaves several copies of the weights behind
    return network
