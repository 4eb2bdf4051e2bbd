"""The renewal of a lease."""

import math
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import Protocol

from . import api
from ._call import addressed
from ._clock import MAX_SLEEP, Backoff, jitter, now
from ._core import Core, OpenLease
from ._grants import Grant, Grants
from ._log import log
from ._nodes import Node
from ._patching import simple_queue
from ._retry import is_transient
from ._signal import Signal, interrupted_by
from ._values import encode, number
from .errors import Error, SessionLost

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
    def confirm(self, grants: list[Grant]) -> None: ...
    def apply_check(self, grants: list[Grant], checked: api.GrantCheck) -> None: ...


@dataclass(eq=False)
class _Attempt:
    node: Node
    sent: float
    obsolete: Signal
    """Fires when another attempt has succeeded, or the session has ended."""
    revision: float = 0
    error: Error | None = None


class Keeper:
    """Renews a lease until it ends. Its own thread does no I/O, so it signals the expiry on time."""

    def __init__(self, lease: Renewable, granted: float) -> None:
        self._lease = lease
        self._results: SimpleQueue[_Attempt | None] = simple_queue()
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

    def run(self) -> None:
        lease = self._lease
        lease.ended.subscribe(lambda: self._results.put(None))
        try:
            while lease.alive():
                lease.tend()
                if now() >= self._due:
                    self._renew()
                else:
                    self._next_result()
        finally:
            lease.ended.fire(SessionLost("the session can no longer be renewed"))
            if isinstance(error := lease.ended.error, SessionLost):
                lease.core.leases.discard(lease)
                log.warning("session %d is lost: %s", lease.id, error)

    def _interval(self) -> float:
        return self._lease.ttl / 3 * jitter.uniform(0.9, 1)

    def _next_result(self) -> _Attempt | None:
        with suppress(Empty):
            left = min(self._due, self._lease.until) - now()
            return self._results.get(timeout=min(max(left, 0), MAX_SLEEP))
        return None

    def _renew(self) -> None:
        """Makes attempts until one succeeds. A slow one stays open, because the cluster may only be slow."""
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
                        lease.core.nodes.fail_over(awaited.node)
                    awaited = self._begin(obsolete)
                attempt = self._next_result()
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

    def _begin(self, obsolete: Signal) -> _Attempt:
        core = self._lease.core
        attempt = _Attempt(core.nodes.current[0], now(), obsolete)
        self._due = attempt.sent + max(self._lease.ttl / 5, 0.02)
        core.threads.spawn(lambda: self._send(attempt))
        return attempt

    def _send(self, attempt: _Attempt) -> None:
        try:
            with interrupted_by(attempt.obsolete):
                attempt.revision = self._renew_at(attempt.node, attempt.sent)
        except Error as error:
            attempt.error = error
            self._lease.end_if_gone(error)
            if is_transient(error) and error.reason != "OVERLOADED" and not attempt.obsolete.fired:
                self._lease.core.nodes.fail_over(attempt.node)
        self._results.put(attempt)

    def _renew_at(self, node: Node, sent: float) -> float:
        """Renews the lease and confirms all its grants. Returns the revision of the renewal."""
        lease, core = self._lease, self._lease.core
        grants, signals = lease.grants.list(), core.signals()
        deadline = lease.until  # so that no node renews a lease that the client has given up
        listed = grants[:MAX_CHECKED]
        request: api.RenewLeaseRequest = {"leaseId": lease.id, "check": [g.key.message() for g in listed]}
        body = encode(addressed(core, api.RENEW_LEASE, request, deadline))

        def post(token: str) -> api.RenewLeaseResponse:
            response: api.RenewLeaseResponse
            response, _ = node.transport.post(api.RENEW_LEASE.name, body, token, deadline, signals)
            return response

        renewed = core.login.send(node, post, deadline, signals)
        lease.check_cluster(number(renewed, "clusterId"))
        if renewed.get("disconnected"):
            lease.end_if_unnoticed(sent)
            raise Error("the session is disconnected")
        if "ttl" not in renewed:
            raise Error("the response to a renewal is incomplete")
        if "checked" in renewed:
            lease.apply_check(listed, renewed.get("checked", {}))
            grants = grants[len(listed) :]
        lease.confirm(grants)
        return number(renewed, "revision") or math.inf
