"""The sound tagger: which classes of AudioSet are heard at each moment, and which effects they call for.

It is trained as ``TaggerNetwork`` of :mod:`soundini.lab.tagger`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from safetensors import safe_open

from soundini.dnn import reading_weights
from soundini.hearing.mel import MelConfig, log_mel, mel_spectrogram
from soundini.hearing.networks import FeatureNetwork
from soundini.hearing.pooling import STRIDE
from soundini.hearing.table import SAMPLED, Effects, SoundClass, read_table

MOMENT_SECONDS = 0.5
WINDOW_STEPS = 16
"""Features of the network from which one moment is classified: 3 s."""
CONTEXT_SECONDS = 6.0
"""Default length over which the moments are averaged for the shares of effects."""

_CHUNK_COLUMNS = 2048
_CONTEXT_COLUMNS = 56
"""Receptive field of a feature on either side, rounded up to whole steps."""


@dataclass(frozen=True, eq=False)
class Tags:
    """What is heard twice a second, from the time 0 on.

    Args:
        power: mean mel power of the window of each moment.

    Shape:
        ``logits``: ``[moments, classes]``; ``power``: ``[moments]``.
    """

    logits: np.ndarray
    power: np.ndarray

    @property
    def times(self) -> np.ndarray:
        """Seconds of each moment."""
        return np.arange(len(self.logits)) * MOMENT_SECONDS

    @property
    def scores(self) -> np.ndarray:
        """Score of each class in [0, 1]. Several classes can be heard at once."""
        return (1 + np.tanh(self.logits / 2)) / 2


class Tagger:
    """A :class:`soundini.hearing.listener.Listener` whose classes are the effects of a table.

    It was trained on recordings with a peak of 1, and down to 24 dB below that.

    Args:
        table: what each class looks like; by default the shipped table. A class that it lacks is sampled.

    Attributes:
        sound_classes: the classes of :meth:`tag`, by their names in AudioSet.
        classes: the effects, including ``none`` and ``sampled``.
    """

    mel = MelConfig()
    sample_rate = mel.sample_rate
    window_seconds = CONTEXT_SECONDS

    def __init__(self, path: Path, table: Mapping[str, SoundClass] | None = None) -> None:
        self._network = FeatureNetwork(path)
        with reading_weights(path, "the sound tagger") as weights, safe_open(path, "np") as file:
            self._layers = {
                name: (weights[f"{name}.weight"].T, weights[f"{name}.bias"])
                for name in ("wide", "hidden", "out")
            }
            self.sound_classes: tuple[str, ...] = tuple(json.loads(file.metadata()["classes"]))
            if len(self.sound_classes) != len(weights["out.bias"]):
                raise ValueError("it does not name each of its classes")
        table = read_table() if table is None else table
        self._effects = Effects(
            [table[n].effect if n in table else SAMPLED for n in self.sound_classes]
        )
        self.classes = self._effects.names

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        """Compute the share of each effect at the given times, ``[T, classes]``."""
        tags = self.tag(mel_spectrogram(waveform, self.mel))
        curves = [np.interp(times, tags.times, c) for c in self.shares(tags, window_seconds).T]
        return np.stack(curves, 1).astype(np.float32)

    def tag(self, power: np.ndarray) -> Tags:
        """Classify the moments of a clip by its mel power ``[n_mels, columns]``.

        Windows are moved inside the clip at its ends, and a shorter clip is surrounded by silence.
        """
        seconds_per_column = self.mel.hop_length / self.sample_rate
        times = np.arange(0, max(1, power.shape[1]) * seconds_per_column, MOMENT_SECONDS)
        missing = max(0, WINDOW_STEPS * STRIDE - power.shape[1])
        power = np.pad(power, ((0, 0), (missing // 2, missing - missing // 2)))
        features = self._features(power)
        firsts = np.round(times / seconds_per_column / STRIDE - WINDOW_STEPS / 2).astype(int)
        logits, levels = [], []
        for first in firsts.clip(0, len(features) - WINDOW_STEPS):
            steps = features[first : first + WINDOW_STEPS]
            pooled = np.concatenate([steps.mean(0), steps.max(0)])
            logits.append(self._dense("out", self._dense("hidden", pooled).clip(min=0)))
            levels.append(power[:, first * STRIDE : (first + WINDOW_STEPS) * STRIDE].mean())
        return Tags(np.stack(logits), np.array(levels))

    def shares(self, tags: Tags, window_seconds: float | None = None) -> np.ndarray:
        """Compute the share of each effect at each moment, ``[moments, classes]``.

        Louder moments count more in the context, so the pause between two knocks is still heard as knocking.
        """
        reach = round((window_seconds or self.window_seconds) / MOMENT_SECONDS / 2)
        kernel = np.hanning(2 * reach + 3)[1:-1]
        weighted = self._effects.shares(tags.logits) * (np.sqrt(tags.power)[:, None] + 1e-6)
        sums = np.stack([np.convolve(curve, kernel) for curve in weighted.T], 1)
        sums = sums[reach : reach + len(weighted)]
        return sums / sums.sum(1, keepdims=True)

    def _features(self, power: np.ndarray) -> np.ndarray:
        """Compute the features of each step, ``[steps, width]``, in parts that limit the memory."""
        parts = []
        for start in range(0, power.shape[1], _CHUNK_COLUMNS):
            first = max(0, start - _CONTEXT_COLUMNS)
            columns = log_mel(power[:, first : start + _CHUNK_COLUMNS + _CONTEXT_COLUMNS]).T
            steps = self._network(columns).T[(start - first) // STRIDE :]
            parts.append(self._dense("wide", steps[: _CHUNK_COLUMNS // STRIDE]).clip(min=0))
        return np.concatenate(parts)

    def _dense(self, name: str, x: np.ndarray) -> np.ndarray:
        weight, bias = self._layers[name]
        return x @ weight + bias
