"""Choose the sound of an edited video."""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from soundini.cues.hits import hits_along
from soundini.cues.strikes import least_strength
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass
from soundini.editing.sounds import are_one_recording
from soundini.media.loudness import full_level
from soundini.media.output_sound import AudioMode, mixed, pauses_of
from soundini.media.sound import Sound
from soundini.media.synthetic.synthetic import SYNTHETIC, sound_of
from soundini.request.edit import SELF
from soundini.soundtrack.align import AlignedSound

IN_STEP = 1e-3
"""Seconds by which a sound may be moved and still be in its place."""


def written_sound(edit: FileEdit) -> tuple[AudioMode, Sound | None, int]:
    """Return what the output plays, the sounds of its effects, and the track of the source (0 for the usual one).

    The video's own sound keeps its level, and is heard once. If nothing was done to it, it is taken from the source.
    """
    asked = edit.request.recipe.output.audio
    audio = "guide" if asked in ("auto", "synthetic") else asked
    guides = []
    in_place = []
    track = 0
    for name, aligned in _sounds(edit):
        heard, config = aligned.loudness[0], aligned.config
        if heard is None or aligned.sound is None:
            continue
        if name != SELF:
            guides.append(heard)
            continue
        track = track or config.track
        if config.track == track and _is_in_place(aligned):
            in_place.append(config.gain)
            if in_place[-1] == 1 or len(in_place) > 1:
                continue
        peak = np.float32(full_level(aligned.sound).peak)
        guides.append(replace(heard, samples=heard.samples * peak))
    if asked == "synthetic" and (made := [s for one in edit.passes if (s := _synthetic(one))]):
        audio = "mix" if edit.info.has_audio and not guides else audio
        guides += made
    if audio in ("guide", "mix") and in_place and in_place[0] != 1:
        audio = "guide"
    elif audio in ("guide", "mix") and not guides:
        audio = "source" if edit.info.has_audio else "none"
    elif audio == "guide" and in_place:
        audio = "mix"
    if edit.info.is_photograph:
        audio = "guide" if guides and audio in ("guide", "mix") else "none"
    guide = mixed(guides) if guides else None
    may_fill = audio == "guide" and asked != "guide" and edit.info.has_audio
    return "fill" if may_fill and guide and len(pauses_of(guide)) else audio, guide, track


def _sounds(edit: FileEdit) -> Iterator[tuple[str, AlignedSound]]:
    """Yield each sound that the user gave, once. A driver that is a track of its sound is in that sound already."""
    requests = edit.request.each
    for request, one in zip(requests, edit.passes, strict=True):
        if any(request.completes(other) for other in requests):
            continue
        yield request.sound, one.track.aligned
        if request.driven_by not in (None, request.sound) and not are_one_recording(request):
            yield request.driven_by or "", one.driver


def _synthetic(one: Pass) -> Sound | None:
    """Make up the sound of a built-in effect that has none. It hits when the effect does, and is as strong."""
    effects = list(one.cues.effects.values())
    if one.track.sound is not None or not effects or effects[0].name not in SYNTHETIC:
        return None
    driver = one.driver
    hits = hits_along(driver, one.cues.times, effects, one.recipe)
    own = [] if hits is None else (hits - driver.began).tolist()
    sound = sound_of(effects[0].name, driver.duration, own, one.recipe.seed)
    times = np.arange(sound.samples.shape[1]) / sound.sample_rate
    level = np.interp(times, driver.times, np.maximum(driver.strength()[1], least_strength(driver)))
    return replace(sound, samples=(sound.samples * level * driver.config.gain).astype(np.float32))


def _is_in_place(sound: AlignedSound) -> bool:
    """Return whether all of a video's own sound plays where it does in the video."""
    config = sound.config
    is_whole = not (config.begin or config.end or config.loop)
    return is_whole and abs(config.offset + sound.began) < IN_STEP
