"""The choice of an instance for each request."""

import os
import threading
from collections.abc import Callable, Collection, Mapping
from typing import Literal

from .. import api
from .._observer import Operation
from .._rpc.call import Caller
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import block, until
from ..errors import Error, Unavailable
from .discovery import Instance, watch_service
from .pool import Pool

_CONNECT_ROUNDS = 5
_MAX_REPLAYS = 2
"""Keeps a request that crashes its server from crashing all of them."""


class Balancer:
    """Spreads requests over the instances of a service, by weight. See also conclave.httpx.

    It follows the service from its first use until the client is closed, and keeps its last list during an
    outage. While no instance is usable, it keeps using those whose sessions only expired.
    """

    def __init__(self, caller: Caller, service: str, zone: str, where: Mapping[str, str]) -> None:
        self.service = service
        self._caller = caller
        self._lock = threading.RLock()  # protects the next three; nothing waits or logs under it
        self._pool = Pool(zone, where)
        self._listed = False
        self._falling_back = False
        self._error: Error | None = None  # why there is no list yet
        self._known: dict[int, Signal] = {}  # by process ID; fires with the first list or error

    def pick(self, exclude: Collection[str] = ()) -> Instance:
        """Returns a serving instance, or else an instance with a warning, whose ID is not in `exclude`.

        Raises Unavailable if there is none.
        """
        self._require_list()
        if (instance := self._choose(lambda each: each.id not in exclude)) is None:
            raise self._no_instance()
        return instance

    def _no_instance(self) -> Unavailable:
        return Unavailable(f"no instance of service {self.service!r} is serving")

    @property
    def _ready(self) -> bool:
        known = self._known.get(os.getpid())
        return known is not None and known.fired

    def _require_list(self) -> None:
        if self._ready:
            raise_if_fired(self._caller.core.signals())
        else:
            block(self._await_list())

    async def _await_list(self) -> None:
        core, own = self._caller.core, Signal()
        if (known := self._known.setdefault(os.getpid(), own)) is own:
            self._lock, self._pool = threading.RLock(), self._pool.inherited()
            core.tasks.spawn(self._follow(own))
        if not known.fired:
            await until((known, *core.signals()))
        raise_if_fired(core.signals())

    async def _follow(self, known: Signal) -> None:
        closing, backoff = self._caller.core.closing, Backoff()
        try:
            while not closing.fired:
                try:
                    with await watch_service(self._caller, self.service, closing, lambda r: [r]) as responses:
                        while not responses._ended:
                            while responses._items:
                                self._apply(responses._items.popleft())
                                known.fire()
                                backoff.failures = 0
                            await responses._fill()
                except Error as error:
                    self._error = error
                    known.fire()
                    if not closing.fired:
                        log.warning("the list of service %r is stale; retrying: %s", self.service, error)
                        await until((closing,), backoff.next())
        finally:
            known.fire()

    def _apply(self, response: api.WatchInstancesResponse) -> None:
        with self._lock:
            self._pool.apply(response, now())
            self._listed = True
            if self._pool.listed:
                self._falling_back = False

    def _choose(self, eligible: Callable[[Instance], bool]) -> Instance | None:
        if not self._listed:
            raise Unavailable(f"cannot list service {self.service!r}: {self._error}") from self._error
        with self._lock:
            instance = self._pool.choose(now(), eligible)
            if instance is None or self._pool.listed or self._falling_back:
                return instance
            self._falling_back = True
        log.warning(
            "service %r has no usable instance; using those whose sessions have expired", self.service
        )
        loss = Operation("conclave.service.lost", self.service, outcome="lost", error=self._no_instance())
        self._caller.core.telemetry.report(loss)
        return instance

    def __repr__(self) -> str:
        return f"<Balancer {self.service!r}>"


Failure = Literal["slow", "unsent", "sent"]
"""No connection in time; no connection; or a failure after the request may have arrived."""


class Attempts:
    """One request's way through the instances. An instance that connects slowly gets a longer retry."""

    def __init__(self, balancer: Balancer, connect_timeout: float, patience: float, idempotent: bool) -> None:
        """`patience` is the caller's own timeout for connecting. No round starts after it."""
        self.connect_timeout = min(connect_timeout, patience)
        self._deadline = now() + patience
        self._balancer = balancer
        self._replays = _MAX_REPLAYS if idempotent else 0
        self._round = 1
        self._tried: dict[str, Failure] = {}
        self._address, self._sent = "", 0.0
        self._error: Exception | None = None

    def next_address(self) -> str:
        """Raises the last failure, or Unavailable, if no instance is left."""
        balancer = self._balancer
        while not (found := balancer._choose(lambda i: bool(i.address) and i.address not in self._tried)):
            left = self._deadline - now()
            if "slow" not in self._tried.values() or self._round == _CONNECT_ROUNDS or left <= 0:
                raise self._error or balancer._no_instance()
            self._round, self.connect_timeout = self._round + 1, min(2 * self.connect_timeout, left)
            self._tried = {address: kind for address, kind in self._tried.items() if kind != "slow"}
        self._address, self._sent = found.address, now()
        with balancer._lock:
            balancer._pool.sent(self._address, self._sent)
        return found.address

    def succeeded(self) -> None:
        with self._balancer._lock:
            self._balancer._pool.responded(self._address, now() - self._sent)

    def withdraw(self) -> None:
        """Records a failure that says nothing about the instance."""
        with self._balancer._lock:
            self._balancer._pool.withdraw(self._address)

    def failed(self, kind: Failure, error: Exception) -> None:
        """Raises the error unless another instance may be tried."""
        if kind == "sent":
            if self._replays == 0:
                self.withdraw()
                raise error
            self._replays -= 1
        self._tried[self._address], self._error = kind, error
        balancer = self._balancer
        with balancer._lock:
            first = balancer._pool.failed(self._address, now())
        if first:
            log.warning("%s of service %r is unreachable: %r", self._address, balancer.service, error)
