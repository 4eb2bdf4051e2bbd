"""Passes a worker's slots from job to job, and combines their acks with the next claims."""

from collections.abc import Awaitable, Callable
from typing import NamedTuple, Protocol

from .. import api
from .._lease.lease import Lease
from .._runtime.clock import now
from .._runtime.signal import Signal
from .._runtime.steps import Steps, until
from .._values import encode
from .ahead import MAX_CLAIMS, Ahead
from .job import Owner, Run

_MAX_ACKS = 127
"""A transaction has 128 operations, and one of them is the claim."""
_MAX_BYTES = 128 << 10
_MAX_DELAY = 0.02
"""How long a batch waits for the previous batch."""
_QUICK_JOB = 0.003
"""How long a batch also waits for the jobs that the previous batch has claimed, so quick jobs share it."""


class Claimed(NamedTuple):
    runs: list[Run]
    allows_ahead: bool


Commit = Callable[[list[api.AckJobRequest], int, int], Awaitable[Claimed | None]]
"""Acks jobs, and claims some for free slots and some ahead. It returns None if it has acked none."""


class SlotOwner(Owner, Protocol):
    concurrency: int
    claims_ahead: bool

    def may_claim(self) -> bool: ...


class _Batch:
    def __init__(self) -> None:
        self.acks: list[api.AckJobRequest] = []
        self.size = 0
        self.acked = False
        self.due = Signal()
        """Fires when it must not wait for the previous batch."""
        self.done = Signal()

    @property
    def full(self) -> bool:
        return len(self.acks) == _MAX_ACKS or self.size > _MAX_BYTES


