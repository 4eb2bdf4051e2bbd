"""The choice of an instance for each request."""

import os
from collections.abc import Callable, Collection
from functools import cached_property
from itertools import accumulate
from typing import Literal

from .._rpc.call import Caller
from .._runtime.clock import Backoff, jitter, now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import block, until
from ..errors import Error, Unavailable
from .discovery import Instance, watch_instances

_AVOID_SECONDS = 5.0
_CONNECT_ROUNDS = 5
_MAX_REPLAYS = 2
"""Keeps a request that crashes its server from crashing all of them."""

_RANKS = {"serving": 2, "warning": 1}


class _Listing:
    """One version of a service's list. Its first request indexes it, so that an update costs little."""

    def __init__(self, instances: list[Instance]) -> None:
        self.instances = instances

    @cached_property
    def usable(self) -> list[Instance]:
        return [each for each in self.instances if each.weight and each.status in _RANKS]

    @cached_property
    def _serving(self) -> tuple[list[Instance], list[int]]:
        serving = [each for each in self.usable if each.status == "serving"]
        return serving, list(accumulate(each.weight for each in serving))

    def draw(self) -> Instance | None:
        """Returns a serving instance, by weight."""
        serving, weights = self._serving
        return jitter.choices(serving, cum_weights=weights)[0] if serving else None


class Balancer:
    """Spreads requests over the instances of a service, by weight. See also conclave.httpx.

    It follows the service from its first use until the client is closed, and keeps its last list during an
    outage.
    """

    def __init__(self, caller: Caller, service: str) -> None:
        self.service = service
        self._caller = caller
        self._listing: _Listing | None = None
        self._avoided: dict[str, float] = {}  # until when, by address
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
            core.tasks.spawn(self._follow(own))
        if not known.fired:
            await until((known, *core.signals()))
        raise_if_fired(core.signals())

    async def _follow(self, known: Signal) -> None:
        closing, backoff = self._caller.core.closing, Backoff()
        try:
            while not closing.fired:
                try:
                    with await watch_instances(self._caller, self.service, closing) as lists:
                        while not lists._ended:
                            while lists._items:
                                self._apply(lists._items.popleft())
                                known.fire()
                                backoff.failures = 0
                            await lists._fill()
                except Error as error:
                    self._error = error
                    known.fire()
                    if not closing.fired:
                        log.warning("the list of service %r is stale; retrying: %s", self.service, error)
                        await until((closing,), backoff.next())
        finally:
            known.fire()

    def _apply(self, instances: list[Instance]) -> None:
        before, self._listing = self._listing, _Listing(instances)
        if before is not None and (avoided := self._avoided.copy()):
            # An instance that has changed may have been restarted.
            known = {each.id: each for each in before.usable if each.address in avoided}
            unchanged = {each.address for each in instances if each.id in known and known[each.id] == each}
            self._avoided = {key: until for key, until in avoided.items() if key in unchanged}

    def _choose(self, eligible: Callable[[Instance], bool]) -> Instance | None:
        if (listing := self._listing) is None:
            raise Unavailable(f"cannot list service {self.service!r}: {self._error}") from self._error
        ranked, time = dict[tuple[bool, int], list[Instance]](), now()
        if (drawn := listing.draw()) and eligible(drawn) and self._avoided.get(drawn.address, time) <= time:
            return drawn
        for each in filter(eligible, listing.usable):
            reachable = self._avoided.get(each.address, time) <= time
            ranked.setdefault((reachable, _RANKS[each.status]), []).append(each)
        if not ranked:
            return None
        best = ranked[max(ranked)]
        return jitter.choices(best, [each.weight for each in best])[0]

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
        self._address = ""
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
        self._address = found.address
        if found.address in balancer._avoided:  # only this request finds out whether it is back
            balancer._avoided[found.address] = now() + _AVOID_SECONDS
        return found.address

    def succeeded(self) -> None:
        self._balancer._avoided.pop(self._address, None)

    def failed(self, kind: Failure, error: Exception) -> None:
        """Raises the error unless another instance may be tried."""
        if kind == "sent":
            if self._replays == 0:
                raise error
            self._replays -= 1
        self._tried[self._address], self._error = kind, error
        balancer = self._balancer
        if self._address not in balancer._avoided:
            log.warning("%s of service %r is unreachable: %r", self._address, balancer.service, error)
        balancer._avoided[self._address] = now() + _AVOID_SECONDS
