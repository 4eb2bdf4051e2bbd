"""Leader election."""

import inspect
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import Any, cast

from . import api
from ._grant.grants import Grant, Key
from ._grant.owned import mark_ran
from ._grant.repeat import SETBACKS, repeat
from ._grant.results import outcome, rejection
from ._grant.running import in_term
from ._keys.kv import Fence
from ._lease.lease import Lease
from ._lease.limited import Limited, limit_field
from ._lease.tenure import Ask, Source
from ._method import Unary
from ._observer import UNOBSERVED
from ._rpc.stream import REOPEN_IDLE, Feed, Stream
from ._runtime.log import log
from ._runtime.signal import Signal, Stop, signal_of
from ._runtime.steps import block, blocking, until
from ._values import Data, Payload, Seconds, check_name, check_seconds, from_value, number, to_value
from .errors import Canceled, Deadlock, Error, Lost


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


class Term(Limited):
    """A period of leadership."""

    def __init__(self, source: Source, ask: Ask[Any, Any], grant: Grant) -> None:
        super().__init__(source, ask, grant)
        grant.ended.subscribe(self._on_end)

    def _on_end(self) -> None:
        if isinstance(self._grant.ended.error, Lost) and not self._ask.lease.ended.fired:
            self._core.tasks.spawn(self._leave_session_later())

    async def _leave_session_later(self) -> None:
        """The application may never resign. After a TTL, the next leader no longer waits for that."""
        lease = self._ask.lease
        if not await until((lease.ended, self._running.stopped), lease.ttl) and lease.alive():
            self._ask.leave_session()

    def _observe(self) -> None:
        super()._observe()
        self._running.observe("conclave.term", self.name)
        if self._observation is not UNOBSERVED:
            self._grant.ended.subscribe(self._report_unless_in_block)

    def _report_unless_in_block(self) -> None:
        if not self._running.is_block:
            self._report_end()

    def _observe_block(self) -> None:
        """The term's operation includes its block."""

    def _note_outcome(self, raised: BaseException | None) -> None:
        stopped = isinstance(raised, Canceled) and self.lost.is_set()
        super()._note_outcome(None if stopped else raised)

    @blocking
    async def proclaim(self, value: Data) -> None:
        """Changes the value that observers see."""
        self.check()
        request = api.ProclaimRequest(name=self.name, term=self.token, value=to_value(value))
        await Fence(self).call(self._source.caller, api.PROCLAIM, request)

    @blocking
    async def resign(self) -> None:
        """Ends the term. Raises LockLost if it was lost before. Further calls do nothing."""
        await self._give_up()


_Lead = Callable[[Term], Awaitable[object]]


class _Campaign(Ask[api.CampaignRequest, api.CampaignResponse]):
    method = api.CAMPAIGN
    kind = "term"

    def __init__(
        self, lease: Lease, name: str, value: api.Value, priority: int, limit: dict[str, Any]
    ) -> None:
        super().__init__(lease, f"the leadership of {name!r}")
        self.name = name
        self.value = value
        self.priority = priority
        self.limit = limit

    def request(self, wait: dict[str, Any]) -> api.CampaignRequest:
        request = {"name": self.name, "leaseId": self.lease.id, "value": self.value, **self.limit, **wait}
        return cast(api.CampaignRequest, request | {"priority": self.priority, "separate": True})

    def keys(self, response: api.CampaignResponse) -> list[Key]:
        return [Key("KIND_ELECTION", self.name, number(response, "term"))]

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.RESIGN, {"name": key.name, "term": key.token}


