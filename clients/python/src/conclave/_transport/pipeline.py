"""One connection that carries many calls, waits and streams. See proto/conclave/v1/pipeline.proto."""

import itertools
import json
import math
import select
import selectors
import socket
from collections import deque
from collections.abc import Callable
from contextlib import closing
from typing import Any

from .._runtime.clock import MAX_SLEEP, now
from .._runtime.signal import Signal
from .._runtime.steps import suspends
from ..errors import Error, Unauthenticated
from .connect import (
    Interrupted,
    NotUpgradable,
    Transport,
    envelope,
    no_response,
    reply_error,
    timeout_ms,
    using,
)
from .exchange import Carrier, Exchange, StreamExchange
from .http import Connection

_OPEN_TIMEOUT = 5.0
_PING_AFTER = 2.0
_PING_TIMEOUT = 3.0
_IDLE_PING_AFTER = 20.0
_CHECKED_BY_KEEPERS = ("LeaseService/RenewLease", "LeaseService/WatchLease")
"""A keeper notices a silent renewal, and renewals find what a silent loss stream misses."""
_IDLE_SECONDS = 10.0
_MAX_CALLS = 4096
_MAX_BYTES = 1 << 20
_RETURN_COST = 64 << 10
_UNIMPLEMENTED = 12


class Pipeline(Carrier):
    """Only its own thread uses the socket. That thread never stops reading, and calls no application code.

    Like Signal, it takes no lock, because a signal handler or the garbage collector may make a call.
    """

    def __init__(self, transport: Transport, token: str, wanted: Callable[[], bool]) -> None:
        """An idle pipeline stays open while it is `wanted`."""
        self.token = token
        self.started = Signal()
        self.opened = Signal()
        """Fires when it carries calls, or with the reason why it never will."""
        self.retired = Signal()
        """Fires when further calls need another connection."""
        self.ended = Signal()
        self.unsupported: set[str] = set()
        """The methods that the node serves only over plain HTTP."""
        self._transport = transport
        self._wanted = wanted
        self._usable = False
        self._expecting = math.inf  # since when calls rely on pings to find a silent connection
        self._ids = itertools.count(1)
        self._outbox: deque[Exchange | bytes] = deque()
        self._open: dict[int, Exchange] = {}
        self._consumed: dict[int, int] = {}  # the cost that each stream has not yet returned
        self._bell: socket.socket | None = None
        self._alarm: socket.socket | None = None
        self._rung = False
        super().__init__()

    def carries(self, name: str) -> bool:
        return self._usable and name not in self.unsupported

    def submit(self, exchange: Exchange) -> None:
        exchange.id = next(self._ids)
        self._open[exchange.id] = exchange
        if defer := suspends.get():  # so that the calls of many tasks share a frame
            self._outbox.append(exchange)
            defer(self._ring)
        else:
            self._send(exchange)
        if self.ended.fired:
            self._fail(exchange)

    def cancel(self, exchange: Exchange) -> None:
        exchange.canceled = True
        self._consumed.pop(exchange.id, None)
        if self._open.pop(exchange.id, None) is not None:
            self._send(b'{"callId":%d,"cancel":true}' % exchange.id)

    def consume(self, exchange: Exchange, cost: int) -> None:
        if (total := self._consumed.pop(exchange.id, 0) + cost) < _RETURN_COST:
            self._consumed[exchange.id] = total
        else:
            self._send(b'{"callId":%d,"done":%d}' % (exchange.id, total))

    def retire(self) -> None:
        """Ends the streams, and closes the connection after its last call."""
        self._usable = False
        self.retired.fire()
        if not self.opened.fired:
            self.opened.fire(Interrupted("the connection is being replaced"))
            self.ended.fire()
        for exchange in self._open.copy().values():
            if isinstance(exchange, StreamExchange):
                self.cancel(exchange)
                exchange.ended.fire(Interrupted("the connection is being replaced"))
        self._ring()

    def _send(self, call: Exchange | bytes) -> None:
        self._outbox.append(call)
        if not self._rung:
            self._ring()

    def _ring(self) -> None:
        try:
            self._rung = True
            if self._bell is not None:
                self._bell.send(b"\0")
        except BaseException as error:
            self._rung = False
            if not isinstance(error, OSError) or error.errno is None:  # otherwise it is full or closed
                raise

    def run(self) -> None:
        """Serves the connection until it ends. Further calls return at once."""
        if not self.started.fire():
            return
        failure: Error = no_response(f"{self._transport.url}: the connection has failed")
        try:
            connection = self._transport.upgrade(self.token, now() + _OPEN_TIMEOUT, (self.ended,))
            with closing(connection), using(connection, ()):
                self._bell, self._alarm = socket.socketpair()
                with self._bell, self._alarm:
                    self._bell.setblocking(False)
                    self._serve(connection, self._alarm)
            failure = Interrupted("the connection was idle")
        except Error as error:
            failure = error
        finally:
            self._end(failure)

    def _end(self, error: Error) -> None:
        self._usable = False
        self.ended.fire(error)
        self.retired.fire()
        self.opened.fire(error)
        for exchange in self._open.copy().values():
            self._fail(exchange)
        self._outbox.clear()

    def _fail(self, exchange: Exchange) -> None:
        """Why the connection has ended says nothing about the outcome of a call."""
        self._open.pop(exchange.id, None)
        cause = self.ended.error
        if cause is not None and exchange.sent and isinstance(exchange, StreamExchange):
            exchange.ended.fire(cause)
            return
        routine = not exchange.sent or isinstance(cause, Unauthenticated | Interrupted)
        error = Interrupted(str(cause)) if routine else no_response(str(cause))
        error.sent = exchange.sent
        exchange.ended.fire(error)

    def _serve(self, connection: Connection, alarm: socket.socket) -> None:
        # Unlike epoll, these have no descriptor that the child of a fork would share.
        selector = selectors.PollSelector() if hasattr(select, "poll") else selectors.SelectSelector()
        selector.register(alarm, selectors.EVENT_READ)
        selector.register(descriptor := connection.fileno(), events := selectors.EVENT_READ)
        received, unsent, readable = bytearray(), memoryview(b""), True
        heard = spoke = used = pinged = now()  # the node's first message is like the answer to a ping
        while not self.ended.fired:
            time = now()  # before the read, so that a stall of this process is not taken for silence
            if readable and (data := connection.receive_ready()):  # first, so that no call follows a close
                heard, pinged = now(), math.inf
                received += data
                self._receive(received)
            if time - pinged > _PING_TIMEOUT and not readable:
                raise ConnectionError("the node does not respond")
            if self._open or unsent:
                used = time
            elif self.retired.fired or (time - used > _IDLE_SECONDS and not self._wanted()):
                return
            self._rung = False
            if not unsent and self._outbox:
                unsent, used = memoryview(self._next_frame()), time
            if pinged == math.inf and self._needs_ping(time, heard, spoke):
                unsent, pinged = memoryview(bytes(unsent) + envelope(b"{}")), now()
            if unsent:
                spoke = time
                unsent = unsent[connection.send_ready(unsent) :]
            wanted = selectors.EVENT_READ | (selectors.EVENT_WRITE if unsent or self._outbox else 0)
            if wanted != events:
                selector.modify(descriptor, events := wanted)
            readable = False
            for key, ready in selector.select(MAX_SLEEP):
                if key.fileobj is alarm:
                    alarm.recv(4096)
                else:
                    readable = bool(ready & selectors.EVENT_READ)

    def _needs_ping(self, time: float, heard: float, spoke: float) -> bool:
        # The node also closes a connection over which it only sends.
        if time - max(self._expecting, min(heard, spoke)) <= _PING_AFTER:
            return time - spoke > _IDLE_PING_AFTER
        if heard < spoke or any(e.name not in _CHECKED_BY_KEEPERS for e in self._open.copy().values()):
            return True
        self._expecting = math.inf
        return False

    def _next_frame(self) -> bytes:
        """Combines the calls that are ready, so that the node commits them together."""
        calls, size = list[bytes](), 0
        while self._outbox and len(calls) < _MAX_CALLS and size < _MAX_BYTES:
            if not isinstance(call := self._outbox.popleft(), bytes):
                if not call.begin():
                    continue
                if self._expecting == math.inf and call.name not in _CHECKED_BY_KEEPERS:
                    self._expecting = now()
                timeout = timeout_ms(call.deadline) if call.deadline < math.inf else 0
                fields = call.id, call.name.encode(), timeout, call.body
                call = b'{"callId":%d,"procedure":"/conclave.v1.%b","timeoutMs":%d,"request":%b}' % fields
            calls.append(call)
            size += len(call)
        return envelope(b'{"calls":[%b]}' % b",".join(calls))

    def _receive(self, received: bytearray) -> None:
        while len(received) >= 5 and len(received) >= (end := 5 + int.from_bytes(received[1:5])):
            message = json.loads(received[5:end])
            if received[0] or not isinstance(message, dict):
                raise ValueError("the connection has a malformed message")
            del received[:end]
            leader = ",".join(message.get("leaderUrls", ()))
            for reply in message.get("replies", ()):
                self._dispatch(reply, leader)
            if "ended" in message:
                raise reply_error(self._transport.endpoint, message["ended"])
            if self.opened.fire():
                self._usable = not self.retired.fired

    def _dispatch(self, reply: dict[str, Any], leader: str) -> None:
        if "more" in reply:
            if isinstance(exchange := self._open.get(reply["callId"]), StreamExchange):
                exchange.deliver(reply.get("response", {}), reply.get("cost", 0))
        elif (exchange := self._open.pop(reply["callId"], None)) is None:
            return
        elif "error" not in reply:
            exchange.response, exchange.leader = reply.get("response", {}), leader
            exchange.ended.fire()
        elif reply["error"].get("code") == _UNIMPLEMENTED and "info" not in reply["error"]:
            self.unsupported.add(exchange.name)
            exchange.ended.fire(NotUpgradable("the node does not pipeline this call"))
        else:
            error = reply_error(self._transport.endpoint, reply["error"])
            if isinstance(error, Unauthenticated) and not self.token:
                self.retire()  # no login replaces this connection, which keeps its certificate
            exchange.ended.fire(error)

    def end_inherited(self) -> None:
        for each in (self._bell, self._alarm):
            if each is not None:
                each.close()
        self._end(no_response("the connection belongs to the parent process"))