class Slots:
    """The slots of one session. A slot is a signal, which fires when it returns to the worker's loop.

    Except for `fill`, all of this runs on the keepers' thread. A slot is kept for each outcome that is being
    reported, so a worker that waits for its slots also waits for the outcomes.
    """

    def __init__(self, worker: SlotOwner, lease: Lease, commit: Commit) -> None:
        self._worker = worker
        self._lease = lease
        self._spawn = lease.core.keepers.spawn
        self._commit = commit
        self._ahead = Ahead(worker.concurrency)
        self._free: list[Signal] = []
        self._reserved = 0  # the slots of the claims in flight
        self._unsent = 0  # acks
        self._reporting = 0  # the jobs without a slot whose outcome is not yet recorded
        self._returns: list[Signal] = []  # the ends of the latest returns
        self._returned = 0  # all jobs that were returned
        self._watching = False
        self._open: _Batch | None = None
        self._latest = Signal()
        self._latest.fire()
        self._expected = 0  # the acks that are missing since the latest claim
        self._expected_until = 0.0
        self._complete = Signal()

    def fill(self, run: Run) -> Signal:
        """Starts a job in a new slot, and returns the slot."""
        self._spawn(self._run(run, slot := Signal()))
        return slot

    async def _run(self, run: Run, slot: Signal) -> None:
        own, began = [slot], now()

        def pass_on() -> None:
            if own:
                self._reporting += 1
                self._free.append(own.pop())
                self._dispatch()

        def handled() -> None:
            self._ahead.handler_took(now() - began)
            if self._ahead.arrivals:
                pass_on()

        async def ack(request: api.AckJobRequest) -> bool:
            if not self._worker.may_claim():
                return False
            pass_on()
            return await self._ack(request)

        run.on_handled = handled
        try:
            await run.supervise(self._worker, ack)
        finally:
            pass_on()
            self._reported()

    def _reported(self) -> None:
        self._reporting -= 1
        self._give_back_slots()

    def _give_back_slots(self) -> None:
        """A job that arrives ahead needs a slot, so no slot is given back while such a job may arrive."""
        while self._free and not self._ahead.requested and len(self._free) + self._reserved > self._reporting:
            self._free.pop().fire()

    def _dispatch(self) -> None:
        ahead = self._ahead
        if ahead.turned_slow():
            self._return_waiting("no handler became free")
        while self._free and (run := ahead.take()):
            self._spawn(self._run(run, self._free.pop()))

    def _return_waiting(self, reason: str) -> None:
        self._returns = [each for each in self._returns if not each.fired]
        for run in self._ahead.take_all():
            self._reporting += 1
            self._returned += 1
            self._returns.append(self._spawn(self._report(run.give_back(reason))))

    async def _report(self, steps: Steps[None]) -> None:
        try:
            await steps
        finally:
            self._reported()

    async def _watch_waiting(self) -> None:
        ahead, ends = self._ahead, (self._worker.stopping, self._lease.core.closing, self._lease.ended)
        while ahead.arrivals:
            if await until(ends, ahead.time_left):
                self._return_waiting("the worker was stopped")
            self._dispatch()
        self._watching = False

    @property
    def _extra(self) -> int:
        """The number of claims without a slot."""
        return self._ahead.requested + len(self._ahead.arrivals) + max(self._unsent - len(self._free), 0)

    async def _ack(self, ack: api.AckJobRequest) -> bool:
        """Acks gather while the previous batch is in flight."""
        if (batch := self._open) is None or batch.full:
            batch = self._open = _Batch()
            batch.done = self._spawn(self._flush(batch, self._latest))
            self._latest = batch.done
        batch.acks.append(ack)
        batch.size += len(encode(ack["result"])) if "result" in ack else 0
        self._unsent += 1
        self._expected -= 1
        if self._expected == 0:
            self._complete.fire()
        if self._ahead.wanted and (self._free or batch.full or len(batch.acks) >= self._extra / 4):
            batch.due.fire()
        await until((batch.done,))
        return batch.acked

    async def _flush(self, batch: _Batch, previous: Signal) -> None:
        if self._worker.concurrency == 1:  # its jobs start in order, so nothing may be in transit
            while pending := [each for each in (previous, *self._returns) if not each.fired]:
                await until(pending)
        elif not (previous.fired or batch.due.fired):
            await until((previous, batch.due), _MAX_DELAY)
        if not self._ahead.wanted and self._expected > 0 and (left := self._expected_until - now()) > 0:
            await until((self._complete,), left)
        if self._open is batch:
            self._open = None
        self._unsent -= len(batch.acks)
        slots, self._free = self._free[:MAX_CLAIMS], self._free[MAX_CLAIMS:]
        ahead = max(min(self._ahead.wanted - self._extra, 2 * len(batch.acks), MAX_CLAIMS - len(slots)), 0)
        self._reserved += len(slots)
        self._ahead.requested += ahead
        claimed, sent, returned = None, now(), self._returned
        try:
            claimed = await self._commit(batch.acks, len(slots), ahead)
        finally:
            self._reserved -= len(slots)
            self._ahead.requested -= ahead
            batch.acked = claimed is not None
            if claimed is not None:
                self._ahead.ack_took(now() - sent)
            if slots or ahead or claimed is None:
                self._receive(claimed or Claimed([], False), slots, returned)

    def _receive(self, claimed: Claimed, slots: list[Signal], returned_before: int) -> None:
        runs, ahead = claimed.runs, self._ahead
        for run, slot in zip(runs, slots, strict=False):
            self._spawn(self._run(run, slot))
        for run in runs[len(slots) :]:
            ahead.add(run)
        self._free += slots[len(runs) :]
        self._expected, self._expected_until = min(len(runs), len(slots)), now() + _QUICK_JOB
        self._complete = Signal()
        ahead.claimed = now()
        ahead.allowed = claimed.allows_ahead and self._worker.claims_ahead
        if not ahead.allowed:
            self._return_waiting("the queue is paused or limited")
        elif self._returned != returned_before:  # the new jobs must not pass the returned jobs
            self._return_waiting("no handler became free")
        self._dispatch()
        self._give_back_slots()
        if ahead.arrivals and not self._watching:
            self._watching = True
            self._spawn(self._watch_waiting())
