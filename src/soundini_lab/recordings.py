"""Load recordings, and draw training examples: windows, mixtures, tones and noise."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.mel import MelConfig
from soundini.media.sound import load_sound, resample
from soundini.paper.joint.embedded import EmbeddedJointSpace
from soundini.paper.joint.pooling import pool_steps, step_levels
from soundini.paper.joint.spectrogram import log_power, mel_power, sliding_windows
from soundini_lab.data import (
    CLASSES,
    SOUND_CLASS,
    SOUND_SHARES,
    Side,
    group_of,
    read_manifest,
    sides,
)

WINDOW_COLUMNS = 100
"""Length of a window, 2.32 s."""

RANGE_DB = 30.0
"""Decibels below full scale from which a sound counts as silence."""


@dataclass(frozen=True)
class Recording:
    """A recording, scaled to a peak of 1."""

    path: str
    source: str
    group: str
    kind: int
    """Index of its class."""
    power: Tensor
    """Mel power, ``[n_mels, columns]``."""
    second_kind: int | None = None
    """Index of a second class in the same recording, or None."""

    @property
    def target(self) -> Tensor:
        """Distribution over the classes, with equal shares for two."""
        kinds = [self.kind] if self.second_kind is None else [self.kind, self.second_kind]
        return torch.eye(len(CLASSES))[kinds].mean(0)


def load_recordings(folder: Path, mel: MelConfig, *, side: Side = "train") -> list[Recording]:
    rows = [r for r in read_manifest(folder / "sounds.csv") if r["label"] in SOUND_CLASS]
    recordings = []
    for row, row_side in zip(rows, sides(rows, SOUND_SHARES), strict=True):
        classes = sound_classes(row)
        if row_side != side or not classes:
            continue
        sound = resample(load_sound(folder / row["path"]).mono(), mel.sample_rate)
        power = mel_power(torch.from_numpy(sound.samples[0] / max(sound.peak, 1e-6)), mel)
        if classes == ("thunderstorm",) and rains_throughout(power):
            classes = ("thunderstorm", "rain")
        kind, *second = (CLASSES.index(name) for name in classes)
        origin = row.get("source", "")
        recordings.append(Recording(row["path"], origin, group_of(row), kind, power, *second))
    return recordings


def targets_of(kinds: Tensor, gain_db: Tensor) -> Tensor:
    """Return target distributions of sounds, ``[B, classes]``.

    A lower gain gives a larger share of "none".
    """
    share = (1 + gain_db / RANGE_DB).clamp(0, 1)
    targets = torch.zeros(len(kinds), len(CLASSES))
    targets[torch.arange(len(kinds)), kinds] = share
    targets[:, CLASSES.index(NO_EFFECT)] += 1 - share
    return targets


class WindowSampler:
    """Draws augmented windows of recordings, with random level, colour and noise.

    A quarter of them is mixed with a second recording.

    Args:
        taught: the teacher's features of each recording over time, ``[D, columns / stride]``. Empty without a teacher.
    """

    def __init__(self, recordings: Sequence[Recording], taught: Sequence[Tensor] = ()) -> None:
        self.taught = {r.path: t for r, t in zip(recordings, taught, strict=bool(taught))}
        alone = [r for r in recordings if r.second_kind is None]
        kinds = sorted({r.kind for r in alone})
        self.by_kind = [[r for r in alone if r.kind == kind] for kind in kinds]

    def draw(self, count: int, rng: np.random.Generator) -> WindowBatch:
        power, kinds, taught = self._windows(count, rng)
        others, other_kinds, _ = self._windows(count, rng)
        uniform = torch.from_numpy(rng.random((3, count))).float()
        gain_db = -RANGE_DB * (uniform[0] - 0.6).clamp_min(0) / 0.4  # 60 % have the full level
        level = (uniform[2] < 0.25) * 10 ** (-2 * uniform[1])
        power = (power + level.view(-1, 1, 1) * others) / (1 + level.view(-1, 1, 1))
        share = (1 / (1 + level)).view(-1, 1)
        targets = share * targets_of(kinds, gain_db)
        targets = targets + (1 - share) * targets_of(other_kinds, gain_db)
        power = _with_room(power * 10 ** (gain_db.view(-1, 1, 1) / 10), rng)
        return WindowBatch(log_power(power), targets, taught, level == 0)

    def _windows(
        self, count: int, rng: np.random.Generator
    ) -> tuple[Tensor, Tensor, Tensor | None]:
        """Draw the mel power, classes and teacher's features of windows."""
        power = []
        kinds = []
        taught = []
        for _ in range(count):
            pool = self.by_kind[rng.integers(len(self.by_kind))]
            recording = pool[rng.integers(len(pool))]
            columns = recording.power.shape[1]
            centre = torch.tensor([rng.uniform(0, columns)])
            power.append(sliding_windows(recording.power, centre, WINDOW_COLUMNS)[0].T)
            kinds.append(recording.kind)
            if self.taught:
                features = self.taught[recording.path]
                stride = columns / features.shape[1]
                length = round(WINDOW_COLUMNS / stride)
                features = sliding_windows(features, centre / stride, length)
                taught.append(features[0].amax(1))
        return torch.stack(power), torch.tensor(kinds), torch.stack(taught) if taught else None


