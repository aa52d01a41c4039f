"""The inputs of the published sound encoders: spectrograms as tensors, and a window of the spectrogram for each video frame."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import torch
from torch import Tensor

from soundini.sound.hearing.mel import MelConfig, log_mel, mel_spectrogram


def mel_power(waveform: Tensor, config: MelConfig) -> Tensor:
    """Apply :func:`soundini.sound.hearing.mel.mel_spectrogram` to a tensor on any device, without gradients."""
    return torch.from_numpy(mel_spectrogram(waveform.numpy(force=True), config)).to(waveform.device)


def log_power(power: Tensor) -> Tensor:
    """Apply :func:`soundini.sound.hearing.mel.log_mel` to a tensor on any device, without gradients."""
    return torch.from_numpy(log_mel(power.numpy(force=True))).to(power.device)


def sliding_windows(spectrogram: Tensor, centres: Tensor, length: int) -> Tensor:
    """Cut windows of ``length`` columns from a spectrogram.

    The spectrogram is mirrored at its ends. Zero padding would add silence, and moving windows inside would make all windows of
    a short clip the same.

    Shape:
        ``spectrogram``: ``[M, L]``; ``centres``: ``[T]``, in columns; returns ``[T, M, length]``.
    """
    total = spectrogram.shape[1]
    offsets = torch.arange(length, device=spectrogram.device) - length // 2
    index = centres.round().long().to(spectrogram.device)[:, None] + offsets[None]
    period = max(2 * total - 2, 1)
    index = index.remainder(period)
    index = torch.where(index >= total, period - index, index)
    return spectrogram[:, index].permute(1, 0, 2)


@dataclass(frozen=True)
class FrontEnd:
    """The spectrogram that a sound encoder needs.

    Args:
        window_columns: number of columns of a window in training.
        spectrogram: function that computes the spectrogram of a whole mono clip, ``[samples]`` -> ``[bands, columns]``.
        first_column: time in seconds of the middle of the first column.
    """

    sample_rate: int
    columns_per_second: float
    window_columns: int
    spectrogram: Callable[[Tensor], Tensor]
    first_column: float = 0.0


PAPER_MEL = MelConfig(
    sample_rate=44_100, n_fft=2048, hop_length=512, n_mels=128, scale="slaney", norm="slaney"
)
"""Settings of librosa's ``melspectrogram`` in the training of the paper's encoders."""

WINDOW_COLUMNS = 864
"""Length of a window, 10.03 s."""

REFERENCE_DB = 25.0
"""Level that maps to 1.

The loudest bin of a typical sound effect is at 23 dB (median of 60 recordings, quartiles 16 and 27 dB). A full-scale sine of
1 kHz reaches 39 dB.
"""

_RANGE_DB = 80.0
_MIN_POWER = 1e-10


def decibel_image(power: Tensor, reference_db: float | None = REFERENCE_DB) -> Tensor:
    """Convert the mel power of a clip to decibels in [0, 1].

    The range is 80 dB. In training, the loudest bin of every clip maps to 1, and the authors' code does the same when editing.
    But this would undo ``sound.gain``, which with the paper's preset only acts through this spectrogram. So the default is a
    fixed reference. It can differ from a clip's loudest bin by 10 dB; :func:`scale_to_reference` removes that gap.

    Args:
        reference_db: level that maps to 1. Louder bins are clipped. None for the clip's loudest bin, as in training.
    """
    decibels = 10.0 * torch.log10(power.clamp_min(_MIN_POWER))
    reference = decibels.max() if reference_db is None else reference_db
    return ((decibels - reference) / _RANGE_DB + 1.0).clamp(0.0, 1.0)


def scale_to_reference(waveform: np.ndarray) -> np.ndarray:
    """Scale a clip so that its loudest bin maps to 1 in :data:`PAPER_FRONT_END`, as in training."""
    loudest = max(float(mel_spectrogram(waveform, PAPER_MEL).max()), _MIN_POWER)
    return waveform * (10 ** (REFERENCE_DB / 10) / loudest) ** 0.5


PAPER_FRONT_END = FrontEnd(
    PAPER_MEL.sample_rate,
    PAPER_MEL.sample_rate / PAPER_MEL.hop_length,
    WINDOW_COLUMNS,
    lambda waveform: decibel_image(mel_power(waveform, PAPER_MEL)),
)
"""Front end of the sound encoders of the paper and of its predecessor."""
