"""The acquisition and release that locks and elections share."""

import itertools
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from ._call import Caller
from ._clock import now
from ._grants import Grant, Key
from ._lease import DEFAULT_TTL, Lease
from ._log import log
from ._method import Req, Res, Unary
from ._owned import Block, Fenced
from ._pool import Pool
from ._retry import ATTEMPT_TIMEOUT
from ._signal import Signal, interrupted_by, raise_if_fired
from ._waits import Wait, wait_fields
from .errors import Closed, Deadlock, Error, Lost, SessionLost, WaitTimeout

T = TypeVar("T", bound="Tenure")

_MIN_OPEN = 3.0
"""The minimum time for opening a session, which may include a TLS handshake and a login."""


class Ask(Wait[Req, Res]):
    """A request for a single grant."""

    exclusive = True

    def request(self, wait: dict[str, Any]) -> Req:
        raise NotImplementedError

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        raise NotImplementedError

    def give_back(self, key: Key) -> None:
        self.call(*self.release_call(key))


@dataclass(frozen=True)
class Source:
    """Where a lock or an election gets its session: a fixed one, or one from the pool for each use."""

    caller: Caller
    sessions: Lease | Pool
    ttl: float = DEFAULT_TTL

    def acquire(
        self, tenure: type[T], ask: Callable[[Lease], Ask[Any, Any]], timeout: float | None, stop: Signal
    ) -> T:
        began, opener = now(), self.caller
        if timeout:
            opener = Caller(opener.core, min(opener.timeout, max(timeout, _MIN_OPEN)))
        with interrupted_by(stop):
            while True:
                raise_if_fired(self.caller.core.signals())
                if isinstance(self.sessions, Pool):
                    lease, reused = self.sessions.take(opener, self.ttl)
                else:
                    lease, reused = self.sessions, False
                try:
                    left = timeout and max(timeout - (now() - began), 0.001)
                    return self._ask(tenure, ask(lease), left)
                except BaseException as error:
                    self.give_back(lease, clean=isinstance(error, WaitTimeout | Deadlock))
                    revoked = isinstance(error, SessionLost) and error.reason != "SESSION_EXPIRED"
                    # NOT_OWNER means that the session's user was deleted.
                    revoked |= isinstance(error, Error) and error.reason == "NOT_OWNER"
                    if not (reused and revoked and now() - began < ATTEMPT_TIMEOUT):
                        raise
                    log.debug("the idle session %d was revoked; using another", lease.id)

    def _ask(self, tenure: type[T], ask: Ask[Any, Any], timeout: float | None) -> T:
        fields, wait, deadline = wait_fields(timeout, self.caller.deadline())
        _, (grant,) = ask.run(ask.request(fields), wait, deadline)
        granted = tenure(self, ask, grant)
        granted.check()
        return granted

    def give_back(self, lease: Lease, clean: bool) -> None:
        if isinstance(self.sessions, Pool):
            self.sessions.give_back(lease, clean)


class Tenure(Fenced, Block):
    """A hold or a term."""

    def __init__(self, source: Source, ask: Ask[Any, Any], grant: Grant) -> None:
        super().__init__(grant)
        self._source = source
        self._ask = ask
        self._releases = itertools.count()
        grant.ended.subscribe(self._free_line)

    def _free_line(self) -> None:
        if not self._ask.line.leaving:  # otherwise the release does it
            self._ask.line.leave()

    @property
    def name(self) -> str:
        return self._grant.key.name

    @property
    def namespace(self) -> str:
        """The address of the namespace that issued the token: `name@id`, or `default`."""
        core = self._ask.lease.core
        address = core.addresses.get(core.config.namespace, core.config.namespace)
        return "default" if address.startswith("default@") else address

    @property
    def _ttl(self) -> float:
        return self._ask.lease.ttl

    @property
    def _exclusive(self) -> bool:
        """False if other holders may have the same token."""
        return self._ask.exclusive

    def _verify(self) -> None:
        """Raises unless a linearizable read shows that the grant is current."""
        if self._grant.alive():
            self._ask.lease.confirm([self._grant])
        if not self._grant.alive():
            raise_if_fired([self._grant.ended])

    def _releasable(self) -> "Tenure":
        return self

    def _leave(self) -> None:
        if self._end():
            self._release()

    def _end(self) -> bool:
        """Ends it in this process, unless that was done before. The caller must then call `_release`.

        This comes first, because the next holder may start before the response to a release arrives.
        """
        if next(self._releases):
            return False
        grant, ask = self._grant, self._ask
        ask.line.leaving = True
        if not (grant.alive() and grant.ended.fire(Closed(f"{grant.key} was released", "RELEASED"))):
            ask.line.leave()
            self._source.give_back(ask.lease, False)
            raise_if_fired([grant.ended])
        return True

    def _release(self, done: bool = False) -> None:
        """Sends the release, unless a transaction has `done` it."""
        key, ask, clean = self._grant.key, self._ask, False
        try:
            if done:
                ask.line.leave()
            else:
                ask.release(*ask.release_call(key), self._source.caller.deadline())
            clean = True
        except Lost as error:
            raise key.loss(error, error.reason) from None
        finally:
            self._source.give_back(ask.lease, clean)
