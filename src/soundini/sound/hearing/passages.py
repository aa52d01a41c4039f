"""Divide a recording into *passages*: stretches with one kind of sound each.

Viterbi proposes a border wherever the classifier's guess changes, and the spectrum refines its position. The weakest borders
are then removed one by one, reclassifying each merged passage, until only real changes of the sound remain. Last, rain near a
clap of thunder becomes a thunderstorm. Times are in *steps* of 50 ms, and *shares* are class probabilities.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.dnn import softmax
from soundini.base.runs import runs
from soundini.sound.hearing.borders import evidence_of_change, is_crossfade
from soundini.sound.hearing.course import course_weighted
from soundini.sound.hearing.events import BANGS, RUSHING, STORM, Event, find_events
from soundini.sound.hearing.segments import segment_steps, sharpen
from soundini.sound.hearing.table import Kinds, read_table
from soundini.sound.hearing.windows import HOP, STEP, WINDOW, Span, Windows

_BORDER_PENALTY = 2.0
"""Viterbi's cost of a border, as a log likelihood in nats."""
_SHARE_FLOOR = 0.01
"""Probability added to every kind, so that a single confident window cannot create a border."""
_MAX_SHIFT_STEPS = round(0.6 / STEP)
"""Maximum distance by which a proposed border is moved."""
_NEIGHBOUR_WINDOWS = round(4 / HOP) + 1
_AUDIBLE_AMPLITUDE = 0.1
"""Windows quieter than this fraction of the loudest window nearby are downweighted."""
_SILENT_POWER = 1e-7
_PAUSE_STEPS = round(1.5 / STEP)
"""Length of the margin of a silence that is assigned to the neighbouring sound."""

_THUNDER_SHARE, _FAINT_THUNDER_SHARE = 0.5, 0.02
"""Minimum probability of thunder in a second of rain: normally, and if the bass rises by :data:`_RUMBLE_FACTOR`."""
_RUMBLE_FACTOR = 4.5
_MIN_BASS_RISE = 1.5
"""Minimum factor by which thunder raises the bass, even under a phone's automatic gain control."""
_GUSTY_SPREAD = 1.15
"""Threshold for suspecting wind on the microphone: the ratio between the 35th and the 5th percentile of the bass."""
_LOW_MID_BANDS = slice(2, 5)
"""The pooled bands just above the rumble of wind on the microphone. Thunder fills them too."""
_TREBLE_BANDS = slice(7, 13)
"""The pooled bands from about 1.4 to 4 kHz, which every phone records."""
_MIN_AUTOMATIC_GAIN = 0.1
_STORM_STEPS = round(10 / STEP)
"""Rain within this distance of a clap of thunder is labelled as a thunderstorm."""
_STORM_SHARE = 0.85
"""Fraction of the rain's probability that moves to the thunderstorm. The remainder lets a file called rain stay rain."""


@dataclass(frozen=True)
class Division:
    """The segmentation of a recording.

    Args:
        passages: consecutive spans that cover the recording, ignoring short events.
        foreground: the passages, interrupted by bangs and long silences.
        background: the secondary sound wherever two sounds overlap.
    """

    passages: Sequence[Span]
    foreground: Sequence[Span]
    background: Sequence[Span]