class WindowBatch(NamedTuple):
    windows: Tensor
    """Input of the sound network, ``[B, time, mel]``."""
    targets: Tensor
    """Distributions over the classes, ``[B, classes]``."""
    taught: Tensor | None
    """The teacher's features of each window's first recording, ``[B, D]``, or None."""
    alone: Tensor
    """True for windows with a single recording, ``[B]``."""


def _with_room(power: Tensor, rng: np.random.Generator) -> Tensor:
    """Tilt the spectrum and add hiss, like a room and a microphone."""
    count, _, bands = power.shape
    ramp = torch.linspace(-1, 1, bands)
    tilt_db = torch.from_numpy(rng.uniform(-4, 4, (count, 1, 1))).float() * ramp
    hiss_db = torch.from_numpy(rng.uniform(-90, -60, (count, 1, 1))).float()
    hiss = 10 ** (hiss_db / 10) * torch.from_numpy(rng.exponential(size=power.shape)).float()
    return power * 10 ** (tilt_db / 10) + hiss


def deal_folds(recordings: Sequence[Recording], count: int) -> list[int]:
    """Return a fold for each recording, without splitting groups.

    All folds have a similar mix of classes.
    """
    members: dict[str, Tensor] = {}
    for recording in recordings:
        counts = members.setdefault(recording.group, torch.zeros(len(CLASSES)))
        counts[recording.kind] += 1
    total = torch.stack(list(members.values())).sum(0).clamp_min(1)
    filled = torch.zeros(count, len(CLASSES))
    fold_of: dict[str, int] = {}
    for group in sorted(members, key=lambda name: (-float(members[name].sum()), name)):
        # shares of the classes in each fold, for each fold to which the group could be added
        shares = (filled[:, None] + members[group] * torch.eye(count)[..., None]) / total
        fold_of[group] = int(shares.std(0).sum(1).argmin())
        filled[fold_of[group]] += members[group]
    return [fold_of[recording.group] for recording in recordings]


_WRONG_NAMES: dict[str, dict[str, str | None]] = {
    "rain": {"train": NO_EFFECT},
    "snow": {"step|walk": NO_EFFECT},
    "fire": {"_inferno_": None},  # a user whose recordings are of a weapon and an explosion
    "underwater_bubbles": {"without-bubble": NO_EFFECT},
}
"""Corrected classes of recordings with a wrong label, by label and regular expression for the name. None excludes them."""

_WRONG_FILES = {
    "sounds/underwater_bubbles/n0013_": NO_EFFECT,  # the spectrogram shows music
    "sounds/thunderstorm/n0040_": "snow_wind",  # the spectrogram shows the lines of howling wind
}
"""Corrected classes of single files, by the beginning of their path."""

_SECOND_CLASSES = {
    "fire": {"rain": "rain", "snow_wind": "wind"},
    "thunderstorm": {"rain": "rain"},
    "rain": {"thunderstorm": "thunder|storm"},
    "ocean_waves": {"rain": "rain", "thunderstorm": "thunder", "snow_wind": "wind"},
    "river_waterfall": {"rain": "rain", "snow_wind": "wind"},
    "snow": {"rain": "rain"},
    "wind": {"rain": "rain", "sea": "sea|wave", "thunderstorm": "thunder", "river": "water"},
}
"""For each label, possible second classes with a regular expression for the name of the recording."""

_RAIN_BAND = 3
"""Band from 3.3 to 6.4 kHz in :func:`soundini.paper.joint.pooling.step_levels`, in which rain is steady and thunder is not."""

