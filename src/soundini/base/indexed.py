"""Lazy sequences, such as the masks of a video, whose items are computed or read only on access."""

from dataclasses import dataclass
from typing import Protocol


class Indexed[Item](Protocol):
    """A sequence that has only a length and access by index, usually with one item for each frame."""

    def __len__(self) -> int: ...

    def __getitem__(self, row: int, /) -> Item: ...


@dataclass(frozen=True)
class Picked[Item]:
    """A lazy view that selects the indices ``rows`` from the full sequence ``whole``."""

    whole: Indexed[Item]
    rows: list[int]

    def __len__(self) -> int:
        return len(self.rows)

    def __getitem__(self, row: int, /) -> Item:
        return self.whole[self.rows[row]]
