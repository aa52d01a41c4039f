"""Limits on the size and the length of inputs, so that a damaged or huge file cannot exhaust memory or time."""

import os
import time
from dataclasses import dataclass
from pathlib import Path

from soundini.errors import ConfigError, MediaError, Message, Option

MIN_SIDE = 16
"""Minimum width and height of a video, in pixels."""
MAX_SIDE = 8192
"""Maximum width and height of a video, in pixels. It is the limit of H.264, so no environment variable raises it."""
MAX_PIXELS = 8192 * 4320
"""Maximum number of pixels in a frame or a mask."""
MAX_SAMPLE_RATE = 384_000


@dataclass(frozen=True)
class Limit:
    """A maximum for input files. An environment variable overrides the default."""

    variable: str
    default: float
    unit: str

    @property
    def value(self) -> float:
        text = os.environ.get(self.variable, "")
        try:
            value = float(text) if text else self.default
        except ValueError:
            value = 0.0
        if not value > 0:
            raise ConfigError(
                "{variable}={text!r} is not a number of {unit} above 0",
                variable=self.variable,
                text=text,
                unit=self.unit,
            )
        return value

    def exceeded(self, path: Path, what: Message) -> MediaError:
        """Return the error that names the offending amount, the limit, and how to raise the limit."""
        return MediaError(
            "{file}: {what}, more than the limit of {most:g} {unit}; cut it shorter, or raise the "
            "limit with {variable}",
            file=path,
            what=what,
            most=self.value,
            unit=self.unit,
            variable=self.variable,
        )


FRAMES = Limit("SOUNDINI_MAX_FRAMES", 5_000_000, "frames")
"""Maximum number of frames in a video: over two days at 24 fps."""
VIDEO_SECONDS = Limit("SOUNDINI_MAX_VIDEO_SECONDS", 172_800, "seconds")
"""Maximum duration of a video. It can be large, because only the edited part is in memory."""
SOUND_SECONDS = Limit("SOUNDINI_MAX_SOUND_SECONDS", 3600, "seconds")
"""Maximum duration of a sound and of the edited part of a video, which are both in memory."""
IDLE_SECONDS = Limit("SOUNDINI_MAX_IDLE_SECONDS", 60, "seconds")
"""Maximum CPU time spent reading a file without decoding a frame or a sample."""


def check_part_length(path: Path, seconds: float) -> None:
    """Refuse to edit a range of a video whose sound would not fit into memory."""
    if seconds > SOUND_SECONDS.value:
        raise MediaError(
            "{file}: the part to edit lasts {seconds:.0f} s, more than the limit of {most:g} seconds; choose a shorter one "
            "with {start} and {end}, or raise the limit with {variable}",
            file=path,
            seconds=seconds,
            most=SOUND_SECONDS.value,
            start=Option("start"),
            end=Option("end"),
            variable=SOUND_SECONDS.variable,
        )


def check_frame_number(path: Path, number: int) -> None:
    if number >= FRAMES.value:
        raise FRAMES.exceeded(path, Message("has a frame number {frame}", {"frame": number}))


def check_size(path: Path, width: int, height: int) -> None:
    if min(width, height) < MIN_SIDE:
        raise MediaError(
            "{file}: is {width}x{height} pixels; the smallest size is {least}x{least}, so enlarge it first",
            file=path,
            width=width,
            height=height,
            least=MIN_SIDE,
        )
    check_largest_size(path, width, height)


def check_largest_size(path: Path, width: int, height: int) -> None:
    if max(width, height) > MAX_SIDE or width * height > MAX_PIXELS:
        raise MediaError(
            "{file}: is {width}x{height} pixels; the largest size is 8192x4320, so scale it down first",
            file=path,
            width=width,
            height=height,
        )


class IdleTimeout:
    """A timeout that stops reading a file if nothing was decoded for too long, for example in gigabytes without a frame.

    It measures the CPU time of its thread, because wall time also passes while the process is stopped or a disk is slow.
    A generator must renew the timeout after each ``yield``, so that the work of its consumer is not included.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seconds = IDLE_SECONDS.value
        self._since = time.thread_time()

    def renew(self) -> None:
        self._since = time.thread_time()

    def check(self) -> None:
        if time.thread_time() - self._since > self._seconds:
            what = Message("nothing could be decoded from it for too long")
            raise IDLE_SECONDS.exceeded(self._path, what)
