"""Find short events over an ambience, such as a bang in birdsong."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import Kinds
from soundini.hearing.windows import STEP, Span, Windows

BANGS = ("explosion", "impact", "fireworks", "shatter")
"""Kinds that are the main sound while they last. Any other event leaves that to its ambience."""
STORM = ("rain", "thunderstorm")
_BEFORE, _SHORTEST, _LONGEST = (round(seconds / STEP) for seconds in (1.0, 0.8, 3.0))
"""Steps of ambience that an event needs before it, and the steps that it lasts."""
_LEAD, _ATTACK = 2, 5
"""Steps by which an event begins before its onset, so that it has faded in there, and over which its power is taken."""
_RISE = (6.0, 28.0)
"""Decibels by which an event exceeds its ambience. Beneath a louder one there is only the noise of a room."""
_AROUND, _OUTSTANDING = round(8 / STEP), 5.0
"""Steps on either side of an event, and the factor by which it exceeds most of them. A wave or a footstep does not."""
_OVER = 2.5
"""Power, as a multiple of that of the ambience, below which an event is over."""
_PEAK = 0.2
"""Share of its highest power that an event reaches at once. A chirp before a bang is not its beginning."""
_DIP = 2.0
"""Mean decibels by which the bands may fall below the ambience. Otherwise it has stopped."""
_ALIKE, _GAIN = 0.6, 0.1
"""An event whose features have a higher cosine, and whose kind gains a smaller share, is a part of its ambience."""
_SURE = 0.4
_BANG_ODDS = 25.0
"""Factor by which a bang is likelier among bursts than among all sounds."""
_OWN = 0.005
"""Share in the ambience from which a class counts less in the event, where the ambience is heard too."""
_TAPS = ("Tick-tock", "Clicking", "Drip", "Walk, footsteps")
"""Soft sounds for which a bang is taken when an ambience masks its tail."""


@dataclass(frozen=True)
class Event:
    """A sound, and the ambience that goes on beneath it, over the same steps."""

    sound: Span
    ambience: Span
    is_bang: bool


def find_events(windows: Windows, kinds: Kinds) -> Iterator[Event]:
    """Yield the loud sounds after which the sound before them goes on, in order. Thunder belongs to its rain."""
    for first, stop in _bursts(windows):
        sound = windows.span(first, stop)
        ambience = windows.span(max(0, first - 3 * _BEFORE), first)
        beneath = kinds.likeliest(ambience.shares)
        shares = sound.shares * _OWN / (_OWN + ambience.shares)
        shares *= np.where(np.isin(kinds.of_class, BANGS), _BANG_ODDS, 1)
        shares *= np.where(np.isin(kinds.of_class, (beneath, *_TAPS)), _OWN, 1)
        shares /= shares.sum()
        kind = kinds.likeliest(shares)
        is_bang = kind in BANGS
        is_thunder = (beneath, kind) in (STORM, (STORM[1], "explosion"))
        if beneath in (kind, NO_EFFECT, *BANGS) or kind == NO_EFFECT or is_thunder:
            continue
        members = np.isin(kinds.of_class, BANGS if is_bang else kind)
        is_new = (sound.shares - ambience.shares) @ members > _GAIN
        if shares @ members >= _SURE and (is_new or sound.features @ ambience.features < _ALIKE):
            yield Event(
                replace(sound, shares=shares), replace(ambience, first=first, stop=stop), is_bang
            )


def _bursts(windows: Windows) -> Iterator[tuple[int, int]]:
    """Yield the first step and the end of each sudden rise of the power that dies away again, while no band falls."""
    power, decibels, stop = windows.spectra.sum(1), windows.decibels, 0
    for onset in np.flatnonzero(power[2:] > 3 * power[:-2]) + 2:
        first = int(onset) - _LEAD
        if first < max(stop, _BEFORE):
            continue
        before = slice(max(0, first - 2 * _BEFORE), first)
        usual = np.quantile(power[before], 0.75) + 1e-20
        rise = 10 * np.log10(power[onset : onset + _ATTACK].mean() / usual)
        if not _RISE[0] < rise < _RISE[1] or power[onset] < _OVER * usual:
            continue
        ends = range(first + _SHORTEST, min(first + _LONGEST, len(power) - _ATTACK))
        end = next((n for n in ends if power[n : n + _ATTACK].mean() < _OVER * usual), None)
        if end is None or not _stands_out(power, first, end):
            continue
        if power[onset : onset + _LEAD + 1].max() < _PEAK * power[first:end].max():
            continue
        floor = np.quantile(decibels[before], 0.2, 0)
        later = decibels[first:end], decibels[end : end + _BEFORE]
        if all((floor - np.median(each, 0)).clip(0).mean() < _DIP for each in later):
            yield first, (stop := end)


def _stands_out(power: np.ndarray, first: int, stop: int) -> bool:
    around = np.append(power[max(0, first - _AROUND) : first], power[stop : stop + _AROUND])
    own, others = (np.convolve(x, np.ones(2 * _ATTACK)) for x in (power[first:stop], around))
    return own.max() > _OUTSTANDING * np.quantile(others, 0.75)
