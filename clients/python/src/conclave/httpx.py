"""Transports for httpx that send each request to an instance of a service. They need the package httpx.

    web = httpx.Client(transport=conclave.httpx.Transport(client.balancer("web")), base_url="http://web")

The host of the URL becomes the Host header. A request moves to the next instance if there is no connection
within `connect_timeout`. One that may have arrived is sent again at most twice, and only if it is a GET,
HEAD, OPTIONS or TRACE, or has an Idempotency-Key. With https, the certificate must be valid for the
instance's address, or for the request's extension `sni_hostname`.
"""

from collections.abc import Iterator
from contextlib import contextmanager

import httpx

from . import aio
from ._registry.balancer import Attempts, Balancer, Failure
from ._values import Seconds, check_seconds, to_timeout
from .errors import Unavailable

__all__ = ["AsyncTransport", "Transport"]

_IDEMPOTENT = ("GET", "HEAD", "OPTIONS", "TRACE")


class Transport(httpx.BaseTransport):
    """`base` sends the requests, and has the settings for TLS and the connection pool."""

    def __init__(
        self, balancer: Balancer, base: httpx.BaseTransport | None = None, *, connect_timeout: Seconds = 1
    ) -> None:
        if not isinstance(balancer, Balancer):
            raise TypeError("balancer must come from conclave.Client; for conclave.aio, use AsyncTransport")
        self._balancer = balancer
        self._base = base or httpx.HTTPTransport()
        self._connect_timeout = check_seconds("connect_timeout", connect_timeout, 0.001)

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        self._balancer._require_list()
        attempts = _attempts(self._balancer, self._connect_timeout, request)
        while True:
            with _attempt(attempts, request) as sent:
                return self._base.handle_request(sent)

    def close(self) -> None:
        self._base.close()


class AsyncTransport(httpx.AsyncBaseTransport):
    """The form of Transport for httpx.AsyncClient and conclave.aio."""

    def __init__(
        self,
        balancer: aio.Balancer,
        base: httpx.AsyncBaseTransport | None = None,
        *,
        connect_timeout: Seconds = 1,
    ) -> None:
        if not isinstance(balancer, aio.Balancer):
            raise TypeError("balancer must come from conclave.aio.Client; otherwise, use Transport")
        self._balancer = balancer
        self._base = base or httpx.AsyncHTTPTransport()
        self._connect_timeout = check_seconds("connect_timeout", connect_timeout, 0.001)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        await self._balancer._await_list()
        attempts = _attempts(self._balancer._sync, self._connect_timeout, request)
        while True:
            with _attempt(attempts, request) as sent:
                return await self._base.handle_async_request(sent)

    async def aclose(self) -> None:
        await self._base.aclose()


def _attempts(balancer: Balancer, connect_timeout: float, request: httpx.Request) -> Attempts:
    keyed = "idempotency-key" in request.headers or "x-idempotency-key" in request.headers
    idempotent = (keyed or request.method in _IDEMPOTENT) and isinstance(request.stream, httpx.ByteStream)
    patience = to_timeout(request.extensions.get("timeout", {}).get("connect"))
    return Attempts(balancer, connect_timeout, patience, idempotent)


@contextmanager
def _attempt(attempts: Attempts, request: httpx.Request) -> Iterator[httpx.Request]:
    """Yields the request for the next instance. It suppresses a failure if another one may be tried."""
    url = _next_url(attempts, request)
    timeout = {**request.extensions.get("timeout", {}), "connect": attempts.connect_timeout}
    extensions = {**request.extensions, "timeout": timeout}
    try:
        yield httpx.Request(
            request.method, url, headers=request.headers, stream=request.stream, extensions=extensions
        )
    except (httpx.ConnectTimeout, httpx.NetworkError, httpx.RemoteProtocolError) as error:
        kind: Failure = "unsent" if isinstance(error, httpx.ConnectError) else "sent"
        attempts.failed("slow" if isinstance(error, httpx.ConnectTimeout) else kind, error)
    except Exception as error:
        if not isinstance(error, httpx.TimeoutException):
            attempts.withdraw()
        raise
    else:
        attempts.succeeded()


def _next_url(attempts: Attempts, request: httpx.Request) -> httpx.URL:
    while True:
        try:
            address = attempts.next_address()
        except Unavailable as error:
            raise httpx.ConnectError(str(error), request=request) from error
        try:
            target = httpx.URL(f"{request.url.scheme}://{address}")
            if target.host and not target.userinfo and target.raw_path == b"/":
                return request.url.copy_with(host=target.host, port=target.port)
        except httpx.InvalidURL:
            pass  # reported below
        attempts.failed("unsent", httpx.ConnectError(f"the address {address!r} is not HOST:PORT"))
