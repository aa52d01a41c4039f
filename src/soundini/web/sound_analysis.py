"""Analyse a sound for the page's timeline exactly as an edit would, and find the best excerpt (*stretch*) of a recording.

The *strength* of a sound is the envelope that drives its effect, 0 to 1. A *passage* is a stretch with one class of sound.
"""

from collections.abc import Sequence
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.editing.request.edit import SELF
from soundini.errors import MediaError, UnheardError
from soundini.media.loudness import full_level, peaks
from soundini.media.sound import Sound, load_sound
from soundini.sound.hearing.listener import NO_EFFECT, Listener
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SAMPLED
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.ducking import Talk, duck_curve, talk_of
from soundini.sound.track.hearing import SoundTrack, is_drawn, listen
from soundini.sound.track.onsets import without_attack
from soundini.sound.track.opening import quiet_opening
from soundini.sound.track.passages import NOTICED, passages, sound_doubts
from soundini.sound.track.timeline import plays_of
from soundini.web.errors import blaming, hiding_paths
from soundini.web.resolved_form import ResolvedForm
from soundini.web.views import Heard

_WAVEFORM_POINTS = 600
_ENVELOPE_POINTS = 240
_GUESSES = 3
_MAX_CLASSIFIED_MOMENTS = 48
"""Maximum number of moments that are classified. Each needs a pass through the sound network."""
_MIN_CLASSIFIED_GAP_SECONDS = 0.25
_SEARCH_SECONDS = 60.0
"""Length of the search range for the best stretch, centred on the loudest moment of the recording."""
_SEARCH_STEP_SECONDS = 0.1
_NO_EFFECT_WEIGHT = 0.1
"""Factor on the strength of sounds for which nothing is shown, such as talk."""
_STEADY_RATIO = 1.003
"""A score is a local peak unless the next stretch scores higher by more than this factor."""
_GOOD_ENOUGH_SHARE = 0.95
"""The earliest peak that reaches this fraction of the best score is chosen."""
_MIN_CHANGE_STRENGTH = 0.2
"""Minimum mean strength of both sounds for a stretch to be centred on the change between them."""
_MIN_SHOWN_SECONDS = 0.8
"""Minimum duration of a sound within the stretch for a viewer to recognise it."""
_SLIVER_PENALTY = 0.7
"""Factor on the score of a stretch that begins or ends with less than ``_MIN_SHOWN_SECONDS`` of a sound."""


