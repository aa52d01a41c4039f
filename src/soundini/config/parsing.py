"""Parse settings that are written as text: times, curves, kinds of sound, frequencies and amounts of memory.

Every parser raises a one-sentence ``ValueError`` on invalid text. The setting ``sound.envelope`` chooses what drives the strength
of an effect: a property of the sound, a curve, or their product.
"""

import json
import math
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any, Literal, cast, get_args

from soundini.base.settings_files import (
    parse_number,
    parse_seconds,
    parse_table,
    read_json,
    read_text,
)
from soundini.errors import ConfigError, Message, message_of

Followed = Literal["off", "loudness", "onset", "beat"]
"""Property of a sound that the strength of the effect follows."""
_BANDS_HZ = {"bass": "20-250", "mids": "250-4000", "highs": "4000-20000"}
CURVE_SUFFIXES = (".csv", ".json")
_MAX_FRAME_DIGITS = 40
_MAX_PLAIN_SECONDS = 10**9
_MAX_SHARE = 1e6
_BYTE_PREFIXES = ("", "k", "m", "g", "t")


@dataclass(frozen=True)
class DescribedSound:
    """One segment of ``sound.heard_as``, the user's description of the sound.

    Args:
        begin: start of the segment in seconds into the sound, 0 or more.
        shares: weight of each word, such as ``rain``. The weights sum to 1.
    """

    begin: float
    shares: Mapping[str, float]


def parse_heard_as(text: str) -> tuple[DescribedSound, ...]:
    """Parse ``rain``, ``rain=0.7,wind=0.3`` or ``0s:fire,4.2s:rain``.

    Any word is accepted. Words without a share have equal shares. A part of a timeline can be a mixture:
    ``0s:fire,4s:rain=0.7,wind=0.3``.

    Returns:
        The parts of the timeline in order, or a single part from 0 on if the text has no times.
    """
    items = [item.strip() for item in text.split(",")]
    if not any(map(_split_time, items)):
        return (DescribedSound(0.0, _parse_mixture(items)),)
    parts: list[tuple[float, list[str]]] = []
    for item in items:
        if timed := _split_time(item):
            begin, word = timed
            if parts:
                _check_later(item, begin, parts[-1][0])
            parts.append((begin, [word]))
        elif parts:
            parts[-1][1].append(item)
        else:
            raise ValueError(
                Message("{item!r} has no time; write it as 0s:fire,4.2s:rain", {"item": item})
            )
    return tuple(DescribedSound(begin, _parse_mixture(words)) for begin, words in parts)


def _parse_mixture(items: list[str]) -> dict[str, float]:
    shares: dict[str, float] = {}
    for item in items:
        word, equals, number = item.partition("=")
        share = _number_or_nan(number) if equals else 1.0
        if not (word.strip() and 0 < share <= _MAX_SHARE):
            raise ValueError(
                Message(
                    "{item!r} is not a word with a share above 0; write it as rain=0.7",
                    {"item": item},
                )
            )
        shares[word.strip()] = shares.get(word.strip(), 0.0) + share
    total = sum(shares.values())
    return {word: share / total for word, share in shares.items()}


def parse_points(text: str) -> tuple[tuple[float, float], ...]:
    """Parse the points of a curve, such as ``0.5s:0,1s:0.6,1.5s:0``. Times must increase, and values are from -1 to 1."""
    points: list[tuple[float, float]] = []
    for item in filter(None, (item.strip() for item in text.split(","))):
        time, amount = _split_time(item) or (0.0, "")
        if not -1 <= (value := _number_or_nan(amount)) <= 1:
            raise ValueError(
                Message(
                    "{item!r} is not a point; write them as 0.5s:0,1s:0.6,1.5s:0", {"item": item}
                )
            )
        if points:
            _check_later(item, time, points[-1][0])
        points.append((time, value))
    return tuple(points)


def parse_time(text: str) -> Fraction:
    """Parse a time of 0 or more seconds: ``1:10``, ``70s`` or ``70``."""
    seconds = parse_seconds(text)
    if seconds is None and "%" not in text:
        with suppress(ValueError):
            number = parse_number(text)
            seconds = Fraction(str(number)) if 0 <= number < _MAX_PLAIN_SECONDS else None
    if seconds is None:
        raise ValueError(Message("not a valid time; write it as 70s or 1:10"))
    return seconds


def parse_shift(text: str) -> float:
    """Parse a time that may be negative: ``-0.5``, ``-500ms`` or ``0:01``."""
    plain = text.strip()
    seconds = parse_seconds(plain.lstrip("+-\u2212\u2013"))
    if seconds is None:
        return parse_number(plain)
    return float(seconds if plain[:1] in "+0123456789.," else -seconds)


def parse_moment(text: str) -> Fraction | int:
    """Parse a time to seconds, or the number of a frame to an int.

    Times are written as 2.0s, 1:10 or 0.75, and frames as 48. Some programs save frame 48 as 48.0, so a number without a unit is
    a time only if it has a fractional part.
    """
    seconds = parse_seconds(text)
    if seconds is not None:
        return seconds
    if text.strip().isdecimal() and len(text) <= _MAX_FRAME_DIGITS:
        return int(text)
    with suppress(ValueError):
        seconds = parse_time(text)
        if seconds.denominator > 1:
            return seconds
    raise ValueError(Message("neither a frame (48) nor a time (2.0s)"))


def _split_time(item: str) -> tuple[float, str] | None:
    """Split ``4.2s:rain`` into seconds and word, or return None."""
    time, _, word = item.rpartition(":")
    try:
        return float(parse_time(time)), word.strip()
    except ValueError:
        return None


