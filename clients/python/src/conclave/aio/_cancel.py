"""Cancels a block, and records the tasks and executor calls that it has started.

A cancellation ends a wait for them, but not always the work, and asyncio offers no way to find that
afterwards. So the client wraps the functions of asyncio and anyio that start or gather such work.
"""

import asyncio
import socket
import sys
import weakref
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import Any

from .._grant.running import PATIENCE, Running, leave, open_blocks
from .._grant.work import end_of
from .._runtime.clock import now
from .._runtime.signal import Signal
from ._bridge import call_soon

_MIN_TICK, _MAX_TICK = 0.005, 0.1
_gather, _wrap_future = asyncio.gather, asyncio.wrap_future
_enclosing: ContextVar[tuple["Canceler", ...]] = ContextVar("conclave.cancelers", default=())


def is_canceled() -> bool:
    """Reports whether the client has canceled an enclosing block, also one of a session or an instance."""
    return any(each._count for each in _enclosing.get()) or any(each.work.canceled for each in open_blocks())


class Canceler:
    """Cancels a task after a signal, repeatedly, because `wait_for` and others can drop a cancellation."""

    def __init__(
        self,
        task: asyncio.Task[Any],
        running: Running | None,
        wanted: Callable[[], bool],
        patient: bool = False,
    ) -> None:
        """`patient` is for a task that may be shielded, or is already cleaning up."""
        self.task = task
        self.patience = running.patience if running else PATIENCE
        self.urgent: Callable[[], bool] = lambda: running is not None and running.must_stop()
        """Reports whether a successor may start soon. Until then, cancellations are `patience` apart."""
        self._wanted = wanted
        self._running = running
        self._before = task.cancelling()
        self._count = 0
        self._last: float | None = now() if patient else None
        self._ticking = False

    def follow(self, signal: Signal) -> Callable[[], bool]:
        """Starts when the signal fires. Returns a function that unsubscribes."""
        return signal.subscribe(lambda: self._wanted() and call_soon(self.task.get_loop(), self._start))

    def end(self) -> None:
        """Cancels no more, and drops its reference to the block, which would be a cycle."""
        self._wanted = lambda: False

    def enclose(self) -> None:
        """Makes `is_canceled` cover the current task, and those that it starts."""
        _enclosing.set((*(each for each in _enclosing.get() if each._wanted()), self))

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
            if self._running is not None:
                self._running.work.canceled = True
        tick = min(max(self._running.slack / 10, _MIN_TICK), _MAX_TICK) if self._running else _MAX_TICK
        self.task.get_loop().call_later(tick, self._cancel)

    def withdraw(self) -> bool:
        """Takes back its cancellations. Reports whether there were any, and no others."""
        count, self._count = self._count, 0
        for _ in range(count):
            self.task.uncancel()
        return count > 0 and self.task.cancelling() <= self._before


