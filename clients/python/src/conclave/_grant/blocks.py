"""Matches the exit of a block to its entry, for a context manager that several blocks share.

`__exit__` is not told which `__enter__` it belongs to. The thread, the task and the context do not tell
either: frameworks leave a block in another thread or task, and generators interleave within a task.
The caller does:

- The `with` statements of one frame end in reverse order, wherever the frame runs.
- An ExitStack calls each exit at the position at which it was pushed.
- A wrapper that delegates from its own `__enter__` and `__exit__` is identified by its caller, if it makes
  the two calls from one line, as a `with` statement does, but not from one place, as a thread pool does.

Any other block is anonymous. An anonymous exit could belong to any anonymous block, so none of them ends
until all have exited.
"""

import contextlib
import os
import sys
import threading
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from types import FrameType
from typing import Any, Generic, TypeVar, cast

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])

_STACK_ENTRIES = (
    contextlib.ExitStack.enter_context.__code__,
    contextlib.AsyncExitStack.enter_async_context.__code__,
)
_STACK_EXITS = (contextlib.ExitStack.__exit__.__code__, contextlib.AsyncExitStack.__aexit__.__code__)
_ENTRIES = ("__enter__", "__aenter__")
_EXITS = ("__exit__", "__aexit__")

_lock = threading.RLock()
"""Protects all Blocks. It is reentrant, because the garbage collector may close a generator at any time."""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_lock.release)


def _stack_position(frame: FrameType) -> tuple[object, int]:
    """Returns the list of an ExitStack's exits, which `pop_all` moves to another stack, and its length."""
    exits = getattr(frame.f_locals.get("self"), "_exit_callbacks", None)
    return exits, len(exits or ())


def _delegates(frame: FrameType, names: tuple[str, ...]) -> bool:
    """Reports whether a frame belongs to a wrapper's method with one of the names."""
    return frame.f_code.co_name in names and frame.f_code.co_argcount > 0


def _receiver(frame: FrameType) -> int:
    """Returns the identity of a method's `self`."""
    return id(frame.f_locals.get(frame.f_code.co_varnames[0]))


@dataclass(eq=False)
class _Entry(Generic[T]):
    value: T
    owner: object = None
    """The frame or the stack's list; None if the block is anonymous."""
    position: int = 0
    """In the stack's list or, for a wrapper, the frame's line."""
    offset: int = -1
    """The frame's place within that line."""
    wrappers: tuple[int, ...] = ()
    """The context managers between the owner and the shared context manager."""


class Blocks(Generic[T]):
    """The open blocks of one context manager, each with what it has acquired."""

    def __init__(self) -> None:
        self._open: list[_Entry[T]] = []
        self._exits = 0  # of anonymous blocks that are still listed

    def enter(self, value: T, statement: bool) -> None:
        """Records a block. `__enter__` or `__aenter__` must call it directly."""
        entry, caller = _Entry(value), sys._getframe(1).f_back
        while caller is not None and _delegates(caller, _ENTRIES) and not statement:
            entry.wrappers, caller = (*entry.wrappers, _receiver(caller)), caller.f_back
        if caller is not None and caller.f_code in _STACK_ENTRIES:
            entry.owner, entry.position = _stack_position(caller)
        elif caller is not None and entry.wrappers:
            entry.owner, entry.position, entry.offset = caller, caller.f_lineno, caller.f_lasti
        elif statement:
            entry.owner = caller
        with _lock:
            self._open.append(entry)

    def discard(self, value: T) -> None:
        """Forgets a block whose entry was interrupted."""
        with _lock:
            self._open[:] = [entry for entry in self._open if entry.value is not value]

    def exit(self) -> tuple[list[T], bool]:
        """Returns the values of the blocks that may be exiting, and whether all of them have exited now."""
        with _lock:
            if (own := self._identify(sys._getframe(1).f_back)) is not None:
                self._open.remove(own)
                return [own.value], True
            if not self._open:
                raise RuntimeError("a block was left that had not been entered")
            # A wrapper may also exit from another method, such as `close`.
            candidates = [entry for entry in self._open if entry.owner is None or entry.wrappers]
            candidates = candidates or self._open.copy()
            for entry in candidates:
                entry.owner = None
            self._exits += 1
            if last := self._exits == len(candidates):
                self._exits = 0
                for entry in candidates:
                    self._open.remove(entry)
            return [entry.value for entry in candidates], last

    def _identify(self, caller: FrameType | None) -> _Entry[T] | None:
        wrappers: tuple[int, ...] = ()
        while caller is not None:
            stacked = caller.f_code in _STACK_EXITS
            owner, position = (
                _stack_position(caller) if stacked else (caller, caller.f_lineno if wrappers else 0)
            )
            for entry in self._open[::-1]:
                same_caller = owner is not None and entry.owner is owner and entry.position == position
                if same_caller and entry.wrappers == wrappers and entry.offset != caller.f_lasti:
                    return entry
            if stacked or not _delegates(caller, _EXITS):
                break
            wrappers, caller = (*wrappers, _receiver(caller)), caller.f_back
        return None


_lookup = threading.local()


class _ObservedExit:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, instance: object, owner: object = None) -> Callable[..., Any]:
        if instance is None:
            return self._method
        bound, caller = partial(self._method, instance), sys._getframe().f_back
        _lookup.last = caller and (id(caller), caller.f_lineno), weakref.ref(bound)
        return bound


def observed(method: F) -> F:
    """Decorates an `__exit__` or `__aexit__`, so that `end_of_statement` works.

    An exception from a signal handler can end the method before its first line. But a `with` statement
    looks the method up right before it calls `__enter__`, and drops the result when it ends.
    """
    return cast(F, _ObservedExit(method))


def end_of_statement() -> Callable[[], bool] | None:
    """Called by an entry method. In a `with` statement, returns a check for the statement's end."""
    caller, (place, bound) = sys._getframe(1).f_back, vars(_lookup).pop("last", (None, None))
    if caller is None or place != (id(caller), caller.f_lineno) or bound() is None:
        return None
    return lambda: bound() is None
