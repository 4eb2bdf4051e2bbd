"""The background threads of a client."""

import threading
from collections.abc import Callable
from contextvars import Context
from queue import Empty, SimpleQueue

from ._clock import now
from ._log import log
from ._patching import Mutex, simple_queue
from ._signal import Signal

_IDLE_SECONDS = 10.0

_Inbox = SimpleQueue[tuple[Callable[[], object], Signal] | None]


class Threads:
    """An unbounded pool of daemon threads, so that a renewal never queues behind a wait."""

    def __init__(self) -> None:
        self._lock = Mutex()  # protects the fields below
        self._idle: list[_Inbox] = []
        self._threads: list[threading.Thread] = []
        self._closed = False

    def spawn(self, task: Callable[[], object]) -> Signal:
        """Runs a task outside the caller's cancellation scope. Returns a signal for its end."""
        done = Signal()
        with self._lock.get():
            if self._idle:
                self._idle.pop().put((task, done))
                return done
            inbox: _Inbox = simple_queue()
            inbox.put((task, done))
            thread = threading.Thread(target=self._serve, args=(inbox,), name="conclave", daemon=True)
            thread.start()
            self._threads = [*(each for each in self._threads if each.is_alive()), thread]
        return done

    def _serve(self, inbox: _Inbox) -> None:
        while work := self._next(inbox):
            try:
                Context().run(work[0])
            except Exception as error:
                log.error("a background task failed", exc_info=error)
            except BaseException:
                work[1].fire()
                raise
            done = work[1]
            del work
            with self._lock.get():
                if not (closed := self._closed):
                    self._idle.append(inbox)
            done.fire()  # last, so that the next task of whoever waits gets this thread
            if closed:
                return

    def _next(self, inbox: _Inbox) -> tuple[Callable[[], object], Signal] | None:
        try:
            return inbox.get(timeout=_IDLE_SECONDS)
        except Empty:
            with self._lock.get():
                if inbox in self._idle:
                    self._idle.remove(inbox)
                    return None
            return inbox.get()

    def close(self, timeout: float) -> None:
        """Waits for the threads to exit. A task that is spawned later gets a thread of its own."""
        with self._lock.get():
            self._closed = True
            while self._idle:
                self._idle.pop().put(None)
            others = [each for each in self._threads if each is not threading.current_thread()]
        deadline = now() + timeout
        for thread in others:
            thread.join(max(deadline - now(), 0))
        if running := sum(thread.is_alive() for thread in others):
            log.warning("%d threads, such as job handlers, are still running after close()", running)
