"""Measure the state of the music at each frame, for the effect ``music``: its onsets, bars, energy, drops and harmony.

Beats and kick drums come from a :class:`~soundini.sound.track.piece.Piece`. A *drop* is the return of the full music after a
build-up. An onset's *force* is its intensity from 0 to 1. ``driver`` is the sound that drives the effects, aligned to the frames.
"""

from collections.abc import Sequence
from dataclasses import fields, replace

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.kit.music import NEVER_SECONDS, Music
from soundini.media.loudness import full_level, strongest
from soundini.media.meter import Level
from soundini.sound.track.align import CLEAR_BEAT, AlignedSound
from soundini.sound.track.onsets import FLASH_GAP, minimum_strength
from soundini.sound.track.piece import Piece

ON_BEAT_SECONDS = 0.07  # maximum offset at which a kick and a beat are merged into one onset
BEAT_FORCE = 0.45  # force of a beat without a kick
DOWNBEAT_FORCE = 0.75  # force of the first beat of a bar
SLOW_BAR_SECONDS = 5.0  # fallback length of a bar in music without a beat
BUILD_SECONDS = 4.0  # length of the build-up before a drop
ENERGY_SECONDS = 1.5  # window over which the level is averaged
ENERGY_RANGE_DB = (-14.0, -2.0)  # levels at which the energy is 0 and 1
IDS_PER_SECOND = 8


