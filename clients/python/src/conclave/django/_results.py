"""Django's view of a job."""

import builtins
import json
import re
from dataclasses import replace
from typing import Any

from .._queue.follow import JobAttempt, JobInfo
from ..errors import NotFound
from ._calls import Call, local
from ._framework import base

_STATUS = {"claimed": "RUNNING", "done": "SUCCESSFUL", "dead": "FAILED"}
_CLASS = re.compile(r"([\w.<>]+)(: |$)")
_MOVED = {
    "conclave._produce.PartlyEnqueued": "conclave.PartlyEnqueued",
    "conclave._sql_token.OriginMismatch": "conclave.sql.OriginMismatch",
    "conclave._sql_token.Stale": "conclave.sql.Stale",
}
"""The paths with which workers up to 0.7.0 have stored these errors."""
_LOST = object()


class _Result(base.TaskResult):
    @property
    def return_value(self) -> Any:
        if (value := super().return_value) is _LOST:
            problem = "it has expired, or was dropped at a disk limit or size quota"
            raise NotFound(f"the return value of task {self.id} is lost: {problem}", "RESULT_DROPPED")
        return value


def new_result(alias: str, task: Any, call: Call, queue: str, priority: int) -> Any:
    """Returns the result of a call that has not started."""
    priority = max(base.TASK_MIN_PRIORITY, min(priority, base.TASK_MAX_PRIORITY))
    return _Result(
        task=replace(task, backend=alias, queue_name=queue, priority=priority, run_after=call.run_after),
        id=call.id,
        status=base.TaskResultStatus.READY,
        enqueued_at=call.enqueued_at,
        started_at=None,
        finished_at=None,
        last_attempted_at=None,
        args=call.args,
        kwargs=call.kwargs,
        backend=alias,
        errors=[],
        worker_ids=[],
    )


def update(result: Any, **fields: object) -> None:
    """Changes a frozen result, as its own `refresh` does."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def add_state(result: Any, job: JobInfo) -> None:
    """Adds what has happened to the job."""
    attempts = [each for each in job.history if each.outcome != "returned"]
    failed = [each for each in attempts if each.outcome != "acked"]  # only the last has a traceback
    workers = [each.worker for each in attempts] + ([job.worker] if job.state == "claimed" else [])
    update(
        result,
        status=base.TaskResultStatus[_STATUS.get(job.state, "READY")],
        enqueued_at=result.enqueued_at or local(job.enqueued_at),
        started_at=local(job.started_at) if workers else None,
        last_attempted_at=local(job.started_at) if workers else None,
        finished_at=local(job.ended_at),
        errors=[_error(each, job.stack if each is failed[-1] else "") for each in failed],
        worker_ids=workers,
    )
    if job.state == "done":  # a worker always stores JSON, so an empty result is a lost one
        update(result, _return_value=json.loads(job.result) if job.result else _LOST)


def _error(attempt: JobAttempt, stack: str) -> Any:
    path = found[1] if (found := _CLASS.match(attempt.reason)) else ""
    path = _MOVED.get(path, path)
    if attempt.outcome not in ("nacked", "buried"):
        path, stack = "conclave.ClaimLost", ""
    elif "." not in path:
        path = f"builtins.{path}" if hasattr(builtins, path) else "conclave.Bury"
    return base.TaskError(exception_class_path=path, traceback=stack or attempt.reason or attempt.outcome)