def analyse_sound(edit: ResolvedForm, listener: Listener | None) -> Heard:
    """Analyse the first sound of a form along its range of frames. Without a ``listener``, the sound is not classified.

    Where the sound is silent throughout, its strength is 0.
    """
    span, config, file = edit.span, edit.recipe.sound, edit.sound_file
    is_videos_own, frame_rate = edit.form.sound == SELF, edit.facts.frame_rate
    with blaming("sound"), hiding_paths({file.path: file.label}):
        sound = load_sound(file.path, track=config.track, part=config.part)
        loudest = full_level(sound).loudest
        plays = plays_of(
            config, span[0], lambda n: n / frame_rate, lambda: loudest, own=is_videos_own
        )
        placed = PlacedSound.playing(sound, config, plays, span)
        seconds = span[1] - span[0]
        times = (np.arange(_ENVELOPE_POINTS) + 0.5) * seconds / _ENVELOPE_POINTS
        along = placed.along(span[0] + times, span)
        try:
            aligned, strength = along.strength()
        except UnheardError:  # the page then offers the loudest moment
            aligned, strength = None, np.zeros(_ENVELOPE_POINTS)
        if edit.recipe.samples_frames:
            strength = without_attack(strength, times)
        classes: dict[str, Any] = {"classes": ()}
        if aligned is not None and listener is not None:
            count = max(1, min(_MAX_CLASSIFIED_MOMENTS, seconds / _MIN_CLASSIFIED_GAP_SECONDS))
            every = max(1, round(_ENVELOPE_POINTS / count))
            moments = times[every // 2 :: every]
            classes = _class_fields(
                listen(placed.along(span[0] + moments, span), listener), moments
            )
        talks = () if is_videos_own or aligned is None else _talks_in_video(edit)
        recorded = along.as_recorded if talks else None
        return Heard(
            seconds=seconds,
            peaks=(0.0,) * _WAVEFORM_POINTS if aligned is None else _waveform(aligned),
            times=tuple(times.tolist()),
            envelope=tuple(strength.tolist()),
            recording=_waveform(sound),
            recording_seconds=sound.duration,
            loudest=loudest,
            opens_quietly=quiet_opening(along, is_own=is_videos_own) is not None,
            ducking=tuple(duck_curve(recorded, talks)) if recorded else (),
            **classes,
        )


def _class_fields(track: SoundTrack, moments: np.ndarray) -> dict[str, Any]:
    """Return the fields of :class:`Heard` that say what a sound is."""
    rows = (_drawable(track.predicted_effects[[i]].mean) for i in range(len(moments)))
    rounded = [{name: round(share, 4) for name, share in row.items()} for row in rows]
    mean, all_passages = _drawable(track.mean_predicted), passages(track)
    guesses = [(short_name(x), share) for x, share in track.summary.items() if x != NO_EFFECT]
    main = track.main_class
    if main and main.effect == NO_EFFECT:  # long talk must not hide a shorter sound
        main = next((x.track.main_class for x in all_passages if x.is_sampled), None)
    clear = (x for x in all_passages if x.weight >= NOTICED and x.is_clear and is_drawn(x.effect))
    return {
        "classes": tuple(zip(moments.tolist(), rounded, strict=True)),
        "mean": mean,
        "guesses": dict(guesses[:_GUESSES]),
        "sure": next(iter(mean), None) != NO_EFFECT and not any(sound_doubts(track)),
        "undrawn": main.name if main and main.effect == SAMPLED else "",
        "stretches": tuple((passage.begin, passage.end, passage.effect) for passage in clear),
    }


def _talks_in_video(edit: ResolvedForm) -> Sequence[Talk]:
    """Find the talk in the video's own sound, under which the new sound is ducked."""
    video, (begin, end) = edit.uploads.find(edit.owner, edit.form.video), edit.span
    try:
        return talk_of(video.path, 0, Fraction(begin), Fraction(end))
    except MediaError:  # it has no sound that can be read
        return ()


def best_stretch(listener: Listener | None, sound_file: Path, seconds: float) -> float:
    """Return the start, in seconds, of a recording's best stretch of length ``seconds``.

    The stretch is centred on a short bang, or on the change from one loud sound to another.
    """
    sound, step = load_sound(sound_file), _SEARCH_STEP_SECONDS
    if sound.duration <= seconds:
        return 0.0
    first = full_level(sound).loudest - _SEARCH_SECONDS / 2
    first = max(0.0, min(first, sound.duration - _SEARCH_SECONDS))
    searched = first, min(sound.duration, first + _SEARCH_SECONDS)
    placed = PlacedSound.alone(sound, SoundConfig())
    times = np.arange(step / 2, searched[1] - first, step)
    try:
        strength = placed.along(first + times, searched).strength()[1].copy()
    except UnheardError:
        return 0.0
    every = round(max(_MIN_CLASSIFIED_GAP_SECONDS, times[-1] / _MAX_CLASSIFIED_MOMENTS) / step)
    classified = placed.along(first + times[every // 2 :: every], searched)
    all_passages = passages(listen(classified, listener)) if listener else []
    for passage in all_passages:
        if passage.effect == NO_EFFECT:
            strength[(times >= passage.begin) & (times < passage.end)] *= _NO_EFFECT_WEIGHT
    # The score is the strength under a sine window, which favours the middle.
    count = min(len(times), round(seconds / step))
    scores = np.convolve(strength, np.sin(np.pi * (np.arange(count) + 0.5) / count), "valid")
    starts = step * np.arange(len(scores))
    for before, after in pairwise(all_passages):
        if NO_EFFECT in (before.effect, after.effect):
            continue
        centred = int(np.abs(starts + seconds / 2 - before.end).argmin())
        halves = np.split(strength[centred : centred + count], [round(before.end / step) - centred])
        are_loud = all(
            step * len(half) > _MIN_SHOWN_SECONDS and half.mean() >= _MIN_CHANGE_STRENGTH
            for half in halves
        )
        if are_loud and before.is_clear and after.is_clear and scores[centred] >= scores.max() / 2:
            return round(first + centred * step, 1)
        if before.weight and after.weight:
            sliver = np.minimum(before.end - starts, starts + seconds - before.end)
            has_sliver = (sliver > -_MIN_CLASSIFIED_GAP_SECONDS) & (sliver < _MIN_SHOWN_SECONDS)
            scores[has_sliver] *= _SLIVER_PENALTY
    is_peak = np.append(scores[1:] <= _STEADY_RATIO * scores[:-1], True)
    best = int(np.argmax(is_peak & (scores >= _GOOD_ENOUGH_SHARE * scores.max())))
    return round(first + best * step, 1)


def _drawable(shares: dict[str, float]) -> dict[str, float]:
    """Sort effects by their probability. Sounds that only diffusion can show are merged into "no effect"."""
    if SAMPLED in shares:
        shares[NO_EFFECT] += shares.pop(SAMPLED)
    return dict(sorted(shares.items(), key=lambda item: -item[1]))


def _waveform(sound: Sound) -> tuple[float, ...]:
    return tuple(peaks(sound, _WAVEFORM_POINTS)[1].round(4).tolist())
