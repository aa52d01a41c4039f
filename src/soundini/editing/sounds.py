"""Load the sounds of an edit, and position them on the timeline of its video.

A *driver* is an optional second sound (``driven_by``) that sets the strength of the effect, while the first says what is
shown.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import partial
from itertools import islice
from pathlib import Path

import numpy as np

from soundini.config.parsing import parse_envelope
from soundini.config.pointing import parse_during, parse_times
from soundini.config.sound import SoundConfig
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.request.silence import level_of, note_of_silence, skipped_silence
from soundini.errors import MediaError, Message, Option
from soundini.media.decoding import choose_track, describe_tracks
from soundini.media.limits import SOUND_SECONDS
from soundini.media.opening import contents_of
from soundini.media.sound import load_sound, require_audible
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo
from soundini.scene.footage import frame_midpoints
from soundini.sound.hearing.ear import CONTEXT_SECONDS
from soundini.sound.track.align import UNSEEN, AlignedSound, PlacedSound
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.timeline import Span, plays_of

MAX_WINDOW_SECONDS = 10
"""Longest window of sound around a frame that any sound encoder reads. At least this much is loaded."""
LENGTH_TOLERANCE_SECONDS = 0.05
"""Maximum difference in length between two tracks of one recording."""


@dataclass(frozen=True, eq=False)
class LoadedSound:
    """One sound of an edit. It is passed between stages, so that it is loaded and classified only once.

    Args:
        driver: another sound that sets the strength of its effect.
        track: its classification, if that was computed before the video was decoded.
        number: which sound of its request it is, from 0.
        frames: the frames of the video for which it was loaded.
    """

    placed: PlacedSound
    driver: PlacedSound | None = None
    track: SoundTrack | None = None
    number: int = 0
    frames: range = range(0)

    def along(self, edges: Sequence[Fraction | float] | np.ndarray) -> AlignedSound:
        """Align the sound with some frames. An earlier alignment is reused if the frames still have the same times.

        Args:
            edges: start of each frame in seconds of the video, followed by the end of the last frame.
        """
        aligned = self.placed.along(*frame_midpoints(edges))
        if self.track is None:
            return aligned
        heard = self.track.aligned
        is_same = heard.began == aligned.began and np.array_equal(heard.times, aligned.times)
        return heard if is_same else aligned


def heard_spans(request: EditRequest, reader: Video, part_start: float) -> list[Span]:
    """Return the seconds of the video in which a sound's effect can have a level, without loading the sound."""
    config = request.recipe.sound
    is_set_otherwise = request.driven_by or parse_times(config.times) or config.envelope_points
    is_endless = config.loop or parse_envelope(config.envelope)[0] == "off"
    if request.sound in (SELF, NO_SOUND) or is_set_otherwise or is_endless:
        return [(part_start, math.inf)]
    seconds = level_of(request.sound_path, config.track, config.part).seconds
    plays = _spans(request.sound, config, reader, part_start, _to_skip(request, reader.info))
    seconds -= math.log(UNSEEN) * config.release
    return [(begin, begin + seconds) for begin, _ in plays]


def load_sounds(request: EditRequest, reader: Video, part_start: float, span: Span) -> LoadedSound:
    """Load the sound of a request, and the one that drives its strength, if any.

    The video's own sound stays in sync with its frames. Any other driver starts together with the sound. If both have the same
    length, they are treated as tracks of one recording and trimmed alike.

    Args:
        part_start: second of the video at which the edited part begins.
        span: seconds at which the frames that are read begin and end.
    """
    config = request.recipe.sound
    plays = _spans(request.sound, config, reader, part_start, _to_skip(request, reader.info))
    window = MAX_WINDOW_SECONDS if request.recipe.effect.name else CONTEXT_SECONDS
    sound = _load(request.sound, config, reader, plays, span, window)
    if request.driven_by is None:
        return LoadedSound(sound)
    config = driver_config(request)
    if request.driven_by == SELF or request.sound in (SELF, NO_SOUND):
        plays = _spans(request.driven_by, config, reader, part_start)
    driver = _load(request.driven_by, config, reader, plays, span, MAX_WINDOW_SECONDS)
    return LoadedSound(sound, driver)


def driver_config(request: EditRequest) -> SoundConfig:
    """Return the driver's settings: the main sound's, without the ones that apply only to the main sound's file."""
    changes: dict[str, object] = {"track": 0, "speech": "followed"}
    if not are_one_recording(request):
        changes |= {"begin": "", "end": ""}
    if request.driven_by == SELF:
        changes |= {"at": "", "loudest_at": "", "offset": 0.0, "loop": False}
    return request.recipe.sound.model_copy(update=changes)


