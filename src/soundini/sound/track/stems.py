"""Divide a soundtrack into *stems*: one for each subject that it shows in turn, such as a meadow and then a sea.

A stem holds all passages of its subject, and is edited as if its sound were alone. A *look* describes a subject. Two stems
overlap during a transition, and while a bang is heard over an ambience.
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
"""Maximum length of a bang that is layered over the surrounding sound instead of interrupting it."""


@dataclass(frozen=True, eq=False)
class Stem:
    """The visibility of one subject in ``T`` frames.

    Args:
        nearest: for each frame, the index of the nearest frame within the stem's own passages, whose sound is used.
        spread: how far the subject has spread over its region, from 0 to 1.
        displaced: how far the next subject has replaced it in that region, from 0 to 1.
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
    """Consecutive frames of one subject, with the time spans of its fade-in (``comes``) and fade-out (``goes``)."""

    name: str
    rows: Sequence[int]
    comes: Span
    goes: Span
    is_displaced: bool


def normalise_passages(track: SoundTrack) -> SoundTrack:
    """Normalise the loudness of each passage separately, so that a soft passage is still visible next to a loud one."""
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
    """Switch knocks and crashes that only occur over an ambience to drawn effects. Diffusion would briefly hide the ambience."""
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
    """Return a stem for each subject that diffusion samples, or none if the sound shows one subject throughout."""
    runs = _find_runs(track, dynamics)
    if len({each.name for each in runs}) < 2:
        return []
    middles = dynamics.times - dynamics.times[0] + dynamics.durations / 2
    names = dict.fromkeys(x.name for x in runs if dynamics.look[x.rows[0]].treatment != "drawn")
    return [_stem_of([x for x in runs if x.name == name], middles) for name in names]


def _stem_name(look: Look) -> str:
    """Return the key that groups looks into stems. Looks that morph into each other, such as a river and a sea, share a key."""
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
    """Return whether the frames are a bang after which the preceding sound resumes, possibly beyond the last frame."""
    if looks[rows[0]].effect not in (*BANGS, "thunderstorm"):
        return False
    if rows[-1] + 1 < len(looks):
        return _stem_name(looks[rows[0] - 1]) == _stem_name(looks[rows[-1] + 1])
    return track.also_heard is not None and bool(track.also_heard.shares[rows].any())


def _is_storm_by_night(before: SoundClass, now: SoundClass) -> bool:
    """Return whether thunder follows a night ambience. A storm sets no daylight of its own, so the night continues beneath it."""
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
