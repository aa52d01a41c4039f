"""Open the pictures of an edit: a video, or a photograph that lasts as long as the sounds."""

from __future__ import annotations

import math
from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

from soundini.config.pointing import parse_times
from soundini.config.written import parse_moment
from soundini.media.file_cache import once_per_file
from soundini.media.loudness import full_level
from soundini.media.photograph import FRAME_RATE, Photograph, is_photograph
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.request.edit import NO_SOUND, SELF, EditRequest
from soundini.soundtrack.align import sound_start

SILENT_SECONDS = 5
"""Length of a photograph's film if the effect has no sound."""
AFTER_LAST_HIT = 2
"""Seconds for which such a film goes on after the last of ``sound.times``."""


def open_source(request: EditRequest) -> Video:
    """Open the video of an edit. The film of a photograph lasts until ``end``, or else until the last sound ends.

    Raises:
        SoundiniError: a file cannot be read.
    """
    if not is_photograph(request.video):
        return Video(request.video)
    if request.end is not None:
        return Photograph(request.video, _frames_before(request.end))
    first = _frames_before(request.start or "0")
    Photograph(request.video, first)  # its errors come before those of the sounds
    ends = [end for alone in request.each for end in _ends(alone, float(first / FRAME_RATE))]
    if not ends:
        hits = [time for each in request.recipes for time in parse_times(each.sound.times) or ()]
        ends = [first / FRAME_RATE + SILENT_SECONDS, *(time + AFTER_LAST_HIT for time in hits)]
    return Photograph(request.video, max(first + 1, math.ceil(round(max(ends) * FRAME_RATE, 3))))


def _frames_before(text: str) -> int:
    try:
        bound = parse_moment(text)
    except ValueError:  # reading the part says what is wrong
        return 0
    return bound if isinstance(bound, int) else math.ceil(bound * FRAME_RATE)


def _ends(request: EditRequest, part_start: float) -> Iterator[float]:
    """Yield the second of the film at which the sound of a request ends, if it has one."""
    name = request.sound or request.driven_by or NO_SOUND
    if name == NO_SOUND:
        return
    config = request.recipe.sound
    path = request.video if name == SELF else Path(name)
    seconds, loudest = _measured(path, config.track if request.sound else 0, config.part)
    yield seconds + sound_start(config, part_start, lambda n: n / FRAME_RATE, lambda: loudest)


@once_per_file()
def _measured(
    path: Path, track: int, part: tuple[Fraction, Fraction | None]
) -> tuple[float, float]:
    """Return the length of a sound, and the second of its loudest moment."""
    sound = load_sound(path, track=track, part=part)
    return sound.duration, full_level(sound).loudest
