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
    """Fires when the client leaves the connections that it used at that time."""
    sent: float
    obsolete: Signal
    """Fires when another attempt has succeeded, or the session has ended."""
    shared: bool
    """Whether it uses the pipeline. After a silence there, the next attempt does not."""
    routine: bool
    """Whether nothing waits for it, so that it may share a later commit."""
    answered: float = 0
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
        self.has_instances = False
        self.instances_digest = 0
        """What the last renewal has reported if `has_instances` is set; 0 if that is unknown."""
        self.fresh = Signal()
        """Fires once the lease is ready for use. A slow grant must be renewed first."""
        self._due, self._routine = now(), False
        if now() - granted <= lease.ttl / 10:
            self._due, self._routine = granted + self._interval(), True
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
                self._due, self._routine = now(), False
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
        tried: list[_Attempt] = []
        self._renewing = True  # before any attempt lists the grants
        try:
            while lease.alive():
                if now() >= self._due:
                    tried.append(self._begin(obsolete, tried))
                attempt = await self._next_result()
                if attempt is None or attempt.obsolete is not obsolete:
                    continue
                if attempt.error is None:
                    self._revision = attempt.revision
                    lease.extend(attempt.sent, lease.ttl)
                    # Counting from the response lets slow responses lower the load that causes them.
                    self._due = min(attempt.answered, attempt.sent + lease.ttl / 6) + self._interval()
                    self._renewing, self._routine = False, True
                    self.fresh.fire()
                    self._leave(tried[: tried.index(attempt)])
                    return
                if attempt is tried[-1]:
                    report = log.debug if backoff.failures else log.warning
                    report("session %d: a renewal failed; retrying: %s", lease.id, attempt.error)
                    delay = max(backoff.next(), attempt.error.retry_after)
                    self._due = now() + min(delay, lease.ttl / 10)
        finally:
            obsolete.fire()

    def _leave(self, overtaken: list[_Attempt]) -> None:
        """Leaves the nodes that are slower than another. Doing so at each delay would prolong an overload."""
        for slow in overtaken:
            if not slow.answered and slow.error is None:
                if slow.shared and not slow.left.fired:
                    slow.node.renewals.leave()
                self._lease.core.nodes.reconnect(slow.node, slow.left)

    def _begin(self, obsolete: Signal, tried: list[_Attempt]) -> _Attempt:
        core = self._lease.core
        node, left = core.nodes.current
        if silent := [slow for slow in tried if slow.error is None]:
            log.warning("session %d: no response to a renewal from %s", self._lease.id, silent[-1].node.url)
            node = core.nodes.after(tried[-1].node)
        shared = not any(slow.shared and slow.node is node for slow in silent)
        attempt = _Attempt(node, left, now(), obsolete, shared, self._routine and not tried)
        self._due = attempt.sent + max((self._lease.until - attempt.sent) * 2 / 3, self._lease.ttl / 20)
        core.keepers.spawn(self._send(attempt))
        return attempt

    async def _send(self, attempt: _Attempt) -> None:
        renewing.set(True)
        try:
            with interrupted_by(attempt.obsolete):
                attempt.revision = await self._renew_at(attempt)
        except Error as error:
            attempt.error = error
            self._lease.end_if_gone(error)
            if is_transient(error) and error.reason != "OVERLOADED" and not attempt.obsolete.fired:
                self._lease.core.nodes.fail_over(attempt.node)
        self._results.append(attempt)
        self._arrived.fire()

    async def _renew_at(self, attempt: _Attempt) -> float:
        """Renews the lease and confirms all its grants. Returns the revision of the renewal."""
        lease, core, node, sent = self._lease, self._lease.core, attempt.node, attempt.sent
        grants, signals = lease.grants.list(), core.signals()
        deadline = lease.until  # so that no node renews a lease that the client has given up
        listed = grants[:MAX_CHECKED]
        request: api.RenewLeaseRequest = {"leaseId": lease.id, "check": [g.key.message() for g in listed]}
        if attempt.routine:
            request |= {"routine": True, "instances": self.has_instances}
        body = encode(await with_namespace(core, api.RENEW_LEASE, request, deadline))

        async def post(token: str) -> api.RenewLeaseResponse:
            response: api.RenewLeaseResponse
            response, _ = await node.renewals.post(
                api.RENEW_LEASE.name, body, token, deadline, signals, shared=attempt.shared
            )
            return response

        renewed = await core.login.send(node, post, deadline, signals)
        attempt.answered = now()
        lease.check_cluster(number(renewed, "clusterId"))
        if renewed.get("disconnected"):
            lease.end_if_unnoticed(sent)
            raise Error("the session is disconnected")
        if "ttl" not in renewed:
            raise Error("the response to a renewal is incomplete")
        self.instances_digest = number(renewed, "instancesDigest")
        if "checked" in renewed:
            await lease.apply_check(listed, renewed.get("checked", {}))
            grants = grants[len(listed) :]
        await lease.confirm(grants)
        return number(renewed, "revision") or math.inf
