"""A cast that needs no network: a disc that moves to the right, and a note about it."""

import numpy as np

from soundini.editing.regions import RegionSource
from soundini.errors import Message, Option
from soundini.rendering.placement.region import Region
from soundini.scene.subject import as_figures

NOTE = Message("{option} hides the whole region; keep less", {"option": Option("keep")})
"""Any note will do that names an option."""


def disc_at(row: int, shape: tuple[int, ...]) -> np.ndarray:
    rows, columns = np.indices(shape[:2])
    return np.hypot(rows - shape[0] / 2, columns - shape[1] / 4 - 3 * row) < shape[0] / 4


def cast_discs(monkeypatch) -> None:
    def cast_in(_region, row, seen):
        return as_figures(disc_at(row, seen.picture.shape).astype(np.float32))

    def reading(source, by_frame, read=RegionSource.reading):
        source.maker.notes.append(NOTE)
        return read(source, by_frame)

    monkeypatch.setattr(Region, "cast_in", cast_in)
    monkeypatch.setattr(RegionSource, "reading", reading)
