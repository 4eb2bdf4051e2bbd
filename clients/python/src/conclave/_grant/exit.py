"""Ends the process, for the setting `exit_on_loss`."""

import atexit
import math
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, NoReturn

from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.threads import Threads

EXIT_CODE = 4

_SIGEV_THREAD = 2
_TIMER_ABSTIME = 1

_timers: set["ExitTimer"] = set()
_in_use: list[object] = []
"""The messages that a native thread may be writing."""


def exit_process(threads: Threads, reason: str, patience: float) -> NoReturn:
    """Exits without any cleanup. Standard error and the logger get at most `patience` seconds."""
    try:
        deadline, line = now() + patience, f"conclave: {reason}\n".encode(errors="replace")
        threads.spawn(lambda: os.write(2, line)).wait(patience)
        log.flush(max(deadline - now(), 0))
    finally:
        os._exit(EXIT_CODE)


@cache
def load_timers() -> Any:
    """Returns the C library that has POSIX timers, or None. Its calls keep the GIL."""
    problem: object = "that needs 64-bit Linux"
    if sys.platform == "linux" and sys.maxsize > 2**32:
        for name in (None, "librt.so.1"):  # glibc before 2.34 has them in the latter
            try:
                import ctypes

                library = ctypes.PyDLL(name, use_errno=True)
                if all(hasattr(library, function) for function in ("timer_create", "warnx", "_exit")):
                    return library
            except (ImportError, OSError) as error:
                problem = error
    log.warning("exit_on_loss cannot end the process while a call keeps the GIL: %s", problem)
    return None


class ExitTimer:
    """Ends the process at a deadline even if no Python code can run, because a call keeps the GIL.

    Each of two POSIX timers calls a C function on a new thread: `warnx` writes the reason, and `_exit`
    follows after a delay. Unlike a signal, `_exit` also ends PID 1. Unlike faulthandler's watchdog, the
    timers are not shared with the application, and the child of a fork does not inherit them.
    """

    def __init__(self, reason: str) -> None:
        self._library = load_timers()
        self._patience = 0.0
        self._pid = os.getpid()
        self._lock = threading.RLock()  # keeps `set` from using a deleted timer
        self._ids: list[Any] = []
        self._deadline = math.inf
        if self._library is None:
            return
        import ctypes

        text = f"conclave: {reason}".replace("%", "%%").encode(errors="replace")
        self._message = ctypes.create_string_buffer(text)
        _timers.add(self)
        try:
            self._create(self._library.warnx, ctypes.addressof(self._message))
            self._create(self._library._exit, EXIT_CODE)
        except OSError as error:
            self.close()
            log.error("exit_on_loss cannot end the process while a call keeps the GIL: %s", error)

    def _create(self, function: Any, argument: int) -> None:
        import ctypes

        # struct sigevent has a value, two integers of which the second is the method, and a function.
        event, timer = (ctypes.c_void_p * 8)(), ctypes.c_void_p()
        event[0], event[2] = argument, ctypes.cast(function, ctypes.c_void_p).value
        ctypes.cast(event, ctypes.POINTER(ctypes.c_int))[3] = _SIGEV_THREAD
        if self._library.timer_create(time.CLOCK_BOOTTIME, event, ctypes.byref(timer)):
            raise OSError(ctypes.get_errno(), "cannot create a timer")
        self._ids.append(timer)

    def set(self, schedule: Callable[[], tuple[float, float]]) -> None:
        """Sets the deadline and the delay. They are read under the lock, so that the latest values apply."""
        if not self._ids or self._pid != os.getpid():
            return
        import ctypes

        with self._lock:
            at, patience = schedule()
            if (at, patience) == (self._deadline, self._patience):
                return
            for position, timer in enumerate(self._ids):
                seconds, fraction = divmod(at + position * patience, 1)
                setting = (ctypes.c_long * 4)(0, 0, int(seconds), int(fraction * 1e9))
                if self._library.timer_settime(timer, _TIMER_ABSTIME, setting, None):
                    log.error("cannot set the timer of exit_on_loss: %s", os.strerror(ctypes.get_errno()))
            self._deadline, self._patience = at, patience

    def close(self) -> None:
        if self._ids and self._pid == os.getpid():
            with self._lock, suppress(IndexError):
                if now() >= self._deadline - self._patience:
                    _in_use.append(self._message)
                while self._ids:
                    self._library.timer_delete(self._ids.pop())
        _timers.discard(self)


@atexit.register
def _close_timers() -> None:
    """The interpreter is about to stop all threads, and a slow finalization must keep its exit code."""
    for timer in _timers.copy():
        timer.close()
