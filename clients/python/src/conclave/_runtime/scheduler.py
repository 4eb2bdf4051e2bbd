"""Runs many coroutines on one background thread."""

import math
import os
import sys
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import Context
from queue import Empty, SimpleQueue

from .clock import MAX_SLEEP, now
from .log import log
from .patching import simple_queue
from .signal import Signal
from .steps import Steps, suspends
from .threads import Threads

_PAUSE_PER_TIMER = 2e-6


class Timers:
    """Deadlines that are cheap to set and to clear, because few of them are reached. For one thread."""

    def __init__(self) -> None:
        self.deadlines: dict[Callable[[], object], float] = {}
        self.due = math.inf
        """When `expire` must be called."""

    def set(self, callback: Callable[[], object], deadline: float) -> bool:
        """Reports whether `due` has changed."""
        self.deadlines[callback] = deadline
        if sooner := deadline < self.due:
            self.due = deadline
        return sooner

    def expire(self) -> None:
        time, deadlines = now(), self.deadlines
        for callback in [each for each, deadline in deadlines.items() if deadline <= time]:
            del deadlines[callback]
            callback()
        # The pause bounds the cost of scanning many timers.
        self.due = max(min(deadlines.values(), default=math.inf), time + len(deadlines) * _PAUSE_PER_TIMER)


class _Task:
    __slots__ = ("_resume", "context", "done", "signals", "steps")

    def __init__(self, steps: Steps[object], context: Context, resume: Callable[["_Task"], None]) -> None:
        self.steps = steps
        self.context = context
        self.signals: Sequence[Signal] = ()
        self.done = Signal()
        self._resume = resume

    def __call__(self) -> None:
        self._resume(self)


class Scheduler:
    """Its coroutines must not block or call the application. It has a thread only while it has any.

    Like Signal, it takes no lock, because a signal handler or the garbage collector may reenter it.
    """

    def __init__(self, threads: Threads) -> None:
        self._threads = threads
        self._pid = os.getpid()
        self._ready: deque[_Task] = deque()
        self._waiting: set[_Task] = set()
        self._timers = Timers()
        self._deferred: set[Callable[[], None]] = set()
        self._bell: dict[None, SimpleQueue[None]] = {}  # the thread that has set it runs the tasks

    def spawn(self, steps: Steps[object], context: Context | None = None) -> Signal:
        """Runs a coroutine, by default outside the caller's scope. Returns a signal for its end."""
        task = _Task(steps, Context() if context is None else context, self._resume)
        if sys.is_finalizing():  # no other thread runs anymore
            task.done.fire()
            steps.close()
            return task.done
        task.context.run(suspends.set, self._deferred.add)
        self._resume(task)
        if not self._bell:
            try:
                self._threads.spawn(self._run)
            except RuntimeError:  # no thread can start
                with suppress(ValueError):  # unless a running thread has taken the task
                    self._ready.remove(task)
                    steps.close()
                raise
        return task.done

    def _resume(self, task: _Task) -> None:
        self._ready.append(task)
        if (bell := self._bell.get(None)) is not None and bell.empty():
            bell.put(None)

    def _run(self) -> None:
        bell: SimpleQueue[None] = simple_queue()
        while self._ready and self._bell.setdefault(None, bell) is bell:
            try:
                self._serve(bell)
            finally:
                self._bell.clear()

    def _serve(self, bell: SimpleQueue[None]) -> None:
        ready, timers = self._ready, self._timers
        while ready or self._waiting:
            if not ready:
                with suppress(Empty):
                    bell.get(timeout=min(max(timers.due - now(), 0), MAX_SLEEP))
            if now() >= timers.due:
                timers.expire()
            with suppress(IndexError):  # see `spawn`
                for _ in range(len(ready)):
                    self._step(ready.popleft())
            while self._deferred:
                self._deferred.pop()()

    def _step(self, task: _Task) -> None:
        if self._pid != os.getpid():
            Signal().wait()  # a greenlet survives a fork; an exit would run the cleanup of the parent's tasks
        if task.done.fired:
            return
        for signal in task.signals:
            signal.forget(task)
        self._timers.deadlines.pop(task, None)
        try:
            task.signals, deadline = task.context.run(task.steps.send, None)
        except BaseException as error:
            if not isinstance(error, StopIteration):
                log.error("a background task failed", exc_info=error)
            self._waiting.discard(task)
            task.done.fire()
            return
        self._waiting.add(task)
        for signal in task.signals:
            signal.notify(task)
        if deadline < math.inf:
            self._timers.set(task, deadline)
