"""Queues, schedules, counters, rate limits and balancers."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import AbstractAsyncContextManager, nullcontext
from datetime import datetime
from functools import partial
from typing import Any

from .. import _counter, _rate
from .._queue import job as _job
from .._queue import queue as _queue
from .._queue import schedule as _schedule
from .._queue.bulk import JobPages, JobState
from .._queue.follow import JobInfo
from .._registry import balancer as _balancer
from .._registry.discovery import Instance
from .._rpc.core import Core
from .._runtime.steps import steps_of
from .._settings import lifetime as _lifetime
from .._values import Data, Payload, Seconds
from ._bridge import Bridge, bridged, run
from ._owned import Fenced
from ._starvation import watch_executor
from ._tasks import Tasks, final_outcome


class Job(Fenced[_job.Job], Payload):
    """A job that this worker has claimed."""

    def __init__(self, core: Core, sync: _job.Job) -> None:
        super().__init__(core, sync)
        self.id = sync.id
        self.key = sync.key
        self.queue = sync.queue
        self.body = sync.body
        self.headers = sync.headers
        self.attempt = sync.attempt
        """The number of this attempt, from 1."""
        self.max_attempts = sync.max_attempts
        self.priority = sync.priority
        self.group = sync.group
        self.lane = sync.lane

    @property
    def enqueued(self) -> datetime:
        """When the job was enqueued, by the cluster's clock."""
        return self._sync.enqueued

    @property
    def ready(self) -> datetime:
        """When the job became ready for this attempt, as after a delay or a backoff, by the same clock."""
        return self._sync.ready

    def json(self) -> Any:
        """Returns the body parsed as JSON. A string that was enqueued, such as "41", stays a string.

        A malformed object or array that is not marked as a string raises a ValueError, which dead-letters the
        job unless it is caught.
        """
        return self._sync.json()

    async def progress(self, note: str) -> None:
        """Stores a note, which the console and `Queue.get` show. It is cut to 1,024 printable bytes."""
        await run(self._core, steps_of(_job.Job.progress)(self._sync, note))

    def set_result(self, result: Data) -> None:
        """Sets up to 64 KiB that are stored with the ack, by default for an hour."""
        self._sync.set_result(result)

    def _payload(self) -> bytes:
        return self.body


class Queue(Bridge[_queue.Queue]):
    """Distributes jobs among workers, with at-least-once delivery. The first job creates it."""

    enqueue = bridged(_queue.Queue.enqueue)
    enqueue_many = bridged(_queue.Queue.enqueue_many)
    get = bridged(_queue.Queue.get)
    wait = bridged(_queue.Queue.wait)
    cancel = bridged(_queue.Queue.cancel)
    stats = bridged(_queue.Queue.stats)
    set = bridged(_queue.Queue.set)
    pause = bridged(_queue.Queue.pause)
    resume = bridged(_queue.Queue.resume)
    lanes = bridged(_queue.Queue.lanes)
    pause_lane = bridged(_queue.Queue.pause_lane)
    resume_lane = bridged(_queue.Queue.resume_lane)
    purge_lane = bridged(_queue.Queue.purge_lane)
    kick = bridged(_queue.Queue.kick)

    async def jobs(self, state: JobState | None = None) -> AsyncIterator[JobInfo]:
        """Yields all jobs in a state, or in one state after another. It reads a page at a time."""
        pages = JobPages(self._sync._caller, self._sync.name, state)
        while (page := await run(self._core, pages.next())) is not None:
            for job in page:
                yield job

    async def work(
        self,
        handler: Callable[[Job], Awaitable[object]],
        *,
        concurrency: int = 1,
        claim_for: Seconds = 30,
        grace: Seconds = 20,
        ttl: Seconds = _lifetime.DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        around: Callable[[Job], AbstractAsyncContextManager[object]] | None = None,
        store_result: bool = False,
        until_idle: bool = False,
    ) -> None:
        """Runs `handler(job)` in up to `concurrency` tasks, across outages, until it is canceled.

        A job is acked when its handler returns, and retried when it raises; see also Later and Bury. The
        loss of its claim cancels the handler. After `work` is canceled, handlers have `grace` seconds to
        finish. Then they are canceled, and their jobs return to the queue without losing an attempt. A
        second cancellation ends the grace period. See conclave.Queue.work for handlers that do not end.

        With `around`, each handler runs within `async with around(job):`. With `store_result`, its return
        value is the job's result, as in conclave.Queue.work, which also explains `ttl` and `until_idle`.
        """
        if not callable(handler):
            raise TypeError("handler must be a coroutine function")
        if around is not None and not callable(around):
            raise TypeError("around must be a function that takes a job, and returns a context manager")

        async def within(job: Job) -> object:
            async with around(job) if around else nullcontext():
                value = await final_outcome(handler(job))
                return job._sync._returned(value, store_result)

        async def handle(job: _job.Job) -> object:
            return await tasks.run(
                lambda: within(Job(self._core, job)), job, lambda c: c.follow(job.lost._signal)
            )

        tasks = Tasks(self._core)
        settings = concurrency, claim_for, grace, ttl, release_on_disconnect, until_idle
        worker = self._sync._worker(handle, *settings)
        worker.claims_ahead = True
        worker.start = lambda run: self._core.keepers.spawn(run.await_handler(handle))
        worker.on_abandon = partial(watch_executor, asyncio.get_running_loop(), worker)
        tasks.hurry.subscribe(worker.grace_over.fire)
        await tasks.serve(worker.serve(tasks.stop._signal))


class Schedule(Bridge[_schedule.Schedule]):
    """The cluster enqueues one job for each time, whether or not a client is running."""

    create = bridged(_schedule.Schedule.create)
    info = bridged(_schedule.Schedule.info)
    run_now = bridged(_schedule.Schedule.run_now)
    pause = bridged(_schedule.Schedule.pause)
    resume = bridged(_schedule.Schedule.resume)
    delete = bridged(_schedule.Schedule.delete)


class Counter(Bridge[_counter.Counter]):
    """An atomic 64-bit integer that starts at 0."""

    get = bridged(_counter.Counter.get)
    add = bridged(_counter.Counter.add)
    set = bridged(_counter.Counter.set)
    take_ids = bridged(_counter.Counter.take_ids)
    wait = bridged(_counter.Counter.wait)
    delete = bridged(_counter.Counter.delete)


class RateLimit(Bridge[_rate.RateLimit]):
    """A token bucket that all clients share."""

    acquire = bridged(_rate.RateLimit.acquire)
    try_acquire = bridged(_rate.RateLimit.try_acquire)


class Balancer(Bridge[_balancer.Balancer]):
    """Spreads requests over the instances of a service, by weight. See also conclave.httpx."""

    async def pick(self, exclude: Collection[str] = ()) -> Instance:
        """Returns a serving instance, or else one with a warning, whose ID is not in `exclude`."""
        await self._await_list()
        return self._sync.pick(exclude)

    async def _await_list(self) -> None:
        if self._sync._ready:
            self._sync._require_list()
        else:
            await run(self._core, self._sync._await_list())
