"""What happens after a failed attempt: failover, backoff, or an error."""

from typing import NoReturn

from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal
from .._runtime.steps import pause
from .._transport.connect import ConnectionLimit, Interrupted, NoResponse
from ..errors import Error, OutcomeUnknown, Unavailable
from .core import Core
from .nodes import Node

ATTEMPT_TIMEOUT = 5.0
BEFORE_LOOKUP = ("NO_SPACE", "QUOTA_EXCEEDED", "NOT_UPGRADED")
"""Rejections that can pass, and that a node returns before it looks up the outcome of earlier attempts."""
_MIN_ATTEMPT = 0.05
_WARN_AFTER = 1.0
_WARN_EVERY = 10.0


def is_transient(error: Error) -> bool:
    return isinstance(error, Unavailable) or error.reason == "OUTCOME_UNKNOWN"


def had_no_effect(error: Error) -> bool:
    """Reports whether an attempt that ended with this error is known not to have been applied."""
    if isinstance(error, NoResponse):
        return not error.sent
    return error.reason not in ("OUTCOME_UNKNOWN", "INTERNAL")


class Retry:
    """The state of one call or stream across its attempts."""

    def __init__(self, core: Core, name: str, deadline: float) -> None:
        self.deadline = deadline
        self.unknown = False
        """Whether a write may have taken effect."""
        self._core = core
        self._name = name.partition("/")[2]
        self._backoff = Backoff(free=len(core.nodes.all) - 1)
        self._failing_since: float | None = None
        self._last: Error | None = None
        self._misconfigured: set[Node] = set()

    @property
    def tried_all_nodes(self) -> bool:
        return self._backoff.failures > self._backoff.free

    def attempt_deadline(self) -> float:
        """Leaves half of the remaining time to other nodes, because this node may be silent."""
        left = self.deadline - now()
        if len(self._core.nodes.all) > 1:
            left = max(left / 2, min(left, _MIN_ATTEMPT))
        return now() + min(left, ATTEMPT_TIMEOUT)

    def reset(self) -> None:
        self._backoff.failures, self._failing_since, self._last = 0, None, None

    async def failed(
        self, node: Node, error: Error, signals: tuple[Signal, ...], fail_over: bool = True
    ) -> None:
        """Prepares the next attempt, or raises if there is no time left."""
        if self._last is None or isinstance(self._last, NoResponse) or not isinstance(error, NoResponse):
            self._last = error  # a node's response explains more than another node's silence
        if isinstance(error, NoResponse) and error.misconfigured:
            self._misconfigured.add(node)
            if len(self._misconfigured) == len(self._core.nodes.all) and self.deadline < float("inf"):
                self.give_up()

        delay = self._backoff.next()
        same_node = error.reason in ("OVERLOADED", *BEFORE_LOOKUP) and not isinstance(error, ConnectionLimit)
        if same_node or self.tried_all_nodes:
            delay = max(delay, error.retry_after, 0.01)
        if fail_over and not same_node and not isinstance(error, Interrupted):
            self._core.nodes.fail_over(node)
        if now() + delay + _MIN_ATTEMPT > self.deadline:
            self.give_up()
        self._log(error, delay)
        await pause(delay, signals)

    def give_up(self) -> NoReturn:
        last = self._last or Unavailable("timed out")
        if self.unknown:
            message = f"{self._name} may or may not have taken effect; read the state before a retry: {last}"
            raise OutcomeUnknown(message) from None
        reason = last.reason if isinstance(last, Unavailable) else None
        advice = isinstance(last, NoResponse) and not last.misconfigured
        message = f"{last}; check that the cluster is running, and the endpoints" if advice else str(last)
        raise Unavailable(f"no node served the request: {message}", reason, last.info) from None

    def _log(self, error: Error, delay: float) -> None:
        if self._failing_since is None:
            self._failing_since = now()
        persistent = self.tried_all_nodes and now() - self._failing_since > _WARN_AFTER
        if persistent and now() - self._core.warned_at > _WARN_EVERY:
            self._core.warned_at = now()
            log.warning("%s keeps failing; retrying: %s", self._name, error)
        else:
            log.debug("retrying %s in %.3f s: %s", self._name, delay, error)
