"""The *ear*: a small network that classifies a recording second by second, into classes of AudioSet.

It hears overlapping windows of a spectrogram, whose time steps of 10 ms are called *columns*. *Shares* are class probabilities,
and a *passage* is a stretch with one kind of sound. ``soundini train ear`` trains the network.

Its two helpers, :mod:`.voices` and :mod:`.course`, read only the spectrogram. So they need no new training when the ear changes,
and the sound encoder needs none when they do.
"""

import json
import zlib
from collections import deque
from collections.abc import Callable, Sequence
from copy import copy
from functools import cache
from pathlib import Path
from typing import Self

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from safetensors import safe_open

from soundini.base.dnn import reading_weights
from soundini.sound.hearing.network import WindowNetwork
from soundini.sound.hearing.passages import Division, divide
from soundini.sound.hearing.segments import hann_sums, interpolated
from soundini.sound.hearing.spectra import (
    BANDS,
    COLUMN_RATE,
    COLUMN_SAMPLES,
    RATE,
    WINDOW_COLUMNS,
    band_magnitudes,
    network_input,
)
from soundini.sound.hearing.table import Kinds, read_table
from soundini.sound.hearing.talk import blend_scores, has_sound_under_speech, without_words
from soundini.sound.hearing.windows import (
    HOP,
    HOP_COLUMNS,
    STEP,
    Span,
    Windows,
    class_shares,
    pooled_spectra,
)

EAR_FILE = Path(__file__).with_name("ear.safetensors")
CONTEXT_SECONDS = 120.0
"""Seconds of sound that are analysed around a moment. A passage is classified from its whole extent within this context."""
OUTPUTS = ("logits", "features", "scores")
"""The network's linear output heads, named after the fields of :class:`~soundini.sound.hearing.windows.Windows`."""
_CHUNK_COLUMNS = 40 * HOP_COLUMNS
"""Spectrogram columns computed per chunk, to limit memory."""
_BATCH_WINDOWS = 40
"""Windows classified per batch, to limit memory."""
_CACHED_SOUNDS = 8
_MARGIN_COLUMNS = 2
"""Overlap at both ends of a chunk, in columns. They are discarded, since the zero padding affects them."""
_FADE_SECONDS = 0.2
"""Length of the crossfade between the class probabilities of consecutive passages."""


