"""Choose and mix the audio of an edited video.

The *guide* is the mix of the sounds that the user gave for the edit. A *driver* is an optional second sound that only sets how
strong an effect is. By default, the guide is mixed with the video's own audio.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.sounds import LENGTH_TOLERANCE_SECONDS, are_one_recording
from soundini.errors import MediaError, Message
from soundini.media.output_sound import AudioMode, mixed, only_guide, pauses_of
from soundini.media.sound import Sound, fit_sound, resample
from soundini.media.synthetic.synthetic import SYNTHETIC, sound_of
from soundini.rendering.cues.onsets import onsets_along
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.ducking import ducked, talk_of
from soundini.sound.track.onsets import minimum_strength

SYNC_SECONDS = 1e-3
"""Maximum offset at which the video's own sound is still treated as unmoved."""
_MIN_GAIN = 1e-6
"""Minimum gain of the video's own sound. Exact silence would be taken for a pause, in which the original audio plays."""
_MATCH_RATE, _MATCH_SECONDS = 16_000, 20
_MIN_MATCH_SIGMAS = 15
"""Minimum correlation peak, in standard deviations, for one sound to contain another. Unrelated sounds reach about 6."""


class WrittenSound(NamedTuple):
    """The audio of an output video.

    Attributes:
        guides: the sounds of its effects in each reach, by the second of the output at which that begins.
        track: the audio track of the source, or 0 for the default one.
        pauses: if the guide contains a modified copy of the source's audio, the spans in which the original plays, ``[N, 2]``.
    """

    mode: AudioMode
    guides: dict[Fraction, Sound]
    track: int
    pauses: np.ndarray | None = None
    warnings: tuple[Message, ...] = ()


def written_sound(edit: FileEdit) -> WrittenSound:
    """Choose the audio of the output.

    Each recording keeps its level, except that by default it is ducked under speech in the video. The video's own sound is
    included once, and is copied from the source if it is unmodified.
    """
    asked, has_audio = edit.request.recipe.output.audio, edit.info.has_audio
    track = _own_track(edit)
    if asked in ("source", "none"):
        return WrittenSound("none" if edit.info.is_photograph else asked, {}, track)
    sounds = _sounds(edit.request, edit.passes)
    in_place = next((factor for name, x, factor in sounds if _is_in_place(name, x, track)), None)
    is_replaced = in_place != 1 and (asked == "guide" or (asked == "mix" and in_place is not None))
    mode: AudioMode = "mix" if not is_replaced and (has_audio or asked == "mix") else "guide"
    guides, warnings, muted = {}, (), []
    for passes in edit.reaches:
        own, added = _own_and_added(edit.request, passes, track)
        if not (own or added):
            continue
        first = edit.frames.index(passes[0].cues.frames[0].item())
        begin, end, talks = edit.times[first], edit.times[first + len(passes[0].cues)], []
        if mode == "mix" and asked in ("auto", "synthetic"):
            if own and in_place != 1:
                muted += [begin, *pauses_of(mixed(own)).ravel() + float(begin), end]
            try:
                talks = talk_of(edit.request.video, track, edit.began + begin, edit.began + end)
            except MediaError:  # a damaged sound that nobody asked for must not stop the edit
                mode, warnings = "guide", (only_guide(edit.request.video),)
        # Apply the volume after ducking, or the ducking would undo it.
        guides[begin] = mixed([*own, *(_scaled(ducked(x, talks), factor) for x, factor in added)])
    if not guides:
        return WrittenSound("source" if has_audio else "none", {}, track)
    pauses = np.array([0, *muted, edit.times[-1]], float).reshape(-1, 2)
    pauses = pauses[pauses[:, 0] < pauses[:, 1]] if muted else None
    return WrittenSound(
        "guide" if edit.info.is_photograph else mode, guides, track, pauses, warnings
    )


def _own_and_added(
    request: EditRequest, passes: Sequence[Pass], track: int
) -> tuple[list[Sound], list[tuple[Sound, float]]]:
    """Return the modified copies of the video's own sound in one reach, and the other sounds with their gains."""
    own, added, in_place = [], [], 0
    for name, aligned, factor in _sounds(request, passes):
        if (heard := aligned.as_recorded) is None:
            continue
        if _is_in_place(name, aligned, track):
            in_place += 1
            if factor == 1 or in_place > 1:
                continue
        if name == SELF:
            own.append(_scaled(heard, max(factor, _MIN_GAIN)))
        else:
            added.append((heard, factor))
    if request.recipe.output.audio == "synthetic":
        made = ((_synthetic(pass_), pass_.driver.config) for pass_ in passes)
        added += [(sound, config.gain * config.volume) for sound, config in made if sound]
    return own, added


