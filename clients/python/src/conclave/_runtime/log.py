"""Logging that never blocks its caller.

Handlers, filters and record factories belong to the application, and may block: on a full pipe, or on a
collector behind the same partition as the cluster. So they run on a thread that guards no deadline.
"""

import atexit
import logging
import sys
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial

from .forks import in_child
from .patching import Mutex

_MAX_PENDING = 1024
"""How many records may wait for a blocked handler. Further records are dropped and counted."""
_FLUSH_TIMEOUT = 1.0

_logger = logging.getLogger("conclave")


class _Log:
    """Writes records in order. It has a thread only while records are pending, and waits for no lock."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._pending: deque[Callable[[], None]] = deque()
        self._dropped = 0
        self._writing = Mutex()  # held for the thread

    def debug(self, message: str, *args: object) -> None:
        self._add(logging.DEBUG, message, args)

    def info(self, message: str, *args: object) -> None:
        self._add(logging.INFO, message, args)

    def warning(self, message: str, *args: object) -> None:
        self._add(logging.WARNING, message, args)

    def error(self, message: str, *args: object, exc_info: BaseException | None = None) -> None:
        self._add(logging.ERROR, message, args, exc_info)

    def flush(self, timeout: float = _FLUSH_TIMEOUT) -> None:
        """Waits briefly until the pending records are written."""
        if (writing := self._writing.get()).acquire(timeout=timeout):
            writing.release()
            self._start()

    def _add(
        self, level: int, message: str, args: tuple[object, ...], error: BaseException | None = None
    ) -> None:
        if level < _logger.getEffectiveLevel():  # isEnabledFor can wait for the logging module's lock
            return
        if len(self._pending) >= _MAX_PENDING:
            self._dropped += 1
            return
        caller, created = sys._getframe(2), time.time()
        path, line, function = caller.f_code.co_filename, caller.f_lineno, caller.f_code.co_name
        exc_info = None if error is None else (type(error), error, error.__traceback__)

        def emit() -> None:
            if _logger.isEnabledFor(level):
                record = _logger.makeRecord(
                    _logger.name, level, path, line, message, args, exc_info, function
                )
                record.created, record.msecs = created, created % 1 * 1000 // 1
                _logger.handle(record)

        self._pending.append(partial(copy_context().run, emit))
        self._start()

    def _start(self) -> None:
        if sys.is_finalizing():  # starting a thread would hang
            return
        if self._pending and (writing := self._writing.get()).acquire(blocking=False):
            try:
                threading.Thread(
                    target=self._write, args=(writing,), name="conclave-log", daemon=True
                ).start()
            except RuntimeError:  # no thread can start now; the next record tries again
                writing.release()

    def _write(self, writing: threading.Lock) -> None:
        while self._pending:
            try:
                self._pending.popleft()()
                if self._dropped and not self._pending:
                    dropped, self._dropped = self._dropped, 0
                    _logger.warning("%d records were dropped while logging was blocked", dropped)
            except Exception:
                with suppress(OSError, ValueError):  # as in logging.Handler.handleError
                    traceback.print_exc()
        writing.release()
        self._start()  # for a record that was added just before the release


log = _Log()

atexit.register(log.flush)
in_child.append(log.reset)
