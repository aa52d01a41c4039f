"""Sequences whose items are computed or read only when they are asked for."""

from dataclasses import dataclass
from typing import Protocol


class Indexed[Item](Protocol):
    """Something for each frame."""

    def __len__(self) -> int: ...

    def __getitem__(self, row: int, /) -> Item: ...


@dataclass(frozen=True)
class Picked[Item]:
    """Some rows of an :class:`Indexed`."""

    whole: Indexed[Item]
    rows: list[int]

    def __len__(self) -> int:
        return len(self.rows)

    def __getitem__(self, row: int, /) -> Item:
        return self.whole[self.rows[row]]
