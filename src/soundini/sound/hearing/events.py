"""Find short, loud events over a steady ambience, such as a bang in birdsong.

A *burst* is a sudden rise of the power that dies away again. It becomes an event if the classifier hears something in it that
is not in the ambience. Times are counted in *steps* of 50 ms, and *shares* are class probabilities.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.spectra import MIDDLE
from soundini.sound.hearing.table import Kinds
from soundini.sound.hearing.windows import STEP, STEP_COLUMNS, Span, Windows

BANGS = ("explosion", "impact", "fireworks", "shatter")
"""Kinds of event that become the main sound while they last. During any other event, the ambience stays the main sound."""
STORM = ("rain", "thunderstorm")
RUSHING = (*STORM, "sea", "river", "gust")
"""Kinds of broadband noise, which mask short sounds and make them hard to classify."""
_SWELLING = ("sea", "gust")
_TAPS = ("Tick-tock", "Clicking", "Drip", "Walk, footsteps")
"""Soft sounds for which a bang is mistaken when an ambience masks its tail."""
_MASKED = (*_TAPS, "rain", "sea", "river", "gust", "fire", "underwater")
"""Sounds for which a bang is mistaken in a :data:`RUSHING` ambience."""

_AMBIENCE_STEPS = round(1.0 / STEP)
"""Minimum length of the ambience before or after an event."""
_MIN_EVENT_STEPS, _MAX_EVENT_STEPS = round(0.8 / STEP), round(3.0 / STEP)
_CUT_OFF_STEPS = round(1.5 / STEP)
"""An event that begins within this many steps of the recording's end need not die away."""
_LEAD_STEPS = 2
"""Steps by which an event starts before its onset, so that its fade-in is complete at the onset."""
_ATTACK_STEPS = 5
_CONTEXT_STEPS = round(8 / STEP)

_TAIL_DECAY = 4.0
"""Power ratio between the two halves of a stretch above which it is a bang's decaying tail, not an ambience."""
_LEAD_IN_POWER = 0.25
"""Threshold for the quiet lead-in of a recording, as a fraction of the ambience's lowest power."""
_ABRUPT_DB = 5.0
"""Minimum rise within 10 ms, averaged over the bands, for an event to be abrupt."""
_RISE_DB = (6.0, 28.0)
"""Minimum and maximum level of an event above its ambience. Above the maximum, the ambience is only room noise."""
_OUTSTANDING_POWER = 5.0
"""Minimum power ratio of an event to most of the surrounding sound. Waves and footsteps stay below it."""
_PAUSE_POWER = 0.01
"""Threshold for pauses in the ambience, as a fraction of the power around an event."""
_END_POWER = 2.5
"""An event ends when the power falls below this multiple of the ambience's power."""
_ONSET_POWER = 0.2
"""Minimum power at the onset, as a fraction of the event's peak, so that a chirp before a bang is not taken for its onset."""
_MAX_DIP_DB = 2.0
"""Maximum mean drop of the bands below the ambience's floor. A larger drop means that the ambience has stopped."""

_SAME_COSINE, _MIN_SHARE_GAIN = 0.6, 0.1
"""A burst differs from the ambience if their feature cosine is below the first value, or its kind gains more than the second."""
_MIN_EVENT_SHARE = 0.4
_BANG_ODDS, _SWELL_ODDS, _MASKED_ODDS = 25.0, 8.0, 400.0
"""Factors on the probability of bangs: by default, in a slow rise of surf or wind, and in an abrupt burst that is masked."""
_AMBIENT_SHARE = 0.005
"""A class with this probability in the ambience has its weight in the event halved, since the event includes the ambience."""
_MIN_THUNDER_SHARE = 0.1
_IDENTIFIED_SHARE = 0.3
"""Minimum probability of an unrelated kind, such as a cough, for an event to be treated as recognised rather than masked."""


@dataclass(frozen=True)
class Event:
    """A short sound, and the ambience that continues beneath it. Both spans cover the same steps."""

    sound: Span
    ambience: Span
    is_bang: bool


