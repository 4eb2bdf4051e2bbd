"""Chooses the connection for an attempt at one node: a pipeline, or else plain HTTP."""

import math
import sys
from collections.abc import Callable
from typing import Any

from .._runtime.clock import now
from .._runtime.signal import Signal
from .._runtime.steps import suspends, until
from .._runtime.threads import Threads
from .connect import (
    Interrupted,
    NoDescriptor,
    NoResponse,
    NoThread,
    NotUpgradable,
    Transport,
    envelope,
    no_response,
)
from .exchange import Carrier, Exchange, StreamExchange
from .pipeline import Pipeline
from .plain import PlainCarrier

_MAX_SHARED_BYTES = 256 << 10
_PLAIN_SERVICES = ("ClusterService/", "InspectService/", "PlacementService/", "UpgradeService/")
"""A node that has stepped aside takes no pipeline, but serves calls of these."""
_ABORT_TIMEOUT = 0.2


class Link:
    def __init__(
        self, transport: Transport, threads: Threads, width: int, wanted: Callable[[], bool]
    ) -> None:
        """`width` limits the calls over plain HTTP. While it is `wanted`, an idle pipeline stays open."""
        self.transport = transport
        self._threads = threads
        self._wanted = wanted
        self._plain = PlainCarrier(transport, threads, width)
        self._pipelines: dict[str, Pipeline] = {}  # by token, because a login applies to a connection
        self._token = ""
        self._plain_until = -math.inf
        self._declined = True  # False while upgrades only fail, which passes
        self._closed = False

    async def post(
        self,
        name: str,
        body: bytes,
        token: str,
        deadline: float,
        signals: tuple[Signal, ...],
        *,
        waits: bool = False,
        shared: bool = True,
        urgent: bool = False,
    ) -> tuple[Any, str]:
        """Returns the response and the leader's URLs. An `urgent` call is the next to get a connection."""
        blocks = not suspends.get()
        # On a thread of the client, the caller is a finalizer, which may have interrupted the pipeline.
        shared = shared and not (blocks and self._threads.is_current())
        shared = shared and len(body) <= _MAX_SHARED_BYTES and not name.startswith(_PLAIN_SERVICES)
        try:
            while not sys.is_finalizing():  # no other thread runs then
                pipeline = self._pipelines.get(token) if shared else None
                if shared and (pipeline is None or not pipeline.carries(name)):
                    pipeline = await self._pipeline_for(name, token, deadline, signals)
                exchange = Exchange(name, body, math.inf if waits else deadline)
                try:
                    if pipeline:
                        pipeline.submit(exchange)
                    elif waits:
                        self._start_plain(exchange, token, deadline)
                    else:
                        self._plain.enqueue(exchange, token, urgent)
                    await until((exchange.ended, *signals), deadline - now())
                finally:
                    if not exchange.ended.fired:
                        (pipeline or self._plain).cancel(exchange)
                if exchange.response is not None:
                    return exchange.response, exchange.leader
                if not (pipeline or exchange.ended.fired):
                    if not exchange.sent:
                        raise Interrupted(f"{self.transport.url}: all connections are in use")
                    await until(
                        (exchange.ended,), _ABORT_TIMEOUT
                    )  # only its thread knows whether it has left
                if not isinstance(error := exchange.ended.error, NotUpgradable):
                    raise error or _unanswered(self.transport.url, exchange.sent, deadline)
        except NoThread:
            if waits or not blocks:
                raise
        return self.transport.post(name, body, token, deadline, signals)

    def _start_plain(self, exchange: Exchange, token: str, deadline: float) -> None:
        try:
            self._plain.start(exchange, token, deadline)
        except NoDescriptor as error:
            raise error if self._declined else Interrupted(str(error)) from None

    async def open(
        self,
        name: str,
        requests: list[bytes],
        token: str,
        deadline: float,
        signals: tuple[Signal, ...],
        *,
        resumable: bool = False,
    ) -> tuple["Responses", Any]:
        """Opens a stream, and reads its first message. Only a stream that can resume shares a connection."""
        while True:
            pipeline = await self._pipeline_for(name, token, deadline, signals) if resumable else None
            body = requests[0] if pipeline else b"".join(map(envelope, requests))
            exchange = StreamExchange(name, body, math.inf)
            responses = Responses(exchange, pipeline or self._plain, self.transport.url)
            try:
                if pipeline:
                    pipeline.submit(exchange)
                else:
                    self._start_plain(exchange, token, deadline)
                return responses, await responses.read(signals, deadline)
            except NotUpgradable:
                continue
            except BaseException:
                responses.close()
                raise

    def prepare(self, token: str) -> Pipeline | None:
        """Starts to connect, unless the node gets plain HTTP."""
        self._token = token
        while (pipeline := self._pipelines.get(token)) is None or pipeline.retired.fired:
            if pipeline is not None:
                self._forget(pipeline)
            if self._closed or now() < self._plain_until:
                return None
            new = Pipeline(self.transport, token, lambda: self._token == token and self._wanted())
            self._pipelines.setdefault(token, new)
        if not pipeline.started.fired:
            pipeline.retired.subscribe(lambda: self._forget(pipeline))
            try:
                self._threads.spawn(pipeline.run)
            except RuntimeError as error:
                raise NoThread(f"cannot start a thread: {error}") from None
        return pipeline

    def _forget(self, pipeline: Pipeline) -> None:
        if isinstance(refusal := pipeline.ended.error, NotUpgradable):
            self._plain_until, self._declined = now() + refusal.pause, refusal.pause == NotUpgradable.pause
        if self._pipelines.get(pipeline.token) is pipeline:
            self._pipelines.pop(pipeline.token, None)

    async def _pipeline_for(
        self, name: str, token: str, deadline: float, signals: tuple[Signal, ...]
    ) -> Pipeline | None:
        if (pipeline := self.prepare(token)) is None:
            return None
        if not pipeline.opened.fired:
            await until((pipeline.opened, *signals), deadline - now())
        if not pipeline.opened.fired or any(signal.fired for signal in signals):
            raise _unanswered(self.transport.url, False, deadline)
        if isinstance(error := pipeline.opened.error, NotUpgradable) or name in pipeline.unsupported:
            return None
        if error is not None:
            raise error
        return pipeline

    def leave(self) -> None:
        """Closes the connections once their calls have ended."""
        for pipeline in self._pipelines.copy().values():
            pipeline.retire()
        self.transport.close_idle()

    def close(self) -> None:
        """Later calls use plain HTTP, and keep no connection."""
        self._closed = True
        self._plain.close()
        self.transport.close()
        self.leave()


