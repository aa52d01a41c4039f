"""A small cache that evicts the least recently used item. The live preview keeps its plans and tracked objects in such caches."""

from collections.abc import Callable, Hashable


class LruCache[Item]:
    """Holds up to ``size`` items. Each change replaces the whole dictionary, so other threads may read without a lock."""

    def __init__(self, size: int) -> None:
        self._size = size
        self.items: dict[Hashable, Item] = {}

    def get_or_make(self, key: Hashable, make: Callable[[], Item]) -> Item:
        return self.put(key, self.items[key] if key in self.items else make())

    def put(self, key: Hashable, item: Item) -> Item:
        others = [(other, cached) for other, cached in self.items.items() if other != key]
        self.items = dict([*others, (key, item)][-self._size :])
        return item

    def evict(self, is_stale: Callable[[Item], bool]) -> None:
        self.items = {key: item for key, item in self.items.items() if not is_stale(item)}
