"""Compute how a diffusion edit follows its sound from frame to frame: its level, its onsets and its motion.

A *look* describes what is shown for a sound, such as a sea. The *driver* is the sound whose loudness sets the *strength* of the
edit, from 0 to 1.
"""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import smoothstep
from soundini.base.runs import runs
from soundini.config.parsing import parse_envelope
from soundini.config.pointing import parse_during
from soundini.config.sound import SoundConfig
from soundini.sound.hearing.looks import ShownLooks, normalised, treatments_of
from soundini.sound.hearing.triggers import Trigger, builtin_triggers
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.onsets import (
    AGE_BEFORE_FIRST_ONSET,
    FAINT,
    ONSET_RISE_SECONDS,
    lingering,
    onset_ages,
    without_attack,
    without_flicker,
)
from soundini.sound.track.push import Push

MIN_ONSET_RISE = 0.2
RISE_SECONDS = 0.3
"""In a steady sound, an onset needs a rise of ``MIN_ONSET_RISE`` within this time. The crackles of a fire rise less."""
COOLING_SECONDS = (0.1, 1.1)
"""Start and end of an explosion's turn to smoke, in seconds after the onset, if the sound stays at about half of its peak."""
BRIEF_ATTACK = 0.05
"""Attack time of the diffusion pipeline's envelope, in seconds. A longer look-ahead would flatten a swell."""
LINGER_SECONDS = 1.5
"""Seconds for which the edit is held after its sound ends, before it fades."""
FADE_OUT_SECONDS = 0.45
"""Length of the fade-out if speech or silence follows."""
QUIET_SHARE = 0.15
"""Frames below this fraction of the maximum strength keep the look of the preceding sound."""
AVERAGED_SECONDS = 1.5
FULL_FROM = 0.1
"""Minimum level at which an edit is fully present. Below it, the edit fades out."""
FORESIGHT_SECONDS = 1.5
"""Maximum time by which the classifier may report a bang too early."""
LASTING = ("still", "soft")
"""Treatments (compositing modes) of the looks that ignore quick changes of loudness, such as meadows and clouds."""
STRIKING = ("explosion", "thunderstorm")
"""Treatments of the looks that use the onsets of the drawn effects of the same name."""


