"""Compute the frozen features from which the head of our sound encoder learns."""

from pathlib import Path

import numpy as np
import soxr
import torch
from torch import Tensor

from soundini.base.files import file_hash
from soundini.media.sound import load_sound, require_audible, resample
from soundini.models.state_files import read_state
from soundini.sound.hearing.ear import embedded_ear
from soundini_lab.field import RATE, as_by_phone
from soundini_lab.loop import write_tensors

_SECONDS = 3.0
_SHORTEST = 1.0
"""Length of a view, and the least of an augmented one. A window is that short between two changes of a sound."""
_READ, _AROUND = 30.0, 10.0
"""Seconds of a file that are read, and those of them from which an augmented view is cut."""
_OCTAVES = 0.2
"""Most by which it is played faster or slower."""


def read_waveform(path: Path) -> np.ndarray:
    """Read a recording as mono, at the encoder's rate."""
    sound = load_sound(path, end=_READ)
    require_audible(sound, path)
    return resample(sound.mono(), RATE).samples[0]


def loudest(waveform: np.ndarray, seconds: float) -> np.ndarray:
    length, energy = round(seconds * RATE), np.cumsum(waveform**2, dtype=float)
    first = (energy[length:] - energy[:-length]).argmax() if len(waveform) > length else 0
    return waveform[first : first + length]


def cached_views(path: Path, cache: Path) -> Tensor:
    """Return the features of a recording as it is, and as a phone might record another part of it, ``[2, F]``."""
    key = file_hash(path)
    if (stored := cache / f"{key}.safetensors").is_file():
        return read_state(stored)["views"].clone()
    waveform, rng = loudest(read_waveform(path), _AROUND), np.random.default_rng(int(key, 16))
    views = loudest(waveform, _SECONDS), _augmented(waveform, rng)
    features = torch.from_numpy(np.stack([*map(_heard, views)]))
    write_tensors({"views": features}, stored)
    return features


def _heard(waveform: np.ndarray) -> np.ndarray:
    """Return the mean features of a sound, followed by the shares of the classes."""
    windows = embedded_ear().tag_waveform(waveform)
    rows, weights = windows.weights_in(0, len(windows.spectra))
    return np.append(weights @ windows.features[rows], windows.span(0, len(windows.spectra)).shares)


def _augmented(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    length = round(RATE * rng.triangular(_SHORTEST, _SECONDS, _SECONDS))
    energy = np.cumsum(waveform**2, dtype=float)
    middle = int(energy.searchsorted(rng.random() * energy[-1]))
    first = max(0, min(middle - length // 2, len(waveform) - length))
    rate = RATE * 2 ** rng.uniform(-_OCTAVES, _OCTAVES)
    part = soxr.resample(waveform[first : first + length], RATE, rate)[:length]
    missing = length - len(part)
    return as_by_phone(np.pad(part, (missing // 4, missing - missing // 4)), rng)