_RAIN_DB = -46.0
"""Level of the quiet moments in this band, relative to the loudest moment, from which a recording of thunder also has rain.

In a comparison with spectrograms, this rule found 20 of 37 recordings with rain, and 5 without.
"""


def sound_classes(row: Mapping[str, str]) -> tuple[str, ...]:
    """Return the classes of a row of ``sounds.csv``.

    Most rows have one class, some have two, and unusable recordings have none. Some labels are wrong, because they were derived
    from names: "train" contains "rain", and steps in snow are not wind.
    """
    label = row["label"]
    name = PurePosixPath(row.get("original") or row["path"]).stem.lower()
    for pattern, corrected in _WRONG_NAMES.get(label, {}).items():
        if re.search(pattern, name):
            return () if corrected is None else (corrected,)
    for beginning, corrected in _WRONG_FILES.items():
        if row["path"].startswith(beginning):
            return (corrected,)
    others = _SECOND_CLASSES.get(label, {}).items()
    seconds = [second for second, pattern in others if re.search(pattern, name)]
    return (SOUND_CLASS[label], *seconds[:1])


def rains_throughout(power: Tensor) -> bool:
    """Return whether a recording of thunder also has rain.

    If so, the treble stays loud between claps.
    """
    levels = step_levels(power.numpy())
    if not levels.shape[-1]:
        return False
    return bool(np.quantile(levels[_RAIN_BAND], 0.1) - levels[-1].max() >= _RAIN_DB)


_MOMENT_STEPS = 6
"""Distance between two moments, 1.1 s."""


class SoundFeatures(NamedTuple):
    """Features of moments in recordings."""

    features: Tensor
    """``[N, F]``."""
    targets: Tensor
    """Distributions over the classes, ``[N, classes]``."""
    recording: Tensor
    """Index of each moment's recording, ``[N]``."""


