"""The old tagger, which classifies three seconds twice a second. The embedded joint space shares its first layers."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from pathlib import Path

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from safetensors import safe_open

from soundini.base.dnn import reading_weights
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.mel import MelConfig, log_mel, mel_spectrogram
from soundini.hearing.segments import hann_sums, segment_steps, sharpen
from soundini.hearing.tagger import Tagger, Tags
from soundini.legacy.hearing.changes import find_changes
from soundini.legacy.hearing.networks import STRIDE, FeatureNetwork
from soundini.legacy.hearing.shares import EffectShares
from soundini.models.config import embedded_folder

TAGGER_FILE = embedded_folder() / "joint" / "sound_network.safetensors"
TAG_LAYERS = ("wide", "hidden", "out")
"""The layers in that file that follow the features, which the embedded joint space uses too."""
MOMENT_SECONDS = 0.5
COLUMN_SECONDS = MelConfig.hop_length / MelConfig.sample_rate
WINDOW_STEPS = 16
"""Features of the network from which one moment is classified: 3 s."""

_CHANGE_PENALTY = 6.0
"""Log likelihood in nats that a change of kind must gain. Six windows overlap, so they repeat their evidence."""
_LEAST_CONTRAST = 1.0
"""Contrast of two passages below which the guess has changed, and not the sound."""
_SURE = 0.8
"""Share of its kind that each part of a short sound needs, to count as a passage."""
_DOUBT = 0.01
"""Share that every kind is given, so that a single certain moment makes no change."""
_BLUR = 3
"""Moments on either side that a window reaches."""
_CLAP_SHARES = (0.25, 0.5)
"""Shares of a moment at which thunder begins to count as a clap, and counts fully."""
_STORM_MOMENTS = 20
"""Moments on either side of a clap in which rain is a thunderstorm: 10 s."""
_STORM_SHARE = 0.85
"""Most of the rain that becomes a thunderstorm. With the rest, a file that is called rain stays rain."""
_CHUNK_COLUMNS = 1024
_CONTEXT_COLUMNS = 56
"""Receptive field of a feature on either side, rounded up to whole steps."""


@dataclass(frozen=True, eq=False)
class OldTags(Tags):
    """What is heard twice a second, from the time 0 on.

    Args:
        levels: log-mel spectrum of the half second around each moment.
        thunder: share of thunder that each moment had before its logits were corrected. Such a clap still makes rain a storm.

    Shape:
        ``levels``: ``[bands, moments]``.
    """

    levels: np.ndarray
    thunder: np.ndarray | float = 0.0


class OldTagger(Tagger[OldTags]):
    """It was trained on recordings with a peak of 1, and down to 24 dB below that.

    Attributes:
        splits_short_sounds: whether it hears the parts of a short sound apart, as only release 0.25.1 did.
    """

    mel = MelConfig()
    speech_logit = -0.5
    splits_short_sounds = False

    def __init__(self, path: Path = TAGGER_FILE) -> None:
        self._network = FeatureNetwork(path)
        with reading_weights(path, "the sound network") as weights, safe_open(path, "np") as file:
            self._layers = {
                name: (weights[f"{name}.weight"].T, weights[f"{name}.bias"]) for name in TAG_LAYERS
            }
            super().__init__(tuple(json.loads(file.metadata()["classes"])))

    def shares_at(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None
    ) -> np.ndarray:
        tags = self.cached_tags(waveform)
        shares = self.shares(tags, window_seconds)
        may_hide_change = len(shares) <= 4 * _BLUR and (shares == shares[0]).all()
        may_split = self.splits_short_sounds and window_seconds is None
        if may_split and may_hide_change and (parts := self._tell_apart(waveform)):
            borders, means = parts
            return means[np.searchsorted(borders, times, "right")]
        return np.stack([np.interp(times, tags.times, c) for c in shares.T], 1)

    def _tell_apart(self, waveform: np.ndarray) -> tuple[np.ndarray, np.ndarray] | None:
        """Hear the parts between sudden changes alone, because every window of a short sound covers several of them.

        Returns:
            The seconds of the changes and the shares of each part, if all parts are clearly of different kinds.
        """
        borders = find_changes(waveform)[1:-1]
        if not borders:
            return None
        parts = (part / np.abs(part).max(initial=1e-6) for part in np.split(waveform, borders))
        means = np.array([self.shares(self.cached_tags(part)).mean(0) for part in parts])
        kinds, of_kinds = self._by_kind(means)
        heard = set(kinds[of_kinds.argmax(1)])
        is_one_storm = {"rain", "thunderstorm"} <= heard
        if of_kinds.max(1).min() < _SURE or len(heard) < len(means) or is_one_storm:
            return None
        return np.divide(borders, self.sample_rate), means

    def _by_kind(self, shares: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Add up the shares of the classes of each kind, such as crackling and fire. Return the kinds and their sums."""
        kinds, columns = np.unique([row.kind for row in self.table.values()], return_inverse=True)
        return kinds, shares @ np.eye(len(kinds))[columns]

    def tag_waveform(self, waveform: np.ndarray) -> OldTags:
        return self.tag(mel_spectrogram(waveform, self.mel))

    def tag(self, power: np.ndarray) -> OldTags:
        """Classify the moments of a clip by its mel power ``[n_mels, columns]``."""
        starts = ((self._times(power) - MOMENT_SECONDS / 2) / COLUMN_SECONDS).clip(0).astype(int)
        parts = np.split(power, starts[1:], 1)
        spectra = log_mel(np.stack([part.sum(1) / max(1, part.shape[1]) for part in parts], 1))
        logits, levels = zip(*(window[1:] for window in self.windows(power)), strict=True)
        return OldTags(self._times(power), np.stack(logits), np.array(levels), spectra)

    def windows(self, power: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray, float]]:
        """Yield the pooled features, the logits and the mean power of the window around each moment.

        Windows are moved inside the clip at its ends, and a shorter clip is surrounded by silence.
        """
        times = self._times(power)
        missing = max(0, WINDOW_STEPS * STRIDE - power.shape[1])
        power = np.pad(power, ((0, 0), (missing // 2, missing - missing // 2)))
        features = self._features(power)
        firsts = np.round(times / COLUMN_SECONDS / STRIDE - WINDOW_STEPS / 2).astype(int)
        for first in firsts.clip(0, len(features) - WINDOW_STEPS):
            steps = features[first : first + WINDOW_STEPS]
            pooled = np.concatenate([steps.mean(0), steps.max(0)])
            logits = self._dense("out", self._dense("hidden", pooled).clip(min=0))
            yield pooled, logits, power[:, first * STRIDE : (first + WINDOW_STEPS) * STRIDE].mean()

    @staticmethod
    def _times(power: np.ndarray) -> np.ndarray:
        return np.arange(0, max(1, power.shape[1]) * COLUMN_SECONDS, MOMENT_SECONDS)

    def shares(self, tags: OldTags, window_seconds: float | None = None) -> np.ndarray:
        """Compute the share of each class at each moment, ``[moments, classes]``.

        All moments of a passage get its mean, or that of a window if a length is given. Louder moments count more, so the pause
        between two knocks is still heard as knocking.
        """
        effects = EffectShares(self.effects)
        of_effects = _with_storms(effects.shares(tags.logits), effects.names, tags.thunder)
        shares = effects.of_classes(of_effects, tags.logits)
        weights = np.sqrt(tags.power, dtype=float) + 1e-6
        if window_seconds is not None:
            sums = hann_sums(shares * weights[:, None], round(window_seconds / MOMENT_SECONDS / 2))
            return sums / sums.sum(1, keepdims=True)
        kinds, of_kinds = self._by_kind(shares)
        borders = _borders(of_kinds, kinds, weights, tags.levels)
        means = [_mean(shares, weights, *passage) for passage in pairwise(borders)]
        return np.repeat(means, np.diff(borders), 0)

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


def _borders(
    shares: np.ndarray, kinds: np.ndarray, weights: np.ndarray, levels: np.ndarray
) -> list[int]:
    """Return the first moment of each passage, and the number of moments. At a border, both the kind and the spectrum change."""

    def changes(begin: int, border: int, end: int) -> bool:
        sides = (begin, border), (border, end)
        pair = {kinds[_mean(shares, weights, *side).argmax()] for side in sides}
        # The spectrum of speech varies too much for a contrast, and a storm's is that of its rain.
        is_evident = NO_EFFECT in pair or pair == {"rain", "thunderstorm"}
        spectra = (levels[:, slice(*side)] for side in sides)
        return len(pair) == 2 and (is_evident or _contrast(*spectra) >= _LEAST_CONTRAST)

    found = sharpen(levels, segment_steps(np.log(shares + _DOUBT), _CHANGE_PENALTY), _BLUR)
    borders: list[int] = []
    for border in dict.fromkeys((*found, len(shares))):
        borders.append(border)
        while len(borders) > 2 and not changes(*borders[-3:]):
            del borders[-2]
    return borders


def _contrast(before: np.ndarray, after: np.ndarray) -> float:
    """Return how far two log spectrograms ``[bands, steps]`` are apart, in deviations within them. Loudness does not count."""
    before, after = before - before.mean(0), after - after.mean(0)
    within = (before.var(1).mean() + after.var(1).mean()) / 2
    return float(np.sqrt(np.square(before.mean(1) - after.mean(1)).mean() / (within + 1e-6)))


def _mean(shares: np.ndarray, weights: np.ndarray, begin: int, end: int) -> np.ndarray:
    """Average the shares of a passage. Moments that also hear its neighbours only count if there are no others."""
    moments = np.arange(begin, end)
    is_blurred = (begin > 0) & (moments < begin + _BLUR)
    is_blurred |= (end < len(shares)) & (moments >= end - _BLUR)
    return np.average(shares[begin:end], 0, weights[begin:end] * np.where(is_blurred, 1e-12, 1))


def _with_storms(
    shares: np.ndarray, names: tuple[str, ...], thunder: np.ndarray | float
) -> np.ndarray:
    """Count the rain around a clap of thunder as a thunderstorm. In a mean over time, a few claps would be lost."""
    if not {"rain", "thunderstorm"} <= set(names):
        return shares
    rain, storm = names.index("rain"), names.index("thunderstorm")
    claps = np.maximum(shares[:, storm], thunder)
    around = sliding_window_view(np.pad(claps, _STORM_MOMENTS), 2 * _STORM_MOMENTS + 1)
    moved = shares[:, rain] * np.interp(around.max(1), _CLAP_SHARES, (0, _STORM_SHARE))
    shares = shares.copy()
    shares[:, rain] -= moved
    shares[:, storm] += moved
    return shares


@cache
def old_tagger() -> OldTagger:
    return OldTagger(TAGGER_FILE)
