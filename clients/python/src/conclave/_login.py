"""Logins, shared by all requests that need a token."""

import math
import time
from collections.abc import Callable
from datetime import datetime
from typing import TypeVar

from . import api
from ._clock import Backoff, now
from ._config import Config
from ._log import log
from ._nodes import Node
from ._signal import Signal, wait_any
from ._threads import Threads
from ._transport import no_response
from ._values import encode
from .errors import Error, OutcomeUnknown, Unavailable

T = TypeVar("T")

_LOGIN_TIMEOUT = 10.0
_MAX_REJECTIONS = 5
_MIN_RENEWAL_PAUSE = 0.5


def _seconds_until(timestamp: str) -> float:
    try:
        return datetime.fromisoformat(timestamp).timestamp() - time.time()
    except ValueError:  # the token is then replaced when a node rejects it
        return 0


class Login:
    def __init__(self, config: Config, threads: Threads, closed: Signal) -> None:
        self._config = config
        self._threads = threads
        self._closed = closed
        self._state = (0, "")  # the number of logins, and the token
        # One for each node, so that a silent node does not delay the requests that have failed over.
        self._pending: dict[Node, Signal] = {}
        self._expires = -math.inf
        self._renew_at = math.inf

    def send(self, node: Node, send: Callable[[str], T], deadline: float, signals: tuple[Signal, ...]) -> T:
        """Calls `send` with a token, and again after a new login if the node rejects the token."""
        if not self._config.user:
            return send("")
        if self._state[0] == 0:
            self._refresh(node, 0, deadline, signals)
        rejections = Backoff(free=1)
        while True:
            logins, token = self._state
            began = now()
            try:
                return send(token)
            except Error as error:
                # Without a token, the node takes the client for the user in its certificate.
                anonymous = error.reason == "PERMISSION_DENIED" and not token
                if now() - began > 1:
                    rejections.failures = 0  # a wait whose token was revoked later
                if not (error.reason == "UNAUTHENTICATED" or anonymous):
                    raise
                if rejections.failures == _MAX_REJECTIONS:
                    raise
                log.debug("logging in again at %s: %s", node.url, error)
            wait_any(signals, rejections.next())
            self._refresh(node, logins, deadline, signals)

    def renew_early(self, node: Node) -> float:
        """Starts a login if half of the token's remaining time has passed. Returns when the next is due."""
        if now() >= self._renew_at:
            self._plan_renewal()  # in case this one fails
            log.debug("logging in at %s before the token expires", node.url)
            try:
                self._start(node)
            except RuntimeError as error:  # no thread can start
                log.warning("cannot log in before the token expires: %s", error)
        return self._renew_at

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

    def _refresh(self, node: Node, logins: int, deadline: float, signals: tuple[Signal, ...]) -> None:
        if self._state[0] != logins:
            return
        done = self._start(node)
        wait_any((done, *signals), min(deadline - now(), _LOGIN_TIMEOUT))
        if not done.fired:
            raise no_response(f"{node.url}: the login timed out")
        if error := done.error:
            raise error

    def _log_in(self, node: Node, done: Signal) -> None:
        token = ""
        failure: Error | None = None
        try:
            body = encode({"name": self._config.user, "password": self._config.password})
            response, _ = node.transport.post(
                api.LOGIN.name, body, "", now() + _LOGIN_TIMEOUT, [self._closed]
            )
            token = response.get("token", "")
            self._expires = now() + _seconds_until(response.get("expires", ""))
            self._plan_renewal()
        except (Unavailable, OutcomeUnknown) as error:  # the requests that wait were not sent
            failure = no_response(str(error), misconfigured=getattr(error, "misconfigured", False))
            failure.reason = error.reason if isinstance(error, Unavailable) else failure.reason
        except Error as error:
            failure = None if error.reason == "AUTH_DISABLED" else error
        if failure is None:
            self._state = (self._state[0] + 1, token)
        self._pending.pop(node, None)
        done.fire(failure)
