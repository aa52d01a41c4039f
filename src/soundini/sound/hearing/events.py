"""Find short events over an ambience, such as a bang in birdsong."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.spectra import MIDDLE
from soundini.sound.hearing.table import Kinds
from soundini.sound.hearing.windows import STEP, STEP_COLUMNS, Span, Windows

BANGS = ("explosion", "impact", "fireworks", "shatter")
"""Kinds that are the main sound while they last. Any other event leaves that to its ambience."""
STORM = ("rain", "thunderstorm")
RUSHING = (*STORM, "sea", "river", "gust")
"""Kinds that fill all bands, so that they mask what a short sound is."""
_SWELLING = ("sea", "gust")
_BEFORE, _SHORTEST, _LONGEST = (round(seconds / STEP) for seconds in (1.0, 0.8, 3.0))
"""Steps of ambience that an event needs beside it, and the steps that it lasts."""
_CUT_OFF = round(1.5 / STEP)
"""Steps before the end of a sound from which an event may outlast it."""
_TAIL = 4.0
"""Factor by which the power falls from one half of a bang's own tail to the other."""
_LEAD_IN = 0.25
"""Fraction of the calmest power of an ambience below which it has not yet begun."""
_ABRUPT = 5.0
"""Mean decibels by which the bands of an abrupt event rise from one column to the next."""
_LEAD, _ATTACK = 2, 5
"""Steps by which an event begins before its onset, so that it has faded in there, and over which its power is taken."""
_RISE = (6.0, 28.0)
"""Decibels by which an event exceeds its ambience. Beneath a louder one there is only the noise of a room."""
_AROUND, _OUTSTANDING = round(8 / STEP), 5.0
"""Steps on either side of an event, and the factor by which it exceeds most of them. A wave or a footstep does not."""
_PAUSE = 0.01
"""Fraction of the power around an event below which its ambience pauses."""
_OVER = 2.5
"""Power, as a multiple of that of the ambience, below which an event is over."""
_PEAK = 0.2
"""Share of its highest power that an event reaches at once. A chirp before a bang is not its beginning."""
_DIP = 2.0
"""Mean decibels by which the bands may fall below the ambience. Otherwise it has stopped."""
_ALIKE, _GAIN = 0.6, 0.1
"""An event whose features have a higher cosine, and whose kind gains a smaller share, is a part of its ambience."""
_SURE = 0.4
_BANG_ODDS, _SWELL_ODDS, _MASKED_ODDS = 25.0, 8.0, 400.0
"""Factors on the share of bangs: in any burst, in a slow rise of surf or wind, and in an abrupt burst that is masked."""
_OWN = 0.005
"""Share in the ambience from which a class counts less in the event, where the ambience is heard too."""
_TAPS = ("Tick-tock", "Clicking", "Drip", "Walk, footsteps")
"""Soft sounds for which a bang is taken when an ambience masks its tail."""
_MASKED = (*_TAPS, "rain", "sea", "river", "gust", "fire", "underwater")
"""What it is taken for in a rushing ambience."""
_FAINTEST_THUNDER = 0.1
"""Share of an event that thunder needs to count as a bang."""
_NAMED = 0.3
"""Share from which any other guess, such as a cough, shows that an event is not masked."""


@dataclass(frozen=True)
class Event:
    """A sound, and the ambience that goes on beneath it, over the same steps."""

    sound: Span
    ambience: Span
    is_bang: bool


def find_events(windows: Windows, kinds: Kinds) -> Iterator[Event]:
    """Yield the loud sounds beside which another sound goes on, in order. Thunder belongs to its rain."""
    for first, stop in _bursts(windows, kinds):
        sound = windows.span(first, stop)
        ambience = _ambience(windows, first, stop)
        beneath, is_abrupt = kinds.likeliest(ambience.shares), _is_abrupt(windows, first)
        is_masked = is_abrupt and beneath in RUSHING and _is_unnamed(sound, kinds)
        swells = beneath in _SWELLING and not is_abrupt
        odds = _MASKED_ODDS if is_masked else _SWELL_ODDS if swells else _BANG_ODDS
        shares = sound.shares * _OWN / (_OWN + ambience.shares)
        bangs = STORM[1:] if _thunders(windows, first, stop, kinds) else BANGS
        shares *= np.where(np.isin(kinds.of_class, bangs), odds, 1)
        shares *= np.where(
            np.isin(kinds.of_class, (beneath, *(_MASKED if is_masked else _TAPS))), _OWN, 1
        )
        shares /= shares.sum()
        kind = kinds.likeliest(shares)
        is_bang = kind in bangs
        is_thunder = (beneath, kind) in (STORM, (STORM[1], "explosion"))
        if beneath in (kind, NO_EFFECT, *BANGS) or kind == NO_EFFECT or is_thunder:
            continue
        members = np.isin(kinds.of_class, bangs if is_bang else kind)
        is_new = is_masked or (sound.shares - ambience.shares) @ members > _GAIN
        if shares @ members >= _SURE and (is_new or sound.features @ ambience.features < _ALIKE):
            yield Event(
                replace(sound, shares=shares), replace(ambience, first=first, stop=stop), is_bang
            )


def _ambience(windows: Windows, first: int, stop: int) -> Span:
    """Hear what goes on before an event, or after its tail if the sound begins with it."""
    if first >= _BEFORE:
        return windows.span(max(0, first - _LONGEST), first)
    end = min(stop + _BEFORE + _LONGEST, len(windows.spectra))
    return windows.span(max(stop, end - _LONGEST), end)


