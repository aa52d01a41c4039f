"""Decide which row of the table of sound classes each frame shows.

The classifier's probabilities (*shares*) decide, unless the user says what the sound is. Between close guesses, the one that
suits the user's region wins. A *kind* is a group of classes that get the same effect, and a *passage* is a stretch with one
kind.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import groupby

import numpy as np

from soundini.config.parsing import parse_heard_as
from soundini.errors import ConfigError
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.said import faded_shares, tag_of
from soundini.sound.hearing.table import MOTIONS, SAMPLED, SoundClass
from soundini.sound.hearing.triggers import all_triggers, broken_effects
from soundini.sound.track.names import class_of, nameable_classes, snowy_forms, synonyms

CLOSE_RATIO = 0.25
"""A guess is close if its probability is at least this fraction of the likeliest guess's."""
UNSURE = 0.6
"""Minimum probability of the likeliest effect for a passage to be clear. Between 0.5 and 0.6, half of the guesses are wrong."""
MIN_RIVAL_SHARE = 0.02
"""Minimum probability for a guess that suits the region to replace an uncertain guess that does not."""
SHORTEST_PASSAGE = 0.5
"""Minimum duration, in seconds, of a passage between two others. A shorter passage joins the previous one."""

Table = Mapping[str, SoundClass]


def runs_of(keys: Iterable[Hashable]) -> list[list[int]]:
    """Group the indices of equal neighbours."""
    return [[i for i, _ in run] for _, run in groupby(enumerate(keys), lambda item: item[1])]


def with_effects(table: Table, effects: Iterable[str]) -> dict[str, SoundClass]:
    """Add a row for each given effect that no class has, such as snow or a plug-in's. Its synonyms become the row's phrases."""
    rows = dict(table)
    known = {row.effect for row in table.values()}
    for name in effects:
        if name not in known and (name == NO_EFFECT or name in all_triggers()):
            words = synonyms(name) or (name.replace("_", " "),)
            motion = MOTIONS["gale" if name in snowy_forms().values() else "still"]
            rows[name] = SoundClass(words, ("ground",), motion, name, name, treatment="drawn")
    return rows


def decided(
    tags: np.ndarray, effects: Sequence[str], times: np.ndarray, table: Table, parts: Sequence[str]
) -> list[SoundClass]:
    """Choose one class per passage, and return the class of each frame. A recurring kind reuses its earlier class if close.

    Args:
        tags: the shares of the table's classes, ``[T, classes]``.
        effects: the likeliest effect of each frame.
        parts: the parts of the scene that make up the region; empty to ignore the region.
    """
    rows = list(table.values())
    undrawn = (tags * [row.effect == SAMPLED for row in rows]).argmax(1)
    kinds = [rows[i].name if e == SAMPLED else e for e, i in zip(effects, undrawn, strict=True)]
    chosen: list[SoundClass] = []
    first_of_kind: dict[str, SoundClass] = {}
    for run in runs_of(kinds):
        # During a crossfade, the runner-up of both sounds can briefly be the likeliest.
        is_inside = chosen and run[-1] + 1 < len(times)
        if is_inside and times[run[-1] + 1] - times[run[0]] < SHORTEST_PASSAGE:
            chosen += chosen[-1:] * len(run)
        else:
            shares = tags[run].mean(0)
            row = _choose(shares, kinds[run[0]], rows, parts)
            earlier = first_of_kind.setdefault(row.kind, row)
            returns = shares[rows.index(earlier)] >= CLOSE_RATIO * shares[rows.index(row)]
            chosen += [earlier if returns else row] * len(run)
    return chosen


def _choose(
    shares: np.ndarray, kind: str, rows: Sequence[SoundClass], parts: Sequence[str]
) -> SoundClass:
    """Return the likeliest class of a kind. If no class of that kind suits the region, a rival that does may replace it."""
    kinds = np.array([row.kind for row in rows])
    suits = np.array([_suits(row, parts) for row in rows])
    if kind != NO_EFFECT and not suits[kinds == kind].any():
        # An edit that only draws effects has no diffusion model for the sampled classes.
        barred = {NO_EFFECT, SAMPLED} if kind in all_triggers() else {NO_EFFECT}
        rivals = [row.kind for row in rows if _suits(row, parts) and row.effect not in barred]
        share = shares[kinds == kind].sum()
        totals = {
            kind: CLOSE_RATIO * share
            if share >= UNSURE
            else min(CLOSE_RATIO * share, MIN_RIVAL_SHARE)
        }
        totals |= {rival: shares[kinds == rival].sum() for rival in rivals}
        kind = max(totals, key=totals.__getitem__)
    return rows[int(np.where(kinds == kind, shares * np.where(suits, 1, CLOSE_RATIO), -1).argmax())]


def _suits(row: SoundClass, parts: Sequence[str]) -> bool:
    return not parts or not {*parts, "background"}.isdisjoint(row.parts)


def meanings(said: str, table: Table) -> dict[str, str]:
    """Return the effect or the class of the table that each word of ``sound.heard_as`` names.

    Raises:
        ConfigError: a word names neither.
    """
    effects = nameable_classes(sorted({NO_EFFECT, *(row.effect for row in table.values())}))
    words = (word for part in parse_heard_as(said) for word in part.shares)
    return {word: _meaning(word, effects, table) for word in words}


def _meaning(word: str, effects: Sequence[str], table: Table) -> str:
    if word in broken_effects() or (tag := tag_of(word, table)) is None:
        return class_of(word, effects, table)
    with suppress(ConfigError):  # a user's table may have given the class another effect
        if (effect := class_of(word, effects)) != table[tag].effect or effect == word.lower():
            return effect
    return tag


def said_shares(
    said: str,
    moments: Sequence[float],
    table: Table,
    likeliest: Sequence[str],
    parts: Sequence[str],
) -> np.ndarray:
    """Convert ``said``, a value of ``sound.heard_as``, to class weights at the given moments, ``[moments, classes]``.

    An effect is shown by its first class that suits the region.

    Args:
        table: must have a row for each effect in ``said``.
        likeliest: the predicted classes, the likeliest first. The word ``sampled`` selects the first that no effect draws.
    """
    columns = {}
    for word, name in meanings(said, table).items():
        among = map(table.__getitem__, likeliest if name == SAMPLED else table)
        rows = [row for row in among if name in (row.name, row.effect)]
        columns[word] = list(table).index(max(rows, key=lambda row: _suits(row, parts)).name)
    return faded_shares(said, moments, columns, len(table))
