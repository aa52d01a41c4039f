"""Keep the few things that were used last."""

from collections.abc import Callable, Hashable, Iterator


class Latest[Item]:
    def __init__(self, most: int) -> None:
        self._most = most
        self._items: dict[Hashable, Item] = {}

    def __iter__(self) -> Iterator[Item]:
        return iter(self._items.values())

    def drop(self, is_stale: Callable[[Item], bool]) -> None:
        self._items = {key: item for key, item in self._items.items() if not is_stale(item)}

    def peek(self, key: Hashable) -> Item | None:
        return self._items.get(key)

    def get(self, key: Hashable, make: Callable[[], Item]) -> Item:
        item = self._items[key] if key in self._items else make()
        others = [(other, kept) for other, kept in self._items.items() if other != key]
        self._items = dict([*others, (key, item)][-self._most :])
        return item
