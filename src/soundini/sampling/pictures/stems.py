"""Follow the sound of one stem: its level, its hits and its targets."""

from dataclasses import replace

import numpy as np
import torch.nn.functional as F
from torch import Tensor

from soundini.base.runs import runs
from soundini.rendering.cues.sheet import Cues
from soundini.sampling.windows.scene_sampler import SceneSampler
from soundini.sound.hearing.looks import ShownLooks, treatments_of
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.changes import QUICKEST
from soundini.sound.track.dynamics import BRIEF_ATTACK, LASTING, STRIKING, Dynamics, may_linger
from soundini.sound.track.onsets import AGE_BEFORE_FIRST_ONSET, FLASH_GAP
from soundini.sound.track.stems import Stem
from soundini.sound.track.timeline import presence

_OPENING = 0.5
"""Seconds of a passage whose highest level a lasting picture arrives with. It would otherwise grow from the first chirp on."""
_TURN = 0.4
"""Largest weight of the neighbouring sound in a target during a change. It is below half, so that a dying fire stays a fire."""


def follow_stem(
    stem: Stem, whole: SceneSampler, shown: ShownLooks, driver: AlignedSound
) -> Dynamics:
    """Return the dynamics of a stem as if no other sound were heard. Outside its passages, it holds its nearest level."""
    cues, heard = whole.cues, whole.dynamics.heard[stem.nearest]
    treatments, is_own = treatments_of(shown.by_frame[heard]), stem.nearest == np.arange(len(cues))
    strength = cues.strength.copy()
    for first, stop in runs(is_own & np.isin(treatments, LASTING) & may_linger(driver)):
        opening = min(stop, int(cues.times.searchsorted(cues.times[first] + _OPENING)))
        strength[first] = strength[first:opening].max()
    strength = strength[stem.nearest] * (presence(driver.during, driver.times, 0) > 0)
    ages = _own_ages(cues, is_own & np.isin(treatments, STRIKING), driver)
    speed = whole.recipe.sampling.drift.speed
    dynamics = Dynamics.of(
        shown, heard, driver, cues.edges, strength, ages, speed, BRIEF_ATTACK, whole.dynamics.push
    )
    return replace(dynamics.ease_lasting(driver), is_hit=dynamics.is_hit & is_own)


def _own_ages(cues: Cues, strikes: np.ndarray, driver: AlignedSound) -> np.ndarray:
    """Return the seconds since the last hit within some frames. A passage without one near its beginning strikes there."""
    times = cues.times
    is_hit = strikes & (np.diff(cues.ages, prepend=np.inf) < 0)
    struck = np.where(is_hit, times - cues.ages, times[0] - AGE_BEFORE_FIRST_ONSET)
    for first, _ in runs(strikes):
        may_strike = driver.given_times is None or cues.ages[first] < FLASH_GAP
        if may_strike and not is_hit[first : times.searchsorted(times[first] + FLASH_GAP)].any():
            struck[first] = times[first]
    return times - np.maximum.accumulate(struck)


def is_sparse(stem: Stem, dynamics: Dynamics) -> np.ndarray:
    """Return where half as many sampled frames do: in drifting smoke, and while a picture leaves after a hard cut."""
    is_smoke = (treatments_of(dynamics.look) == "explosion") & (stem.presence < 1)
    return is_smoke | (np.diff(stem.presence, append=1) < -0.4 * dynamics.durations / QUICKEST)


def stem_targets(stem: Stem, embeds: Tensor, treatments: np.ndarray) -> Tensor:
    """Return the target of each frame, given those of the whole soundtrack.

    A lasting picture has one for all its passages, so it returns as it was. What moves turns towards the other sound as it
    comes and goes, which is where L_DSG acts.
    """
    own = np.unique(stem.nearest)
    if treatments[0] in LASTING:
        return F.normalize(embeds[own.tolist()].mean(0, keepdim=True)).repeat(len(embeds), 1)
    columns = embeds[own.tolist()].float().numpy(force=True).T
    bridged = np.stack([np.interp(range(len(embeds)), own, each) for each in columns], 1)
    other = embeds.new_tensor(_TURN * (1 - stem.presence) * (treatments != "explosion"))
    return F.normalize(embeds.new_tensor(bridged).lerp(embeds, other[:, None]))
