"""The operations on many jobs of a queue, which take several requests."""

from collections.abc import Iterable
from typing import Any, Literal, cast, get_args

from .. import api
from .._method import Unary
from .._rpc.call import Caller
from .._values import number
from ..errors import InvalidArgument, NotFound
from .follow import JobInfo, job_info

JobState = Literal["ready", "delayed", "claimed", "blocked", "dead", "done"]

_MAX_JOBS = 1000


def _to_state(state: str, allowed: tuple[str, ...]) -> api.JobState:
    if state not in allowed:
        raise InvalidArgument(f"state must be one of {allowed}, not {state!r}")
    return cast(api.JobState, f"JOB_STATE_{state.upper()}")


class JobPages:
    def __init__(self, caller: Caller, queue: str, state: JobState | None) -> None:
        states = get_args(JobState)
        self._caller = caller
        self._requests = [
            api.PeekJobsRequest(queue=queue, state=_to_state(each, states), limit=_MAX_JOBS)
            for each in (states if state is None else [state])
        ]

    async def next(self, missing_ok: bool = True) -> list[JobInfo] | None:
        if not self._requests:
            return None
        try:
            page = await self._caller(api.PEEK_JOBS, self._requests[0])
        except NotFound as error:
            if error.reason != "QUEUE_NOT_FOUND" or not missing_ok:
                raise
            return None
        jobs = [job_info(job) for job in page.get("jobs", [])]
        if page.get("more"):
            self._requests[0] |= {"afterJobId": jobs[-1].id, "afterPriority": jobs[-1].priority}
        else:
            del self._requests[0]
        return jobs


async def _in_steps(caller: Caller, method: Unary[Any, Any], request: dict[str, Any], count: str) -> int:
    total = 0
    while True:
        step = await caller(method, request)
        total += number(step, count)
        if "cursor" not in step:
            return total
        request["cursor"] = step["cursor"]


async def kick(caller: Caller, queue: str, ids: Iterable[int] | None, state: str | None) -> int:
    only = _to_state(state or "dead", ("dead", "delayed", "claimed"))
    if isinstance(ids, str | int):
        raise TypeError('ids must be a list of job IDs; select a state with state="dead"')
    if ids is None and state != "claimed":
        return await _in_steps(caller, api.KICK_SELECTED_JOBS, {"queue": queue, "state": only}, "kicked")
    listed, kicked = set(ids or ()), 0
    pages = JobPages(caller, queue, "claimed")
    # List them all first, because workers claim kicked jobs again.
    while ids is None and (page := await pages.next(missing_ok=False)):
        listed.update(job.id for job in page)
    ordered: list[api.Int64] = [*sorted(listed)]
    for start in range(0, len(ordered), _MAX_JOBS):
        request = api.KickSelectedJobsRequest(queue=queue, jobIds=ordered[start : start + _MAX_JOBS])
        if state is not None:
            request["onlyState"] = only
        kicked += number(await caller(api.KICK_SELECTED_JOBS, request), "kicked")
    return kicked


async def purge_lane(caller: Caller, queue: str, lane: str, reason: str) -> int:
    return await _in_steps(
        caller, api.PURGE_LANE, {"queue": queue, "lane": lane, "reason": reason}, "removed"
    )
