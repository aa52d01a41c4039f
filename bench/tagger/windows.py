"""Draw the tagger's training examples: augmented windows and mixtures, with their targets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import SAMPLED, EffectShares, SoundClass
from tagger.data import KIND_CLASS, Clip
from tagger.sources import PATCH_COLUMNS

PATCHES = 3
"""Patches of the teacher in a window: 2.9 s."""
COLUMNS = PATCHES * PATCH_COLUMNS

_LABEL_SCORE = 0.9
"""Least target of a class that a label names."""
_CONTRADICTED = 0.3
"""Factor on the teacher's score of a class whose effect a label contradicts."""
_LABEL_SHARE = 0.9
"""Share of the label in the target of the effects. The teacher has the rest."""
_UNLABELLED_WEIGHT = 0.25
"""Weight of the effects of a recording without a label. Under speech, the teacher often misses them."""
_SILENT_SHARE = 0.01


class TaggerExample(NamedTuple):
    """A training example. A batch has the same fields, with one more dimension in front."""

    power: np.ndarray
    """Mel power, ``[COLUMNS, bands]``."""
    scores: np.ndarray
    """Target of each class."""
    shares: np.ndarray
    """Target of each effect, which add up to the weight of the example."""
    embeddings: np.ndarray
    """The teacher's embeddings, ``[PATCHES, D]``."""
    taught: np.ndarray
    """1 for patches whose embedding is valid, ``[PATCHES]``."""


