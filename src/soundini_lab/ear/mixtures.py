"""Draw the augmented one-second windows on which the sound classifier is trained.

Speed, room and microphone are varied, and some windows are mixed with a voice, a steady background (a *bed*) or a second sound.
"""

from collections import defaultdict
from collections.abc import Hashable, Sequence

import numpy as np
import soxr

from soundini.sound.hearing.spectra import (
    BANDS,
    RATE,
    WINDOW_COLUMNS,
    band_magnitudes,
    network_input,
)
from soundini.sound.hearing.table import read_table
from soundini_lab import field
from soundini_lab.ear.corpus import KIND_CLASS, LEVEL_SAMPLES, Recording
from soundini_lab.ear.labels import same_subject

_FAULTS = {
    field.with_wind: 0.07,
    field.with_automatic_gain: 0.08,
    field.clipped: 0.1,
    field.compressed: 0.04,
}
"""Augmentations that imitate a poor recorder, with the probability of each."""
_LABELLED_SHARE = 0.62
"""Share of the windows whose main sound has a label."""
_FAVOURED = {"Speech": 2.0, "Music": 1.5, **dict.fromkeys(KIND_CLASS.values(), 1.5)}
"""Factors on the sampling weights of the classes that matter most."""


class Mixtures:
    """A sampler of augmented windows, which oversamples rare classes and small repositories.

    Args:
        voiced: fraction of the windows that are mixed with speech.

    Attributes:
        chances: the probability of each recording to be the main sound of a window.
    """

    def __init__(self, recordings: Sequence[Recording], voiced: float = 0.1) -> None:
        self.recordings, self._voiced = recordings, voiced
        classes, subjects = list(read_table()), same_subject().argmax(1)
        names = [
            each.labels[0] if each.labels else classes[each.logits.argmax()] for each in recordings
        ]
        labelled = np.array([bool(each.labels) for each in recordings])
        seconds = np.array([each.seconds for each in recordings])
        groups = list(zip(labelled, subjects[[classes.index(name) for name in names]], strict=True))
        origins = list(zip(groups, (each.source for each in recordings), strict=True))
        weights = _balanced(_balanced(seconds.clip(max=8) ** 0.8, origins, 0.75), groups, 0.55)
        weights *= np.where(labelled, [_FAVOURED.get(name, 1) for name in names], 1)
        weights = _balanced(weights, labelled.tolist(), 0)
        weights *= np.where(labelled, _LABELLED_SHARE, 1 - _LABELLED_SHARE)
        self.chances = weights / weights.sum()
        # Cumulative weights for drawing any recording, a voice and a bed.
        self._any = np.cumsum(weights)
        self._voices = np.cumsum(weights * labelled * np.equal(names, "Speech") + 1e-12)
        self._beds = np.cumsum(weights * (seconds > 4) + 1e-12)

    def draw(self, count: int, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
        """Return inputs of the network, and a mask of the correct classes for each. The mask of an unlabelled window is empty."""
        drawn = [self.mix(self._choose(self._any, rng), rng) for _ in range(count)]
        windows, right = zip(*drawn, strict=True)
        return np.stack(windows), np.stack(right)

    def mix(self, main: Recording, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
        """Augment one second of a recording. Added speech does not change the label."""
        waveform, right, chance = _cut_second(main, rng), main.right, rng.random()
        is_speech = main.labels == ("Speech",)
        if chance < self._voiced:
            voice = _cut_second(self._choose(self._voices, rng), rng)
            waveform = field.mixed(waveform, voice, rng.uniform(-8, 5))
        elif chance < self._voiced + 0.2:
            bed = _cut_second(self._choose(self._beds, rng), rng)
            waveform = field.mixed(waveform, bed, rng.uniform(-28, -18 if is_speech else -6))
        elif chance < self._voiced + 0.32 and not is_speech:
            other = self._choose(self._any, rng)
            waveform = field.mixed(waveform, _cut_second(other, rng), rng.uniform(-8, 0))
            right = (right | other.right) & bool(main.labels and other.labels)
        for fault, share in _FAULTS.items():
            if rng.random() < share:
                waveform = fault(waveform, rng)
        magnitudes = recorded(band_magnitudes(waveform)[2 : 2 + WINDOW_COLUMNS], rng)
        return network_input(magnitudes).astype(np.float32), right

    def _choose(self, cumulated: np.ndarray, rng: np.random.Generator) -> Recording:
        return self.recordings[_draw_index(cumulated, rng)]


def _draw_index(cumulated: np.ndarray, rng: np.random.Generator) -> int:
    return int(np.searchsorted(cumulated, rng.random() * cumulated[-1]))


def _balanced(weights: np.ndarray, groups: Sequence[Hashable], exponent: float) -> np.ndarray:
    """Scale the weights of each group, so that their sum is raised to a power."""
    sums = defaultdict[Hashable, float](float)
    for group, weight in zip(groups, weights, strict=True):
        sums[group] += weight
    return weights * [sums[group] ** (exponent - 1) for group in groups]


def _cut_second(recording: Recording, rng: np.random.Generator) -> np.ndarray:
    """Cut a second around a loud moment, often at another speed. A short recording is repeated, or surrounded by silence."""
    speed = 2 ** rng.normal(0, 0.17) if rng.random() < 0.6 else 1.0
    length, total = round(RATE * speed), len(recording.samples)
    moment = _draw_index(np.cumsum(recording.levels**1.5), rng) * LEVEL_SAMPLES
    first = moment - round(length * rng.uniform(0.03, 0.8))
    if total >= length and rng.random() < 0.8:
        first = min(max(first, 0), total - length)
    part = recording.waveform(max(0, first), first + length)
    if total < length and rng.random() < 0.3:
        part = np.resize(np.pad(part, (0, int(rng.integers(RATE // 5)))), length)
    part = np.pad(part, (max(0, -first), length))[: length + 8]
    return (part if speed == 1 else soxr.resample(part, RATE * speed, RATE, "QQ"))[:RATE]


def recorded(magnitudes: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Imitate a room and a recorder: reverberation, noise, a frequency response and a bandwidth."""
    bands = np.arange(BANDS)

    def grain() -> np.ndarray:
        """Draw the fluctuation of noise, which is smaller in wider bands."""
        return np.exp(rng.standard_normal(magnitudes.shape) * np.linspace(0.5, 0.2, BANDS))

    if rng.random() < 0.15:
        lags = np.subtract.outer(np.arange(len(magnitudes)), np.arange(len(magnitudes)))
        decay = rng.uniform(2, 14)
        tail = np.exp(-np.abs(lags) / decay) * (lags > 0) * rng.uniform(0.05, 0.6) / decay
        magnitudes = np.hypot(magnitudes, np.sqrt(tail @ magnitudes**2) * grain())
    if rng.random() < 0.25:
        noise = rng.uniform(-70, -40) + rng.uniform(-20, 20) * (0.5 - bands / BANDS)
        magnitudes = np.hypot(magnitudes, magnitudes.max() * 10 ** (noise / 20) * grain())
    decibels = np.interp(bands, np.linspace(0, BANDS, 8), rng.normal(0, rng.uniform(0, 5), 8))
    if rng.random() < 0.35:
        last = rng.choice([52, 59, 68, 68, 68, 72, 72, 74])  # sample rates of 8 to 22 kHz
        decibels -= 30 * (bands - last + rng.random()).clip(0, 3)
    if rng.random() < 0.25:
        decibels -= 12 * np.log2(rng.uniform(2, 9) / (bands + 1)).clip(0)
    return magnitudes * 10 ** (decibels / 20)