class Responses:
    """The messages of one stream."""

    def __init__(self, exchange: StreamExchange, carrier: Carrier, url: str) -> None:
        self._exchange = exchange
        self._carrier = carrier
        self._url = url

    async def read(self, signals: tuple[Signal, ...], deadline: float = math.inf) -> Any:
        """Returns the next message, or None at the regular end of the stream."""
        exchange, messages = self._exchange, self._exchange.messages
        while not messages:
            arrived = exchange.arrived = Signal()
            if not messages:
                await until((arrived, exchange.ended, *signals), deadline - now())
            ended = exchange.ended.fired  # first, because the last message precedes the end
            if messages:
                break
            if ended and (error := exchange.ended.error):
                raise error
            if ended:
                return None
            if not arrived.fired:
                self.close()
                raise _unanswered(self._url, exchange.sent, deadline)
        message, cost = messages.popleft()
        self._carrier.consume(exchange, cost)
        return message

    def close(self) -> None:
        self._carrier.cancel(self._exchange)

    __del__ = close


def _unanswered(url: str, sent: bool, deadline: float) -> NoResponse:
    timed_out = now() >= deadline
    error = no_response(f"{url}: {'timed out' if timed_out else 'the request was interrupted'}", sent=sent)
    error.timed_out = timed_out
    return error
