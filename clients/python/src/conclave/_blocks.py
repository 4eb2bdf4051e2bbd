"""Matches the exit of a block to its entry, for a context manager that several blocks share.

`__exit__` is not told which `__enter__` it belongs to. The thread, the task and the context do not tell
either: frameworks leave a block in another one, and generators interleave within one. The caller does:

- The `with` statements of one frame end in reverse order, wherever the frame runs.
- An ExitStack calls each exit at the position at which it was pushed.
- A wrapper or subclass that delegates from its own `__enter__` and `__exit__` is identified by its caller.

Any other block is anonymous. An anonymous exit could be that of any anonymous block, so none of them ends
until all have exited.
"""

import contextlib
import os
import sys
import threading
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from dis import opname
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


def _enters_with(frame: FrameType) -> bool:
    """Reports whether a frame is entering a `with` statement. Unknown bytecode makes a block anonymous."""
    if any(name in frame.f_code.co_names for name in _EXITS):
        return False  # it may also call the exit of another block
    code = frame.f_code.co_code

    def before(instructions: int) -> tuple[str, int]:
        at = frame.f_lasti - 2 * instructions
        return (opname[code[at]], code[at + 1]) if at >= 0 else ("", 0)

    return (
        before(0)[0] == "BEFORE_WITH"
        or before(1)[0] == "LOAD_SPECIAL"  # since Python 3.14
        or ("GET_AWAITABLE", 1) in (before(2), before(3))  # async with
    )


def _stack_position(frame: FrameType) -> tuple[object, int]:
    """Returns the list of an ExitStack's exits, which `pop_all` moves to another stack, and its length."""
    exits = getattr(frame.f_locals.get("self"), "_exit_callbacks", None)
    return exits, len(exits or ())


def _delegates(frame: FrameType, names: tuple[str, ...]) -> bool:
    """Reports whether a frame is that of a wrapper's method with one of the names."""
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
    wrappers: tuple[int, ...] = ()
    """The context managers between the owner and this one."""


class Blocks(Generic[T]):
    """The open blocks of one context manager, each with what it has acquired."""

    def __init__(self) -> None:
        self._open: list[_Entry[T]] = []
        self._exits = 0  # of anonymous blocks that are still listed

    def enter(self, value: T, caller: FrameType | None) -> None:
        """Records a block. `caller` is the frame that has called `__enter__` or awaits `__aenter__`."""
        entry = _Entry(value)
        while caller is not None and _delegates(caller, _ENTRIES) and not _enters_with(caller):
            entry.wrappers, caller = (*entry.wrappers, _receiver(caller)), caller.f_back
        if caller is not None and caller.f_code in _STACK_ENTRIES:
            entry.owner, entry.position = _stack_position(caller)
        elif caller is not None and _enters_with(caller):
            entry.owner = caller
        with _lock:
            self._open.append(entry)

    def discard(self, value: T) -> None:
        """Forgets a block whose entry was interrupted."""
        with _lock:
            self._open[:] = [entry for entry in self._open if entry.value is not value]

    def exit(self, caller: FrameType | None) -> tuple[list[T], bool]:
        """Returns the values of the blocks that may be exiting, and whether all of them have exited now."""
        with _lock:
            if (own := self._identify(caller)) is not None:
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
            owner, position = _stack_position(caller) if stacked else (caller, 0)
            for entry in self._open[::-1]:
                same_caller = owner is not None and entry.owner is owner and entry.position == position
                if same_caller and entry.wrappers == wrappers:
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
        bound = partial(self._method, instance)
        _lookup.last = id(sys._getframe().f_back), weakref.ref(bound)
        return bound


def observed(method: F) -> F:
    """Decorates an `__exit__`, so that `end_of_statement` works.

    An exception from a signal handler can end the method before its first line. But a `with` statement
    looks the method up right before it calls `__enter__`, and drops the result when it ends.
    """
    return cast(F, _ObservedExit(method))


def end_of_statement(caller: FrameType | None) -> Callable[[], bool] | None:
    """Returns a function that reports whether the `with` statement that `caller` is entering has ended."""
    frame, bound = vars(_lookup).pop("last", (None, None))
    if caller is None or frame != id(caller) or bound() is None or not _enters_with(caller):
        return None
    return lambda: bound() is None


def caller_of(frame: FrameType | None) -> FrameType | None:
    return frame and frame.f_back
