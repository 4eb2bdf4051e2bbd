"""The policy and the counts of a queue."""

from dataclasses import dataclass, field

from .. import api
from .._values import from_duration, number

_STATES = ("ready", "delayed", "claimed", "blocked", "dead", "done")


@dataclass(frozen=True, slots=True)
class QueuePolicy:
    """The limits of a queue, named as in `Queue.set`. 0 is no limit."""

    max_running: int = 0
    max_running_per_lane: int = 0
    rate: int = 0
    per: float = 1
    burst: int = 0
    job_timeout: float = 0
    retain_done: float = 0
    expire_dead: float = 0


def _policy(policy: api.QueuePolicy) -> QueuePolicy:
    rate = policy.get("rate", {})
    return QueuePolicy(
        max_running=number(policy, "maxRunning"),
        max_running_per_lane=number(policy, "maxRunningPerLane"),
        rate=number(rate, "tokens"),
        per=from_duration(rate.get("period", "1s")),
        burst=number(rate, "burst"),
        job_timeout=from_duration(policy.get("jobTimeout", "0s")),
        retain_done=from_duration(policy.get("retainDone", "0s")),
        expire_dead=from_duration(policy.get("expireDead", "0s")),
    )


@dataclass(frozen=True, slots=True)
class QueueStats:
    """The number of jobs in each state. Done jobs count only while they are retained."""

    ready: int
    delayed: int
    claimed: int
    blocked: int
    dead: int
    done: int
    paused: bool = False
    held_by: str = ""
    """What holds ready jobs back: "pause", "lane_pause", "max_running", "max_running_per_lane", "rate"
    or a lack of "space" for results."""
    policy: QueuePolicy = field(default_factory=QueuePolicy)


@dataclass(frozen=True, slots=True)
class Lane:
    """The number of jobs in a lane. The name is empty for the jobs without a lane."""

    name: str
    ready: int
    claimed: int
    paused: bool = False


def queue_stats(stats: api.QueueStats) -> QueueStats:
    ready, delayed, claimed, blocked, dead, done = (number(stats, state) for state in _STATES)
    held_by = stats.get("heldBy", "").removeprefix("HELD_BY_").lower()
    policy = _policy(stats.get("policy", {}))
    return QueueStats(ready, delayed, claimed, blocked, dead, done, "pause" in stats, held_by, policy)
