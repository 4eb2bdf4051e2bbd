"""The state that all parts of a client share, and its reset after a fork."""

import math
import os
import socket
import weakref
from threading import get_ident
from typing import Protocol

from . import api
from ._clock import now
from ._config import Config
from ._ids import RequestIDs
from ._log import log
from ._login import Login
from ._nodes import Nodes
from ._signal import Signal, scope
from ._threads import Threads
from ._transport import close_inherited_connections
from .errors import Closed, SessionLost

_CLOSE_TIMEOUT = 3.0
_CLEANUP_TIMEOUT = 2.0

_cores: weakref.WeakSet["Core"] = weakref.WeakSet()


class OpenLease(Protocol):
    """What the client needs to end a lease when it closes or forks."""

    ended: Signal

    def alive(self) -> bool: ...
    def close(self) -> None: ...


class Core:
    def __init__(self, config: Config) -> None:
        self.config = config
        self.addresses: dict[str, str] = {}
        """Maps the namespace to `name@id` once it is resolved."""
        self.closing = Signal()
        """Fires when no more sessions may open."""
        self.closed = Signal()
        """Fires when the sessions are revoked, and interrupts all calls."""
        self.warned_at = -math.inf
        self._start()
        _cores.add(self)

    def _start(self) -> None:
        self.card: api.Card = {
            "identity": self.config.identity,
            "host": socket.gethostname(),
            "pid": os.getpid(),
        }
        self.threads = Threads()
        self.handlers = Threads()
        """Runs only job handlers, so that as few threads as possible open a connection to a database."""
        self.nodes = Nodes(self.config)
        self.login = Login(self.config, self.threads, self.closed)
        self.ids = RequestIDs()
        self.wait_ids = RequestIDs()  # separate, because a wait holds back done_below
        self.leases: set[OpenLease] = set()
        self._cleanups: dict[Signal, int | None] = {}

    def signals(self) -> tuple[Signal, ...]:
        """Returns the signals that interrupt a call of the current thread."""
        return (*scope.get(), self.closed)

    def delay_close(self, done: Signal, *, in_this_thread: bool = False) -> None:
        """Makes `close` wait briefly for a task that needs its session to clean up after `closing`."""
        self._cleanups[done] = get_ident() if in_this_thread else None
        done.subscribe(lambda: self._cleanups.pop(done, None))

    def close(self) -> None:
        error = Closed("the client is closed; create a new one")
        if not self.closing.fire(error):
            return
        try:
            try:
                deadline = now() + _CLEANUP_TIMEOUT
                # A task may add another: an ack that is in flight claims the next job.
                while (pending := self._cleanups.copy()) and now() < deadline:
                    for done, thread in pending.items():
                        if thread != get_ident():  # a signal handler blocks the task that it interrupted
                            done.wait(deadline - now())
                        self._cleanups.pop(done, None)
            finally:  # also after a KeyboardInterrupt
                leases = self.leases.copy()
                for lease in leases:
                    if lease.alive():  # reads the clock, because an expired session must not be revoked
                        lease.ended.fire(error)
            for revoked in [self.threads.spawn(lease.close) for lease in leases]:
                revoked.wait()
        finally:
            self.closed.fire(error)
            for node in self.nodes.all:
                node.transport.close()
        deadline = now() + _CLOSE_TIMEOUT
        for pool in (self.handlers, self.threads):
            pool.close(max(deadline - now(), 0.1))
        log.flush()

    def _reset_in_child(self) -> None:
        inherited = self.leases
        self._start()
        for lease in inherited.copy():
            lease.ended.fire(
                SessionLost("the session belongs to the parent process; acquire it again after a fork")
            )


def _after_fork() -> None:
    close_inherited_connections()  # first, so that nothing can shut down a socket of the parent
    for core in list(_cores):
        core._reset_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
