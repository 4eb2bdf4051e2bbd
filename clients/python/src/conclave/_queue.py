"""Job queues."""

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields

from . import api
from ._call import Caller
from ._enqueue import JobHeaders, job_request, with_headers
from ._job import Job
from ._lease import DEFAULT_TTL, MIN_TTL
from ._signal import Stop, signal_of
from ._values import Data, check_count, check_name, check_seconds, number
from ._worker import Worker
from .errors import NotFound


@dataclass(frozen=True, slots=True)
class QueueStats:
    """The number of jobs in each state. Done jobs count only while they are retained."""

    ready: int
    delayed: int
    claimed: int
    blocked: int
    dead: int
    done: int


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
        delay: float = 0,
        priority: int = 0,
        group: str = "",
        dedup_id: str = "",
        max_attempts: int = 10,
        backoff: float = 1,
        max_backoff: float = 60,
        headers: Mapping[str, str] | None = None,
    ) -> int:
        """Adds a job, and returns its ID.

        Jobs of one `group` run one at a time. While a job with the same `dedup_id` is unfinished, its ID
        is returned instead. `backoff` is the delay after the first failure, and doubles after each.
        """
        request = job_request(
            self.name,
            body,
            delay=delay,
            priority=priority,
            group=group,
            dedup_id=dedup_id,
            max_attempts=max_attempts,
            backoff=backoff,
            max_backoff=max_backoff,
            headers=headers,
        )
        return number(self._caller(api.ENQUEUE, with_headers(request, self._job_headers)), "jobId")

    def stats(self) -> QueueStats:
        """Counts the jobs. A queue that does not exist has none."""
        try:
            stats = self._caller(api.GET_QUEUE, api.GetQueueRequest(queue=self.name)).get("stats", {})
        except NotFound as error:
            if error.reason != "QUEUE_NOT_FOUND":
                raise
            stats = {}
        return QueueStats(*(number(stats, field.name) for field in fields(QueueStats)))

    def work(
        self,
        handler: Callable[[Job], object],
        *,
        concurrency: int = 1,
        claim_for: float = 30,
        grace: float = 20,
        ttl: float = DEFAULT_TTL,
        stop: Stop | None = None,
    ) -> None:
        """Runs `handler(job)` in up to `concurrency` threads, across outages, until it is stopped.

        A job is acked when its handler returns, and retried when it raises; see also Later and Bury. Its
        claim, which lasts `claim_for` seconds, is extended meanwhile. After `stop` or KeyboardInterrupt,
        handlers have `grace` seconds to finish. Then `job.lost` is set, and the unfinished jobs return to
        the queue without losing an attempt.
        """
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise TypeError("handler must be a function; for a coroutine function, use conclave.aio.Client")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError("handler is a generator function, so it would never run; remove its `yield`")
        Worker(
            self._caller,
            self.name,
            handler,
            concurrency=check_count("concurrency", concurrency),
            claim_for=check_seconds("claim_for", claim_for, MIN_TTL),
            grace=check_seconds("grace", grace),
            ttl=check_seconds("ttl", ttl, MIN_TTL),
        ).run(signal_of(stop))
