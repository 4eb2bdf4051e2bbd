"""Leader election."""

import inspect
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, cast

from . import api
from ._clock import Backoff, now
from ._grants import Key
from ._kv import Fence
from ._lease import Lease
from ._log import log
from ._method import Unary
from ._owned import mark_ran
from ._results import outcome, rejection
from ._running import check_blocks, open_blocks
from ._signal import Signal, Stop, pause, signal_of
from ._stream import REOPEN_IDLE, Feed, Stream
from ._tenure import Ask, Source, Tenure
from ._values import Data, Payload, Seconds, check_name, check_seconds, from_value, number, to_value
from .errors import Canceled, Error, LimitExceeded, Lost, Unavailable


@dataclass(frozen=True, slots=True)
class Leader(Payload):
    """The current leader of an election."""

    value: bytes
    token: int
    identity: str

    def _payload(self) -> bytes:
        return self.value


def _leader(leader: api.Leader | None) -> Leader | None:
    if not leader:
        return None
    identity = leader.get("card", {}).get("identity", "")
    return Leader(from_value(leader.get("value")), number(leader, "term"), identity)


class Term(Tenure):
    """A period of leadership."""

    def proclaim(self, value: Data) -> None:
        """Changes the value that observers see."""
        self.check()
        request = api.ProclaimRequest(name=self.name, term=self.token, value=to_value(value))
        Fence(self).call(self._source.caller, api.PROCLAIM, request)

    def resign(self) -> None:
        """Ends the term. Raises LockLost if it was lost before. Further calls do nothing."""
        self._give_up()


class _Campaign(Ask[api.CampaignRequest, api.CampaignResponse]):
    method = api.CAMPAIGN

    def __init__(self, lease: Lease, name: str, value: api.Value, priority: int) -> None:
        super().__init__(lease, f"the leadership of {name!r}", ("election", name))
        self.name = name
        self.value = value
        self.priority = priority

    def request(self, wait: dict[str, Any]) -> api.CampaignRequest:
        request = {"name": self.name, "leaseId": self.lease.id, "value": self.value, **wait}
        return cast(api.CampaignRequest, request | {"priority": self.priority})

    def keys(self, response: api.CampaignResponse) -> list[Key]:
        return [Key("KIND_ELECTION", self.name, number(response, "term"))]

    def cancel(self) -> None:
        self.call(api.CANCEL_CAMPAIGN, {"name": self.name, "leaseId": self.lease.id})

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.RESIGN, {"name": key.name, "term": key.token}


class Election:
    """Elects one leader among the candidates, in FIFO order."""

    def __init__(self, source: Source, name: str) -> None:
        self.name = check_name("leader election", name)
        self._source = source

    def campaign(
        self, value: Data = "", *, timeout: Seconds | None = None, priority: int = 0, stop: Stop | None = None
    ) -> Term:
        """Waits to become the leader. Use the term in a `with` block, or call `resign`.

        A candidate with a higher `priority` is elected first, but does not displace the leader.
        """
        seconds = None if timeout is None else check_seconds("timeout", timeout)
        return self._campaign(to_value(value), priority, seconds, signal_of(stop))

    def _campaign(self, value: api.Value, priority: int, timeout: float | None, stop: Signal) -> Term:
        return self._source.acquire(
            Term, lambda lease: _Campaign(lease, self.name, value, priority), timeout, stop
        )

    def run(
        self, lead: Callable[[Term], object], value: Data = "", *, priority: int = 0, stop: Stop | None = None
    ) -> None:
        """Calls `lead(term)` whenever this process is elected, and campaigns again after a loss or outage.

        `lead` must return when `term.lost` is set, which `stop` also does. If it returns or raises while
        it still leads, `run` resigns and does the same. It raises TypeError if `lead` returns an awaitable
        or a generator.
        """
        if inspect.iscoroutinefunction(lead):
            raise TypeError("lead is a coroutine function; use conclave.aio.Client")
        terms = list[Term]()
        try:
            self._run(lead, to_value(value), priority, signal_of(stop), terms)
        except Error as error:
            if terms:
                mark_ran(error)
            raise

    def _run(
        self,
        lead: Callable[[Term], object],
        value: api.Value,
        priority: int,
        stopped: Signal,
        led: list[Term],
    ) -> None:
        def serve(term: Term) -> object:
            led[:] = [term]
            return lead(term)

        backoff = Backoff()
        enclosing = [block for block in open_blocks() if not block.signal.fired]
        while not stopped.fired:
            began = now()
            try:
                term = self._campaign(value, priority, None, stopped)
            except (Lost, Unavailable, LimitExceeded, Canceled) as error:
                setback: Error | None = error
            else:
                setback = _serve(term, serve, stopped)
            if setback is None or stopped.fired:
                return
            check_blocks()
            for block in enclosing:
                if signal := block.error_for_waits(block.signal):
                    raise signal
            log.warning("campaigning again for %r: %s", self.name, setback)
            if now() - began > 5:
                backoff.failures = 0
            try:
                pause(backoff.next(), (self._source.caller.core.closing, stopped))
            except Canceled:
                return

    def leader(self) -> Leader | None:
        """Returns the current leader, or None."""
        response = self._source.caller(api.GET_ELECTION, api.GetElectionRequest(name=self.name, candidates=1))
        return _leader(response.get("election", {}).get("leader"))

    def observe(self, *, stop: Stop | None = None) -> Stream[Leader | None]:
        """Yields the current leader or None, and then each change of the leader or its value."""
        seen = list[Leader | None]()

        def changes(response: api.ObserveElectionResponse) -> Iterator[Leader | None]:
            leader = _leader(response.get("leader"))
            if seen != [leader]:
                seen[:] = [leader]
                yield leader

        caller = self._source.caller
        feed = Feed(caller.core, api.OBSERVE_ELECTION, lambda: {"name": self.name}, idle=REOPEN_IDLE)
        return Stream(feed, changes, signal_of(stop))._fill(caller.deadline())


def _serve(term: Term, lead: Callable[[Term], object], stopped: Signal) -> Error | None:
    """Runs `lead` for one term. Returns the loss that ended it, if any."""
    # The term lasts until `lead` has returned, so that the next leader does not overlap with it.
    unsubscribe = stopped.subscribe(lambda: term.lost._signal.fire(Canceled("the leader is stopping")))
    rejected = None
    try:
        with term:
            if rejected := rejection(outcome(lead(term))):
                raise rejected
    except Exception as error:
        if not rejected and isinstance(loss := term._loss or term.lost.error, Lost):
            if not isinstance(error, Lost):
                log.warning("the leader of %r failed after its term was lost: %r", term.name, error)
            return loss
        if not (stopped.fired and isinstance(error, Canceled)):
            raise
    finally:
        unsubscribe()
    return None
