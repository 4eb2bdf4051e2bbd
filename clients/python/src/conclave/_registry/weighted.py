"""A set from which an item is drawn by weight."""

from typing import Generic, Protocol, TypeVar

from .._runtime.clock import jitter


class Item(Protocol):
    weight: int
    index: int


T = TypeVar("T", bound=Item)


class Weighted(Generic[T]):
    """Adding, removing and drawing take constant time. An item is in at most one set."""

    def __init__(self) -> None:
        self._classes: dict[int, list[T]] = {}  # by the least power of two that is not below their weights
        self.span = 0
        """The sum of those powers. It is 0 if the set is empty."""

    def add(self, item: T) -> None:
        limit = 1 << (item.weight - 1).bit_length()
        items = self._classes.setdefault(limit, [])
        item.index = len(items)
        items.append(item)
        self.span += limit

    def remove(self, item: T) -> None:
        limit = 1 << (item.weight - 1).bit_length()
        items = self._classes[limit]
        if (last := items.pop()) is not item:
            items[item.index], last.index = last, item.index
        self.span -= limit

    def draw(self) -> T | None:
        while self.span:  # each round succeeds with a probability above one half
            point = jitter.randrange(self.span)
            for limit, items in self._classes.items():
                if point < limit * len(items):
                    if point % limit < (item := items[point // limit]).weight:
                        return item
                    break
                point -= limit * len(items)
        return None