@lru_cache(maxsize=4)
def divide(windows: Windows, kinds: Kinds) -> Division:
    events = list(find_events(windows, kinds))
    calm = _without_bangs(windows, events)
    one_storm = merge_storm_kinds(kinds)
    joined = _join_passages(calm, one_storm, propose_passages(calm, one_storm))
    named = (course_weighted(calm, each) for each in joined)
    passages = [part for each in named for part in _with_storms(calm, kinds, each)]
    foreground, background = passages, []
    for event in events:
        sound = event.sound
        around = next(each for each in passages if each.stop > (sound.first + sound.stop) // 2)
        leads = event.is_bang or kinds.likeliest(around.shares) == kinds.likeliest(sound.shares)
        background.append(event.ambience if leads else sound)
        if event.is_bang and kinds.likeliest(around.shares) not in BANGS:
            foreground = _interrupted(foreground, sound)
    for silence in _silences(windows):
        foreground = _interrupted(foreground, silence)
    return Division(passages, foreground, background)


def _interrupted(spans: Sequence[Span], by: Span) -> list[Span]:
    before = (replace(x, stop=min(x.stop, by.first)) for x in spans if x.first < by.first)
    after = (replace(x, first=max(x.first, by.stop)) for x in spans if x.stop > by.stop)
    return [*before, by, *after]


def _silences(windows: Windows) -> Iterator[Span]:
    """Yield the middle of each silence that is too long for a pause."""
    power, shares = windows.spectra.sum(1), np.equal([*read_table()], "Silence").astype(np.float32)
    for first, stop in runs(power <= _SILENT_POWER * power.max()):
        begin, end = first + _PAUSE_STEPS * (first > 0), stop - _PAUSE_STEPS * (stop < len(power))
        if stop - first > 2.5 * _PAUSE_STEPS:
            yield replace(windows.span(begin, end), shares=shares)


def merge_storm_kinds(kinds: Kinds) -> Kinds:
    """Merge thunder and rain into one kind, so that a clap does not become a passage of its own."""
    return Kinds(tuple(STORM[0] if kind in STORM else kind for kind in kinds.of_class))


def _without_bangs(windows: Windows, events: Sequence[Event]) -> Windows:
    """Mute the windows that overlap a bang, so that the bang affects neither the class nor the borders of its ambience."""
    power = windows.power.copy()
    for bang in (each.sound for each in events if each.is_bang):
        reached = bang.first * STEP - WINDOW / 2, bang.stop * STEP + WINDOW / 2
        power[slice(*np.searchsorted(windows.times, reached))] = 0
    return replace(windows, power=power)


def propose_passages(windows: Windows, kinds: Kinds) -> list[Span]:
    amplitudes = np.sqrt(windows.power)[:, None]
    loudest = cv2.dilate(amplitudes, np.ones((_NEIGHBOUR_WINDOWS, 1), np.uint8))
    weights = (amplitudes / (_AUDIBLE_AMPLITUDE * loudest + 1e-12)).clip(max=1)
    weights[[0, -1]] *= 2  # no other window covers the ends
    shares = kinds.totals(softmax(windows.scores, 1))
    rows = segment_steps(weights * np.log(shares + _SHARE_FLOOR), _BORDER_PENALTY)[1:]
    firsts = [0, *(round((windows.times[row] - HOP / 2) / STEP) for row in rows)]
    borders = {*sharpen(windows.decibels.T, firsts, _MAX_SHIFT_STEPS), len(windows.spectra)}
    return [windows.span(*ends) for ends in pairwise(sorted(borders))]


def _join_passages(windows: Windows, kinds: Kinds, spans: list[Span]) -> list[Span]:
    """Remove the weakest border until all are likely real, and then the passages that are only crossfades."""

    @lru_cache(maxsize=4 * len(spans))
    def evidence(before: Span, after: Span) -> float:
        return evidence_of_change(windows, kinds, before, after)

    while len(spans) > 1:
        weakest, at = min((evidence(*pair), n) for n, pair in enumerate(pairwise(spans)))
        mixed = (n for n in range(len(spans) - 2) if is_crossfade(windows, *spans[n : n + 3]))
        if weakest < 0:
            spans[at : at + 2] = [windows.span(spans[at].first, spans[at + 1].stop)]
        elif (at := next(mixed, None)) is not None:
            before, middle, after = spans[at : at + 3]
            border = (middle.first + middle.stop) // 2
            spans[at : at + 3] = replace(before, stop=border), replace(after, first=border)
        else:
            break
    return spans


def _thunder_steps(windows: Windows, kinds: Kinds, passage: Span) -> Iterator[int]:
    """Yield the steps at which it thunders in rain, or in a sound that rain may be mistaken for.

    A phone lowers its gain during thunder, so the bass is normalised by the treble's drop. In a sea or a river, the
    bass has to rise without the treble, which no wave does. Wind on the microphone also raises the bass, so the bass must
    either be steady between the claps, or reach into the low mids while the treble falls.
    """
    kind, is_thunder = kinds.likeliest(passage.shares), np.equal(kinds.of_class, STORM[1])
    if kind not in RUSHING:
        return
    is_rain, second = kind in STORM, round(1 / STEP)
    steps = np.arange(passage.first, passage.stop)
    steps = steps[np.interp(steps * STEP, windows.times, windows.power) > 0]  # without bangs
    firsts = range(0, len(steps), second // 2)
    if not firsts:
        return
    spectra = np.array([windows.spectra[steps[n : n + second]].mean(0) for n in firsts]) + 1e-20
    treble = spectra[:, _TREBLE_BANDS].sum(1)
    gains = (treble / np.median(treble)).clip(_MIN_AUTOMATIC_GAIN, 1 if is_rain else None)
    bass = spectra[:, :3].sum(1)
    rises, bass = (
        bass > _MIN_BASS_RISE * np.median(bass),
        bass / gains,
    )  # in an ebb, only the treble falls
    calm = bass + 0.1 * np.median(spectra.sum(1))
    is_gusty = np.quantile(calm, 0.35) > _GUSTY_SPREAD * np.quantile(calm, 0.05)
    low_mids, before = spectra[:, _LOW_MID_BANDS].sum(1), (np.arange(len(firsts)) - 2).clip(0)
    ducks = (low_mids > low_mids[before]) & (treble < treble[before])
    ducks &= low_mids / gains > _RUMBLE_FACTOR * np.median(low_mids / gains)
    rumbles = (
        rises & (bass > _RUMBLE_FACTOR * np.median(calm)) & (ducks | (is_rain or not is_gusty))
    )
    for first, is_deep in zip(steps[firsts].tolist(), rumbles, strict=True):
        thunder = windows.span(first, min(first + second, passage.stop)).shares @ is_thunder
        if thunder > (_FAINT_THUNDER_SHARE if is_deep else _THUNDER_SHARE if is_rain else 1):
            yield first - passage.first


def _with_storms(windows: Windows, kinds: Kinds, passage: Span) -> Iterator[Span]:
    """Relabel the rain around a clap of thunder as a thunderstorm. Averaging over time would lose a few isolated claps."""
    waters = [*{STORM[0], kinds.likeliest(passage.shares)} - {STORM[1]}]
    is_rain, length = np.isin(kinds.of_class, waters), passage.stop - passage.first
    is_thunder, is_stormy = np.equal(kinds.of_class, STORM[1]), np.zeros(length, bool)
    for step in _thunder_steps(windows, kinds, passage):
        is_stormy[max(0, step - _STORM_STEPS) : step + _STORM_STEPS] = True
    if not is_stormy.any():
        yield passage
        return
    for first, stop in runs(~is_stormy):
        lull = windows.span(passage.first + first, passage.first + stop)
        is_stormy[first:stop] = (
            stop - first < _STORM_STEPS or kinds.likeliest(lull.shares) not in waters
        )
    for first, stop in pairwise([0, *(np.flatnonzero(np.diff(is_stormy)) + 1).tolist(), length]):
        part = course_weighted(windows, windows.span(passage.first + first, passage.first + stop))
        moved, thunder = (
            _STORM_SHARE * is_stormy[first] * is_rain * part.shares,
            is_thunder * (part.shares + 1e-9),
        )
        yield replace(part, shares=part.shares - moved + moved.sum() * thunder / thunder.sum())
