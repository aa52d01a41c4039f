"""Find the onsets that an edit follows, and compute its strength in each frame, from 0 to 1.

The *driver* is the sound that sets both. They are limited so that no effect flashes more than three times per second. An effect
*strikes* if it reacts to onsets, as lightning does. *Given* onsets are those that the user lists in ``sound.times``.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.config.recipe import Recipe
from soundini.media.loudness import onset_times, strongest
from soundini.sound.hearing.triggers import Trigger
from soundini.sound.track.align import GIVEN_STRENGTH, UNSEEN, AlignedSound
from soundini.sound.track.timeline import presence

FLASH_GAP = 0.385
"""Minimum seconds between two flashes. WCAG 2.3.1 allows three per second; the margin allows for rounding to frames."""
MIN_FLASH_SWING = 0.05
"""Minimum change of the strength that is treated as a flash, as a fraction of the peak."""
PAUSE = 2 * FLASH_GAP
"""For effects with their own flashes, dips of up to this many seconds are filled, since each would add another flash."""
EARLIER_ONSETS = 7
"""Number of earlier onsets that an effect can still show, besides the latest."""
LINGERING_FADE = 1.0
"""Length of the fade-out after the strength has been held, in seconds."""
FAINT = 0.05
"""Strength threshold above which a sound has begun."""
ONSET_RISE_SECONDS = 0.15
"""Delay after an onset, in seconds, at which the envelope has risen enough to measure the onset's loudness."""
GIVEN_HOLD_SECONDS = 0.6
GIVEN_FADE_SECONDS = 0.4
"""A given onset holds its minimum strength for ``GIVEN_HOLD_SECONDS``, and then decays with this time constant."""
MAX_FIRST_AGE = 1 / 24
"""Maximum age of an onset in the first frame that shows it, in seconds. Otherwise a low frame rate would miss its flash."""
AGE_BEFORE_FIRST_ONSET = 60.0
"""Placeholder age, in seconds, for frames before the first onset. It is large enough for any effect to have died away."""
ROUNDING_SECONDS = 0.05
"""Tolerance on the minimum gap between onsets, which rounding to frames can shorten."""


