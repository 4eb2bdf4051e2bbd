"""Records the calls of `asyncio.to_thread` as the work of their blocks.

Canceling such a call does not end its thread, and asyncio offers no way to find it afterwards. So the client
wraps `run_in_executor` of each event loop that runs a block. All other calls pass through unchanged.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextvars import Context
from functools import partial
from typing import Any

from .._log import log
from .._running import open_blocks


def _is_to_thread(executor: Executor | None, function: object) -> bool:
    method = function.func if executor is None and isinstance(function, partial) else None
    return isinstance(getattr(method, "__self__", None), Context)


def _is_gathered(task: object) -> bool:
    """Reports whether `gather` has waited for a task. It leaves the others running when one fails.

    The task may be awaited by a child of the `gather`, as that of `wait_for` is in Python 3.11. Once that
    `wait_for` has timed out, the chain is broken before the task is canceled, so that counts too.
    """
    chain = [task]
    for future in chain:
        for callback, _ in getattr(future, "_callbacks", None) or ():
            if getattr(callback, "__qualname__", "").startswith("gather."):
                return True
            woken = callback.args if isinstance(callback, partial) else [getattr(callback, "__self__", None)]
            if getattr(getattr(callback, "func", None), "__name__", "") == "_release_waiter" and any(
                asyncio.isfuture(each) and each.done() for each in woken
            ):
                return True
            chain.extend(each for each in woken if asyncio.isfuture(each) and each not in chain)
    return False


class ThreadCalls:
    """The `run_in_executor` method of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._submit = loop.run_in_executor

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
        for block in blocks:
            block.work.add(call, lambda: waiter.cancelled() or _is_gathered(task))
        return waiter
