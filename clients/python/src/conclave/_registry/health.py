"""Health checks of a registered instance."""

import inspect
import socket
import ssl
from collections.abc import Awaitable, Callable
from functools import lru_cache, partial
from urllib.parse import urlsplit

from .._rpc.core import Core
from .._runtime.signal import Signal, interrupted_by
from .._runtime.steps import until
from .._settings.config import FilePath
from .._settings.tls import Certificates
from ..errors import Canceled, InvalidArgument
from .discovery import Status

Check = str | Callable[[], object]
"""An http or https URL, "tcp", or a function that raises or returns False if the instance cannot serve."""

_FAILURES_UNTIL_DOWN = 2


def to_function(check: Check, address: str, every: float, cacert: FilePath | None) -> Callable[[], object]:
    timeout = 1.5 * every  # it only frees the thread, after the checker has given up
    if cacert is not None and not (isinstance(check, str) and check.lower().startswith("https://")):
        raise InvalidArgument("check_cacert requires an https URL as the check")
    if inspect.iscoroutinefunction(check):
        raise TypeError("check is a coroutine function; use conclave.aio.Client")
    if callable(check):
        return check
    if not isinstance(check, str):
        raise TypeError(f'check must be a URL, "tcp" or a function, not {type(check).__name__}')
    if check == "tcp":
        host, _, port = address.rpartition(":")
        if not (host and port.isdigit()):
            raise InvalidArgument(f'the check "tcp" requires an address HOST:PORT, not {address!r}')
        return lambda: socket.create_connection((host.strip("[]"), int(port)), timeout).close()
    if (url := urlsplit(check)).scheme not in ("http", "https") or not url.hostname:
        raise InvalidArgument(f'check must be "tcp" or a URL such as http://{address}/healthz, not {check!r}')
    return _http_check(check, timeout, cacert)


def _http_check(url: str, timeout: float, cacert: FilePath | None) -> Callable[[], None]:
    from urllib import error, request  # it takes long to import

    tls = Certificates(str(cacert), "", "") if cacert else lambda: None

    @lru_cache(1)
    def opener(context: ssl.SSLContext | None) -> request.OpenerDirector:
        return request.build_opener(request.ProxyHandler({}), request.HTTPSHandler(context=context))

    def get() -> None:
        try:
            opener(tls()).open(url, timeout=timeout).close()
        except error.HTTPError as response:
            response.close()
            if response.code >= 400 or "location" in response.headers:  # the latter is a redirect loop
                raise

    return get


class Checker:
    """Runs a check at an interval, which is also its timeout. A call that hangs is not repeated."""

    def __init__(self, core: Core, check: Callable[[], object], every: float, ended: Signal) -> None:
        self._core = core
        self._check = check
        self._every = every
        self._ended = ended
        self._problem = ""

    async def run(self, report: Callable[[Status, str], Awaitable[None]]) -> None:
        """Reports "serving" after a success, and "down" after two consecutive failures or one timeout."""
        failures, returned = 0, None
        while not self._ended.fired:
            if returned is None or returned.fired:
                overdue = Signal()
                returned = self._core.threads.spawn(partial(self._call, overdue))
                await until((returned, self._ended), self._every)
            if not returned.fired:
                overdue.fire(Canceled("the health check has timed out"))
                failures, problem = _FAILURES_UNTIL_DOWN, f"it has not returned within {self._every:g} s"
            else:
                problem = self._problem
                failures = failures + 1 if problem else 0
            if not self._ended.fired and (failures == 0 or failures >= _FAILURES_UNTIL_DOWN):
                with interrupted_by(self._ended):
                    await report("down" if failures else "serving", problem)
            await until((self._ended,), self._every)

    def _call(self, overdue: Signal) -> None:
        self._problem = "it has raised an exception"
        try:
            with interrupted_by(overdue):
                result = self._check()
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("the check returned a coroutine; use conclave.aio.Client")
            self._problem = "it has returned False" if result is False else ""
        except BaseException as error:
            self._problem = f"{type(error).__name__}: {error}"
