"""Decide how much leading silence to skip in a recording, so that the edit does not begin with unchanged frames."""

from contextlib import suppress
from fractions import Fraction
from pathlib import Path

from soundini.config.parsing import parse_envelope
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.errors import MediaError, Message, Option
from soundini.media.file_cache import once_per_file
from soundini.media.loudness import full_level
from soundini.media.meter import Level
from soundini.media.opening import contents_of
from soundini.media.sound import load_sound
from soundini.sound.track.faint_opening import (
    LONG_SILENCE_SECONDS,
    LONGEST_AMBIENCE_SECONDS,
    seconds_before_ambience,
)

_LEAD_IN_SECONDS = 0.2
"""Seconds of the leading silence that are kept, so that a bang does not fall on the very first frame."""
_LENGTH_TOLERANCE_SECONDS = 0.25
"""A recording whose length is within this many seconds of the video's is assumed to be cut to that video."""


def skipped_silence(request: EditRequest, video_seconds: float) -> float:
    """Return the seconds of leading silence to skip in a request's sound.

    Nothing is skipped in the video's own sound, a sound as long as the video, or a sound that the user has positioned or given an
    envelope. Faint ambience is skipped too, but only if the video would otherwise end before anything louder.
    """
    if request.sound in (SELF, NO_SOUND) or request.driven_by:
        return 0.0
    config, path = request.recipe.sound, request.sound_path
    is_placed = config.at or config.loudest_at or config.offset or config.begin
    if is_placed or config.envelope_points or parse_envelope(config.envelope)[1]:
        return 0.0
    if abs((contents_of(path).seconds or 0) - video_seconds) < _LENGTH_TOLERANCE_SECONDS:
        return 0.0
    silence = level_of(path, config.track, config.part).silence
    if silence > LONG_SILENCE_SECONDS:
        ambience = _ambience_begins(path, config.track, config.part)
        silence = ambience if silence - ambience + _LEAD_IN_SECONDS < video_seconds else silence
    return round(silence - _LEAD_IN_SECONDS, 1) if silence > LONG_SILENCE_SECONDS else 0.0


def note_of_silence(file: Path | str, seconds: float) -> Message:
    return Message(
        "{file}: its first {seconds:.1f} s are silent, and are skipped; {option} keeps them",
        {"file": file, "seconds": seconds, "option": Option("sound.begin", "0s")},
    )


def keeping_silence(request: EditRequest) -> EditRequest:
    """Return a request whose sounds keep their opening silence, because the user has already seen them on a timeline."""

    def kept(single: EditRequest) -> Recipe:
        with suppress(MediaError):  # the edit itself will report the error
            if skipped_silence(single, 0.0):  # the shortest video skips the most
                return single.recipe.replace(sound__begin="0s")
        return single.recipe

    return request.with_recipes([*map(kept, request.per_sound)])


@once_per_file()
def _ambience_begins(path: Path, track: int, part: tuple[Fraction, Fraction | None]) -> float:
    """Return the time at which faint ambience begins in a recording's quiet opening, or the opening's end if it has none."""
    level = level_of(path, track, part)
    start = max(0.0, level.silence - LONGEST_AMBIENCE_SECONDS)
    opening = load_sound(path, start=start, end=level.silence, track=track, part=part)
    return start + seconds_before_ambience(opening, level.reference)


@once_per_file()
def level_of(path: Path, track: int, part: tuple[Fraction, Fraction | None]) -> Level:
    """Measure the loudness of a recording of any length without keeping its samples."""
    return full_level(load_sound(path, end=0.0, track=track, part=part))
