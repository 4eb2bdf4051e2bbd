"""Records the calls of `asyncio.to_thread` as the work of their blocks.

Canceling such a call does not end its thread, and asyncio offers no way to find it afterwards. So the client
wraps `run_in_executor` of each event loop that runs a block. All other calls pass through unchanged.
"""

import asyncio
import os
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextvars import Context
from functools import partial
from typing import Any

from .._log import log
from .._running import Running, open_blocks

_DEFAULT_THREADS = min(32, (os.cpu_count() or 1) + 4)


def _is_to_thread(executor: Executor | None, function: object) -> bool:
    method = function.func if executor is None and isinstance(function, partial) else None
    return isinstance(getattr(method, "__self__", None), Context)


def _is_gathered(task: object) -> bool:
    """Reports whether `gather` has waited for a task. It leaves the others running when one fails."""
    callbacks = getattr(task, "_callbacks", None) or ()
    return any(getattr(each, "__qualname__", "").startswith("gather.") for each, _ in callbacks)


class ThreadCalls:
    """The `run_in_executor` method of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._submit = loop.run_in_executor
        self._open: dict[Future[None], list[Running]] = {}

    @classmethod
    def of(cls, loop: asyncio.AbstractEventLoop) -> "ThreadCalls":
        """Returns the wrapper of a loop, and installs it if necessary."""
        installed: object = loop.run_in_executor
        if isinstance(installed, cls):
            return installed
        calls = cls(loop)
        try:
            loop.run_in_executor = calls  # type: ignore[method-assign, assignment]
        except AttributeError as error:
            log.warning("a block on this event loop must itself wait for its to_thread calls: %s", error)
        return calls

    def __call__(
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        if not (_is_to_thread(executor, func) and (blocks := open_blocks())):
            return self._submit(executor, func, *args)
        call, task = Future[None](), asyncio.current_task(self._loop)

        def run() -> object:
            if not call.set_running_or_notify_cancel():
                return None
            try:
                return func(*args)
            finally:
                call.set_result(None)

        waiter = self._submit(executor, run)
        waiter.add_done_callback(lambda _: call.cancel())  # unless it has started
        self._open[call] = blocks
        call.add_done_callback(self._open.pop)
        for block in blocks:
            block.work.add(call, lambda: waiter.cancelled() or _is_gathered(task))
        return waiter

    def exhausted(self) -> bool:
        """Reports whether the calls of abandoned handlers leave the default executor no thread."""
        threads = getattr(getattr(self._loop, "_default_executor", None), "_max_workers", _DEFAULT_THREADS)
        return sum(any(each.abandoned for each in blocks) for blocks in self._open.copy().values()) >= threads
