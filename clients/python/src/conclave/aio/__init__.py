"""The asyncio client.

    async with conclave.aio.Client() as client, client.lock("invoice/42") as hold:
        await client.put("invoice/42/state", "sent", guard=hold)

Calls run in their tasks, and renewals on a thread, so a blocked event loop does not stop those. A loss
cancels the block, leader or handler that relies on it, and canceling a wait undoes it.
"""

from ._bridge import Opening, Stream
from ._client import Client
from ._groups import Barrier, Partition, Partitions, Round, Share
from ._holds import Election, Hold, Lock, Locks, Registration, Session, Term
from ._owned import Loss
from ._recipes import Balancer, Counter, Job, Queue, RateLimit, Schedule
from ._view import View

__all__ = [
    "Balancer",
    "Barrier",
    "Client",
    "Counter",
    "Election",
    "Hold",
    "Job",
    "Lock",
    "Locks",
    "Loss",
    "Opening",
    "Partition",
    "Partitions",
    "Queue",
    "RateLimit",
    "Registration",
    "Round",
    "Schedule",
    "Session",
    "Share",
    "Stream",
    "Term",
    "View",
]
