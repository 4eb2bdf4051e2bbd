"""Runs one job as a task."""

import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial
from typing import Any, NoReturn, Protocol

from django import db
from django.utils import timezone

from .. import api
from .._client import Client
from .._queue.follow import JobInfo
from .._queue.job import Bury, Job, Later, describe
from .._rpc.call import addressed
from .._runtime.log import log
from .._runtime.signal import Stop
from ..errors import InvalidArgument, Unavailable
from ._backend import Backend
from ._calls import Call, encode, find_task
from ._framework import InvalidTask, TaskResultDoesNotExist, base, normalize_json, signals
from ._project import PROJECT_HEADER, name_of, runs
from ._records import Record, Records
from ._results import add_state, new_result, update

_UNFIT = "this worker cannot run it"
_FOREIGN = "it belongs to the project"
_MAX_POSTPONED = 15
"""How often a job waits for a newer worker. With the delays, that is about 40 minutes."""
_MAX_DELAY = 300
_MAX_REASON = 1024
_NO_OUTCOME = "conclave.ClaimLost: the task has started before, and has no outcome"
_UNCONFIRMED = "the worker never received the job"
"""The stored reason of a claim that has ended without a confirmation."""


class Host(Protocol):
    """What a runner needs of its slot."""

    stop: Stop

    def later(self, function: Callable[[], None]) -> None:
        """Runs a function in the handler's thread, after the handler."""

    def pause(self, error: Exception) -> None:
        """Claims no job until the database works again."""

    def limited(self, job: Job) -> AbstractContextManager[None]:
        """Ends the block's code with the job's claim."""


