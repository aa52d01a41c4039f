"""Compute mel spectrograms as librosa does, with NumPy alone."""

import math
from dataclasses import dataclass
from functools import lru_cache
from typing import Literal

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

LOG_SCALE = 9.457798957824707
"""Divisor of the sound network's input: the maximum of log10(10000 S + 1) in aiSFX's training set."""

_BATCH_COLUMNS = 128
"""Number of columns that are transformed together, which limits the memory."""

# Slaney's scale is linear up to 1 kHz and logarithmic above.
_HZ_PER_MEL = 200 / 3
_KNEE_HZ = 1000.0
_KNEE_MEL = 15.0
_LOG_STEP = math.log(6.4) / 27


@dataclass(frozen=True)
class MelConfig:
    """Settings of a mel spectrogram, with the names of librosa.

    Args:
        norm: ``slaney`` (filters have unit area in Hz), ``sum`` (the weights of a filter add up to 1) or None.
    """

    sample_rate: int = 44_100
    n_fft: int = 2048
    hop_length: int = 1024
    n_mels: int = 96
    f_min: float = 0.0
    f_max: float = 22_050.0
    scale: Literal["htk", "slaney"] = "htk"
    norm: Literal["slaney", "sum"] | None = "sum"


def _hz_to_mel(hz: float, scale: str) -> float:
    if scale == "htk":
        return 2595 * math.log10(1 + hz / 700)
    return hz / _HZ_PER_MEL if hz < _KNEE_HZ else _KNEE_MEL + math.log(hz / _KNEE_HZ) / _LOG_STEP


def _mel_to_hz(mels: np.ndarray, scale: str) -> np.ndarray:
    if scale == "htk":
        return 700 * (10 ** (mels / 2595) - 1)
    above = _KNEE_HZ * np.exp((mels - _KNEE_MEL) * _LOG_STEP)
    return np.where(mels < _KNEE_MEL, mels * _HZ_PER_MEL, above)


@lru_cache(maxsize=8)
def mel_filterbank(config: MelConfig) -> np.ndarray:
    """Make mel filters ``[n_mels, n_fft // 2 + 1]`` like librosa."""
    frequencies = np.linspace(0, config.sample_rate / 2, config.n_fft // 2 + 1)
    low, high = (_hz_to_mel(hz, config.scale) for hz in (config.f_min, config.f_max))
    corners = _mel_to_hz(np.linspace(low, high, config.n_mels + 2), config.scale)
    widths = np.diff(corners)
    ramps = corners[:, None] - frequencies
    rising = -ramps[:-2] / widths[:-1, None]
    falling = ramps[2:] / widths[1:, None]
    weights = np.minimum(rising, falling).clip(min=0)
    if config.norm == "slaney":
        weights *= (2 / (corners[2:] - corners[:-2]))[:, None]
    elif config.norm == "sum":
        weights /= weights.sum(1, keepdims=True).clip(min=1e-12)
    return weights.astype(np.float32)


def mel_spectrogram(waveform: np.ndarray, config: MelConfig) -> np.ndarray:
    """Compute mel power with a Hann window.

    Frames are centred, and the ends are padded with zeros.

    Shape:
        ``waveform``: ``[samples]``; returns ``float32 [n_mels, 1 + samples // hop_length]``.
    """
    window = np.hanning(config.n_fft + 1)[:-1].astype(np.float32)
    filters = mel_filterbank(config)
    columns = 1 + len(waveform) // config.hop_length
    parts = []
    for start in range(0, columns, _BATCH_COLUMNS):
        frames = _frames(waveform, start, min(_BATCH_COLUMNS, columns - start), config)
        spectrum = np.fft.rfft(frames * window)
        parts.append((filters @ (spectrum.real**2 + spectrum.imag**2).T).astype(np.float32))
    return np.concatenate(parts, 1)


def _frames(waveform: np.ndarray, start: int, count: int, config: MelConfig) -> np.ndarray:
    """Cut ``count`` FFT frames of ``n_fft`` samples, beginning at frame ``start``, without padding the whole waveform."""
    first = start * config.hop_length - config.n_fft // 2
    length = (count - 1) * config.hop_length + config.n_fft
    samples = waveform[max(0, first) : first + length].astype(np.float32)
    before = max(0, -first)
    padded = np.pad(samples, (before, length - before - len(samples)))
    return sliding_window_view(padded, config.n_fft)[:: config.hop_length]


def log_mel(power: np.ndarray) -> np.ndarray:
    """Convert mel power S to the sound network's input: log10(10000 S + 1) / 9.458."""
    return np.log10(1e4 * power + 1) / LOG_SCALE
