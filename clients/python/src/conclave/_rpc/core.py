"""The state that all parts of a client share, and its reset after a fork."""

import math
import os
import socket
import threading
import weakref
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol

from .. import api
from .._observer import Observer, Telemetry
from .._runtime.clock import now
from .._runtime.forks import in_child, notice_fork
from .._runtime.log import log
from .._runtime.scheduler import Scheduler
from .._runtime.signal import Signal, scope
from .._runtime.steps import block, blocked_thread
from .._runtime.threads import Threads
from .._settings.config import Config, Endpoint
from .._settings.lifetime import Lifetime, check_lifetime
from .._transport.connect import Transport, close_inherited_connections
from .._transport.exchange import end_inherited_exchanges
from .._transport.link import Link
from .._values import Seconds
from ..errors import Closed, Error, SessionLost
from .ids import RequestIDs
from .login import Login
from .nodes import Node, Nodes

_CLOSE_TIMEOUT = 3.0
_CLEANUP_TIMEOUT = 2.0
REVOKE_TIMEOUT = 3.0
# The limits for each node over plain HTTP. A renewal that gets no response keeps its connection.
_MAX_CALLS = 16
_MAX_RENEWALS = 64

outlives_close: ContextVar[bool] = ContextVar("conclave.outlives_close", default=False)
"""Whether the current call gives up a grant of a closed session. Nothing interrupts such a call."""

renewing: ContextVar[bool] = ContextVar("conclave.renewing", default=False)
"""Whether the current call keeps a session or a claim alive, or ends a session."""

earlier_watches: ContextVar[tuple[Signal, ...]] = ContextVar("conclave.earlier_watches", default=())
"""The `starting_watches` at the time when the application made the current call."""

_cores: weakref.WeakSet["Core"] = weakref.WeakSet()


class OpenLease(Protocol):
    """What the client needs to end a lease when it closes or forks."""

    ended: Signal
    claims_jobs: bool

    def alive(self) -> bool: ...
    def end(self, error: Error) -> None: ...
    async def close(self, patience: float, thread: int) -> None: ...


