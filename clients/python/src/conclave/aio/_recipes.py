"""Queues, schedules, counters and rate limits."""

from collections.abc import Awaitable, Callable

from .. import _counter, _job, _queue, _rate, _schedule
from .._core import Core
from .._lease import DEFAULT_TTL
from .._values import Payload
from ._bridge import Bridge, as_blocking, bridged, run_loop
from ._owned import Fenced


class Job(Fenced[_job.Job], Payload):
    """A job that this worker has claimed."""

    def __init__(self, core: Core, sync: _job.Job) -> None:
        super().__init__(core, sync)
        self.id = sync.id
        self.queue = sync.queue
        self.body = sync.body
        self.headers = sync.headers
        self.attempt = sync.attempt
        """The number of this attempt, from 1."""
        self.max_attempts = sync.max_attempts

    def _payload(self) -> bytes:
        return self.body


class Queue(Bridge[_queue.Queue]):
    """Distributes jobs among workers, with at-least-once delivery. The first job creates it."""

    enqueue = bridged(_queue.Queue.enqueue)
    stats = bridged(_queue.Queue.stats)

    async def work(
        self,
        handler: Callable[[Job], Awaitable[object]],
        *,
        concurrency: int = 1,
        claim_for: float = 30,
        grace: float = 20,
        ttl: float = DEFAULT_TTL,
    ) -> None:
        """Runs `handler(job)` in up to `concurrency` tasks, across outages, until it is canceled.

        A job is acked when its handler returns, and retried when it raises; see also Later and Bury. The
        loss of its claim cancels the handler. After `work` is canceled, handlers have `grace` seconds to
        finish. Then they are canceled, and their jobs return to the queue without losing an attempt.
        """
        if not callable(handler):
            raise TypeError("handler must be a coroutine function")
        blocking = as_blocking(handler, self._core.closed)

        def handle(job: _job.Job) -> None:
            blocking(Job(self._core, job), job.lost._signal)

        await run_loop(
            self._core,
            lambda stop: self._sync.work(
                handle, concurrency=concurrency, claim_for=claim_for, grace=grace, ttl=ttl, stop=stop
            ),
        )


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


class RateLimit(Bridge[_rate.RateLimit]):
    """A token bucket that all clients share."""

    acquire = bridged(_rate.RateLimit.acquire)
    try_acquire = bridged(_rate.RateLimit.try_acquire)
