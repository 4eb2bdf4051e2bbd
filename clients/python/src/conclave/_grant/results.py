"""Decides from the result of an application's function whether its code has ended.

The function's type cannot tell, because any wrapper hides it.
"""

import contextlib
import sys
from collections.abc import AsyncGenerator, Coroutine, Generator
from concurrent.futures import Future
from inspect import isawaitable
from typing import Any, TypeVar

from .._runtime.signal import Signal
from .running import open_blocks
from .work import end_of

T = TypeVar("T")


def is_future(result: object) -> bool:
    asyncio = sys.modules.get("asyncio")  # synchronous programs need not import it
    return isinstance(result, Future) or (asyncio is not None and asyncio.isfuture(result))


def is_lazy(result: object) -> bool:
    """Reports whether a result is a generator with code left to run, or a context manager that wraps it.

    Other iterators and context managers, such as an open file, are the values of code that has ended.
    """
    if isinstance(result, contextlib._GeneratorContextManagerBase):
        result = result.gen
    if isinstance(result, Generator):
        return getattr(result, "gi_frame", True) is not None
    return isinstance(result, AsyncGenerator) and getattr(result, "ag_frame", True) is not None


def has_code_left(result: Any) -> bool:
    """Reports whether a result is code that has yet to run, rather than a value."""
    return is_lazy(result) or isawaitable(result)


def rejection(result: Any) -> TypeError | None:
    """Returns an error if a result has code that a synchronous caller cannot run, and discards that code."""
    if result is None:
        return None
    if is_lazy(result):
        advice = "remove its `yield`, or take the lock inside it with a `with` statement"
    elif not (is_future(result) and result.done()) and isawaitable(result):
        advice = "use conclave.aio.Client"
    else:
        return None
    if isinstance(result, Generator | Coroutine):
        result.close()
    elif is_future(result):
        result.cancel()
    return TypeError(f"the function returned {result!r}, whose code would run after the release; {advice}")


def adopt(future: Future[Any]) -> Signal:
    """Makes a future part of the current blocks, even if the wait for it is interrupted. Returns its end."""
    done = end_of(future)
    for block in open_blocks():
        block.work.add(done)
    return done


def _wait(result: object) -> None:
    if isinstance(result, Future) and not result.done():
        try:
            adopt(result).wait()
        except BaseException:
            if not result.cancel():
                adopt(result)  # the first call may have been interrupted
            raise


def finished(result: T) -> T:
    """Returns a result once its code has ended, or raises TypeError."""
    _wait(result)
    if error := rejection(result):
        raise error
    return result


def outcome(result: Any) -> object:
    """Returns the value of a handler's future, or raises its error. No other caller would look at it."""
    while isinstance(result, Future) or (is_future(result) and result.done()):
        _wait(result)
        result = result.result()
    return result
