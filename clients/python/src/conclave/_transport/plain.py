"""A bounded number of plain HTTP requests, for what no pipeline carries."""

import heapq
import itertools
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from .._runtime.clock import now
from .._runtime.scheduler import Scheduler
from .._runtime.signal import Signal, wait_any
from .._runtime.steps import T, until
from .._runtime.threads import Threads
from ..errors import Error
from .connect import Interrupted, NoResponse, Transport, no_response
from .exchange import Carrier, Exchange, StreamExchange

_TURN = 0.5
"""How long a wait or a stream keeps its connection while others need a connection."""
_TURNS_PER_TICK = 25
"""Each needs a new connection. More would take the GIL from the renewals."""
_MAX_CONNECTING = 8
"""How many waits and streams connect at once. The TLS handshakes of all of them would starve the renewals."""
_SLOW_CONNECT = 2.0
"""When a connection no longer counts toward _MAX_CONNECTING, because its node may be silent."""
_STALE_TOKEN = 0.1
"""After this time in the queue, a request gets the newest token."""
_MAX_UNREAD = 16


@dataclass(eq=False)
class _Request:
    exchange: Exchange
    token: str
    deadline: float
    resumable: bool
    rank: float
    submitted: float = field(default_factory=now)
    began: float = math.inf
    stopped: Signal = field(default_factory=Signal)
    read: Signal = field(default_factory=Signal)


class PlainCarrier(Carrier):
    """Each running request has a thread and a connection. Like Signal, it takes no lock.

    A wait keeps its position on the server, and a stream resumes. So they take turns when no
    connection is free, and none of them can starve another.
    """

    def __init__(
        self, transport: Transport, threads: Threads, tasks: Scheduler, width: int, paced: bool = False
    ) -> None:
        """A carrier that is `paced` has waits and streams."""
        self._transport = transport
        self._threads = threads
        self._tasks = tasks
        self._free = [True] * width
        self.fresh_token: Callable[[], str] = lambda: ""
        """Returns the newest token, if any, and renews it in time."""
        self._paced = paced
        self._connecting: dict[_Request, bool] = {}
        self._queue: list[tuple[float, int, _Request]] = []  # a heap
        self._numbers = itertools.count()
        self._open: dict[Exchange, _Request] = {}
        self._running: dict[_Request, bool] = {}  # oldest first
        self._rotation: Signal | None = None
        self._closed = Signal()
        super().__init__()

    def submit(self, exchange: Exchange, token: str, deadline: float, resumable: bool, rank: float) -> None:
        """The lowest `rank` starts first. For a stream, the deadline is that of the response's head."""
        request = self._open[exchange] = _Request(exchange, token, deadline, resumable, rank)
        exchange.delayed = True
        heapq.heappush(self._queue, (rank, next(self._numbers), request))
        try:
            self._add_thread()
            if self._paced and (self._rotation is None or self._rotation.fired):
                self._rotation = self._tasks.spawn(self._rotate())
        except RuntimeError as error:
            self.cancel(exchange)
            raise no_response(f"cannot start a thread: {error}") from None

    def cancel(self, exchange: Exchange) -> None:
        exchange.canceled = True
        if request := self._open.pop(exchange, None):
            request.stopped.fire()

    def consume(self, exchange: Exchange, cost: int) -> None:
        if request := self._open.get(exchange):
            request.read.fire()

    def end_inherited(self) -> None:
        self._queue.clear()  # a greenlet survives a fork, and would send these again
        for exchange in self._open.copy():
            exchange.ended.fire(no_response("the request belongs to the parent process", sent=True))

    def close(self) -> None:
        """Ends the streams, which may have no reader."""
        self._closed.fire()

    def _handshakes(self) -> int:
        return sum(now() - each.began < _SLOW_CONNECT for each in self._connecting.copy())

    def _may_start(self) -> bool:
        return bool(self._queue) and (not self._paced or self._handshakes() < _MAX_CONNECTING)

    def _add_thread(self) -> None:
        if self._free and self._may_start():
            self._threads.spawn(self._serve)

    def _connected(self, request: _Request) -> None:
        """Begins its turn, and lets the next request connect."""
        if self._connecting.pop(request, False):
            request.began = now()
            with suppress(RuntimeError):  # no thread can start; `_rotate` tries again
                self._add_thread()

    async def _rotate(self) -> None:
        """Ends no turn while earlier requests are being replaced, so a busy process takes fewer turns."""
        while self._open and not await until((self._closed,), _TURN / 2):
            with suppress(RuntimeError):
                self._add_thread()
            waiting = 0 if self._free or self._handshakes() else len(self._open) - len(self._running)
            due = [each for each in self._running.copy() if each.resumable and now() - each.began > _TURN]
            due.sort(key=lambda each: each.rank == 0)  # waits for jobs yield before watches and locks
            for request in due[: min(max(waiting, 0), _TURNS_PER_TICK)]:
                request.stopped.fire()

    def _serve(self) -> None:
        while self._may_start():
            if not _take(self._free.pop):
                return
            try:
                while self._may_start() and (entry := _take(lambda: heapq.heappop(self._queue))):
                    if entry[2].exchange.begin():
                        self._run(entry[2])
            finally:
                self._free.append(True)

    def _run(self, request: _Request) -> None:
        exchange, request.began = request.exchange, now()
        exchange.delayed = request.began - request.submitted > (request.deadline - request.submitted) / 4
        if request.began - request.submitted > _STALE_TOKEN:
            # Otherwise an expiry would fail the whole queue at once, and wake the threads of all its callers.
            request.token = self.fresh_token() or request.token
        failure: Error | None = no_response(f"{self._transport.url}: the request has failed", sent=True)
        try:
            self._running[request] = True
            if self._paced:
                self._connecting[request] = True
            if isinstance(exchange, StreamExchange):
                self._stream(request, exchange)
            else:
                limit, signals = exchange.deadline < math.inf, (request.stopped,)
                exchange.response, exchange.leader = self._transport.post(
                    exchange.name,
                    exchange.body,
                    request.token,
                    request.deadline,
                    signals,
                    limit,
                    partial(self._connected, request),
                )
            failure = None
        except Error as error:
            failure = error
            evicted = request.stopped.fired and not exchange.canceled
            if isinstance(error, NoResponse) and (
                evicted or (exchange.delayed and now() >= request.deadline)
            ):
                failure = Interrupted("other requests needed the connection")
                failure.sent = error.sent
        finally:
            del self._running[request]
            self._connecting.pop(request, False)
            self._open.pop(exchange, None)
            exchange.ended.fire(failure)

    def _stream(self, request: _Request, exchange: StreamExchange) -> None:
        signals = request.stopped, self._closed
        reader = self._transport.open(
            exchange.name,
            exchange.body,
            request.token,
            request.deadline,
            signals,
            partial(self._connected, request),
        )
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
