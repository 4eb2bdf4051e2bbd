"""Adds jobs to the outbox of a database."""

import inspect
import json
from typing import Any, Unpack

from ._enqueue import JobHeaders, JobOptions, check_hook, job_request, with_headers
from ._values import Data, check_name
from .errors import InvalidArgument

_INSERT = "INSERT INTO conclave_outbox (queue, body, options) VALUES "
_MAX_BODY = 1 << 20
"""The server's limit. It is checked here, so that the application can still roll back."""


class Outbox:
    """Adds jobs that are enqueued exactly once if a database transaction commits. It does not use a client.

    The database needs the tables and the relay of docs/outbox.md. `job_headers` is as for `Client`.
    """

    def __init__(self, *, job_headers: JobHeaders | None = None) -> None:
        self._job_headers = check_hook(job_headers)

    def add(self, cursor: Any, queue: str, body: Data, **options: Unpack[JobOptions]) -> None:
        """Inserts a job in the transaction of a DB-API cursor. It takes the options of `Queue.enqueue`."""
        if inspect.iscoroutine(pending := self._insert(cursor, queue, body, options)):
            pending.close()
            raise InvalidArgument("the job was not added; with asyncio, use `await add_async`")

    async def add_async(self, cursor: Any, queue: str, body: Data, **options: Unpack[JobOptions]) -> None:
        """Is `add` for an asyncio cursor, or for a connection of asyncpg."""
        if inspect.isawaitable(pending := self._insert(cursor, queue, body, options)):
            await pending

    def _insert(self, cursor: Any, queue: str, body: Data, options: JobOptions) -> Any:
        if not hasattr(cursor, "execute") or hasattr(cursor, "acquire"):
            raise InvalidArgument(f"{type(cursor).__name__} is not a cursor; pass one of your transaction")
        request = with_headers(job_request(check_name("queue", queue), "", **options), self._job_headers)
        del request["queue"], request["body"]
        values = (queue, _to_bytes(body), json.dumps(request, separators=(",", ":")))
        if hasattr(cursor, "fetchval") and hasattr(cursor, "is_in_transaction"):  # asyncpg
            return cursor.execute(_INSERT + "($1, $2, $3)", *values)
        return cursor.execute(_INSERT + "(%s, %s, %s)", values)


def _to_bytes(body: Data) -> bytes:
    if not isinstance(body, str | bytes | bytearray | memoryview):
        raise TypeError(f"a body must be str or bytes, not {type(body).__name__}; use str() or json.dumps()")
    data = body.encode() if isinstance(body, str) else bytes(body)
    if len(data) > _MAX_BODY:
        raise InvalidArgument(
            f"the body has {len(data)} bytes, and the limit is {_MAX_BODY}; "
            "store it elsewhere, and enqueue a reference"
        )
    return data
