"""An immutable, ordered map of keys. A change copies only its path in a treap."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from .kv import KeyValue


class _Node(NamedTuple):
    """A parent's key has a higher hash than its children's, which keeps the tree shallow."""

    key: str
    entry: KeyValue
    left: "_Node | None"
    right: "_Node | None"


def _put(node: _Node | None, entry: KeyValue) -> _Node:
    if node is None:
        return _Node(entry.key, entry, None, None)
    key, own, left, right = node
    if entry.key == key:
        return _Node(key, entry, left, right)
    if entry.key < key:
        left = _put(left, entry)
        if hash(left.key) > hash(key):
            return _Node(left.key, left.entry, left.left, _Node(key, own, left.right, right))
    else:
        right = _put(right, entry)
        if hash(right.key) > hash(key):
            return _Node(right.key, right.entry, _Node(key, own, left, right.left), right.right)
    return _Node(key, own, left, right)


def _join(left: _Node | None, right: _Node | None) -> _Node | None:
    if left is None or right is None:
        return left or right
    if hash(left.key) > hash(right.key):
        return left._replace(right=_join(left.right, right))
    return right._replace(left=_join(left, right.left))


def _remove(node: _Node, key: str) -> _Node | None:
    if key == node.key:
        return _join(node.left, node.right)
    if key < node.key:
        return node._replace(left=node.left and _remove(node.left, key))
    return node._replace(right=node.right and _remove(node.right, key))


def _find(node: _Node | None, key: object) -> KeyValue | None:
    while node is not None and isinstance(key, str):
        if key == node.key:
            return node.entry
        node = node.left if key < node.key else node.right
    return None


class State(Mapping[str, KeyValue]):
    """The keys of a prefix at one revision, in order. It maps full keys to entries, and never changes."""

    __slots__ = ("_revision", "_root", "_size")

    def __init__(self, _root: _Node | None = None, _size: int = 0, _revision: int = 0) -> None:
        self._root, self._size, self._revision = _root, _size, _revision

    @property
    def revision(self) -> int:
        return self._revision

    def _after(self, changes: Iterable[KeyValue | str], revision: int) -> "State":
        """Returns the state after some puts, and deletions of keys."""
        root, size = self._root, self._size
        for change in changes:
            if isinstance(change, KeyValue):
                size += _find(root, change.key) is None
                root = _put(root, change)
            elif root is not None and _find(root, change):
                root, size = _remove(root, change), size - 1
        return State(root, size, revision)

    def __getitem__(self, key: str) -> KeyValue:
        if (entry := _find(self._root, key)) is None:
            raise KeyError(key)
        return entry

    def __iter__(self) -> Iterator[str]:
        node, path = self._root, list[_Node]()
        while node is not None or path:
            while node is not None:
                path.append(node)
                node = node.left
            yield (last := path.pop()).key
            node = last.right

    def __len__(self) -> int:
        return self._size

    def __repr__(self) -> str:
        return f"<State: {self._size} keys at revision {self._revision}>"
