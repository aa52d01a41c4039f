"""Open the footage of an edit: a video, or a photograph that becomes a video as long as the sounds."""

import math
from collections.abc import Iterator
from pathlib import Path

from soundini.config.parsing import parse_moment
from soundini.config.pointing import parse_during, parse_times
from soundini.editing.request.edit import SELF, EditRequest
from soundini.editing.request.silence import level_of
from soundini.editing.sounds import driver_config
from soundini.media.photograph import FRAME_RATE, Photograph, is_photograph
from soundini.media.video import Video
from soundini.sound.track.timeline import plays_of

SILENT_SECONDS = 5
"""Length of a photograph's video if the effect has no sound."""
AFTER_LAST_ONSET_SECONDS = 2
"""Minimum time for which such a video continues after the last entry of ``sound.times``."""


def open_source(request: EditRequest) -> Video:
    """Open the video of an edit. A photograph's video lasts until ``end``, or else until the last sound ends.

    Raises:
        SoundiniError: a file cannot be read.
    """
    if not is_photograph(request.video):
        return Video(request.video)
    if request.end is not None:
        return Photograph(request.video, _frames_before(request.end))
    first = _frames_before(request.start or "0")
    Photograph(request.video, first)  # report a bad image before a bad sound
    ends = [end for single in request.per_sound for end in _ends(single, float(first / FRAME_RATE))]
    last = max([end for end, is_fixed in ends if is_fixed] or [end for end, _ in ends])
    return Photograph(request.video, max(first + 1, math.ceil(round(last * FRAME_RATE, 3))))


def _frames_before(text: str) -> int:
    try:
        bound = parse_moment(text)
    except ValueError:  # the error is reported when the range is read
        return 0
    return bound if isinstance(bound, int) else math.ceil(bound * FRAME_RATE)


def _ends(request: EditRequest, part_start: float) -> Iterator[tuple[float, bool]]:
    """Yield the times in seconds at which the sounds or the effect of a request end, and whether each end is fixed.

    A sound that loops, or an effect without a sound, has no fixed end. It continues until all other sounds have ended.
    """
    config = request.recipe.sound
    times = parse_during(config.during)
    last = times[-1][1] if times else math.inf
    if last < math.inf:
        yield last, True
        return
    sounds = [(request.sound, config), (request.driven_by, driver_config(request))]
    for number, (name, settings) in enumerate(each for each in sounds if each[0]):
        path = request.video if name == SELF else Path(name or "")
        level = level_of(path, settings.track, settings.part)
        plays = plays_of(
            settings, part_start, lambda n: n / FRAME_RATE, lambda at=level.loudest: at
        )
        yield plays[-1][0] + level.seconds, number > 0 or not config.loop
    if not (request.sound or request.driven_by):
        default_end = (times[-1][0] if times else part_start) + SILENT_SECONDS
        onsets = parse_times(config.times)
        yield default_end, False
        if onsets:
            yield max(default_end, onsets[-1] + AFTER_LAST_ONSET_SECONDS), True
