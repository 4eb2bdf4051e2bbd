"""Partition groups."""

import inspect
import math
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from .. import api
from .._grant.grants import CHANGED, Grant, Key
from .._grant.owned import after_block, mark_ran
from .._grant.repeat import SETBACKS, repeat
from .._grant.results import outcome
from .._grant.running import cut_short, enclosed, open_blocks
from .._lease.lease import Lease
from .._method import Req, Res, Unary
from .._rpc.call import Caller, call
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import Signal, Stop, interrupted_by, raise_if_fired, signal_of
from .._runtime.steps import T, block, interruptible, until
from .._settings.lifetime import Lifetime
from .._values import check_count, check_name, number
from ..errors import Canceled, Closed, Error, Lost, OutcomeUnknown, _name_subject
from .share import Share

_PATIENCE = 1.0
"""How long a member waits for the rest of its quota, because each change restarts its work."""

_Work = Callable[[Share], Awaitable[object]]


class Partitions:
    """A group whose members divide numbered partitions among them."""

    def __init__(self, caller: Caller, lifetime: Lifetime, name: str, of: int, weight: int) -> None:
        self.name = check_name("partition group", name)
        self._caller = caller
        self._lifetime = lifetime
        self._join = api.JoinGroupRequest(name=name, of=check_count("of", of))
        self._join["weight"] = check_count("weight", weight)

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

    async def _run(self, work: _Work, stopped: Signal) -> None:
        ran = Signal()

        async def serve(share: Share) -> object:
            ran.fire()
            return await work(share)

        try:
            attempt = partial(self._be_member, serve, stopped)
            await repeat(self._caller.core, attempt, f"joining group {self.name!r} again", stopped)
        except Error as error:
            if ran.fired:
                mark_ran(error)
            raise

    async def _be_member(self, work: _Work, stopped: Signal) -> Error | None:
        """Has a session of its own, whose end undoes any request. Returns the setback that has ended it."""
        try:
            opening = partial(Lease.open, self._caller, self._lifetime)
            lease = await interruptible(opening, stopped)
        except SETBACKS as error:
            return error
        member = _Member(self, lease, stopped)
        try:
            return await member.serve(work)
        finally:
            await member.leave()

    def __repr__(self) -> str:
        return f"<Partitions {self.name!r}>"


