"""Skip the silence with which a recording opens, and notice when only its quiet opening lies under the frames."""

import math
from collections.abc import Callable
from contextlib import suppress

from soundini.config.sound import SoundConfig
from soundini.config.written import parse_envelope
from soundini.errors import Message, Option, UnheardError
from soundini.media.loudness import full_level
from soundini.media.meter import Level
from soundini.soundtrack.align import AlignedSound

QUIET_PART = 0.3
"""Strength that a part has to reach for its edit to be worth the wait."""
LONG_SILENCE, _LEAD_IN = 1.0, 0.2
"""Seconds of silence from which a recording's opening is skipped, and how many of them stay. A bang needs a moment before it."""
SAME_LENGTH = 0.25
"""Seconds by which the length of a recording may differ from that of a video for which it was cut."""


def skipped_silence(
    config: SoundConfig, level: Callable[[], Level], seconds: float, video_seconds: float
) -> float:
    """Return the seconds that a recording of some length starts earlier than its edit.

    That is 0 if the user has placed it or drawn a curve over its seconds, or if it is as long as the video.
    """
    is_placed = config.at or config.loudest_at or config.offset or config.begin
    has_curve = config.envelope_points or parse_envelope(config.envelope)[1]
    if is_placed or has_curve or abs(seconds - video_seconds) < SAME_LENGTH:
        return 0.0
    silence = level().silence
    return round(silence - _LEAD_IN, 1) if silence > LONG_SILENCE else 0.0


def quiet_opening(aligned: AlignedSound, *, is_own: bool) -> Message | None:
    """Say where the sound begins and how to move it, if that is after the last frame. This needs no large model.

    Args:
        is_own: whether it is the video's own sound, which stays with its pictures.
    """
    config = aligned.config
    if aligned.sound is None or not aligned.follows_loudness or aligned.given_times is not None:
        return None
    begins = full_level(aligned.sound).begins
    if begins <= max(0, aligned.moments.max()) or config.loudest_at:
        return None
    with suppress(UnheardError):
        if max(aligned.loudness[1].max(), aligned.strength()[1].max()) >= QUIET_PART:
            return None
    second = math.floor(10 * (float(config.part[0]) + begins)) / 10
    return Message(
        "the part of the sound under the clip is quiet, and the sound begins at {second:.1f} s; {option} starts there",
        {"second": second, "option": Option("start" if is_own else "sound.begin", f"{second}s")},
    )
