"""The locks, terms and claims of a session, as the client believes them to be."""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import api
from .._method import Unary
from .._runtime.clock import margin, now
from .._runtime.forks import notice_fork
from .._runtime.log import log
from .._runtime.signal import Signal
from .._values import number
from ..errors import Canceled, ClaimLost, Closed, Error, LockLost, Lost, SessionLost

CHANGED = "PARTITIONS_CHANGED"
"""The reason for the end of a share. It is not a loss, because the member keeps its partitions."""

_MAX_REMEMBERED = 1024
_NOUNS = {
    "KIND_ELECTION": "the leadership of",
    "KIND_BARRIER": "the round of barrier",
    "KIND_PARTITIONS": "the share of group",
}
_LOSSES = {"KIND_MUTEX": LockLost, "KIND_ELECTION": LockLost, "KIND_CLAIM": ClaimLost}


class Key(NamedTuple):
    kind: api.LostKind
    name: str
    token: int
    job: int = 0
    slot: int = 0

    @classmethod
    def of(cls, lost: api.Lost) -> "Key":
        kind, name = lost.get("kind", "KIND_UNSPECIFIED"), lost.get("name", "")
        return cls(kind, name, number(lost, "token"), number(lost, "jobId"), number(lost, "slot"))

    def message(self) -> api.Grant:
        return {
            "kind": self.kind,
            "name": self.name,
            "token": self.token,
            "jobId": self.job,
            "slot": self.slot,
        }

    def reference(self) -> api.HoldRef:
        return {"name": self.name, "slot": self.slot, "token": self.token}

    def guard(self) -> api.Guard:
        if self.kind == "KIND_MUTEX":
            return {"mutex": {"name": self.name, "token": self.token, "slot": self.slot}}
        if self.kind == "KIND_ELECTION":
            return {"election": {"name": self.name, "term": self.token}}
        if self.kind == "KIND_CLAIM":
            return {"claim": {"queue": self.name, "jobId": self.job, "receipt": self.token}}
        advice = "; pass share.guard(partition)" if self.kind == "KIND_PARTITIONS" else ""
        raise TypeError(f"{self} cannot guard a write{advice}")

    def __str__(self) -> str:
        if self.kind == "KIND_CLAIM":
            return f"job {self.job} of queue {self.name!r}"
        return f"{_NOUNS.get(self.kind, 'lock')} {self.name!r}"

    def loss(self, why: object, reason: str = "LOST") -> Lost:
        return _LOSSES.get(self.kind, Lost)(f"{self} was lost: {why}", reason)

    def released(self) -> Closed:
        return Closed(f"{self} was released", "RELEASED")


def loss_of(lost: api.Lost) -> Error:
    """Returns the error for a loss that the server has reported."""
    cause = lost.get("cause", "")
    if cause == "changed":
        return Canceled(f"{Key.of(lost)} has changed", CHANGED)
    why = {"": "the session no longer holds it", "session closed": "it was revoked"}.get(cause, cause)
    if actor := lost.get("actor"):
        why += f" by {actor}"
    if reason := lost.get("reason"):
        why += f": {reason}"
    if "kind" not in lost:
        return SessionLost(f"the session has ended: {why}")
    if cause == "time limit":
        return Key.of(lost).loss(why, "TIME_LIMIT")
    broken = cause in ("broken", "handed over", "canceled", "buried", "kicked")
    return Key.of(lost).loss(why, "BROKEN" if broken else "LOST")


class Expiring:
    """Something that ends at its hold-until time unless it is extended. The end is final."""

    def __init__(self) -> None:
        self.ended = Signal()
        self.until = math.inf

    def expired(self, late: float) -> Error:
        raise NotImplementedError

    def alive(self) -> bool:
        """Reads the clock, because the timer may not have run since the process was stopped."""
        notice_fork()
        if not self.ended.fired and (late := now() - self.until) >= 0:
            self.ended.fire(self.expired(late))
        return not self.ended.fired

    def extend(self, sent: float, ttl: float) -> None:
        """Moves hold-until after the server has acknowledged a request that was sent at `sent`."""
        if self.alive():
            self.until = sent + ttl - margin(ttl)


class Grant(Expiring):
    """Ends with its session. Only a claim has a hold-until time of its own."""

    def __init__(self, key: Key, session: Expiring) -> None:
        super().__init__()
        self.key = key
        self.time_limit = math.inf
        """When a job's attempt ends, however long its claim lasts."""
        self.release: tuple[Unary[Any, Any], dict[str, Any]] | None = None
        """The call that gives up a lock or term."""
        self.acking = False
        """Whether a transaction that may ack this claim is in flight."""
        self.acked = False
        """Whether a transaction has acked it. No successor can start, so its handler may continue."""
        self._reported: Error | None = None
        self._session = session

    def lose(self, error: Error) -> None:
        """Handles the server's report that it has ended. During an ack, the ack may be the cause."""
        self._reported = error
        if not self.acking and not self.acked:
            end_lost(self, error)

    def end_ack(self, acked: bool) -> None:
        if acked:
            self.acked, self.until, self.time_limit = True, math.inf, math.inf
        self.acking = False
        if self._reported is not None:
            self.lose(self._reported)

    def expired(self, late: float) -> Error:
        return self.key.loss("its claim could not be extended in time")

    def alive(self) -> bool:
        if not self._session.alive():
            self.end_with_session()  # the thread that ended the session may not have got this far
        if now() < min(self.until, self.time_limit):  # the session has looked for a fork
            return not self.ended.fired
        if now() >= self.time_limit:
            end_lost(self, self.key.loss("timed out"))
        return super().alive()

    def end_with_session(self) -> None:
        error = self._session.ended.error
        self.ended.fire(self.key.loss(error, error.reason) if isinstance(error, Lost) else error)


class Grants:
    """The open grants of a session. Like Signal, it relies on atomic dict operations."""

    def __init__(self, session: Expiring) -> None:
        self._session = session
        self._open: dict[Key, Grant] = {}
        self._early: dict[Key, Error] = {}  # losses that arrived before the response with their grant

    def add(self, key: Key) -> Grant:
        grant = self._open[key] = Grant(key, self._session)
        unsubscribe: Callable[[], bool] = self._session.ended.subscribe(grant.end_with_session)
        grant.ended.subscribe(lambda: (unsubscribe(), self._open.pop(key, None)))
        if error := self._early.get(key):
            grant.ended.fire(error)
        return grant

    def list(self) -> list[Grant]:
        return [grant for grant in self._open.copy().values() if not grant.acked]

    def lose(self, key: Key, error: Error) -> None:
        """Ends a grant now, or when it arrives."""
        self._early[key] = error
        if len(self._early) > _MAX_REMEMBERED:
            self._early.pop(next(iter(self._early.copy())), None)
        if grant := self._open.get(key):
            end_lost(grant, error)


def end_lost(grant: Grant, error: Error) -> None:
    if grant.ended.fire(error) and error.reason != CHANGED:
        log.warning("%s", error)
