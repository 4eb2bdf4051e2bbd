"""The state of one of a session's two presence streams, and the search for its node."""

import math
from dataclasses import dataclass, field

from .. import api
from .._rpc.nodes import Node, Nodes
from .._runtime.clock import Backoff, now
from .._runtime.signal import Signal

MAX_AVOIDING = 8
"""After this many attempts, a stream accepts the other stream's node."""

_REMEMBER_SILENCE = 30.0


@dataclass(eq=False)
class Request:
    """One call of WatchLease: an attempt until it is attached, and then a stream."""

    node: Node
    deadline: float
    """When the attempt is abandoned."""
    optional: bool
    """Whether it only tries to move a working stream away from the other stream's node."""
    attachment: api.Attachment | None = None
    heard: float = -math.inf
    replaced: Signal = field(default_factory=Signal)


class Slot:
    """The requests at one index. It has one attempt at a time, so confirmations arrive in order."""

    def __init__(self, index: int, ttl: float, nodes: Nodes) -> None:
        self.index = index
        self.number = 0
        self.stream: Request | None = None
        self.attempt: Request | None = None
        self.broken_at = math.inf
        self._ttl = ttl
        self._nodes = nodes.all
        self._next = nodes.all.index(nodes.current[0])
        self._new_search()

    def _new_search(self) -> None:
        self.misses = 0
        """The number of attempts since a stream was needed."""
        self.missed_at = -math.inf
        self.pause = 0.0
        self.timeout = self._ttl / 5
        self._backoff = Backoff(free=len(self._nodes))

    @property
    def broken(self) -> bool:
        return self.broken_at < math.inf

    @property
    def works_until(self) -> float:
        """When the stream must be replaced, unless a message arrives."""
        return -math.inf if self.stream is None or self.broken else self.stream.heard + self._ttl

    @property
    def attachment(self) -> api.Attachment:
        return (self.stream.attachment if self.stream else None) or {}

    def next_node(self, other: "Slot", optional: bool) -> Node:
        """Returns the nodes in turn. A search skips silent nodes at first, and begins at an unused node."""
        taken = other.attempt or other.stream

        def skipped(node: Node) -> tuple[bool, bool]:
            silent = now() - node.silent_at < _REMEMBER_SILENCE and self.misses < MAX_AVOIDING
            return silent, self.misses == 0 and taken is not None and node is taken.node

        turn = self._nodes[self._next :] + self._nodes[: self._next]
        node = turn[0] if optional else min(turn, key=skipped)
        self._next = self._nodes.index(node) + 1
        return node

    def missed(self, request: Request, failed: bool, retry_after: float) -> None:
        """Records an attempt that has failed, or has reached the node of the other stream."""
        self.misses, self.missed_at = self.misses + 1, now()
        self.pause = min(max(self._backoff.next(), retry_after), self._ttl / 5) if failed else 0
        if now() >= request.deadline:
            self.timeout = min(self.timeout * 1.5, self._ttl)  # the cluster may only be slow

    def attached(self, request: Request) -> None:
        replaced, self.stream, self.attempt = self.stream, request, None
        self.broken_at = math.inf
        request.node.silent_at = -math.inf
        self._new_search()
        if replaced is not None:
            replaced.replaced.fire()
