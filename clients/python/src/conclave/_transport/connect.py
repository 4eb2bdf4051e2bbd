"""The Connect protocol: single attempts at one node, over pooled connections."""

import json
import math
import re
import ssl
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .._runtime.clock import now
from .._runtime.os_signals import raised_by_handler
from .._runtime.signal import Signal
from .._settings.config import Endpoint
from ..errors import (
    Error,
    InvalidArgument,
    LimitExceeded,
    NotUpgraded,
    Unauthenticated,
    Unavailable,
    _class_for,
)
from .http import Connection

LONGEST_SILENCE = 10.0
"""How long a wait over plain HTTP goes without a response. Proxies count a longer one as a failure."""
_MAX_IDLE = 20
_MAX_IDLE_SECONDS = 60.0
_MAX_CONNECTING = 8
"""How many waits and streams connect at once. The TLS handshakes of all of them would starve the renewals."""
_END_OF_STREAM = 2
_PIPELINE = "/conclave.v1.PipelineService/Pipeline"
_UPGRADE = "Connection: Upgrade\r\nUpgrade: conclave-pipeline-json\r\n"
_CODES = {
    3: "invalid_argument",
    5: "not_found",
    8: "resource_exhausted",
    11: "out_of_range",
    12: "unimplemented",
    14: "unavailable",
}

_ADVICE = {
    "UNAUTHENTICATED": "; check CONCLAVE_USER and CONCLAVE_PASSWORD, the ID token, or the client certificate",
    "GUARD_FAILED": "; nothing was written, so stop the guarded work",
}

_connections: weakref.WeakValueDictionary[int, Connection] = weakref.WeakValueDictionary()


def close_inherited_connections() -> None:
    for reference in _connections.valuerefs():
        if connection := reference():
            connection.close_inherited()


class NoResponse(Unavailable):
    """An attempt ended without a response from a node."""

    sent = False
    """Whether the node may have received the request."""
    timed_out = False
    misconfigured = False
    """Whether a retry at the same node is futile."""


class Interrupted(NoResponse):
    """An attempt has ended for a routine reason, such as the expiry of a login. The node is not at fault."""


class NotUpgradable(NoResponse):
    """A node or a proxy takes a request only over plain HTTP."""

    pause = 30.0
    """When a pipeline is worth another try."""


class NoThread(NoResponse):
    """No thread can start, as in an atexit function of some versions of Python."""


class NoDescriptor(LimitExceeded):
    """Waits and streams over plain HTTP have all the descriptors that they may have."""

    reason = "TOO_MANY"


class ConnectionLimit(Unavailable):
    """A node is overloaded, but others may not be."""


def no_response(message: str, *, sent: bool = False, misconfigured: bool = False) -> NoResponse:
    error = NoResponse(message)
    error.sent, error.misconfigured = sent, misconfigured
    return error


def not_upgraded(what: str) -> NotUpgraded:
    return NotUpgraded(f"a node does not know {what}; upgrade the cluster, and finalize the upgrade")


