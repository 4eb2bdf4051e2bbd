"""Plain HTTP requests, for what no pipeline carries."""

import os
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from .._runtime.clock import now
from .._runtime.signal import Signal, wait_any
from .._runtime.steps import T
from .._runtime.threads import Threads
from ..errors import Error, OutcomeUnknown, Unavailable
from .connect import LONGEST_SILENCE, Interrupted, NoDescriptor, NoThread, Transport, no_response
from .exchange import Carrier, Exchange, StreamExchange

_NODE_TIMEOUT = LONGEST_SILENCE - 1
"""When the node ends an attempt of a wait, so that its response arrives in time."""
_MAX_UNREAD = 16

_lasting: set[Exchange] = set()
"""The open waits and streams of all clients."""


def _max_lasting() -> int:
    """Leaves half of the descriptors to the application."""
    descriptors = os.sysconf("SC_OPEN_MAX") if hasattr(os, "sysconf") else -1
    return 512 if descriptors < 0 else descriptors // 2


@dataclass(eq=False)
class _Request:
    exchange: Exchange
    token: str
    deadline: float
    stopped: Signal = field(default_factory=Signal)
    read: Signal = field(default_factory=Signal)


class PlainCarrier(Carrier):
    """Each running request has a thread and a connection. Like Signal, it takes no lock."""

    def __init__(self, transport: Transport, threads: Threads, width: int) -> None:
        """At most `width` calls run at once. Waits and streams do not count."""
        self._transport = transport
        self._threads = threads
        self._free = [True] * width
        self._queue: deque[_Request] = deque()
        self._open: dict[Exchange, _Request] = {}
        self._closed = Signal()
        super().__init__()

    def enqueue(self, exchange: Exchange, token: str, urgent: bool) -> None:
        """Sends a call once a connection is free."""
        request = self._open[exchange] = _Request(exchange, token, exchange.deadline)
        (self._queue.appendleft if urgent else self._queue.append)(request)
        if self._free:
            self._spawn(exchange, self._serve)

    def start(self, exchange: Exchange, token: str, deadline: float) -> None:
        """Sends a wait or a stream at once. For a stream, the deadline is that of the response's head."""
        request = self._open[exchange] = _Request(exchange, token, deadline)
        _lasting.add(exchange)
        if len(_lasting) > (limit := _max_lasting()):
            self.cancel(exchange)
            raise NoDescriptor(
                f"{limit} waits and streams have a connection each, which is half of the descriptors; "
                f"let the proxy at {self._transport.url} pass the header Upgrade, or raise ulimit -n"
            )
        self._spawn(exchange, lambda: self._run(request))

    def _spawn(self, exchange: Exchange, task: Callable[[], None]) -> None:
        try:
            self._threads.spawn(task)
        except RuntimeError as error:
            self.cancel(exchange)
            if exchange.sent:  # a running thread has taken it
                raise no_response(f"cannot start a thread: {error}", sent=True) from None
            raise NoThread(f"cannot start a thread: {error}") from None

    def cancel(self, exchange: Exchange) -> None:
        exchange.canceled = True
        _lasting.discard(exchange)
        if request := self._open.pop(exchange, None):
            request.stopped.fire()

    def consume(self, exchange: Exchange, cost: int) -> None:
        if request := self._open.get(exchange):
            request.read.fire()

    def end_inherited(self) -> None:
        self._queue.clear()  # a greenlet survives a fork, and would send these again
        _lasting.clear()
        for exchange in self._open.copy():
            exchange.ended.fire(no_response("the request belongs to the parent process", sent=True))

    def close(self) -> None:
        """Ends the streams, which may have no reader."""
        self._closed.fire()

    def _serve(self) -> None:
        while self._queue:
            if not _take(self._free.pop):
                return
            try:
                while request := _take(self._queue.popleft):
                    self._run(request)
            finally:
                self._free.append(True)

    def _run(self, request: _Request) -> None:
        exchange = request.exchange
        failure: Error | None = no_response(f"{self._transport.url}: the request has failed", sent=True)
        try:
            if not exchange.begin():
                failure = Interrupted("the request was canceled")
                return
            if isinstance(exchange, StreamExchange):
                self._stream(request, exchange)
            else:
                exchange.response, exchange.leader = self._post(request, exchange)
            failure = None
        except Error as error:
            failure = error
        finally:
            _lasting.discard(exchange)
            self._open.pop(exchange, None)
            exchange.ended.fire(failure)

    def _post(self, request: _Request, exchange: Exchange) -> tuple[object, str]:
        began, waits = now(), exchange in _lasting
        deadline, limit = request.deadline, exchange.deadline
        if cut := waits and deadline > began + LONGEST_SILENCE:
            deadline, limit = began + LONGEST_SILENCE, began + _NODE_TIMEOUT
        try:
            return self._transport.post(
                exchange.name, exchange.body, request.token, deadline, (request.stopped,), limit, waits
            )
        except (OutcomeUnknown, Unavailable) as error:
            if cut and limit - 1 < now() < deadline:  # the node has responded, so it is not at fault
                resume = Interrupted(str(error))
                resume.sent = True
                raise resume from None
            raise

    def _stream(self, request: _Request, exchange: StreamExchange) -> None:
        signals = request.stopped, self._closed
        reader = self._transport.open(exchange.name, exchange.body, request.token, request.deadline, signals)
        try:
            while (message := reader.read(signals)) is not None:
                exchange.deliver(message, 0)
                read = request.read = Signal()
                if len(exchange.messages) >= _MAX_UNREAD:
                    wait_any((read, *signals))
                if request.stopped.fired or self._closed.fired:
                    raise no_response(f"{self._transport.url}: the stream was interrupted", sent=True)
        finally:
            reader.close()


def _take(pop: Callable[[], T]) -> T | None:
    try:
        return pop()
    except IndexError:
        return None
