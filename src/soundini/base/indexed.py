"""Sequences whose items are computed or read only when they are asked for."""

from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

Item_co = TypeVar("Item_co", covariant=True)


class Indexed(Protocol[Item_co]):
    """Something for each frame."""

    def __len__(self) -> int: ...

    def __getitem__(self, row: int, /) -> Item_co: ...


@dataclass(frozen=True)
class Picked(Generic[Item_co]):
    """Some rows of an :class:`Indexed`."""

    whole: Indexed[Item_co]
    rows: list[int]

    def __len__(self) -> int:
        return len(self.rows)

    def __getitem__(self, row: int, /) -> Item_co:
        return self.whole[self.rows[row]]
