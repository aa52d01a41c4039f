"""Warn when a video ends before its recording gets loud, so that the edit would show almost nothing."""

import math
from contextlib import suppress

from soundini.errors import Message, Option, UnheardError
from soundini.media.loudness import full_level
from soundini.sound.track.align import AlignedSound

MIN_STRENGTH = 0.3
"""No warning is given if the edited part reaches this strength."""


def quiet_opening(aligned: AlignedSound, *, is_own: bool) -> Message | None:
    """Return a warning with the time at which the sound gets loud and the option to start there, if that is after the last frame.

    Args:
        is_own: whether it is the video's own sound, which stays in step with its frames.
    """
    config = aligned.config
    if aligned.sound is None or not aligned.follows_loudness or aligned.given_times is not None:
        return None
    begins = full_level(aligned.sound).begins
    if begins <= max(0, aligned.moments.max()) or config.loudest_at:
        return None
    with suppress(UnheardError):
        if max(aligned.loudness[1].max(), aligned.strength()[1].max()) >= MIN_STRENGTH:
            return None
    second = math.floor(10 * (float(config.part[0]) + begins)) / 10
    return Message(
        "the part of the sound under the clip is quiet, and the sound begins at {second:.1f} s; {option} starts there",
        {"second": second, "option": Option("start" if is_own else "sound.begin", f"{second}s")},
    )
