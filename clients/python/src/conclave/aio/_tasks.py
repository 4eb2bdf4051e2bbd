"""Application code in tasks: its cancellation, its results, and the threads that it leaves behind."""

import asyncio
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent import futures
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from inspect import isawaitable, iscoroutine
from typing import Any

from .._clock import MAX_SLEEP, now
from .._core import Core
from .._log import log
from .._owned import Fenced
from .._results import is_future, is_lazy, outcome
from .._running import Running, Unrunnable
from .._signal import Signal, Stop
from ..errors import Canceled
from ._bridge import Background, call_soon, fired

_MAX_TICK = 0.1
_MIN_TICK = 0.005
_PATIENCE = 1.0
"""The time between cancellations while no successor can start, so that the code can clean up."""

_inside: ContextVar[tuple[Running, ...]] = ContextVar("conclave.blocks", default=())
"""The blocks that the current task is in. `asyncio.to_thread` passes them to its thread."""


class Canceler:
    """Cancels a task after a signal, repeatedly, because `wait_for` and others can drop a cancellation."""

    def __init__(self, task: asyncio.Task[Any], running: Running | None, wanted: Callable[[], bool]) -> None:
        self.task = task
        self.patience = _PATIENCE
        self.urgent: Callable[[], bool] = lambda: running is not None and now() >= running.safe_until
        """Reports whether a successor may start soon. Until then, cancellations are `patience` apart."""
        self._wanted = wanted
        self._tick = min(max(running.slack / 10, _MIN_TICK), _MAX_TICK) if running else _MAX_TICK
        self._before = task.cancelling()
        self._count = 0
        self._last: float | None = None
        self._ticking = False

    def follow(self, signal: Signal) -> Callable[[], bool]:
        """Starts when the signal fires. Returns a function that unsubscribes."""
        return signal.subscribe(lambda: self._wanted() and call_soon(self.task.get_loop(), self._start))

    def _start(self) -> None:
        if not self._ticking:
            self._cancel()

    def _cancel(self) -> None:
        self._ticking = self._wanted() and not self.task.done()
        if not self._ticking:
            return
        if self.urgent() or self._last is None or now() - self._last >= self.patience:
            self._last = now()
            self._count += self.task.cancel()
        self.task.get_loop().call_later(self._tick, self._cancel)

    def withdraw(self) -> bool:
        """Takes back its cancellations. Reports whether there were any, and no others."""
        count, self._count = self._count, 0
        for _ in range(count):
            self.task.uncancel()
        return count > 0 and self.task.cancelling() <= self._before


def enter(running: Running) -> None:
    """Marks the current task, and the tasks and threads that it starts, as part of a block."""
    _inside.set((*(each for each in _inside.get() if not each.stopped.fired), running))


def left_behind(running: Running, lost: Signal) -> list[futures.Future[Any]]:
    """Signals and returns the calls of `asyncio.to_thread` that still run after their block has failed.

    Canceling such a call does not end its thread, and asyncio keeps no reference to it. So this looks for
    the work items of ThreadPoolExecutor that run in a copy of the block's context.
    """
    ours = {thread.ident for thread in threading.enumerate() if thread.name == "conclave"}
    found = []
    for thread, top in sys._current_frames().items():
        for frame, _ in () if thread in ours else traceback.walk_stack(top):
            if frame.f_code.co_qualname == "_WorkItem.run":
                item: Any = frame.f_locals.get("self")
                function = getattr(item, "fn", None) or getattr(item, "task", [None])[0]  # since Python 3.14
                context = getattr(getattr(function, "func", function), "__self__", None)
                if isinstance(context, Context) and running in context.get(_inside, ()):
                    found.append(item.future)
    if found and lost.fire(Canceled("the block has ended, except for its threads")):
        log.warning("%s is kept until the threads of its block have ended", running.grant.key)
    return found


async def complete(result: Any) -> Any:
    """Awaits the result of an application's function, and a coroutine or future that this returns."""
    if isawaitable(result):
        result = await result
    while iscoroutine(result):
        result = await result
    if isinstance(result, futures.Future):
        await _await_thread(result)
    elif is_future(result) and not result.done():
        with suppress(Exception):  # the future keeps it
            await result
    return result


async def _await_thread(future: futures.Future[Any]) -> None:
    """Waits for a future. A cancellation takes effect only when its thread has ended."""
    done, canceled = Signal(), None
    future.add_done_callback(lambda _: done.fire())
    while not done.fired:
        try:
            await fired(done)
        except asyncio.CancelledError as error:
            future.cancel()
            canceled = error
    if canceled is not None:
        raise canceled


class Tasks:
    """Runs a loop of the synchronous client on a thread, and its handlers or leaders as tasks."""

    def __init__(self, core: Core) -> None:
        self.stop = Stop()
        """Is set when the loop's caller is canceled."""
        self.hurry = Signal()
        """Fires when it is canceled again."""
        self._core = core
        self._loop = asyncio.get_running_loop()
        self._context = copy_context()
        self._open: set[Signal] = set()  # the ends of the tasks

    async def serve(self, loop: Callable[[], None]) -> None:
        """Runs the loop. A cancellation waits for its shutdown, and a second one only for the tasks."""
        call = Background(self._core, loop)
        try:
            await fired(call.done)
        except asyncio.CancelledError:
            self.stop.set()
            with suppress(asyncio.CancelledError):
                await fired(call.done)
            self.hurry.fire()
            for done in self._open.copy():
                while not (done.fired or call.done.fired):
                    with suppress(asyncio.CancelledError):
                        await fired(done, call.done)
            raise
        call.result()

    def run(self, code: Callable[[], object], owner: Fenced, cancel: Callable[[Canceler], object]) -> object:
        """Runs code as a task, and blocks until it has ended. Returns its result if that has code left.

        `cancel` is called on the event loop, to choose the signals that cancel the task.
        """
        running, done, tasks = owner._running, Signal(), list[asyncio.Task[object]]()
        threads = list[futures.Future[Any]]()

        async def main() -> object:
            if owner.lost.is_set():  # the event loop was busy
                raise asyncio.CancelledError
            enter(running)
            try:
                return outcome(await complete(code()))
            except BaseException:
                threads.extend(left_behind(running, owner.lost._signal))
                raise

        def start() -> None:
            tasks.append(task := self._loop.create_task(main(), context=self._context.copy()))
            task.add_done_callback(lambda _: done.fire())
            cancel(Canceler(task, running, lambda: self.stop.is_set() or not running.stopped.fired))

        self._open.add(done)
        try:
            call_soon(self._loop, start)
            while not (self._loop.is_closed() or done.wait(min(running.slack / 4, MAX_SLEEP))):
                pass
            if threads:
                futures.wait(threads)
        finally:
            self._open.discard(done)
        if not (tasks and tasks[0].done()):
            log.warning("the event loop is closed, so the code under %s cannot run", running.grant.key)
            self.stop.set()
            raise Unrunnable("the event loop is closed")
        if tasks[0].cancelled():
            raise owner.lost.error or Canceled("the task was canceled")
        return result if is_lazy(result := tasks[0].result()) else None
