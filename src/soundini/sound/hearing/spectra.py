"""Compute the spectrogram that the sound classifier reads.

It has the 64 mel bands of YAMNet, from which the classifier was distilled, and 16 more for the bass and the treble that those
leave out. A *column* is one time step of 10 ms.
"""

from functools import cache

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

RATE = 44_100
"""Sample rate of the waveforms."""
COLUMN_RATE = 100
"""Spectrogram columns per second."""
COLUMN_SAMPLES = RATE // COLUMN_RATE
WINDOW_COLUMNS = 96
"""Length of the network's input window, in columns."""
BANDS = 80
MIDDLE = slice(4, 68)
"""YAMNet's bands, from 125 Hz to 7.5 kHz."""

_FRAME, _FFT_SIZE = 1102, 1408
"""Frame and FFT lengths in samples. They give YAMNet's 25 ms frames, and nearly its bin width of 31.25 Hz."""
_BINS = 480
_TAPER = np.pad(np.hanning(_FRAME), (0, _FFT_SIZE - _FRAME)).astype(np.float32)
_LOUDEST_COLUMN = 40.0
"""Norm to which the loudest column of a window is scaled. It corresponds to a peak of about -9 dBFS."""


def band_magnitudes(waveform: np.ndarray) -> np.ndarray:
    """Compute the spectrogram ``[columns, BANDS]`` of a mono waveform. It has at least one column."""
    columns = max(1, len(waveform) // COLUMN_SAMPLES)
    samples = np.pad(waveform.astype(np.float32), ((_FRAME - COLUMN_SAMPLES) // 2, _FFT_SIZE))
    frames = sliding_window_view(samples, _FFT_SIZE)[::COLUMN_SAMPLES][:columns]
    frames = frames - frames[:, :_FRAME].mean(1, keepdims=True)
    frames *= _TAPER
    # OpenCV is five times as fast as NumPy. It packs the bins after 0 Hz as pairs of real numbers.
    spectra = cv2.dft(frames, flags=cv2.DFT_ROWS)[:, 1 : 1 + 2 * _BINS].view(np.complex64)
    return np.abs(spectra) @ _filters()


def network_input(windows: np.ndarray) -> np.ndarray:
    """Scale each window ``[..., WINDOW_COLUMNS, BANDS]`` to the same loudness, and take the logarithm."""
    loudest = np.linalg.norm(windows, axis=-1, keepdims=True).max(-2, keepdims=True)
    return np.log(windows * (_LOUDEST_COLUMN / (loudest + 1e-6)) + 0.001)


def band_power(magnitudes: np.ndarray) -> np.ndarray:
    """Estimate the power in each band, correcting for the larger number of FFT bins that higher bands sum."""
    return np.square(magnitudes) / _filters().sum(0)


@cache
def _filters() -> np.ndarray:
    mels = np.log1p(np.arange(1, _BINS + 1) * RATE / _FFT_SIZE / 700)

    def triangles(low: float, high: float, count: int) -> np.ndarray:
        corners = np.linspace(np.log1p(low / 700), np.log1p(high / 700), count + 2)
        return (1 - np.abs(mels[:, None] - corners[1:-1]) / (corners[1] - corners[0])).clip(0)

    bass = np.eye(len(mels), MIDDLE.start)
    treble = triangles(7200, 15_000, BANDS - MIDDLE.stop) / 2
    return np.hstack([bass, triangles(125, 7500, 64), treble]).astype(np.float32)