class Transport:
    """Sends requests to one node. Its pool takes no lock: appending to and popping from a list are atomic."""

    def __init__(self, endpoint: Endpoint, tls: Callable[[], ssl.SSLContext] | None) -> None:
        self.endpoint = endpoint
        self.url = endpoint.url
        self._tls = tls
        self._idle: list[Connection] = []
        self._connecting = threading.Semaphore(_MAX_CONNECTING)
        self._closed = False

    def post(
        self,
        name: str,
        body: bytes,
        token: str,
        deadline: float,
        signals: Iterable[Signal],
        limit: float | None = None,
        waits: bool = False,
    ) -> tuple[Any, str]:
        """Returns the response and the leader's URLs. The node gives up at `limit`, or at the deadline."""
        headers = _headers("application/json", token)
        connection = self._take()
        try:
            with using(connection, signals):
                if waits:
                    self._connect_paced(connection, deadline)
                if (limit := limit or deadline) < math.inf:
                    headers += f"Connect-Timeout-Ms: {timeout_ms(limit)}\r\n"
                status, received = connection.request(f"/conclave.v1.{name}", headers, body, deadline)
                data = connection.read_all(deadline)
        finally:
            self._give_back(connection)
        message = _parse(data)
        if status != 200 or message is None:
            raise _rejection(self.endpoint, status, message, data)
        return message, received.get("conclave-leader", "")

    def open(
        self, name: str, body: bytes, token: str, deadline: float, signals: Iterable[Signal]
    ) -> "Reader":
        connection = self._take()
        try:
            with using(connection, signals):
                self._connect_paced(connection, deadline)
            return open_stream(connection, name, body, token, deadline, signals)
        except BaseException:
            connection.close()
            raise

    def connect(self, deadline: float, signals: Iterable[Signal]) -> Connection:
        """Returns a new connection, which the caller must close. A partition does not end it while idle."""
        connection = self._create()
        try:
            with using(connection, signals):
                connection.connect(deadline, tcp_keepalive=False)
        except BaseException:
            connection.close()
            raise
        return connection

    def upgrade(self, token: str, deadline: float, signals: Iterable[Signal]) -> Connection:
        """Returns a new connection for a pipeline, which the caller must close."""
        connection = self._create()
        try:
            with using(connection, signals):
                if (status := connection.upgrade(_PIPELINE, _UPGRADE + _login(token), deadline)) == 101:
                    return connection
        except BaseException:
            connection.close()
            raise
        data = b""
        with suppress(NoResponse), using(connection, signals):  # the status is enough
            data = connection.read_all(min(deadline, now() + 1))
        self._give_back(connection)
        error = _rejection(self.endpoint, status, _parse(data), data)
        if isinstance(error, Unauthenticated) or (isinstance(error, Unavailable) and error.info):
            raise error
        refusal = NotUpgradable(str(error))
        if status in (429, 502, 503, 504):  # a proxy may only have lost its node
            refusal.pause = 1
        raise refusal

    def _connect_paced(self, connection: Connection, deadline: float) -> None:
        if connection.is_new:
            deadline = min(deadline, now() + LONGEST_SILENCE)
            if not self._connecting.acquire(timeout=max(deadline - now(), 0)):
                raise Interrupted(f"{self.url}: too many connections are being opened")
            try:
                connection.connect(deadline)
            finally:
                self._connecting.release()

    def _take(self) -> Connection:
        while connection := self._pop():
            idle = now() - connection.idle_since
            if idle < 0.05 or (idle < _MAX_IDLE_SECONDS and connection.is_open()):
                return connection
            connection.close()
        return self._create()

    def _create(self) -> Connection:
        connection = Connection(self.endpoint, self._tls() if self._tls else None)
        _connections[id(connection)] = connection
        return connection

    def _pop(self) -> Connection | None:
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def _give_back(self, connection: Connection) -> None:
        if not connection.reusable or len(self._idle) >= _MAX_IDLE:
            connection.close()
            return
        connection.idle_since = now()
        self._idle.append(connection)
        if self._closed:
            self.close_idle()

    def close_idle(self) -> None:
        while connection := self._pop():
            connection.close()

    def close(self) -> None:
        self._closed = True
        self.close_idle()


