"""Server streams that resume after a failure."""

import math
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Generic, Self, TypeVar, cast

from .._method import ClientStream, Method, Req, Res, ServerStream
from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import block
from .._settings.isolation import check_isolation
from .._transport.connect import Interrupted, no_response
from .._transport.link import Responses
from .._values import encode
from ..errors import Error, OutcomeUnknown, Unavailable
from .call import with_namespace
from .core import Core
from .nodes import Node
from .retry import Retry, had_no_effect, is_transient

T = TypeVar("T")

REOPEN_IDLE = 30.0
"""Streams without heartbeats are reopened after this many idle seconds, to detect a silent node."""


class Feed(Generic[Req, Res]):
    """The responses of a stream, across its reconnects. One thread at a time may read it.

    `request` is called before each attempt. After `idle` seconds without a response, the stream is
    reopened, which detects a silent node. Without `resumes`, a failure after the first response is final.
    An `optional` stream does not make the client's other calls fail over again and again.
    """

    def __init__(
        self,
        core: Core,
        method: ServerStream[Req, Res],
        request: Callable[[], Req],
        *,
        idle: float = math.inf,
        resumes: bool = True,
        optional: bool = False,
        on_break: Callable[[], object] = lambda: None,
    ) -> None:
        self.core = core
        self.is_first = False
        """Whether the latest response was the first of its connection."""
        self._method = method
        self._request = request
        self._idle = idle
        self._resumes = resumes
        self._optional = optional
        self._on_break = on_break
        self._reader: Responses | None = None
        self._started = False
        self._node, self._left = core.nodes.current

    async def read(self, deadline: float = math.inf, *extra: Signal) -> Res | None:
        """Returns the next response, or None at the end of a stream that does not resume."""
        signals = (*self.core.signals(), *extra)
        retry = Retry(self.core, self._method.name, deadline)
        while True:
            raise_if_fired(signals)
            self.is_first = self._reader is None
            if self.is_first and self._started and not self._resumes:
                raise Unavailable("the stream was interrupted, and cannot resume; open it again")
            try:
                response = await self._read_once(retry, signals)
                if response is None and self._resumes:
                    raise no_response(f"{self._node.url}: the stream ended")
            except Error as error:
                self.close()
                self._on_break()
                raise_if_fired(signals)
                await self._recover(error, retry, signals)
            except BaseException:
                self.close()
                raise
            else:
                self._started = True
                return cast("Res | None", response)

    async def _recover(self, error: Error, retry: Retry, signals: tuple[Signal, ...]) -> None:
        established = not self.is_first
        if established and not self._resumes:
            raise error
        revoked = established and error.reason == "UNAUTHENTICATED"  # the next attempt logs in
        if not (is_transient(error) or revoked or error.reason == "RESYNC"):
            raise error
        if established and (isinstance(error, Interrupted) or getattr(error, "timed_out", False)):
            log.debug("reopening the idle stream %s", self._method.name)
            return
        blame = is_transient(error) and not self._left.fired
        await retry.failed(
            self._node, error, signals, blame and not (self._optional and retry.tried_all_nodes)
        )

    async def _read_once(self, retry: Retry, signals: tuple[Signal, ...]) -> Any:
        if self._reader is not None:
            moves = (self._left,) if self._resumes else ()
            return await self._reader.read((*signals, *moves), now() + self._idle)

        check_isolation(self.core.config)
        request = await with_namespace(self.core, self._method, self._request(), retry.deadline)
        self._node, self._left = self.core.nodes.current
        deadline = retry.attempt_deadline() if self._idle < math.inf else retry.deadline
        signals = (*signals, self._left)

        async def start(token: str) -> Any:
            self.close()
            self._reader, first = await self._node.calls.open(
                self._method.name, [encode(request)], token, deadline, signals, resumable=self._resumes
            )
            return first  # a node rejects a token in place of this response

        return await self.core.login.send(self._node, start, deadline, signals)

    def close(self) -> None:
        reader, self._reader = self._reader, None
        if reader is not None:
            reader.close()


class Stream(Generic[T]):
    """An iterator over changes. Iteration ends when the stream is closed or its `stop` is set."""

    def __init__(self, feed: Feed[Any, Res], convert: Callable[[Res], Iterable[T]], stop: Signal) -> None:
        self._feed = feed
        self._convert = convert
        self._stop = stop
        self._closed = Signal()
        self._items: deque[T] = deque()
        self._reading = False

    async def _fill(self, deadline: float = math.inf) -> Self:
        """Reads one response."""
        if self._reading:
            raise RuntimeError("another thread or task is reading this stream")
        self._reading = True
        try:
            if (response := await self._feed.read(deadline, self._stop, self._closed)) is None:
                self._closed.fire()
            else:
                self._items.extend(self._convert(response))
        except Error as error:
            if not self._ended:
                if error.reason != "CANCELED":  # a canceled task may read again
                    self._closed.fire()
                raise
        finally:
            self._reading = False
            if self._ended:
                self._feed.close()
        return self

    @property
    def _ended(self) -> bool:
        return self._closed.fired or self._stop.fired

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        while not self._ended:
            if self._items:
                return self._items.popleft()
            block(self._fill())
        raise StopIteration

    def close(self) -> None:
        """Ends the stream. Any thread may call it."""
        self._closed.fire()
        if not self._reading:
            self._feed.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


async def upload(core: Core, method: ClientStream[Req, Res], requests: Iterable[Req], deadline: float) -> Res:
    """Sends a client stream. It has no request ID, so it is retried only after an attempt without effect."""
    check_isolation(core.config)
    messages: list[object] = list(requests)
    if messages:
        messages[0] = await with_namespace(core, method, cast(Req, messages[0]), deadline)
    signals, retry = core.signals(), Retry(core, method.name, deadline)
    while True:
        raise_if_fired(signals)
        node, _ = core.nodes.current
        try:
            return cast(Res, await _upload_once(core, node, method, messages, deadline))
        except Error as error:
            if not is_transient(error):
                raise
            if not had_no_effect(error):
                raise OutcomeUnknown(f"the request may or may not have taken effect: {error}") from None
            await retry.failed(node, error, signals)


async def _upload_once(
    core: Core, node: Node, method: Method[Req, Res], messages: list[object], deadline: float
) -> Any:
    signals = core.signals()

    async def send(token: str) -> Any:
        requests = [encode(message) for message in messages]
        reader, response = await node.calls.open(method.name, requests, token, deadline, signals)
        try:
            await reader.read(signals, deadline)  # the end of the stream may report an error
            return response
        finally:
            reader.close()

    return await core.login.send(node, send, deadline, signals)
