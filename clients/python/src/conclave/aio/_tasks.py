"""Application code in tasks: its cancellation and its results."""

import asyncio
from collections.abc import Callable
from concurrent import futures
from contextlib import suppress
from contextvars import copy_context
from inspect import isawaitable, iscoroutine
from typing import Any

from .._grant.owned import Fenced
from .._grant.results import adopt, is_future, is_lazy, outcome
from .._grant.running import Unrunnable
from .._grant.work import is_orderly
from .._rpc.core import Core
from .._runtime.clock import MAX_SLEEP
from .._runtime.log import log
from .._runtime.signal import Signal, Stop
from .._runtime.steps import Steps, until
from ..errors import Canceled
from ._bridge import call_soon, fired
from ._cancel import Canceler, Recorder
from ._driver import _LOOP_CHECK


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


async def final_outcome(result: Any) -> object:
    """Awaits the result of a handler or leader until nothing awaitable is left. No other caller would."""
    while isawaitable(value := outcome(await complete(result))):
        if value is result:  # a connection pool, for example, yields itself
            return None
        result = value
    return value


async def _await_thread(future: futures.Future[Any]) -> None:
    """Waits for a future. A cancellation takes effect only when its thread has ended."""
    done, canceled = adopt(future), None
    while not done.fired:
        try:
            await fired(done)
        except asyncio.CancelledError as error:
            future.cancel()
            canceled = error
    if canceled is not None:
        raise canceled


class _Background:
    """A coroutine of the client that continues if the event loop is blocked, with the caller's context."""

    def __init__(self, core: Core, steps: Steps[None]) -> None:
        self.failure: BaseException | None = None
        self.done = core.tasks.spawn(self._run(steps), copy_context())

    async def _run(self, steps: Steps[None]) -> None:
        try:
            await steps
        except BaseException as error:
            self.failure = error


class Tasks:
    """Runs a worker or an election loop in the background, and its handlers or leaders as tasks."""

    def __init__(self, core: Core) -> None:
        self.stop = Stop()
        """Is set when the loop's caller is canceled."""
        self.hurry = Signal()
        """Fires when it is canceled again."""
        self._core = core
        self._loop = asyncio.get_running_loop()
        Recorder.install(self._loop)
        self._sentinel: asyncio.Task[object] | None = None
        self._context = copy_context()
        self._open: set[Signal] = set()  # the ends of the tasks

    async def serve(self, loop: Steps[None]) -> None:
        """Runs the loop. A cancellation waits for its shutdown, and a second one only for the tasks."""
        served = asyncio.Event()
        self._sentinel = self._loop.create_task(served.wait(), name="conclave-sentinel")
        try:
            await self._serve(_Background(self._core, loop))
            if self._sentinel.cancelling():  # a stop that the caller has not asked for is not a success
                raise Canceled("stopped, because the event loop's other tasks were canceled")
        finally:
            if not self._loop.is_closed():
                served.set()

    async def _serve(self, call: _Background) -> None:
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
        if call.failure is not None:
            raise call.failure

    async def watching(self, loop: Steps[None]) -> None:
        """Runs the loop, and stops it if the event loop is closed."""
        ended = Signal()

        async def watch() -> None:
            while not await until((ended, self.stop._signal), _LOOP_CHECK):
                if self._loop.is_closed():
                    self.stop.set()

        self._core.tasks.spawn(watch())
        try:
            await loop
        finally:
            ended.fire()

    def _is_torn_down(self) -> bool:
        """Reports whether all tasks were canceled, as by `asyncio.run`, and then stops the loop.

        Only a task without application code can tell: before Python 3.13, a TaskGroup whose child has
        failed leaves `cancelling()` of its task raised. Inside a block, that can also make a later loss
        raise `CancelledError` instead of `LockLost`.
        """
        if torn_down := self._sentinel is not None and self._sentinel.cancelling() > 0:
            self.stop.set()
        return torn_down

    async def run(
        self,
        code: Callable[[], object],
        owner: Fenced,
        cancel: Callable[[Canceler], object],
        watched: bool = False,
    ) -> object:
        """Runs code as a task, and waits until it has ended. Returns its result if that has code left.

        `cancel` is called on the event loop, to choose the signals that cancel the task. If the loop is
        `watched`, an idle task costs nothing.
        """
        running, done, tasks = owner._running, Signal(), list[asyncio.Task[object]]()
        signaled = Signal()

        async def main() -> object:
            if owner.lost.is_set() or self._is_torn_down():  # the event loop was busy
                raise asyncio.CancelledError
            running.enter()
            raised = None
            try:
                with running.observation:
                    return await final_outcome(code())
            except BaseException as error:
                raised = error
                raise
            finally:
                if self._is_torn_down():
                    signaled.fire()
                    running.work.canceled = True
                owner._work_left(is_orderly(raised))

        def end(_: object) -> None:
            self._is_torn_down()  # the task may have been canceled before it started
            done.fire()

        def start() -> None:
            tasks.append(task := self._loop.create_task(main(), context=self._context.copy()))
            task.add_done_callback(end)
            cancel(Canceler(task, running, lambda: self.stop.is_set() or not running.stopped.fired))

        self._open.add(done)
        try:
            call_soon(self._loop, start)
            if watched:
                await until((done, owner.lost._signal))
            while not (self._loop.is_closed() or await until((done,), min(running.slack / 4, MAX_SLEEP))):
                pass
            if not done.fired:
                self.stop.set()
            await owner._await_work()
        finally:
            self._open.discard(done)
        if not (tasks and tasks[0].done()):
            log.warning("the event loop is closed, so the code under %s cannot run", running.grant.key)
            raise Unrunnable("the event loop is closed")
        if signaled.fired and not tasks[0].cancelled() and (failure := tasks[0].exception()):
            log.warning("the code under %s failed while it was stopped: %r", running.grant.key, failure)
        if tasks[0].cancelled() or signaled.fired:
            raise owner.lost.error or Canceled("the task was canceled")
        return result if is_lazy(result := tasks[0].result()) else None
