"""Decide once what kind of shot something is. Masks, effects, materials and sampling all read this."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from soundini.base.runs import runs
from soundini.scene.figures import depths_in, pieces
from soundini.scene.ground import GROUND
from soundini.scene.parts import LIVING, PARTS, total_share

_MOSTLY = 0.65
"""Share of the parsed frames of a shot that must show a portrait."""
_LEAST_SUBJECT, _FILLING = 0.07, 0.3
"""Share of the frame that the subject of a portrait fills, and from which it is one even with the floor all around it."""
_LEAST_RADIUS, _CUT = 0.1, 0.2
"""Radius of a disc that fits into it, and the width at which the frame's bottom cuts it, in shorter sides. Legs are thinner."""
_LEDGE = 0.85
"""Row down to which a large subject is at least twice that wide, if grass or a cushion hides the rest, in frame heights."""
_PROMINENT = 0.25
"""Frame heights by which its head rises above what is beside it."""
_RAGGED = 2.3
"""Length of the figures' outline, in the frame's width plus height, from which those along its top are a crowd behind."""
_CLUTTERED = 0.42
"""Share of a tabletop from which its things and figures would hide a fire wherever it stood."""
_SUBJECT, _WIDEST = 0.03, 0.7
"""Least share of the frame that a subject covers, and the largest share of the frame's width. Wider figures are a crowd."""
_FOOTING, _VEHICLE = 0.1, 0.008
"""Shares of the frame from which land or water, and from which a vehicle, can carry a fire."""


@dataclass(frozen=True, eq=False)
class Framing:
    """What a shot shows.

    Args:
        kind: a portrait shows people or pets from near, cut by the frame's bottom or by a ledge. On a tabletop,
            the table is the ground.
        shares: the usual share of the frame that each part fills.
        subject: how often people or animals cover each place, ``[h, w]`` of any size.
        ledge: the row at which something in front cuts the subject, in frame heights; 1 if nothing does.
    """

    kind: Literal["wide", "portrait", "tabletop"]
    shares: Mapping[str, float]
    subject: np.ndarray
    ledge: float = 1.0

    @classmethod
    def of(cls, glimpses: Sequence[np.ndarray], *, is_tabletop: bool = False) -> Framing:
        """Frame a shot by the parts in some of its frames, each ``[10, h, w]``."""
        ledges, are_cut = (np.array([*map(x, glimpses)]) for x in (_find_ledge, _shows_portrait))
        is_portrait = np.mean(are_cut | (ledges < 1)) > _MOSTLY
        shares = np.mean([(each > 0.5).mean((1, 2)) for each in glimpses], 0)
        return cls(
            "tabletop" if is_tabletop else "portrait" if is_portrait else "wide",
            dict(zip(PARTS, shares.tolist(), strict=True)),
            np.mean([total_share(each, *LIVING) for each in glimpses], 0),
            1.0 if are_cut.mean() > _MOSTLY else round(float(ledges.min()), 3),
        )

    def share(self, *parts: str) -> float:
        return sum(self.shares[part] for part in parts)

    @property
    def is_portrait(self) -> bool:
        return self.kind == "portrait"

    @property
    def has_subject(self) -> bool:
        """Whether it shows people or animals that are large enough to be what it is about. A crowd fills its width."""
        return self.share(*LIVING) > _SUBJECT and (self.subject.max(0) > 0.5).mean() < _WIDEST

    @property
    def has_footing(self) -> bool:
        """Whether it shows something on which a fire could stand, and be seen."""
        if self.kind == "tabletop" and self.share("other", *LIVING) > _CLUTTERED:
            return False
        carries = max(self.share("ground", "plants", "mountain"), self.share("water")) >= _FOOTING
        return not self.is_portrait and (carries or self.share("vehicle") >= _VEHICLE)

    @property
    def close_up(self) -> float:
        """How little the rows on which things end say about their depth: 1 in a portrait, and 0 with enough ground."""
        return 1.0 if self.is_portrait else float(np.clip(1.8 - 12 * self.share(*GROUND), 0, 1))


def _shows_portrait(parts: np.ndarray) -> bool:
    """Leave out a whole body, which would float before a new background, a crowd, and what is small and seen from above."""
    living = total_share(parts, *LIVING) > 0.5
    side, cut = min(living.shape), [each for each in pieces(living) if each[-2].any()]
    if not cut:
        return False
    subject, floor_above = cut[0], total_share(parts, *GROUND)[: len(living) // 4].mean()
    if floor_above > 0.4 and subject.mean() < _FILLING:
        return False
    is_near = subject.mean() > _LEAST_SUBJECT and depths_in(subject).max() > _LEAST_RADIUS * side
    is_cut = subject[-2].sum() > _CUT * side and 2 * np.sum(cut) > living.sum()
    heights = np.maximum.accumulate(living, 0).mean(0)
    stands_out = heights.max() > 0.9 or heights.max() - np.quantile(heights, 0.15) > _PROMINENT
    is_pet = total_share(parts, "animal")[subject].mean() > 0.5
    outline = sum(np.diff(living, axis=axis).sum() for axis in (0, 1)) / sum(living.shape)
    is_crowded = outline > _RAGGED and living[: len(living) // 8].mean() > 0.4
    return bool(is_near and is_cut and (stands_out or is_pet) and not is_crowded)


def _find_ledge(parts: np.ndarray) -> float:
    """Return where a figure that fills the frame ends in one broad edge just above its bottom, as no legs do; or else 1."""
    figure = next(iter(pieces(total_share(parts, *LIVING) > 0.5)), None)
    if figure is None or figure.mean() < _FILLING:
        return 1.0
    widths, row = figure.sum(1) / min(figure.shape), round(_LEDGE * (len(figure) - 1))
    broadest = max((stop - first for first, stop in runs(figure[row])), default=0)
    if broadest <= 2 * _CUT * min(figure.shape) or widths[-2] > _CUT:
        return 1.0
    ledge = np.flatnonzero(widths > _CUT)[-1] / len(figure)
    return float(ledge) if _shows_portrait(parts[:, : row + 2]) else 1.0
