"""Train the network that tells sounds of nature apart by their *course*: how level and spectrum develop over several seconds.

``soundini.sound.hearing.course`` runs its weights without torch, and ``bench/train_voices_and_course.py`` writes them. Its output
classes, the *answers*, are the effects in ``NATURE``, and one more for any other sound.
"""

from collections import Counter
from collections.abc import Sequence

import numpy as np
import soxr
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from tqdm import trange

from soundini.models.state_files import seeded
from soundini.sound.hearing.course import LONGEST, NATURE, SHORTEST, describe_course
from soundini.sound.hearing.spectra import COLUMN_SAMPLES, RATE, band_magnitudes
from soundini.sound.hearing.table import read_table
from soundini.sound.hearing.talk import without_words
from soundini_lab import field
from soundini_lab.ear.corpus import Recording
from soundini_lab.ear.mixtures import recorded
from soundini_lab.ear.splices import STEADY, evenness, with_event
from soundini_lab.ear.training import label_loss
from soundini_lab.ear.voices import clean_voices

_OTHER = len(NATURE)
_CHANCES = {"explosion": 0.05, "underwater": 0.05, "rain": 0.12, "gust": 0.11, "thunderstorm": 0.1}
"""Probability of drawing an example of each effect. Unlisted effects have 0.09, and the rest goes to all other sounds."""
_FAULTS = {field.with_wind: 0.12, field.with_automatic_gain: 0.15, field.clipped: 0.1}
"""Augmentations that imitate a poor recorder, with the probability of each."""
_ALTERED_SHARE = 0.7
"""Fraction of the examples that are augmented with another speed and microphone."""
_VOICED_SHARE = 0.3
_MIXED_STORM_SHARE = 0.4
"""Probability that a single thunderclap is mixed into rain to make a storm."""
_HIDDEN_UNITS = 256
_STEPS = 2000
_BATCH = 256
_LEARNING_RATE = 0.003
_WEIGHT_DECAY = 3.0
_OFFSETS = {"gust": 1.0, "explosion": -0.8, "": 0.4}
"""Added to the logits, as tuned on the development split. The empty key is for any other sound."""


class CourseSampler:
    """A sampler of augmented excerpts of labelled recordings. Repositories with many recordings are down-weighted."""

    def __init__(self, recordings: Sequence[Recording]) -> None:
        self._voices = clean_voices(recordings)
        long = [x for x in recordings if x.labels and len(x.samples) >= SHORTEST * COLUMN_SAMPLES]
        self._kinds = [[x for x in long if _answers(x)[0] == n] for n in range(_OTHER + 1)]
        self._chances = []
        for kind in self._kinds:
            sizes = Counter(each.source for each in kind)
            chances = np.array([min(x.seconds, 8) / sizes[x.source] ** 0.4 for x in kind])
            self._chances.append(chances / chances.sum())

    def draw(self, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
        """Return the features of a random excerpt, and a mask of the correct answers."""
        chances = [_CHANCES.get(name, 0.09) for name in NATURE]
        main = self._choose(rng.choice(_OTHER + 1, p=[*chances, 1 - sum(chances)]), rng)
        right, waveform = _answers(main), main.waveform()
        length = int(min(rng.uniform(SHORTEST, 1.4 * LONGEST), LONGEST) * COLUMN_SAMPLES)
        is_clap = NATURE.index("thunderstorm") in right and evenness(main) < STEADY
        if is_clap and rng.random() < _MIXED_STORM_SHARE:
            rain = self._choose(NATURE.index("rain"), rng)
            seconds = length / RATE
            waveform = with_event(
                rain, main, seconds, rng.uniform(3, 14), rng.uniform(0, 0.6 * seconds)
            )
        is_sustained = evenness(main) > STEADY / 3  # a random crop could miss a short event
        first = rng.integers(max(1, len(waveform) - length)) * is_sustained
        columns = self._altered(waveform[first : first + length], rng)
        return describe_course(columns), np.isin(range(_OTHER + 1), right)

    def _choose(self, answer: int, rng: np.random.Generator) -> Recording:
        return self._kinds[answer][rng.choice(len(self._kinds[answer]), p=self._chances[answer])]

    def _altered(self, waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
        if is_altered := rng.random() < _ALTERED_SHARE:
            waveform = soxr.resample(waveform, RATE * 2 ** rng.normal(0, 0.12), RATE, "QQ")
            for fault, share in _FAULTS.items():
                if rng.random() < share:
                    waveform = fault(waveform, rng)
        if is_voiced := rng.random() < _VOICED_SHARE:
            voice = self._voices[rng.integers(len(self._voices))]
            waveform = field.mixed(waveform, voice.waveform(), rng.uniform(-5, 18))
        columns = band_magnitudes(field.normalised(waveform))
        columns = recorded(columns, rng).astype(np.float32) if is_altered else columns
        return without_words(columns, np.full(len(columns), is_voiced))


def _answers(recording: Recording) -> list[int]:
    effects = (read_table()[name].effect for name in recording.labels)
    return [NATURE.index(each) if each in NATURE else _OTHER for each in effects]


def train_course(
    recordings: Sequence[Recording], examples: int = 24_000, seed: int = 0
) -> dict[str, Tensor]:
    """Train with logit adjustment for frequent answers, and return the weights. The shipped voice network cleans the examples."""
    courses, numbers = CourseSampler(recordings), trange(examples, desc="course", disable=None)
    drawn = zip(*(courses.draw(np.random.default_rng([seed, n])) for n in numbers), strict=True)
    features, right = (torch.from_numpy(np.stack(each)) for each in drawn)
    mean, std = features.mean(0), features.std(0) + 1e-3
    x, prior = (features - mean) / std, (right.float().mean(0) + 1e-3).log()
    with seeded(seed):
        hidden, logits = (
            nn.Linear(x.shape[1], _HIDDEN_UNITS),
            nn.Linear(_HIDDEN_UNITS, right.shape[1]),
        )
        optimizer = torch.optim.AdamW(
            [*hidden.parameters(), *logits.parameters()], weight_decay=_WEIGHT_DECAY
        )
        for step in range(_STEPS):
            optimizer.param_groups[0]["lr"] = _LEARNING_RATE * (1 - step / _STEPS)
            rows = torch.randint(len(x), [_BATCH])
            scores = logits(F.dropout(hidden(F.dropout(x[rows], 0.2)).relu(), 0.4))
            optimizer.zero_grad()
            label_loss(scores + prior, right[rows]).backward()
            optimizer.step()
    kernel = hidden.weight.detach() / std
    offsets = torch.tensor([_OFFSETS.get(name, 0.0) for name in (*NATURE, "")])
    return {
        "hidden.weight": kernel,
        "hidden.bias": hidden.bias.detach() - kernel @ mean,
        "logits.weight": logits.weight.detach(),
        "logits.bias": logits.bias.detach() + offsets,
    }
