"""The protocol's logic is written once, as coroutines that wait only in `until`. They have three drivers.

`block` runs a coroutine in the calling thread, where `until` blocks and never suspends. A Scheduler runs many
on one background thread, and conclave.aio runs them in the application's tasks.
"""

import functools
import inspect
import math
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Sequence
from contextvars import ContextVar, copy_context
from threading import get_ident
from typing import Any, ParamSpec, TypeVar, cast

from .clock import now
from .forks import notice_fork
from .signal import Signal, interrupted_by, raise_if_fired, wait_any

P = ParamSpec("P")
T = TypeVar("T")

Steps = Coroutine[Any, Any, T]
Suspension = tuple[Sequence[Signal], float]
"""A driver resumes the coroutine after one of the signals or at the deadline. It may also do so earlier."""

Defer = Callable[[Callable[[], None]], None]
"""Calls a function once, after the driver has run the other coroutines that are ready."""

suspends: ContextVar[Defer | None] = ContextVar("conclave.suspends", default=None)
"""Set by a driver whose coroutines share a thread, and so must not block."""


@types.coroutine
def until(signals: Sequence[Signal], timeout: float = math.inf) -> Generator[Suspension, None, bool]:
    """Waits for one of the signals. Returns False after the timeout."""
    if not suspends.get():
        return wait_any(signals, timeout)
    deadline = now() + timeout
    while True:
        yield signals, deadline  # at least once, so that no loop keeps the thread
        for signal in signals:
            if signal.fired:
                return True
        if now() >= deadline:
            return False


async def pause(seconds: float, signals: Sequence[Signal]) -> None:
    """Sleeps, or raises the error of the signal that interrupts it."""
    await until(signals, seconds)
    raise_if_fired(signals)


async def interruptible(call: Callable[[], Awaitable[T]], *signals: Signal) -> T:
    """Makes a call that raises the error of a signal that fires."""
    with interrupted_by(*signals):
        return await call()


def blocked_thread() -> int:
    """Returns the thread that can do nothing else while the current coroutine waits, or 0."""
    return 0 if suspends.get() else get_ident()


def block(steps: Steps[T]) -> T:
    """Runs a coroutine in this thread. Its context is a copy, so no interruption can leave a scope set."""
    notice_fork()
    context = copy_context()
    if suspends.get():  # a hook, a finalizer or a signal handler has made the call
        context.run(suspends.set, None)
    try:
        context.run(steps.send, None)
    except StopIteration as done:
        result: T = done.value
        return result
    raise AssertionError("a blocking call was suspended")


def blocking(function: Callable[P, Steps[T]]) -> Callable[P, T]:
    """Turns a coroutine function into a blocking function. `steps_of` returns the original."""

    @functools.wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return block(function(*args, **kwargs))

    # unittest.mock would follow __wrapped__, and take this for a coroutine function.
    vars(call).update(_steps=vars(call).pop("__wrapped__"), __signature__=inspect.signature(function))
    return call


def steps_of(function: Callable[P, T]) -> Callable[P, Steps[T]]:
    """Returns the coroutine function that `blocking` has wrapped. For a method, pass `Class.method`."""
    return cast(Callable[P, Steps[T]], vars(function)["_steps"])
