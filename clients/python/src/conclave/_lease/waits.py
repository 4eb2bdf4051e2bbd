"""Requests that wait for a grant, their cancellation, and the release of what they were granted."""

import math
from collections.abc import Hashable
from contextlib import closing, suppress
from functools import partial
from typing import Any, Generic

from .. import api
from .._grant.grants import Grant, Key
from .._method import Req, Res, Unary
from .._rpc.call import Call, call
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import interrupted_by
from .._runtime.steps import until
from .._values import to_duration
from ..errors import (
    Error,
    InvalidArgument,
    Lost,
    NotFound,
    OutcomeUnknown,
    Unavailable,
    WaitTimeout,
    _name_subject,
)
from .lease import Lease
from .line import Line

_MAX_SERVER_WAIT = 600.0
_RESPONSE_TIME = 2.0
"""How long after its timeout a wait still expects the server's response."""
_UNDO_PATIENCE = 1.0
_CANCEL_PAUSE = 0.05


class Wait(Generic[Req, Res]):
    """A request for grants. Subclasses describe one kind."""

    method: Unary[Req, Res]

    def __init__(self, lease: Lease, what: str, line: Hashable) -> None:
        self.lease = lease
        self.what = what
        self.line = Line(lease.core, lease.lines, line)
        self.sent = self.received = 0.0
        self.granted: list[Grant] = []

    def keys(self, response: Res) -> list[Key]:
        raise NotImplementedError

    async def cancel(self) -> None:
        """Leaves the wait queue."""
        raise NotImplementedError

    async def give_back(self, key: Key) -> None:
        """Releases a grant that the application has not received."""
        raise NotImplementedError

    def check_release(self, response: Any) -> None:
        """Raises Lost if the response to a release reports a loss."""

    async def call(self, method: Unary[Any, Any], request: dict[str, Any]) -> Any:
        """Makes a call that is retried for as long as the session lives or lingers."""
        return await self.lease.persist(partial(call, self.lease.core, method, request))

    async def run(self, request: Req, wait: float, deadline: float) -> tuple[Res, list[Grant]]:
        """Sends the request and records its grants. If that fails, nothing stays queued or held.

        After a success, the caller must leave the line.
        """
        lease = self.lease
        lease.check()
        pending: Call[Req, Res] | None = None
        try:
            with interrupted_by(lease.ended):
                await self.line.enter(self.what, deadline)
                pending, self.sent = Call(lease.core, self.method, request, wait), now()
                response = await pending.send(deadline)
                self.received = now()
                grants = await lease.admit(self.keys(response), self.sent, resent=pending.sends > 1)
                if lease.lingers():  # the close has missed these grants
                    lease.check()
            pending.close()
            self.granted = grants
            return response, grants
        except BaseException as error:
            if isinstance(error, Error):
                lease.end_if_gone(error)
                _name_subject(error, self.what)
            remains = lease.alive() or lease.lingers()
            if pending is not None and (pending.in_doubt or pending.succeeded) and remains:
                self.line.leaving = True
                await until((lease.core.tasks.spawn(self._undo(request, pending, wait)),), _UNDO_PATIENCE)
            else:
                if pending is not None:
                    pending.close()
                self.line.leave()
            if not isinstance(error, OutcomeUnknown):
                raise
            if wait:
                raise WaitTimeout(f"timed out waiting for {self.what}") from None
            raise Unavailable(f"the request for {self.what} had no response, and is being undone") from error

    async def _undo(self, request: Req, pending: Call[Req, Res], wait: float) -> None:
        """Resends the request to learn its outcome, and cancels it until the outcome is known."""
        lease, responses = self.lease, list[Res]()

        async def resend() -> None:
            try:
                responses.append(await lease.persist(pending.send))
            except Error as error:
                denied = wait and error.reason == "PERMISSION_DENIED"
                if pending.in_doubt and not (denied and await self._left_nothing(request)):
                    self._abandon_session("its outcome is unknown")

        try:
            answered = lease.core.tasks.spawn(resend())
            while wait and not answered.fired:  # the request may still be in transit
                with suppress(NotFound, InvalidArgument):  # the request is then rejected too
                    await self.cancel()
                await until((answered,), _CANCEL_PAUSE)
            await until((answered,))
            for key in self.keys(responses[0]) if responses else []:
                with suppress(Lost, NotFound):  # the cancellation has released it
                    await self.give_back(key)
        except Error as error:
            self._abandon_session(error)
        finally:
            pending.close()
            self.line.leave()

    async def _left_nothing(self, request: Any) -> bool:
        """Cancels a wait whose resend was denied, and reports whether the session has nothing from it."""
        try:
            await self.cancel()
        except Error as error:
            if error.reason != "TICKET_NOT_FOUND":
                return False
        if "ask" in request:
            return True  # CancelLocks releases any grant. Other cancellations miss an immediate grant.
        try:
            listed = await self.call(api.GET_LEASE, {"leaseId": self.lease.id, "grants": True})
        except Error:
            return False
        unknown = set(map(Key.of, listed.get("grants", []))) - {each.key for each in self.lease.grants.list()}
        complete = "checked" in listed and not listed.get("nextGrants")
        return complete and not any(request.get("name", key.name) == key.name for key in unknown)

    def _abandon_session(self, why: object) -> None:
        self.lease.abandon(f"a request for {self.what} could not be undone: {why}")

    async def release(self, method: Unary[Any, Any], request: dict[str, Any], deadline: float) -> None:
        """Releases a grant that has ended in this process. After an interruption or a timeout, the
        retries continue in the background."""
        lease, pending = self.lease, Call(self.lease.core, method, request)

        async def finish() -> None:
            try:
                with closing(pending), interrupted_by(lease.ended), suppress(Lost):
                    await pending.send(math.inf)
            except Error as error:
                self._abandon_session(error)
            finally:
                self.line.leave()

        try:
            with interrupted_by(lease.ended):
                self.check_release(await pending.send(deadline))
        except Lost:
            pending.close()
            self.line.leave()
            raise
        except BaseException as error:
            log.debug("the release of %s continues in the background: %r", self.what, error)
            lease.core.tasks.spawn(finish())
            raise
        pending.close()
        self.line.leave()


def wait_fields(timeout: float | None, call_deadline: float) -> tuple[dict[str, Any], float, float]:
    """Returns the request fields, the server's wait and the client's deadline for a timeout."""
    if timeout is None:
        return {"waitForever": True}, math.inf, math.inf
    if timeout == 0:
        return {}, 0, call_deadline
    if timeout > _MAX_SERVER_WAIT:
        return {"waitForever": True}, math.inf, now() + timeout
    return {"wait": to_duration(timeout)}, timeout, now() + timeout + _RESPONSE_TIME
