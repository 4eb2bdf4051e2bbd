"""An HTTP/1.1 connection that another thread can interrupt."""

import math
import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TypeVar

from .._runtime.clock import now
from .._runtime.forks import T, between_forks
from .._runtime.os_signals import raised_by_handler
from .._runtime.patching import wrap_socket
from .._settings.config import Endpoint

S = TypeVar("S", bound=socket.socket)

_CONNECT_TIMEOUT = 2.0
_MAX_HEAD = 64 << 10
_READ_SIZE = 64 << 10
"""More than a TLS record, so that a read leaves nothing in OpenSSL's buffer."""
_TLS_RECORD = 16 << 10
_MAX_READS = 64
_FOREVER = 365 * 86400.0


class Connection:
    """Carries one request at a time. Methods raise OSError, or ValueError for a malformed response."""

    def __init__(self, endpoint: Endpoint, tls: ssl.SSLContext | None) -> None:
        self.endpoint = endpoint
        self.aborted = False
        self.sent = False
        """Whether the server may have received the current request."""
        self.idle_since = 0.0
        self.failed_at = math.inf
        self._tls = tls if endpoint.secure else None
        self._socket: socket.socket | None = None
        self._negotiating = False  # until the first response, which follows the TLS session tickets
        self._lock = threading.RLock()  # keeps abort from using a closed descriptor
        self._buffer = bytearray()
        self._remaining: int | None = 0  # of the body or chunk; None if the body ends with the connection
        self._chunked = False
        self._keep_alive = False

    def request(self, path: str, headers: str, body: bytes, deadline: float) -> tuple[int, dict[str, str]]:
        """Sends a POST, and returns the status and headers of the response."""
        self.sent = self._keep_alive = False
        if self._socket is None:
            self.connect(deadline)
        head = f"POST {path} HTTP/1.1\r\nHost: {self.endpoint.authority}\r\nContent-Length: {len(body)}\r\n"
        sock = self._until(deadline)
        self.sent = True
        try:
            sock.sendall(f"{head}{headers}\r\n".encode() + body)
        except (ConnectionError, ssl.SSLEOFError) as error:
            if raised_by_handler(error):
                raise
            # A server that rejects a request early stops reading, but its response explains why.
            self.clear_tls_errors()
        return self._read_head(deadline)

    def upgrade(self, path: str, headers: str, deadline: float) -> int:
        """Sends a GET, and returns the status. After 101, use `receive_ready` and `send_ready`."""
        self.connect(deadline)
        self._until(deadline).sendall(
            f"GET {path} HTTP/1.1\r\nHost: {self.endpoint.authority}\r\n{headers}\r\n".encode()
        )
        status, _ = self._read_head(deadline)
        if status == 101:
            self._until(deadline).setblocking(False)
        return status

    @property
    def is_new(self) -> bool:
        return self._socket is None

    def fileno(self) -> int:
        return self._connected().fileno()

    def receive_ready(self) -> bytes:
        """Returns what has arrived, without blocking."""
        parts, sock = [bytes(self._buffer)], self._connected()
        self._buffer.clear()
        with suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            while data := sock.recv(_READ_SIZE):
                parts.append(data)
                more = len(data) >= (_READ_SIZE if self._tls is None else _TLS_RECORD)
                if not more or len(parts) > _MAX_READS:
                    break
            else:
                if not any(parts):
                    raise ConnectionError("the connection was closed")
        return b"".join(parts)

    def send_ready(self, data: memoryview) -> int:
        """Returns how much it could send without blocking."""
        with suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            return self._connected().send(data)
        return 0

    def read(self, deadline: float) -> bytes:
        """Returns the next part of the body, or b"" at its end."""
        while self._chunked and self._remaining == 0:
            if line := self._read_until(b"\r\n", deadline):  # an empty line ends the previous chunk
                self._remaining = _length(line.partition(b";")[0], 16)
                self._chunked = self._remaining > 0
                while not self._chunked and self._read_until(b"\r\n", deadline):
                    pass  # trailers
        if self._remaining == 0:
            return b""
        if not self._buffer:
            self._fill(deadline, may_end=self._remaining is None)
        data = bytes(self._buffer[: self._remaining])
        del self._buffer[: len(data)]
        if self._remaining is not None:
            self._remaining -= len(data)
        return data

    def read_all(self, deadline: float) -> bytes:
        return b"".join(iter(lambda: self.read(deadline), b""))

    @property
    def reusable(self) -> bool:
        finished = self._remaining == 0 and not self._chunked and not self._buffer
        return finished and self._keep_alive and not self.aborted

    def is_open(self) -> bool:
        """Reports whether an idle connection has not been closed by the server."""
        if self._socket is None or self.aborted:
            return False
        try:
            self._socket.setblocking(False)
            socket.socket.recv(self._socket, 1, socket.MSG_PEEK)
        except OSError as error:
            if raised_by_handler(error):
                raise
            return isinstance(error, BlockingIOError)
        return False

    def clear_tls_errors(self) -> None:
        """Must be called after a failure, by the same thread.

        CPython can leave a system error in OpenSSL's per-thread queue, which then fails the thread's
        reads on healthy connections. Creating a TLS object clears the queue.
        """
        if self._tls is not None:
            between_forks(partial(self._tls.wrap_bio, ssl.MemoryBIO(), ssl.MemoryBIO(), False, "localhost"))

    def abort(self) -> None:
        """Makes the current and all later operations fail. Any thread may call it."""
        with self._lock, suppress(OSError):  # the socket may not be connected
            self.aborted = True
            if self._socket is not None:
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # bypasses the TLS state

    def close(self) -> None:
        with self._lock:
            self.aborted = True
            self._replace_socket(None)

    __del__ = close

    def close_inherited(self) -> None:
        """Closes the descriptor in the child of a fork, which leaves the parent's connection intact."""
        self._lock = threading.RLock()
        self.close()

    def _replace_socket(self, sock: socket.socket | None) -> None:
        with self._lock:
            previous, self._socket = self._socket, sock
            if previous is not None:
                previous.close()

    def _create_socket(self, create: Callable[[], S]) -> S:
        """The child of a fork could not close a socket that is created but not yet stored."""

        def store() -> S:
            self._replace_socket(sock := create())
            return sock

        with self._lock:
            return between_forks(store)

    def connect(self, deadline: float, *, tcp_keepalive: bool = True) -> None:
        endpoint = self.endpoint
        if endpoint.socket_path:
            self._create_socket(partial(socket.socket, socket.AF_UNIX))
            self._until(deadline).connect(endpoint.socket_path)
            return
        addresses = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
        for index, (family, kind, protocol, _, address) in enumerate(addresses, 1):
            try:
                sock = self._create_socket(partial(socket.socket, family, kind, protocol))
                self._until(min(deadline, now() + _CONNECT_TIMEOUT)).connect(address)
                break
            except OSError as error:
                if index == len(addresses) or raised_by_handler(error):
                    raise
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, int(tcp_keepalive))
        if self._tls is not None:
            secure = self._create_socket(partial(wrap_socket, self._tls, sock, endpoint.host))
            self._negotiating = True
            self._negotiate(secure.do_handshake, deadline)

    def _negotiate(self, operation: Callable[[], T], deadline: float) -> T:
        """Runs a TLS operation that derives keys. It waits for the server outside of OpenSSL."""
        while True:
            self._until(deadline).setblocking(False)
            try:
                return between_forks(operation)
            except ssl.SSLWantReadError:
                socket.socket.recv(self._until(deadline), 1, socket.MSG_PEEK)
            except ssl.SSLWantWriteError:
                time.sleep(0.001)

    def _connected(self) -> socket.socket:
        if self.aborted or (sock := self._socket) is None:
            raise ConnectionAbortedError("the request was interrupted")
        return sock

    def _until(self, deadline: float) -> socket.socket:
        sock = self._connected()
        if (left := deadline - now()) <= 0:
            raise TimeoutError("timed out")
        sock.settimeout(None if left > _FOREVER else left)
        return sock

    def _fill(self, deadline: float, may_end: bool = False) -> None:
        receive = partial(self._until(deadline).recv, _READ_SIZE)
        data = self._negotiate(receive, deadline) if self._negotiating else receive()
        self._negotiating = False
        if not data and (self.aborted or not may_end):
            raise ConnectionError("the connection was closed")
        self._buffer += data

    def _read_until(self, separator: bytes, deadline: float) -> bytes:
        while (end := self._buffer.find(separator)) < 0:
            if len(self._buffer) > _MAX_HEAD:
                raise ValueError("the response is not HTTP/1.1")
            self._fill(deadline)
        text = bytes(self._buffer[:end])
        del self._buffer[: end + len(separator)]
        return text

    def _read_head(self, deadline: float) -> tuple[int, dict[str, str]]:
        status = 100
        while status < 200 and status != 101:
            first, *lines = self._read_until(b"\r\n\r\n", deadline).decode("latin-1").split("\r\n")
            if not first.startswith("HTTP/1."):
                raise ValueError("the response is not HTTP/1.1")
            status = int(first[9:12])
        headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
        self._chunked = headers.get("transfer-encoding", "").lower() == "chunked"
        length = "0" if self._chunked else headers.get("content-length")
        self._remaining = None if length is None else _length(length, 10)
        self._keep_alive = first.startswith("HTTP/1.1") and headers.get("connection", "").lower() != "close"
        return status, headers


def _length(text: str | bytes, base: int) -> int:
    if (length := int(text, base)) < 0:
        raise ValueError("the response has a negative length")
    return length
