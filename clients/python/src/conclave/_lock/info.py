"""The holders and waiters of a lock."""

from dataclasses import dataclass
from datetime import datetime

from .. import api
from .._values import from_timestamp, number


@dataclass(frozen=True, slots=True)
class LockUser:
    """A holder or a waiter."""

    identity: str
    host: str
    pid: int
    purpose: str
    since: datetime | None
    token: int
    """0 for a waiter."""


@dataclass(frozen=True, slots=True)
class LockInfo:
    """The state of a lock. It is free if it has no holder."""

    holders: tuple[LockUser, ...]
    waiters: tuple[LockUser, ...]
    waiting: int
    """The number of all waiters."""


def _user(user: api.MutexHold | api.MutexWaiter) -> LockUser:
    card = user.get("card", {})
    return LockUser(
        identity=card.get("identity", ""),
        host=card.get("host", ""),
        pid=number(card, "pid"),
        purpose=card.get("purpose", ""),
        since=from_timestamp(card.get("since")),
        token=number(user, "token"),
    )


def lock_info(mutex: api.Mutex) -> LockInfo:
    slots = mutex.get("sharers") or ([mutex["hold"]] if "hold" in mutex else [])
    holds = [hold for hold in slots if "delayedFor" not in hold]
    return LockInfo(
        tuple(map(_user, holds)), tuple(map(_user, mutex.get("waiters", []))), number(mutex, "waiting")
    )
