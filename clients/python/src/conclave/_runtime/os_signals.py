"""Handlers for the signals of the operating system. The child of a fork does not inherit them."""

import os
import signal
import threading
from collections.abc import Callable, Iterable
from itertools import pairwise
from traceback import walk_tb
from types import FrameType
from typing import Any

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)

_installed: list["Handlers"] = []
_wanted: list["Handlers"] = []
"""The handlers that another thread has asked the main thread to install again."""
_masks: dict[int, Iterable[int]] = {}
"""The signal mask of each thread that is forking."""


class Handlers:
    """Installs one function for some signals; by default SIGINT and SIGTERM. Main thread only."""

    def __init__(
        self, numbers: Iterable[signal.Signals], handler: Callable[[int, FrameType | None], object]
    ) -> None:
        self._handler = handler
        self._previous: dict[int, Any] = {}
        self.removed: list[int] = []
        """The signals whose handlers a fork has removed."""
        self._install(set(numbers) or STOP_SIGNALS)

    def _install(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self._previous[number] = signal.signal(number, self._handler) or signal.SIG_DFL
        _installed.append(self)

    def _remove(self) -> None:
        self.removed = [number for number in self._previous if signal.getsignal(number) is self._handler]
        for number in self.removed:
            signal.signal(number, self._previous[number])

    def uninstall(self) -> None:
        _installed.remove(self)
        self._remove()

    def reinstall(self) -> None:
        """Undoes the removal, except where the child has its own handler."""
        try:
            self._install([each for each in self.removed if signal.getsignal(each) is self._previous[each]])
            self.removed = []
        except ValueError:  # only the main thread may do it, and only a signal interrupts that
            if self not in _wanted and signal.getsignal(signal.SIGURG) is _reinstall_wanted:
                _wanted.append(self)
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGURG)

    def call_previous(self, number: int, frame: FrameType | None) -> None:
        """Handles a signal as if this handler had not been installed."""
        if callable(previous := self._previous[number]):
            previous(number, frame)
        elif previous == signal.SIG_DFL:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)


def raised_by_handler(error: BaseException) -> bool:
    """Reports whether a signal handler raised an exception, whose type may be that of a network failure.

    Python passes a handler the frame that it has interrupted, which is also its caller.
    """
    for (caller, _), (frame, _) in pairwise(walk_tb(error.__traceback__)):
        for value in list(frame.f_locals.values()):
            if value is caller or (type(value) is tuple and any(each is caller for each in value)):
                return True
    return False


def handled_by_event_loop(number: int) -> bool:
    """Reports whether `loop.add_signal_handler` handles a signal, which no other handler can hold back."""
    return "sighandler" in getattr(signal.getsignal(number), "__name__", "")


def _reinstall_wanted(*_: object) -> None:
    while _wanted:
        _wanted.pop().reinstall()


def _before_fork() -> None:
    if _installed:  # Python discards a signal that reaches the child before it has finished the fork
        numbers = {number for each in _installed for number in each._previous}
        _masks[threading.get_ident()] = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)


def _after_fork() -> None:
    if (mask := _masks.pop(threading.get_ident(), None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _after_fork_in_child() -> None:
    if _installed and signal.getsignal(signal.SIGURG) == signal.SIG_DFL:  # which ignores it
        signal.signal(signal.SIGURG, _reinstall_wanted)
    while _installed:
        _installed.pop()._remove()
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork_in_child)
