"""Runs the tasks of one queue, one at a time, in the calling thread."""

import math
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import Context
from datetime import timedelta
from queue import SimpleQueue
from typing import Any

from django import db
from django.core.management import CommandError

from .. import api
from .._client import Client
from .._grant.grants import Grant
from .._lease.waits import Wait
from .._queue.job import Job
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, Stop, signal_of
from .._runtime.threads import Threads
from ..errors import OutcomeUnknown, SessionLost, Unavailable
from ._backend import Backend
from ._connections import like_a_commit, like_a_request
from ._execution import Runner, session_of
from ._processes import State
from ._records import Records
from ._run import TaskRun

_NO_LIMIT = 366 * 86400.0
"""A task cannot see that its job is taken away, so a worker that stops waits for it."""


class _OneThread(Threads):
    """Runs functions in order, in the thread that calls `serve`."""

    def __init__(self) -> None:
        super().__init__()
        self._inbox: SimpleQueue[tuple[Callable[[], object], Signal] | None] = SimpleQueue()

    def spawn(self, task: Callable[[], object]) -> Signal:
        self._inbox.put((task, done := Signal()))
        return done

    def serve(self, until: Signal) -> None:
        until.subscribe(lambda: self._inbox.put(None))
        while work := self._inbox.get():
            try:
                Context().run(work[0])
            finally:
                work[1].fire()


class Slot:
    """With `supervised`, a parent kills this process at the state's deadline. Otherwise it is a test's."""

    def __init__(
        self, backend: Backend, client: Client, queue: str, state: State, stop: Stop, supervised: bool
    ) -> None:
        self._client, self._queue, self._state, self._supervised = client, queue, state, supervised
        self.stop = stop
        self._around = like_a_request if supervised else like_a_commit
        self._thread = _OneThread()
        self._records = Records(backend, supervised)
        self._runner = Runner(backend, client, self._records, self)
        self._lock = threading.RLock()
        self._job: Job | None = None
        self._pid = os.getpid()
        self._settled = Signal()  # of the latest job
        self._settled.fire()

    def run(self, ttl: float, until_idle: bool) -> None:
        self._end_predecessor()
        self._until_idle = until_idle
        self._worker = worker = self._client.queue(self._queue)._worker(
            self._handle, 1, ttl, _NO_LIMIT, timedelta(seconds=ttl), None, until_idle
        )
        worker.threads, worker.run_type = self._thread, self._new_run
        ended, failures = Signal(), list[Exception]()

        def work() -> None:
            try:
                worker.run(signal_of(self.stop))
            except Exception as error:
                failures.append(error)
            finally:
                ended.fire()

        def follow_renewals() -> None:
            while not ended.wait(ttl / 20):
                self._publish_deadline()

        for target in (work, follow_renewals):
            threading.Thread(target=target, name="conclave-slot", daemon=True).start()
        self._thread.serve(ended)
        if failures:
            raise failures[0]

    def _new_run(self, wait: Wait[Any, Any], grant: Grant, job: api.ClaimedJob, claim_for: float) -> TaskRun:
        run = TaskRun(wait, grant, job, claim_for, self._settled)
        self._settled = run._settled
        return run

    def _end_predecessor(self) -> None:
        """Revokes the session of a process that has died, so that its job need not wait for the TTL."""
        state, backoff = self._state, Backoff()
        lease, job, state.lease, state.job = state.lease, state.job, 0, 0
        while lease:
            try:
                request = api.RevokeLeaseRequest(leaseId=lease, reason="the worker's process has ended")
                with suppress(SessionLost):
                    self._client.call(api.REVOKE_LEASE, request)
                if job:
                    with self._around():
                        self._runner.announce_stored(self._queue, job, state.attempt)
                return
            except (Unavailable, OutcomeUnknown) as error:
                log.warning("cannot end the session of a process that has died: %s", error)
                if self.stop.wait(backoff.next()):
                    return

    def _handle(self, job: Job) -> None:
        self._state.jobs += 1
        with self._around():
            self._runner(job)

    def pause(self, error: Exception) -> None:
        advice = (
            " (it needs the tables of `manage.py migrate`)" if isinstance(error, db.ProgrammingError) else ""
        )
        problem = f"the tasks of queue {self._queue!r} wait for the database{advice}: {error}"
        if self._until_idle:
            self._worker.fail(CommandError(problem))
        else:
            log.warning("%s", problem)
            self._worker.ready = self._thread.spawn(self._await_database)

    def _await_database(self) -> None:
        backoff = Backoff()
        while not self.stop.wait(5 * backoff.next()):
            with suppress(db.Error), self._around():
                self._records.check()
                log.info("the tasks of queue %r continue", self._queue)
                return

    def later(self, function: Callable[[], None]) -> None:
        def run() -> None:
            with self._around():
                function()

        self._thread.spawn(run)

    def limited(self, job: Job) -> AbstractContextManager[None]:
        return self._limited(job) if self._supervised else nullcontext()

    @contextmanager
    def _limited(self, job: Job) -> Iterator[None]:
        state, session = self._state, session_of(job)
        state.lease, state.attempt, state.job, self._job = session.id, job.attempt, job.id, job
        self._publish_deadline()
        unsubscribe = job._grant.ended.subscribe(self._publish_deadline)
        try:
            yield
        finally:
            if os.getpid() != self._pid:  # a process that the task has forked
                os._exit(0)
            unsubscribe()
            with self._lock:
                deadline, state.deadline, self._job = state.deadline, math.inf, None
            if now() >= deadline:  # the parent may have seen that, and must not kill the next task
                state.deadline = deadline
                Signal().wait()
            state.job = 0

    def _publish_deadline(self) -> None:
        if os.getpid() != self._pid:  # a fork ends the claim only for the new process
            return
        with self._lock:
            if (job := self._job) and now() < self._state.deadline:
                grant = job._grant
                ends = grant.until, grant.time_limit, session_of(job).until
                self._state.deadline = 0 if grant.ended.fired else min(ends)
