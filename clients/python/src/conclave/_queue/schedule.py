"""Schedules, which enqueue jobs at the times of a cron expression."""

from dataclasses import dataclass
from datetime import datetime
from typing import Literal, Unpack

from .. import api
from .._rpc.call import Caller
from .._runtime.steps import blocking
from .._values import Body, check_name, format_headers, number, to_body, to_value
from ..errors import InvalidArgument
from .enqueue import JobOptions, job_request

_MISSED: dict[str, api.Missed] = {
    "one": "MISSED_UNSPECIFIED",
    "once": "MISSED_UNSPECIFIED",
    "all": "MISSED_ALL",
    "none": "MISSED_NONE",
}


@dataclass(frozen=True, slots=True)
class ScheduleInfo:
    cron: str
    time_zone: str
    queue: str
    paused: bool
    next: list[datetime]
    """Up to ten of the next times."""
    jobs: int
    """How many jobs it has enqueued."""


class Schedule:
    """The cluster enqueues one job for each time, whether or not a client is running."""

    def __init__(self, caller: Caller, name: str) -> None:
        self.name = check_name("schedule", name)
        self._caller = caller

    @blocking
    async def create(
        self,
        cron: str,
        *,
        queue: str,
        body: Body = "",
        time_zone: str = "",
        missed: Literal["one", "once", "all", "none"] = "one",
        no_overlap: bool = False,
        replace: bool = False,
        **job: Unpack[JobOptions],
    ) -> None:
        """Creates the schedule. `cron` has five fields, or is like "@hourly" or "@every 90s".

        The default time zone is UTC. `missed` is the number of jobs for the times missed in an outage.
        With `no_overlap`, no job is enqueued while an earlier job is unfinished. The other options
        are those of `Queue.enqueue`, except for `delay` and `dedup_id`.
        """
        if missed not in _MISSED:
            raise InvalidArgument(f"missed must be one of {list(_MISSED)}, not {missed!r}")
        if body == "":
            body = b""  # the job has no body, so it needs no header for its format
        request: api.EnqueueRequest = {"queue": queue, "body": to_value(to_body(body))}
        if headers := format_headers(body):
            request["headers"] = headers
        if job:
            request = job_request(queue, body, **job)
            if not job.get("delay"):
                del request["delay"]
        schedule: api.Schedule = {
            "name": self.name,
            "cron": cron,
            "timeZone": time_zone,
            "job": request,
            "missed": _MISSED[missed],
            "noOverlap": no_overlap,
        }
        await self._caller(api.CREATE_SCHEDULE, api.CreateScheduleRequest(schedule=schedule, replace=replace))

    @blocking
    async def info(self) -> ScheduleInfo:
        """Returns the definition and the next times."""
        found = (await self._caller(api.GET_SCHEDULE, api.GetScheduleRequest(name=self.name)))["schedule"]
        return ScheduleInfo(
            cron=found["cron"],
            time_zone=found.get("timeZone", "UTC"),
            queue=found["job"]["queue"],
            paused=found.get("paused", False),
            next=[datetime.fromisoformat(time) for time in found.get("next", [])],
            jobs=number(found, "jobs"),
        )

    @blocking
    async def run_now(self) -> int:
        """Enqueues a job now, and returns its ID."""
        return number(await self._caller(api.RUN_SCHEDULE, api.RunScheduleRequest(name=self.name)), "jobId")

    @blocking
    async def pause(self) -> None:
        """Stops enqueuing jobs."""
        await self._caller(api.PAUSE_SCHEDULE, api.PauseScheduleRequest(name=self.name))

    @blocking
    async def resume(self) -> None:
        """Continues with the next time."""
        await self._caller(api.PAUSE_SCHEDULE, api.PauseScheduleRequest(name=self.name, resume=True))

    @blocking
    async def delete(self) -> None:
        """Deletes the schedule, but not its jobs."""
        await self._caller(api.DELETE_SCHEDULE, api.DeleteScheduleRequest(name=self.name))
