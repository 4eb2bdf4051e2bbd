"""A session's lease: its grant, the confirmation of what it holds, and its end."""

import itertools
import math
import os
import threading
from collections.abc import Awaitable, Callable, Hashable
from typing import Any

from .. import api
from .._grant.grants import Expiring, Grant, Grants, Key, loss_of
from .._grant.running import Supervisor
from .._method import Unary
from .._rpc.call import Caller, call
from .._rpc.core import REVOKE_TIMEOUT, Core, outlives_close, renewing
from .._rpc.stream import Feed
from .._runtime.clock import Backoff, margin, now, slack
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import T, blocked_thread, pause, until
from .._settings.lifetime import Lifetime
from .._values import from_duration, number, to_duration
from ..errors import Closed, Error, Lost, NotFound, OutcomeUnknown, SessionLost, Unavailable
from .keeper import MAX_CHECKED, Keeper
from .presence import Presence

_BLOCK_PATIENCE = 2.0
_SHARED_THREAD = (
    "%s runs renewals on the application's thread, so a call that does not yield, such as a query of a C "
    "database driver, can lose a lock unnoticed; choose a ttl of twice the longest such call, and use guards"
)


class Lease(Expiring):
    def __init__(self, core: Core, granted: api.GrantLeaseResponse, sent: float, grace: float) -> None:
        super().__init__()
        self.core = core
        self.id = number(granted, "leaseId")
        self.ttl = from_duration(granted["ttl"])
        self.cluster = number(granted, "clusterId")
        self.grace = grace
        self._presence = Presence(self) if grace else None
        self._cutoff = math.inf  # when the server has reported a disconnect
        self.grants = Grants(self)
        self.supervisor = Supervisor(core, self, self.ttl, self._settle)
        self.claims_jobs = False
        self.endings: dict[Signal, Hashable] = {}
        """The open releases and cancellations of what the session itself holds or awaits, with its name."""
        self.asks = itertools.count(1)
        self.extend(sent, self.ttl)
        self.keeper = Keeper(self, sent)
        self._listeners = itertools.count()
        self._listening = False
        self._unreleased: dict[Grant, bool] = {}  # what it held when it was closed
        self._owing_pid = os.getpid()  # the process that has yet to revoke it or give up its grants, or 0
        telemetry, ended = core.telemetry, self.ended
        ended.subscribe(lambda: telemetry.report_loss(ended.error, "conclave.session.lost"))

    @property
    def cutoff(self) -> float:
        """The limit of hold-until while the session is disconnected."""
        if self._presence is None:
            return self._cutoff
        return min(self._cutoff, self._presence.broken_at + self.grace * 3 / 4)

    @property
    def until(self) -> float:
        return min(self._renewed_until, self.cutoff)

    @until.setter
    def until(self, until: float) -> None:
        self._renewed_until = until

    @classmethod
    async def open(cls, caller: Caller, lifetime: Lifetime) -> "Lease":
        core, deadline, backoff = caller.core, caller.deadline(), Backoff()
        library = threading.get_ident.__module__.partition(".")[0]  # gevent and eventlet replace it
        if library != "_thread" and core.warn_once(_SHARED_THREAD, library):
            log.flush()  # the first block may keep the logger from running too
        while True:
            raise_if_fired([core.closing])
            sent = now()
            try:
                granted = await call(
                    core,
                    api.GRANT_LEASE,
                    api.GrantLeaseRequest(ttl=to_duration(lifetime.ttl), card=core.card),
                    deadline,
                )
            except OutcomeUnknown as error:  # an unused lease has no effect
                raise Unavailable("cannot open a session: the cluster did not respond in time") from error
            lease = cls(core, granted, sent, lifetime.grace)
            try:  # the attachments are further requests, so they have their own timeout
                if await lease._start(caller.deadline() if lease.grace else deadline):
                    return lease
            except BaseException:
                lease.discard()
                raise
            lease.discard()
            raise_if_fired([core.closing])
            if now() >= deadline:
                raise Unavailable(f"cannot open a session: {lease._obstacle()}")
            log.warning("a new session expired before its first use; opening another")
            await pause(backoff.next(), core.signals())

    async def _start(self, deadline: float) -> bool:
        self.core.leases.add(self)
        raise_if_fired([self.core.closing])
        self.core.keepers.spawn(self.keeper.run())
        self.core.nodes.current[0].renewals.prepare(self.core.login.token)  # while descriptors are left
        signals, steps = self.core.signals(), [self.keeper.fresh]
        if self._presence is not None:
            self._presence.start(deadline)
            steps.append(self._presence.ready)
        for step in steps:
            if not step.fired:
                await until((step, self.ended, *signals), deadline - now())
                raise_if_fired(signals)
        return all(step.fired for step in steps) and self.alive()

    def _obstacle(self) -> str:
        if self._presence is None or self._presence.ready.fired:
            return "the cluster responds too slowly for its ttl"
        return (
            f"the streams of release_on_disconnect are not attached: {self._presence.failure or 'timed out'}"
        )

    def expired(self, late: float) -> Error:
        message = "the session expired, because no renewal was acknowledged in time"
        if self.cutoff < self._renewed_until:
            message = (
                f"the session expired, because it was disconnected (release_on_disconnect={self.grace:g})"
            )
        if late > 2:
            message += f"; this process was stalled or suspended for at least {late:.1f} s"
        return SessionLost(message, "SESSION_EXPIRED")

    def check(self) -> None:
        if not self.alive():
            raise_if_fired([self.ended])

    def tend(self) -> None:
        self.supervisor.tend()

    def reschedule(self) -> None:
        self.supervisor.reschedule()

    def check_cluster(self, cluster: int) -> None:
        self.cluster = self.cluster or cluster
        if cluster not in (0, self.cluster):
            raise SessionLost("its cluster has been replaced by another one")

    def end_if_unnoticed(self, sent: float) -> None:
        """Handles a renewal that has found the session disconnected, for an unknown time."""
        if self._presence is None or not self._presence.was_broken(sent):
            self._end_disconnected()

    def _end_disconnected(self) -> None:
        self._cutoff = min(self._cutoff, now())
        self.alive()
        self.reschedule()

    def abandon(self, why: str) -> None:
        """Stops the renewals, which would otherwise keep a grant that nobody uses."""
        if self.alive():
            self.supervisor.abandoned = True
            self.ended.fire(SessionLost(why))

    def end_if_gone(self, error: Error) -> None:
        if error.reason in ("LEASE_NOT_FOUND", "SESSION_LOST") and error.info and self.cutoff < math.inf:
            self._end_disconnected()
        elif error.reason in ("LEASE_NOT_FOUND", "NAMESPACE_NOT_FOUND", "SESSION_LOST"):
            self.ended.fire(SessionLost(f"the server has ended the session: {error}"))

    async def admit(self, keys: list[Key], sent: float, lost: bool = False) -> list[Grant]:
        """Records the grants of a response, and confirms those that may have been broken since."""
        if any(key.token <= 0 for key in keys):
            raise Error("the response has no valid fencing token")
        grants = [self.grants.add(key) for key in keys]
        try:
            if grants and self._presence is None:
                self.listen()
            slow = now() - sent > slack(self.ttl)
            if lost or slow:
                await self.confirm([g for g in grants if lost or self.keeper.may_follow(g.key.token)])
        except BaseException:
            for grant in grants:
                grant.ended.fire(grant.key.loss("it could not be confirmed"))
            raise
        return grants

    async def confirm(self, grants: list[Grant]) -> None:
        """Returns once each grant is known to be held, or has been ended."""
        for start in range(0, len(grants), MAX_CHECKED):
            part = grants[start : start + MAX_CHECKED]
            request: api.GetLeaseRequest = {"leaseId": self.id, "check": [g.key.message() for g in part]}
            try:
                with interrupted_by(self.ended):
                    response = await call(self.core, api.GET_LEASE, request, math.inf)
            except Error as error:
                self.end_if_gone(error)
                raise
            if "checked" not in response:
                raise Error("the response has no result of the grant check", "INTERNAL")
            await self.apply_check(part, response["checked"])

    async def apply_check(self, grants: list[Grant], checked: api.GrantCheck) -> None:
        losses = {Key.of(lost): lost for lost in checked.get("lost", [])}
        explained = now() + min(0.1, slack(self.ttl))
        for grant in grants:
            if lost := losses.get(grant.key):
                if (
                    self._listening
                    and "reason" not in lost
                    and lost.get("cause") != "changed"
                    and now() < explained
                ):
                    await until(
                        (grant.ended,), explained - now()
                    )  # the stream has the reason for a recent break
                grant.lose(loss_of(lost))

    def listen(self) -> None:
        """Opens the loss stream of a session without presence streams, once."""
        if next(self._listeners) == 0:
            self.core.tasks.spawn(self._listen())

    async def _listen(self) -> None:
        """Learns of losses sooner than the next renewal would. Safety does not depend on it."""
        feed = Feed(self.core, api.WATCH_LEASE, lambda: {"leaseId": self.id}, optional=True)
        backoff = Backoff()
        while not self.ended.fired:
            try:
                response = await feed.read(math.inf, self.ended) or {}
            except Error as error:
                self._listening = False
                self.end_if_gone(error)
                if not self.ended.fired:
                    report = log.warning if backoff.failures == 10 else log.debug
                    report("the loss stream failed; renewals detect losses until it reopens: %s", error)
                    await until((self.ended,), backoff.next())
                continue
            self.apply_losses(response, feed.is_first)
        feed.close()

    def apply_losses(self, response: api.WatchLeaseResponse, first: bool) -> bool:
        """Handles a message of WatchLease, and reports whether it has the end of the session."""
        self._listening, losses = True, response.get("lost", [])
        if first and self.grants.list():
            self.core.tasks.spawn(self._find_missed_losses())
        for lost in reversed(losses):  # the end of the session comes last
            if (lost.get("cause"), lost.get("reason")) == ("session expired", "disconnected"):
                self._end_disconnected()
            elif "kind" in lost:
                self.grants.lose(Key.of(lost), loss_of(lost))
            else:
                self.ended.fire(loss_of(lost))
        return any("kind" not in lost for lost in losses)

    async def _find_missed_losses(self) -> None:
        try:
            await self.confirm(self.grants.list())
        except Error as error:
            log.debug("cannot check the grants; the next renewal does: %s", error)

    async def close(self, patience: float = _BLOCK_PATIENCE, thread: int | None = None) -> None:
        """Ends the session in this process, and revokes its lease once no block runs under its grants.

        It waits for the blocks for `patience`, except the blocks of `thread`, by default the current thread.
        """
        deadline = now() + patience
        self.end()
        await self._settle()
        if self in self.core.leases:
            await self.supervisor.await_blocks(deadline, thread or blocked_thread())

    def discard(self) -> None:
        """Closes the session without waiting for the server."""
        self.end()
        if self in self.core.leases or self._may_give_up_grants():
            self.core.tasks.spawn(self._settle())

    def end(self, error: Error | None = None) -> None:
        """Stops the renewals, and signals the blocks."""
        if self.alive():  # reads the clock, because an expired session must not be revoked
            self._unreleased = dict.fromkeys(self.grants.list(), True)
            self.ended.fire(error or Closed("the session is closed", "SESSION_CLOSED"))
        self.supervisor.closed.fire()

    async def _settle(self) -> None:
        """Revokes a closed session. While it has open blocks, this releases only its other grants."""
        if not (in_use := {block.grant for block in self.supervisor.blocks()}):
            revoked = await self.give_up(api.REVOKE_LEASE, {"leaseId": self.id}, f"session {self.id}")
            if revoked and self._presence is not None:
                self._presence.close()
            if not revoked and self._may_give_up_grants():
                self.core.tasks.spawn(self._give_up_grants())
            self._owing_pid = 0
            self.core.leases.discard(self)
            return
        for grant in self._unreleased.copy():
            unused = grant not in in_use and self._unreleased.pop(grant, False)
            if unused and grant.release and not await self.give_up(*grant.release, grant.key):
                return

    def _may_give_up_grants(self) -> bool:
        return self._owing_pid == os.getpid() and self.supervisor.will_expire and not self.core.closing.fired

    async def _give_up_grants(self) -> None:
        """Ends its locks, terms and partitions as its expiry would. It retries until the client is closed."""
        try:
            await call(self.core, api.ABANDON_LEASE, api.AbandonLeaseRequest(leaseId=self.id), math.inf)
        except Error as error:
            log.debug("the grants of session %d end when it expires: %s", self.id, error)

    def lingers(self) -> bool:
        """Reports whether the session is closed, but a block delays its revocation."""
        closed = self.ended.fired and isinstance(self.ended.error, Closed) and self in self.core.leases
        return closed and now() < self.until and bool(self.supervisor.blocks())

    async def persist(self, send: Callable[[float], Awaitable[T]]) -> T:
        """Calls `send` with a deadline: unlimited while the session lives, and short while it lingers."""
        try:
            with interrupted_by(self.ended):
                return await send(math.inf)
        except Closed:
            if not self.lingers():
                raise
        outer = outlives_close.set(True)
        try:
            return await send(now() + REVOKE_TIMEOUT)
        finally:
            outlives_close.reset(outer)

    async def give_up(self, method: Unary[Any, Any], request: dict[str, Any], what: object) -> bool:
        """Makes a call for a closed session, even if the client is closed, but not for a lost one."""
        if self not in self.core.leases or isinstance(self.ended.error, SessionLost) or now() >= self.until:
            return False
        outer = outlives_close.set(True), renewing.set(True)
        try:
            await call(self.core, method, request, min(now() + REVOKE_TIMEOUT, self.until + margin(self.ttl)))
        except (Lost, NotFound):
            pass  # it has already ended
        except Error as error:
            log.warning("cannot give up %s; it expires within %g s: %s", what, self.ttl, error)
            return False
        finally:
            for token in outer:
                token.var.reset(token)
        return True
