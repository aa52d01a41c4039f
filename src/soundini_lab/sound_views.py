"""Compute the frozen features from which the head of our sound encoder learns.

Each recording has two *views*: its loudest seconds, and another excerpt that is augmented to sound like a phone recording.
"""

from pathlib import Path

import numpy as np
import soxr
import torch
from torch import Tensor

from soundini.base.files import file_hash
from soundini.media.sound import load_sound, require_audible, resample
from soundini.sound.hearing.ear import embedded_ear
from soundini_lab.field import RATE, as_by_phone
from soundini_lab.loop import cached_tensor

_VIEW_SECONDS = 3.0
_MIN_VIEW_SECONDS = 1.0
"""Minimum length of an augmented view. Edits embed windows this short between two changes of a sound."""
_READ_SECONDS = 30.0
_LOUD_SECONDS = 10.0
"""Length of the loudest part of a recording, from which the augmented view is cut."""
_MAX_OCTAVES = 0.2
"""Maximum change of the augmented view's speed."""


def read_waveform(path: Path) -> np.ndarray:
    """Read a recording as mono, at the encoder's rate."""
    sound = load_sound(path, end=_READ_SECONDS)
    require_audible(sound, path)
    return resample(sound.mono(), RATE).samples[0]


def loudest(waveform: np.ndarray, seconds: float) -> np.ndarray:
    """Cut the part of some length that has the most energy."""
    length, energy = round(seconds * RATE), np.cumsum(waveform**2, dtype=float)
    first = (energy[length:] - energy[:-length]).argmax() if len(waveform) > length else 0
    return waveform[first : first + length]


def cached_views(path: Path, cache: Path) -> Tensor:
    """Return the features of the two views of a recording, ``[2, F]``."""
    key = file_hash(path)

    def compute() -> Tensor:
        waveform, rng = (
            loudest(read_waveform(path), _LOUD_SECONDS),
            np.random.default_rng(int(key, 16)),
        )
        views = loudest(waveform, _VIEW_SECONDS), _augmented(waveform, rng)
        return torch.from_numpy(np.stack([*map(_ear_features, views)]))

    return cached_tensor(cache / f"{key}.safetensors", compute)


def _ear_features(waveform: np.ndarray) -> np.ndarray:
    """Return the mean features of a sound, followed by the probabilities of the classes."""
    windows = embedded_ear().tag_waveform(waveform)
    rows, weights = windows.weights_in(0, len(windows.spectra))
    return np.append(weights @ windows.features[rows], windows.span(0, len(windows.spectra)).shares)


def _augmented(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Cut a part around a loud moment, change its speed, and add the faults of a phone."""
    length = round(RATE * rng.triangular(_MIN_VIEW_SECONDS, _VIEW_SECONDS, _VIEW_SECONDS))
    energy = np.cumsum(waveform**2, dtype=float)
    middle = int(energy.searchsorted(rng.random() * energy[-1]))
    first = max(0, min(middle - length // 2, len(waveform) - length))
    rate = RATE * 2 ** rng.uniform(-_MAX_OCTAVES, _MAX_OCTAVES)
    part = soxr.resample(waveform[first : first + length], RATE, rate)[:length]
    missing = length - len(part)
    return as_by_phone(np.pad(part, (missing // 4, missing - missing // 4)), rng)
