"""The server's limits for a job, for the cases in which its rejection would come too late."""

import re
from collections.abc import Mapping

from .. import api
from .._values import from_duration
from ..errors import InvalidArgument

_MAX_NAME = 256
_MAX_HEADERS = 64
_MAX_HEADER_BYTES = 4096
_DAY = 24 * 3600
_YEAR = 366 * _DAY

_NOT_TEXT = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff]")
_NOT_PRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]")


def _size(text: object) -> int:
    return len(str(text).encode(errors="replace"))


def _headers_problem(headers: Mapping[str, str]) -> str | None:
    for key, value in headers.items():
        if not isinstance(key, str) or not key or _NOT_PRINTABLE.search(key):
            return f"headers must have keys that are printable text, not {key!r}"
        if not isinstance(value, str) or _NOT_TEXT.search(value):
            return f"headers must have values that are printable text, unlike that of {key!r}"
    size = sum(_size(key) + _size(value) for key, value in headers.items())
    if len(headers) > _MAX_HEADERS or size > _MAX_HEADER_BYTES:
        limits = f"{_MAX_HEADERS} entries and {_MAX_HEADER_BYTES} bytes"
        return f"headers must have at most {limits}, not {len(headers)} and {size}"
    return None


def fit_headers(own: Mapping[str, str], added: Mapping[str, str]) -> dict[str, str]:
    """Adds the headers that fit. The smallest go first, so that baggage cannot displace a trace's ID."""
    headers = dict(own)
    for key in sorted(added, key=lambda key: (_size(key) + _size(added[key]), str(key))):
        if _headers_problem(more := {key: added[key]} | headers) is None:
            headers = more
    return headers


def check_job(job: api.EnqueueRequest) -> None:
    """Checks all fields of a result of `job_request` except the body."""
    names = {
        "queue": job["queue"],
        "group": job["group"],
        "lane": job.get("lane"),
        "dedup_id": job["dedupId"],
    }
    for field, name in names.items():
        if name is None:
            continue
        if not isinstance(name, str) or _size(name) > _MAX_NAME or _NOT_PRINTABLE.search(name):
            raise InvalidArgument(f"{field} must be printable text of at most {_MAX_NAME} bytes")
    for field, number, low, high in (
        ("priority", job["priority"] if job["priority"] is not None else 0, -1000, 1000),
        ("max_attempts", job["maxAttempts"], 0, 1 << 20),
    ):
        if isinstance(number, bool) or number not in range(low, high + 1):
            raise InvalidArgument(f"{field} must be an integer from {low} to {high}, not {number!r}")
    for field, duration, least, most in (
        ("delay", job.get("delay"), 0, _YEAR),
        ("retain", job.get("retain"), 0, _YEAR),
        ("job_timeout", job.get("timeout"), 0.1, _YEAR),
        ("backoff", job["backoff"]["initial"], 0, _DAY),
        ("max_backoff", job["backoff"]["max"], 0.001, _DAY),
    ):
        if duration is not None and not least <= from_duration(duration) <= most:
            raise InvalidArgument(f"{field} must be {least} to {most} seconds, not {duration}")
    if problem := _headers_problem(job["headers"]):
        raise InvalidArgument(problem)
