"""Runs one job as a task."""

import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NoReturn

from django.utils import timezone

from .._client import Client
from .._follow import JobInfo
from .._job import Bury, Job, Later
from .._log import log
from ..errors import InvalidArgument, Unavailable
from ._backend import Backend
from ._calls import Call, encode, find_task
from ._framework import InvalidTask, TaskResultDoesNotExist, base, normalize_json, signals
from ._results import add_state, new_result, update

_UNFIT = "this worker cannot run it"
_MAX_POSTPONED = 15
"""How often a job waits for a newer worker. With the delays, that is about 40 minutes."""
_MAX_DELAY = 300


class Runner:
    """The handler of a worker's jobs. `later` runs a function in the handler's thread, after the handler."""

    def __init__(
        self, backend: Backend, client: Client, worker_id: str, later: Callable[[Callable[[], None]], object]
    ) -> None:
        self._backend, self._client, self._id, self._later = backend, client, worker_id, later

    def __call__(self, job: Job) -> None:
        result, error = self._prepare(job), None
        try:
            self._run(job, result)
        except BaseException as raised:
            error = raised
            raise
        finally:
            job._settled.subscribe(partial(self._later, partial(self._announce, job, result, error)))

    def _prepare(self, job: Job) -> Any:
        """Returns the result of the attempt that is about to start."""
        try:
            call = Call.parse(job.body)
        except ValueError as error:
            log.error("job %d of queue %r is not a task: %s", job.id, job.queue, error)
            raise Bury(f"the body is not a task: {error}") from error
        call = replace(call, id=call.id or f"{job.queue}-j{job.id}")
        if (task := find_task(call.task)) is None:
            self._postpone(job, f"{call.task[:200]!r} is not a task; deploy it, or add its module to IMPORTS")
        try:
            call.check_arguments(task)
            result = new_result(self._backend.alias, task, call, job.queue, job.priority)
        except (TypeError, InvalidTask) as error:
            self._postpone(job, str(error))
        if (job.attempt > 1 or call.enqueued_at is None) and (info := self._read(job)):
            add_state(result, info)
        # The history has only the latest attempts, but their number is the context's attempt.
        earlier = ([""] * job.attempt + result.worker_ids)[-job.attempt : -1]
        now, running = timezone.now(), base.TaskResultStatus.RUNNING
        update(result, status=running, started_at=now, last_attempted_at=now, worker_ids=[*earlier, self._id])
        return result

    def _read(self, job: Job) -> JobInfo | None:
        try:
            return self._client.queue(job.queue).get(job.id)
        except Unavailable as error:
            log.warning("job %d of queue %r is postponed: %s", job.id, job.queue, error)
            raise Later(1, f"cannot read the job's history: {error}") from error

    def _postpone(self, job: Job, problem: str) -> NoReturn:
        """Leaves the job to a worker with newer code, as during a deployment."""
        log.warning("job %d of queue %r: %s", job.id, job.queue, problem)
        info = self._read(job)
        count = sum(each.reason.startswith(_UNFIT) for each in (info.history if info else ()))
        if count >= _MAX_POSTPONED:
            raise Bury(f"no worker could run it: {problem}")
        raise Later(min(2**count, _MAX_DELAY), f"{_UNFIT}: {problem}")

    def _run(self, job: Job, result: Any) -> None:
        task, returned = result.task, False
        signals.task_started.send_robust(type(self._backend), task_result=result)
        context = [base.TaskContext(task_result=result)] if task.takes_context else []
        try:
            value = task.call(*context, *result.args, **result.kwargs)
            returned = True
            _store(job, value)
        except Later:
            raise
        except BaseException as error:
            path = f"{type(error).__module__}.{type(error).__qualname__}"
            final = returned or isinstance(error, Bury)  # a retry would only repeat the task
            if final or job.attempt >= job.max_attempts:
                failure = base.TaskError(exception_class_path=path, traceback=traceback.format_exc())
                _finish(result, "FAILED", errors=[*result.errors, failure])
            if not final:
                raise
            raise Bury(f"{path}: {'cannot store the return value: ' if returned else ''}{error}") from error
        _finish(result, "SUCCESSFUL", _return_value=normalize_json(value))

    def _announce(self, job: Job, result: Any, error: BaseException | None) -> None:
        """Sends `task_finished`, once the cluster has accepted or rejected the attempt's outcome."""
        if not job._stored:
            try:
                self.announce_stored(job.queue, job.id, job.attempt)
            except Unavailable as failure:
                log.warning("cannot read the outcome of task %s: %s", result.id, failure)
        elif error is None:
            self._send_finished(result)
        elif result.is_finished:
            try:
                raise error
            except BaseException:  # Django's receiver logs the exception that is being handled
                self._send_finished(result)

    def announce_stored(self, queue: str, job_id: int, attempt: int) -> None:
        """Sends `task_finished` if the job has ended with an attempt whose outcome this process lacks."""
        info = self._client.queue(queue).get(job_id)
        if info and info.attempt == attempt and info.state in ("done", "dead"):
            with suppress(TaskResultDoesNotExist):
                self._send_finished(self._backend.result_of(queue, info))

    def _send_finished(self, result: Any) -> None:
        signals.task_finished.send_robust(type(self._backend), task_result=result)


def _store(job: Job, value: object) -> None:
    try:
        job.set_result(encode(value))
    except InvalidArgument as error:  # a result names the class, so that must be public
        raise InvalidArgument(str(error), error.reason) from None


def _finish(result: Any, status: str, **fields: object) -> None:
    update(result, status=base.TaskResultStatus[status], finished_at=timezone.now(), **fields)