def strength_and_onsets(
    driver: AlignedSound,
    times: np.ndarray,
    effects: Sequence[Trigger],
    recipe: Recipe,
    lingers: np.ndarray,
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return each frame's strength, and the frame index and time of its latest onset. Before any onset, the index is 0.

    Args:
        lingers: seconds for which the loudness of each frame is held. The user's settings are applied afterwards.
    """
    starts = times - times[0]
    has_onsets = any(effect.has_hits for effect in effects)
    minimum = minimum_strength(driver) * (has_onsets and not driver.follows_beat)
    loudness = driver.loudness[1]
    if driver.follows_loudness:
        if any(effect.strikes for effect in effects):
            loudness = driver.with_brief_onsets(loudness)
        loudness = lingering(np.maximum(loudness, minimum), times, lingers)
    envelope = np.maximum(driver.shaped(loudness), minimum)
    if not has_onsets:  # the fade-in would dim an onset at the start of a span
        envelope = np.minimum(envelope, driver.presence)
    strength = scaled_strength(envelope, recipe)
    if recipe.effect.limit_flashes:
        strength = without_flicker(strength, starts, PAUSE * has_onsets)
    onsets = effect_onsets(driver, starts, effects, recipe)
    holding = np.searchsorted(starts, onsets, "right") - 1
    passed = np.searchsorted(onsets, starts, "right")
    last = np.array([0, *holding])[passed].clip(0)
    onset_seconds = np.maximum(times[last], times[np.searchsorted(passed, passed)] - MAX_FIRST_AGE)
    # The frame that contains a sudden first onset is already loud, and would show smoke from a false onset at frame 0.
    before = strength[starts < min(onsets, default=0) - ONSET_RISE_SECONDS]
    is_sudden = before.size > 0 and (not before.any() or driver.starts_in_quiet_opening)
    waits = is_sudden or (driver.given_times is not None and 0 not in holding)
    before_first = AGE_BEFORE_FIRST_ONSET * (waits and has_onsets) * (passed == 0)
    return strength, last, onset_seconds - before_first


def effect_onsets(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Trigger], recipe: Recipe
) -> np.ndarray:
    """Return the times at which effects strike, in seconds from the first frame, like the frame starts in ``times``."""
    gaps = [max(effect.strike_gap, FLASH_GAP) for effect in effects if effect.strikes]
    if not gaps:
        return np.zeros(0)
    return find_onsets(driver, times, max(gaps) * recipe.effect.limit_flashes)


def onset_ages(driver: AlignedSound, times: np.ndarray) -> np.ndarray:
    """Return the seconds from the latest onset to each frame, for materials and sampled frames."""
    starts = times - times[0]
    onsets = find_onsets(driver, starts, FLASH_GAP)
    if driver.given_times is None and not driver.follows_beat:
        # A sound that is already playing when the edited part begins has no onset there.
        onsets = onsets[onsets > ONSET_RISE_SECONDS]
    passed = np.searchsorted(onsets, starts, "right")
    return starts - np.array([-AGE_BEFORE_FIRST_ONSET, *onsets])[passed]


def without_attack(
    strength: np.ndarray,
    times: np.ndarray,
    onsets: Sequence[int] = (),
    attack: np.ndarray | float = ONSET_RISE_SECONDS,
) -> np.ndarray:
    """Return the strength with an instant attack in the first frame and at each onset."""
    starts = times - times[0]
    ends = np.searchsorted(starts, starts + attack, "right")
    level = strength.copy()
    for onset in (0, *onsets):
        for row in onset + np.flatnonzero(strength[onset : ends[onset]] > FAINT):
            level[row] = strength[row : ends[row]].max()
    return level


def find_onsets(driver: AlignedSound, times: np.ndarray, gap: float) -> np.ndarray:
    """Return the onset times, at least ``gap`` seconds apart: the given onsets, or else the beats or the detected onsets."""
    if (given := driver.given_times) is None:
        return _heard_onsets(driver, times, gap)
    given = given[(given > -SAME_TIME) & (given < driver.duration)]
    holding = times[np.searchsorted(times, given + SAME_TIME, "right") - 1]
    given = np.where(given - holding < SAME_TIME, holding, given)
    return given[strongest(holding, np.ones(len(given)), max(0.0, gap - ROUNDING_SECONDS))]


def minimum_strength(driver: AlignedSound) -> np.ndarray:
    """Return the minimum strength of each frame, which shows the onsets of ``sound.times`` however quiet the sound is."""
    onsets = np.array([-np.inf, *(() if driver.given_times is None else driver.given_times)])
    ages = driver.times - onsets[np.searchsorted(onsets, driver.times, "right") - 1]
    left = np.exp(-np.maximum(ages - GIVEN_HOLD_SECONDS, 0) / GIVEN_FADE_SECONDS)
    present = presence(driver.during, driver.times, 0, driver.config.transition)
    return (GIVEN_STRENGTH * left).astype(np.float32) * present


def lingering(strength: np.ndarray, times: np.ndarray, seconds: np.ndarray) -> np.ndarray:
    """Hold the strength of each frame for its number of seconds, and then let it fade."""
    held = strength.copy()
    for frame in np.flatnonzero(strength * seconds):
        end = times[frame] + seconds[frame] + LINGERING_FADE
        after = slice(frame, np.searchsorted(times, end))
        fade = np.minimum((end - times[after]) / LINGERING_FADE, 1)
        held[after] = np.maximum(held[after], strength[frame] * fade)
    return held


def earlier_onsets(
    onsets: np.ndarray,
    numbers: np.ndarray,
    times: np.ndarray,
    onset_seconds: np.ndarray,
    moved: np.ndarray,
    begins: np.ndarray,
    strength: np.ndarray,
) -> np.ndarray:
    """Describe the onsets that precede each frame's latest onset: ``[T, EARLIER_ONSETS, 6]``.

    The 6 values are an onset's number (-1 if absent), its age, the camera's shift since (x, y), and its peak and final strength.

    Args:
        numbers: the number that an onset would get in each frame.
        onset_seconds: time of the latest onset at each frame.
        moved: the camera's shift since ``begins``, the first frame of each frame's shot.
    """
    starts, shown, latest = np.unique(onsets, return_index=True, return_inverse=True)
    strengths = np.column_stack(
        [np.maximum.reduceat(strength, shown), strength[np.roll(shown, -1) - 1]]
    )
    described = []
    for back in range(EARLIER_ONSETS, 0, -1):
        earlier = np.maximum(latest - back, 0)
        rows = starts[earlier]
        number = np.where(latest >= back, numbers[rows], -1)
        shift = moved - moved[np.maximum(begins, rows)]
        described.append(
            np.column_stack(
                [number, times - onset_seconds[shown[earlier]], shift, strengths[earlier]]
            )
        )
    return np.stack(described, 1)


def scaled_strength(envelope: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Apply ``effect.amount``, and zero the invisible tail of the exponential release."""
    strength = np.clip(np.float32(recipe.effect.amount) * envelope, 0, 1)
    return strength * (strength >= UNSEEN)


def as_sampled(recipe: Recipe) -> Recipe:
    """Raise ``effect.amount`` to 1 for sampling. A lower amount is applied when the samples are composited."""
    return recipe.replace(effect__amount=1) if 0 < recipe.effect.amount < 1 else recipe


def without_flicker(strength: np.ndarray, times: np.ndarray, pause: float = 0.0) -> np.ndarray:
    """Limit flicker: keep consecutive falls of a strength at least :data:`FLASH_GAP` apart, and likewise its rises.

    A short dip that comes too soon is filled, and a long dip is delayed. Rises are never delayed, so they stay in sync.

    Args:
        pause: dips of up to this many seconds are always filled.
    """
    held = strength.copy()
    fell = rose = -np.inf
    for top, bottom, next_top in _dips(strength):
        rises = times[bottom]
        if top >= 0:
            falls = max(times[top], fell + FLASH_GAP)
            if rises <= falls + pause or rises - rose < FLASH_GAP:
                dip = held[top:next_top]
                np.maximum(dip, min(strength[top], strength[next_top]), out=dip)
                continue
            held[top : np.searchsorted(times, falls, "right")] = strength[top]
            fell = falls
        rose = rises
    return held


def _dips(strength: np.ndarray) -> Iterator[tuple[int, int, int]]:
    """Yield the frame indices ``(peak, dip, next peak)`` of each dip. The first index is -1 if no peak precedes the dip."""
    values = strength.tolist()
    top, bottom, next_top = -1, 0, None
    for frame, value in enumerate(values):
        if next_top is None:
            if value <= values[bottom]:
                bottom = frame
            elif values[bottom] < (1 - MIN_FLASH_SWING) * value:
                next_top = frame
        elif value >= values[next_top]:
            next_top = frame
        elif value < (1 - MIN_FLASH_SWING) * values[next_top]:
            yield top, bottom, next_top
            top, bottom, next_top = next_top, frame, None
    yield top, bottom, bottom if next_top is None else next_top


def _heard_onsets(driver: AlignedSound, times: np.ndarray, gap: float) -> np.ndarray:
    """Return the seconds at which effects strike: on the beat if they follow one, and otherwise where the level leaps up.

    Of onsets closer than ``gap``, the loudest is kept, or the beat that is most accented in its bar. Without a sound, an effect
    strikes at the start of each span of ``sound.during``.
    """
    if not driver.follows_beat or not len(beats := driver.beats()):
        sound, envelope = driver.without_noise, driver.strength()[1]
        begins = [begin for begin, _ in driver.during if 0 <= begin < driver.duration]
        onsets = np.array(
            onset_times(sound, after_silence=driver.after_silence) if sound else begins
        )
        return onsets[
            strongest(onsets, np.interp(onsets + ONSET_RISE_SECONDS, times, envelope), gap)
        ]
    piece = driver.piece
    counts = piece.counts[np.isin(piece.beats + driver.config.offset, beats)]
    beats = beats[strongest(beats, 1.0 * (counts == 0) + (counts % 2 == 0), gap)]
    frames = np.searchsorted(driver.times, beats[beats >= -driver.times[0]])
    return times[frames[frames < len(times)]]
