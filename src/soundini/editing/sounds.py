"""Load the sounds of an edit, and place them on the clock of its video."""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction
from functools import partial
from itertools import islice
from pathlib import Path

from soundini.config.recipe import SoundConfig
from soundini.errors import MediaError, Message, Option
from soundini.media.decoding import choose_track, describe_tracks
from soundini.media.limits import SOUND_SECONDS
from soundini.media.loudness import full_level
from soundini.media.notes import input_notes
from soundini.media.opening import contents_of, open_input
from soundini.media.sound import load_sound, require_audible
from soundini.media.video import Video
from soundini.request.edit import NO_SOUND, SELF, EditRequest
from soundini.soundtrack.align import PlacedSound, sound_start

LONGEST_WINDOW = 10
"""Seconds of sound around a frame that the models with the longest window use."""
SAME_LENGTH = 0.05
"""Seconds by which the lengths of two tracks of one recording may differ."""


def load_sounds(
    request: EditRequest, reader: Video, part_start: float, span: tuple[float, float]
) -> tuple[PlacedSound, PlacedSound | None]:
    """Load the sound of a request, and the one that drives its strength, if any.

    The video's own sound stays with its pictures. Another driver starts where the sound starts. If both have the same length,
    they are taken for tracks of one recording and cut alike.

    Args:
        part_start: second of the video at which the edited part begins.
        span: seconds at which the frames that are read begin and end.
    """
    config = request.recipe.sound
    sound = _load(request.sound, config, reader, part_start, span)
    if request.driven_by is None:
        return sound, None
    changes: dict[str, object] = {"track": 0}
    if not _are_cut_alike(request):
        changes |= {"begin": "", "end": ""}
    if request.driven_by == SELF:
        changes |= {"at": "", "loudest_at": "", "offset": 0.0, "loop": False}
    elif request.sound not in (SELF, NO_SOUND):
        changes |= {"at": "", "loudest_at": "", "offset": 0.0}
        part_start = sound.start
    config = config.model_copy(update=changes)
    return sound, _load(request.driven_by, config, reader, part_start, span)


def _load(
    name: str, config: SoundConfig, reader: Video, part_start: float, span: tuple[float, float]
) -> PlacedSound:
    """Load the part of a sound that the frames need, and all of it if it repeats."""
    own = name == SELF
    path = reader.info.path if own else Path(name)
    used = {"track": config.track, "part": config.part}

    def loudest() -> float:
        return 0.0 if name == NO_SOUND else full_level(load_sound(path, end=0.0, **used)).loudest

    start = sound_start(config, part_start, lambda n: _time_of(reader, n), loudest, own=own)
    if name == NO_SOUND:
        return PlacedSound(None, config, start)
    if not config.loop:
        begin, end = span
        around = max(config.window, LONGEST_WINDOW) / 2
        around = min(around, max(0.0, (SOUND_SECONDS.value - (end - begin)) / 2))
        # a truncated video is edited as far as it goes, but the loudness of a truncated sound is unknown
        needed = max(0.0, end - start) if own else None
        since = max(0.0, begin - start - around)
        used |= {"start": since, "end": max(0.0, end - start) + around, "needed": needed}
    sound = load_sound(path, **used)
    named = Message("sound track {track} of {file}", {"track": config.track, "file": path})
    require_audible(sound, named if config.track else path)
    return PlacedSound(
        sound, config, start, None if config.loop else partial(load_sound, path, **used)
    )


def _are_cut_alike(request: EditRequest) -> bool:
    """Return whether a part of the sound is used, and the driver is another file of the same length."""
    config = request.recipe.sound
    if {SELF, NO_SOUND} & {request.sound, request.driven_by or SELF} or not (
        config.begin or config.end
    ):
        return False
    files = (request.sound_path, Path(request.driven_by or ""))
    lengths = [contents_of(path).seconds or 0 for path in files]
    return max(lengths) - min(lengths) < SAME_LENGTH


def sound_notes(request: EditRequest) -> Iterator[Message]:
    """Say which of several sound tracks is used, if the user did not choose one, and how another sound is cut."""
    if request.sound == NO_SOUND:
        return
    if request.sound != SELF:
        yield from input_notes(request.sound_path, pictures=False)
    if _are_cut_alike(request):
        yield Message(
            "{file}: is as long as {sound}, so it is taken for a track of the same recording, and the same part is used",
            {"file": Path(request.driven_by or ""), "sound": Path(request.sound)},
        )
    path = request.sound_path
    if request.recipe.sound.track or len(contents_of(path).default_tracks) < 2:
        return
    with open_input(path) as container:
        tracks = describe_tracks(container)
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
