"""What the music does at each frame."""

from collections.abc import Sequence
from dataclasses import fields, replace

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.kit.music import LONG_AGO, Music
from soundini.media.loudness import full_level, strongest
from soundini.media.meter import Level
from soundini.sound.track.align import CLEAR_BEAT, AlignedSound
from soundini.sound.track.onsets import FLASH_GAP, least_strength
from soundini.sound.track.piece import Piece

ON_BEAT = 0.07
"""Seconds within which a kick and a beat are one onset."""
BEAT_FORCE = 0.45
"""Force of a beat without a kick. The first of a bar has more."""
BAR_FORCE = 0.75
SLOW_BAR = 5.0
"""Seconds of a bar in music without a beat."""
BUILD_SECONDS = 4.0
ENERGY_SECONDS = 1.5
"""Seconds over which the level is averaged."""
ENERGY_DB = (-14.0, -2.0)
"""Levels of no energy and of all."""
NUMBERS_A_SECOND = 8
"""Onsets and bars are numbered by their time, so that an excerpt of an edit has the same numbers."""


def music_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray:
    """Return a row for each frame, which :meth:`soundini.kit.music.Music.of` reads."""
    if not any("music" in effect.needs for effect in effects):
        return np.zeros((len(times), 0))
    piece = driver.piece
    if driver.given_times is not None:
        piece = _only_at(driver, driver.given_times)
    # An event shows first in the frame whose start is nearest to it.
    middles = driver.times - driver.config.offset
    starts = times - times[0] - driver.config.offset

    def last_of(events: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the last event at each frame, counted from 1, and the seconds since the frame that shows it first."""
        shown = starts[np.searchsorted(middles, events).clip(max=len(starts) - 1)]
        shown = np.array([starts[0] - LONG_AGO, *np.where(events < starts[0], events, shown)])
        last = np.searchsorted(events, middles, "right")
        return last, np.minimum(starts - shown[last], LONG_AGO)

    onsets, forces = music_onsets(driver, recipe)
    latest, age = last_of(onsets)
    bars = _bars(piece, middles[0], middles[-1])
    bar = np.searchsorted(bars, middles, "right") - 1
    phase = (middles - bars[bar]) / np.diff(bars)[bar]
    clarity = np.interp(middles, piece.beats, driver.piece.clarity)
    drop, since_drop = last_of(piece.drops)
    loudness = piece.decibels(middles - ENERGY_SECONDS / 2, middles + ENERGY_SECONDS / 2)
    level = Level(1.0, 1.0) if driver.sound is None else full_level(driver.sound)
    columns = {
        "hit": _numbers(np.array([0, *onsets]))[latest],
        "age": age,
        "force": np.array([0, *forces])[latest],
        "bar": _numbers(bars)[bar],
        "bar_before": _numbers(bars)[bar - 1],
        "phase": phase,
        "clarity": clarity,
        "energy": np.maximum(np.interp(loudness, ENERGY_DB, (0, 1)), least_strength(driver)),
        "build": np.clip(
            1 - (np.array([*piece.drops, np.inf])[drop] - middles) / BUILD_SECONDS, 0, 1
        ),
        "since_drop": since_drop,
        "harmony": _harmony(piece, bars, bar, phase),
        "punch": level.punch,
        "depth": level.depth,
    }
    return np.column_stack(np.broadcast_arrays(*(columns[field.name] for field in fields(Music))))


def music_onsets(driver: AlignedSound, recipe: Recipe) -> tuple[np.ndarray, np.ndarray]:
    """Return the seconds of the onsets of music, and their forces. A given onset is as hard as one that is heard there."""
    gap = FLASH_GAP * recipe.effect.limit_flashes
    heard, forces = _kicks_and_beats(driver.piece, driver.config.every, gap)
    if driver.given_times is None:
        return heard, forces
    given = driver.given_times - driver.config.offset
    given = given[strongest(given, np.ones(len(given)), max(0.0, gap - 2 * SAME_TIME))]
    return given, np.array([*forces, 1.0])[_nearest(heard, given)]


def _only_at(driver: AlignedSound, onsets: np.ndarray) -> Piece:
    """Return the piece with only those bars and drops along the frames that begin with one of some onsets."""
    piece = driver.piece
    seconds = piece.beats + driver.config.offset
    kept = (_nearest(onsets, seconds) >= 0) | (seconds < 0) | (seconds >= driver.duration)
    drops = np.intersect1d(piece.drops, piece.beats[kept])
    return replace(piece, clarity=piece.clarity * kept, drops=drops)


def _nearest(events: np.ndarray, seconds: np.ndarray) -> np.ndarray:
    """Return the index of the event that is on the beat with each of some seconds, or -1."""
    first = np.searchsorted(events, seconds - ON_BEAT)
    return np.where(first < np.searchsorted(events, seconds + ON_BEAT), first, -1)


def _numbers(seconds: np.ndarray) -> np.ndarray:
    return np.floor(NUMBERS_A_SECOND * seconds)


def _kicks_and_beats(piece: Piece, every: int, gap: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the times and forces of the strongest kicks and beats that are a gap apart. The first beats of bars come first."""
    first = piece.counts == 0
    kick = np.zeros(len(piece.beats))
    nearest = np.rint(np.interp(piece.kicks, piece.beats, np.arange(len(kick)))).astype(int)
    on_beat = np.abs(piece.beats[nearest] - piece.kicks) < ON_BEAT
    kick[nearest[on_beat]] = piece.kick_forces[on_beat]
    drops = np.isin(piece.beats, piece.drops)
    followed = (piece.every(every) & (piece.clarity >= CLEAR_BEAT)) | drops
    forces = np.maximum(np.where(first, BAR_FORCE, BEAT_FORCE), np.maximum(kick, drops))
    # If beats are too fast, every other one remains.
    ranks = forces + 2 * drops + 2 * first + 0.2 * (piece.counts % 2 == 0) + 0.3 * (kick > 0)
    between = ~on_beat & (piece.clarity[nearest] >= CLEAR_BEAT) & (every == 1)
    times = np.concatenate([piece.beats[followed], piece.kicks[between]])
    forces, ranks = (
        np.concatenate([x[followed], piece.kick_forces[between]]) for x in (forces, ranks)
    )
    order = np.argsort(times)
    kept = order[strongest(times[order], ranks[order], gap)]
    return times[kept], forces[kept]


def _bars(piece: Piece, first: float, last: float) -> np.ndarray:
    """Return the starts of bars, from two before a second to beyond another. Where there is no beat, they are slow."""
    heard = piece.beats[(piece.counts == 0) & (piece.clarity >= CLEAR_BEAT)]
    slow = SLOW_BAR * np.arange(first // SLOW_BAR - 2, last // SLOW_BAR + 3)
    around = np.array([-np.inf, *heard, np.inf])
    after = np.searchsorted(around, slow)
    room = np.minimum(slow - around[after - 1], around[after] - slow)
    return np.sort(np.concatenate([heard, slow[room > SLOW_BAR / 2]]))


def _harmony(piece: Piece, bars: np.ndarray, bar: np.ndarray, phase: np.ndarray) -> np.ndarray:
    """Return the harmony of each frame's bar. It changes at once on a beat, and otherwise glides through the bar."""
    turns = np.unwrap(piece.harmony(bars[:-1], bars[1:]), period=1)
    left = np.where(np.isin(bars, piece.beats)[bar], 0, 1 - phase)
    return (turns[bar] + left * (turns[bar - 1] - turns[bar])) % 1
