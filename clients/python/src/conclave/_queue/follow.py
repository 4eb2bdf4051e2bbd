"""How a producer reads its job, and waits for its end."""

from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, cast

from .. import api
from .._rpc.call import Caller, call
from .._runtime.clock import now
from .._values import (
    FORMAT_HEADER,
    Payload,
    Seconds,
    from_timestamp,
    from_value,
    number,
    parse_body,
    to_duration,
    to_timeout,
)
from ..errors import InvalidArgument, NotFound, Unavailable, WaitTimeout

_MAX_WAIT = 5.0
"""The limit of one request. Without a session, only a missing response reveals a silent node."""
_LAST_RESPONSE = 1.0
"""How long after the timeout the response may arrive."""

Outcome = Literal["done", "dead", "canceled", "unknown"]
_OUTCOMES: dict[str, Outcome] = {
    "JOB_OUTCOME_DONE": "done",
    "JOB_OUTCOME_DEAD": "dead",
    "JOB_OUTCOME_CANCELED": "canceled",
}
_ADVICE = {
    "dropped": "was dropped at a disk limit or size quota; free space before you run the job again",
    "expired": "has expired; read results sooner, or retain jobs for longer",
}


class _WithResult(Payload):
    def __reduce__(self) -> tuple[Any, ...]:  # the default reads `result`, which can raise
        return type(self), tuple(object.__getattribute__(self, each.name) for each in fields(cast(Any, self)))

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattribute__(self, name: str) -> Any:
            if name == "result" and (loss := self.result_loss):
                raise NotFound(f"result of job {self.id} {_ADVICE.get(loss, loss)}", f"RESULT_{loss.upper()}")
            return super().__getattribute__(name)


@dataclass(frozen=True)
class JobAttempt:
    """An attempt that has ended."""

    outcome: str
    """For example "acked", "nacked", "buried" or "session lost". A "returned" attempt does not count."""
    reason: str
    worker: str
    """The `identity` of the worker's client."""
    ended_at: datetime | None


@dataclass(frozen=True, slots=True)
class JobInfo(_WithResult):
    """The state of a job."""

    id: int
    state: str
    """One of the states that QueueStats counts."""
    body: bytes
    attempt: int
    note: str
    """What its handler has last passed to `progress`."""
    result: bytes = field(repr=False, compare=False)
    stack: str = ""
    """The traceback of its last failed attempt."""
    error: str = ""
    """Why its last failed attempt ended. A done job has none."""
    dedup_id: str = ""
    lane: str = ""
    enqueued_at: datetime | None = None
    started_at: datetime | None = None
    """When its current or last attempt began."""
    ended_at: datetime | None = None
    """When it became done or dead."""
    result_loss: str | None = None
    priority: int = 0
    worker: str = ""
    """The `identity` of the client that has claimed it."""
    history: tuple[JobAttempt, ...] = ()
    """Its latest attempts, oldest first."""
    _format: str = field(default="", repr=False)

    def json(self) -> Any:
        """Returns the body as `Job.json` does."""
        return parse_body(self.body, self._format)

    def _payload(self) -> bytes:
        return self.body


@dataclass(frozen=True, slots=True)
class JobEnd(_WithResult):
    """How a job has ended. `text` and `json()` decode its result."""

    id: int
    """0 if no job is known to have had the deduplication ID."""
    outcome: Outcome
    """A job is unknown if it never existed, or if the queue no longer has its outcome."""
    result: bytes = field(repr=False, compare=False)
    error: str
    """The last error of a dead job, or the reason of a cancellation."""
    job: JobInfo | None
    """None if the queue has removed the job."""
    result_loss: str | None = None
    """Is "dropped" or "expired" if the result is lost. Reading the result then raises NotFound."""

    def json(self) -> Any:
        """Returns the result parsed as JSON, or None if the job had none."""
        return Payload.json(self) if self.result else None

    def _payload(self) -> bytes:
        return self.result


def state_name(state: str) -> str:
    return state.removeprefix("JOB_STATE_").lower()


def _attempt(ended: api.JobAttempt) -> JobAttempt:
    worker = ended.get("worker", {}).get("identity", "")
    return JobAttempt(
        ended.get("outcome", ""), ended.get("reason", ""), worker, from_timestamp(ended.get("ended"))
    )


def job_info(job: api.Job, result_loss: str | None = None) -> JobInfo:
    state, history = state_name(job.get("state", "")), job.get("history") or [api.JobAttempt()]
    errors = [a.get("reason") or a.get("outcome", "") for a in history if a.get("outcome") != "returned"]
    return JobInfo(
        id=number(job, "jobId"),
        state=state,
        body=from_value(job.get("body")),
        attempt=number(job, "attempt"),
        note=job.get("note", ""),
        result=from_value(job.get("result")),
        stack=job.get("stack", ""),
        error=errors[-1] if errors and state != "done" else "",
        dedup_id=job.get("dedupId", ""),
        lane=job.get("lane", ""),
        enqueued_at=from_timestamp(job.get("enqueued")),
        started_at=from_timestamp((job.get("worker") or history[-1].get("worker", {})).get("since")),
        ended_at=from_timestamp(history[-1].get("ended")) if state in ("done", "dead") else None,
        result_loss=result_loss,
        priority=number(job, "priority"),
        worker=job.get("worker", {}).get("identity", ""),
        history=tuple(map(_attempt, job.get("history", []))),
        _format=job.get("headers", {}).get(FORMAT_HEADER, ""),
    )


def selector(queue: str, id: int | None, dedup_id: str) -> Any:
    """Returns the fields of a request that select a job."""
    if (id is None) == (not dedup_id):
        raise InvalidArgument("select the job either by its id or by its dedup_id")
    return {"queue": queue, "dedupId": dedup_id} if dedup_id else {"queue": queue, "jobId": id}


async def wait_for_job(caller: Caller, request: api.WaitJobRequest, timeout: Seconds | None) -> JobEnd:
    deadline, queue = now() + max(to_timeout(timeout), 0), request["queue"]
    late = f"job {request.get('dedupId') or request['jobId']!r} of queue {queue!r} has not ended in time"
    # The first request by deduplication ID only finds the job, so that no retry follows a later job.
    limit = 0 if "dedupId" in request else _MAX_WAIT
    while True:
        wait = min(max(deadline - now(), 0), limit)
        request["wait"] = to_duration(wait)
        try:
            response = await call(caller.core, api.WAIT_JOB, request, deadline + _LAST_RESPONSE, wait)
        except Unavailable as error:
            raise WaitTimeout(f"{late}, or its end could not be read: {error}", "WAIT_TIMEOUT") from error
        id = number(response, "jobId")
        if response["outcome"] != "JOB_OUTCOME_PENDING":
            loss = response.get("resultLoss", "").removeprefix("RESULT_LOSS_").lower() or None
            job = job_info(response["job"], loss) if "job" in response else None
            outcome, why = _OUTCOMES.get(response["outcome"], "unknown"), response.get("error", "")
            return JobEnd(id, outcome, job.result if job and not loss else b"", why, job, loss)
        if now() >= deadline:
            raise WaitTimeout(late, "WAIT_TIMEOUT")
        request, limit = selector(queue, id, "") if id else request, _MAX_WAIT
