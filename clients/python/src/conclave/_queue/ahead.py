"""The jobs that a worker has claimed ahead. See docs/contributing/client-protocol.md, "Claiming ahead"."""

import heapq
import itertools
from collections import OrderedDict

from .._runtime.clock import now
from .job import Run

MAX_CLAIMS = 1000
"""The most jobs that one request can claim."""

_MAX_WAIT = 0.2
"""How long a job may wait for a handler. It is returned before its claim would be confirmed."""
_MAX_TRIP = 0.04
"""Caps the time of an ack in the estimate, so that slower handlers never claim ahead."""
_MAX_CLAIM_AGE = 0.04
"""How long after the latest claim a waiting job may start. A more urgent job may have been enqueued since."""
_MAX_BYTES = 1 << 20


def _averaged(average: float, sample: float) -> float:
    return average + (sample - average) / 8 if average else max(sample, 1e-6)


class Ahead:
    """Decides how many jobs to claim ahead, and keeps them until a handler is free."""

    def __init__(self, concurrency: int) -> None:
        self.allowed = False
        """Whether the latest response has said so."""
        self.claimed = 0.0
        """When that response arrived."""
        self.requested = 0
        """The number of jobs that the requests in flight claim ahead."""
        self.arrivals = OrderedDict[Run, float]()
        self._concurrency = concurrency
        self._took = self._trip = 0.0  # the moving averages of the time of a handler, and of an ack
        self._queue: list[tuple[int, int, Run]] = []  # a heap
        self._numbers = itertools.count()
        self._bytes = 0

    def handler_took(self, seconds: float) -> None:
        self._took = _averaged(self._took, seconds)

    def ack_took(self, seconds: float) -> None:
        self._trip = _averaged(self._trip, min(seconds, _MAX_TRIP))

    @property
    def wanted(self) -> int:
        """How many claims without a slot keep the handlers busy during an ack."""
        if not self.allowed or not 0 < self._took < self._trip or self._bytes > _MAX_BYTES:
            return 0
        return int(min(1.5 * self._concurrency * self._trip / self._took, MAX_CLAIMS))

    @property
    def time_left(self) -> float:
        """The time until a job has waited too long. At least one job must be waiting."""
        return next(iter(self.arrivals.values())) + _MAX_WAIT - now()

    def turned_slow(self) -> bool:
        """Reports whether to return the waiting jobs. An overdue job makes the handlers count as slow."""
        if not self.arrivals:
            return False
        if self.time_left <= 0:
            self._took = _MAX_WAIT
            return True
        return not self.requested and now() - self.claimed >= _MAX_CLAIM_AGE

    def add(self, run: Run) -> None:
        heapq.heappush(self._queue, (-run.job.priority, next(self._numbers), run))
        self.arrivals[run] = now()
        self._bytes += len(run.job.body)

    def take(self) -> Run | None:
        """Removes the next job that is not lost."""
        while self._queue:
            run = heapq.heappop(self._queue)[2]
            del self.arrivals[run]
            self._bytes -= len(run.job.body)
            if not run.discard_if_lost():
                return run
        return None

    def take_all(self) -> list[Run]:
        runs = list(self.arrivals)
        self.arrivals.clear()
        self._queue, self._bytes = [], 0
        return runs
