"""Divide a soundtrack into *stems*: one for each picture that it shows, with all passages of that picture.

A *picture* is what is shown for a sound, such as a meadow or a sea, and a *look* is the table's description of one. Each stem
is edited as its sound would be alone. Two stems overlap while one gives way to the other, and while a bang is heard over its
ambience.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

import numpy as np

from soundini.sound.hearing.ambience import is_ambience
from soundini.sound.hearing.events import BANGS
from soundini.sound.hearing.looks import is_sky, lies
from soundini.sound.hearing.table import Kinds, Look, SoundClass
from soundini.sound.track.changes import QUICKEST, time_change
from soundini.sound.track.deciding import runs_of
from soundini.sound.track.dynamics import STRIKING, Dynamics
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.passages import SMOKE, passages
from soundini.sound.track.timeline import Span

_MAX_EVENT_SECONDS = 3.1
"""Seconds up to which a bang between two passages of one sound does not interrupt it."""


@dataclass(frozen=True, eq=False)
class Stem:
    """When one picture shows, in ``T`` frames.

    Args:
        nearest: for each frame, the nearest one within the stem's own passages, whose sound it takes.
        spread: how far the picture has advanced over its place, from 0 to 1.
        displaced: how far the next picture has replaced this one in that place.
    """

    nearest: np.ndarray
    spread: np.ndarray
    displaced: np.ndarray

    def __getitem__(self, rows: list[int]) -> Stem:
        return Stem(self.nearest[rows], self.spread[rows], self.displaced[rows])

    @property
    def presence(self) -> np.ndarray:
        return (self.spread - self.displaced).clip(0)


PlacedStem = tuple[Stem, tuple[str, ...]]
"""A stem, and the parts of the scene that were chosen for it in each frame."""


@dataclass(frozen=True)
class _Run:
    """Neighbouring frames of one picture, and the seconds in which it comes and goes."""

    name: str
    rows: Sequence[int]
    comes: Span
    goes: Span
    is_displaced: bool


def with_own_ranges(track: SoundTrack) -> SoundTrack:
    """Measure the loudness of each passage against its own full level, so that a soft one shows beside a loud one."""
    found = passages(track)
    borders = tuple(each.begin for each in found[1:])
    if not borders or track.aligned.config.passages != "all":
        return track
    ambiences = tuple(n for n, each in enumerate(found) if _is_ambience(each.track))
    aligned = replace(track.aligned, borders=borders, ambiences=ambiences)
    return replace(track, aligned=aligned, strength=aligned.strength()[1])


def _is_ambience(track: SoundTrack) -> bool:
    if not track.table:
        return False
    heard = track.predicted_classes
    kinds = Kinds(tuple(track.table[name].kind for name in heard.names))
    return is_ambience(heard.shares.mean(0), kinds)


def with_drawn_knocks(track: SoundTrack) -> SoundTrack:
    """Draw a knock or a crash that is only heard over an ambience. Sampled, it would bury the ambience for a moment."""
    if track.is_labelled or track.also_heard is None:
        return track
    heard_alone = track.chosen_classes.shares[~track.also_heard.shares.any(1)].any(0)
    are_over = np.asarray(track.chosen_classes.shares.any(0) & ~heard_alone)
    drawn = {
        name: replace(row, treatment="drawn")
        for (name, row), is_over in zip(track.table.items(), are_over, strict=True)
        if is_over and row.effect in BANGS and row.treatment == "still"
    }
    return replace(track, table={**track.table, **drawn})


def find_stems(track: SoundTrack, dynamics: Dynamics) -> list[Stem]:
    """Return a stem for each picture that is sampled, or none if the sound shows one picture throughout."""
    runs = _find_runs(track, dynamics)
    if len({each.name for each in runs}) < 2:
        return []
    middles = dynamics.times - dynamics.times[0] + dynamics.durations / 2
    names = dict.fromkeys(x.name for x in runs if dynamics.look[x.rows[0]].treatment != "drawn")
    return [_stem_of([x for x in runs if x.name == name], middles) for name in names]


def _stem_name(look: Look) -> str:
    """Name a look so that those which turn into each other within one window, such as a river and a sea, are equal."""
    return look.treatment if look.treatment in ("fire", "water", *STRIKING) else look.phrases[0]


def _find_runs(track: SoundTrack, dynamics: Dynamics) -> list[_Run]:
    assert track.sound is not None
    looks, names = dynamics.look, [*map(_stem_name, dynamics.look)]
    groups, edges = runs_of(names), np.append(0, dynamics.durations.cumsum())
    seconds = [*(float(edges[rows[0]]) for rows in groups), float(edges[-1])]
    changes = [(-2.0, -1.0)]
    changes += [time_change(track.sound, *seconds[n : n + 3]) for n in range(len(groups) - 1)]
    changes.append((seconds[-1] + 1, seconds[-1] + 2))
    runs: list[_Run] = []
    for rows, (begin, end), (comes, goes) in zip(
        groups, pairwise(seconds), pairwise(changes), strict=True
    ):
        look, name = looks[rows[0]], names[rows[0]]
        is_short = end - begin < _MAX_EVENT_SECONDS
        if runs and (
            _is_storm_by_night(looks[rows[0] - 1], look)
            or (is_short and _is_over_ambience(track, looks, rows))
        ):
            lasts = end + QUICKEST, end + 2 * QUICKEST
            runs[-1] = replace(runs[-1], goes=lasts, is_displaced=False)
        elif runs and (runs[-1].name, name) == ("fire", "explosion"):  # the fire explodes
            name = "fire"
        if look.treatment == "explosion":
            goes = end, end + SMOKE
        is_beneath = any(x.name == name and x.goes[0] >= begin for x in runs[-2:])
        if is_beneath or look.treatment == "explosion":
            comes = begin - 1e-6, begin
        elif look.treatment == "thunderstorm" and comes[0] == begin:
            # Its sky gathers before the bolt.
            comes = begin - track.aligned.config.transition - 1e-6, begin
        runs.append(_Run(name, rows, comes, goes, _shares_place(looks[rows[-1] :][:2])))
    return runs


def _is_over_ambience(track: SoundTrack, looks: np.ndarray, rows: Sequence[int]) -> bool:
    """Return whether some frames are a bang after which the sound before goes on, also beyond the last frame."""
    if looks[rows[0]].effect not in (*BANGS, "thunderstorm"):
        return False
    if rows[-1] + 1 < len(looks):
        return _stem_name(looks[rows[0] - 1]) == _stem_name(looks[rows[-1] + 1])
    return track.also_heard is not None and bool(track.also_heard.shares[rows].any())


def _is_storm_by_night(before: SoundClass, now: SoundClass) -> bool:
    """Return whether thunder follows a night. It has no daylight of its own, so the night goes on beneath it."""
    return (before.effect, now.effect) == ("night", "thunderstorm")


def _shares_place(looks: np.ndarray) -> bool:
    are_sampled = all(look.treatment != "drawn" for look in looks)
    return are_sampled and (all(map(lies, looks)) or all(map(is_sky, looks)))


def _stem_of(runs: Sequence[_Run], times: np.ndarray) -> Stem:
    nearest, (spread, displaced) = np.full(len(times), runs[0].rows[0]), np.zeros((2, len(times)))
    for run in runs:
        come, gone = (np.interp(times, span, (0, 1)) for span in (run.comes, run.goes))
        leads = come - gone > spread - displaced
        spread[leads] = (come - gone * (not run.is_displaced))[leads]
        displaced[leads] = gone[leads] * run.is_displaced
        first = min(run.rows[0], int(times.searchsorted(run.comes[0])))
        nearest[first:] = np.arange(first, len(times)).clip(run.rows[0], run.rows[-1])
    return Stem(nearest, spread.astype(np.float32), displaced.astype(np.float32))
