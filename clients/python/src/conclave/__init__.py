"""Client for Conclave: distributed locks, elections, queues and service discovery.

    with conclave.Client() as client, client.lock("invoice/42") as hold:
        client.put("invoice/42/state", "sent", guard=hold)

conclave.aio has the same API for asyncio.
"""

import importlib
from typing import TYPE_CHECKING

from . import api, sql, txn
from ._barrier import Barrier, Round
from ._client import Client
from ._counter import Counter
from ._election import Election, Leader, Term
from ._grant.owned import Loss
from ._keys.kv import Event, KeyValue, Snapshot
from ._keys.state import State
from ._keys.view import View
from ._lock.info import LockInfo, LockUser
from ._lock.lock import Hold, Lock
from ._lock.locks import Locks
from ._observer import Observer, Operation
from ._partitions.owners import Ownership, PartitionOwner
from ._partitions.partitions import Partitions
from ._partitions.share import Partition, Share
from ._queue.follow import JobAttempt, JobEnd, JobInfo
from ._queue.job import Bury, Job, Later
from ._queue.produce import Enqueued, PartlyEnqueued
from ._queue.queue import Queue
from ._queue.schedule import Schedule, ScheduleInfo
from ._queue.stats import Lane, QueuePolicy, QueueStats
from ._rate import RateLimit
from ._registry.balancer import Balancer
from ._registry.discovery import Instance, Status
from ._registry.registration import Registration
from ._rpc.stream import Stream
from ._runtime.signal import Stop
from ._session import Session
from .errors import (
    AlreadyExists,
    AlreadyHeld,
    Canceled,
    ClaimLost,
    Closed,
    Compacted,
    Conflict,
    Deadlock,
    Error,
    GuardFailed,
    HandlersAbandoned,
    Held,
    InvalidArgument,
    LimitExceeded,
    LockLost,
    Lost,
    LostAfterBlock,
    NotFound,
    NotUpgraded,
    OutcomeUnknown,
    PermissionDenied,
    RateLimited,
    SessionLost,
    Unauthenticated,
    Unavailable,
    WaitTimeout,
)

__version__ = "0.8.0"

if TYPE_CHECKING:
    from . import aio as aio
    from . import otel as otel
else:

    def __getattr__(name):  # other programs need not import asyncio or OpenTelemetry
        if name in ("aio", "otel"):
            return importlib.import_module(f".{name}", __name__)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


__all__ = [
    "AlreadyExists",
    "AlreadyHeld",
    "Balancer",
    "Barrier",
    "Bury",
    "Canceled",
    "ClaimLost",
    "Client",
    "Closed",
    "Compacted",
    "Conflict",
    "Counter",
    "Deadlock",
    "Election",
    "Enqueued",
    "Error",
    "Event",
    "GuardFailed",
    "HandlersAbandoned",
    "Held",
    "Hold",
    "Instance",
    "InvalidArgument",
    "Job",
    "JobAttempt",
    "JobEnd",
    "JobInfo",
    "KeyValue",
    "Lane",
    "Later",
    "Leader",
    "LimitExceeded",
    "Lock",
    "LockInfo",
    "LockLost",
    "LockUser",
    "Locks",
    "Loss",
    "Lost",
    "LostAfterBlock",
    "NotFound",
    "NotUpgraded",
    "Observer",
    "Operation",
    "OutcomeUnknown",
    "Ownership",
    "Partition",
    "PartitionOwner",
    "Partitions",
    "PartlyEnqueued",
    "PermissionDenied",
    "Queue",
    "QueuePolicy",
    "QueueStats",
    "RateLimit",
    "RateLimited",
    "Registration",
    "Round",
    "Schedule",
    "ScheduleInfo",
    "Session",
    "SessionLost",
    "Share",
    "Snapshot",
    "State",
    "Status",
    "Stop",
    "Stream",
    "Term",
    "Unauthenticated",
    "Unavailable",
    "View",
    "WaitTimeout",
    "api",
    "sql",
    "txn",
]
