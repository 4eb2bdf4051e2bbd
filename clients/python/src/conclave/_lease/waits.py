"""Requests that wait for a grant, their cancellation, and the release of what they were granted."""

import math
from collections.abc import Hashable, Mapping
from contextlib import closing, suppress
from functools import partial
from typing import Any, Generic, cast

from .. import api
from .._grant.grants import Grant, Key
from .._method import Req, Res, Unary
from .._rpc.call import Call, call
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import until
from .._values import to_duration
from ..errors import Error, Lost, OutcomeUnknown, Unavailable, WaitTimeout, _name_subject
from .lease import Lease

_MAX_SERVER_WAIT = 600.0
_RESPONSE_TIME = 2.0
"""How long after its timeout a wait still expects the server's response."""
_UNDO_PATIENCE = 1.0


class Wait(Generic[Req, Res]):
    """A request for grants. Subclasses describe one kind."""

    method: Unary[Req, Res]

    def __init__(self, lease: Lease, what: str, party: Hashable = None) -> None:
        """`party` names what the session itself holds or awaits, unless the request is its own holder."""
        self.lease = lease
        self.what = what
        self.sent = self.received = 0.0
        self.granted: list[Grant] = []
        self.settled = Signal()
        """Fires when its release or cancellation has ended."""
        self._party = party

    def keys(self, response: Res) -> list[Key]:
        return []

    def hold_back(self) -> None:
        """Delays the party's next request until `settled`, because it would find this one."""
        if self._party is not None:
            endings, settled = self.lease.endings, self.settled
            endings[settled] = self._party
            settled.subscribe(lambda: endings.pop(settled, None))

    async def _await_endings(self, deadline: float) -> None:
        signals = self.lease.core.signals()
        for settled, party in self.lease.endings.copy().items():
            if party == self._party and not await until((settled, *signals), deadline - now()):
                raise WaitTimeout(f"timed out waiting for the end of an earlier request for {self.what}")
            raise_if_fired(signals)

    def check_release(self, response: Any) -> None:
        """Raises Lost if the response to a release reports a loss."""

    async def call(self, method: Unary[Any, Any], request: dict[str, Any]) -> Any:
        """Makes a call that is retried for as long as the session lives or lingers."""
        return await self.lease.persist(partial(call, self.lease.core, method, request))

    async def run(self, request: Req, wait: float, deadline: float) -> tuple[Res, list[Grant]]:
        """Sends the request and records its grants. If that fails, nothing stays queued or held."""
        lease = self.lease
        lease.check()
        pending: Call[Req, Res] | None = None
        try:
            with interrupted_by(lease.ended):
                await self._await_endings(deadline)
                pending, self.sent = Call(lease.core, self.method, request, wait), now()
                response = await pending.send(deadline)
                self.received = now()
                lost = cast(Mapping[str, Any], response).get("lost", False)
                grants = await lease.admit(self.keys(response), self.sent, lost)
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
                self.hold_back()
                await until((lease.core.tasks.spawn(self._cancel(pending)),), _UNDO_PATIENCE)
            elif pending is not None:
                pending.close()
            if not isinstance(error, OutcomeUnknown):
                raise
            if wait:
                raise WaitTimeout(f"timed out waiting for {self.what}") from None
            raise Unavailable(f"the request for {self.what} had no response, and is being undone") from error

    async def _cancel(self, pending: Call[Req, Res]) -> None:
        """Ends the request's wait or grant, also if the request has yet to arrive."""
        try:
            await self.call(api.CANCEL_REQUEST, {"request": pending.id})
        except Error as error:
            self._abandon_session(error)
        finally:
            pending.close()
            self.settled.fire()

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
                self.settled.fire()

        try:
            with interrupted_by(lease.ended):
                self.check_release(await pending.send(deadline))
        except Lost:
            pending.close()
            self.settled.fire()
            raise
        except BaseException as error:
            log.debug("the release of %s continues in the background: %r", self.what, error)
            lease.core.tasks.spawn(finish())
            raise
        pending.close()
        self.settled.fire()


def wait_fields(timeout: float | None, call_deadline: float) -> tuple[dict[str, Any], float, float]:
    """Returns the request fields, the server's wait and the client's deadline for a timeout."""
    if timeout is None:
        return {"waitForever": True}, math.inf, math.inf
    if timeout == 0:
        return {}, 0, call_deadline
    if timeout > _MAX_SERVER_WAIT:
        return {"waitForever": True}, math.inf, now() + timeout
    return {"wait": to_duration(timeout)}, timeout, now() + timeout + _RESPONSE_TIME