class Recorder:
    """The wrapped methods of one event loop. Outside of blocks, they change nothing."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._create, self._submit = loop.create_task, loop.run_in_executor
        self._cleanups = weakref.WeakSet[object]()
        self._began = weakref.WeakKeyDictionary[object, float]()  # a task, or its first ancestor in a block

    @classmethod
    def install(cls, loop: asyncio.AbstractEventLoop) -> None:
        vars(asyncio).update(gather=_record_gather, wrap_future=_record_future)
        if (anyio := sys.modules.get("anyio.to_thread")) and "_conclave_wrapped" not in vars(anyio):
            vars(anyio).update(_conclave_wrapped=True, run_sync=partial(_record_anyio, anyio.run_sync))
        if not hasattr(loop, "_conclave_recorder"):
            own = cls(loop)
            vars(loop).update(_conclave_recorder=own, create_task=own._task, run_in_executor=own._call)

    def _task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        if (blocks := open_blocks()) and _maintains_a_pool(coro) and options.get("context") is None:
            options["context"] = copy_context()
            options["context"].run(leave, blocks)
        task = self._create(coro, **options)
        if blocks := open_blocks(options.get("context")):
            parent, done = asyncio.current_task(self._loop), Signal()
            self._began[task] = self._began.get(parent or task, now())
            lost = sys.exception() and any(block.grant.ended.fired for block in blocks)
            if lost or parent in self._cleanups or ((not parent or parent.cancelling()) and is_canceled()):
                self._cleanups.add(task)  # as under `shield`: it counts, but may finish
            for block in blocks:
                task.add_done_callback(partial(_note_failure, block))
                block.work.add(done, partial(self._task_counts, block))
                done.subscribe(block.work.stopping.subscribe(partial(self._stop, task, block)))
            task.add_done_callback(lambda _: done.fire())
        return task

    def _task_counts(self, block: Running, orderly: bool) -> bool:
        return block.work.stopping.fired and not self._loop.is_closed()

    def _stop(self, task: asyncio.Task[Any], block: Running) -> None:
        if task not in self._cleanups:
            Canceler(task, block, lambda: True, patient=True).follow(block.work.stopping)

    def _call(self, executor: Executor | None, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        if func is socket.getaddrinfo or not open_blocks():  # a lookup changes nothing
            return self._submit(executor, func, *args)
        if executor is None:  # the default executor is private
            waiter = self._submit(None, _run, call := Future[Any](), func, *args)
            waiter.add_done_callback(lambda _: call.cancel())  # unless it has started
        else:
            waiter = _wrap_future(call := executor.submit(func, *args), loop=self._loop)
        to_thread = isinstance(func, partial) and isinstance(getattr(func.func, "__self__", None), Context)
        self.record(call, waiter if to_thread and executor is None else None)
        return waiter

    def record(self, call: Future[Any], waiter: asyncio.Future[Any] | None = None) -> None:
        """Adds a call to the open blocks. With a `waiter`, it also counts after a timeout that was caught."""
        began = self._began.get(asyncio.current_task(self._loop) or self, now())

        def counts(block: Running, orderly: bool) -> bool:
            """A failure beside the call may have ended the wait for it, as in a `gather`."""
            return not orderly or bool(waiter and waiter.cancelled()) or block.work.failed_at >= began

        for block in open_blocks():
            block.work.add(end_of(call), partial(counts, block))


def _maintains_a_pool(coro: Any) -> bool:
    """Reports whether it is a coroutine of psycopg's pool, which runs no statement of a block.

    This names the library, because the tasks of others, such as an HTTP client's, can do a block's work.
    """
    frame = getattr(coro, "cr_frame", None)
    return frame is not None and str(frame.f_globals.get("__name__")).startswith("psycopg_pool.")


def _run(call: Future[Any], func: Callable[..., Any], *args: Any) -> object:
    if not call.set_running_or_notify_cancel():
        return None
    try:
        return func(*args)
    finally:
        call.set_result(None)


def _record_gather(*children: Any, **options: Any) -> Any:
    outer = _gather(*children, **options)
    for block in open_blocks():
        outer.add_done_callback(partial(_note_failure, block))
        if outer.done():  # awaiting it does not yield, so the callback would come too late
            _note_failure(block, outer)
    return outer


def _note_failure(block: Running, future: asyncio.Future[Any]) -> None:
    # A task's `exception` would keep asyncio from logging a failure that nobody reads.
    if future.get_stack(limit=1) if isinstance(future, asyncio.Task) else future.exception():
        block.work.failed_at = now()


def _record_future(future: Any, *, loop: asyncio.AbstractEventLoop | None = None) -> asyncio.Future[Any]:
    waiter = _wrap_future(future, loop=loop)
    if isinstance(future, Future) and (recorder := getattr(waiter.get_loop(), "_conclave_recorder", None)):
        recorder.record(future)
    return waiter


async def _record_anyio(run_sync: Callable[..., Any], func: Any, *args: Any, **options: Any) -> Any:
    if not (open_blocks() and (recorder := getattr(asyncio._get_running_loop(), "_conclave_recorder", None))):
        return await run_sync(func, *args, **options)
    recorder.record(call := Future[Any]())
    try:
        return await run_sync(_run, call, func, *args, **options)
    finally:
        call.cancel()  # unless it has started
