"""The base of the listeners whose classes are those of the table."""

import zlib
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from copy import copy
from dataclasses import dataclass
from typing import Self

import numpy as np

from soundini.sound.hearing.spectra import RATE
from soundini.sound.hearing.table import read_table

CONTEXT_SECONDS = 120.0
"""Length of the sound around a moment that is listened to. A passage is decided from all of it that lies in there."""
_KEPT_SOUNDS = 8
"""Sounds whose tags are kept: an edit asks once to choose its method, and again for its frames."""


@dataclass(frozen=True, eq=False)
class Tags:
    """What is heard in the overlapping windows of a sound.

    Args:
        times: second of the middle of each window.
        logits: whether each class is present, whatever else is, ``[windows, classes]``.
        power: mean power of each window.
    """

    times: np.ndarray
    logits: np.ndarray
    power: np.ndarray


class Tagger[TagsT: Tags](ABC):
    """A :class:`soundini.sound.hearing.listener.Listener` for classes of AudioSet.

    Attributes:
        table: what each class looks like, in the order of :attr:`classes`.
        speech_logit: logit of ``Speech`` from which somebody speaks.
    """

    sample_rate = RATE
    window_seconds = CONTEXT_SECONDS
    speech_logit: float

    def __init__(self, classes: tuple[str, ...]) -> None:
        self.classes = classes
        self.table = {name: read_table()[name] for name in classes}
        self._heard: deque[tuple[tuple[int, int], TagsT]] = deque(maxlen=_KEPT_SOUNDS)

    @property
    def effects(self) -> tuple[str, ...]:
        return tuple(row.effect for row in self.table.values())

    def with_table(self, own: str, effect_named: Callable[[str], str] = str) -> Self:
        """Return the same tagger with some rows of its table replaced, see :func:`soundini.sound.hearing.table.read_table`."""
        other, table = copy(self), read_table(own, effect_named)
        other.table = {name: table[name] for name in self.classes}
        return other

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        return self.shares_at(waveform, times, window_seconds).astype(np.float32)

    def also_heard(self, waveform: np.ndarray, times: np.ndarray) -> np.ndarray:
        """Return the shares of a second sound at some times, ``[T, classes]``. They are 0 where there is only one."""
        return np.zeros((len(times), len(self.classes)), np.float32)

    def cached_tags(self, waveform: np.ndarray) -> TagsT:
        """Tag a waveform, unless it is one of the last few."""
        key = len(waveform), zlib.crc32(np.ascontiguousarray(waveform).data)
        if (tags := dict(self._heard.copy()).get(key)) is None:
            tags = self.tag_waveform(waveform)
            self._heard.append((key, tags))
        return tags

    def likeliest_effects(self, tags: TagsT) -> np.ndarray:
        """Name the effect of the passage of each window."""
        names, columns = np.unique(self.effects, return_inverse=True)
        return names[(self.shares(tags) @ np.eye(len(names))[columns]).argmax(1)]

    @abstractmethod
    def tag_waveform(self, waveform: np.ndarray) -> TagsT: ...

    @abstractmethod
    def shares(self, tags: TagsT) -> np.ndarray:
        """Return the shares of the classes in the passage of each window, without the short events over it."""

    @abstractmethod
    def shares_at(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None
    ) -> np.ndarray:
        """Return the shares of the main sound at some times."""
