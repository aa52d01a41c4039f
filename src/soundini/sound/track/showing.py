"""Compute the seconds in which each passage of a sound is visible in the result.

A passage is a stretch with one kind of sound, and the *driver* is the sound that sets the strength of the edit. Both the edit
and its printed plan use these times.
"""

from dataclasses import replace

import numpy as np

from soundini.base.runs import runs
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.track.align import UNSEEN, AlignedSound
from soundini.sound.track.dynamics import LINGER_SECONDS, held_strength
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.onsets import FAINT, minimum_strength
from soundini.sound.track.passages import SMOKE, Passage, passages, times_of
from soundini.sound.track.timeline import Span, presence


def non_speech_weight(track: SoundTrack) -> np.ndarray:
    """Return 0 for each frame of speech or silence, and 1 for other sounds, which begin at once and fade at their end."""
    return presence(times_of(track, lambda each: each.effect != NO_EFFECT), track.aligned.times, 0)


def without_lingering(driver: AlignedSound, track: SoundTrack) -> AlignedSound:
    """Mark the passages of speech and silence in a driver, so that the edit is not held into them."""
    found = _passage_times(passages(track))
    return replace(driver, unchanged=tuple(x for each, x in found if each.effect == NO_EFFECT))


def as_shown(track: SoundTrack, driver: AlignedSound) -> list[tuple[Passage, Span]]:
    """Pair each passage with the spans of video time in which it is visible. A passage may appear several times, or never."""
    shown, began = times_shown(driver), driver.began
    found = []
    for each, (begin, end) in _passage_times(passages(track)):
        for first, last in driver.during if each.effect == NO_EFFECT else shown:
            if max(begin, first) < min(end, last):
                found.append((each, (began + max(begin, first), began + min(end, last))))
    return found


def times_shown(driver: AlignedSound) -> list[Span]:
    """Return the spans in which the edit is visible, in seconds from the first frame. Short pauses are bridged."""
    times = driver.times
    edges = [0.0, *((times[1:] + times[:-1]) / 2).tolist(), driver.duration]
    strength = np.maximum(driver.strength()[1], minimum_strength(driver))
    held = held_strength(strength, times, replace(driver, unchanged=()))
    spans: list[Span] = []
    for first, stop in runs(held > FAINT * max(held.max(), UNSEEN)):
        is_joined = bool(spans) and edges[first] - spans[-1][1] < LINGER_SECONDS
        spans.append((spans.pop()[0] if is_joined else edges[first], edges[stop]))
    within = ((max(a, c), min(b, d)) for a, b in spans for c, d in driver.during)
    return [(begin, end) for begin, end in within if begin < end]


def _passage_times(found: list[Passage]) -> list[tuple[Passage, Span]]:
    """Pair each passage with its time span. An explosion is extended into following speech or silence, for its smoke."""
    spans = [[each.begin, each.end] for each in found]
    for n, each in enumerate(found[1:]):
        if each.effect == NO_EFFECT and found[n].effect == "explosion":
            spans[n][1] = spans[n + 1][0] = min(each.begin + SMOKE, each.end)
    return [(each, (begin, end)) for each, (begin, end) in zip(found, spans, strict=True)]
