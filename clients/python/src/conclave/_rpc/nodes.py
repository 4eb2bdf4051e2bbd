"""The choice of the node that serves a client."""

import math
import threading

from .._runtime.clock import jitter, now
from .._runtime.log import log
from .._runtime.signal import Signal
from .._transport.link import Link

_FOLLOW_PAUSE = 5.0
_AVOID_FAILED = 30.0


class Node:
    def __init__(self, calls: Link, renewals: Link) -> None:
        self.url = calls.transport.url
        self.calls = calls
        self.renewals = renewals
        """Keeps sessions and claims alive, and shares nothing with the application's calls."""
        self.failed_at = -math.inf
        self.silent_at = -math.inf
        """When an attempt to attach a presence stream has last timed out."""


class Nodes:
    """All calls use the current node. Waits and streams move with them, because they cannot tell a
    silent node from an idle node."""

    def __init__(self, nodes: list[Node]) -> None:
        self.all = nodes
        self._lock = threading.Lock()  # serializes changes of current
        self._followed_at = -math.inf
        self.current = (jitter.choice(self.all), Signal())
        """The node, and a signal that fires when the client leaves it."""

    def fail_over(self, failed: Node) -> None:
        """Moves to the next node, unless another call has already done so."""
        failed.failed_at = now()
        if len(self.all) > 1 and failed in self.all:  # a foreign node belongs to the parent of a fork
            self._move(failed, self.after(failed))

    def after(self, node: Node) -> Node:
        return self.all[(self.all.index(node) + 1) % len(self.all)]

    def reconnect(self, silent: Node, left: Signal) -> None:
        """Like `fail_over`, but also leaves the connections of the only endpoint, unless `left` has fired.

        One endpoint can stand for several nodes.
        """
        self.fail_over(silent)
        if not left.fired:
            self._move(silent, silent)

    def follow(self, node: Node, leader_urls: str) -> None:
        """Moves to the leader if it is a configured endpoint that has not failed recently."""
        if now() - self._followed_at < _FOLLOW_PAUSE:
            return
        for leader in self.all:
            if leader.url in leader_urls.split(",") and now() - leader.failed_at > _AVOID_FAILED:
                self._followed_at = now()
                if leader is not node:
                    self._move(node, leader)
                return

    def _move(self, source: Node, target: Node) -> None:
        moved = (target, Signal())
        with self._lock:  # makes no call, so no signal handler or garbage collection runs under the lock
            node, left = self.current
            if node is not source:
                return
            self.current = moved
        log.debug("moving from %s to %s", source.url, target.url)
        source.calls.leave()  # first, so that no wait returns to those connections
        source.renewals.transport.close_idle()  # the pipeline stays, as descriptors may run out
        left.fire()
