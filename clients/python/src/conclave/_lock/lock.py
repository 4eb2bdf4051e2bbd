"""Mutexes, read-write locks and semaphores."""

from collections.abc import Callable
from contextvars import ContextVar
from functools import wraps
from inspect import isasyncgenfunction, iscoroutinefunction, isgeneratorfunction
from types import TracebackType
from typing import Any, Generic, ParamSpec, TypeVar, cast

from .. import api
from .._grant.blocks import Blocks, end_of_statement, observed
from .._grant.grants import Key
from .._grant.owned import Candidates
from .._grant.results import finished
from .._lease.lease import Lease
from .._lease.limited import Limited, limit_field
from .._lease.tenure import Ask, Source, Tenure
from .._method import Req, Res, Unary
from .._runtime.signal import Stop, signal_of
from .._runtime.steps import block, blocking
from .._values import Seconds, check_count, check_name, check_seconds, number, to_duration
from ..errors import InvalidArgument
from .info import LockInfo, lock_info

P = ParamSpec("P")
T = TypeVar("T")
H = TypeVar("H", bound=Tenure)

_MAX_KEPT = 64

_enclosing: ContextVar[tuple["Hold", ...]] = ContextVar("conclave.holds", default=())
"""The holds whose blocks the current thread or task is in."""


