"""Estimate how much a voice raises each cell of a spectrogram, with a small dilated convolutional network.

:mod:`soundini.sound.hearing.talk` uses that to classify the sound beneath speech. A *column* is one time step of 10 ms, and a
neper is the natural logarithm of a ratio of amplitudes.
"""

from functools import cache
from pathlib import Path

import cv2
import numpy as np

from soundini.base.dnn import reading_weights, sigmoid
from soundini.sound.hearing.spectra import BANDS

VOICES_FILE = Path(__file__).with_name("voices.safetensors")
DILATIONS = (1, 2, 4, 8, 16, 32)
"""Columns between the taps of each residual layer."""
DEEPEST = 4.6
"""Maximum attenuation of a cell, in nepers: 40 dB."""
_WORD_KERNEL = np.ones((121, 1), np.uint8)
"""A window of 1.2 s, long enough for a voice to pause in every band."""
_RANGE_NEPERS = 8.0
"""Dynamic range of the input, measured down from the loudest cell within the word kernel."""


def voice_input(magnitudes: np.ndarray) -> np.ndarray:
    """Compute the network's input.

    Each cell gets its level above its band's floor between words, its level below the loudest cell nearby, and the strength of
    harmonic stripes around it.

    Returns:
        Nepers, ``[columns, 3 * BANDS]``.
    """
    levels = np.log(magnitudes + 1e-9, dtype=np.float32)
    loudest = cv2.dilate(levels.max(1, keepdims=True), _WORD_KERNEL)
    levels = np.maximum(levels, loudest - _RANGE_NEPERS)
    held = cv2.blur(levels, (1, 5))
    floor = cv2.morphologyEx(held, cv2.MORPH_OPEN, _WORD_KERNEL, borderType=cv2.BORDER_REFLECT)
    stripes = cv2.blur(np.abs(held - cv2.blur(held, (5, 1))), (7, 1))
    return np.hstack([levels - floor, levels - loudest + _RANGE_NEPERS / 2, 5 * stripes - 1])


def voice_excess(magnitudes: np.ndarray) -> np.ndarray:
    """Estimate the nepers by which a voice raises each cell of ``[columns, BANDS]``."""
    weights, inputs = _weights(), voice_input(magnitudes)

    def layer(name: str, x: np.ndarray) -> np.ndarray:
        return x @ weights[f"{name}.weight"] + weights[f"{name}.bias"]

    x = layer("first", inputs)
    for number, gap in enumerate(DILATIONS):
        padded = np.pad(x.clip(0), ((gap, gap), (0, 0)))
        taps = np.hstack([padded[tap * gap :][: len(x)] for tap in range(3)])
        x += layer(f"layers.{number}", taps)
    gate, rise = np.hsplit(layer("last", x.clip(0)), 2)
    return sigmoid(gate) * (inputs[:, :BANDS] + rise).clip(0)


@cache
def _weights() -> dict[str, np.ndarray]:
    with reading_weights(VOICES_FILE, "the ear") as weights:
        return {n: x.T.reshape(-1, len(x)) if x.ndim > 1 else x for n, x in weights.items()}
