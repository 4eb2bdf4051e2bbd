"""Cancellation: one-time signals, and the scope of signals that interrupt the current call."""

import copy
import math
import signal
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from queue import Empty, SimpleQueue
from threading import TIMEOUT_MAX
from typing import Self

from .._values import Seconds, to_timeout
from ..errors import Canceled, Error
from .os_signals import Handlers
from .patching import simple_queue


class Signal:
    """An event that fires once, optionally with an error.

    It uses only atomic dict operations, so it works in signal handlers and after a fork. For the same
    reason, callbacks must not block or take a non-reentrant lock.
    """

    __slots__ = ("_callbacks", "_state", "fired")

    def __init__(self) -> None:
        self.fired = False
        self._state: dict[None, list[Error | None]] = {}
        self._callbacks: dict[object, Callable[[], object]] = {}

    @property
    def error(self) -> Error | None:
        """A copy of the error, so that threads do not share a traceback."""
        return copy.copy(self._state[None][0]) if self._state else None

    def fire(self, error: Error | None = None) -> bool:
        """Fires the signal, and reports whether this call was the first."""
        own = [error]
        try:
            first = self._state.setdefault(None, own) is own
        finally:  # also if a signal handler raises an exception
            self.fired = None in self._state
        if not first:
            return False
        for key in self._callbacks.copy():
            self._run(key)
        return True

    def fire_like(self, source: "Signal") -> None:
        """Fires with the error of a signal that has fired, without copying that error."""
        self.fire(source._state[None][0])

    def subscribe(self, callback: Callable[[], object]) -> Callable[[], bool]:
        """Returns a function that unsubscribes, and reports whether that prevented the callback."""
        key = object()
        self._callbacks[key] = callback
        if self.fired:
            self._run(key)
        return lambda: self._callbacks.pop(key, None) is not None

    def notify(self, callback: Callable[[], object]) -> None:
        """A cheaper `subscribe`, for a callback that is subscribed only once."""
        self._callbacks[callback] = callback
        if self.fired:
            self._run(callback)

    def forget(self, callback: Callable[[], object]) -> None:
        self._callbacks.pop(callback, None)

    def _run(self, key: object) -> None:
        if callback := self._callbacks.pop(key, None):
            callback()

    def wait(self, timeout: float = math.inf) -> bool:
        return self.fired or wait_any([self], timeout)


def wait_any(signals: Iterable[Signal], timeout: float = math.inf) -> bool:
    """Waits for one of the signals. Returns False after the timeout."""
    wake: SimpleQueue[None] = simple_queue()
    subscriptions = [each.subscribe(lambda: wake.put(None)) for each in signals]
    try:
        with suppress(Empty):
            wake.get(timeout=None if timeout > TIMEOUT_MAX / 2 else max(timeout, 0))
            return True
        return False
    finally:
        for unsubscribe in subscriptions:
            unsubscribe()


def raise_if_fired(signals: Iterable[Signal]) -> None:
    for each in signals:
        if each.fired:
            raise each.error or Canceled("the operation was stopped")


scope: ContextVar[tuple[Signal, ...]] = ContextVar("conclave.scope", default=())


class interrupted_by:
    """Makes the calls within the block raise the error of a signal that fires."""

    __slots__ = ("_signals", "_token")

    def __init__(self, *signals: Signal) -> None:
        self._signals = signals

    def __enter__(self) -> None:
        self._token = scope.set(scope.get() + self._signals)

    def __exit__(self, *_: object) -> None:
        try:  # noqa: SIM105 - suppress would double its cost
            scope.reset(self._token)
        except ValueError:  # the garbage collector has closed a coroutine, in another context
            pass


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Lets the calls within the block finish, whatever the enclosing scope."""
    token = scope.set(())
    try:
        yield
    finally:
        scope.reset(token)


class Stop:
    """Stops waits, watches and loops from another thread or a signal handler.

    It has the methods of `threading.Event`, but cannot be cleared.
    """

    _handlers: Handlers | None = None

    def __init__(self) -> None:
        self._signal = Signal()

    @classmethod
    def on_signals(cls, *signals: signal.Signals) -> Self:
        """Returns a Stop that these signals set; by default SIGINT and SIGTERM. Main thread only.

        The child of a fork has the previous handlers, until it uses this Stop.
        """
        stop = cls()
        stop._handlers = Handlers(signals, lambda *_: stop.set())
        return stop

    def _use(self) -> Signal:
        if self._handlers and self._handlers.removed:
            self._handlers.reinstall()
        return self._signal

    def set(self) -> None:
        self._signal.fire()

    def is_set(self) -> bool:
        return self._use().fired

    def wait(self, timeout: Seconds | None = None) -> bool:
        return self._use().wait(to_timeout(timeout))


def signal_of(stop: Stop | None) -> Signal:
    if stop is None:
        return Signal()
    if not isinstance(stop, Stop):
        raise TypeError(f"stop must be a conclave.Stop, not {type(stop).__name__}")
    return stop._use()
