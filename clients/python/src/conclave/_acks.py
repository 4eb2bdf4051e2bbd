"""Combines the acks that are ready, so that many jobs share a commit."""

from collections.abc import Awaitable, Callable
from typing import Generic

from . import api
from ._clock import now
from ._scheduler import Scheduler
from ._signal import Signal
from ._steps import T, until
from ._values import encode

_MAX_ACKS = 127
"""A transaction has 128 operations, and one of them is the claim."""
_MAX_BYTES = 128 << 10
_MAX_DELAY = 0.02
"""How long a batch waits for the previous one."""
_QUICK_JOB = 0.003
"""How long it also waits for the jobs that that one has claimed, so that quick jobs share one batch."""


class _Batch(Generic[T]):
    def __init__(self) -> None:
        self.acks: list[api.AckJobRequest] = []
        self.size = 0
        self.claimed: list[T] | None = None
        self.done = Signal()


class Acks(Generic[T]):
    """Acks gather while the previous batch is in flight. Only the tasks of one scheduler may use it."""

    def __init__(
        self, tasks: Scheduler, commit: Callable[[list[api.AckJobRequest]], Awaitable[list[T] | None]]
    ) -> None:
        """`commit` returns what it has claimed, or None if the jobs still need their acks."""
        self._tasks = tasks
        self._commit = commit
        self._open: _Batch[T] | None = None
        self._latest = Signal()
        self._latest.fire()
        self._expected = 0  # the acks that are missing since the latest claim
        self._expected_until = 0.0
        self._complete = Signal()

    async def send(self, ack: api.AckJobRequest, claimed: list[T]) -> bool:
        """Reports whether the job is acked, and adds at most one next job to `claimed`."""
        if (batch := self._open) is None or len(batch.acks) == _MAX_ACKS or batch.size > _MAX_BYTES:
            batch = self._open = _Batch()
            batch.done = self._tasks.spawn(self._flush(batch, self._latest))
            self._latest = batch.done
        batch.acks.append(ack)
        batch.size += len(encode(ack["result"])) if "result" in ack else 0
        self._expected -= 1
        if self._expected == 0:
            self._complete.fire()
        await until((batch.done,))
        if batch.claimed:
            claimed.append(batch.claimed.pop(0))
        return batch.claimed is not None

    async def _flush(self, batch: _Batch[T], previous: Signal) -> None:
        if not previous.fired:
            await until((previous,), _MAX_DELAY)
        if self._expected > 0 and (left := self._expected_until - now()) > 0:
            await until((self._complete,), left)
        if self._open is batch:
            self._open = None
        batch.claimed = await self._commit(batch.acks)
        self._expected, self._expected_until = len(batch.claimed or ()), now() + _QUICK_JOB
        self._complete = Signal()