def _to_skip(request: EditRequest, video: VideoInfo) -> float:
    """Return the seconds of leading silence to skip: 0 for a photograph, whose video lasts as long as its sound."""
    return 0.0 if video.is_photograph else skipped_silence(request, float(video.duration or 0))


def _spans(
    name: str, config: SoundConfig, reader: Video, part_start: float, skipped: float = 0.0
) -> list[Span]:
    def loudest() -> float:
        if name == NO_SOUND:
            return 0.0
        path = reader.info.path if name == SELF else Path(name)
        return level_of(path, config.track, config.part).loudest

    return plays_of(
        config,
        part_start,
        lambda n: _time_of(reader, n),
        loudest,
        own=name == SELF,
        skipped=skipped,
    )


def _load(
    name: str, config: SoundConfig, reader: Video, plays: list[Span], span: Span, window: float
) -> PlacedSound:
    """Load the sound for ``span`` plus ``window`` seconds of context, or all that is played of a sound that repeats."""
    own = name == SELF
    path = reader.info.path if own else Path(name)
    start = plays[0][0]
    if name == NO_SOUND:
        return PlacedSound(None, config, start)
    level = None if own else level_of(path, config.track, config.part)
    used = {"track": config.track, "part": config.part, "level": level}
    played = max(0.0, *(min(stop, span[1]) - begin for begin, stop in plays)) + CONTEXT_SECONDS
    is_long = level is not None and level.seconds > played
    if is_long and start <= max(span[0], min(parse_during(config.during), default=span)[0]):
        config = config.model_copy(update={"loop": False})  # neither of its ends is reached
    repeats = config.loop or len(plays) > 1
    if repeats and is_long and not config.loop:
        used |= {"end": played}
    elif not repeats:
        begin, end = span
        around = max(config.window, window) / 2
        around = min(around, max(0.0, (SOUND_SECONDS.value - (end - begin)) / 2))
        # a truncated video is edited up to where it ends, but the loudness of a truncated sound is unknown
        needed = max(0.0, end - start) if own else None
        since = max(0.0, begin - start - around)
        used |= {"start": since, "end": max(0.0, end - start) + around, "needed": needed}
    sound = load_sound(path, **used)
    named = Message("sound track {track} of {file}", {"track": config.track, "file": path})
    require_audible(sound, named if config.track else path)
    if repeats:
        around = span[0] - MAX_WINDOW_SECONDS, span[1] + MAX_WINDOW_SECONDS
        return PlacedSound.playing(sound, config, plays, around)
    return PlacedSound(sound, config, start, partial(load_sound, path, **used))


def are_one_recording(request: EditRequest) -> bool:
    """Return whether the driver is another file of the same length as the sound, and so probably a track of it."""
    if {SELF, NO_SOUND} & {request.sound, request.driven_by or SELF}:
        return False
    files = (request.sound_path, Path(request.driven_by or ""))
    lengths = [contents_of(path).seconds or 0 for path in files]
    return max(lengths) - min(lengths) < LENGTH_TOLERANCE_SECONDS


def sound_notes(request: EditRequest, video: VideoInfo) -> Iterator[Message]:
    """Yield notes on how the sound is trimmed, and on which audio track is used if the user did not choose one."""
    if request.sound == NO_SOUND:
        return
    if skipped := _to_skip(request, video):
        yield note_of_silence(request.sound_path, skipped)
    config = request.recipe.sound
    if (config.begin or config.end) and are_one_recording(request):
        yield Message(
            "{file}: is as long as {sound}, so it is taken for a track of the same recording, and the same part is used",
            {"file": Path(request.driven_by or ""), "sound": Path(request.sound)},
        )
    path = request.sound_path
    if request.recipe.sound.track or len(contents_of(path).default_tracks) < 2:
        return
    tracks = describe_tracks(path)
    chosen = (choose_track(path) or 0) + 1
    yield Message(
        "{file}: uses sound track {track} of {there}; choose another with {option}",
        {"file": path, "track": chosen, "there": tracks, "option": Option("sound.track")},
    )


def _time_of(reader: Video, frame: int) -> Fraction:
    found = next(islice(reader.times(), frame, None), None)
    if found is None:
        raise MediaError(
            "cannot start the sound at frame {frame}: {file} ends before; choose an earlier one",
            frame=frame,
            file=reader.info.path,
        )
    return found
