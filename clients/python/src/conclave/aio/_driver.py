"""Runs the client's coroutines in the application's tasks, without a thread for each."""

import asyncio
import inspect
import math
from collections import deque
from collections.abc import Callable, Generator, Sequence
from contextvars import Context, copy_context
from typing import Any, Generic

from .._rpc.core import Core, earlier_watches
from .._runtime.clock import MAX_SLEEP, now
from .._runtime.forks import notice_fork
from .._runtime.log import log
from .._runtime.scheduler import Timers
from .._runtime.signal import Signal, scope, uninterrupted
from .._runtime.steps import Steps, T, suspends, until
from ..errors import Canceled, Error

_LOOP_CHECK = 0.25
"""How often a driver checks whether its event loop is closed."""


class Flight(Generic[T]):
    """One call. If its task is canceled or its event loop closed, it ends in the background."""

    __slots__ = ("_canceled", "_context", "_driver", "_signals", "_steps", "_undo", "waiter")

    def __init__(
        self, driver: "Driver", steps: Steps[T], undo: Callable[[T], Steps[object]] | None, cancels: bool
    ) -> None:
        self.waiter: asyncio.Future[None] | None = None
        self._driver = driver
        self._steps = steps
        self._undo = undo
        self._signals: Sequence[Signal] = ()
        self._canceled = Signal()
        self._context = copy_context()
        self._context.run(suspends.set, driver.defer)
        if cancels:
            self._context.run(scope.set, (*scope.get(), self._canceled))
            if starting := driver.core.starting_watches:
                self._context.run(earlier_watches.set, tuple(starting.copy()))

    def __call__(self) -> None:
        self._driver.wake(self)

    def step(self) -> asyncio.Future[None]:
        """Runs it until it waits, and returns what to await then. At its end, this raises StopIteration."""
        driver = self._driver
        if self.waiter is not None:
            self._stop_waiting()
        self._signals, deadline = self._context.run(self._steps.send, None)
        waiter = self.waiter = driver.loop.create_future()
        driver.park(self, deadline)
        for signal in self._signals:
            signal.notify(self)
        return waiter

    def _stop_waiting(self) -> None:
        for signal in self._signals:
            signal.forget(self)
        self._driver.unpark(self)

    def abandon(self) -> Signal | None:
        """Interrupts it, and undoes its result. Returns its end, unless it has ended or was abandoned."""
        self._stop_waiting()
        ended = inspect.getcoroutinestate(self._steps) == inspect.CORO_CLOSED
        if ended or not self._canceled.fire(Canceled("the task was canceled")):
            return None
        return self._driver.core.tasks.spawn(self._finish(), self._context)

    async def _finish(self) -> None:
        try:
            result = await _Resumed(self._steps)
        except Exception as error:
            log.debug("a canceled call has ended: %r", error)
            return
        try:
            with uninterrupted():
                if self._undo is not None:
                    await self._undo(result)
        except Error as error:
            log.warning("cannot undo a canceled call: %s", error)


class _Resumed(Generic[T]):
    """Awaits a coroutine that has already started, which `await` rejects."""

    def __init__(self, steps: Steps[T]) -> None:
        self._steps = steps

    def __await__(self) -> Generator[object, None, T]:
        return self._steps.__await__()


class Driver:
    """The waiting calls of one client on one event loop. They share their timer and their wake-ups."""

    def __init__(self, core: Core, loop: asyncio.AbstractEventLoop) -> None:
        self.core = core
        self.loop = loop
        self._parked: dict[Flight[Any], bool] = {}
        self._woken: deque[Flight[Any]] = deque()
        self._scheduled = False
        self._deferred: set[Callable[[], None]] = set()
        self._timers = Timers()
        self._timer: asyncio.TimerHandle | None = None
        self._watched = False

    @classmethod
    def of(cls, core: Core) -> "Driver":
        notice_fork()
        loop, drivers = asyncio.get_running_loop(), core.drivers
        if (driver := drivers.get(loop)) is None:
            for each in list(drivers):
                if each.is_closed():
                    drivers.pop(each, None)
            driver = drivers[loop] = cls(core, loop)
        return driver

    def park(self, flight: Flight[Any], deadline: float) -> None:
        self._parked[flight] = True
        if deadline < math.inf and self._timers.set(flight, deadline):
            self._set_timer()
        if not self._watched:
            self._watched = True
            self.core.tasks.spawn(self._watch())

    def unpark(self, flight: Flight[Any]) -> None:
        self._timers.deadlines.pop(flight, None)
        self._parked.pop(flight, False)

    def defer(self, callback: Callable[[], None]) -> None:
        if not self._deferred:
            self.loop.call_soon(self._run_deferred)
        self._deferred.add(callback)

    def _run_deferred(self) -> None:
        while self._deferred:
            self._deferred.pop()()

    def wake(self, flight: Flight[Any]) -> None:
        """Any thread may call it."""
        self._woken.append(flight)
        if not self._scheduled:
            self._scheduled = True
            try:
                self.loop.call_soon_threadsafe(self._resume)
            except BaseException as error:
                self._scheduled = False
                if not isinstance(error, RuntimeError):  # otherwise the loop is closed
                    raise

    def _resume(self) -> None:
        self._scheduled = False
        while self._woken:
            if (waiter := self._woken.popleft().waiter) is not None and not waiter.done():
                waiter.set_result(None)

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if (due := self._timers.due) < math.inf:
            self._timer = self.loop.call_later(min(due - now(), MAX_SLEEP), self._expire, context=Context())

    def _expire(self) -> None:
        self._timers.expire()
        self._set_timer()

    async def _watch(self) -> None:
        """Ends the calls of a closed loop, so that no session keeps what they are granted."""
        while not await until((self.core.closed,), _LOOP_CHECK):
            if self.loop.is_closed():
                for flight in self._parked.copy():
                    flight.abandon()
                return
            if not self._parked:
                self._watched = False
                if not self._parked or self._watched:
                    return
                self._watched = True
