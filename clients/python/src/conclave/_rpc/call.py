"""Unary calls with retries."""

import math
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Generic, cast

from .. import api
from .._method import Method, Req, Res, Unary
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import blocking, until
from .._settings.isolation import check_isolation
from .._transport.connect import Interrupted, NoDescriptor, NoResponse, not_upgraded
from .._values import encode
from ..errors import (
    Error,
    Lost,
    NotFound,
    OutcomeUnknown,
    PermissionDenied,
    Unauthenticated,
    Unavailable,
    _name_subject,
)
from .core import Core, earlier_watches, renewing
from .ids import RequestIDs
from .nodes import Node
from .retry import ATTEMPT_TIMEOUT, BEFORE_LOOKUP, Retry, had_no_effect, is_transient

_DENIED = (Unauthenticated, PermissionDenied)
_NO_OUTCOME = ("INTERNAL", "STALE_REQUEST", "TICKET_NOT_FOUND")
"""The rejections that do not say what has become of a request."""
_ENDS = {
    method.name
    for method in (
        api.CANCEL_REQUEST,
        api.RELEASE_MUTEX,
        api.RELEASE_LOCKS,
        api.RESIGN,
        api.LEAVE_BARRIER,
        api.LEAVE_GROUP,
        api.ACK_JOB,
        api.NACK_JOB,
        api.BURY_JOB,
    )
}
"""The calls that give up a grant. No burst of other calls may delay them."""
_IDEMPOTENT = (api.CANCEL_REQUEST.name, api.ABANDON_LEASE.name)
"""The writes without a request ID whose repeat changes nothing."""
_RESEND_WAIT = 240.0
"""A wait is resent this often, so that the server keeps its request ID."""


class Call(Generic[Req, Res]):
    """One request with its ID. It can be sent repeatedly, until `close`.

    `wait` is how long the server may block before it responds.
    """

    def __init__(self, core: Core, method: Unary[Req, Res], request: Req, wait: float = 0) -> None:
        self.sends = 0
        self.in_doubt = False
        """Whether the request may have taken effect, although no response says so."""
        self.succeeded = False
        self._end_id: Callable[[], None] = lambda: None
        self._core = core
        self._method = method
        self._wait = wait
        self._message = dict(cast(Mapping[str, Any], request))
        self._body = b""
        self._harmless = method.read_only or method.name in _IDEMPOTENT
        self._repeatable = self._harmless or method.request_id
        self._ids: RequestIDs | None = None
        if method.request_id and "requestId" not in self._message:
            self._ids = core.wait_ids if wait else core.ids
            if method.name == api.GRANT_LEASE.name:  # a restored checkpoint has its original's IDs and PID
                self._ids = RequestIDs()

    @property
    def id(self) -> api.RequestId:
        """The ID with which it was sent."""
        return cast(api.RequestId, self._message["requestId"])

    def close(self) -> None:
        self._end_id()

    def _encode(self) -> None:
        if self._ids is not None:
            self._message["requestId"], self._end_id = self._ids.begin()
        try:
            self._body = encode(self._message)
        except BaseException:
            self.close()
            raise

    def _replace_id(self) -> bool:
        """Handles NOT_OWNER, and reports whether the request has a new ID.

        A client ID belongs to the user who first sent it, and a user who was deleted and added again is
        another user. A request that may have taken effect keeps its ID: a new ID could apply it twice.
        """
        if self._ids is None:
            return False
        self._ids.retire(self._message["requestId"])
        if self.in_doubt:
            return False
        self.close()
        self._encode()
        self._ids = None  # another NOT_OWNER is about a session
        return True

    async def send(self, deadline: float) -> Res:
        core, signals = self._core, self._core.signals()
        if not self._body:
            check_isolation(core.config)
            if earlier_watches.get() and self._method.name not in _ENDS:
                await _await_watches(deadline, signals)
            if self._method.namespace and "namespace" not in self._message:
                self._message["namespace"] = await _resolve(core, deadline)
            self._encode()
        retry = Retry(core, self._method.name, deadline)
        while True:
            raise_if_fired(signals)
            node, left = core.nodes.current
            began = now()
            try:
                return await self._attempt(node, retry, (*signals, left) if self._wait else signals)
            except Error as error:
                failure = error
            if failure.reason == "NOT_OWNER" and self._replace_id():
                log.debug("retrying %s with a new client ID: %s", self._method.name, failure)
                continue
            if not is_transient(failure) and not (self.in_doubt and failure.reason in BEFORE_LOOKUP):
                rejection = self._rejected(failure)
                if self._wait and isinstance(rejection, Lost):
                    raise_if_fired(signals)  # a close has ended the session, and its reason says more
                raise rejection
            raise_if_fired(signals)
            retry.unknown = self.in_doubt
            if self.in_doubt and not self._method.request_id:
                retry.deadline = -math.inf  # a retry could apply it twice
            if self._wait and now() - began > 1:
                retry.reset()
            resumed = isinstance(failure, Interrupted) and failure.sent
            routine = left.fired or resumed or now() - began > _RESEND_WAIT - 1
            if self._wait and routine and now() < retry.deadline:
                log.debug("resuming %s", self._method.name)
            else:
                await retry.failed(node, failure, signals)

    def _rejected(self, error: Error) -> Error:
        if error.reason == "UNIMPLEMENTED" and self._method is api.CANCEL_REQUEST:
            return not_upgraded("CancelRequest")
        if isinstance(error, NoDescriptor):  # it was not sent, which says nothing about earlier attempts
            return error
        if not isinstance(error, _DENIED):
            self.in_doubt = self.in_doubt and error.reason in _NO_OUTCOME
        elif self.in_doubt and not self._wait:  # the node has not looked up the earlier attempt's outcome
            return OutcomeUnknown(f"the request may or may not have taken effect; its retry failed: {error}")
        return error

    async def _attempt(self, node: Node, retry: Retry, signals: tuple[Signal, ...]) -> Res:
        if self._wait:
            deadline = min(retry.deadline, now() + min(self._wait + ATTEMPT_TIMEOUT, _RESEND_WAIT))
        elif self._repeatable:
            deadline = retry.attempt_deadline()
        else:
            deadline = retry.deadline
        return await self._core.login.send(
            node, partial(self._post, node, deadline, signals), deadline, signals
        )

    async def _post(self, node: Node, deadline: float, signals: tuple[Signal, ...], token: str) -> Res:
        method, doubted, began = self._method, self.in_doubt, now()
        vital, waits = renewing.get(), self._wait > 0
        link = node.renewals if vital else node.calls
        # Only a request that can be resent risks the end of a shared connection. A renewal tries both.
        shared = self._repeatable and not (vital and self.sends % 2)
        self.sends += 1
        self.in_doubt = not self._harmless  # stays set after a KeyboardInterrupt
        try:
            response, leader = await link.post(
                method.name,
                self._body,
                token,
                deadline,
                signals,
                waits=waits,
                shared=shared,
                urgent=method.name in _ENDS,
            )
        except Error as error:
            # A wait may have joined the queue before the node failed or the token was revoked.
            # A node that denies the permission has removed it from there.
            queued = not isinstance(error, NoResponse | NoDescriptor | PermissionDenied)
            queued = now() - began > 1 if isinstance(error, Unauthenticated) else queued
            queued = queued and error.reason not in BEFORE_LOOKUP  # these errors precede the wait queue
            if isinstance(error, Unauthenticated) and self._core.config.id_token_file:
                queued = True  # such a login can expire at any moment of the wait
            if had_no_effect(error) and not (self._wait and queued):
                self.in_doubt = doubted
            raise
        self.succeeded, self.in_doubt = True, False
        if leader:
            self._core.nodes.follow(node, leader)
        return cast(Res, response)


