"""Decide what the values in a user's mask files mean: a soft mask, labels of objects, colours on black, or an alpha channel.

Other programs save masks in all of these ways. The decision is made once for all images of a mask, so they are read consistently.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal

import numpy as np

from soundini.errors import MaskError, Message, Option, first_few

Form = Literal["grey", "index", "integer", "float", "colour"]

_MAX_TRANSPARENT_ALPHA = 127
"""Highest alpha of a transparent pixel. An alpha channel without such pixels is not in use."""
_LARGEST_LABEL = 15
"""Maximum label in an 8-bit image. Compression leaves noise near black up to this level, and no soft mask is that faint."""
_MAX_GAPLESS_LABEL = 31
"""Maximum label if the values are consecutive (0, 1, 2, ...). More values are the steps of a soft edge."""
_MAX_LABELS = 256
_WHITE_16_BIT = 65535
_LARGEST_16_BIT_LABEL = 3900
"""Values up to this would be black in a soft mask, so they are labels."""
_MAX_16_BIT_LABELS = 24
"""Larger labels, such as 1000 times a class, are recognised if there are at most this many distinct values."""
_MAX_FLOAT_WHITE = 1.5
"""Maximum float that is treated as white. Resampling a mask overshoots, so some values exceed 1."""
_LARGEST_LOGIT = 127
_MIN_SATURATION = 32
"""Minimum difference between the largest and the smallest channel for a pixel to be coloured."""
_BLACK_LEVEL = 32
_COLOUR_STEP = 32
_MAX_LISTED_LABELS = 8
_NEARLY_WHITE = 0.9
"""Minimum fraction of the white level for a compressed pixel to be treated as white."""
_MAX_DRAWN_COLOURS = 64
"""Maximum number of colours in an image that was drawn and saved losslessly."""


@dataclass(frozen=True, eq=False)
class Picture:
    """A mask image as stored in its file: values ``[H, W]`` or ``[H, W, 3]``, and alpha from 0 to 255."""

    values: np.ndarray
    form: Form
    alpha: np.ndarray | None = None


@dataclass
class _Statistics:
    """Statistics of the values in all images that have the same ``Form``."""

    least: float = 0.0
    largest: float = 0.0
    values: set[int] = field(default_factory=set)
    are_integers: bool = True
    colours: set[tuple[int, ...]] = field(default_factory=set)
    brightest_colour: int = 0
    has_black: bool = False
    exact_colours: set[int] = field(default_factory=set)

    @property
    def are_logits(self) -> bool:
        """Whether the values go further below 0 than the overshoot from resampling would explain."""
        white = 255 if self.largest > _LARGEST_LOGIT else 1
        return self.least < (1 - _MAX_FLOAT_WHITE) * white


class Meaning:
    """Decides from all images of a mask what their values mean.

    Args:
        name: the mask's name in messages.
        label: the one label that is edited, or 0 for all.
        is_correction: whether the mask subtracts from or adds to a region. It cannot be inverted. If it lacks the label, which
            may be meant for another mask, all of it is used.

    Attributes:
        is_exact: whether grey levels are taken as they are, because soundini wrote them.
    """

    def __init__(self, name: object, label: int = 0, *, is_correction: bool = False) -> None:
        self.is_exact = False
        self._name = name
        self._asked_label = label
        self._is_correction = is_correction
        self._stats: dict[Form, _Statistics] = {}
        self._least_alpha = 255
        self._largest_alpha = 0
        self._has_content = False
        self._opaque_shares: list[float] = []

    def see(self, image: Picture) -> bool:
        """Add an image to the statistics. All images of a mask must be added before :meth:`mask` is called.

        Returns:
            Whether the image is clearly black and white, or transparent and opaque.
        """
        values = image.values
        alpha = image.alpha
        if alpha is not None and int(alpha.min()) <= _MAX_TRANSPARENT_ALPHA:
            self._least_alpha = min(self._least_alpha, int(alpha.min()))
            self._largest_alpha = max(self._largest_alpha, int(alpha.max()))
            opaque = alpha > _MAX_TRANSPARENT_ALPHA
            if alpha.any():
                if opaque.any() and np.ptp(values[opaque]) > _MIN_SATURATION:
                    self._opaque_shares.append(float(opaque.mean()))
                return bool(opaque.any())
            self._has_content |= bool((values != values[0, 0]).any())
        stats = self._stats.setdefault(image.form, _Statistics())
        if image.form == "colour":
            _record_colours(stats, values)
            stats.largest = max(stats.largest, float(values.max()))
            if len(stats.exact_colours) <= _MAX_DRAWN_COLOURS:
                packed = values.astype(np.int32) @ np.array([65536, 256, 1], np.int32)
                stats.exact_colours.update(np.unique(packed)[: _MAX_DRAWN_COLOURS + 1].tolist())
            return bool((values > 200).any() and (values.max(-1) < _BLACK_LEVEL).any())
        if image.form == "float" and not np.isfinite(values).all():
            raise MaskError(
                "the mask {file} holds NaN or infinite values; save it again", file=self._name
            )
        stats.least = min(stats.least, float(values.min()))
        stats.largest = max(stats.largest, float(values.max()))
        if len(stats.values) <= _MAX_LABELS and stats.are_integers:
            found = np.unique(values)
            stats.are_integers = image.form != "float" or bool((found == np.rint(found)).all())
            stats.values.update(int(v) for v in found[: 4 * _MAX_LABELS])
        return image.form == "grey" and bool((values > 200).any() and (values < _BLACK_LEVEL).any())

    @property
    def has_grey_labels(self) -> bool:
        return "grey" in self._stats and self._are_labels("grey")

    @property
    def _label(self) -> int:
        """The label to pick, or 0 for all."""
        for form, stats in self._stats.items():
            is_listable = form == "index" or len(stats.values) <= _MAX_LISTED_LABELS
            if self._asked_label in stats.values and (is_listable or self._are_labels(form)):
                return self._asked_label
        return 0 if self._is_correction else self._asked_label

    @property
    def _uses_alpha(self) -> bool:
        """Whether the alpha channel is the mask. An all-zero alpha over a real image is ignored."""
        has_transparency = self._least_alpha <= _MAX_TRANSPARENT_ALPHA
        return has_transparency and (self._largest_alpha > 0 or not self._has_content)

    def mask(self, image: Picture) -> np.ndarray:
        """Return the mask of an image, float32 ``[H, W]`` in [0, 1]."""
        if self._label:
            return self._one_label(image)
        if self._uses_alpha and image.alpha is not None:
            return image.alpha.astype(np.float32) / 255
        stats = self._stats[image.form]
        values = image.values
        if image.form == "grey" and self.is_exact:
            return values.astype(np.float32) / 255
        if image.form == "colour":
            return self._colours(stats, values)
        if image.form == "index" or self._are_labels(image.form) or stats.are_logits:
            return (values > 0).astype(np.float32)
        if image.form == "float" and stats.largest <= _MAX_FLOAT_WHITE:
            return np.clip(values, 0, 1).astype(np.float32)
        return _snap(values.astype(np.float32) / self._white_of(image.form))

    def notes(self) -> Iterator[Message]:
        """Yield the assumptions about ambiguous values, in one line each."""
        if self._opaque_shares and not (self._label or self._is_correction):
            fraction = float(np.mean(self._opaque_shares))
            yield Message(
                "the mask {file} is a picture with an alpha channel: its opaque part, "
                "{share:.0%} of the frame, is edited; {option} inverts it",
                {"file": self._name, "share": fraction, "option": Option("region.invert")},
            )
        if self._label or self._uses_alpha or self.is_exact:
            return
        for form, stats in self._stats.items():
            labels = sorted(v for v in stats.values if v > 0)
            extent = f"{stats.least:.3g} to {stats.largest:.3g}"
            named = _joined_labels(labels) if stats.are_integers else extent
            is_ambiguous = len(labels) > 1 or (form == "integer" and labels not in ([], [1]))
            if is_ambiguous and (form == "index" or self._are_labels(form)):
                yield Message(
                    "the mask {file} holds the labels {labels}; all of them are used, {option} picks one",
                    {"file": self._name, "labels": named, "option": Option("region.label")},
                )
            elif form == "colour" and len(stats.colours) > 1 and stats.has_black:
                yield Message(
                    "the mask {file} holds {count} colours; all but black is used",
                    {"file": self._name, "count": len(stats.colours)},
                )
            elif form == "colour" and not stats.has_black and stats.colours:
                yield Message(
                    "the mask {file} is in colour and has no black; its brightness is taken for the mask",
                    {"file": self._name},
                )
            elif form not in ("colour", "index") and self._may_be_labels(form):
                yield Message(
                    "the mask {file} holds the values {values}; they are taken for shades of grey, {option} picks one",
                    {"file": self._name, "values": named, "option": Option("region.label")},
                )

    def _may_be_labels(self, form: Form) -> bool:
        """Return whether a mask that is read as grey may hold labels: it is faint, or has few values and no white."""
        stats, white = self._stats[form], self._white_of(form)
        if stats.are_logits or stats.largest <= 0 or self._are_labels(form):
            return False
        is_sparse = stats.are_integers and 2 < len(stats.values) <= _MAX_LISTED_LABELS
        return (is_sparse and stats.largest < _NEARLY_WHITE * white) or stats.largest <= white / 2

    def _are_labels(self, form: Form) -> bool:
        """Return whether integers are labels of objects and not shades of grey."""
        stats = self._stats[form]
        if form in ("colour", "index") or not stats.are_integers or not stats.values:
            return False
        count = len(stats.values)
        is_gapless = stats.values == set(range(count)) and 1 < count <= _MAX_GAPLESS_LABEL + 1
        few = count <= _MAX_LABELS
        if form == "grey":
            return few and (stats.largest <= _LARGEST_LABEL or is_gapless)
        if form == "float":
            return few and stats.largest > _MAX_FLOAT_WHITE and stats.largest != 255
        # With more than eight bits, grey goes up to the end of the scale or has many steps.
        few = few and (stats.largest <= _LARGEST_16_BIT_LABEL or count <= _MAX_16_BIT_LABELS)
        return few and (stats.largest not in (255, _WHITE_16_BIT) or is_gapless)

    def _white_of(self, form: Form) -> float:
        largest = self._stats[form].largest
        if form == "grey":
            return 255
        if form == "float":
            return 255 if _MAX_FLOAT_WHITE < largest <= 255 else max(1.0, largest)
        return 255 if largest <= 255 else max(_WHITE_16_BIT, largest)

    def _one_label(self, image: Picture) -> np.ndarray:
        if image.form == "colour":
            raise MaskError(
                "the mask {file} is in colour and has no labels to pick one of; save it with a palette, "
                "or as numbers",
                file=self._name,
            )
        labels = sorted(v for v in self._stats[image.form].values if v > 0)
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
        return (image.values == self._label).astype(np.float32)

    @staticmethod
    def _colours(stats: _Statistics, values: np.ndarray) -> np.ndarray:
        is_drawn = len(stats.exact_colours) <= _MAX_DRAWN_COLOURS
        if is_drawn and 0 in stats.exact_colours and stats.largest < _BLACK_LEVEL:
            return (values.max(-1) > 0).astype(np.float32)
        if not stats.colours or not stats.has_black:
            return _snap(values.astype(np.float32).mean(-1) / 255)
        brightness = values.max(-1).astype(np.float32)
        if len(stats.colours) == 1:
            return _snap(np.minimum(brightness / stats.brightest_colour, 1))
        return np.clip((brightness - _BLACK_LEVEL / 2) / _BLACK_LEVEL, 0, 1)


def _joined_labels(labels: list[int]) -> str:
    return first_few(map(str, labels), _MAX_LISTED_LABELS)


def _snap(grey: np.ndarray) -> np.ndarray:
    """Snap values near black and near white, which compression leaves, to black and white."""
    return np.clip((grey - 0.06) / 0.88, 0, 1).astype(np.float32)


def _record_colours(stats: _Statistics, rgb: np.ndarray) -> None:
    """Record the main colours of an image. Colours that occur only along edges are ignored."""
    largest = rgb.max(-1)
    stats.has_black = stats.has_black or bool((largest < _BLACK_LEVEL).any())
    saturated = largest.astype(np.int16) - rgb.min(-1) >= _MIN_SATURATION
    bright = largest >= _BLACK_LEVEL
    area = int(bright.sum())
    if not saturated.any() or saturated.sum() < 0.05 * area:
        return
    pixels = rgb[bright] if (bright & ~saturated).sum() > 0.2 * area else rgb[saturated]
    steps, counts = np.unique(pixels // _COLOUR_STEP, axis=0, return_counts=True)
    common = steps[counts >= 0.02 * counts.sum()]
    # Normalise the brightness, so that the darker shades along an edge merge with their colour.
    strong = common.astype(np.float32) / np.maximum(common.max(-1, keepdims=True), 1)
    found = {tuple(int(v) for v in np.rint(shade * 2)) for shade in strong}
    stats.colours |= found
    stats.brightest_colour = max(stats.brightest_colour, int(np.percentile(largest[bright], 98)))