def _is_abrupt(windows: Windows, first: int) -> bool:
    """Return whether most bands rise within a hundredth of a second, as they do in no wave or gust."""
    columns = windows.columns[first * STEP_COLUMNS :][: (_LEAD + _ATTACK) * STEP_COLUMNS]
    decibels = 20 * np.log10(cv2.blur(columns.astype(np.float32), (5, 1))[:, MIDDLE] + 1e-6)
    return bool(np.diff(decibels, axis=0).mean(1).max() > _ABRUPT)


def _thunders(windows: Windows, first: int, stop: int, kinds: Kinds) -> bool:
    """Return whether the ear prefers thunder to every bang in a burst, over an ambience that does not rumble itself."""
    if kinds.likeliest(_ambience(windows, first, stop).shares) in RUSHING:
        return False
    totals = dict(zip(kinds.names, kinds.totals(windows.span(first, stop).shares), strict=True))
    return totals.get(STORM[1], 0) > max(_FAINTEST_THUNDER, *(totals.get(x, 0) for x in BANGS))


def _thunders_by_night(windows: Windows, first: int, stop: int, kinds: Kinds) -> bool:
    """Return whether thunder follows crickets. Their night goes on even if they fall silent."""
    is_night = kinds.likeliest(_ambience(windows, first, stop).shares) == "night"
    return is_night and _thunders(windows, first, stop, kinds)


def _is_unnamed(sound: Span, kinds: Kinds) -> bool:
    is_other = ~np.isin(kinds.names, (*_MASKED, *BANGS))
    return kinds.totals(sound.shares)[is_other].max() < _NAMED


def _bursts(windows: Windows, kinds: Kinds) -> Iterator[tuple[int, int]]:
    """Yield the first step and the end of each sudden rise of the power that dies away again, while no band falls.

    In the first second of a sound, the ambience is also measured after the rise. Only thunder may roll on.
    """
    power, decibels, stop = windows.spectra.sum(1), windows.decibels, 0
    for onset in np.flatnonzero(power[2:] > 3 * power[:-2]) + 2:
        first = int(onset) - _LEAD
        if first < stop:
            continue
        is_early = first < _BEFORE
        after = slice(first + _SHORTEST, first + _SHORTEST + 2 * _LONGEST)
        if is_early and (
            _is_only_tail(power[after]) or _is_lead_in(power[: first + 1], power[after])
        ):
            continue
        usual = np.quantile(power[max(0, first - 2 * _BEFORE) : max(1, first)], 0.75) + 1e-20
        usual = max(usual, np.quantile(power[after], 0.6)) if is_early else usual
        rise = 10 * np.log10(power[onset : onset + _ATTACK].mean() / usual + 1e-20)
        if not _RISE[0] < rise < _RISE[1] or power[onset] < _OVER * usual:
            continue
        end = _end_of(power, first, _OVER * usual)
        is_brief = (
            end is not None
            and _stands_out(windows, first, end)
            and power[onset : onset + _LEAD + 1].max() >= _PEAK * power[first:end].max()
        )
        end = end or min(first + _LONGEST, len(power))
        if not is_brief and (is_early or not _thunders(windows, first, end, kinds)):
            continue
        # Surf ebbs, so its floor is that of a whole wave.
        wave = after if is_early else slice(max(0, first - _AROUND // 2), first)
        floor = np.quantile(decibels[wave], 0.15, 0)
        later = decibels[first:end], decibels[end : end + _BEFORE]
        goes_on = all((floor - np.median(x, 0)).clip(0).mean() < _DIP for x in later if len(x))
        if goes_on or (not is_early and _thunders_by_night(windows, first, end, kinds)):
            yield first, (stop := end)


def _is_only_tail(power: np.ndarray) -> bool:
    early, late = np.array_split(power, 2)
    return len(late) < _BEFORE or np.median(early) > _TAIL * np.median(late)


def _is_lead_in(before: np.ndarray, after: np.ndarray) -> bool:
    """Return whether it is far quieter before a rise than in the ambience after it, so that the recording only begins there."""
    return np.median(before) < _LEAD_IN * np.quantile(after, 0.15)


def _end_of(power: np.ndarray, first: int, calm: float) -> int | None:
    """Return the step from which an event is over. The end of the sound may cut it off."""
    ends = range(first + _SHORTEST, min(first + _LONGEST, len(power) - _ATTACK))
    is_cut_off = _ATTACK < len(power) - first <= _CUT_OFF and first >= 2 * _BEFORE
    quiet = (n for n in ends if power[n : n + _ATTACK].mean() < calm)
    return next(quiet, len(power) if is_cut_off else None)


def _stands_out(windows: Windows, first: int, stop: int) -> bool:
    """Return whether an event is far louder than most of what is around it. An abrupt one need not top the crests of surf."""
    power, most = windows.spectra.sum(1), 0.6 if _is_abrupt(windows, first) else 0.75
    around = np.append(power[max(0, first - _AROUND) : first], power[stop : stop + _AROUND])
    around = around[around >= _PAUSE * np.quantile(around, 0.75)]
    own, others = (np.convolve(x, np.ones(2 * _ATTACK)) for x in (power[first:stop], around))
    return own.max() > _OUTSTANDING * np.quantile(others, most)