def music_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray:
    """Return one row of music state per frame, in the layout that :meth:`soundini.kit.music.Music.of` reads."""
    if not any("music" in effect.needs for effect in effects):
        return np.zeros((len(times), 0))
    piece = driver.piece
    if driver.given_times is not None:
        piece = _restrict_to_onsets(driver, driver.given_times)
    # An event shows first in the frame whose start is nearest to it.
    middles = driver.times - driver.config.offset
    starts = times - times[0] - driver.config.offset

    def last_of(events: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return, per frame, the 1-based index of the latest event, and the seconds since the first frame that shows it."""
        shown = starts[np.searchsorted(middles, events).clip(max=len(starts) - 1)]
        shown = np.array([starts[0] - NEVER_SECONDS, *np.where(events < starts[0], events, shown)])
        last = np.searchsorted(events, middles, "right")
        return last, np.minimum(starts - shown[last], NEVER_SECONDS)

    onsets, forces = music_onsets(driver, recipe)
    latest, age = last_of(onsets)
    bars = _bar_starts(piece, middles[0], middles[-1])
    bar = np.searchsorted(bars, middles, "right") - 1
    phase = (middles - bars[bar]) / np.diff(bars)[bar]
    clarity = np.interp(middles, piece.beats, driver.piece.clarity)
    drop, since_drop = last_of(piece.drops)
    loudness = piece.decibels(middles - ENERGY_SECONDS / 2, middles + ENERGY_SECONDS / 2)
    level = Level(1.0, 1.0) if driver.sound is None else full_level(driver.sound)
    columns = {
        "hit": _number_by_time(np.array([0, *onsets]))[latest],
        "age": age,
        "force": np.array([0, *forces])[latest],
        "bar": _number_by_time(bars)[bar],
        "bar_before": _number_by_time(bars)[bar - 1],
        "phase": phase,
        "clarity": clarity,
        "energy": np.maximum(
            np.interp(loudness, ENERGY_RANGE_DB, (0, 1)), minimum_strength(driver)
        ),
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
    """Return the times and forces of the music's onsets. An onset set by the user takes the force of a detected onset there."""
    gap = FLASH_GAP * recipe.effect.limit_flashes
    heard, forces = _kicks_and_beats(driver.piece, driver.config.every, gap)
    if driver.given_times is None:
        return heard, forces
    given = driver.given_times - driver.config.offset
    given = given[strongest(given, np.ones(len(given)), max(0.0, gap - 2 * SAME_TIME))]
    return given, np.array([*forces, 1.0])[_match_events(heard, given)]


def _restrict_to_onsets(driver: AlignedSound, onsets: np.ndarray) -> Piece:
    """Remove the bars and drops within the edited range that do not start at one of the user's onsets."""
    piece = driver.piece
    seconds = piece.beats + driver.config.offset
    kept = (_match_events(onsets, seconds) >= 0) | (seconds < 0) | (seconds >= driver.duration)
    drops = np.intersect1d(piece.drops, piece.beats[kept])
    return replace(piece, clarity=piece.clarity * kept, drops=drops)


def _match_events(events: np.ndarray, seconds: np.ndarray) -> np.ndarray:
    """Return, for each time in ``seconds``, the index of the coinciding event, or -1."""
    first = np.searchsorted(events, seconds - ON_BEAT_SECONDS)
    return np.where(first < np.searchsorted(events, seconds + ON_BEAT_SECONDS), first, -1)


def _number_by_time(seconds: np.ndarray) -> np.ndarray:
    """Derive IDs for onsets or bars from their times, so that an excerpt of an edit gets the same IDs as the full edit."""
    return np.floor(IDS_PER_SECOND * seconds)


def _kicks_and_beats(piece: Piece, every: int, gap: float) -> tuple[np.ndarray, np.ndarray]:
    """Return times and forces of the strongest kicks and beats, at least ``gap`` seconds apart. Downbeats are preferred."""
    is_downbeat = piece.counts == 0
    kick = np.zeros(len(piece.beats))
    nearest = np.rint(np.interp(piece.kicks, piece.beats, np.arange(len(kick)))).astype(int)
    on_beat = np.abs(piece.beats[nearest] - piece.kicks) < ON_BEAT_SECONDS
    kick[nearest[on_beat]] = piece.kick_forces[on_beat]
    drops = np.isin(piece.beats, piece.drops)
    followed = (piece.every(every) & (piece.clarity >= CLEAR_BEAT)) | drops
    forces = np.maximum(np.where(is_downbeat, DOWNBEAT_FORCE, BEAT_FORCE), np.maximum(kick, drops))
    # If beats are too fast, every other one remains.
    priorities = forces + 2 * drops + 2 * is_downbeat + 0.2 * (piece.counts % 2 == 0)
    priorities += 0.3 * (kick > 0)
    is_off_beat = ~on_beat & (piece.clarity[nearest] >= CLEAR_BEAT) & (every == 1)
    times = np.concatenate([piece.beats[followed], piece.kicks[is_off_beat]])
    forces = np.concatenate([forces[followed], piece.kick_forces[is_off_beat]])
    priorities = np.concatenate([priorities[followed], piece.kick_forces[is_off_beat]])
    order = np.argsort(times)
    kept = order[strongest(times[order], priorities[order], gap)]
    return times[kept], forces[kept]


def _bar_starts(piece: Piece, first: float, last: float) -> np.ndarray:
    """Return the start times of bars from well before ``first`` to after ``last``. Slow bars fill passages without a beat."""
    heard = piece.beats[(piece.counts == 0) & (piece.clarity >= CLEAR_BEAT)]
    slow = SLOW_BAR_SECONDS * np.arange(first // SLOW_BAR_SECONDS - 2, last // SLOW_BAR_SECONDS + 3)
    around = np.array([-np.inf, *heard, np.inf])
    after = np.searchsorted(around, slow)
    distance = np.minimum(slow - around[after - 1], around[after] - slow)
    return np.sort(np.concatenate([heard, slow[distance > SLOW_BAR_SECONDS / 2]]))


def _harmony(piece: Piece, bars: np.ndarray, bar: np.ndarray, phase: np.ndarray) -> np.ndarray:
    """Return the harmony per frame. It jumps at the start of a bar that lies on a beat, and is interpolated across other bars."""
    turns = np.unwrap(piece.harmony(bars[:-1], bars[1:]), period=1)
    remaining = np.where(np.isin(bars, piece.beats)[bar], 0, 1 - phase)
    return (turns[bar] + remaining * (turns[bar - 1] - turns[bar])) % 1
