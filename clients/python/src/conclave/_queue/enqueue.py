"""The request that adds a job."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TypedDict

from .. import api
from .._grant.running import in_handler
from .._observer import Telemetry
from .._values import (
    Body,
    Default,
    Seconds,
    check_count,
    check_seconds,
    format_headers,
    to_body,
    to_duration,
    to_value,
)
from .job_limits import fit_headers

JobHeaders = Callable[[dict[str, str]], object]
"""Adds headers, such as a trace context, to an empty dictionary. It sees the caller's context variables."""


DEFAULT_MAX_BACKOFF = Default(60)


class JobOptions(TypedDict, total=False):
    """The keyword arguments of `Queue.enqueue`."""

    delay: Seconds
    priority: int
    group: str
    lane: str
    job_timeout: Seconds
    dedup_id: str
    max_attempts: int
    backoff: Seconds
    max_backoff: Seconds
    retain: Seconds
    headers: Mapping[str, str] | None


def job_request(
    queue: str,
    body: Body,
    *,
    delay: Seconds = 0,
    priority: int = 0,
    group: str = "",
    lane: str = "",
    job_timeout: Seconds = 0,
    dedup_id: str = "",
    max_attempts: int = 10,
    backoff: Seconds = 1,
    max_backoff: Seconds = DEFAULT_MAX_BACKOFF,
    retain: Seconds = 0,
    headers: Mapping[str, str] | None = None,
) -> api.EnqueueRequest:
    first = check_seconds("backoff", backoff)
    longest = check_seconds("max_backoff", max_backoff)
    if max_backoff is DEFAULT_MAX_BACKOFF:
        longest = max(first, longest)
    request: api.EnqueueRequest = {
        "queue": queue,
        "body": to_value(to_body(body)),
        "delay": to_duration(delay, "delay"),
        "priority": priority,
        "group": group,
        "lane": lane,
        "dedupId": dedup_id,
        "maxAttempts": check_count("max_attempts", max_attempts),
        "backoff": {"initial": to_duration(first, "backoff"), "max": to_duration(longest or first)},
        "retain": to_duration(retain, "retain"),
        "headers": format_headers(body) | dict(headers or {}),
    }
    if check_seconds("job_timeout", job_timeout):
        request["timeout"] = to_duration(job_timeout)
    return request


def marked(request: api.EnqueueRequest) -> api.EnqueueRequest:
    """Marks a handler's job, so that a backlog can drain at a limit that stops new jobs."""
    return request | {"continuing": True} if in_handler() else request


def check_hook(hook: JobHeaders | None) -> JobHeaders | None:
    if hook is not None and not callable(hook):
        raise TypeError(f"job_headers must be a function that fills a dict, not {type(hook).__name__}")
    return hook


@contextmanager
def observed_send(telemetry: Telemetry, batches: list[list[api.EnqueueRequest]]) -> Iterator[dict[int, str]]:
    """Reports one operation for each batch of a queue's jobs, and adds its headers to those jobs.

    The caller gets a dict for the outcomes that differ from the outcome of the whole call, by position.
    """
    outcomes: dict[int, str] = {}
    observed = batches if telemetry.observer else ()
    sends = [telemetry.observe("conclave.job.send", batch[0]["queue"]) for batch in observed]
    try:
        for batch, send in zip(observed, sends, strict=True):
            send.start()
            for request in batch:
                request["headers"] = fit_headers(request["headers"], send.headers)
        yield outcomes
    except BaseException as error:
        for send in sends:
            send.end("failed", error)
        raise
    for position, send in enumerate(sends):
        send.end(outcomes.get(position, "ok"))


def with_headers(request: api.EnqueueRequest, hook: JobHeaders | None) -> api.EnqueueRequest:
    """Returns a request with the hook's headers that fit. The request's own take precedence."""
    if hook is None:
        return request
    headers: dict[str, str] = {}
    hook(headers)
    return request | {"headers": fit_headers(request.get("headers", {}), headers)}
