"""Choose the sound of an edited video."""

from dataclasses import replace

import numpy as np

from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass
from soundini.media.loudness import full_level
from soundini.media.output_sound import AudioMode, mixed
from soundini.media.sound import Sound
from soundini.request.edit import NO_SOUND, SELF, EditRequest

IN_STEP = 1e-3
"""Seconds by which a sound may be moved and still be in its place."""


def written_sound(edit: FileEdit) -> tuple[AudioMode, Sound | None, int]:
    """Return what the output plays, the sounds of its effects, and the track of the source (0 for the usual one).

    The video's own sound keeps its level, and is heard once. If nothing was done to it, it is taken from the source.
    """
    audio = edit.request.recipe.output.audio
    guides = []
    in_place = []
    track = 0
    for request, one in zip(edit.request.each, edit.passes, strict=True):
        heard, whole = one.track.sound, one.track.aligned.sound
        if heard is None or whole is None:
            continue
        if not _is_own(request):
            guides.append(heard)
            continue
        track = track or request.recipe.sound.track
        if request.recipe.sound.track == track and _is_in_place(one):
            in_place.append(request.recipe.sound.gain)
            if in_place[-1] == 1 or len(in_place) > 1:
                continue
        guides.append(replace(heard, samples=heard.samples * np.float32(full_level(whole).peak)))
    if audio in ("guide", "mix") and in_place and in_place[0] != 1:
        audio = "guide"
    elif audio in ("guide", "mix") and not guides:
        audio = "source" if edit.info.has_audio else "none"
    elif audio == "guide" and in_place:
        audio = "mix"
    if edit.info.is_photograph:
        audio = "guide" if guides and audio in ("guide", "mix") else "none"
    return audio, mixed(guides) if guides else None, track


def _is_own(request: EditRequest) -> bool:
    if request.sound in (SELF, NO_SOUND):
        return request.sound == SELF
    return request.sound_path.resolve() == request.video.resolve()


def _is_in_place(one: Pass) -> bool:
    """Return whether all of a video's own sound plays where it does in the video."""
    config = one.track.aligned.config
    is_whole = not (config.begin or config.end or config.loop)
    return is_whole and abs(config.offset + float(one.cues.times[0])) < IN_STEP
