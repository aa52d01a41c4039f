"""Keep the tiles and plates that a job samples, so that one with another region samples nothing again."""

from __future__ import annotations

import hashlib
from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass, fields
from pathlib import Path

import numpy as np

from soundini import __version__
from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.edit import FileEdit
from soundini.events import EditEvent
from soundini.paper.sampling.canvases import CanvasSampler
from soundini.paper.sampling.store import FinishedWindow, RunningWindow, WarpSums, WindowStore


@dataclass(frozen=True)
class _CanvasStore:
    """A job's store, which also finds canvases in the folders of the jobs beside it."""

    own: WindowStore
    files: Mapping[int, Path]

    def load(self, number: int) -> FinishedWindow | RunningWindow | None:
        if (window := self.own.load(number)) or number not in self.files:
            return window
        file = self.files[number]
        for arrays, facts in filter(None, map(read_sealed, file.parents[1].glob(f"*/{file.name}"))):
            self.save(number, FinishedWindow(arrays["canvas"], facts, WarpSums(), 0.0))
            return self.own.load(number)
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        if isinstance(window, FinishedWindow) and number in self.files:
            write_sealed(self.files[number], {"canvas": window.result}, dict(window.losses))
        self.own.save(number, window)


@dataclass(frozen=True, eq=False, kw_only=True)
class CanvasEdit(FileEdit):
    """An edit with a file in its job's folder for each window on a canvas, by the window's number."""

    files: Mapping[int, Path]

    @classmethod
    def of(cls, edit: FileEdit, folder: Path, weights: Mapping[str, str]) -> CanvasEdit:
        files, first = {}, 0
        for one in edit.passes:
            own = one.sampler.fingerprints() if isinstance(one.sampler, CanvasSampler) else {}
            for index, fingerprint in own.items():
                name = hashlib.sha256(f"{__version__} {weights} {fingerprint}".encode()).hexdigest()
                files[first + index] = folder / f"canvas-{name[:32]}.safetensors"
            first += one.windows
        return cls(**{each.name: getattr(edit, each.name) for each in fields(edit)}, files=files)

    def run(
        self, frames: Iterable[np.ndarray], store: WindowStore | None = None
    ) -> Generator[EditEvent, None, None]:
        return super().run(frames, store and _CanvasStore(store, self.files))