class Hold(Limited):
    """A lock that is held, or several."""

    @property
    def slot(self) -> int:
        """The hold's number among those that share the lock, from 0."""
        return self._grant.key.slot

    @blocking
    async def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. Further calls do nothing."""
        await self._give_up()

    def _begin(self, gone: Callable[[], bool] | None) -> None:
        super()._begin(gone)
        _enclosing.set((*(hold for hold in _enclosing.get() if not hold._left), self))

    def _is_kept(self) -> bool:
        """Reports whether its block is still open, so that a wait inside it delays its release."""
        return self.held and not self._running.is_gone() and not self._left


class _LockAsk(Ask[Req, Res]):
    def __init__(self, lease: Lease, lock: "Lock") -> None:
        party = lock.name if self.exclusive and not lock._source.separate else None
        super().__init__(lease, f"lock {lock.name!r}", party)
        self.lock = lock
        self.kind = lock._kind

    def common(self, wait: dict[str, Any]) -> dict[str, Any]:
        return lock_request(self.lease, self.lock._options, wait)


class _Exclusive(_LockAsk[api.AcquireMutexRequest, api.AcquireMutexResponse]):
    method = api.ACQUIRE_MUTEX

    def request(self, wait: dict[str, Any]) -> api.AcquireMutexRequest:
        return cast(api.AcquireMutexRequest, {"name": self.lock.name, **self.common(wait)})

    def keys(self, response: api.AcquireMutexResponse) -> list[Key]:
        return [Key("KIND_MUTEX", self.lock.name, number(response, "token"))]

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.RELEASE_MUTEX, {"name": key.name, "token": key.token}


class _Shared(_LockAsk[api.AcquireLocksRequest, api.AcquireLocksResponse]):
    method = api.ACQUIRE_LOCKS
    exclusive = False

    def request(self, wait: dict[str, Any]) -> api.AcquireLocksRequest:
        part = {"name": self.lock.name, "units": 1, "room": self.lock._slots or 0}
        ask = {} if self.lock._source.separate else {"ask": next(self.lease.asks)}
        return cast(api.AcquireLocksRequest, {"parts": [part], **ask, **self.common(wait)})

    def keys(self, response: api.AcquireLocksResponse) -> list[Key]:
        slot = response.get("slots", [0])[0]
        return [Key("KIND_MUTEX", self.lock.name, number(response, "token"), slot=slot)]

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        return api.RELEASE_LOCKS, {"holds": [key.reference()]}


class Reusable(Generic[H]):
    """A context manager and a decorator that acquires a grant for each block. Threads may share it."""

    def __init__(self) -> None:
        self._blocks = Blocks[H]()

    async def _acquire(self) -> H:
        raise NotImplementedError

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        """As a decorator, it holds the grant during each call. Use `with` if the function needs the hold.

        If the function returns a concurrent.futures.Future, the call waits for it. It raises TypeError for
        a result whose code would run later: an awaitable, a generator, or a `contextmanager`.
        """
        if iscoroutinefunction(function) or isgeneratorfunction(function) or isasyncgenfunction(function):
            raise TypeError("the function would run after the release; use `with`, or conclave.aio.Client")

        @wraps(function)
        def locked(*args: P.args, **kwargs: P.kwargs) -> T:
            with self:
                return finished(function(*args, **kwargs))

        return locked

    def __enter__(self) -> H:
        gone = end_of_statement()
        hold = block(self._acquire())
        try:
            hold._begin(gone)
            self._blocks.enter(hold, gone is not None)
            hold._observation.enter()
            return hold
        except BaseException:
            hold._recover()
            self._blocks.discard(hold)
            raise

    @observed
    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        holds, last = self._blocks.exit()
        for hold in reversed(holds) if last else ():
            hold._observation.exit()
        block((holds[0] if len(holds) == 1 else Candidates(holds, last))._exit(raised))


def lock_options(
    source: Source, lock_delay: Seconds, time_limit: Seconds | None, purpose: str
) -> dict[str, Any]:
    options = limit_field(time_limit) | ({"separate": True} if source.separate else {})
    if lock_delay:
        options["lockDelay"] = to_duration(lock_delay, "lock_delay")
    if purpose:
        options["card"] = {**source.caller.core.card, "purpose": purpose}
    return options


def lock_request(lease: Lease, options: dict[str, Any], wait: dict[str, Any]) -> dict[str, Any]:
    """Returns the fields that all requests for locks have."""
    kept = [hold for hold in _enclosing.get() if hold._ask.lease.core is lease.core and hold._is_kept()]
    request = {"leaseId": lease.id, **options, **wait}
    if kept:  # lets the server reject a deadlock
        request["keeps"] = [key.reference() for hold in kept for key in hold._keys][-_MAX_KEPT:]
    return request


class Lock(Reusable[Hold]):
    """A distributed lock. `with lock as hold:` acquires and releases it. Threads may share it.

    A `with` statement or an ExitStack releases its own hold. Direct calls of `__enter__` and `__exit__` that
    overlap cannot be told apart, so their holds are kept until all of them have exited.
    """

    def __init__(
        self,
        source: Source,
        name: str,
        shared: bool,
        slots: int | None,
        timeout: Seconds | None,
        lock_delay: Seconds,
        time_limit: Seconds | None,
        purpose: str,
        stop: Stop | None,
    ) -> None:
        if shared and slots is not None:
            raise InvalidArgument("set either shared or slots")
        self.name = check_name("lock", name)
        self._source = source
        self._slots = None if slots is None else check_count("slots", slots)
        self._kind = "semaphore" if slots else "lock"
        self._ask = _Shared if shared or slots else _Exclusive
        self._timeout = None if timeout is None else check_seconds("timeout", timeout)
        self._stop = signal_of(stop)
        self._options = lock_options(source, lock_delay, time_limit, purpose)
        super().__init__()

    @blocking
    async def acquire(self) -> Hold:
        """Waits for the lock in FIFO order. The caller must release the hold."""
        return await self._acquire()

    async def _acquire(self) -> Hold:
        wait = self._source.caller.core.telemetry.observe("conclave.lock.wait", self.name, self._kind)
        return await self._source.acquire(
            Hold, lambda lease: self._ask(lease, self), self._timeout, self._stop, wait
        )

    @blocking
    async def info(self) -> LockInfo:
        """Returns the holders, and the first 1,000 waiters."""
        request = api.GetMutexRequest(name=self.name, waiters=1000)
        response = await self._source.caller.about(f"lock {self.name!r}", api.GET_MUTEX, request)
        return lock_info(response.get("mutex", {}))

    @blocking
    async def break_(self, reason: str, *, token: int = 0, now: bool = False) -> None:
        """Takes the lock from its holders, or only from the holder of `token`. Raises LockLost if none.

        The next holder starts once the former holder has released it, or after its `ttl`. With `now`, it
        starts at once, although the former holder may still be running.
        """
        caller = self._source.caller
        request = api.BreakMutexRequest(name=self.name, reason=reason, token=token, now=now)
        await caller.about(
            f"lock {self.name!r}", api.BREAK_MUTEX, request | {"actor": caller.core.config.identity}
        )

    def __repr__(self) -> str:
        return f"<Lock {self.name!r}>"