def _own_track(edit: FileEdit) -> int:
    """Return the number of the video's audio track that an effect follows, or 0 for the default track."""
    tracks = (
        sound.config.track for name, sound, _ in _sounds(edit.request, edit.passes) if name == SELF
    )
    return next(filter(None, tracks), 0)


def _scaled(sound: Sound, gain: float) -> Sound:
    return replace(sound, samples=sound.samples * np.float32(gain))


def _sounds(
    request: EditRequest, passes: Sequence[Pass]
) -> Iterator[tuple[str, AlignedSound, float]]:
    """Yield each sound that the user gave, once, with its gain.

    A driver keeps its recorded level, unless it is its effect's only sound. It is skipped if the main sound already contains it.
    """
    requests = request.per_sound
    pairs = ((requests[pass_.number], pass_) for pass_ in passes)
    given = [(each, pass_) for each, pass_ in pairs if not any(map(each.completes, requests))]
    sounds = [(each.sound, pass_.track.aligned, True) for each, pass_ in given]
    is_synthetic = request.recipe.output.audio == "synthetic"
    for each, pass_ in given:
        if each.driven_by not in (None, each.sound) and not _is_driver_in_mix(each, pass_):
            plays = [(name, s.config.offset, s.during) for name, s, _ in sounds]
            if (each.driven_by, pass_.driver.config.offset, pass_.driver.during) not in plays:
                is_alone = each.sound == NO_SOUND and not is_synthetic
                sounds.append((each.driven_by or "", pass_.driver, is_alone))
    for name, sound, uses_gain in sounds:
        yield name, sound, sound.config.gain * sound.config.volume if uses_gain else 1.0


def _is_driver_in_mix(request: EditRequest, pass_: Pass) -> bool:
    """Return whether the main sound is a mix that contains the driver. Equal length alone does not prove that."""
    sound, driver = pass_.track.aligned.loudness[0], pass_.driver.loudness[0]
    if sound is None or driver is None or not request.recipe.sound.volume:
        return False
    return are_one_recording(request) and _contains(sound, driver)


def _contains(mix: Sound, part: Sound) -> bool:
    """Return whether two sounds correlate, at some small delay, far more than unrelated sounds with their spectra would."""
    loudest = np.abs(part.samples[0]).argmax() / part.sample_rate
    begin, seconds = max(0.0, loudest - _MATCH_SECONDS / 2), min(_MATCH_SECONDS, part.duration)
    around = (fit_sound(sound, seconds, offset_s=-begin).mono() for sound in (mix, part))
    both = [resample(sound, _MATCH_RATE).samples[0] for sound in around]
    delay = round(LENGTH_TOLERANCE_SECONDS * _MATCH_RATE)
    count = 1 << (max(map(len, both)) + delay).bit_length()
    cross = np.fft.rfft(both[0], count) * np.fft.rfft(both[1], count).conj()
    # Partially whiten the spectrum, or a note that both sounds happen to share would dominate.
    correlation = np.fft.irfft(cross / np.sqrt(np.abs(cross) + 1e-12), count)
    return bool(
        np.abs(np.roll(correlation, delay)[: 2 * delay]).max()
        > _MIN_MATCH_SIGMAS * correlation.std()
    )


def _synthetic(pass_: Pass) -> Sound | None:
    """Synthesise a sound for a built-in effect that has none, with the effect's onsets and strength."""
    effects = list(pass_.cues.effects.values())
    if pass_.track.sound is not None or not effects or effects[0].name not in SYNTHETIC:
        return None
    driver = pass_.driver
    onsets = onsets_along(driver, pass_.cues.times, effects, pass_.recipe)
    seconds = [] if onsets is None else (onsets - driver.began).tolist()
    sound = sound_of(effects[0].name, driver.duration, seconds, pass_.recipe.seed)
    times = np.arange(sound.samples.shape[1]) / sound.sample_rate
    level = np.interp(
        times, driver.times, np.maximum(driver.strength()[1], minimum_strength(driver))
    )
    return replace(sound, samples=(sound.samples * level).astype(np.float32))


def _is_in_place(name: str, sound: AlignedSound, track: int) -> bool:
    """Return whether a sound is a track of the video, and plays untrimmed and at its original time."""
    config = sound.config
    is_whole = (
        name == SELF and config.track == track and not (config.begin or config.end or config.loop)
    )
    return is_whole and abs(config.offset + sound.began) < SYNC_SECONDS