def find_events(windows: Windows, kinds: Kinds) -> Iterator[Event]:
    """Yield the short, loud sounds over a continuing ambience, in order. Thunder over rain is not a separate event."""
    for first, stop in _bursts(windows, kinds):
        sound = windows.span(first, stop)
        ambience = _ambience(windows, first, stop)
        beneath, is_abrupt = kinds.likeliest(ambience.shares), _is_abrupt(windows, first)
        is_masked = is_abrupt and beneath in RUSHING and _is_unidentified(sound, kinds)
        swells = beneath in _SWELLING and not is_abrupt
        odds = _MASKED_ODDS if is_masked else _SWELL_ODDS if swells else _BANG_ODDS
        shares = sound.shares * _AMBIENT_SHARE / (_AMBIENT_SHARE + ambience.shares)
        bangs = STORM[1:] if _thunders(windows, first, stop, kinds) else BANGS
        shares *= np.where(np.isin(kinds.of_class, bangs), odds, 1)
        shares *= np.where(
            np.isin(kinds.of_class, (beneath, *(_MASKED if is_masked else _TAPS))),
            _AMBIENT_SHARE,
            1,
        )
        shares /= shares.sum()
        kind = kinds.likeliest(shares)
        is_bang = kind in bangs
        is_thunder = (beneath, kind) in (STORM, (STORM[1], "explosion"))
        if beneath in (kind, NO_EFFECT, *BANGS) or kind == NO_EFFECT or is_thunder:
            continue
        members = np.isin(kinds.of_class, bangs if is_bang else kind)
        is_new = is_masked or (sound.shares - ambience.shares) @ members > _MIN_SHARE_GAIN
        if shares @ members >= _MIN_EVENT_SHARE and (
            is_new or sound.features @ ambience.features < _SAME_COSINE
        ):
            yield Event(
                replace(sound, shares=shares), replace(ambience, first=first, stop=stop), is_bang
            )


def _ambience(windows: Windows, first: int, stop: int) -> Span:
    """Classify the sound before an event, or the sound after its tail if the recording begins with the event."""
    if first >= _AMBIENCE_STEPS:
        return windows.span(max(0, first - _MAX_EVENT_STEPS), first)
    end = min(stop + _AMBIENCE_STEPS + _MAX_EVENT_STEPS, len(windows.spectra))
    return windows.span(max(stop, end - _MAX_EVENT_STEPS), end)


def _is_abrupt(windows: Windows, first: int) -> bool:
    """Return whether most bands rise sharply within 10 ms, which never happens in a wave or a gust."""
    columns = windows.columns[first * STEP_COLUMNS :][
        : (_LEAD_STEPS + _ATTACK_STEPS) * STEP_COLUMNS
    ]
    decibels = 20 * np.log10(cv2.blur(columns.astype(np.float32), (5, 1))[:, MIDDLE] + 1e-6)
    return bool(np.diff(decibels, axis=0).mean(1).max() > _ABRUPT_DB)


def _thunders(windows: Windows, first: int, stop: int, kinds: Kinds) -> bool:
    """Return whether thunder is likelier than every bang in a burst, over an ambience that is not broadband noise."""
    if kinds.likeliest(_ambience(windows, first, stop).shares) in RUSHING:
        return False
    totals = dict(zip(kinds.names, kinds.totals(windows.span(first, stop).shares), strict=True))
    return totals.get(STORM[1], 0) > max(_MIN_THUNDER_SHARE, *(totals.get(x, 0) for x in BANGS))


def _thunders_by_night(windows: Windows, first: int, stop: int, kinds: Kinds) -> bool:
    """Return whether thunder follows a night ambience, such as crickets. The night is kept even if they fall silent."""
    is_night = kinds.likeliest(_ambience(windows, first, stop).shares) == "night"
    return is_night and _thunders(windows, first, stop, kinds)


def _is_unidentified(sound: Span, kinds: Kinds) -> bool:
    is_other = ~np.isin(kinds.names, (*_MASKED, *BANGS))
    return kinds.totals(sound.shares)[is_other].max() < _IDENTIFIED_SHARE


