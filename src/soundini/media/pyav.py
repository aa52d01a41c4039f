"""Hides the differences between PyAV 18 and 19."""

from fractions import Fraction
from typing import Any, Protocol

import av

LENIENT: dict[str, Any] = {"metadata_errors": "ignore"} if av.__version__.startswith("18.") else {}
"""Arguments with which ``av.open`` accepts tags that are not UTF-8. PyAV 19 always accepts them."""


class _Ratio(Protocol):
    @property
    def numerator(self) -> int: ...
    @property
    def denominator(self) -> int: ...


def as_fraction(ratio: _Ratio | None, unstated: Fraction = Fraction(1)) -> Fraction:
    """Convert a time base, rate or aspect. PyAV 19 has its own type for them, and gives 0 where 18 gives None."""
    return Fraction(ratio.numerator, ratio.denominator) if ratio else unstated


def drop_illegible(tags: dict[str, str]) -> None:
    """Remove the bytes that are not UTF-8. PyAV 19 keeps them as surrogates, which can be neither printed nor stored."""
    legible = {_legible(name): _legible(value) for name, value in tags.items()}
    tags.clear()
    tags.update(legible)


def _legible(text: str) -> str:
    return text.encode(errors="ignore").decode()
