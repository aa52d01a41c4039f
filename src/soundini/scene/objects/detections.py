"""Find the figures and things of a shot about twice a second, with a detector that knows the 80 classes of COCO.

The detector only checks what is followed. As the chooser of a subject, it would take bystanders, parked scooters and graffiti.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from soundini.base.boxes import Box
from soundini.base.store import StoredClip
from soundini.scene.footage import FootageReader
from soundini.scene.objects.following import METHOD_VERSION, READ_SIDE, ObjectNetwork
from soundini.scene.objects.prompts import Prompt
from soundini.scene.shot import ShotFootage

Kind = Literal["person", "animal", "vehicle", "board", "portable"]

_CLASSES: Mapping[Kind, Sequence[int]] = {
    "person": [1],
    "animal": range(16, 26),
    "vehicle": [3, 5, 6, 7, 8, 9],
    "board": [35, 36, 41, 42],  # skis, snowboards, skateboards and surfboards
    "portable": [
        2,
        4,
        27,
        28,
        31,
        33,
        34,
        *range(37, 41),
        43,
        *range(44, 62),
        73,
        77,
        *range(84, 91),
    ],
}
"""The numbers in COCO of the classes of each kind. Bicycles count as portable. Furniture and street signs belong to no kind."""
_CHECKS_PER_SECOND = 2
_MIN_SCORE = 0.85
"""Minimum probability of a kind. It is the sum over its classes, since a camel is half a horse and half a cow."""
_MIN_CARRIER_SHARE = 0.25
"""Minimum area of a person whose things are followed, relative to the largest person."""
_REACH = 0.05
"""Maximum gap between the boxes of a person and of a thing that they carry, relative to the person's size."""


@dataclass(frozen=True)
class Detection:
    """A figure or a thing in one frame. Its ``prompt`` is a box in fractions of the whole frame, with any bars."""

    kind: Kind
    score: float
    prompt: Prompt

    @property
    def is_living(self) -> bool:
        return self.kind in ("person", "animal")

    @property
    def is_portable(self) -> bool:
        return self.kind in ("board", "portable")

    @property
    def area(self) -> float:
        return self.prompt.width * self.prompt.height

    @property
    def is_whole(self) -> bool:
        """Whether neither side of the frame cuts it."""
        return 0.01 < self.prompt.x < 0.99 - self.prompt.width


Detections = Mapping[int, Sequence[Detection]]
"""What was found in each checked frame of a shot."""


def detections_of(
    reader: FootageReader, shot: ShotFootage, network: ObjectNetwork
) -> Iterator[tuple[int, list[Detection]]]:
    """Yield the checked frames of a shot, from its first to its last, with what they show. The results are cached on disk."""
    if not network.has_detector:
        return
    footage = reader.read(READ_SIDE)
    rows = footage.rows_of(shot)
    seconds = float(footage.times[rows.stop] - footage.times[rows.start])
    checked = np.linspace(0, len(rows) - 1, 1 + max(1, round(_CHECKS_PER_SECOND * seconds)))
    stored = footage.video and StoredClip(footage.video, network.detector_fingerprint)
    for frame in np.unique(checked.round().astype(int)).tolist():
        key = "detections", METHOD_VERSION, footage.frames[rows[frame]], shot.edges
        if not (saved := stored and stored.load(key)):
            (image,) = reader.scenes(READ_SIDE, rows[frame : frame + 1])
            saved = {}, _likely(*network.detector(shot.stage(frame).inside(image)))
            if stored:
                stored.save(key, *saved)
        yield (
            frame,
            [
                Detection(kind, score, Prompt(frame, x, y, width, height).out_of(shot.edges))
                for kind, score, (x, y, width, height) in saved[1]
            ],
        )


def _likely(probabilities: np.ndarray, boxes: np.ndarray) -> list[tuple[Kind, float, list[float]]]:
    return [
        (kind, score, box)
        for kind, classes in _CLASSES.items()
        for score, box in zip(
            probabilities[:, classes].sum(1).tolist(), boxes.tolist(), strict=True
        )
        if score > _MIN_SCORE
    ]


def carried_things(detections: Detections, kind: Kind) -> list[Detection]:
    """Return the things of one kind that the main people of a shot hold or ride, all from one frame, the largest first."""

    def carried(found: Sequence[Detection]) -> list[Detection]:
        people = [each for each in found if each.kind == "person"]
        largest = max((each.area for each in people), default=0)
        main = [each.prompt for each in people if each.area > _MIN_CARRIER_SHARE * largest]
        return [x for x in found if x.kind == kind and any(_touches(x.prompt, y) for y in main)]

    candidates = [*filter(None, map(carried, detections.values()))]
    if 4 * len(candidates) <= len(detections):  # somebody only passes a thing
        return []
    best = max(candidates, key=lambda things: sum(x.score * x.area**0.25 for x in things))
    return sorted(best, key=lambda each: -each.area)


def _touches(thing: Prompt, person: Prompt) -> bool:
    gap_across = max(thing.x - person.x - person.width, person.x - thing.x - thing.width)
    gap_down = max(thing.y - person.y - person.height, person.y - thing.y - thing.height)
    return max(gap_across, gap_down) < _REACH * max(person.width, person.height)


def box_overlap(first: Box, second: Box) -> float:
    """Return the area that two boxes share, divided by the area that they cover together."""
    around = first.union(second)
    width, height = (
        first.width + second.width - around.width,
        first.height + second.height - around.height,
    )
    shared = max(0, width) * max(0, height)
    return shared / (first.width * first.height + second.width * second.height - shared)