class Core:
    def __init__(self, config: Config, observer: Observer | None = None) -> None:
        self.config = config
        self._observer = observer
        self.addresses: dict[str, str] = {}
        """Maps the namespace to `name@id` once it is resolved."""
        self.closing = Signal()
        """Fires when no more sessions may open."""
        self.closed = Signal()
        """Fires when the sessions are revoked, and interrupts all calls."""
        self.warned_at = -math.inf
        self._warnings: dict[str, object] = {}
        self._start()
        _cores.add(self)

    @property
    def card(self) -> api.Card:
        notice_fork()  # the drivers do so for all calls, and these properties for the code outside of them
        return self._card

    @property
    def tasks(self) -> Scheduler:
        """Runs the background work that guards no deadline."""
        notice_fork()
        return self._tasks

    def _start(self) -> None:
        self._card: api.Card = {
            "identity": self.config.identity,
            "host": socket.gethostname(),
            "pid": os.getpid(),
        }
        self.threads = Threads()
        self.telemetry = Telemetry(self._observer, self.threads)
        self.presence = Threads()
        """Runs the presence streams, which outlast `close` unless their session is revoked."""
        self.keepers = Scheduler(self.threads)
        """Runs what guards a deadline: renewals, and the supervision of claims and blocks."""
        self._tasks = Scheduler(self.threads)
        self.drivers: dict[Any, Any] = {}
        """The state of conclave.aio for each event loop."""
        self.starting_watches: set[Signal] = set()
        """The watches of conclave.aio that lack their first revision. Each signal fires at that revision."""
        self.leases: set[OpenLease] = set()
        self.nodes = Nodes([self._new_node(endpoint) for endpoint in self.config.endpoints])
        self.login = Login(self.config, self.nodes, self.threads, self.closed)
        self.ids = RequestIDs()
        self.wait_ids = RequestIDs()  # separate, because a wait holds back done_below
        self._cleanups: dict[Signal, int] = {}

    def _new_node(self, endpoint: Endpoint) -> Node:
        tls, leases = self.config.tls, self.leases
        return Node(
            Link(Transport(endpoint, tls), self.threads, _MAX_CALLS, lambda: False),
            Link(Transport(endpoint, tls), self.threads, _MAX_RENEWALS, lambda: bool(leases)),
        )

    def signals(self) -> tuple[Signal, ...]:
        """Returns the signals that interrupt a call of the current thread."""
        return () if outlives_close.get() else (*scope.get(), self.closed)

    def lifetime(self, ttl: Seconds, release_on_disconnect: Seconds | None) -> Lifetime:
        return check_lifetime(ttl, release_on_disconnect, self.config.release_on_disconnect)

    def warn_once(self, message: str, *args: object) -> bool:
        if first := self._warnings.setdefault(message, own := object()) is own:
            log.warning(message, *args)
        return first

    def delay_close(self, done: Signal, *, in_this_thread: bool = False) -> None:
        """Makes `close` wait briefly for a task that needs its session to clean up after `closing`."""
        self._cleanups[done] = blocked_thread() if in_this_thread else 0
        done.subscribe(lambda: self._cleanups.pop(done, None))

    def close(self) -> None:
        notice_fork()
        error = Closed("the client is closed; create a new one")
        if not self.closing.fire(error):
            return
        deadline, closed = now() + _CLEANUP_TIMEOUT, dict[OpenLease, Signal]()
        try:
            try:
                # A worker needs its session to return its jobs, and their handlers may be in other blocks.
                closed |= self._close_leases({each for each in self.leases.copy() if not each.claims_jobs})
                self._await_cleanups(deadline)
            finally:  # also after a KeyboardInterrupt
                closed |= self._close_leases(self.leases - closed.keys(), deadline - now())
            for done in closed.values():  # bounded, because a signal handler may keep a thread from starting
                done.wait(deadline + REVOKE_TIMEOUT - now())
        finally:
            self.closed.fire(error)
            for node in self.nodes.all:
                node.calls.close()
                node.renewals.close()
        if running := self.threads.close(0.1 if self.leases else _CLOSE_TIMEOUT):  # blocks had their time
            log.warning("%d threads, such as those of open blocks, are still running after close()", running)
        self.presence.close(0.1)
        log.flush()

    def _close_leases(
        self, leases: set[OpenLease], patience: float = _CLEANUP_TIMEOUT
    ) -> dict[OpenLease, Signal]:
        """Ends sessions in this process, and starts to revoke them."""
        for lease in leases:
            lease.end(self.closing.error or Closed("the client is closed"))
        closed = {}
        for lease in leases:
            close = partial(lease.close, patience, threading.get_ident())
            try:
                closed[lease] = self.tasks.spawn(close())
            except RuntimeError:  # some versions of Python start no thread in an atexit function
                block(close())
        return closed

    def _await_cleanups(self, deadline: float) -> None:
        # A task may add another: an ack that is in flight claims the next job.
        while (pending := self._cleanups.copy()) and now() < deadline:
            for done, thread in pending.items():
                if thread != threading.get_ident():  # a signal handler blocks the task that it interrupted
                    done.wait(deadline - now())
                self._cleanups.pop(done, None)

    def _reset_in_child(self) -> None:
        inherited = self.leases
        self.telemetry.observer = None  # the open operations are the parent's
        self._start()
        for lease in inherited.copy():
            lease.ended.fire(
                SessionLost("the session belongs to the parent process; acquire it again after a fork")
            )


def _after_fork() -> None:
    close_inherited_connections()  # first, so that nothing can shut down a socket of the parent
    for core in list(_cores):
        core._reset_in_child()
    end_inherited_exchanges()


in_child.append(_after_fork)
