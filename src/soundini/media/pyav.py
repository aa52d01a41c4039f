"""Convert PyAV's ratios and tags to plain Python values."""

from fractions import Fraction
from typing import Protocol


class _Ratio(Protocol):
    @property
    def numerator(self) -> int: ...
    @property
    def denominator(self) -> int: ...


def as_fraction(ratio: _Ratio | None, unstated: Fraction = Fraction(1)) -> Fraction:
    """Convert a time base, rate or aspect. PyAV has its own type for them, and gives 0 if none is stated."""
    return Fraction(ratio.numerator, ratio.denominator) if ratio else unstated


def drop_illegible(tags: dict[str, str]) -> None:
    """Remove the bytes that are not UTF-8. PyAV keeps them as surrogates, which can be neither printed nor stored."""
    legible = {_legible(name): _legible(value) for name, value in tags.items()}
    tags.clear()
    tags.update(legible)


def _legible(text: str) -> str:
    return text.encode(errors="ignore").decode()
