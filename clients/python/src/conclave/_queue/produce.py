"""Sends new jobs."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from .. import api
from .._keys.kv import Fence, Guards
from .._rpc.call import Caller
from .._values import encode, number
from ..errors import Error, OutcomeUnknown
from .enqueue import marked
from .follow import state_name

_MAX_OPERATIONS = 128
_MAX_BYTES = 1 << 20


@dataclass(frozen=True, slots=True)
class Enqueued:
    """The job that was added, or the job that had its deduplication ID."""

    id: int
    duplicate: bool
    state: str
    """The state of the job that a duplicate met."""


class PartlyEnqueued(OutcomeUnknown):
    """`enqueue_many` failed after some commits. `enqueued` has their jobs, and `__cause__` the error."""

    enqueued: Sequence[Enqueued] = ()


async def send(caller: Caller, requests: Sequence[api.EnqueueRequest], guard: Guards) -> list[Enqueued]:
    """Adds jobs in one commit."""
    requests = [marked(request) for request in requests]
    if (fence := Fence(guard)).guards or len(requests) > 1:
        txn = api.TxnRequest(guards=fence.guards, success=[{"enqueue": request} for request in requests])
        responses = [each["enqueue"] for each in (await fence.call(caller, api.TXN, txn))["responses"]]
    else:
        responses = [await caller(api.ENQUEUE, requests[0])]
    return [
        Enqueued(number(r, "jobId"), r.get("duplicate", False), state_name(r.get("state", "")))
        for r in responses
    ]


def _batches(requests: Sequence[api.EnqueueRequest]) -> Iterator[Sequence[api.EnqueueRequest]]:
    start, total = 0, 0
    for index, size in enumerate([len(encode(request)) for request in requests]):
        if index > start and (index - start == _MAX_OPERATIONS or total + size > _MAX_BYTES):
            yield requests[start:index]
            start, total = index, 0
        total += size
    if requests:
        yield requests[start:]


async def send_all(caller: Caller, requests: Sequence[api.EnqueueRequest], guard: Guards) -> list[Enqueued]:
    """Adds jobs in order, in as few commits as possible."""
    added: list[Enqueued] = []
    try:
        for batch in _batches(requests):
            added += await send(caller, batch, guard)
    except Error as error:
        if added:
            partly = PartlyEnqueued(f"only the first {len(added)} jobs are known to be added: {error}")
            partly.enqueued = added
            raise partly from error
        raise
    return added
