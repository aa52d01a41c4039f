"""The second ear: a classifier of fire, water and weather that reads the tagger's logits and Whisper's features."""

from collections import deque
from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

import numpy as np
import soxr

from soundini.base.dnn import reading_weights, softmax
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.mel import mel_spectrogram
from soundini.hearing.segments import hann_sums, interpolated
from soundini.legacy.hearing.shares import NONE_LOGIT
from soundini.legacy.hearing.tagger import (
    MOMENT_SECONDS,
    TAGGER_FILE,
    OldTagger,
    OldTags,
    old_tagger,
)
from soundini.legacy.hearing.whisper import LAYERS, MEL, WIDTH, WhisperEncoder
from soundini.models.store import WHISPER, ready_weights

HEAD_FILE = Path(__file__).with_name("second_ear.safetensors")
KINDS = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")
"""The effects that the head tells apart. Its last output stands for all other sounds."""
WINDOW_MOMENTS = 6
"""Moments that Whisper encodes at once, and over which its tokens are pooled: the tagger's 3 s."""
FEATURES = 2 * (1 + LAYERS) * WIDTH
MOMENT_SAMPLES = round(MOMENT_SECONDS * OldTagger.sample_rate)
_DOUBT = 0.02
"""Added to the tagger's shares before the head reads them, so that the tagger rules nothing out."""


class SecondEar(OldTagger):
    """A :class:`soundini.hearing.listener.Listener` that corrects the embedded tagger.

    It only moves the logits of the classes of :data:`KINDS`. So other sounds keep their order, and a user's table still applies.
    """

    def __init__(self, encoder: WhisperEncoder, head: Path = HEAD_FILE) -> None:
        super().__init__(TAGGER_FILE)
        self._encoder = encoder
        with reading_weights(head, "the second ear") as weights:
            self._weight, self._bias = weights["weight"], weights["bias"]

    def tag_waveform(self, waveform: np.ndarray) -> OldTags:
        tags = old_tagger().cached_tags(waveform)
        of_whisper, of_tagger = np.split(self._weight.T, [FEATURES])
        windows = np.stack([each @ of_whisper for each in window_features(self._encoder, waveform)])
        scores = (
            _centred(windows, len(tags.logits))
            + tagger_features(tags.logits) @ of_tagger
            + self._bias
        )
        thunder = _kind_shares(tags.logits)[:, KINDS.index("thunderstorm")]
        return replace(tags, logits=_corrected(tags.logits, scores), thunder=thunder)

    def features_at(self, waveform: np.ndarray, times: np.ndarray, reach: float) -> np.ndarray:
        """Return the input of an old sound encoder, averaged for some seconds on either side of each time.

        A row holds Whisper's features, the tagger's, and its logits. None depends on the gain.
        """
        waveform = waveform - waveform.mean()
        waveform = (waveform / (np.abs(waveform).max() + 1e-6)).astype(np.float32)
        windows = self.windows(mel_spectrogram(waveform, self.mel))
        pooled, logits, power = map(np.array, zip(*windows, strict=True))
        whisper = _centred(np.stack([*window_features(self._encoder, waveform)]), len(logits))
        weights, moments = np.sqrt(power)[:, None] + 1e-6, round(reach / MOMENT_SECONDS)
        sums = hann_sums(np.hstack([whisper, np.sqrt(pooled), logits]) * weights, moments)
        means = sums / hann_sums(weights, moments)
        return interpolated(times, MOMENT_SECONDS * np.arange(len(means)), means)


def second_ear() -> SecondEar:
    """Load the second ear, or raise an error that says how to get Whisper."""
    return _load(ready_weights(WHISPER))


@lru_cache(maxsize=1)
def _load(weights: Path) -> SecondEar:
    return SecondEar(WhisperEncoder(weights, fetched_as=WHISPER))


def _centred(windows: np.ndarray, moments: int) -> np.ndarray:
    """Give each moment the row of the window around it."""
    return windows[(np.arange(moments) - WINDOW_MOMENTS // 2).clip(0, len(windows) - 1)]


def tagger_features(logits: np.ndarray) -> np.ndarray:
    """Return what the head reads of the tagger: its logits, and the log shares of the head's own outputs."""
    return np.concatenate([logits, np.log(_kind_shares(logits) + _DOUBT)], 1)


def _kind_logits(logits: np.ndarray) -> np.ndarray:
    """Reduce the logits of classes to those of :data:`KINDS` and of all other sounds, as ``EffectShares`` weighs them."""
    effects = np.array(old_tagger().effects)
    best = {name: logits[:, effects == name].max(1) for name in np.unique(effects)}
    best[NO_EFFECT] = np.full(len(logits), NONE_LOGIT, np.float32)
    kinds = [best.pop(name) for name in KINDS]
    return np.stack([*kinds, np.logaddexp.reduce(list(best.values()))], 1)


def _kind_shares(logits: np.ndarray) -> np.ndarray:
    return softmax(_kind_logits(logits), 1)


def _corrected(logits: np.ndarray, scores: np.ndarray) -> np.ndarray:
    """Shift the classes of each kind, until its odds against all other sounds are those of the head's scores."""
    shifts = scores - _kind_logits(logits)
    members = np.array(KINDS)[:, None] == old_tagger().effects
    return logits + (shifts[:, :-1] - shifts[:, -1:]) @ members


def window_features(encoder: WhisperEncoder, waveform: np.ndarray) -> Iterator[np.ndarray]:
    """Yield the mean and the log deviation of the tokens in a window that advances by one moment. A short sound has one.

    Every sample is encoded once, and only one window is kept.
    """
    moments = max(1, len(waveform) // MOMENT_SAMPLES)
    window = deque[np.ndarray](maxlen=min(moments, WINDOW_MOMENTS))
    for first in range(0, moments, WINDOW_MOMENTS):
        count = min(WINDOW_MOMENTS, moments - first)
        block = waveform[first * MOMENT_SAMPLES :][: count * MOMENT_SAMPLES].astype(np.float32)
        block = np.pad(block, (0, count * MOMENT_SAMPLES - len(block)))
        tokens = encoder(soxr.resample(block, OldTagger.sample_rate, MEL.sample_rate))
        for moment in np.split(tokens, count):
            window.append(np.stack([moment.mean(0), (moment**2).mean(0)]))
            if len(window) == window.maxlen:
                mean, square = np.mean(window, 0)
                yield np.concatenate([mean, np.log(np.abs(square - mean**2) + 1e-4) / 2])
