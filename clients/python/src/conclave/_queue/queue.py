"""Job queues."""

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext
from datetime import timedelta
from itertools import chain
from typing import Literal, Unpack

from .. import api
from .._grant.results import outcome
from .._grant.running import enclosed
from .._keys.kv import Guards
from .._rpc.call import Caller
from .._runtime.signal import Stop, signal_of
from .._runtime.steps import block, blocking
from .._settings.lifetime import DEFAULT_TTL, MAX_TTL, MIN_TTL
from .._values import (
    Body,
    Seconds,
    check_count,
    check_name,
    check_seconds,
    number,
    to_duration,
)
from ..errors import InvalidArgument, NotFound
from .bulk import JobPages, JobState, kick, purge_lane
from .enqueue import DEFAULT_MAX_BACKOFF, JobHeaders, JobOptions, job_request, observed_send, with_headers
from .follow import JobEnd, JobInfo, job_info, selector, wait_for_job
from .job import Job
from .produce import Enqueued, send, send_all
from .stats import Lane, QueueStats, queue_stats
from .worker import Worker


class Queue:
    """Distributes jobs among workers, with at-least-once delivery. The first job creates it."""

    def __init__(self, caller: Caller, name: str, job_headers: JobHeaders | None = None) -> None:
        self.name = check_name("queue", name)
        self._caller = caller
        self._job_headers = job_headers

    @blocking
    async def enqueue(
        self,
        body: Body,
        *,
        delay: Seconds = 0,
        priority: int = 0,
        group: str = "",
        lane: str = "",
        job_timeout: Seconds = 0,
        dedup_id: str = "",
        max_attempts: int = 10,
        backoff: Seconds = 1,
        max_backoff: Seconds = DEFAULT_MAX_BACKOFF,
        retain: Seconds = 0,
        headers: Mapping[str, str] | None = None,
        guard: Guards = None,
    ) -> int:
        """Adds a job, and returns its ID. A `body` that is not a str or bytes is stored as JSON.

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
        requests = [with_headers(request, self._job_headers)]
        with observed_send(self._caller.core.telemetry, [requests]):
            return (await send(self._caller, requests, guard))[0].id

    @blocking
    async def enqueue_many(
        self,
        jobs: Iterable[Body | tuple[Body, JobOptions]],
        *,
        guard: Guards = None,
        **options: Unpack[JobOptions],
    ) -> list[Enqueued]:
        """Adds jobs in order, and reports for each job whether it was a duplicate.

        A job is a body, or a pair of a body and options that override the common `options`. Up to 128 jobs
        or 1 MiB are one commit. A failure after the first commit raises PartlyEnqueued.
        """
        if isinstance(jobs, str | bytes | Mapping):
            raise TypeError("jobs must be a list of bodies, or of (body, options) pairs")
        if options.get("dedup_id"):
            raise InvalidArgument('each job needs its own dedup_id; pass (body, {"dedup_id": ...}) pairs')
        pairs = (job if isinstance(job, tuple) else (job, JobOptions()) for job in jobs)
        plain = (job_request(self.name, body, **(options | own)) for body, own in pairs)
        requests = [with_headers(each, self._job_headers) for each in plain]
        with observed_send(self._caller.core.telemetry, [requests] if requests else []):
            return await send_all(self._caller, requests, guard)

    @blocking
    async def get(self, id: int | None = None, *, dedup_id: str = "") -> JobInfo | None:
        """Returns a job, or None if it does not exist. A finished job exists only while it is retained."""
        try:
            return job_info((await self._caller(api.GET_JOB, selector(self.name, id, dedup_id)))["job"])
        except NotFound as error:
            if error.reason not in ("JOB_NOT_FOUND", "QUEUE_NOT_FOUND"):
                raise
            return None

    @blocking
    async def wait(
        self,
        id: int | None = None,
        *,
        dedup_id: str = "",
        expect: bool = False,
        timeout: Seconds | None = None,
    ) -> JobEnd:
        """Waits for a job to end, across failovers, or raises WaitTimeout. Check the `outcome`.

        A `dedup_id` selects the unfinished job that has it, or else the last job that had it. With
        `expect`, this also waits for such a job to be enqueued, for example by an outbox relay.
        """
        request = selector(self.name, id, dedup_id) | {"expect": expect}
        return await enclosed(lambda: wait_for_job(self._caller, request, timeout))

    @blocking
    async def cancel(self, id: int | None = None, *, dedup_id: str = "", reason: str = "") -> bool:
        """Removes a job and signals its handler. Returns False if there is no such job.

        A `dedup_id` selects only an unfinished or dead job. An `id` needs the admin permission.
        """
        try:
            await self._caller(api.CANCEL_JOB, selector(self.name, id, dedup_id) | {"reason": reason})
        except NotFound as error:
            if error.reason != "JOB_NOT_FOUND":
                raise
            return False
        return True

    def jobs(self, state: JobState | None = None) -> Iterator[JobInfo]:
        """Yields all jobs in a state, or in one state after another. It reads a page at a time."""
        pages = JobPages(self._caller, self.name, state)
        return chain.from_iterable(iter(lambda: block(pages.next()), None))

    @blocking
    async def kick(
        self, ids: Iterable[int] | None = None, *, state: Literal["dead", "delayed", "claimed"] | None = None
    ) -> int:
        """Makes jobs ready, and returns how many. A dead job gets all its attempts back.

        Without `ids`, it retries all jobs in the `state`, by default the dead jobs. With `ids`, it skips
        jobs that are not in the `state`, by default dead or delayed. A claimed job is taken from its worker.
        """
        return await kick(self._caller, self.name, ids, state)

    @blocking
    async def stats(self) -> QueueStats:
        """Counts the jobs. A queue that does not exist has none."""
        try:
            stats = (await self._caller(api.GET_QUEUE, api.GetQueueRequest(queue=self.name))).get("stats", {})
        except NotFound as error:
            if error.reason != "QUEUE_NOT_FOUND":
                raise
            stats = {}
        return queue_stats(stats)

    @blocking
    async def set(
        self,
        *,
        max_running: int | None = None,
        max_running_per_lane: int | None = None,
        rate: int | None = None,
        per: Seconds = 1,
        burst: int = 0,
        job_timeout: Seconds | None = None,
        retain_done: Seconds | None = None,
        expire_dead: Seconds | None = None,
    ) -> None:
        """Changes the given limits for all workers, and keeps the others. 0 removes a limit.

        At most `rate` jobs are claimed `per` seconds, and `burst` at once, by default `rate`. The
        `job_timeout` applies to jobs without their own. It ends no pause, and needs the admin permission.

        Jobs that end from now on are kept for `retain_done` if they are done, and for `expire_dead` if they
        are dead.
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
        if retain_done is not None:
            request["retainDone"] = to_duration(retain_done, "retain_done")
        if expire_dead is not None:
            request["expireDead"] = to_duration(expire_dead, "expire_dead")
        await self._caller(api.SET_QUEUE_POLICY, request)

    @blocking
    async def pause(self, reason: str = "", *, duration: Seconds | None = None) -> None:
        """Stops all claims for `duration` seconds, or until `resume`. Running jobs continue."""
        request = api.PauseQueueRequest(queue=self.name, reason=reason)
        if duration is not None:
            request["duration"] = to_duration(check_seconds("duration", duration, 0.001))
        await self._caller(api.PAUSE_QUEUE, request)

    @blocking
    async def resume(self) -> None:
        """Ends a pause."""
        await self._caller(api.RESUME_QUEUE, api.ResumeQueueRequest(queue=self.name))

    @blocking
    async def lanes(self) -> list[Lane]:
        """Returns the lanes that are paused or have a ready or claimed job, by name."""
        lanes, more = list[Lane](), True
        while more:
            request = api.ListLanesRequest(queue=self.name, after=lanes[-1].name if lanes else "", limit=1000)
            try:
                page = await self._caller(api.LIST_LANES, request)
            except NotFound as error:
                if error.reason != "QUEUE_NOT_FOUND":
                    raise
                break
            for lane in page.get("lanes", []):
                counts = number(lane, "ready"), number(lane, "claimed")
                lanes.append(Lane(lane.get("lane", ""), *counts, lane.get("paused", False)))
            more = page.get("more", False)
        return lanes

    @blocking
    async def pause_lane(self, lane: str) -> None:
        """Stops the claims of one lane until `resume_lane`."""
        await self._caller(api.PAUSE_LANE, api.PauseLaneRequest(queue=self.name, lane=lane))

    @blocking
    async def resume_lane(self, lane: str) -> None:
        """Ends the pause of a lane."""
        await self._caller(api.RESUME_LANE, api.ResumeLaneRequest(queue=self.name, lane=lane))

    @blocking
    async def purge_lane(self, lane: str, reason: str = "") -> int:
        """Removes the unclaimed jobs of a lane, and returns how many."""
        return await purge_lane(self._caller, self.name, lane, reason)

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
        store_result: bool = False,
        until_idle: bool = False,
        on_thread_exit: Callable[[], object] | None = None,
    ) -> None:
        """Runs `handler(job)` in up to `concurrency` threads, across outages, until it is stopped.

        A job is acked when its handler returns, and retried when it raises; see also Later and Bury. Its
        claim, which lasts `claim_for` seconds, is extended meanwhile. After `stop` or KeyboardInterrupt,
        handlers have `grace` seconds to finish. Then `job.lost` is set, and the job of each handler that
        ends within 2 s returns to the queue without losing an attempt.

        A handler that still runs 2 s after `job.lost` was set is abandoned, and frees its slot. With more
        abandoned handlers than `concurrency`, and more than 10, this raises HandlersAbandoned. It raises
        TypeError if a handler returns an awaitable or a generator.

        With `around`, each handler runs within `with around(job):`, in the handler's thread. The threads
        last until the worker ends, and then each calls `on_thread_exit()`.

        The default `ttl` is `claim_for`, but at least 10 s. With `until_idle`, this returns once no job can
        be claimed and no handler runs.

        With `store_result`, the handler's return value is the job's result: str and bytes unchanged, and
        other values as JSON. A value that cannot be stored dead-letters the job.
        """
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise TypeError("handler must be a function; for a coroutine function, use conclave.aio.Client")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError("handler is a generator function, so it would never run; remove its `yield`")
        if around is not None and not callable(around):
            raise TypeError("around must be a function that takes a job, and returns a context manager")

        def handle(job: Job) -> object:
            with around(job) if around else nullcontext():
                value = outcome(handler(job))
                return job._returned(value, store_result)

        settings = concurrency, claim_for, grace, ttl, release_on_disconnect, until_idle
        worker = self._worker(handle, *settings, on_thread_exit)
        worker.claims_ahead, worker.provide = True, worker.threads.provide
        worker.run(signal_of(stop))

    def _worker(
        self,
        handler: Callable[[Job], object],
        concurrency: int,
        claim_for: Seconds,
        grace: Seconds,
        ttl: Seconds,
        release_on_disconnect: Seconds | None,
        until_idle: bool,
        on_thread_exit: Callable[[], object] | None = None,
    ) -> Worker:
        claim_for = check_seconds("claim_for", claim_for, MIN_TTL)
        if ttl is DEFAULT_TTL:  # not an equal value that the caller has passed
            ttl = timedelta(seconds=min(max(claim_for, DEFAULT_TTL), MAX_TTL))
        return Worker(
            self._caller,
            self.name,
            handler,
            concurrency=check_count("concurrency", concurrency),
            claim_for=claim_for,
            grace=check_seconds("grace", grace),
            lifetime=self._caller.core.lifetime(ttl, release_on_disconnect),
            until_idle=until_idle,
            on_thread_exit=on_thread_exit or (lambda: None),
        )
