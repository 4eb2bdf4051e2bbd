"""Partition groups."""

import hashlib
import inspect
from collections.abc import Awaitable, Callable
from contextvars import copy_context
from functools import partial

from .. import api
from .._grant.owned import mark_ran
from .._grant.repeat import SETBACKS, repeat
from .._grant.results import outcome
from .._lease.lease import Lease
from .._rpc.call import Caller
from .._rpc.stream import REOPEN_IDLE, Feed, Stream
from .._runtime.signal import Signal, Stop, signal_of
from .._runtime.steps import Steps, block, blocking, interruptible
from .._runtime.threads import Threads
from .._settings.lifetime import Lifetime
from .._values import Data, check_count, check_name, to_value
from ..errors import Error, InvalidArgument
from .each import Calls, Dispatcher, Spawn
from .member import Member
from .owners import Owners, Ownership
from .share import Partition, Share, Work

_Serve = Callable[[Member, Work], Awaitable[Error | None]]
"""Runs the application's code during one membership. Returns the setback that has ended it."""


class Partitions:
    """A group whose members divide numbered partitions among them."""

    def __init__(
        self, caller: Caller, lifetime: Lifetime, name: str, of: int, weight: int, value: Data
    ) -> None:
        self.name = check_name("partition group", name)
        self._caller = caller
        self._lifetime = lifetime
        self._join = api.JoinGroupRequest(name=name, of=check_count("of", of))
        self._join["weight"] = check_count("weight", weight)
        if value != "":
            self._join["value"] = to_value(value)

    def run(self, work: Callable[[Share], object], *, stop: Stop | None = None) -> None:
        """Joins the group, and calls `work(share)` with each share of this member that is not empty.

        `work` must return when `share.lost` is set: at a rebalance, a loss or `stop`. Its error is then
        ignored, and no partition moves until `work` returns, unless the session expires. After a lost session
        or an outage, `run` joins again. If `work` returns or raises before `share.lost` is set, `run` leaves
        the group and does the same. It raises Lost if an administrator removes the member.
        """
        if inspect.iscoroutinefunction(work):
            raise TypeError("work is a coroutine function; use conclave.aio.Client")

        async def serve(share: Share) -> object:
            with share._running.observation:
                return outcome(work(share))

        block(self._run(serve, signal_of(stop)))

    def run_each(self, work: Callable[[Partition], object], *, stop: Stop | None = None) -> None:
        """Joins the group, and calls `work(partition)` in a thread for each partition that this member owns.

        `work` must return when `partition.lost` is set. A rebalance sets that only for the partitions that
        move, and each moves once its own call has ended. If `work` returns or raises before that, its error
        is logged, and it is called again after a backoff of up to 10 s. Two calls for one partition never
        overlap. After a lost session or an outage, `run_each` joins again once all calls have ended. It
        returns after `stop`, and raises Lost if an administrator removes the member.
        """
        if inspect.iscoroutinefunction(work):
            raise TypeError("work is a coroutine function; use conclave.aio.Client")

        async def serve(share: Share) -> object:
            with share._running.observation:
                return outcome(work(share.guard(share.partitions[0])))

        threads, context = Threads(), copy_context()

        def spawn(steps: Callable[[], Steps[None]]) -> Signal:
            return threads.spawn(lambda: context.copy().run(block, steps()))

        try:
            block(self._run_each(serve, spawn, signal_of(stop)))
        finally:
            threads.close(0)

    def partition_of(self, key: Data) -> int:
        """Returns the partition of a key, which is the same in every client. It sends nothing."""
        try:
            digest = hashlib.sha256(key.encode() if isinstance(key, str) else key).digest()
        except UnicodeEncodeError:
            raise InvalidArgument("the key contains an unpaired surrogate") from None
        return int.from_bytes(digest[:4], "big") % self._join["of"]

    @blocking
    async def observe(self, *, stop: Stop | None = None) -> Stream[Ownership]:
        """Yields the owner of every partition, and then each change. It does not join the group.

        After a reconnect, it continues with the owners at that time. Only a guard proves that one is current.
        """
        request = partial(api.ObserveGroupRequest, name=self.name, of=self._join["of"])
        feed = Feed(self._caller.core, api.OBSERVE_GROUP, request, idle=REOPEN_IDLE)
        return await Stream(feed, Owners().changes, signal_of(stop))._fill(self._caller.deadline())

    async def _run(self, work: Work, stopped: Signal) -> None:
        await self._take_part(Member.serve, work, stopped)

    async def _run_each(self, work: Work, spawn: Spawn, stopped: Signal) -> None:
        calls = Calls(spawn)
        try:
            await self._take_part(lambda member, code: Dispatcher(member, code, calls).run(), work, stopped)
        finally:
            await calls.wait()

    async def _take_part(self, serve: _Serve, work: Work, stopped: Signal) -> None:
        ran = Signal()

        async def counted(share: Share) -> object:
            ran.fire()
            return await work(share)

        try:
            attempt = partial(self._be_member, serve, counted, stopped)
            await repeat(self._caller.core, attempt, f"joining group {self.name!r} again", stopped)
        except Error as error:
            if ran.fired:
                mark_ran(error)
            raise

    async def _be_member(self, serve: _Serve, work: Work, stopped: Signal) -> Error | None:
        """Has a session of its own, whose end undoes any request. Returns the setback that has ended it."""
        try:
            opening = partial(Lease.open, self._caller, self._lifetime)
            lease = await interruptible(opening, stopped)
        except SETBACKS as error:
            return error
        member = Member(self._caller, self._join, lease, stopped)
        try:
            return await serve(member, work)
        finally:
            await member.leave()

    def __repr__(self) -> str:
        return f"<Partitions {self.name!r}>"
