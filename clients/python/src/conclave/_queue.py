"""Job queues."""

import inspect
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field

from . import api
from ._call import Caller
from ._enqueue import JobHeaders, job_request, with_headers
from ._job import Job
from ._kv import Fence, Guards
from ._lifetime import DEFAULT_TTL, MIN_TTL
from ._results import outcome
from ._signal import Stop, signal_of
from ._values import (
    Data,
    Payload,
    Seconds,
    check_count,
    check_name,
    check_seconds,
    from_duration,
    from_value,
    number,
    to_duration,
)
from ._worker import Worker
from .errors import InvalidArgument, NotFound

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


def _policy(policy: api.QueuePolicy) -> QueuePolicy:
    rate = policy.get("rate", {})
    return QueuePolicy(
        max_running=number(policy, "maxRunning"),
        max_running_per_lane=number(policy, "maxRunningPerLane"),
        rate=number(rate, "tokens"),
        per=from_duration(rate.get("period", "1s")),
        burst=number(rate, "burst"),
        job_timeout=from_duration(policy.get("jobTimeout", "0s")),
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
    """What holds the ready jobs back: "pause", "max_running", "max_running_per_lane", "rate" or nothing."""
    policy: QueuePolicy = field(default_factory=QueuePolicy)


@dataclass(frozen=True, slots=True)
class Lane:
    """The number of jobs in a lane. The name is empty for the jobs without one."""

    name: str
    ready: int
    claimed: int


@dataclass(frozen=True, slots=True)
class JobInfo(Payload):
    """The state of a job."""

    id: int
    state: str
    """One of the states that QueueStats counts."""
    body: bytes
    attempt: int
    note: str
    """What its handler has last passed to `progress`."""
    result: bytes
    stack: str = ""
    """The traceback of its last failed attempt."""

    def _payload(self) -> bytes:
        return self.body


class Queue:
    """Distributes jobs among workers, with at-least-once delivery. The first job creates it."""

    def __init__(self, caller: Caller, name: str, job_headers: JobHeaders | None = None) -> None:
        self.name = check_name("queue", name)
        self._caller = caller
        self._job_headers = job_headers

    def enqueue(
        self,
        body: Data,
        *,
        delay: Seconds = 0,
        priority: int = 0,
        group: str = "",
        lane: str = "",
        job_timeout: Seconds = 0,
        dedup_id: str = "",
        max_attempts: int = 10,
        backoff: Seconds = 1,
        max_backoff: Seconds = 60,
        retain: Seconds = 0,
        headers: Mapping[str, str] | None = None,
        guard: Guards = None,
    ) -> int:
        """Adds a job, and returns its ID.

        Jobs of one `group` run one at a time. While a job with the same `dedup_id` is unfinished, its ID
        is returned instead. `backoff` is the delay after the first failure, and doubles after each.
        For `retain`, `get` still finds the finished job. With a `guard`, a former holder adds no job.
        Each `lane`, such as a tenant, gets a fair share of the workers. After `job_timeout`, an attempt
        fails, and `job.lost` is set.
        """
        request = job_request(
            self.name,
            body,
            delay=delay,
            priority=priority,
            group=group,
            lane=lane,
            job_timeout=job_timeout,
            dedup_id=dedup_id,
            max_attempts=max_attempts,
            backoff=backoff,
            max_backoff=max_backoff,
            retain=retain,
            headers=headers,
        )
        request = with_headers(request, self._job_headers)
        if (fence := Fence(guard)).guards:
            txn = api.TxnRequest(guards=fence.guards, success=[{"enqueue": request}])
            done = fence.call(self._caller, api.TXN, txn)
            return number(done["responses"][0]["enqueue"], "jobId")
        return number(self._caller(api.ENQUEUE, request), "jobId")

    def get(self, id: int) -> JobInfo | None:
        """Returns a job, or None if it does not exist. A finished job exists only while it is retained."""
        try:
            job = self._caller(api.GET_JOB, api.GetJobRequest(queue=self.name, jobId=id))["job"]
        except NotFound as error:
            if error.reason not in ("JOB_NOT_FOUND", "QUEUE_NOT_FOUND"):
                raise
            return None
        return JobInfo(
            id=number(job, "jobId"),
            state=job.get("state", "").removeprefix("JOB_STATE_").lower(),
            body=from_value(job.get("body")),
            attempt=number(job, "attempt"),
            note=job.get("note", ""),
            result=from_value(job.get("result")),
            stack=job.get("stack", ""),
        )

    def stats(self) -> QueueStats:
        """Counts the jobs. A queue that does not exist has none."""
        try:
            stats = self._caller(api.GET_QUEUE, api.GetQueueRequest(queue=self.name)).get("stats", {})
        except NotFound as error:
            if error.reason != "QUEUE_NOT_FOUND":
                raise
            stats = {}
        ready, delayed, claimed, blocked, dead, done = (number(stats, state) for state in _STATES)
        held_by = stats.get("heldBy", "").removeprefix("HELD_BY_").lower()
        policy = _policy(stats.get("policy", {}))
        return QueueStats(ready, delayed, claimed, blocked, dead, done, "pause" in stats, held_by, policy)

    def set(
        self,
        *,
        max_running: int | None = None,
        max_running_per_lane: int | None = None,
        rate: int | None = None,
        per: Seconds = 1,
        burst: int = 0,
        job_timeout: Seconds | None = None,
    ) -> None:
        """Changes the given limits for all workers, and keeps the others. 0 removes a limit.

        At most `rate` jobs are claimed `per` seconds, and `burst` at once, by default `rate`. The
        `job_timeout` applies to jobs without their own. It ends no pause, and needs the admin permission.
        """
        request = api.SetQueuePolicyRequest(queue=self.name)
        if max_running is not None:
            request["maxRunning"] = max_running
        if max_running_per_lane is not None:
            request["maxRunningPerLane"] = max_running_per_lane
        if rate:
            request["rate"] = {"tokens": rate, "period": to_duration(per, "per"), "burst": burst}
        elif burst:
            raise InvalidArgument("burst requires a rate")
        elif rate is not None:
            request["rate"] = {}
        if job_timeout is not None:
            request["jobTimeout"] = to_duration(job_timeout, "job_timeout")
        self._caller(api.SET_QUEUE_POLICY, request)

    def pause(self, reason: str = "", *, duration: Seconds | None = None) -> None:
        """Stops all claims for `duration` seconds, or until `resume`. Running jobs continue."""
        request = api.PauseQueueRequest(queue=self.name, reason=reason)
        if duration is not None:
            request["duration"] = to_duration(check_seconds("duration", duration, 0.001))
        self._caller(api.PAUSE_QUEUE, request)

    def resume(self) -> None:
        """Ends a pause."""
        self._caller(api.RESUME_QUEUE, api.ResumeQueueRequest(queue=self.name))

    def lanes(self) -> list[Lane]:
        """Returns the lanes that have a ready or claimed job, by name."""
        lanes, more = list[Lane](), True
        while more:
            request = api.ListLanesRequest(queue=self.name, after=lanes[-1].name if lanes else "", limit=1000)
            page = self._caller(api.LIST_LANES, request)
            for lane in page.get("lanes", []):
                lanes.append(Lane(lane.get("lane", ""), number(lane, "ready"), number(lane, "claimed")))
            more = page.get("more", False)
        return lanes

    def work(
        self,
        handler: Callable[[Job], object],
        *,
        concurrency: int = 1,
        claim_for: Seconds = 30,
        grace: Seconds = 20,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        stop: Stop | None = None,
        around: Callable[[Job], AbstractContextManager[object]] | None = None,
    ) -> None:
        """Runs `handler(job)` in up to `concurrency` threads, across outages, until it is stopped.

        A job is acked when its handler returns, and retried when it raises; see also Later and Bury. Its
        claim, which lasts `claim_for` seconds, is extended meanwhile. After `stop` or KeyboardInterrupt,
        handlers have `grace` seconds to finish. Then `job.lost` is set, and the job of each handler that
        ends within 2 s returns to the queue without losing an attempt.

        A handler that still runs 2 s after `job.lost` was set is abandoned, and frees its slot. With more
        of those than `concurrency`, and more than 10, this raises HandlersAbandoned. It raises TypeError
        if a handler returns an awaitable or a generator.

        With `around`, each handler runs within `with around(job):`, in the handler's thread.
        """
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise TypeError("handler must be a function; for a coroutine function, use conclave.aio.Client")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError("handler is a generator function, so it would never run; remove its `yield`")
        if around is not None and not callable(around):
            raise TypeError("around must be a function that takes a job, and returns a context manager")

        def handle(job: Job) -> object:
            with around(job) if around else nullcontext():
                return outcome(handler(job))

        self._worker(handle, concurrency, claim_for, grace, ttl, release_on_disconnect).run(signal_of(stop))

    def _worker(
        self,
        handler: Callable[[Job], object],
        concurrency: int,
        claim_for: Seconds,
        grace: Seconds,
        ttl: Seconds,
        release_on_disconnect: Seconds | None,
    ) -> Worker:
        return Worker(
            self._caller,
            self.name,
            handler,
            concurrency=check_count("concurrency", concurrency),
            claim_for=check_seconds("claim_for", claim_for, MIN_TTL),
            grace=check_seconds("grace", grace),
            lifetime=self._caller.core.lifetime(ttl, release_on_disconnect),
        )