class Reader:
    """The messages of one response stream."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._buffer = bytearray()

    def read(self, signals: Iterable[Signal], deadline: float = math.inf) -> Any:
        """Returns the next message, or None at the regular end of the stream."""
        with using(self._connection, signals):
            head = self._read_exactly(5, deadline)
            message = _parse(self._read_exactly(int.from_bytes(head[1:]), deadline))
            if message is None:
                raise ValueError("the stream has a malformed message")
        if not head[0] & _END_OF_STREAM:
            return message
        if "error" in message:
            raise _rejection(self._connection.endpoint, 200, message["error"], b"")
        return None

    def _read_exactly(self, size: int, deadline: float) -> bytes:
        while len(self._buffer) < size:
            if not (data := self._connection.read(deadline)):
                raise ConnectionError("the stream was cut")
            self._buffer += data
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    def close(self) -> None:
        self._connection.close()


def open_stream(
    connection: Connection,
    name: str,
    body: bytes,
    token: str,
    deadline: float,
    signals: Iterable[Signal],
) -> Reader:
    # Without that header, Envoy closes the client's side of a stream a second after the node's.
    headers = _headers("application/connect+json", token) + "Connection: close\r\n"
    with using(connection, signals):
        status, _ = connection.request(f"/conclave.v1.{name}", headers, body, deadline)
        data = b"" if status == 200 else connection.read_all(deadline)
    if status != 200:
        raise _rejection(connection.endpoint, status, _parse(data), data)
    return Reader(connection)


def envelope(message: bytes) -> bytes:
    return b"\0" + len(message).to_bytes(4) + message


def timeout_ms(deadline: float) -> int:
    """Ends slightly before the deadline, so that the node can report why it failed."""
    return min(max(int((deadline - now()) * 950), 1), 10**9)


def _headers(content_type: str, token: str) -> str:
    return f"Content-Type: {content_type}\r\n{_login(token)}"


def _login(token: str) -> str:
    return f"Authorization: Bearer {token}\r\n" if token else ""


@contextmanager
def using(connection: Connection, signals: Iterable[Signal]) -> Iterator[None]:
    """Aborts the connection at a signal, and turns its failures into NoResponse."""
    subscriptions = [signal.subscribe(connection.abort) for signal in signals]
    try:
        yield
    except (OSError, ValueError) as cause:
        connection.failed_at = now()  # first, because the next call may wait for the GIL
        connection.clear_tls_errors()
        if raised_by_handler(cause):
            raise
        raise _failure(connection, cause) from None
    finally:
        for unsubscribe in subscriptions:
            if not unsubscribe():  # the abort may still be on its way
                connection.aborted = True


def _failure(connection: Connection, cause: Exception) -> NoResponse:
    url = connection.endpoint.url
    reason = str(cause.reason) if isinstance(cause, ssl.SSLError) and hasattr(cause, "reason") else ""
    if isinstance(cause, ssl.SSLCertVerificationError):
        advice = f"its certificate is not trusted ({cause.verify_message}); check cacert or CONCLAVE_CACERT"
    elif "ALERT" in reason and ("CERTIFICATE" in reason or "UNKNOWN_CA" in reason):
        advice = f"it requires a valid client certificate ({reason}); check CONCLAVE_CERT and CONCLAVE_KEY"
    elif reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE") and not connection.sent:
        advice = "it does not use TLS; use http://, not https://"
    else:
        error = no_response(f"{url}: {cause}", sent=connection.sent)
        error.timed_out = isinstance(cause, TimeoutError)
        return error
    return no_response(f"{url}: {advice}", misconfigured=True)


def _parse(data: bytes) -> dict[str, Any] | None:
    try:
        message = json.loads(data)
    except ValueError as error:
        if raised_by_handler(error):
            raise
        return None
    return message if isinstance(message, dict) else None


def reply_error(endpoint: Endpoint, error: dict[str, Any]) -> Error:
    """Converts the error of a pipelined call."""
    details = [{"type": "conclave.v1.ErrorInfo", "debug": error.get("info", {})}]
    failure = {"code": _CODES.get(error.get("code", 0), ""), "message": error.get("message", "")}
    return _rejection(endpoint, 200, failure | {"details": details}, b"")


def _rejection(endpoint: Endpoint, status: int, failure: dict[str, Any] | None, data: bytes) -> Error:
    failure = failure or {}
    code, message = failure.get("code"), failure.get("message", "")
    for detail in failure.get("details") or []:
        if isinstance(detail, dict) and detail.get("type") == "conclave.v1.ErrorInfo":
            info = detail.get("debug", {})
            if reason := str(info.get("reason", "")).removeprefix("ERROR_REASON_"):
                if field := re.search(
                    r'^the body is not .* unknown field "(separate|continuing|timeLimit)"', message
                ):
                    return not_upgraded(f"the field {field[1]}")
                at_limit = reason == "OVERLOADED" and code == "unavailable"
                error_type = ConnectionLimit if at_limit else _class_for(reason)
                return error_type(message + _ADVICE.get(reason, ""), reason, info)
    if code in ("invalid_argument", "out_of_range"):
        return InvalidArgument(message)
    if code == "resource_exhausted" or status == 413:
        return InvalidArgument(message or "the request is too large", "TOO_LARGE")
    if code in ("unimplemented", "not_found"):
        return NotUpgraded(f"{endpoint.url} does not support this call; upgrade it", "UNIMPLEMENTED")
    if status == 400 and b"https" in data.lower():
        return no_response(f"{endpoint.url}: it requires TLS; use https://", misconfigured=True)
    if status == 421:
        message = "(it does not accept the host name; add that to the node's --host-whitelist)"
    if code is None and status in (200, 404, 405, 415, 501):
        message = "(not a Conclave client port)"
    return no_response(
        f"{endpoint.url}: HTTP status {status} {message}".strip(), sent=not 400 <= status < 499
    )
