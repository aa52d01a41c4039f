"""Parse the settings that say where and when the user wants an effect: ``effect.place``, ``sound.during`` and ``sound.times``.

Every parser raises a ``ValueError`` with one sentence if it cannot read the text. The functions ``..._as_text`` let Python
callers give these settings as tuples and lists.
"""

import math
import re
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from itertools import pairwise

from soundini.base.settings_files import parse_number, parse_seconds
from soundini.config.parsing import parse_moment, parse_time
from soundini.errors import Message

DETECTED = "auto"  # value of ``sound.times`` that selects the onsets detected in the sound
AT_TIMES = "times"
"""The value of ``sound.at`` that plays the sound at each of ``sound.times``."""
_NO_TIMES = "none"
SAME_TIME = 0.0006
"""Tolerance in seconds for comparing times. It covers the rounding error of a frame's start that is written in milliseconds."""
_SUBTITLE_TIME = re.compile(r"(\d:\d\d:\d\d),(\d{3})(?=\s*(?:[,;\u2013-]|$))")
"""A time in subtitle format, with a decimal comma: 00:00:01,500."""


@dataclass(frozen=True)
class Point:
    """A point in fractions of the frame's width and height, from its upper left corner.

    Args:
        moment: the frame number (``int``) or time in seconds (``Fraction``) at which the point applies; None for the start of
            each shot.
    """

    x: float
    y: float
    moment: Fraction | int | None = None

    def frame_in(self, frames: range, edges: Sequence[float | Fraction]) -> int:
        """Return the index of the frame that contains ``moment``: -1 before ``frames``, and ``len(frames)`` after them.

        Args:
            edges: the start time of each frame, followed by the end time of the last, in seconds.
        """
        if isinstance(self.moment, Fraction):
            return bisect_right(edges, float(self.moment) + SAME_TIME) - 1
        return min(max((self.moment or 0) - frames.start, -1), len(frames))


def parse_place(text: str) -> tuple[Point, ...]:
    """Parse ``0.3,0.8``, ``0.3,0.8@2s``, or several of them joined by semicolons."""
    return tuple(_parse_point(item) for item in text.split(";") if item.strip())


def _parse_point(text: str) -> Point:
    numbers, at, moment = text.partition("@")
    try:
        x, y = map(parse_number, numbers.split(","))
    except ValueError:
        x = y = -1.0
    if not (0 <= x <= 1 and 0 <= y <= 1):
        raise ValueError(
            Message(
                "write a place as x,y in fractions of the frame from 0 to 1, such as 0.3,0.8 or 0.3,0.8@2s"
            )
        )
    return Point(x, y, parse_moment(moment) if at else None)


def parse_times(text: str) -> tuple[float, ...] | None:
    """Parse ``1.5,3s,1:10`` to sorted seconds. ``auto`` gives None, and ``none`` or an empty text no times."""
    word = _SUBTITLE_TIME.sub(r"\1.\2", text).strip().lower()
    if word == DETECTED:
        return None
    items = [] if word == _NO_TIMES else filter(str.strip, word.split(","))
    try:
        return tuple(sorted({float(parse_time(item.strip())) for item in items}))
    except ValueError:
        raise ValueError(
            Message("write times as seconds from 0 on, such as 1.5,3,1:10, or choose auto or none")
        ) from None


def doubtful_comma(times: str) -> str | None:
    """Find two adjacent items in a list of times that may be one time with a decimal comma: ``0:01,3``, ``1,5s`` or ``1,05``."""
    if "." in times or _SUBTITLE_TIME.search(times):
        return None
    for integer, fraction in pairwise(times.split(",")):
        joined = f"{integer},{fraction}".strip()
        is_suspicious = ", " in times or re.match(r"0\d", fraction)
        is_time = integer[-1:].isdigit() and parse_seconds(joined) is not None
        if is_time or (is_suspicious and re.fullmatch(r"\d+,\d+", joined)):
            return joined
    return None


def parse_during(text: str) -> tuple[tuple[float, float], ...]:
    """Parse ``0s-3s,1:10-1:20,90-`` to sorted spans of seconds. Overlapping spans are merged, and an open end is infinite."""
    text = _SUBTITLE_TIME.sub(r"\1.\2", text)
    spans: list[tuple[float, float]] = []
    for begin, end in sorted(map(_parse_span, filter(str.strip, re.split("[,;]", text)))):
        if spans and begin <= spans[-1][1]:
            spans[-1] = spans[-1][0], max(end, spans[-1][1])
        else:
            spans.append((begin, end))
    return tuple(spans)


def _parse_span(text: str) -> tuple[float, float]:
    with suppress(ValueError):
        first, last = map(str.strip, re.split("[-\u2013]", text))
        begin, end = float(parse_time(first or "0")), float(parse_time(last)) if last else math.inf
        if begin < end:
            return begin, end
    raise ValueError(
        Message(
            "write from when to when in seconds, such as 0s-3s, or several, such as 0s-3s,1:10-1:20"
        )
    )


def during_as_text(during: object) -> object:
    """Write ``(begin, end)``, or several of them, as text."""
    if (items := _as_list(during)) is None:
        return "" if during is None else during
    spans = [items] if items and all(isinstance(each, int | float) for each in items) else items
    return ",".join("-".join(map(str, _as_list(each) or [each])) for each in spans)


def place_as_text(place: object) -> object:
    """Write ``(x, y)`` or ``(x, y, moment)`` as text. The moment is a frame as an ``int``, and seconds as a ``float``."""
    if (items := _as_list(place)) is None:
        return "" if place is None else place
    moments = (f"{each}s" if isinstance(each, float) else str(each) for each in items[2:])
    return "@".join([",".join(map(str, items[:2])), *moments])


def times_as_text(times: object) -> object:
    """Write a list of seconds as text. None stands for the detected times."""
    if (items := _as_list(times)) is None:
        return DETECTED if times is None else times
    return ",".join(map(str, items)) or _NO_TIMES


def _as_list(value: object) -> list[object] | None:
    return list(value) if isinstance(value, Iterable) and not isinstance(value, str) else None
