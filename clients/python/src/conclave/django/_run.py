"""The supervision of a task's job. A task often has one attempt, so no wait or outage may cost it that."""

import math
import threading
from typing import Any

from .. import api
from .._grant.grants import Grant
from .._lease.waits import Wait
from .._queue.job import AckAndClaim, Job, Later, Owner, Run
from .._runtime.clock import now
from .._runtime.signal import Signal
from .._runtime.steps import block, until

_NOT_STARTED = "the worker could not start the job"
_MAX_DELAY = 5.0
"""How long a job waits for its start, for example for the database. If its claim expired instead, the next
worker would take the record of its start for that of a crash."""


class TaskRun(Run):
    """Leaves the confirmation to the handler, and offers the outcome until the server accepts or rejects it.

    It never abandons a handler, because the parent kills a process whose task outlasts its claim.
    """

    def __init__(
        self, wait: Wait[Any, Any], grant: Grant, claimed: api.ClaimedJob, claim_for: float, after: Signal
    ) -> None:
        """The task starts `after` the previous one's outcome, whose signal so does not wait for it."""
        super().__init__(wait, grant, claimed, claim_for)
        self._job._confirm = self._confirm
        self._stop_reporting = Signal()  # the server's clock stops in an outage, so the claim may be valid
        self._handled, self._after = False, after
        self._fresh_until = wait.sent + claim_for / 3
        self._undecided = threading.Lock()  # taken by the start or by the return, whichever comes first

    async def supervise(self, worker: Owner, ack: AckAndClaim) -> None:
        def handler(job: Job) -> None:
            self._handled = True
            worker.handler(job)

        closing = self._lease.core.closing
        if not self._after.fired:
            await until((self._after, closing))
        if not (worker.stopping.fired or closing.fired):
            finished = worker.threads.spawn(lambda: self._handle(handler))
            await self._keep_claim(now() + min(self._claim_for / 6, _MAX_DELAY), finished, closing)
            if not finished.fired and self._undecided.acquire(blocking=False):
                await self._return(_NOT_STARTED)
                await until((finished, closing))
                return
            await self._keep_claim(math.inf, finished, closing)
            if not finished.fired:
                await until((finished, closing))
            if not finished.fired:
                self._settled.fire()
                return
        if self._handled:
            await self._report(ack, worker.stopping.fired or closing.fired)
        else:
            await self._return(_NOT_STARTED)

    def _confirm(self, recorded: bool) -> None:
        """A start that the database has `recorded` is not repeated, so its confirmation can wait."""
        if not self._undecided.acquire(blocking=False):
            raise Later(0, _NOT_STARTED)
        needed = self._doubtful and not (recorded and now() < self._fresh_until)
        if (needed and not block(super()._extend())) or not self._grant.alive():
            raise Later(0, _NOT_STARTED)
        self._doubtful = False

    async def _extend(self, *signals: Signal) -> bool:
        return not self._doubtful and await super()._extend(*signals)  # an extension would confirm the claim
