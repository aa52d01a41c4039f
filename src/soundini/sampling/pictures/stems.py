"""Give one *stem* its own loudness, onsets and targets.

A soundtrack has one stem for each thing that it shows in turn, such as a sea and then a fire. The *passages* of a stem are the
times at which its sound is heard. A *lasting* effect, such as a meadow, ignores short pauses.
"""

from dataclasses import replace

import numpy as np
import torch.nn.functional as F
from torch import Tensor

from soundini.base.runs import runs
from soundini.rendering.cues.sheet import Cues
from soundini.sampling.pictures.scene_sampler import SceneSampler
from soundini.sound.hearing.looks import ShownLooks, treatments_of
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.changes import QUICKEST
from soundini.sound.track.dynamics import (
    BRIEF_ATTACK,
    FORESIGHT_SECONDS,
    LASTING,
    STRIKING,
    Dynamics,
    may_linger,
)
from soundini.sound.track.onsets import AGE_BEFORE_FIRST_ONSET, FLASH_GAP
from soundini.sound.track.stems import Stem
from soundini.sound.track.timeline import presence

_OPENING_SECONDS = 0.5
"""A lasting effect starts at the peak level of these first seconds of a passage, instead of growing with the first chirp."""
_MAX_NEIGHBOUR_WEIGHT = 0.4
"""Maximum weight of the neighbouring sound in a target during a change. It is below half, so that a dying fire stays a fire."""


def follow_stem(
    stem: Stem, whole: SceneSampler, shown: ShownLooks, driver: AlignedSound
) -> Dynamics:
    """Return the dynamics of a stem as if no other sound were heard. Outside its passages, it holds its nearest level."""
    cues, heard = whole.cues, whole.dynamics.heard[stem.nearest]
    treatments = treatments_of(shown.by_frame[heard])
    in_passage = stem.nearest == np.arange(len(cues))
    strength = cues.strength.copy()
    for first, stop in runs(in_passage & np.isin(treatments, LASTING) & may_linger(driver)):
        opening = min(stop, int(cues.times.searchsorted(cues.times[first] + _OPENING_SECONDS)))
        strength[first] = strength[first:opening].max()
    strength = strength[stem.nearest] * (presence(driver.during, driver.times, 0) > 0)
    ages = _onset_ages(cues, in_passage & np.isin(treatments, STRIKING), driver)
    speed = whole.recipe.sampling.drift.speed
    dynamics = Dynamics.of(
        shown, heard, driver, cues.edges, strength, ages, speed, BRIEF_ATTACK, whole.dynamics.push
    )
    return replace(dynamics.ease_lasting(driver), is_hit=dynamics.is_hit & in_passage)


def _onset_ages(cues: Cues, has_onsets: np.ndarray, driver: AlignedSound) -> np.ndarray:
    """Return the seconds since the last onset within ``has_onsets``. A run without an early onset gets one at its start."""
    times = cues.times
    is_onset = has_onsets & (np.diff(cues.ages, prepend=np.inf) < 0)
    onset_times = np.where(is_onset, times - cues.ages, times[0] - AGE_BEFORE_FIRST_ONSET)
    for first, _ in runs(has_onsets):
        may_begin = driver.given_times is None or cues.ages[first] < FLASH_GAP
        # The classifier can begin a passage well before its thunder.
        early = FORESIGHT_SECONDS if first else FLASH_GAP
        if may_begin and not is_onset[first : times.searchsorted(times[first] + early)].any():
            onset_times[first] = times[first]
    return times - np.maximum.accumulate(onset_times)


def needs_fewer_keyframes(stem: Stem, dynamics: Dynamics) -> np.ndarray:
    """Return the frames in which half as many keyframes are enough: in drifting smoke, and while an effect fades out fast."""
    is_smoke = (treatments_of(dynamics.look) == "explosion") & (stem.presence < 1)
    return is_smoke | (np.diff(stem.presence, append=1) < -0.4 * dynamics.durations / QUICKEST)


def stem_targets(stem: Stem, embeds: Tensor, treatments: np.ndarray) -> Tensor:
    """Return the target embedding of each frame for one stem, given those of the whole soundtrack.

    A lasting effect has one target for all its passages, so it looks the same each time. Any other effect's target moves
    towards the neighbouring sound during transitions, so that the directional loss L_DSG acts there.
    """
    rows = np.unique(stem.nearest)
    if treatments[0] in LASTING:
        return F.normalize(embeds[rows.tolist()].mean(0, keepdim=True)).repeat(len(embeds), 1)
    columns = embeds[rows.tolist()].float().numpy(force=True).T
    interpolated = np.stack([np.interp(range(len(embeds)), rows, each) for each in columns], 1)
    weights = _MAX_NEIGHBOUR_WEIGHT * (1 - stem.presence) * (treatments != "explosion")
    targets = embeds.new_tensor(interpolated).lerp(embeds, embeds.new_tensor(weights)[:, None])
    return F.normalize(targets)
