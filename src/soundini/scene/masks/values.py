"""Interprets the values of mask pictures: a soft mask, labels of objects, colours on black, or an alpha channel."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal

import numpy as np

from soundini.errors import MaskError, Message, Option, first_few

Form = Literal["grey", "index", "integer", "float", "colour"]

_ALPHA_USED = 127
"""Highest alpha of a transparent pixel. An alpha channel without such pixels is not in use."""
LARGEST_LABEL = 15
"""Highest label of 8 bits. Compression leaves noise near black up to this level, and no soft mask is that faint."""
_MAX_COUNTED_LABELS = 31
"""Labels without a gap (0, 1, 2, ...) at most. More values are the steps of a soft edge."""
_MAX_LABELS = 256
_DEEP = 65535
_LARGEST_DEEP_LABEL = 3900
_MAX_DEEP_LABELS = 24
"""Of 16 bits. Values up to ``_LARGEST_DEEP_LABEL`` are black in a soft mask, so they are labels. Larger labels, such as 1000
times a class, are recognised if there are no more than ``_MAX_DEEP_LABELS``.
"""
_OVERSHOOT = 1.5
"""Highest float that counts as white, because scaling a mask takes some values beyond 1."""
_LARGEST_LOGIT = 127
_SATURATED = 32
"""Levels between the largest and the smallest channel of a coloured pixel."""
_BLACK = 32
_COLOUR_STEP = 32
_MAX_NAMED = 8
_NEARLY = 0.9
"""Fraction of white from which a compressed pixel counts as white."""
_MAX_DRAWN_COLOURS = 64
"""Colours at most of a picture that was drawn and not compressed with loss."""


@dataclass(frozen=True, eq=False)
class Picture:
    """A mask picture as stored in its file: values ``[H, W]`` or ``[H, W, 3]``, and alpha from 0 to 255."""

    values: np.ndarray
    form: Form
    alpha: np.ndarray | None = None


@dataclass
class _Seen:
    """The values of all pictures of one form."""

    least: float = 0.0
    largest: float = 0.0
    values: set[int] = field(default_factory=set)
    whole: bool = True
    colours: set[tuple[int, ...]] = field(default_factory=set)
    brightest_colour: int = 0
    has_black: bool = False
    exact: set[int] = field(default_factory=set)

    @property
    def are_logits(self) -> bool:
        """Whether the values are further below 0 than scaling a mask takes them."""
        white = 255 if self.largest > _LARGEST_LOGIT else 1
        return self.least < (1 - _OVERSHOOT) * white


class Meaning:
    """Decides from all pictures of a mask what their values mean, so that all are read in the same way.

    ``label`` is the one label that is edited, or 0 for all. Messages call the mask ``name``. A correction, which is
    kept or added, cannot be inverted, and is taken whole if it lacks the label, which may be meant for another mask.

    Attributes:
        is_exact: whether levels of grey are known to be the mask as they are.
    """

    def __init__(self, name: object, label: int = 0, *, is_correction: bool = False) -> None:
        self.is_exact = False
        self._name = name
        self._asked_label = label
        self._is_correction = is_correction
        self._seen: dict[Form, _Seen] = {}
        self._least_alpha = 255
        self._largest_alpha = 0
        self._is_drawn = False
        self._opaque: list[float] = []

    def see(self, picture: Picture) -> bool:
        """Add a picture. All pictures of a mask must be added before the first is read.

        Returns:
            Whether it is clearly black and white, or transparent and opaque.
        """
        values = picture.values
        alpha = picture.alpha
        if alpha is not None and int(alpha.min()) <= _ALPHA_USED:
            self._least_alpha = min(self._least_alpha, int(alpha.min()))
            self._largest_alpha = max(self._largest_alpha, int(alpha.max()))
            opaque = alpha > _ALPHA_USED
            if alpha.any():
                if opaque.any() and np.ptp(values[opaque]) > _SATURATED:
                    self._opaque.append(float(opaque.mean()))
                return bool(opaque.any())
            self._is_drawn |= bool((values != values[0, 0]).any())
        seen = self._seen.setdefault(picture.form, _Seen())
        if picture.form == "colour":
            _see_colours(seen, values)
            seen.largest = max(seen.largest, float(values.max()))
            if len(seen.exact) <= _MAX_DRAWN_COLOURS:
                packed = values.astype(np.int32) @ np.array([65536, 256, 1], np.int32)
                seen.exact.update(np.unique(packed)[: _MAX_DRAWN_COLOURS + 1].tolist())
            return bool((values > 200).any() and (values.max(-1) < _BLACK).any())
        if picture.form == "float" and not np.isfinite(values).all():
            raise MaskError(
                "the mask {file} holds NaN or infinite values; save it again", file=self._name
            )
        seen.least = min(seen.least, float(values.min()))
        seen.largest = max(seen.largest, float(values.max()))
        if len(seen.values) <= _MAX_LABELS and seen.whole:
            found = np.unique(values)
            seen.whole = picture.form != "float" or bool((found == np.rint(found)).all())
            seen.values.update(int(v) for v in found[: 4 * _MAX_LABELS])
        return picture.form == "grey" and bool((values > 200).any() and (values < _BLACK).any())

    @property
    def has_grey_labels(self) -> bool:
        return "grey" in self._seen and self._are_labels("grey")

    @property
    def _label(self) -> int:
        is_held = (
            self._asked_label in seen.values
            and (form == "index" or len(seen.values) <= _MAX_NAMED or self._are_labels(form))
            for form, seen in self._seen.items()
        )
        return self._asked_label if not self._is_correction or any(is_held) else 0

    @property
    def _uses_alpha(self) -> bool:
        """Return whether the alpha channel is the mask. An all-zero alpha over a real picture is ignored."""
        return self._least_alpha <= _ALPHA_USED and (self._largest_alpha > 0 or not self._is_drawn)

    def mask(self, picture: Picture) -> np.ndarray:
        """Return the mask of a picture, float32 ``[H, W]`` in [0, 1]."""
        if self._label:
            return self._one_label(picture)
        if self._uses_alpha and picture.alpha is not None:
            return picture.alpha.astype(np.float32) / 255
        seen = self._seen[picture.form]
        values = picture.values
        if picture.form == "grey" and self.is_exact:
            return values.astype(np.float32) / 255
        if picture.form == "colour":
            return self._colours(seen, values)
        if picture.form == "index" or self._are_labels(picture.form) or seen.are_logits:
            return (values > 0).astype(np.float32)
        if picture.form == "float" and seen.largest <= _OVERSHOOT:
            return np.clip(values, 0, 1).astype(np.float32)
        return snapped(values.astype(np.float32) / self._full(picture.form))

    def notes(self) -> Iterator[Message]:
        """Yield the assumptions about ambiguous values, in one line each."""
        if self._opaque and not (self._label or self._is_correction):
            fraction = float(np.mean(self._opaque))
            yield Message(
                "the mask {file} is a picture with an alpha channel: its opaque part, "
                "{share:.0%} of the frame, is edited; {option} inverts it",
                {"file": self._name, "share": fraction, "option": Option("region.invert")},
            )
        if self._label or self._uses_alpha or self.is_exact:
            return
        for form, seen in self._seen.items():
            labels = sorted(v for v in seen.values if v > 0)
            named = (
                _joined_labels(labels) if seen.whole else f"{seen.least:.3g} to {seen.largest:.3g}"
            )
            if (form == "index" or self._are_labels(form)) and (
                len(labels) > 1 or (form == "integer" and labels not in ([], [1]))
            ):
                yield Message(
                    "the mask {file} holds the labels {labels}; all of them are used, {option} picks one",
                    {"file": self._name, "labels": named, "option": Option("region.label")},
                )
            elif form == "colour" and len(seen.colours) > 1 and seen.has_black:
                yield Message(
                    "the mask {file} holds {count} colours; all but black is used",
                    {"file": self._name, "count": len(seen.colours)},
                )
            elif form == "colour" and not seen.has_black and seen.colours:
                yield Message(
                    "the mask {file} is in colour and has no black; its brightness is taken for the mask",
                    {"file": self._name},
                )
            elif (
                form not in ("colour", "index")
                and not seen.are_logits
                and self._is_unlike_grey(form)
            ):
                yield Message(
                    "the mask {file} holds the values {values}; they are taken for shades of grey, {option} picks one",
                    {"file": self._name, "values": named, "option": Option("region.label")},
                )

    def _is_unlike_grey(self, form: Form) -> bool:
        """Return whether a mask that is read as grey may hold labels: it is faint, or has few values and no white."""
        seen = self._seen[form]
        full = self._full(form)
        few = seen.whole and 2 < len(seen.values) <= _MAX_NAMED and seen.largest < _NEARLY * full
        return seen.largest > 0 and not self._are_labels(form) and (few or seen.largest <= full / 2)

    def _are_labels(self, form: Form) -> bool:
        """Return whether integers are labels of objects and not shades of grey."""
        seen = self._seen[form]
        if form in ("colour", "index") or not seen.whole or not seen.values:
            return False
        count = len(seen.values)
        counted = seen.values == set(range(count)) and 1 < count <= _MAX_COUNTED_LABELS + 1
        few = count <= _MAX_LABELS
        if form == "grey":
            return few and (seen.largest <= LARGEST_LABEL or counted)
        if form == "float":
            return few and seen.largest > _OVERSHOOT and seen.largest != 255
        # With more than eight bits, grey goes up to the end of the scale or has many steps.
        few = few and (seen.largest <= _LARGEST_DEEP_LABEL or count <= _MAX_DEEP_LABELS)
        return few and (seen.largest not in (255, _DEEP) or counted)

    def _full(self, form: Form) -> float:
        """Return the value that is white."""
        largest = self._seen[form].largest
        if form == "grey":
            return 255
        if form == "float":
            return 255 if _OVERSHOOT < largest <= 255 else max(1.0, largest)
        return 255 if largest <= 255 else max(_DEEP, largest)

    def _one_label(self, picture: Picture) -> np.ndarray:
        if picture.form == "colour":
            raise MaskError(
                "the mask {file} is in colour and has no labels to pick one of; save it with a palette, "
                "or as numbers",
                file=self._name,
            )
        labels = sorted(v for v in self._seen[picture.form].values if v > 0)
        if self._label not in labels:
            if not labels:
                raise MaskError(
                    "the mask {file} has no labels; leave {option} out",
                    file=self._name,
                    option=Option("region.label"),
                )
            raise MaskError(
                "the mask {file} has no label {label}, only {labels}; choose another with {option}",
                file=self._name,
                label=self._label,
                labels=_joined_labels(labels),
                option=Option("region.label"),
            )
        return (picture.values == self._label).astype(np.float32)

    @staticmethod
    def _colours(seen: _Seen, values: np.ndarray) -> np.ndarray:
        if 0 in seen.exact and len(seen.exact) <= _MAX_DRAWN_COLOURS and seen.largest < _BLACK:
            return (values.max(-1) > 0).astype(np.float32)
        if not seen.colours or not seen.has_black:
            return snapped(values.astype(np.float32).mean(-1) / 255)
        brightness = values.max(-1).astype(np.float32)
        if len(seen.colours) == 1:
            return snapped(np.minimum(brightness / seen.brightest_colour, 1))
        return np.clip((brightness - _BLACK / 2) / _BLACK, 0, 1)


def _joined_labels(labels: list[int]) -> str:
    return first_few(map(str, labels), _MAX_NAMED)


def snapped(grey: np.ndarray) -> np.ndarray:
    """Snap values near black and near white, which compression leaves, to black and white."""
    return np.clip((grey - 0.06) / 0.88, 0, 1).astype(np.float32)


def _see_colours(seen: _Seen, rgb: np.ndarray) -> None:
    """Count the colours of a picture that cover more than an edge."""
    largest = rgb.max(-1)
    seen.has_black = seen.has_black or bool((largest < _BLACK).any())
    saturated = largest.astype(np.int16) - rgb.min(-1) >= _SATURATED
    bright = largest >= _BLACK
    area = int(bright.sum())
    if not saturated.any() or saturated.sum() < 0.05 * area:
        return
    pixels = rgb[bright] if (bright & ~saturated).sum() > 0.2 * area else rgb[saturated]
    steps, counts = np.unique(pixels // _COLOUR_STEP, axis=0, return_counts=True)
    common = steps[counts >= 0.02 * counts.sum()]
    # Shades of one colour, as at its edge, are that colour.
    strong = common.astype(np.float32) / np.maximum(common.max(-1, keepdims=True), 1)
    found = {tuple(int(v) for v in np.rint(shade * 2)) for shade in strong}
    seen.colours |= found
    seen.brightest_colour = max(seen.brightest_colour, int(np.percentile(largest[bright], 98)))
