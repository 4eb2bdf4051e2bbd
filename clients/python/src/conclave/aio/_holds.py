"""Locks, elections, sessions and registrations."""

import math
import signal
from collections.abc import Awaitable, Callable, Coroutine
from functools import wraps
from inspect import isasyncgenfunction, isgeneratorfunction
from types import TracebackType
from typing import Any, Generic, TypeVar, cast

from .. import _election, _session
from .._election import Leader
from .._grant.blocks import Blocks, end_of_statement, observed
from .._grant.results import finished, is_lazy
from .._lock import lock as _lock
from .._lock import locks as _locks
from .._registry import registration as _registration
from .._registry.discovery import Instance
from .._rpc.core import Core
from .._runtime.steps import steps_of
from .._values import Data, Seconds
from ..errors import Lost
from ._bridge import Bridge, Opening, P, S, Stream, T, bridged, run
from ._cancel import Canceler
from ._owned import Block, Fenced, Loss, Owned
from ._tasks import Tasks, complete

B = TypeVar("B", bound=Block)
L = TypeVar("L", bound=_lock.Reusable[_lock.Hold])


class Hold(Fenced[_lock.Hold], Block):
    """A lock that is held."""

    _sync: _lock.Hold

    extend = bridged(_lock.Hold.extend)

    @property
    def name(self) -> str:
        return self._sync.name

    @property
    def namespace(self) -> str:
        """The address of the namespace that issued the token: `name@id`, or `default`."""
        return self._sync.namespace

    @property
    def slot(self) -> int:
        """The hold's number among those that share the lock, from 0."""
        return self._sync.slot

    async def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. Further calls do nothing."""
        self._closing = True
        await run(self._core, self._sync._give_up(), cancels=False)


class Reusable(Bridge[S], Generic[S, B]):
    """A context manager and a decorator that acquires a grant for each block. Tasks may share it."""

    def __init__(self, core: Core, sync: S) -> None:
        super().__init__(core, sync)
        self._blocks = Blocks[B]()

    async def _acquire(self) -> B:
        raise NotImplementedError

    def __call__(self, function: Callable[P, Awaitable[T]]) -> Callable[P, Coroutine[Any, Any, T]]:
        """As a decorator, it holds the grant during each call, until the function's result is awaited.

        The call raises TypeError for a result whose code would run later: a generator or a `contextmanager`.
        """
        if isgeneratorfunction(function) or isasyncgenfunction(function):
            raise TypeError("the function would run after the release; use `async with` inside it")

        @wraps(function)
        async def locked(*args: P.args, **kwargs: P.kwargs) -> T:
            async with await self._acquire():
                result = await complete(function(*args, **kwargs))
                return cast(T, finished(result) if is_lazy(result) else result)

        return locked

    async def __aenter__(self) -> B:
        statement = end_of_statement() is not None
        hold = await (await self._acquire()).__aenter__()
        self._blocks.enter(hold, statement)
        return hold

    @observed
    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await Block._exit_one_of(*self._blocks.exit(), raised)


class _Lockable(Reusable[L, Hold]):
    async def acquire(self) -> Hold:
        """Waits in FIFO order. The caller must release the hold, and watch `hold.lost`."""
        return Hold(self._core, await run(self._core, self._sync._acquire(), _lock.Hold._give_up))

    _acquire = acquire


class Lock(_Lockable[_lock.Lock]):
    """A distributed lock. A loss cancels the `async with` block, which then raises LockLost.

    Tasks may share it, as threads may share a conclave.Lock.
    """

    info = bridged(_lock.Lock.info)
    break_ = bridged(_lock.Lock.break_)

    def __init__(self, core: Core, sync: _lock.Lock) -> None:
        super().__init__(core, sync)
        self.name = sync.name


class Locks(_Lockable[_locks.Locks]):
    """Mutexes that are acquired atomically. The loss of any of them cancels the `async with` block."""

    @property
    def names(self) -> tuple[str, ...]:
        return self._sync.names


class Term(Fenced[_election.Term], Block):
    """A period of leadership. A loss cancels the `async with` block, which then raises LockLost."""

    _sync: _election.Term

    extend = bridged(_election.Term.extend)
    proclaim = bridged(_election.Term.proclaim)

    @property
    def name(self) -> str:
        return self._sync.name

    @property
    def namespace(self) -> str:
        """The address of the namespace that issued the token: `name@id`, or `default`."""
        return self._sync.namespace

    async def resign(self) -> None:
        """Ends the term. Raises LockLost if it was lost before. Further calls do nothing."""
        self._closing = True
        await run(self._core, self._sync._give_up(), cancels=False)


class Election(Bridge[_election.Election]):
    """Elects one leader among the candidates, in FIFO order."""

    leader = bridged(_election.Election.leader)
    hand_over = bridged(_election.Election.hand_over)

    def campaign(
        self, value: Data = "", *, timeout: Seconds | None = None, priority: int = 0
    ) -> Opening[Term]:
        """Waits to become the leader."""

        async def start() -> Term:
            steps = steps_of(_election.Election.campaign)(
                self._sync, value, timeout=timeout, priority=priority
            )
            return Term(self._core, await run(self._core, steps, _election.Term._give_up))

        return Opening(start)

    async def run(
        self, lead: Callable[[Term], Awaitable[object]], value: Data = "", *, priority: int = 0
    ) -> None:
        """Awaits `lead(term)` whenever this process is elected, and campaigns again after a loss or outage.

        A loss cancels `lead`. If it returns or raises while it still leads, or the caller is canceled, `run`
        resigns and does the same.
        """
        tasks = Tasks(self._core)

        async def serve(term: _election.Term) -> object:
            def cancel(canceler: Canceler) -> None:
                canceler.follow(term.lost._signal)
                unsubscribe = canceler.follow(tasks.stop._signal)  # it may have resigned
                canceler.task.add_done_callback(lambda _: unsubscribe())

            term._running.patience = term._ttl / 2  # a stopped leader keeps its term while it cleans up
            return await tasks.run(lambda: lead(Term(self._core, term)), term, cancel)

        await tasks.serve(self._sync._lead(serve, value, priority, tasks.stop._signal))

    def observe(self) -> Stream[Leader | None]:
        """Yields the current leader or None, and then each change of the leader or its value."""
        return Stream(self._core, lambda: steps_of(_election.Election.observe)(self._sync))


class Session(Owned[_session.Session], Block):
    """A lease that the client renews. A loss cancels the `async with` block, which then raises SessionLost.

    A session is a single holder: tasks that compete for a lock need a session each.
    """

    _sync: _session.Session

    def _pace(self, canceler: Canceler) -> None:
        canceler.urgent = lambda: isinstance(self.lost.error, Lost)

    @property
    def id(self) -> int:
        """The ID of the lease."""
        return self._sync.id

    def lock(
        self,
        name: str,
        *,
        shared: bool = False,
        slots: int | None = None,
        timeout: Seconds | None = None,
        lock_delay: Seconds = 0,
        time_limit: Seconds | None = None,
        purpose: str = "",
    ) -> Lock:
        """Like `Client.lock`, but the lock belongs to this session."""
        lock = self._sync.lock(
            name,
            shared=shared,
            slots=slots,
            timeout=timeout,
            lock_delay=lock_delay,
            time_limit=time_limit,
            purpose=purpose,
        )
        return Lock(self._core, lock)

    async def close(self) -> None:
        """Ends the session, which releases its locks and deletes its keys."""
        self._closing = True
        await run(self._core, steps_of(_session.Session.close)(self._sync), cancels=False)


class Registration(Bridge[_registration.Registration], Block):
    """An instance that stays registered until `close`. After an outage, it registers again.

    If another client deregisters it, the `async with` block is canceled, and raises Lost.
    """

    _sync: _registration.Registration

    update = bridged(_registration.Registration.update)
    drain = bridged(_registration.Registration.drain)

    def __init__(self, core: Core, sync: _registration.Registration) -> None:
        super().__init__(core, sync)
        self.lost = Loss(sync.lost)

    def _pace(self, canceler: Canceler) -> None:
        canceler.patience = math.inf  # it has no successor, and its server may drain for long

    @property
    def registered(self) -> bool:
        """Whether this process has the instance in the registry now."""
        return self._sync.registered

    def drain_on_signals(self, *signals: signal.Signals, delay: Seconds = 1) -> None:
        """See conclave.Registration.drain_on_signals. Call it in the main thread."""
        self._sync.drain_on_signals(*signals, delay=delay)

    @property
    def instance(self) -> Instance:
        """The last known state. Changes by an administrator show within two thirds of the TTL."""
        return self._sync.instance

    async def close(self) -> None:
        """Deregisters the instance."""
        self._closing = True
        await run(self._core, steps_of(_registration.Registration.close)(self._sync), cancels=False)
