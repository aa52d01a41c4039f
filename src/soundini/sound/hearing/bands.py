"""Measure a sound's power in 24 mel bands every 23 ms, and apply a gain to each of those time steps.

Speech and microphone noise are found and turned down on this grid.
"""

import cv2
import numpy as np

from soundini.sound.hearing.mel import MelConfig, mel_spectrogram

BANDS = MelConfig(n_mels=24, f_min=-100.0, norm=None)
"""Mel bands whose powers sum to the total power. The first begins below 0 Hz, so that it includes the deepest rumble."""
STEP = BANDS.hop_length / BANDS.sample_rate
"""Seconds per time step."""
PAUSE_STEPS = 3
"""Length of the moving average over the powers. It matches the shortest pause between words, 70 ms."""


def band_powers(waveform: np.ndarray) -> np.ndarray:
    """Compute the strictly positive powers ``[bands, steps]`` of a mono waveform at 44.1 kHz."""
    return cv2.blur(mel_spectrogram(waveform, BANDS), (PAUSE_STEPS, 1)).clip(1e-9)


def apply_gains(samples: np.ndarray, sample_rate: int, gains: np.ndarray) -> np.ndarray:
    """Multiply samples ``[C, N]`` by one gain for each step."""
    middles = (np.arange(len(gains) - 1) + 0.5) * STEP * sample_rate
    lengths = np.diff(middles.astype(int), prepend=0, append=samples.shape[1])
    return samples * np.repeat(gains, lengths)
