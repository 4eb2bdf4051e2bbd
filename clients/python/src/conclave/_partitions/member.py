"""One membership of a group, and the form that calls a function with its whole share."""

import math
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from .. import api
from .._grant.grants import CHANGED, Grant, Key
from .._grant.owned import after_block
from .._grant.repeat import SETBACKS
from .._grant.running import cut_short, enclosed, open_blocks
from .._lease.lease import Lease
from .._method import Req, Res, Unary
from .._rpc.call import Caller, call
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import T, interruptible, until
from .._values import number
from ..errors import Canceled, Closed, Error, Lost, OutcomeUnknown, _name_subject
from .share import Share, Work

_PATIENCE = 1.0
"""How long a member waits for the rest of its quota, because each change restarts its work."""


class Member:
    """One membership. A *version* is the session's grant for the current share, which ends with a change."""

    def __init__(self, caller: Caller, join: api.JoinGroupRequest, lease: Lease, stopped: Signal) -> None:
        self.name = join["name"]
        self.generation = 0
        self._caller = caller
        self._join = join
        self.lease = lease
        self.stopped = stopped
        self._joined = False

    async def serve(self, work: Work) -> Error | None:
        while True:
            try:
                member, version = await self.wait(self._next_share)
            except (*SETBACKS, OutcomeUnknown) as error:
                if self.stopped.fired or not await self.is_removal(error):
                    return error
                raise
            share = Share(self.lease, version.key, member["partitions"], self.generation)
            failure, signal = await self._work_on(share, version, work)
            end = share._grant.ended.error
            if isinstance(end, Lost) and not await self.is_removal(end):
                if failure is not None and not isinstance(failure, Lost):
                    log.warning("the work on group %r failed after a loss: %r", self.name, failure)
                return end
            if end is not None and end.reason != "RELEASED":
                raise failure or after_block(end)
            if signal != CHANGED:
                if failure is None or (self.stopped.fired and isinstance(failure, Canceled)):
                    return None
                raise failure
            if failure is not None and not isinstance(failure, Canceled):
                log.warning("the work on group %r failed during a rebalance: %r", self.name, failure)

    async def wait(self, steps: Callable[[], Awaitable[T]]) -> T:
        return await enclosed(partial(interruptible, steps, self.stopped, self.lease.ended))

    async def _call(self, method: Unary[Req, Res], request: Req) -> Res:
        """Retries for as long as the session lives."""
        try:
            return await call(self.lease.core, method, request, math.inf)
        except Error as error:
            self.lease.end_if_gone(error)
            _name_subject(error, f"group {self.name!r}")
            raise

    async def is_removal(self, error: Error) -> bool:
        """Reports whether the membership was broken, or has ended although its session has not."""
        if error.reason == "BROKEN":
            return True
        if not (isinstance(error, Lost) and self._joined and self.lease.alive()):
            return False
        await self._check_session()
        return self.lease.alive()

    async def _check_session(self) -> None:
        """Ends the session here if the server has ended it."""
        with suppress(Error):
            await self.wait(partial(self._call, api.GET_LEASE, api.GetLeaseRequest(leaseId=self.lease.id)))

    async def read(self, after: int = 0) -> tuple[api.GroupMember, Key]:
        """Joins unless it has, and returns its share without the partitions up to a revision."""
        if not self._joined:
            await self._call(api.JOIN_GROUP, self._join | {"leaseId": self.lease.id})
            self._joined = True
        request = api.GetGroupRequest(name=self.name, leaseId=self.lease.id, afterRevision=after)
        group = (await self._call(api.GET_GROUP, request))["group"]
        member, self.generation = group["members"][0], number(group, "generation")
        return member, Key("KIND_PARTITIONS", self.name, number(member, "revision"))

    async def give_up(self, partitions: list[api.PartitionRange], leaving: bool = False) -> None:
        request = api.YieldPartitionsRequest(name=self.name, leaseId=self.lease.id, partitions=partitions)
        await self._call(api.YIELD_PARTITIONS, request | {"leaving": leaving})

    async def _next_share(self) -> tuple[api.GroupMember, Grant]:
        """Yields the surplus, and waits for partitions. No code runs on any of them meanwhile."""
        lease, signals, patience = self.lease, self.lease.core.signals(), _PATIENCE
        while True:
            sent = now()
            member, key = await self.read()
            if surplus := member.get("surplus"):
                await self.give_up(surplus)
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
            raise_unless_changed(version)

    async def _work_on(self, share: Share, version: Grant, work: Work) -> tuple[Exception | None, str]:
        """Returns the failure of the code, and the reason of the first signal to it."""
        signal = share.lost._signal

        async def checked(share: Share) -> object:
            try:
                return await work(share)
            except Exception:
                if not signal.fired:  # a guarded write can find a loss before its signal arrives
                    await self._check_session()
                raise

        unsubscribe = self.stopped.subscribe(lambda: signal.fire(Canceled("the member is stopping")))
        following = self.lease.core.tasks.spawn(self._follow(share, version))
        pid = os.getpid()
        try:
            failure = await share._run(checked)
        finally:
            unsubscribe()
        if os.getpid() != pid and (loss := self.lease.ended.error):
            raise failure or after_block(loss)  # the child of a fork has no follower, and must not join
        await until((following,))  # so that the session never has two versions
        return failure, signal.error.reason if signal.error else ""

    async def _follow(self, share: Share, version: Grant) -> None:
        """Signals a change, and keeps following, because a removal may come before the code has ended."""
        grant = share._grant
        try:
            while await until((version.ended, grant.ended)) and not grant.ended.fired:
                raise_unless_changed(version)
                share.lost._signal.fire(version.ended.error)
                with interrupted_by(grant.ended):
                    sent = now()
                    (version,) = await self.lease.admit([(await self.read())[1]], sent)
        except Error as error:
            reported = isinstance(error, Lost | Closed) and not error.info
            grant.ended.fire(error if reported else grant.key.loss(error))
        finally:
            version.ended.fire(version.key.released())

    async def leave(self) -> None:
        lease = self.lease
        try:
            if self._joined and lease.alive() and not lease.supervisor.blocks():
                request = api.LeaveGroupRequest(name=self.name, leaseId=lease.id)
                leave = partial(interruptible, partial(self._caller, api.LEAVE_GROUP, request), lease.ended)
                with suppress(Error):  # the end of the session has the same effect
                    await cut_short(leave, open_blocks())
        except BaseException:
            lease.discard()
            raise
        await lease.close(patience=0)


def raise_unless_changed(version: Grant) -> None:
    if (error := version.ended.error) and error.reason != CHANGED:
        raise error
