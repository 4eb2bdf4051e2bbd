"""The background threads of a client."""

import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from queue import Empty, SimpleQueue

from .clock import now
from .log import log
from .patching import simple_queue
from .signal import Signal

_IDLE_SECONDS = 10.0

_Work = tuple[Callable[[], object], Signal, int]
"""A task, the signal for its end, and the ID of its process."""
_Inbox = SimpleQueue[_Work | None]


class Threads:
    """An unbounded pool of daemon threads, so that a renewal never queues behind a wait.

    Like Signal, it takes no lock, because a signal handler or the garbage collector may reenter it.
    """

    def __init__(self, at_exit: Callable[[], object] | None = None) -> None:
        """With `at_exit`, each thread lasts until `close`, and then calls it."""
        self._at_exit = at_exit
        self._idle: dict[_Inbox, bool] = {}  # the caller that removes an inbox owns its thread
        self._threads: set[threading.Thread] = set()
        self._prune_at = 0
        self._closed = False

    def spawn(self, task: Callable[[], object]) -> Signal:
        """Runs a task outside the caller's cancellation scope. Returns a signal for its end."""
        done = Signal()
        if sys.is_finalizing():  # no other thread runs anymore, and starting a thread would hang
            done.fire()
        else:
            (self._take_idle() or self._start()).put((task, done, os.getpid()))
        return done

    def provide(self, count: int) -> None:
        """Starts threads until there are `count`, so that `spawn` does not wait for a start."""
        with suppress(RuntimeError):  # no thread can start, which `spawn` reports
            while len(self._threads) < count:
                self._idle[self._start()] = True

    def is_current(self) -> bool:
        """Reports whether the caller runs on one of these threads."""
        return threading.current_thread() in self._threads

    def _take_idle(self) -> _Inbox | None:
        try:
            return self._idle.popitem()[0]
        except KeyError:
            return None

    def _start(self) -> _Inbox:
        inbox: _Inbox = simple_queue()
        thread = threading.Thread(target=self._serve, args=(inbox,), name="conclave", daemon=True)
        thread.start()
        self._threads.add(thread)
        if len(self._threads) > self._prune_at:
            self._threads.difference_update([each for each in self._threads.copy() if not each.is_alive()])
            self._prune_at = 2 * len(self._threads)  # so that a start takes constant time on average
        return inbox

    def _serve(self, inbox: _Inbox) -> None:
        while work := self._next(inbox):
            try:
                if work[2] == os.getpid():  # a greenlet survives a fork
                    Context().run(work[0])
            except Exception as error:
                log.error("a background task failed", exc_info=error)
            except BaseException:
                work[1].fire()
                raise
            done = work[1]
            del work
            self._idle[inbox] = True
            done.fire()  # last, so that the next task of whoever waits gets this thread
            if self._closed and self._idle.pop(inbox, False):
                break
        try:
            if self._at_exit is not None:
                self._at_exit()
        except Exception as error:
            log.error("on_thread_exit failed", exc_info=error)

    def _next(self, inbox: _Inbox) -> _Work | None:
        try:
            return inbox.get(timeout=None if self._at_exit else _IDLE_SECONDS)
        except Empty:
            return None if self._idle.pop(inbox, False) else inbox.get()

    def close(self, timeout: float) -> int:
        """Waits for the threads to exit, and returns how many have not. Later tasks get new threads."""
        self._closed = True
        while inbox := self._take_idle():
            inbox.put(None)
        others, deadline = self._threads - {threading.current_thread()}, now() + timeout
        for thread in others:
            thread.join(max(deadline - now(), 0))
        return sum(thread.is_alive() for thread in others)