def _bursts(windows: Windows, kinds: Kinds) -> Iterator[tuple[int, int]]:
    """Yield the first step and the end of each sudden rise of the power that dies away again, while no band falls.

    In the first second of a recording, the ambience is also measured after the rise. Only thunder need not die away.
    """
    power, decibels, stop = windows.spectra.sum(1), windows.decibels, 0
    for onset in np.flatnonzero(power[2:] > 3 * power[:-2]) + 2:
        first = int(onset) - _LEAD_STEPS
        if first < stop:
            continue
        is_early = first < _AMBIENCE_STEPS
        after = slice(first + _MIN_EVENT_STEPS, first + _MIN_EVENT_STEPS + 2 * _MAX_EVENT_STEPS)
        if is_early and (
            _is_only_tail(power[after]) or _is_lead_in(power[: first + 1], power[after])
        ):
            continue
        usual = (
            np.quantile(power[max(0, first - 2 * _AMBIENCE_STEPS) : max(1, first)], 0.75) + 1e-20
        )
        usual = max(usual, np.quantile(power[after], 0.6)) if is_early else usual
        rise = 10 * np.log10(power[onset : onset + _ATTACK_STEPS].mean() / usual + 1e-20)
        if not _RISE_DB[0] < rise < _RISE_DB[1] or power[onset] < _END_POWER * usual:
            continue
        end = _end_of(power, first, _END_POWER * usual)
        is_brief = (
            end is not None
            and _stands_out(windows, first, end)
            and power[onset : onset + _LEAD_STEPS + 1].max()
            >= _ONSET_POWER * power[first:end].max()
        )
        end = end or min(first + _MAX_EVENT_STEPS, len(power))
        if not is_brief and (is_early or not _thunders(windows, first, end, kinds)):
            continue
        # Surf ebbs, so the floor is measured over the length of a whole wave.
        wave = after if is_early else slice(max(0, first - _CONTEXT_STEPS // 2), first)
        floor = np.quantile(decibels[wave], 0.15, 0)
        later = decibels[first:end], decibels[end : end + _AMBIENCE_STEPS]
        goes_on = all(
            (floor - np.median(x, 0)).clip(0).mean() < _MAX_DIP_DB for x in later if len(x)
        )
        if goes_on or (not is_early and _thunders_by_night(windows, first, end, kinds)):
            yield first, (stop := end)


def _is_only_tail(power: np.ndarray) -> bool:
    early, late = np.array_split(power, 2)
    return len(late) < _AMBIENCE_STEPS or np.median(early) > _TAIL_DECAY * np.median(late)


def _is_lead_in(before: np.ndarray, after: np.ndarray) -> bool:
    """Return whether a rise is only the start of the recording: far quieter before it than the ambience after it."""
    return np.median(before) < _LEAD_IN_POWER * np.quantile(after, 0.15)


def _end_of(power: np.ndarray, first: int, calm: float) -> int | None:
    """Return the step at which an event has decayed or the recording cuts it off, or None if it lasts too long."""
    ends = range(
        first + _MIN_EVENT_STEPS, min(first + _MAX_EVENT_STEPS, len(power) - _ATTACK_STEPS)
    )
    is_cut_off = (
        _ATTACK_STEPS < len(power) - first <= _CUT_OFF_STEPS and first >= 2 * _AMBIENCE_STEPS
    )
    quiet = (n for n in ends if power[n : n + _ATTACK_STEPS].mean() < calm)
    return next(quiet, len(power) if is_cut_off else None)


def _stands_out(windows: Windows, first: int, stop: int) -> bool:
    """Return whether an event is far louder than most of its surroundings. The threshold is lower for an abrupt event."""
    power, quantile = windows.spectra.sum(1), 0.6 if _is_abrupt(windows, first) else 0.75
    around = np.append(
        power[max(0, first - _CONTEXT_STEPS) : first], power[stop : stop + _CONTEXT_STEPS]
    )
    around = around[around >= _PAUSE_POWER * np.quantile(around, 0.75)]
    event, others = (
        np.convolve(x, np.ones(2 * _ATTACK_STEPS)) for x in (power[first:stop], around)
    )
    return event.max() > _OUTSTANDING_POWER * np.quantile(others, quantile)
