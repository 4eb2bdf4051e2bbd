"""The loop that claims jobs and runs their handlers."""

import math
import os
from collections.abc import Callable
from functools import partial
from typing import Any

from .. import api
from .._grant.grants import Grant, Key
from .._grant.running import enclosed
from .._grant.work import Work
from .._lease.lease import Lease
from .._lease.waits import Wait
from .._method import Req, Res
from .._rpc.call import Caller
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import block, pause, until
from .._runtime.threads import Threads
from .._settings.lifetime import Lifetime
from .._values import number, to_duration
from ..errors import Canceled, Error, HandlersAbandoned, LimitExceeded, Lost, Unavailable, WaitTimeout
from .ahead import MAX_CLAIMS
from .job import STOP_PATIENCE, Job, Run
from .slots import Claimed, Slots

_PROCESS: str = os.urandom(6).hex()
"""Distinguishes this process from containers that have the same host name and PID."""
_MAX_WAIT = 200.0
_IDLE_POLL = 1.0
_MIN_ABANDONED = 10
"""How many abandoned handlers a worker tolerates even if its concurrency is lower."""


class _JobWait(Wait[Req, Res]):
    """A request that claims jobs."""

    def __init__(self, lease: Lease, queue: str) -> None:
        super().__init__(lease, f"jobs of queue {queue!r}", queue if self.method is api.CLAIM_JOBS else None)
        self.queue = queue

    def jobs(self, response: Res) -> list[api.ClaimedJob]:
        raise NotImplementedError

    def keys(self, response: Res) -> list[Key]:
        jobs = self.jobs(response)
        return [Key("KIND_CLAIM", self.queue, number(job, "receipt"), number(job, "jobId")) for job in jobs]


class _Claim(_JobWait[api.ClaimJobsRequest, api.ClaimJobsResponse]):
    method = api.CLAIM_JOBS

    def jobs(self, response: api.ClaimJobsResponse) -> list[api.ClaimedJob]:
        return response.get("jobs", [])


class _AckAndClaim(_JobWait[api.TxnRequest, api.TxnResponse]):
    method = api.TXN
    acked = allows_ahead = False

    def jobs(self, response: api.TxnResponse) -> list[api.ClaimedJob]:
        claimed = response["responses"][-1].get("claimJobs", {})
        self.acked, self.allows_ahead = True, claimed.get("allowsAhead", False)
        return claimed.get("jobs", [])