class Targets:
    """Combines the teacher's scores with labels."""

    def __init__(self, table: Mapping[str, SoundClass]) -> None:
        self.table = table
        self.classes = list(table)
        self.effects = EffectShares([each.effect for each in table.values()])
        self._of_class = np.array([each.effect for each in table.values()])
        self._kinds = np.isin(self._of_class, [table[name].effect for name in KIND_CLASS.values()])
        self.silence = self.classes.index("Silence")

    def teacher_scores(self, clip: Clip, patches: np.ndarray) -> np.ndarray:
        """Summarise the teacher's scores of some audible patches."""
        each = clip.scores[patches] / np.float32(256)
        scores = (each.max(0) + each.mean(0)) / 2
        scores[self.silence] = 0  # the teacher hears it in the padding of short recordings
        return np.where(self._kinds & clip.is_other, 0, scores)

    def teacher_shares(self, scores: np.ndarray) -> np.ndarray:
        """Turn scores into shares of the effects. A sound that is nothing in particular is sampled."""
        best = (self.effects.members * scores).max(1)
        names = self.effects.names
        best[names.index(NO_EFFECT)] = scores[self._of_class == NO_EFFECT].max() / 2
        best[names.index(SAMPLED)] = max(best[names.index(SAMPLED)], 0.1)
        return best**2 / (best**2).sum()

    def __call__(self, clip: Clip, patches: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the targets of the classes and of the effects."""
        scores = self.teacher_scores(clip, patches)
        shares = self.teacher_shares(scores)
        if not clip.labels:
            return scores, shares * _UNLABELLED_WEIGHT
        effects = [self.table[name].effect for name in clip.labels]
        scores = np.where(np.isin(self._of_class, [*effects, NO_EFFECT]), 1, _CONTRADICTED) * scores
        named = [self.classes.index(name) for name in clip.labels]
        scores[named] = scores[named].clip(min=_LABEL_SCORE)
        labelled = np.isin(self.effects.names, effects)
        return scores, _LABEL_SHARE * labelled / labelled.sum() + (1 - _LABEL_SHARE) * shares


class Windows:
    """Draws windows, so that rare classes and small origins are seen more often than their number suggests.

    Args:
        shares: share of the windows from recordings with the label of a ``drawn`` effect, of a ``sampled`` class, of ``speech``,
            and with no label (``unlabelled``).
        mixtures: share of the windows that get ``speech``, ``music`` or any quiet ``background`` added.
    """

    def __init__(
        self,
        clips: Sequence[Clip],
        targets: Targets,
        shares: Mapping[str, float],
        mixtures: Mapping[str, float],
    ) -> None:
        self._clips, self._targets, self._mixtures = clips, targets, mixtures
        keys = [self._group(clip) for clip in clips]
        weights = np.array([min(clip.seconds, 9.0) ** 0.5 for clip in clips])
        origins = [(key, clip.source) for key, clip in zip(keys, clips, strict=True)]
        weights = _levelled(_levelled(weights, origins, 0.6), keys, 0.4)
        weights = _levelled(weights, [pool for pool, _ in keys], 0.0)
        self._any = np.cumsum(weights * [shares[pool] for pool, _ in keys])
        self._added = {
            "speech": np.cumsum(weights * [pool == "speech" for pool, _ in keys]),
            "music": np.cumsum(weights * [clip.labels == ("Music",) for clip in clips]),
            "background": np.cumsum(weights * [clip.seconds > 5 for clip in clips]),
        }

    def _group(self, clip: Clip) -> tuple[str, str]:
        """Return the pool of a recording, and its effect or class."""
        if not clip.labels:
            scores = self._targets.teacher_scores(clip, np.flatnonzero(clip.audible))
            name = self._targets.classes[scores.argmax()] if scores.max() > 0.2 else ""
            is_speech = name == "Speech" and clip.seconds > 2 and np.sort(scores)[-2] < 0.05
            return "speech" if is_speech else "unlabelled", name
        effect = self._targets.table[clip.labels[0]].effect
        pool = {NO_EFFECT: "speech", SAMPLED: "sampled"}.get(effect, "drawn")
        return pool, effect if pool == "drawn" else clip.labels[0]

    def draw(self, count: int, rng: np.random.Generator) -> TaggerExample:
        """Draw a batch."""
        windows = [self._example(rng) for _ in range(count)]
        return TaggerExample(
            *(np.stack(field).astype(np.float32) for field in zip(*windows, strict=True))
        )

    def _example(self, rng: np.random.Generator) -> TaggerExample:
        window = self._window(self._any, rng)
        if rng.random() < _SILENT_SHARE:
            window = self._silenced(window)
        else:
            chance = rng.random()
            for name, share in self._mixtures.items():
                if 0 <= chance < share and self._added[name][-1] > 0:
                    window = self._mixed(window, self._window(self._added[name], rng), name, rng)
                chance -= share
        return window._replace(power=_recorded(window.power, rng))

    def _silenced(self, window: TaggerExample) -> TaggerExample:
        scores = np.arange(len(window.scores)) == self._targets.silence
        shares = np.array(self._targets.effects.names) == NO_EFFECT
        return TaggerExample(window.power * 0, scores, shares, window.embeddings, window.taught * 0)

    def _mixed(
        self, one: TaggerExample, two: TaggerExample, name: str, rng: np.random.Generator
    ) -> TaggerExample:
        """Add a second window. The targets are mixed too, because under speech or music the teacher hears little else."""
        low, high = {"speech": (-10, 6), "music": (-15, 0), "background": (-30, -14)}[name]
        ratio = 10 ** (rng.uniform(low, high) / 10)
        added = two.power * (ratio * one.power.mean() / (two.power.mean() + 1e-12))
        power = (one.power + added) / (1 + ratio)
        scores = np.maximum(one.scores, two.scores * min(1, 2 * ratio**0.5))
        share = {"music": ratio / (1 + ratio)}.get(name, 0.0)
        shares = (1 - share) * one.shares + share * two.shares
        return TaggerExample(
            power, scores, shares, one.embeddings, one.taught * (name == "background")
        )

    def _window(self, cumulated: np.ndarray, rng: np.random.Generator) -> TaggerExample:
        """Cut a window around a loud patch. A short recording is surrounded by silence, or repeated."""
        clip = self._clips[_choose(cumulated, rng)]
        total = len(clip.scores)
        centre = _choose(np.cumsum(np.sqrt(clip.levels) * clip.audible), rng)
        first = centre - int(rng.integers(PATCHES))
        if total > PATCHES:
            first = min(max(first, 0), total - PATCHES)
        patches = first + np.arange(PATCHES)
        start = first * PATCH_COLUMNS + COLUMNS / 2 + rng.uniform(-12, 12)
        columns = (start + (np.arange(COLUMNS) - COLUMNS / 2) * rng.uniform(0.85, 1.18)).astype(int)
        if total < PATCHES and rng.random() < 0.3:
            patches, columns = patches % total, columns % len(clip.decibels)
        inside = (columns >= 0) & (columns < len(clip.decibels))
        low, high = columns[inside].min(), columns[inside].max() + 1
        power = clip.power(low, high)[columns.clip(low, high - 1) - low] * inside[:, None]
        within = patches.clip(0, total - 1)
        taught = (patches == within) & clip.audible[within]
        scores, shares = self._targets(clip, within[taught])
        return TaggerExample(_coloured(power, rng), scores, shares, clip.embeddings[within], taught)


def _choose(cumulated: np.ndarray, rng: np.random.Generator) -> int:
    return int(np.searchsorted(cumulated, rng.random() * cumulated[-1], "right"))


def _levelled(weights: np.ndarray, groups: Sequence[object], exponent: float) -> np.ndarray:
    """Scale the weights of each group, so that their sum is raised to a power."""
    sums: dict[object, float] = Counter()  # pyright: ignore[reportAssignmentType]
    for group, weight in zip(groups, weights, strict=True):
        sums[group] += weight
    return weights * [sums[group] ** (exponent - 1) for group in groups]


def _coloured(power: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Change the pitch and the spectrum, and sometimes add reverberation."""
    bands = np.arange(power.shape[1])
    moved = ((bands + 2) * rng.uniform(0.94, 1.06) - 2).clip(0, bands[-1] - 1e-3)
    below, part = moved.astype(int), (moved % 1).astype(np.float32)
    power = power[:, below] * (1 - part) + power[:, below + 1] * part
    gain_db = np.interp(bands, np.linspace(0, bands[-1], 6), rng.normal(0, 3, 6))
    if rng.random() < 0.2:
        lags = np.subtract.outer(np.arange(COLUMNS), np.arange(COLUMNS))
        decay = rng.uniform(2, 10)
        tail = (
            np.exp(-lags.clip(0, 20 * decay) / decay) * (lags > 0) * rng.uniform(0.05, 0.5) / decay
        )
        echo = tail.astype(np.float32) @ power
        power = power + echo * rng.standard_gamma(3, power.shape, np.float32) / 3
    return power * (10 ** (gain_db / 10)).astype(np.float32)


def _recorded(power: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Imitate a recording: its level, noise, bandwidth and a notch."""
    bands = np.arange(power.shape[1])
    gain_db = np.full(len(bands), rng.uniform(-24, 0) if rng.random() < 0.4 else rng.uniform(-4, 2))
    if rng.random() < 0.5:
        noise_db = rng.uniform(-55, -25) + rng.uniform(0, 25) * (0.5 - bands / len(bands))
        power = power + 10 ** (noise_db / 10) * rng.standard_gamma(3, power.shape, np.float32) / 3
    if rng.random() < 0.25:
        gain_db -= 20 * (bands - rng.uniform(60, 92)).clip(0, 5)
    if rng.random() < 0.15:
        gain_db -= 6 * (rng.uniform(1, 7) - bands).clip(0)
    if rng.random() < 0.3:
        gain_db -= 15 * (np.abs(bands - rng.uniform(0, len(bands))) < rng.uniform(1, 5))
    return power * 10 ** (gain_db / 10)
