"""Classify a shot as wide, a portrait or a tabletop, from the scene parser's view of a few frames.

Masks, effects, materials and sampling all read this one decision. A part is a class of the parser, such as sky or person.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from soundini.base.runs import runs
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.ground import GROUND
from soundini.scene.parts import LIVING, PARTS, total_share

_MIN_PORTRAIT_FRAMES = 0.65
"""Minimum fraction of the parsed frames that must show a portrait."""
_MIN_TORSO_RADIUS = 0.1
"""Minimum radius of a disc that fits inside a portrait's subject, as a fraction of the frame's shorter side."""
_MIN_CUT_WIDTH = 0.2
"""Minimum width of the subject where the bottom of the frame cuts it off, in the same unit. Legs are thinner."""
_LEDGE_ROW = 0.85
"""A *ledge*, such as grass or a cushion, hides the bottom of a subject. The subject must be wide at this relative height."""
_MIN_HEAD_RISE = 0.25
"""Minimum height of the subject above the figures beside it, in frame heights."""
_CROWD_OUTLINE_LENGTH = 2.3
"""Length of the figures' outline, relative to the frame's width plus height, above which they may be a crowd."""
_MAX_SUBJECT_WIDTH = 0.7
"""Maximum width of a subject, as a fraction of the frame's width. Wider figures are a crowd."""

# Areas are fractions of the frame.
_MIN_SUBJECT_AREA = 0.03
_MIN_PORTRAIT_AREA = 0.07
_FILLING_AREA = 0.3  # a subject this large is a portrait even with floor all around it
_CLUTTERED_AREA = 0.42  # with more objects than this on a table, a fire would be hidden anywhere
_MIN_FOOTING_AREA = 0.1  # minimum land or water for placing a fire
_MIN_VEHICLE_AREA = 0.008  # minimum vehicle area for placing a fire


@dataclass(frozen=True, eq=False)
class Framing:
    """What a shot shows.

    Args:
        kind: a portrait shows people or pets close up, cut off by the frame's bottom or by a ledge. On a tabletop,
            the table is the ground.
        shares: the mean fraction of the frame that each part fills.
        subject: the mean probability of people or animals at each pixel, ``[h, w]`` of any size.
        ledge: the row at which something in front cuts the subject, in frame heights; 1 if nothing does.
    """

    kind: Literal["wide", "portrait", "tabletop"]
    shares: Mapping[str, float]
    subject: np.ndarray
    ledge: float = 1.0

    @classmethod
    def of(cls, parses: Sequence[np.ndarray], *, is_tabletop: bool = False) -> Framing:
        """Classify a shot by the probabilities of the parts in some of its frames, each ``[10, h, w]``."""
        ledges, are_cut = (np.array([*map(x, parses)]) for x in (_find_ledge, _shows_portrait))
        is_portrait = np.mean(are_cut | (ledges < 1)) > _MIN_PORTRAIT_FRAMES
        shares = np.mean([(each > 0.5).mean((1, 2)) for each in parses], 0)
        return cls(
            "tabletop" if is_tabletop else "portrait" if is_portrait else "wide",
            dict(zip(PARTS, shares.tolist(), strict=True)),
            np.mean([total_share(each, *LIVING) for each in parses], 0),
            1.0 if are_cut.mean() > _MIN_PORTRAIT_FRAMES else round(float(ledges.min()), 3),
        )

    def share(self, *parts: str) -> float:
        return sum(self.shares[part] for part in parts)

    @property
    def is_portrait(self) -> bool:
        return self.kind == "portrait"

    @property
    def has_subject(self) -> bool:
        """Whether the shot shows people or animals that are large enough to be its subject, and are not a crowd."""
        width = (self.subject.max(0) > 0.5).mean()
        return self.share(*LIVING) > _MIN_SUBJECT_AREA and width < _MAX_SUBJECT_WIDTH

    @property
    def has_footing(self) -> bool:
        """Whether the shot shows something on which a fire could stand and be seen."""
        if self.kind == "tabletop" and self.share("other", *LIVING) > _CLUTTERED_AREA:
            return False
        footing = max(self.share("ground", "plants", "mountain"), self.share("water"))
        carries = footing >= _MIN_FOOTING_AREA or self.share("vehicle") >= _MIN_VEHICLE_AREA
        return carries and not self.is_portrait

    @property
    def close_up(self) -> float:
        """The close-up factor: 1 in a portrait, where a figure's lowest row does not give its depth, and 0 with enough ground."""
        return 1.0 if self.is_portrait else float(np.clip(1.8 - 12 * self.share(*GROUND), 0, 1))


def _shows_portrait(parts: np.ndarray) -> bool:
    """Return whether the frame's bottom cuts a large person or animal.

    A full body is rejected, because it would float in front of a new background. So are crowds and small figures seen from above.
    """
    living = total_share(parts, *LIVING) > 0.5
    side, cut = min(living.shape), [each for each in pieces(living) if each[-2].any()]
    if not cut:
        return False
    subject, floor_above = cut[0], total_share(parts, *GROUND)[: len(living) // 4].mean()
    if floor_above > 0.4 and subject.mean() < _FILLING_AREA:
        return False
    has_torso = distance_to_edge(subject).max() > _MIN_TORSO_RADIUS * side
    is_near = has_torso and subject.mean() > _MIN_PORTRAIT_AREA
    is_cut = subject[-2].sum() > _MIN_CUT_WIDTH * side and 2 * np.sum(cut) > living.sum()
    heights = np.maximum.accumulate(living, 0).mean(0)
    stands_out = heights.max() > 0.9 or heights.max() - np.quantile(heights, 0.15) > _MIN_HEAD_RISE
    is_pet = total_share(parts, "animal")[subject].mean() > 0.5
    outline = sum(np.diff(living, axis=axis).sum() for axis in (0, 1)) / sum(living.shape)
    is_crowded = outline > _CROWD_OUTLINE_LENGTH and living[: len(living) // 8].mean() > 0.4
    return bool(is_near and is_cut and (stands_out or is_pet) and not is_crowded)


def _find_ledge(parts: np.ndarray) -> float:
    """Return the row, in frame heights, where a large figure ends in one broad edge just above the frame's bottom.

    Legs make no such edge. Without a ledge, return 1.
    """
    figure = next(iter(pieces(total_share(parts, *LIVING) > 0.5)), None)
    if figure is None or figure.mean() < _FILLING_AREA:
        return 1.0
    widths, row = figure.sum(1) / min(figure.shape), round(_LEDGE_ROW * (len(figure) - 1))
    broadest = max((stop - first for first, stop in runs(figure[row])), default=0)
    if broadest <= 2 * _MIN_CUT_WIDTH * min(figure.shape) or widths[-2] > _MIN_CUT_WIDTH:
        return 1.0
    ledge = np.flatnonzero(widths > _MIN_CUT_WIDTH)[-1] / len(figure)
    return float(ledge) if _shows_portrait(parts[:, : row + 2]) else 1.0