class Worker:
    def __init__(
        self,
        caller: Caller,
        queue: str,
        handler: Callable[[Job], object],
        *,
        concurrency: int,
        claim_for: float,
        grace: float,
        lifetime: Lifetime,
        until_idle: bool,
        on_thread_exit: Callable[[], object],
    ) -> None:
        self._caller = caller
        self._queue = queue
        self.handler = handler
        self.concurrency = concurrency
        self._claim_for = claim_for
        self._grace = grace
        self._lifetime = lifetime
        self._until_idle = until_idle
        self.threads = Threads(on_thread_exit)
        """Runs only the handlers, and keeps its threads, because each may have a database connection."""
        self.start: Callable[[Run], Signal] = lambda run: self.threads.spawn(
            partial(run._handle, self.handler)
        )
        """Starts a job's handler, and returns its end."""
        self.provide: Callable[[int], None] = lambda _: None
        """Starts threads up to a number, because the keepers' thread must not wait for a thread to start."""
        self.claims_ahead = False
        self.run_type: Callable[[Wait[Any, Any], Grant, api.ClaimedJob, float], Run] = Run
        self._lease: Lease | None = None
        self._running: list[Signal] = []  # the slots in use, including those of lost sessions
        self.stopping = Signal()
        self.grace_over = Signal()
        self._abandoned: set[Signal] = set()  # the ends of the handlers
        self.on_abandon: Callable[[Signal, Work], object] = lambda *_: None
        self.ready = Signal()
        """Claims wait for this signal. It is replaced while handlers may have no thread to run on."""
        self.ready.fire()
        self._started = False
        self._failure: Exception | None = None

    def run(self, stop: Signal) -> None:
        block(self.serve(stop))

    async def serve(self, stop: Signal) -> None:
        core = self._caller.core
        unsubscribe = stop.subscribe(self.stopping.fire)
        try:
            with interrupted_by(self.stopping, core.closing):
                await enclosed(self._claim_forever)
        except Canceled:
            if not self.stopping.fired:
                raise
        except Error as error:
            if isinstance(error, Lost):  # an enclosing block has lost its grant
                self.grace_over.fire()
            error.ran = error.ran or self._started
            raise
        finally:
            unsubscribe()
            await self._shut_down()
        if self._failure is not None:
            raise self._failure

    def fail(self, error: Exception) -> None:
        """Stops the worker, which then raises the first such error."""
        self._failure = self._failure or error
        self.stopping.fire()

    def abandon(self, finished: Signal, work: Work) -> None:
        """Counts a handler that no longer has a slot, until it has finished."""
        self._abandoned.add(finished)
        finished.subscribe(lambda: self._abandoned.discard(finished))
        if len(self._abandoned) > max(self.concurrency, _MIN_ABANDONED):
            self.fail_abandoned()
        self.on_abandon(finished, work)

    def fail_abandoned(self, effect: str = "") -> None:
        if not self.stopping.fired:
            count = len(self._abandoned)
            message = (
                f"{count} handlers of queue {self._queue!r} ignore job.lost{effect}; restart the process"
            )
            log.error("%s", message)
            self.fail(HandlersAbandoned(message))

    async def _claim_forever(self) -> None:
        backoff, signals = Backoff(), self._caller.core.signals()
        while True:
            free = await self._free_handlers(signals)
            try:
                if self._lease is None or not self._lease.alive():
                    self._lease = await Lease.open(self._caller, self._lifetime)
                    self._slots = Slots(self, self._lease, partial(self._ack_and_claim, self._lease))
                    self._lease.claims_jobs = True
                if not await self._claim(self._lease, free) and self._until_idle:
                    if not self._running:
                        return
                    await until((*self._running, *signals), _IDLE_POLL)
                backoff.failures = 0
            except (Lost, Unavailable, WaitTimeout, LimitExceeded, Canceled) as error:
                raise_if_fired(signals)
                log.warning("cannot claim jobs of queue %r; retrying: %s", self._queue, error)
                await pause(backoff.next(), signals)

    async def _free_handlers(self, signals: tuple[Signal, ...]) -> int:
        while True:
            raise_if_fired(signals)
            self._running = [run for run in self._running if not run.fired]
            if (free := self.concurrency - len(self._running)) <= 0:
                await until((*self._running, *signals))
            elif (ready := self.ready).fired:
                return free
            else:
                await until((ready, *signals))

    async def _claim(self, lease: Lease, free: int) -> bool:
        # A claim's time counts from the request, so the request must not wait long.
        wait = 0 if self._until_idle else min(self._claim_for / 3, _MAX_WAIT)
        request = self._request(lease, free) | {"wait": to_duration(wait), "allowEmpty": True}
        claim = _Claim(lease, self._queue)
        settled = Signal()
        # Revoking the session would cost a job in transit an attempt.
        lease.core.delay_close(settled, in_this_thread=True)
        try:
            runs = self._runs(claim, *await claim.run(request, wait, math.inf))
        except Error as error:
            if error.reason == "WAIT_TIMEOUT":
                return False
            raise
        finally:
            settled.fire()
        self._running = [slot for slot in self._running if not slot.fired]
        for run in runs:
            self._started = True
            self.provide(len(self._running) + len(self._abandoned) + 1)
            self._running.append(self._slots.fill(run))
        return bool(runs)

    def _request(self, lease: Lease, jobs: int) -> api.ClaimJobsRequest:
        return {
            "queue": self._queue,
            "leaseId": lease.id,
            "max": min(jobs, MAX_CLAIMS),
            "claimFor": to_duration(self._claim_for),
            "card": {**lease.core.card, "labels": {"process": _PROCESS}},
            "confirms": True,
        }

    def _runs(self, claim: _JobWait[Any, Res], response: Res, grants: list[Grant]) -> list[Run]:
        granted = zip(grants, claim.jobs(response), strict=True)
        return [self.run_type(claim, grant, job, self._claim_for) for grant, job in granted]

    def may_claim(self) -> bool:
        return not (self.stopping.fired or self._caller.core.closing.fired) and self.ready.fired

    async def _ack_and_claim(
        self, lease: Lease, acks: list[api.AckJobRequest], free: int, ahead: int
    ) -> Claimed | None:
        if not self.may_claim():
            return None
        both = _AckAndClaim(lease, self._queue)
        ops: list[api.TxnOp] = [{"ackJob": ack} for ack in acks]
        if free or ahead:
            ops.append({"claimJobs": (claim := self._request(lease, free + ahead))})
            if ahead:
                claim["ahead"] = ahead
        try:
            return Claimed(
                self._runs(both, *await both.run({"success": ops}, 0, math.inf)), both.allows_ahead
            )
        except Error as error:  # each ack alone, or the next claim, reports it
            log.debug("cannot claim jobs of queue %r with an ack: %s", self._queue, error)
        return Claimed([], False) if both.acked else None

    async def _shut_down(self) -> None:
        self.stopping.fire()
        try:
            try:
                await self._await_runs(self._grace, self._caller.core.closing, self.grace_over)
            finally:  # a KeyboardInterrupt ends the grace period early
                self.grace_over.fire()
                await self._await_runs(STOP_PATIENCE + self._caller.timeout)
        finally:
            if self._lease is not None:
                await self._lease.close(patience=0)
            self.threads.close(0.1 if self._abandoned else STOP_PATIENCE)

    async def _await_runs(self, seconds: float, *signals: Signal) -> None:
        deadline = now() + seconds
        for run in self._running:
            await until((run, *signals), deadline - now())