class Election:
    """Elects one leader among the candidates, in FIFO order."""

    def __init__(self, source: Source, name: str, time_limit: Seconds | None) -> None:
        self.name = check_name("leader election", name)
        self._source = source
        self._limit = limit_field(time_limit)

    @blocking
    async def campaign(
        self, value: Data = "", *, timeout: Seconds | None = None, priority: int = 0, stop: Stop | None = None
    ) -> Term:
        """Waits to become the leader. Use the term in a `with` block, or call `resign`.

        A candidate with a higher `priority` is elected first, but does not displace the leader.
        """
        seconds = None if timeout is None else check_seconds("timeout", timeout)
        term = await self._campaign(to_value(value), priority, seconds, signal_of(stop))
        term._observation.start()
        return term

    async def _campaign(self, value: api.Value, priority: int, timeout: float | None, stop: Signal) -> Term:
        if timeout is None and in_term(self._source.caller.core, self.name):
            raise Deadlock(
                f"deadlock: the caller leads {self.name!r}, and waits for its own term to end", "DEADLOCK"
            )
        return await self._source.acquire(
            Term, lambda lease: _Campaign(lease, self.name, value, priority, self._limit), timeout, stop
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

        async def serve(term: Term) -> object:
            with term._observation:
                return outcome(lead(term))

        block(self._lead(serve, value, priority, signal_of(stop)))

    async def _lead(self, lead: _Lead, value: Data, priority: int, stopped: Signal) -> None:
        terms = list[Term]()
        try:
            await self._run(lead, to_value(value), priority, stopped, terms)
        except Error as error:
            if terms:
                mark_ran(error)
            raise

    async def _run(
        self,
        lead: _Lead,
        value: api.Value,
        priority: int,
        stopped: Signal,
        led: list[Term],
    ) -> None:
        async def serve(term: Term) -> object:
            led[:] = [term]
            return await lead(term)

        async def one_term() -> Error | None:
            try:
                term = await self._campaign(value, priority, None, stopped)
            except SETBACKS as error:
                return error
            return await _serve(term, serve, stopped)

        await repeat(self._source.caller.core, one_term, f"campaigning again for {self.name!r}", stopped)

    @blocking
    async def leader(self) -> Leader | None:
        """Returns the current leader, or None."""
        response = await self._source.caller(
            api.GET_ELECTION, api.GetElectionRequest(name=self.name, candidates=1)
        )
        return _leader(response.get("election", {}).get("leader"))

    @blocking
    async def hand_over(self, to: str = "", reason: str = "handover", *, now: bool = False) -> None:
        """Ends the current term. The next leader is the candidate with the identity `to`, or the first one.

        It starts once the former leader has resigned, or after its `ttl`. With `now`, it starts at once.
        """
        caller = self._source.caller
        request = api.HandOverRequest(name=self.name, to=to, reason=reason, now=now)
        request["actor"] = caller.core.config.identity
        await caller.about(f"election {self.name!r}", api.HAND_OVER, request)

    @blocking
    async def observe(self, *, stop: Stop | None = None) -> Stream[Leader | None]:
        """Yields the current leader or None, and then each change of the leader or its value."""
        seen = list[Leader | None]()

        def changes(response: api.ObserveElectionResponse) -> Iterator[Leader | None]:
            leader = _leader(response.get("leader"))
            if seen != [leader]:
                seen[:] = [leader]
                yield leader

        caller = self._source.caller
        feed = Feed(caller.core, api.OBSERVE_ELECTION, lambda: {"name": self.name}, idle=REOPEN_IDLE)
        return await Stream(feed, changes, signal_of(stop))._fill(caller.deadline())


async def _serve(term: Term, lead: _Lead, stopped: Signal) -> Error | None:
    """Runs `lead` for one term. Returns the loss that ended it, if any."""
    # The term lasts until `lead` has returned, so that the next leader does not overlap with it.
    unsubscribe = stopped.subscribe(lambda: term.lost._signal.fire(Canceled("the leader is stopping")))
    rejected, over = None, False
    try:
        term._begin(lambda: over)  # for an exit that an exception has interrupted
        try:
            if rejected := rejection(await lead(term)):
                raise rejected
        except BaseException as error:
            await term._exit(error)
            raise
        await term._exit(None)
    except Exception as error:
        if not rejected and isinstance(loss := term._loss or term.lost.error, Lost):
            if not isinstance(error, Lost):
                log.warning("the leader of %r failed after its term was lost: %r", term.name, error)
            return loss
        if not (stopped.fired and isinstance(error, Canceled)):
            raise
    finally:
        over = True
        unsubscribe()
    return None
