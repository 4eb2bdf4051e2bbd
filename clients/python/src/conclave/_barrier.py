"""Barriers."""

import math
from functools import partial
from typing import Any, Literal, cast

from . import api
from ._grant.grants import Grant, Key
from ._grant.running import enclosed
from ._lease.lease import Lease
from ._lease.tenure import Ask, Source, Tenure
from ._lease.waits import Wait, wait_fields
from ._lock.lock import Reusable
from ._method import Unary
from ._runtime.signal import Signal, Stop, signal_of
from ._runtime.steps import blocking, interruptible
from ._values import Seconds, check_count, check_name, check_seconds, number
from .errors import Error, InvalidArgument

OnLoss = Literal["wait", "break", "shrink"]

_POLICIES = {"wait": "ON_LOSS_UNSPECIFIED", "break": "ON_LOSS_BREAK", "shrink": "ON_LOSS_SHRINK"}


class _Enter(Ask[api.EnterBarrierRequest, api.EnterBarrierResponse]):
    method = api.ENTER_BARRIER
    kind = "barrier"
    completed = False
    """Whether the party has done its work. Otherwise it leaves as lost."""

    def __init__(self, barrier: "Barrier", lease: Lease) -> None:
        super().__init__(lease, f"barrier {barrier.name!r}", barrier.name)
        self.barrier = barrier
        self.party = {"name": barrier.name, "leaseId": lease.id}

    def request(self, wait: dict[str, Any]) -> api.EnterBarrierRequest:
        return cast(api.EnterBarrierRequest, self.party | self.barrier._rules | wait)

    async def run(
        self, request: api.EnterBarrierRequest, wait: float, deadline: float
    ) -> tuple[api.EnterBarrierResponse, list[Grant]]:
        """The round may wait for a renewal of this session (guarantee W8)."""
        done = Signal()
        try:
            self.lease.core.keepers.spawn(self.lease.keeper.renew_early(done))
            return await super().run(request, wait, deadline)
        finally:
            done.fire()

    def keys(self, response: api.EnterBarrierResponse) -> list[Key]:
        return [Key("KIND_BARRIER", self.barrier.name, number(response, "round"))]

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.LEAVE_BARRIER, self.party | {"round": key.token, "lost": not self.completed}


class _AwaitOthers(Wait[Any, api.LeaveBarrierResponse]):
    method = api.LEAVE_BARRIER


class Round(Tenure):
    """A round of a barrier that this process is in. `token` is its number; `lost` is set if it is broken."""

    _ask: _Enter
    _waits = False

    @blocking
    async def leave(self, *, wait: bool = True) -> None:
        """Leaves the round, and waits until all others have left. Further calls do nothing.

        If the wait fails, this party still counts as having left.
        """
        if self._grant.alive():
            self._ask.completed, self._waits = True, wait
        await self._give_up()

    @blocking
    async def give_up(self) -> None:
        """Leaves the round as a lost party, to which the barrier's `on_loss` applies."""
        await self._give_up()

    async def _end_block(self) -> None:
        """Unlike a failed release, a failed wait for the others is raised."""
        if self._raised is None:
            await self._await_work(orderly=True)
            if self._grant.alive():
                self._ask.completed = self._waits = True
                await self._give_up()
                return
        await super()._end_block()

    async def _release(self, done: bool = False) -> None:
        if not self._waits:
            await super()._release(done)
            return
        barrier, key = self._ask.barrier, self._grant.key
        fields, wait, deadline = wait_fields(barrier._timeout, math.inf)
        others = _AwaitOthers(self._ask.lease, self._ask.what)
        leave = partial(others.run, self._ask.release_call(key)[1] | fields, wait, deadline)
        try:
            await enclosed(partial(interruptible, leave, barrier._stop))
        except BaseException as error:
            broken = isinstance(error, Error) and error.reason in ("WAIT_CANCELED", "NOT_HELD")
            failure = key.loss(error, "BROKEN") if broken else error
            self._report_end(failure)
            self._recover()  # leaves without waiting, in case the request has not arrived
            raise failure from None
        self._ask.settled.fire()
        await self._return_session()


class Barrier(Reusable[Round]):
    """Makes parties start and finish a step together. Each `with` block is one party.

    The block starts when all parties have entered, and its exit waits until all have left. A block that
    raises counts as a lost party.
    """

    def __init__(
        self,
        source: Source,
        name: str,
        parties: int,
        on_loss: OnLoss,
        timeout: Seconds | None,
        stop: Stop | None,
    ) -> None:
        super().__init__()
        if on_loss not in _POLICIES:
            raise InvalidArgument(f"on_loss must be one of {list(_POLICIES)}, not {on_loss!r}")
        self.name = check_name("barrier", name)
        self._source = source
        self._rules = {"parties": check_count("parties", parties), "onLoss": _POLICIES[on_loss]}
        self._timeout = None if timeout is None else check_seconds("timeout", timeout, 0.001)
        self._stop = signal_of(stop)

    @blocking
    async def enter(self) -> Round:
        """Waits until all parties have entered. The caller must leave the round, or give it up."""
        return await self._acquire()

    async def _acquire(self) -> Round:
        return await self._source.acquire(
            Round, partial(_Enter, self), self._timeout, self._stop, party=self.name
        )

    def __repr__(self) -> str:
        return f"<Barrier {self.name!r}>"
