"""Logins, shared by all requests that need a token."""

import math
import os
import re
import stat
import time
import weakref
from collections.abc import Awaitable, Callable
from datetime import datetime
from functools import partial
from typing import TypeVar

from .. import api
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, wait_any
from .._runtime.steps import block, until
from .._runtime.threads import Threads
from .._settings.config import Config
from .._transport.connect import no_response
from .._values import encode
from ..errors import Error, OutcomeUnknown, Unauthenticated, Unavailable
from .nodes import Node, Nodes

T = TypeVar("T")

_LOGIN_TIMEOUT = 10.0
_MAX_REJECTIONS = 5
_MIN_RENEWAL_PAUSE = 0.5
_MAX_RENEWAL_PAUSE = 30.0
_MAX_TOKEN_BYTES = 16 << 10


def _lifetime(response: api.LoginResponse) -> float:
    try:
        if ttl := response.get("ttl"):
            return float(ttl.removesuffix("s"))
        return datetime.fromisoformat(response.get("expires", "")).timestamp() - time.time()
    except ValueError:  # the token is then replaced when a node rejects it
        return 0


def _read_id_token(path: str) -> str:
    """Rejects anything but a JWT, because it may be another secret."""
    try:
        info = os.stat(path)
        if not stat.S_ISREG(info.st_mode) or info.st_size > _MAX_TOKEN_BYTES:
            raise ValueError(f"{path} must be a regular file of at most 16 KiB")
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            token = file.read(_MAX_TOKEN_BYTES).strip()
        if not re.fullmatch(r"[\w-]+\.[\w-]+\.[\w-]*", token, re.ASCII):
            raise ValueError(f"{path} must contain one JWT and nothing else")
    except (OSError, ValueError) as error:
        raise Unauthenticated(f"cannot read the ID token: {error}", "UNAUTHENTICATED") from None
    return token


def _keep_renewing(reference: "weakref.ref[Login]", closed: Signal) -> None:
    """Ends when the client is closed or collected."""
    while not closed.fired and (login := reference()):
        pause = login.renew_identity()
        del login
        wait_any((closed,), min(pause, _MAX_RENEWAL_PAUSE))


class Login:
    def __init__(self, config: Config, nodes: Nodes, threads: Threads, closed: Signal) -> None:
        self._config = config
        self._nodes = nodes
        self._threads = threads
        self._closed = closed
        self._state = (0, "")  # the number of logins, and the token
        self._rejected = 0  # the last login whose token was rejected, so that requests await the next
        # A login for each node, so that a silent node does not delay the requests that have failed over.
        self._pending: dict[Node, Signal] = {}
        self._expires = -math.inf
        self._renew_at = math.inf
        # These are for ID tokens.
        self._lifetime = 0.0
        self._failures = 0  # of background logins in a row
        self._renewer = Signal()  # fires when its thread starts

    @property
    def token(self) -> str:
        return self._state[1]

    async def send(
        self, node: Node, send: Callable[[str], Awaitable[T]], deadline: float, signals: tuple[Signal, ...]
    ) -> T:
        """Calls `send` with a token, and again after a new login if the node rejects the token."""
        if not (self._config.user or self._config.id_token_file):
            return await send("")
        if (logins := self._state[0]) == 0 or (logins == self._rejected and node in self._pending):
            await self._refresh(node, logins, deadline, signals)
        rejections = Backoff(free=1)
        while True:
            logins, token = self._state
            began = now()
            try:
                return await send(token)
            except Error as error:
                # Without a token, the node takes the client for the user in its certificate.
                anonymous = error.reason == "PERMISSION_DENIED" and not token
                if now() - began > 1:
                    rejections.failures = 0  # a wait whose token was revoked later
                if not (error.reason == "UNAUTHENTICATED" or anonymous):
                    raise
                if rejections.failures == _MAX_REJECTIONS:
                    raise
                self._rejected = logins
                log.debug("logging in again at %s: %s", node.url, error)
            await until(signals, rejections.next())
            await self._refresh(node, logins, deadline, signals)

    def renew_early(self, node: Node) -> float:
        """Starts a login if half of the token's remaining time has passed. Returns when the next is due."""
        if self._config.id_token_file:
            return math.inf  # see renew_identity
        if now() >= self._renew_at:
            self._plan_renewal()  # in case this login fails
            log.debug("logging in at %s before the token expires", node.url)
            try:
                self._start(node)
            except RuntimeError as error:  # no thread can start
                log.warning("cannot log in before the token expires: %s", error)
        return self._renew_at

    def renew_identity(self) -> float:
        """Logs in with the ID token if a login is due, and returns the time until the next call.

        It also retries a rejection, because the file may get a new token.
        """
        logins = self._state[0]
        if now() >= self._renew_at:
            nodes = self._nodes.all
            node = nodes[(nodes.index(self._nodes.current[0]) + self._failures) % len(nodes)]
            try:
                block(self._refresh(node, logins, math.inf, (self._closed,)))
            except (Error, RuntimeError) as error:
                report = log.debug if self._failures or self._closed.fired else log.warning
                report("cannot renew the login; retrying, and using the current one meanwhile: %s", error)
                self._failures += 1
                return max(self._lifetime / 20, _MIN_RENEWAL_PAUSE)
        self._failures = 0
        return max(self._renew_at - now(), _MIN_RENEWAL_PAUSE)

    def _request(self) -> api.LoginRequest:
        if path := self._config.id_token_file:
            return {"idToken": _read_id_token(path)}
        return {"name": self._config.user, "password": self._config.password}

    def _plan_renewal(self) -> None:
        left = self._expires - now()
        self._renew_at = now() + max(left / 2, _MIN_RENEWAL_PAUSE) if left > 0 else math.inf

    def _start(self, node: Node) -> Signal:
        # No lock is taken, because a signal handler or the garbage collector may make a call.
        if (done := self._pending.setdefault(node, own := Signal())) is own:
            try:
                self._threads.spawn(lambda: self._log_in(node, done))
            except BaseException:
                self._pending.pop(node, None)
                raise
        return done

    async def _refresh(self, node: Node, logins: int, deadline: float, signals: tuple[Signal, ...]) -> None:
        if self._state[0] != logins:
            return
        done = self._start(node)
        await until((done, *signals), min(deadline - now(), _LOGIN_TIMEOUT))
        if not done.fired:
            raise no_response(f"{node.url}: the login timed out")
        if error := done.error:
            raise error

    def _log_in(self, node: Node, done: Signal) -> None:
        token = ""
        failure: Error | None = None
        try:
            body = encode(self._request())
            response, _ = node.renewals.transport.post(
                api.LOGIN.name, body, "", now() + _LOGIN_TIMEOUT, [self._closed]
            )
            token = response.get("token", "")
            self._lifetime = _lifetime(response)
            self._expires = now() + self._lifetime
            self._plan_renewal()
        except (Unavailable, OutcomeUnknown) as error:  # the requests that wait were not sent
            failure = no_response(str(error), misconfigured=getattr(error, "misconfigured", False))
            failure.reason = error.reason if isinstance(error, Unavailable) else failure.reason
        except Error as error:
            failure = None if error.reason == "AUTH_DISABLED" else error
        if failure is None:
            self._renew_at = self._renew_at if token else math.inf
            self._state = (self._state[0] + 1, token)
        self._pending.pop(node, None)
        done.fire(failure)
        if token and self._config.id_token_file and self._renewer.fire():
            self._threads.spawn(partial(_keep_renewing, weakref.ref(self), self._closed))