def _check_later(item: str, time: float, previous: float) -> None:
    if time <= previous:
        raise ValueError(
            Message("the time in {item!r} is not after the one before it", {"item": item})
        )


def _number_or_nan(text: str) -> float:
    try:
        return parse_number(text)
    except ValueError:
        return math.nan


def parse_bytes(text: str) -> int:
    """Parse an amount of memory: ``4GB``, ``1.5 GiB`` or ``800m``."""
    match = re.fullmatch(r"([\d.,]{1,30})\s*([kmgt]?)(i?)b?", text.strip().lower())
    with suppress(ValueError):
        if match is not None and (match[2] or not match[3]):
            base = 1024 if match[3] else 1000
            return round(parse_number(match[1]) * base ** _BYTE_PREFIXES.index(match[2]))
    raise ValueError(Message("not an amount of memory, such as 4GB or 800MB"))


def parse_envelope(text: str) -> tuple[Followed, tuple[tuple[float, float], ...]]:
    """Parse ``loudness``, a curve ``0s:0,1.5s:1``, or their product ``loudness*0s:0,1.5s:1``.

    Returns:
        The property of the sound that the strength follows, and the points of the curve, which may be empty.
    """
    text = text.strip().lower()
    if text in get_args(Followed):
        return cast("Followed", text), ()
    followed, _, curve = text.rpartition("*")
    followed = followed.strip() or "off"
    with suppress(ValueError):
        points = parse_points(curve)
        if followed in get_args(Followed) and points and min(v for _, v in points) >= 0:
            return cast("Followed", followed), points
    raise ValueError(
        Message(
            "choose off, loudness, onset or beat, or write a curve from 0 to 1 as 0s:0,1.5s:1,3s:0.3"
        )
    )


def with_points(envelope: str, find: Callable[[str], Path] = Path) -> str:
    """Replace a file name in a value of ``sound.envelope``, such as ``loudness*fade.csv``, with the points of the file's curve.

    Args:
        find: resolves the file name to a path.

    Raises:
        ConfigError: the file cannot be read.
    """
    followed, star, name = envelope.rpartition("*")
    if not name.lower().endswith(CURVE_SUFFIXES):
        return envelope
    try:
        points = read_curve(find(name))
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else message_of(error)
        raise ConfigError("cannot read the curve {file}: {why}", file=name, why=why) from None
    return followed + star + ",".join(f"{time:.4f}s:{value:.4f}" for time, value in points)


def with_curve(assignment: str, find: Callable[[str], Path] = Path) -> str:
    """Apply :func:`with_points` to an assignment such as ``sound.envelope=fade.csv``. Other assignments stay unchanged."""
    name, equals, value = assignment.partition("=")
    if name.strip() != "sound.envelope":
        return assignment
    value = value.strip()
    if value[:1] == '"':
        with suppress(ValueError):
            value = json.loads(value)
    return name + equals + with_points(value, find)


def read_curve(path: Path) -> list[tuple[float, float]]:
    """Read a curve from a CSV table or a JSON list.

    Its points are (seconds into the sound, value from 0 to 1). The time is in the column ``sound_time``, which soundini writes,
    or otherwise in ``time``. soundini leaves ``sound_time`` empty before the sound begins, and such rows are skipped.

    Raises:
        OSError: the file cannot be opened.
    """
    if path.suffix.lower() == ".json":
        content = read_json(path)
        rows = list(enumerate(content, 1)) if isinstance(content, list) else []
    else:
        rows = parse_table(read_text(path), "time", units=True) or []
    if not rows or not all(isinstance(row, dict) for _, row in rows):
        raise ValueError(Message("it needs the columns time (seconds) and value (0 to 1)"))
    placed = [(line, row) for line, row in rows if row.get("sound_time") is not None]
    times = "sound_time" if placed else "time"
    points: dict[float, float] = {}
    for line, row in placed or rows:
        time = _cell(line, row, times, parse_time)
        value = _cell(line, row, "value", parse_number)
        if not 0 <= value <= 1:
            raise ValueError(
                Message(
                    "line {line}, value {cell!r}: it must be from 0 to 1, or have a %",
                    {"line": line, "cell": row["value"]},
                )
            )
        if time in points:
            raise ValueError(
                Message(
                    "line {line}, {column} {cell!r}: another line has the same time",
                    {"line": line, "column": times, "cell": row[times]},
                )
            )
        points[time] = value
    return sorted(points.items())


def _cell(line: int, row: Mapping[str, Any], column: str, parse: Callable[[str], Any]) -> float:
    if column not in row:
        raise ValueError(
            Message(
                "line {line} has no {column}; fill it in, or delete the line",
                {"line": line, "column": column},
            )
        )
    try:
        return float(parse(str(row[column])))
    except ValueError as error:
        raise ValueError(
            Message(
                "line {line}, {column} {cell!r}: {why}",
                {"line": line, "column": column, "cell": row[column], "why": message_of(error)},
            )
        ) from None


def parse_band(text: str) -> tuple[float, float] | None:
    """Parse ``bass`` or ``20-150Hz`` to two frequencies in Hz. An empty text gives None."""
    plain = text.lower().replace(" ", "").replace("\u2013", "-")
    if not plain:
        return None
    plain = _BANDS_HZ.get(plain, plain)
    match = re.fullmatch(r"([\d.,]+)(k?)(?:hz)?-([\d.,]+)(k?)(?:hz)?", plain)
    with suppress(ValueError):
        if match is not None:
            low, high = (parse_number(match[i]) * (1000 if match[i + 1] else 1) for i in (1, 3))
            if 10 <= low < high <= 100_000:
                return low, high
    raise ValueError(Message("choose bass, mids or highs, or write a band as 20-150Hz or 2k-8kHz"))