@torch.no_grad()
def sound_features(
    recordings: Sequence[Recording],
    joint: EmbeddedJointSpace,
    gains_db: Sequence[float] = (0.0,),
) -> SoundFeatures:
    """Compute features of recordings at moments 1.1 s apart.

    Args:
        gains_db: gains at which every recording is used, relative to a peak of 1.
    """
    length = round(joint.window_seconds / joint.step_seconds)
    features = []
    moments = []
    for number, recording in enumerate(recordings):
        for gain_db in gains_db:
            steps = joint.listen(recording.power * 10 ** (gain_db / 10))
            start = min(_MOMENT_STEPS // 2, len(steps) // 2)
            for step in range(start, len(steps), _MOMENT_STEPS):
                first = max(0, min(step - length // 2, len(steps) - length))
                features.append(pool_steps(steps.part(first, first + length)))
                moments.append((number, recording.kind, gain_db))
    numbers, kinds, gains = map(torch.tensor, zip(*moments, strict=True))
    return SoundFeatures(torch.from_numpy(np.stack(features)), targets_of(kinds, gains), numbers)


DRAWN_COLUMNS = 216
"""Maximum length of a drawn sound, 5.0 s."""

_MIN_MIXTURE_COLUMNS = 60
"""Minimum length of a mixture of two recordings, 1.4 s."""

_MAX_DIFFERENCE_DB = 6.0
"""Maximum difference in level between two mixed sounds."""

_EFFECT_SHARE = 0.9
"""Share of an effect in the target if it is mixed with speech, music or another sound without an effect."""

TOGETHER = (
    ("rain", "thunderstorm"),
    ("rain", "snow_wind"),
    ("thunderstorm", "snow_wind"),
    ("fire", "snow_wind"),
    ("fire", "rain"),
    ("sea", "snow_wind"),
    ("sea", "rain"),
    ("sea", "thunderstorm"),
    ("explosion", "fire"),
    *((name, NO_EFFECT) for name in CLASSES if name != NO_EFFECT),
)
"""Classes that often occur together. Most films have speech or music over the effects."""

_COLOUR_DB = 3.0
"""Standard deviation of the random curve that colours a spectrum."""

_MUFFLED_SHARE = 0.15
"""Share of sounds whose treble is reduced by 40 dB, as by a wall or a codec."""
_TONE_SECONDS = (1.5, 5.0)
_PITCH_HZ = (80.0, 3000.0)

_PURE_TONE_SHARE = 0.4
"""Share of tones without overtones."""


class DrawnSound(NamedTuple):
    """The mel power of a sound, ``[n_mels, columns]``, and its distribution over the classes, ``[classes]``."""

    power: Tensor
    target: Tensor


def draw_sounds(
    recordings: Sequence[Recording], count: int, rng: np.random.Generator, mixed: float = 0.5
) -> list[DrawnSound]:
    """Draw sounds, balanced by class and by group.

    Args:
        mixed: share of sounds that are mixed with a recording of another class.
    """
    pools = _pools(recordings)
    drawn = []
    for _ in range(count):
        one, *others = rng.permutation(list(pools)).tolist()
        sound = _draw_part(pools[one], rng)
        if others and rng.random() < mixed:
            sound = _mix(sound, _draw_part(pools[others[0]], rng), rng) or sound
        drawn.append(_coloured(sound, rng))
    return drawn


def draw_pairs(
    recordings: Sequence[Recording], count: int, rng: np.random.Generator
) -> list[DrawnSound]:
    """Draw mixtures of classes that often occur together.

    An example is rain and thunder. The result may have less than ``count`` sounds, because recordings that are too short are
    skipped.
    """
    pools = _pools(recordings)
    drawn = []
    numbers = [(CLASSES.index(one), CLASSES.index(two)) for one, two in TOGETHER]
    available = [pair for pair in numbers if set(pair) <= pools.keys()]
    for _ in range(count if available else 0):
        pair = available[rng.integers(len(available))]
        one, two = (_draw_part(pools[kind], rng) for kind in pair)
        mixture = _mix(one, two, rng)
        if mixture is not None:
            drawn.append(_coloured(mixture, rng))
    return drawn


def _pools(recordings: Sequence[Recording]) -> dict[int, list[list[Recording]]]:
    """Return the groups of recordings of each class.

    Recordings with two classes are left out.
    """
    groups: dict[int, dict[str, list[Recording]]] = {}
    for recording in (r for r in recordings if r.second_kind is None):
        groups.setdefault(recording.kind, {}).setdefault(recording.group, []).append(recording)
    return {kind: list(groups[kind].values()) for kind in sorted(groups)}


def _draw_part(groups: list[list[Recording]], rng: np.random.Generator) -> DrawnSound:
    group = groups[rng.integers(len(groups))]
    recording = group[rng.integers(len(group))]
    first = int(rng.integers(max(1, recording.power.shape[1] - DRAWN_COLUMNS + 1)))
    return DrawnSound(recording.power[:, first : first + DRAWN_COLUMNS], recording.target)


def _mix(one: DrawnSound, two: DrawnSound, rng: np.random.Generator) -> DrawnSound | None:
    """Mix two sounds, or return None if one is too short.

    The level is that of the first sound.
    """
    difference_db = rng.uniform(-_MAX_DIFFERENCE_DB, _MAX_DIFFERENCE_DB)
    columns = min(one.power.shape[1], two.power.shape[1])
    if columns < _MIN_MIXTURE_COLUMNS:
        return None
    first = one.power[:, :columns]
    second = two.power[:, :columns]
    level = first.mean()
    ratio = 10 ** (difference_db / 10)
    power = ratio * first / level.clamp_min(1e-9) + second / second.mean().clamp_min(1e-9)
    share = 1 / (1 + 10 ** (-difference_db / 20))
    has_no_effect = [bool(sound.target[CLASSES.index(NO_EFFECT)] == 1) for sound in (one, two)]
    if has_no_effect[0] != has_no_effect[1]:
        share = 1 - _EFFECT_SHARE if has_no_effect[0] else _EFFECT_SHARE
    target = share * one.target + (1 - share) * two.target
    return DrawnSound(power * level / (ratio + 1), target)


def _coloured(sound: DrawnSound, rng: np.random.Generator) -> DrawnSound:
    """Colour the spectrum, change the level, and add hiss."""
    power = sound.power
    bands = len(sound.power)
    curve = torch.from_numpy(rng.normal(0, _COLOUR_DB, 7)).float()[None, None]
    colour_db = F.interpolate(curve, bands, mode="linear", align_corners=True)[0, 0]
    colour_db = colour_db + rng.uniform(-12, 3)
    if rng.random() < _MUFFLED_SHARE:
        above = torch.arange(bands) - rng.uniform(0.5, 1) * bands
        colour_db = colour_db + 20 * torch.sigmoid(-above / 2).clamp_min(0.01).log10()
    hiss = 10 ** (rng.uniform(-9, -5.5))
    noise = hiss * torch.from_numpy(rng.exponential(size=tuple(power.shape))).float()
    return DrawnSound(power * 10 ** (colour_db / 10)[:, None] + noise, sound.target)


def draw_tones(count: int, rng: np.random.Generator) -> list[DrawnSound]:
    """Draw tones with some hiss.

    They have up to four voices, glides and repeated strokes, and most have overtones.
    """
    rate = MelConfig().sample_rate
    drawn = []
    for _ in range(count):
        samples = _tone(rng, rate)
        samples = samples / np.abs(samples).max() * 10 ** (rng.uniform(-15, 0) / 20)
        samples = samples + 10 ** (rng.uniform(-90, -50) / 20) * rng.standard_normal(len(samples))
        drawn.append(without_effect(samples))
    return drawn


def without_effect(samples: np.ndarray) -> DrawnSound:
    """Make a sound of the class "none" from samples.

    They are ``[samples]`` at the front end's sample rate.
    """
    power = mel_power(torch.from_numpy(samples).float(), MelConfig())
    return DrawnSound(power, torch.eye(len(CLASSES))[CLASSES.index(NO_EFFECT)])


def _tone(rng: np.random.Generator, rate: int) -> np.ndarray:
    time = np.arange(round(rng.uniform(*_TONE_SECONDS) * rate)) / rate
    lowest = np.exp(rng.uniform(*np.log(_PITCH_HZ)))
    voices = [lowest * 2 ** (rng.integers(0, 20) / 12) for _ in range(rng.integers(1, 5))]
    glide = rng.uniform(-1, 1) * (rng.random() < 0.3)  # octaves from start to end
    vibrato = rng.uniform(0, 0.01) * np.sin(2 * np.pi * rng.uniform(3, 8) * time)
    cycles = np.cumsum(2 ** (glide * time / time[-1]) * (1 + vibrato)) / rate
    steepness = rng.uniform(0.7, 3)
    total = np.zeros_like(time)
    overtones = 1 if rng.random() < _PURE_TONE_SHARE else int(rng.integers(2, 12))
    for pitch in voices:
        for overtone in range(1, overtones + 1):
            if pitch * overtone * 2 ** max(glide, 0) < rate / 2:
                phase = rng.uniform(0, 2 * np.pi)
                angle = 2 * np.pi * pitch * overtone * cycles + phase
                total += overtone**-steepness * np.sin(angle)
    return total * _envelope(rng, time)


def _envelope(rng: np.random.Generator, time: np.ndarray) -> np.ndarray:
    """Draw an envelope that is steady, decaying or switched."""
    kind = rng.integers(3)
    period = rng.uniform(0.15, 1.5)
    since = time % period
    edge = np.clip(since / rng.uniform(0.003, 0.05), 0, 1)
    if kind == 0:
        return np.clip(np.minimum(time, time[-1] - time) / 0.05, 0, 1)
    if kind == 1:
        return edge * np.exp(-since / rng.uniform(0.05, 0.8))
    return edge * np.clip((rng.uniform(0.3, 0.8) * period - since) / 0.01, 0, 1)


_NOISE_SECONDS = (1.5, 8.0)

_SLOPE_DB = (-1.0, 7.0)
"""Range of the decrease in level per octave. 0 is white noise, 3 pink, and 6 brown."""

_FLAT_BELOW_HZ = 20.0


def draw_noise(count: int, rng: np.random.Generator) -> list[DrawnSound]:
    """Draw steady noise of random colour and level."""
    rate = MelConfig().sample_rate
    drawn = []
    for _ in range(count):
        seconds = rng.uniform(*_NOISE_SECONDS)
        fall_db = rng.uniform(*_SLOPE_DB)
        samples = coloured_noise(round(seconds * rate), rate, fall_db, rng)
        drawn.append(without_effect(samples * 10 ** (rng.uniform(-15, 0) / 20)))
    return drawn


def coloured_noise(count: int, rate: int, fall_db: float, rng: np.random.Generator) -> np.ndarray:
    """Generate Gaussian noise with a peak of 1.

    Its level falls by ``fall_db`` per octave above 20 Hz.
    """
    frequencies = np.fft.rfftfreq(count, 1 / rate)
    octaves = np.log2(np.maximum(frequencies, _FLAT_BELOW_HZ) / _FLAT_BELOW_HZ)
    spectrum = np.fft.rfft(rng.standard_normal(count)) * 10 ** (-fall_db * octaves / 20)
    samples = np.fft.irfft(spectrum, count)
    return samples / np.abs(samples).max()