@dataclass(frozen=True, eq=False)
class Dynamics:
    """The time, class, level and onset of each of ``T`` frames. Slicing changes no frame's values.

    Args:
        times: start of each frame in the video, in seconds; ``durations`` holds the frames' lengths.
        look: the frame's :class:`~soundini.sound.hearing.table.Look`: a row of the table of sound classes, or a text's look.
        heard: index of the frame whose sound selected the look. In a pause, that is an earlier frame.
        level: the strength, in [0, 1], with an instant attack at each onset and in the first frame.
        held: the level, held through pauses.
        is_hit: whether an onset falls into a frame. Jobs store it under this name.
        age: seconds since the last onset, or since the sound began.
        peak: the maximum level since that onset.
        smoke: how far an explosion has cooled, from 0 to 1. It takes less time if the sound dies quickly.
        flowing: the motion of the surface, as a :class:`~soundini.sound.hearing.looks.Flowing`.
        push: how hard the sound drives the motion; None if ``sampling.aids`` is off, or if a job began without it.
        curve: the user's curve, from 0 to 1, if the envelope has one.
    """

    times: np.ndarray
    durations: np.ndarray
    look: np.ndarray
    heard: np.ndarray
    level: np.ndarray
    held: np.ndarray
    is_hit: np.ndarray
    age: np.ndarray
    peak: np.ndarray
    smoke: np.ndarray
    flowing: np.ndarray
    push: Push | None = None
    curve: np.ndarray | None = None

    @classmethod
    def of(
        cls,
        shown: ShownLooks,
        heard: np.ndarray,
        driver: AlignedSound,
        edges: np.ndarray,
        strength: np.ndarray,
        ages: np.ndarray | None,
        speed: float,
        attack: float = ONSET_RISE_SECONDS,
        push: Push | None = None,
    ) -> Dynamics:
        """Compute the dynamics of a sound along a range of frames.

        Args:
            edges: the times of the frames, and the end of the last.
            ages: seconds since the last onset of the :func:`striking_effects`, or None to find onsets as in any other sound.
            attack: seconds by which the level looks ahead at the beginning, and at an onset of a steady sound.
        """
        shown, times = shown[heard], edges[:-1]
        starts, treatments = times - times[0], treatments_of(shown.by_frame)
        ends = np.searchsorted(starts, starts + ONSET_RISE_SECONDS, "right")
        peaks = np.array([strength[i:end].max() for i, end in enumerate(ends)])
        is_onset = np.diff(onset_ages(driver, times), prepend=0) < 0
        if driver.given_times is None and not driver.follows_beat:
            is_onset &= peaks - np.interp(starts - RISE_SECONDS, starts, strength) >= MIN_ONSET_RISE
        first = int(np.argmax(strength > FAINT))
        is_onset[first] |= 0 < starts[first] <= ONSET_RISE_SECONDS  # too early to be detected
        uses_effect_onsets = np.isin(treatments, STRIKING) & (ages is not None)
        ages = np.zeros(len(starts)) if ages is None else ages
        is_onset = np.where(uses_effect_onsets, np.diff(ages, prepend=0) < 0, is_onset)
        level = without_attack(
            strength,
            times,
            np.flatnonzero(is_onset).tolist(),
            np.where(uses_effect_onsets, ONSET_RISE_SECONDS, attack),
        )
        level *= (ages < AGE_BEFORE_FIRST_ONSET) | (treatments != "explosion")
        held = held_strength(level, times, driver)
        held = _gather_storm(held, is_onset & (treatments == "thunderstorm"), driver)
        begins = is_onset | (
            np.diff(held > FAINT, prepend=False) & (held > FAINT) & ~uses_effect_onsets
        )
        spans = np.split(np.array([starts, level]), np.flatnonzero(begins[1:]) + 1, 1)
        age, peak, smoke = np.concatenate([_since_onset(*span) for span in spans], 1)
        return cls(
            times,
            np.diff(edges),
            shown.by_frame,
            heard,
            level,
            held,
            is_onset,
            np.where(uses_effect_onsets, ages, age),
            peak,
            smoke,
            np.fromiter(shown.flowing(push.clock if push else starts, speed), object),
            push,
            _curve_of(driver),
        )

    def __getitem__(self, rows: slice | list[int]) -> Dynamics:
        return replace(self, **{n: x[rows] for n, x in vars(self).items() if x is not None})

    def ease_lasting(self, driver: AlignedSound) -> Dynamics:
        """Hold still and soft looks through pauses, and slow their rise. A curve that the user drew is unchanged."""
        lasts = np.isin(treatments_of(self.look), LASTING) & may_linger(driver)
        eased = limit_rise(self.held, self.times, driver.config.transition).astype(self.held.dtype)
        level, held = (np.where(lasts, eased, each) for each in (self.level, self.held))
        return replace(self, level=level, held=held)

    @property
    def travel(self) -> np.ndarray:
        """The distance that the look's own motion has covered (right, down), in units of the region's size, ``[T, 2]``."""
        return np.array([each.travel for each in self.flowing])

    @property
    def force(self) -> np.ndarray:
        """How hard the sound drives the motion, from -1 (softest) to 1 (loudest)."""
        return self.push.force if self.push else np.zeros(len(self.times))

    @property
    def clock(self) -> np.ndarray:
        """The animation time of each frame, in seconds. It runs faster while the sound is loud."""
        return self.push.clock if self.push else self.times


def _curve_of(driver: AlignedSound) -> np.ndarray | None:
    if not parse_envelope(driver.config.envelope)[1]:
        return None
    return without_flicker(driver.with_curve(np.ones(len(driver.times))).clip(0, 1), driver.times)


def striking_effects(shown: ShownLooks) -> list[Trigger]:
    return [builtin_triggers()[name] for name in STRIKING if name in treatments_of(shown.by_frame)]


def wait_for_bangs(shown: ShownLooks, heard: np.ndarray, ages: np.ndarray) -> np.ndarray:
    """Return :attr:`Dynamics.heard`, changed so that the look before an explosion lasts until the bang itself."""
    heard = heard.copy()
    for first, stop in runs(treatments_of(shown.by_frame[heard]) == "explosion"):
        bang = next((row for row in range(first, stop) if ages[row] < ages[row - 1]), stop)
        is_due = bang < stop and ages[bang - 1] - ages[first] < min(FORESIGHT_SECONDS, ages[first])
        if first and (is_due or ages[first] >= AGE_BEFORE_FIRST_ONSET):
            heard[first:bang] = heard[first - 1]
    return heard


def _since_onset(times: np.ndarray, level: np.ndarray) -> np.ndarray:
    """Return the age, the peak and the smoke of the frames from one onset to the next."""
    peak = np.maximum.accumulate(level)
    cooled = np.cumsum(np.diff(times, prepend=times[0]) * (1.6 - level / np.maximum(peak, 1e-3)))
    return np.array([times - times[0], peak, smoothstep(cooled, *COOLING_SECONDS)])


def last_heard(strength: np.ndarray) -> np.ndarray:
    """Return, for each frame, the latest frame that is loud enough to classify. Leading quiet frames get the first loud frame."""
    heard = np.flatnonzero(strength >= QUIET_SHARE * strength.max())
    return heard[(np.searchsorted(heard, np.arange(len(strength)), "right") - 1).clip(0)]


