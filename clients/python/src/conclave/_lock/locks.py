"""Several mutexes that are locked together."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any, cast

from .. import api
from .._grant.grants import Grant, Key
from .._lease.lease import Lease
from .._lease.tenure import Ask, Source
from .._method import Unary
from .._runtime.signal import Stop, signal_of
from .._runtime.steps import blocking
from .._values import Seconds, check_name, check_seconds, number
from ..errors import Error, InvalidArgument, LockLost, Lost
from .lock import Hold, Reusable, lock_options, lock_request


def _pass_on(source: Grant, target: Grant) -> None:
    target.ended.fire(source.ended.error)


class _AskAll(Ask[api.AcquireLocksRequest, api.AcquireLocksResponse]):
    """The first grant stands for all. It ends with any of them, and its release covers them all."""

    method = api.ACQUIRE_LOCKS
    kind = "locks"

    def __init__(self, locks: "Locks", lease: Lease) -> None:
        self._locks = locks
        self._keys: list[Key] = []
        super().__init__(lease, f"locks {', '.join(map(repr, locks.names))}")

    def request(self, wait: dict[str, Any]) -> api.AcquireLocksRequest:
        request = {"parts": [{"name": name} for name in self._locks.names]}
        return cast(api.AcquireLocksRequest, request | lock_request(self.lease, self._locks._options, wait))

    def keys(self, response: api.AcquireLocksResponse) -> list[Key]:
        self._keys = [Key("KIND_MUTEX", name, number(response, "token")) for name in self._locks.names]
        return self._keys

    def all_keys(self, key: Key) -> list[Key]:
        return self._keys

    async def run(
        self, request: api.AcquireLocksRequest, wait: float, deadline: float
    ) -> tuple[api.AcquireLocksResponse, list[Grant]]:
        response, (first, *others) = await super().run(request, wait, deadline)
        self.granted = [first]
        for other in others:
            other.ended.subscribe(partial(_pass_on, other, first))
            first.ended.subscribe(partial(_pass_on, first, other))
        return response, self.granted

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.RELEASE_LOCKS, {"holds": [each.reference() for each in self._keys]}

    async def release_lost(self, key: Key) -> None:
        """Releases each lock separately. A release of all is denied if a lost lock is not permitted."""
        for each in self._keys:
            try:
                await self.call(api.RELEASE_LOCKS, {"holds": [each.reference()]})
            except Error as error:
                if not isinstance(error, Lost) and not await self._is_lost(each):
                    self._abandon_session(error)

    async def _is_lost(self, key: Key) -> bool:
        with suppress(Error):
            response = await self.call(api.GET_LEASE, {"leaseId": self.lease.id, "check": [key.message()]})
            return bool(response.get("checked", {}).get("lost"))
        return False

    def check_release(self, response: api.ReleaseLocksResponse) -> None:
        if lost := response.get("lost"):
            raise LockLost(f"lock {lost[0]['name']!r} was not held at the release", "NOT_HELD")


class Locks(Reusable[Hold]):
    """Mutexes that are acquired atomically. None is held during the wait, so their order does not matter.

    The hold is a guard for all of them, and is lost with any of them.
    """

    def __init__(
        self,
        source: Source,
        names: Sequence[str],
        timeout: Seconds | None,
        lock_delay: Seconds,
        time_limit: Seconds | None,
        purpose: str,
        stop: Stop | None,
    ) -> None:
        super().__init__()
        self.names = tuple(dict.fromkeys(check_name("lock", name) for name in names))
        if not self.names:
            raise InvalidArgument("locks needs at least one name")
        self._source = source
        self._timeout = None if timeout is None else check_seconds("timeout", timeout)
        self._stop = signal_of(stop)
        self._options = lock_options(source, lock_delay, time_limit, purpose)

    @blocking
    async def acquire(self) -> Hold:
        """Waits for all the locks. The caller must release the hold."""
        return await self._acquire()

    async def _acquire(self) -> Hold:
        wait = self._source.caller.core.telemetry.observe("conclave.lock.wait", self.names[0], "locks")
        return await self._source.acquire(Hold, partial(_AskAll, self), self._timeout, self._stop, wait)

    def __repr__(self) -> str:
        return f"<Locks {', '.join(map(repr, self.names))}>"