class Ear:
    """A :class:`~soundini.sound.hearing.listener.Listener` for classes of AudioSet. The gain of a sound makes no difference.

    Attributes:
        table: what is shown for each class, in the order of :attr:`classes`.
        speech_logit: threshold on the logit of ``Speech`` for detecting a voice.
    """

    sample_rate = RATE
    window_seconds = CONTEXT_SECONDS
    speech_logit = -2.5

    def __init__(self, path: Path = EAR_FILE) -> None:
        with reading_weights(path, "the ear") as weights, safe_open(path, "np") as file:
            self.classes: tuple[str, ...] = tuple(json.loads(file.metadata()["classes"]))
            self._network = WindowNetwork(weights)
            self._layers = {n: (weights[f"{n}.weight"].T, weights[f"{n}.bias"]) for n in OUTPUTS}
        self.table = {name: read_table()[name] for name in self.classes}
        self._cache: deque[tuple[tuple[int, int], Windows]] = deque(maxlen=_CACHED_SOUNDS)

    @property
    def effects(self) -> tuple[str, ...]:
        return tuple(row.effect for row in self.table.values())

    def with_table(self, user_table: str, effect_named: Callable[[str], str] = str) -> Self:
        """Return the same ear with some rows of its table replaced, see :func:`~soundini.sound.hearing.table.read_table`."""
        other, table = copy(self), read_table(user_table, effect_named)
        other.table = {name: table[name] for name in self.classes}
        return other

    def cached_tags(self, waveform: np.ndarray) -> Windows:
        """Classify each window of a waveform. The results for the last few waveforms are cached."""
        key = len(waveform), zlib.crc32(np.ascontiguousarray(waveform).data)
        if (tags := dict(self._cache.copy()).get(key)) is None:
            tags = self.tag_waveform(waveform)
            self._cache.append((key, tags))
        return tags

    def likeliest_effects(self, tags: Windows) -> np.ndarray:
        """Return, for each window, the likeliest effect of the passage that contains it."""
        names, columns = np.unique(self.effects, return_inverse=True)
        return names[(self.shares(tags) @ np.eye(len(names))[columns]).argmax(1)]

    @property
    def feature_count(self) -> int:
        return len(self._layers["features"][1])

    def tag_waveform(self, waveform: np.ndarray) -> Windows:
        """Classify each window of a sound.

        Where another sound goes on under a voice, that sound is classified without the words, and only the logit of ``Speech``
        comes from the mix.
        """
        mixed, speech = self._tag_columns(_spectrogram(waveform)), self.classes.index("Speech")
        if not (speaks := mixed.logits[:, speech] > self.speech_logit).any():
            return mixed
        beneath = self._tag_columns(without_words(mixed.columns, mixed.in_columns(speaks)), mixed)
        goes_on = mixed.in_columns(has_sound_under_speech(mixed, beneath, speaks))[:, None]
        if not goes_on.any():
            return mixed
        heard = self._tag_columns(np.where(goes_on, beneath.columns, mixed.columns), beneath)
        heard.logits[:, speech] = mixed.logits[:, speech]
        return blend_scores(mixed, heard)

    def speaks_at(self, waveform: np.ndarray, times: np.ndarray) -> np.ndarray:
        """Return whether somebody speaks at each of the given times, in seconds."""
        tags = self._tag_columns(_spectrogram(waveform))
        logits = tags.logits[:, self.classes.index("Speech")]
        return np.interp(times, tags.times, logits) > self.speech_logit

    def divide(self, tags: Windows) -> Division:
        return divide(tags, Kinds.of(self.table))

    def shares(self, tags: Windows) -> np.ndarray:
        """Return, for each window, the class probabilities of its passage, ignoring short events such as bangs."""
        passages = self.divide(tags).passages
        return np.array([each.shares for each in passages])[_span_indices(passages, tags.times)]

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        tags = self.cached_tags(waveform)
        if window_seconds is not None:
            weights, reach = np.sqrt(tags.power), window_seconds / 2
            means = (_running_mean(x, weights, reach) for x in (tags.scores, tags.logits))
            return interpolated(times, tags.times, class_shares(*means)).astype(np.float32)
        spans = self.divide(tags).foreground
        fades = [min(_FADE_SECONDS, each.seconds) / 2 for each in spans]
        ends = [(x.first * STEP + n, x.stop * STEP - n) for x, n in zip(spans, fades, strict=True)]
        shares = np.repeat([x.shares for x in spans], 2, 0)
        return interpolated(times, np.ravel(ends), shares).astype(np.float32)

    def also_heard(self, waveform: np.ndarray, times: np.ndarray) -> np.ndarray:
        """Return the class probabilities of the background sound at the given times, ``[T, classes]``; 0 where there is none."""
        shares = np.zeros((len(times), len(self.classes)), np.float32)
        for each in self.divide(self.cached_tags(waveform)).background:
            shares[(times >= each.first * STEP) & (times < each.stop * STEP)] = each.shares
        return shares

    def features_at(self, waveform: np.ndarray, times: np.ndarray, reach: float) -> np.ndarray:
        """Average the features within ``reach`` seconds of each time, but never across a change of sound: ``[T, F]``."""
        tags = self.cached_tags(waveform)
        spans = self.divide(tags).foreground
        numbers = _span_indices(spans, times)
        features = np.zeros((len(times), self.feature_count), np.float32)
        for number in np.unique(numbers):
            rows, weights = tags.weights_in(spans[number].first, spans[number].stop)
            means, inside = _running_mean(tags.features[rows], weights, reach), numbers == number
            features[inside] = interpolated(times[inside], tags.times[rows], means)
        return features

    def _listen(self, windows: np.ndarray) -> dict[str, np.ndarray]:
        hidden = self._network(network_input(windows))
        return {name: hidden @ weight + bias for name, (weight, bias) in self._layers.items()}

    def _tag_columns(self, columns: np.ndarray, earlier: Windows | None = None) -> Windows:
        """Classify each window of a spectrogram, reusing the windows that are unchanged from an earlier one."""
        last = len(columns) - WINDOW_COLUMNS
        starts = np.append(np.arange(0, last - HOP_COLUMNS // 2, HOP_COLUMNS), last)
        windows = sliding_window_view(columns, (WINDOW_COLUMNS, BANDS))[:, 0]
        widths = {name: (len(starts), len(bias)) for name, (_, bias) in self._layers.items()}
        outputs = {
            n: np.empty(x, np.float32) for n, x in (widths | {"power": starts.shape}).items()
        }
        rows = np.arange(len(starts))
        if earlier:
            outputs = {name: getattr(earlier, name).copy() for name in outputs}
            differs = sliding_window_view((columns != earlier.columns).any(1), WINDOW_COLUMNS)
            rows = rows[differs[starts].any(1)]
        for first in range(0, len(rows), _BATCH_WINDOWS):
            batch_rows = rows[first : first + _BATCH_WINDOWS]
            batch = windows[starts[batch_rows]].astype(np.float32)
            for name, x in (self._listen(batch) | {"power": np.square(batch).mean((1, 2))}).items():
                outputs[name][batch_rows] = x
        times = (starts + WINDOW_COLUMNS / 2) / COLUMN_RATE
        return Windows(times=times, spectra=pooled_spectra(columns), columns=columns, **outputs)


def _spectrogram(waveform: np.ndarray) -> np.ndarray:
    """Compute :attr:`Windows.columns`. A sound that is shorter than a window is followed by silence."""
    if (missing := WINDOW_COLUMNS * COLUMN_SAMPLES - len(waveform)) > 0:
        waveform = np.pad(waveform, (0, missing))
    peak = max(waveform.max(), -waveform.min(), 1e-9)
    columns = np.empty((len(waveform) // COLUMN_SAMPLES, BANDS), np.float16)
    for first in range(0, len(columns), _CHUNK_COLUMNS):
        before, chunk = min(first, _MARGIN_COLUMNS), columns[first : first + _CHUNK_COLUMNS]
        begin, end = np.multiply(
            (first - before, first + len(chunk) + _MARGIN_COLUMNS), COLUMN_SAMPLES
        )
        chunk[:] = band_magnitudes(waveform[begin:end])[before:][: len(chunk)] / peak
    return columns


def _span_indices(spans: Sequence[Span], times: np.ndarray) -> np.ndarray:
    return np.searchsorted([each.first * STEP for each in spans[1:]], times, "right")


def _running_mean(rows: np.ndarray, weights: np.ndarray, seconds: float) -> np.ndarray:
    column, reach = weights[:, None] + 1e-12, round(seconds / HOP)
    return hann_sums(rows * column, reach) / hann_sums(column, reach)


@cache
def embedded_ear() -> Ear:
    return Ear()