def held_strength(strength: np.ndarray, times: np.ndarray, driver: AlignedSound) -> np.ndarray:
    """Hold a strength through pauses, unless the user drew it or tied it to the beat."""
    if not may_linger(driver):
        return strength
    ends = driver.times.searchsorted([end for _, end in driver.unchanged])
    stretches = zip(np.split(strength, ends), np.split(times, ends), strict=True)
    held = np.concatenate(
        [lingering(x, at, np.full(len(x), LINGER_SECONDS)) for x, at in stretches]
    )
    for begin, end in driver.unchanged:
        rows = slice(*driver.times.searchsorted((begin, end)))
        # Cubed, because water recedes only over the lowest tenth of the strength.
        held[rows] *= (1 - (driver.times[rows] - begin) / FADE_OUT_SECONDS).clip(0) ** 3
    return np.minimum(held, driver.presence)


def arrival(dynamics: Dynamics, config: SoundConfig, *, is_stem: bool) -> np.ndarray:
    """Return the progress of a look's fade-in and fade-out in each frame, from 0 to 1. A user's curve overrides the timing.

    Args:
        is_stem: whether the sound shows several looks in turn. Each then follows its passages, whatever the loudness.
    """
    times, curve = dynamics.times, dynamics.curve
    if curve is None:
        curve = np.ones_like(dynamics.held)
    elif parse_envelope(config.envelope)[0] == "off":
        return dynamics.held
    # Divide the user's curve out of the level. Where the curve is nearly 0, the loudness is unknown and taken as full.
    level = np.divide(dynamics.held, curve, out=np.ones_like(curve), where=curve > FULL_FROM)
    present = np.minimum(level / FULL_FROM, 1)
    if is_stem:
        spans = parse_during(config.during) or [(0.0, np.inf)]
        present = np.any([(begin <= times) & (times < end) for begin, end in spans], 0) * 1.0
    has_begun = np.isin(treatments_of(dynamics.look), STRIKING) & dynamics.is_hit
    arrived = np.zeros(len(times))
    for first, stop in runs(present > 0):
        rows = slice(max(0, first - 1), stop + 1)
        seconds = config.transition
        if first and stop < len(times):  # a short run still reaches 1
            seconds = min(seconds, (times[stop] - times[first]) / 3)
        rising = limit_rise(present[rows], times[rows], seconds)
        rising = np.where(
            has_begun[rows].cumsum(), present[rows], rising
        )  # a bolt during the fade-in would be faint
        arrived[rows] = _limit_fall(rising, times[rows], seconds)
    return curve * arrived.clip(0, 1)


def limit_rise(values: np.ndarray, times: np.ndarray, seconds: float) -> np.ndarray:
    """Limit the slope, so that a rise by 1 takes at least ``seconds``."""
    ramp = (times - times[0]) / max(seconds, 1e-6)
    return np.minimum(values, np.minimum.accumulate(values - ramp) + ramp + 1e-9)


def _limit_fall(values: np.ndarray, times: np.ndarray, seconds: float) -> np.ndarray:
    return limit_rise(values[::-1], -times[::-1], seconds)[::-1]


def _gather_storm(held: np.ndarray, is_bolt: np.ndarray, driver: AlignedSound) -> np.ndarray:
    """Ramp the level up before each lightning bolt, so that the stormy sky does not appear abruptly."""
    held, times, seconds = held.copy(), driver.times, driver.config.transition
    for bolt in np.flatnonzero(is_bolt & may_linger(driver)).tolist():
        before = slice(times.searchsorted(times[bolt] - seconds, "right"), bolt)
        ramp = held[bolt] * (1 - (times[bolt] - times[before]) / max(seconds, 1e-6))
        held[before] = np.maximum(held[before], np.minimum(ramp, driver.presence[before]))
    return held


def may_linger(driver: AlignedSound) -> bool:
    """Return whether the strength follows the loudness alone, without a curve or a beat."""
    config = driver.config
    return parse_envelope(config.envelope) == ("loudness", ()) and not config.envelope_points


def class_shares(track: SoundTrack) -> np.ndarray:
    """Return the smoothed weight of each sound class in each frame of a material, ``[T, classes]``."""
    return normalised(steadied(track.chosen_classes.shares, track))


def steadied(rows: np.ndarray, track: SoundTrack) -> np.ndarray:
    """Average per-frame rows over :data:`AVERAGED_SECONDS`, weighted by loudness, so that a pause does not change the class."""
    count = len(rows)
    reach = min(round(AVERAGED_SECONDS / 2 * count / max(track.aligned.duration, 1e-3)), count)
    weighted = (rows * (track.strength[:, None] ** 2 + 1e-3)).astype(np.float32)
    return cv2.blur(weighted, (1, 2 * reach + 1), borderType=cv2.BORDER_CONSTANT)