async def _await_watches(deadline: float, signals: tuple[Signal, ...]) -> None:
    """Keeps a call from overtaking the start of an earlier watch, which would then miss its change."""
    for started in earlier_watches.get():
        if not started.fired and not await until((started, *signals), deadline - now()):
            raise Unavailable("no node has responded in time; check that the cluster is running")
        raise_if_fired(signals)


async def call(core: Core, method: Unary[Req, Res], request: Req, deadline: float, wait: float = 0) -> Res:
    pending = Call(core, method, request, wait)
    try:
        return await pending.send(deadline)
    finally:
        pending.close()


async def with_namespace(
    core: Core, method: Method[Req, Res], request: Req, deadline: float
) -> dict[str, Any]:
    """Returns a copy of the request with the client's namespace, unless it names a namespace."""
    message = dict(cast(Mapping[str, Any], request))
    if method.namespace and "namespace" not in message:
        message["namespace"] = await _resolve(core, deadline)
    return message


addressed = blocking(with_namespace)


async def _resolve(core: Core, deadline: float) -> str:
    """Resolves the namespace once, so that no request reaches a recreated namespace."""
    name = core.config.namespace
    if name == "default" or "@" in name:
        return name
    if name in core.addresses:
        return core.addresses[name]
    listed = await call(core, api.LIST_NAMESPACES, api.ListNamespacesRequest(name=name), deadline)
    for found in listed.get("namespaces", []):
        if found.get("name") == name and found.get("state") == "active":
            return core.addresses.setdefault(name, f"{name}@{found['id']}")
    message = (
        f"namespace {name!r} does not exist, or the user has no permission in it; "
        "check the user's roles, or create it with `conclave namespace create`"
    )
    raise NotFound(message, "NAMESPACE_NOT_FOUND")


class Caller:
    """Makes calls with a timeout."""

    def __init__(self, core: Core, timeout: float) -> None:
        self.core = core
        self.timeout = timeout

    def deadline(self) -> float:
        return now() + self.timeout

    async def __call__(self, method: Unary[Req, Res], request: Req) -> Res:
        return await call(self.core, method, request, self.deadline())

    async def about(self, what: str, method: Unary[Req, Res], request: Req) -> Res:
        """Makes a call whose rejection names its subject."""
        try:
            return await self(method, request)
        except Error as error:
            _name_subject(error, what)
            raise
