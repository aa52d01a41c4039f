"""Keep the masks of an edit in a temporary file, so that memory does not grow with the length of the video."""

import tempfile
import weakref
import zlib
from collections.abc import Iterable, Iterator
from threading import Lock

import numpy as np

from soundini.base.boxes import Box, bounds


class MaskSpool:
    """A list of masks, ``[H, W]`` in [0, 1], which are compressed on disk.

    Levels are rounded to 1/255, and 0 stays 0. A mask that is repeated for successive frames is stored once. Several
    threads may read at once.

    Attributes:
        bounds: the bounding box of each mask, or None if the mask is empty.
    """

    def __init__(self, masks: Iterable[np.ndarray] = ()) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 -- lives as long as the spool
        weakref.finalize(self, self._file.close)
        self._reading = Lock()
        self._spans: list[tuple[int, int]] = []
        self._last_added: np.ndarray | None = None
        self._last_read = (-1, 0), np.empty(0)
        self.bounds: list[Box | None] = []
        for mask in masks:
            self.add(mask)

    def add(self, mask: np.ndarray) -> None:
        if mask is self._last_added:
            self._spans.append(self._spans[-1])
            self.bounds.append(self.bounds[-1])
            return
        data = zlib.compress(np.rint(mask * 255).astype(np.uint8).tobytes(), 1)
        start = sum(self._spans[-1]) if self._spans else 0
        self._file.seek(start)
        self._file.write(data)
        self._spans.append((start, len(data)))
        self.bounds.append(bounds(mask))
        self._last_added = mask

    def __len__(self) -> int:
        return len(self._spans)

    def __iter__(self) -> Iterator[np.ndarray]:
        return map(self.__getitem__, range(len(self)))

    def __getitem__(self, frame: int) -> np.ndarray:
        span = self._spans[frame]
        with self._reading:
            if span != self._last_read[0]:
                assert self._last_added is not None
                self._file.seek(span[0])
                levels = np.frombuffer(zlib.decompress(self._file.read(span[1])), np.uint8)
                mask = levels.reshape(self._last_added.shape).astype(np.float32) / 255
                self._last_read = span, mask
            return self._last_read[1]

    def close(self) -> None:
        """Free the disk space now, without waiting for garbage collection."""
        self._file.close()
