"""The renewal of a lease."""

import math
from collections import deque
from dataclasses import dataclass
from typing import Protocol

from .. import api
from .._grant.grants import Grant, Grants
from .._rpc.call import with_namespace
from .._rpc.core import Core, OpenLease, renewing
from .._rpc.nodes import Node
from .._rpc.retry import is_transient
from .._runtime.clock import MAX_SLEEP, Backoff, jitter, now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by
from .._runtime.steps import until
from .._values import encode, number
from ..errors import Error, SessionLost

MAX_CHECKED = 1000
"""How many grants one request can check."""


class Renewable(OpenLease, Protocol):
    """What a keeper needs of its lease."""

    core: Core
    id: int
    ttl: float
    grants: Grants

    @property
    def until(self) -> float: ...
    def check_cluster(self, cluster: int) -> None: ...
    def end_if_unnoticed(self, sent: float) -> None: ...
    def extend(self, sent: float, ttl: float, /) -> None: ...
    def tend(self) -> None: ...
    def end_if_gone(self, error: Error) -> None: ...
    async def confirm(self, grants: list[Grant]) -> None: ...
    async def apply_check(self, grants: list[Grant], checked: api.GrantCheck) -> None: ...


@dataclass(eq=False)
class _Attempt:
    node: Node
    left: Signal
    """Fires when the client leaves the node's connections."""
    sent: float
    obsolete: Signal
    """Fires when another attempt has succeeded, or the session has ended."""
    shared: bool
    """Whether it uses the pipeline. After a silence there, the next attempt does not."""
    revision: float = 0
    error: Error | None = None


class Keeper:
    """Renews a lease until it ends. The attempts are other tasks, so it signals the expiry on time."""

    def __init__(self, lease: Renewable, granted: float) -> None:
        self._lease = lease
        self._results: deque[_Attempt] = deque()
        self._arrived = Signal()
        self._renewing = False
        self._revision = 0.0  # of the last acknowledged renewal
        self.fresh = Signal()
        """Fires once the lease is ready for use. A slow grant must be renewed first."""
        self._due = now()
        if now() - granted <= lease.ttl / 10:
            self._due = granted + self._interval()
            self.fresh.fire()

    def may_follow(self, token: int) -> bool:
        """Reports whether a renewal may have been committed after the grant of a token."""
        return self._renewing or token <= self._revision

    async def run(self) -> None:
        lease = self._lease
        try:
            while lease.alive():
                lease.tend()
                if now() >= self._due:
                    await self._renew()
                else:
                    await self._next_result()
        finally:
            lease.ended.fire(SessionLost("the session can no longer be renewed"))
            if isinstance(error := lease.ended.error, SessionLost):
                lease.core.leases.discard(lease)
                log.warning("session %d is lost: %s", lease.id, error)

    async def renew_early(self, done: Signal) -> None:
        """Triggers renewals, with growing pauses, until `done` fires. It must run on the thread of `run`."""
        began = now()
        while not await until((done, self._lease.ended), max(0.25, (now() - began) / 20)):
            if not self._renewing:
                self._due = now()
                self._arrived.fire()

    def _interval(self) -> float:
        return self._lease.ttl / 3 * jitter.uniform(0.9, 1)

    async def _next_result(self) -> _Attempt | None:
        if not self._results:
            self._arrived, left = Signal(), min(self._due, self._lease.until) - now()
            await until((self._arrived, self._lease.ended), min(left, MAX_SLEEP))
        return self._results.popleft() if self._results else None

    async def _renew(self) -> None:
        """Makes attempts until one succeeds. A slow attempt stays open: the cluster may only be slow."""
        lease, obsolete, backoff = self._lease, Signal(), Backoff(free=1)
        awaited: _Attempt | None = None
        self._renewing = True  # before any attempt lists the grants
        try:
            while lease.alive():
                if now() >= self._due:
                    if awaited is not None:
                        log.warning(
                            "session %d: no response to a renewal from %s", lease.id, awaited.node.url
                        )
                        lease.core.nodes.reconnect(awaited.node, awaited.left)
                    awaited = self._begin(obsolete, shared=awaited is None or not awaited.shared)
                attempt = await self._next_result()
                if attempt is None or attempt.obsolete is not obsolete:
                    continue
                if attempt.error is None:
                    self._revision = attempt.revision
                    lease.extend(attempt.sent, lease.ttl)
                    self._renewing, self._due = False, attempt.sent + self._interval()
                    self.fresh.fire()
                    return
                if attempt is awaited:
                    report = log.debug if backoff.failures else log.warning
                    report("session %d: a renewal failed; retrying: %s", lease.id, attempt.error)
                    delay = max(backoff.next(), attempt.error.retry_after)
                    awaited, self._due = None, now() + min(delay, lease.ttl / 10)
        finally:
            obsolete.fire()

    def _begin(self, obsolete: Signal, shared: bool) -> _Attempt:
        core = self._lease.core
        attempt = _Attempt(*core.nodes.current, now(), obsolete, shared)
        self._due = attempt.sent + max(self._lease.ttl / 5, 0.02)
        core.keepers.spawn(self._send(attempt))
        return attempt

    async def _send(self, attempt: _Attempt) -> None:
        renewing.set(True)
        try:
            with interrupted_by(attempt.obsolete):
                attempt.revision = await self._renew_at(attempt.node, attempt.sent, attempt.shared)
        except Error as error:
            attempt.error = error
            self._lease.end_if_gone(error)
            if is_transient(error) and error.reason != "OVERLOADED" and not attempt.obsolete.fired:
                self._lease.core.nodes.fail_over(attempt.node)
        self._results.append(attempt)
        self._arrived.fire()

    async def _renew_at(self, node: Node, sent: float, shared: bool) -> float:
        """Renews the lease and confirms all its grants. Returns the revision of the renewal."""
        lease, core = self._lease, self._lease.core
        grants, signals = lease.grants.list(), core.signals()
        deadline = lease.until  # so that no node renews a lease that the client has given up
        listed = grants[:MAX_CHECKED]
        request: api.RenewLeaseRequest = {"leaseId": lease.id, "check": [g.key.message() for g in listed]}
        body = encode(await with_namespace(core, api.RENEW_LEASE, request, deadline))

        async def post(token: str) -> api.RenewLeaseResponse:
            response: api.RenewLeaseResponse
            response, _ = await node.renewals.post(
                api.RENEW_LEASE.name, body, token, deadline, signals, shared=shared
            )
            return response

        renewed = await core.login.send(node, post, deadline, signals)
        lease.check_cluster(number(renewed, "clusterId"))
        if renewed.get("disconnected"):
            lease.end_if_unnoticed(sent)
            raise Error("the session is disconnected")
        if "ttl" not in renewed:
            raise Error("the response to a renewal is incomplete")
        if "checked" in renewed:
            await lease.apply_check(listed, renewed.get("checked", {}))
            grants = grants[len(listed) :]
        await lease.confirm(grants)
        return number(renewed, "revision") or math.inf