class _Member:
    """One membership. A *version* is the session's grant for the current share, which ends with a change."""

    def __init__(self, group: Partitions, lease: Lease, stopped: Signal) -> None:
        self._group = group
        self._name = group.name
        self._lease = lease
        self._stopped = stopped
        self._joined = False

    async def serve(self, work: _Work) -> Error | None:
        while True:
            try:
                member, version = await self._wait(self._next_share)
            except (*SETBACKS, OutcomeUnknown) as error:
                if self._stopped.fired or not await self._is_removal(error):
                    return error
                raise
            share = Share(self._lease, version.key, member)
            failure, signal = await self._work_on(share, version, work)
            end = share._grant.ended.error
            if isinstance(end, Lost) and not await self._is_removal(end):
                if failure is not None and not isinstance(failure, Lost):
                    log.warning("the work on group %r failed after a loss: %r", self._name, failure)
                return end
            if end is not None and end.reason != "RELEASED":
                raise failure or after_block(end)
            if signal != CHANGED:
                if failure is None or (self._stopped.fired and isinstance(failure, Canceled)):
                    return None
                raise failure
            if failure is not None and not isinstance(failure, Canceled):
                log.warning("the work on group %r failed during a rebalance: %r", self._name, failure)

    async def _wait(self, steps: Callable[[], Awaitable[T]]) -> T:
        return await enclosed(partial(interruptible, steps, self._stopped, self._lease.ended))

    async def _call(self, method: Unary[Req, Res], request: Req) -> Res:
        """Retries for as long as the session lives."""
        try:
            return await call(self._lease.core, method, request, math.inf)
        except Error as error:
            self._lease.end_if_gone(error)
            _name_subject(error, f"group {self._name!r}")
            raise

    async def _is_removal(self, error: Error) -> bool:
        """Reports whether the membership has ended although its session has not."""
        if not (isinstance(error, Lost) and self._joined and self._lease.alive()):
            return False
        await self._check_session()
        return self._lease.alive()

    async def _check_session(self) -> None:
        """Ends the session here if the server has ended it."""
        with suppress(Error):
            await self._wait(partial(self._call, api.GET_LEASE, api.GetLeaseRequest(leaseId=self._lease.id)))

    async def _read(self) -> tuple[api.GroupMember, Key]:
        request = api.GetGroupRequest(name=self._name, leaseId=self._lease.id)
        member = (await self._call(api.GET_GROUP, request))["group"]["members"][0]
        return member, Key("KIND_PARTITIONS", self._name, number(member, "revision"))

    async def _next_share(self) -> tuple[api.GroupMember, Grant]:
        """Yields the surplus, and waits for partitions. No code runs on any of them meanwhile."""
        lease, signals, patience = self._lease, self._lease.core.signals(), _PATIENCE
        if not self._joined:
            await self._call(api.JOIN_GROUP, self._group._join | {"leaseId": lease.id})
            self._joined = True
        while True:
            sent = now()
            member, key = await self._read()
            if surplus := member.get("surplus"):
                request = api.YieldPartitionsRequest(name=self._name, leaseId=lease.id, partitions=surplus)
                await self._call(api.YIELD_PARTITIONS, request)
                continue
            (version,) = await lease.admit([key], sent)
            owned = sum(number(r, "last") - number(r, "first") + 1 for r in member.get("partitions", []))
            if not owned:
                await until((version.ended, *signals))
            elif owned < number(member, "quota"):
                began = now()
                await until((version.ended, *signals), patience)
                patience -= now() - began
            raise_if_fired(signals)
            if version.alive():
                return member, version
            _raise_unless_changed(version)

    async def _work_on(self, share: Share, version: Grant, work: _Work) -> tuple[Exception | None, str]:
        """Returns the failure of the code, and the reason of the first signal to it."""
        signal = share.lost._signal

        async def checked(share: Share) -> object:
            try:
                return await work(share)
            except Exception:
                if not signal.fired:  # a guarded write can find a loss before its signal arrives
                    await self._check_session()
                raise

        unsubscribe = self._stopped.subscribe(lambda: signal.fire(Canceled("the member is stopping")))
        following = self._lease.core.tasks.spawn(self._follow(share, version))
        pid = os.getpid()
        try:
            failure = await share._run(checked)
        finally:
            unsubscribe()
        if os.getpid() != pid and (loss := self._lease.ended.error):
            raise failure or after_block(loss)  # the child of a fork has no follower, and must not join
        await until((following,))  # so that the session never has two versions
        return failure, signal.error.reason if signal.error else ""

    async def _follow(self, share: Share, version: Grant) -> None:
        """Signals a change, and keeps following, because a removal may come before the code has ended."""
        grant = share._grant
        try:
            while await until((version.ended, grant.ended)) and not grant.ended.fired:
                _raise_unless_changed(version)
                share.lost._signal.fire(version.ended.error)
                with interrupted_by(grant.ended):
                    sent = now()
                    (version,) = await self._lease.admit([(await self._read())[1]], sent)
        except Error as error:
            reported = isinstance(error, Lost | Closed) and not error.info
            grant.ended.fire(error if reported else grant.key.loss(error))
        finally:
            version.ended.fire(version.key.released())

    async def leave(self) -> None:
        lease = self._lease
        try:
            if self._joined and lease.alive() and not lease.supervisor.blocks():
                request = api.LeaveGroupRequest(name=self._name, leaseId=lease.id)
                leave = partial(
                    interruptible, partial(self._group._caller, api.LEAVE_GROUP, request), lease.ended
                )
                with suppress(Error):  # the end of the session has the same effect
                    await cut_short(leave, open_blocks())
        except BaseException:
            lease.discard()
            raise
        await lease.close(patience=0)


def _raise_unless_changed(version: Grant) -> None:
    if (error := version.ended.error) and error.reason != CHANGED:
        raise error
