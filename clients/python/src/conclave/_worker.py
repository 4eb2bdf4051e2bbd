"""The loop that claims jobs and runs their handlers."""

import math
from collections.abc import Callable
from functools import partial

from . import api
from ._call import Caller
from ._clock import Backoff, now
from ._grants import Key
from ._job import STOP_PATIENCE, Job, Run
from ._lease import Lease
from ._log import log
from ._signal import Signal, interrupted_by, pause, raise_if_fired, wait_any
from ._values import number, to_duration
from ._waits import Wait
from .errors import Canceled, Error, LimitExceeded, Lost, Unavailable, WaitTimeout

_MAX_BATCH = 1000
_MAX_WAIT = 200.0


class _Claim(Wait[api.ClaimJobsRequest, api.ClaimJobsResponse]):
    method = api.CLAIM_JOBS

    def __init__(self, lease: Lease, queue: str) -> None:
        super().__init__(lease, f"jobs of queue {queue!r}", ("queue", queue))
        self.queue = queue

    def keys(self, response: api.ClaimJobsResponse) -> list[Key]:
        jobs = response.get("jobs", [])
        return [Key("KIND_CLAIM", self.queue, number(job, "receipt"), number(job, "jobId")) for job in jobs]

    def cancel(self) -> None:
        self.call(api.CANCEL_CLAIM, {"queue": self.queue, "leaseId": self.lease.id})

    def give_back(self, key: Key) -> None:
        job = {"queue": key.name, "jobId": key.job, "receipt": key.token}
        self.call(api.NACK_JOB, {**job, "notFailed": True, "reason": "the worker had stopped waiting"})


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
        ttl: float,
    ) -> None:
        self._caller = caller
        self._queue = queue
        self._handler = handler
        self._concurrency = concurrency
        self._claim_for = claim_for
        self._grace = grace
        self._ttl = ttl
        self._lease: Lease | None = None
        self._running: list[Signal] = []  # the ends of the runs, including those of lost sessions
        self._stopping = Signal()
        self._grace_over = Signal()

    def run(self, stop: Signal) -> None:
        core = self._caller.core
        unsubscribe = stop.subscribe(self._stopping.fire)
        try:
            with interrupted_by(stop, core.closing):
                self._claim_forever()
        except Canceled:
            if not stop.fired:
                raise
        finally:
            unsubscribe()
            self._shut_down()

    def _claim_forever(self) -> None:
        backoff, signals = Backoff(), self._caller.core.signals()
        while True:
            free = self._free_handlers(signals)
            try:
                if self._lease is None or not self._lease.alive():
                    self._lease = Lease.open(self._caller, self._ttl)
                self._claim(self._lease, free)
                backoff.failures = 0
            except (Lost, Unavailable, WaitTimeout, LimitExceeded, Canceled) as error:
                raise_if_fired(signals)
                log.warning("cannot claim jobs of queue %r; retrying: %s", self._queue, error)
                pause(backoff.next(), signals)

    def _free_handlers(self, signals: tuple[Signal, ...]) -> int:
        while True:
            raise_if_fired(signals)
            self._running = [run for run in self._running if not run.fired]
            if (free := self._concurrency - len(self._running)) > 0:
                return free
            wait_any((*self._running, *signals))

    def _claim(self, lease: Lease, free: int) -> None:
        # A claim's time counts from the request, so the request must not wait long.
        wait = min(self._claim_for / 3, _MAX_WAIT)
        request: api.ClaimJobsRequest = {
            "queue": self._queue,
            "leaseId": lease.id,
            "max": min(free, _MAX_BATCH),
            "claimFor": to_duration(self._claim_for),
            "wait": to_duration(wait),
            "confirms": True,
            "allowEmpty": True,
        }
        claim = _Claim(lease, self._queue)
        try:
            response, grants = claim.run(request, wait, math.inf)
        except Error as error:
            if error.reason == "WAIT_TIMEOUT":
                return
            raise
        claim.line.leave()
        for grant, claimed in zip(grants, response.get("jobs", []), strict=True):
            run = Run(lease, grant, claimed, claim.sent, self._claim_for)
            supervise = partial(run.supervise, self._handler, self._stopping, self._grace_over)
            self._running.append(lease.core.threads.spawn(supervise))

    def _shut_down(self) -> None:
        self._stopping.fire()
        try:
            try:
                self._await_runs(self._grace, self._caller.core.closing)
            finally:  # a KeyboardInterrupt ends the grace period early
                self._grace_over.fire()
                self._await_runs(STOP_PATIENCE + self._caller.timeout)
        finally:
            if self._lease is not None:
                self._lease.close()

    def _await_runs(self, seconds: float, *signals: Signal) -> None:
        deadline = now() + seconds
        for run in self._running:
            wait_any((run, *signals), deadline - now())