class Runner:
    """The handler of a worker's jobs."""

    def __init__(self, backend: Backend, client: Client, records: Records, host: Host) -> None:
        self._backend, self._client, self._records, self._host = backend, client, records, host
        self._id = client._core.config.identity
        self._own_names: set[str] = set()

    def __call__(self, job: Job) -> None:
        try:
            self._require_own(job)
            result, name = self._prepare(job), self._name(job)
            earlier = self._records.start(job, name)
        except db.Error as failure:
            self._host.pause(failure)
            raise Later(0, f"the database is unavailable: {failure}") from failure
        if earlier and self._repeats(job, earlier, name):
            self._restore(job, earlier, name)
            return
        ended, error, started = None, None, False
        try:
            job._confirm(not earlier and job.max_attempts == 1 and self._records.guards(job))
            started = True
            job._settled.subscribe(partial(self._host.later, lambda: self._announce(job, result, error)))
            with self._host.limited(job):
                ended = Record(name, True, self._run(job, result))
        except BaseException as raised:
            error = raised
            if not isinstance(error, Later):
                reason = str(error) if isinstance(error, Bury) else describe(error)
                ended = Record(name, False, reason[:_MAX_REASON].encode(errors="replace"))
            raise
        finally:
            if started or not earlier:  # the record may be that of another worker
                self._records.finish(job, ended)

    def _name(self, job: Job) -> str:
        """Returns what distinguishes a job from its copies in a restore or a replay."""
        target = addressed(self._client._core, api.TXN, api.TxnRequest(), self._client._caller.deadline())
        return f"{session_of(job).cluster}/{target['namespace']}/{job.id}"

    def _repeats(self, job: Job, earlier: Record, name: str) -> bool:
        """Reports whether the job would repeat a task that has succeeded, or has used its only attempt."""
        if earlier.succeeded:
            return True
        if job.max_attempts > 1 or self._has_failed(job):
            return False
        return earlier.job != name or _lost_unconfirmed(self._read(job))

    def _has_failed(self, job: Job) -> bool:
        """Reports whether the job itself has had an attempt. With only one, a user has then retried it."""
        info = self._read(job)
        return any(each.outcome != "returned" for each in (info.history if info else ()))

    def _restore(self, job: Job, earlier: Record, name: str) -> None:
        """Gives the job the recorded outcome. It is announced only if that may be new."""
        log.info("job %d of queue %r does not run, because its task has run before", job.id, job.queue)
        unstored = earlier.job == name and _lost_unconfirmed(self._read(job))
        if earlier.succeeded is None or unstored or self._has_failed(job):
            announce = partial(self.announce_stored, job.queue, job.id, job.attempt, restored=True)
            job._settled.subscribe(partial(self._host.later, announce))
        if not earlier.succeeded:
            raise Bury(earlier.outcome.decode(errors="replace") or _NO_OUTCOME)
        job.set_result(earlier.outcome)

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
        if (count := self._count(job, _UNFIT)) >= _MAX_POSTPONED:
            raise Bury(f"no worker could run it: {problem}")
        raise Later(min(2**count, _MAX_DELAY), f"{_UNFIT}: {problem}")

    def _require_own(self, job: Job) -> None:
        """Leaves another project's job to its workers, for however long those are down."""
        if (project := job.headers.get(PROJECT_HEADER)) is None or project in self._own_names:
            return
        if self._records.query(lambda: runs(self._backend, project)):
            self._own_names.add(project)
            return
        own = self._records.query(lambda: name_of(self._backend))
        problem = (
            f"{_FOREIGN} {project!r}, and this worker to {own!r}; give each project its own "
            f"CONCLAVE_NAMESPACE, or if this one was renamed, add {project!r} to the option PROJECT"
        )
        log.error("job %d of queue %r is postponed: %s", job.id, job.queue, problem)
        raise Later(min(2 ** self._count(job, _FOREIGN), _MAX_DELAY), problem)

    def _count(self, job: Job, reason: str) -> int:
        """Returns how many of the job's latest attempts were postponed for a reason."""
        info = self._read(job)
        return sum(each.reason.startswith(reason) for each in (info.history if info else ()))

    def _run(self, job: Job, result: Any) -> bytes:
        """Returns the JSON of the task's return value."""
        task, returned = result.task, False
        signals.task_started.send_robust(type(self._backend), task_result=result)
        context = [base.TaskContext(task_result=result)] if task.takes_context else []
        try:
            value = task.call(*context, *result.args, **result.kwargs)
            returned = True
            _store(job, stored := encode(value))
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
        return stored

    def _announce(self, job: Job, result: Any, error: BaseException | None) -> None:
        """Sends `task_finished`, once the cluster has accepted or rejected the attempt's outcome."""
        if job._ended is None:
            self.announce_stored(job.queue, job.id, job.attempt)
        elif error is None:
            self._send_finished(result)
        elif job._ended:
            try:
                raise error
            except BaseException:  # Django's receiver logs the exception that is being handled
                self._send_finished(result)

    def announce_stored(self, queue: str, job_id: int, attempt: int, restored: bool = False) -> None:
        """Sends `task_finished` if the job has ended with an attempt whose outcome this process lacks."""
        while True:
            try:
                info = self._client.queue(queue).get(job_id)
                break
            except Unavailable as error:
                log.warning("cannot read the outcome of job %d of queue %r: %s", job_id, queue, error)
                if self._host.stop.wait(1):
                    return
        if not info or info.attempt != attempt or info.state not in ("done", "dead"):
            return
        if restored or not _restored_by_another(info):
            with suppress(TaskResultDoesNotExist):
                self._send_finished(self._backend.result_of(queue, info))

    def _send_finished(self, result: Any) -> None:
        signals.task_finished.send_robust(type(self._backend), task_result=result)


def _lost_unconfirmed(info: JobInfo | None) -> bool:
    """Reports whether a worker may have started the job without using its attempt."""
    return any(each.reason == _UNCONFIRMED for each in (info.history if info else ()))


def _restored_by_another(info: JobInfo) -> bool:
    """Reports whether a later worker has stored the job's outcome, and so announces it."""
    return _lost_unconfirmed(info) and info.history[-1].outcome in ("acked", "buried")


def session_of(job: Job) -> Any:
    return job._grant._session


def _store(job: Job, value: bytes) -> None:
    try:
        job.set_result(value)
    except InvalidArgument as error:  # a result names the class, so that must be public
        raise InvalidArgument(str(error), error.reason) from None


def _finish(result: Any, status: str, **fields: object) -> None:
    update(result, status=base.TaskResultStatus[status], finished_at=timezone.now(), **fields)
