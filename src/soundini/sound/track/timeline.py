"""Compute when a sound plays in the video: where it starts, how often it repeats, and how it fades in and out."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from fractions import Fraction

import numpy as np

from soundini.config.parsing import parse_moment
from soundini.config.pointing import AT_TIMES, parse_during, parse_times
from soundini.config.sound import SoundConfig
from soundini.media.loudness import full_level
from soundini.media.sound import Sound, Stretch, fit_sound

FADE = 0.3
"""Length in seconds of the crossfade between passages, and of the fade-out at the end of a sound's time span."""
CUT = 0.01
"""Length in seconds of the short fade-in that avoids a click."""

Span = tuple[float, float]
"""Seconds at which something begins and ends. The end may be infinite."""


def plays_of(
    config: SoundConfig,
    part_start: float,
    time_of: Callable[[int], float | Fraction],
    loudest: Callable[[], float],
    *,
    own: bool = False,
    skipped: float = 0.0,
) -> list[Span]:
    """Return one span per playback of a sound: the video times, in seconds, at which it starts and is cut off.

    They are the same for every excerpt of the edit.

    Args:
        part_start: second of the video at which the edited part begins.
        time_of: returns the time of a video frame, in seconds.
        loudest: returns the time in the sound at which its loudest moment begins.
        own: whether the sound is the video's own, which stays in step with its frames unless it is moved.
        skipped: seconds of leading silence to skip, see :func:`~soundini.editing.request.silence.skipped_silence`.
    """
    if place := config.at or config.loudest_at:
        if place == AT_TIMES:
            starts = parse_times(config.times) or ()
        else:
            moment = parse_moment(place)
            starts = [float(time_of(moment) if isinstance(moment, int) else moment)]
        lead = loudest() if config.loudest_at else 0.0
        return [(config.offset + start - lead, math.inf) for start in starts]
    offset = config.offset - skipped
    if own or not config.during:
        return [(offset + (float(config.part[0]) if own else part_start), math.inf)]
    return [(offset + begin, end) for begin, end in parse_during(config.during)]


def repeated(sound: Sound, plays: Sequence[Span], span: Span, *, loop: bool) -> Sound:
    """Mix one copy of a recording per span in ``plays``, and return what lies within a span of the video.

    The mix counts its seconds from the first start. It has the level of the longest copy, whichever part of it is returned.
    """
    first, rate = max(plays[0][0], span[0]), sound.sample_rate
    spans = [(a, min(b, math.inf if loop else a + sound.duration)) for a, b in plays]
    count = max(1, round((min(span[1], max(end for _, end in spans)) - first) * rate))
    samples = np.zeros((len(sound.samples), count + 1), np.float32)
    for begin, end in spans:
        since = max(begin, first)
        if (seconds := min(end, span[1]) - since) > 0:
            once = fit_sound(sound, seconds, offset_s=begin - since, loop=loop).samples
            samples[:, round((since - first) * rate) :][:, : once.shape[1]] += once
    longest = max(end - begin for begin, end in spans)
    level = full_level(fit_sound(sound, min(longest, sound.duration)))
    return replace(sound, samples=samples, stretch=Stretch(first - plays[0][0], level))


def presence(
    spans: Iterable[Span], times: np.ndarray, fade_in: float = FADE, fade_out: float = FADE
) -> np.ndarray:
    """Return 1 at the times within the spans and 0 elsewhere, with fades just inside the ends of each span."""
    present = np.zeros(len(times), np.float32)
    for begin, end in spans:
        inside = slice(*np.searchsorted(times, (begin, end)))
        longest = (end - begin) / 3
        faded_in = (times[inside] - begin) / min(max(fade_in, 1e-6), longest)
        fading_out = (end - times[inside]) / min(max(fade_out, 1e-6), longest)
        share = np.minimum(np.minimum(faded_in, fading_out), 1)
        present[inside] = share * share * (3 - 2 * share)
    return present
