"""Adds jobs to the outbox of a database."""

import inspect
import json
from functools import partial
from typing import Any, Unpack

from .. import api
from .._queue.enqueue import JobHeaders, JobOptions, check_hook, job_request, with_headers
from .._queue.job_limits import check_job
from .._values import Body, check_name, from_value
from ..errors import InvalidArgument
from .adapters import adapt_orm
from .dialects import complete
from .statements import NO_TRANSACTION, Statements, numbered

_INSERT = "INSERT INTO conclave_outbox (queue, body, options) VALUES (%s, {}, %s)"
_MAX_BODY = 1 << 20
"""The server's limit. It is checked here, so that the application can still roll back."""


class Outbox:
    """Adds jobs that are enqueued exactly once if a database transaction commits. It does not use a client.

    The database needs the tables and the relay of docs/outbox.md. `job_headers` is as for `Client`.
    """

    def __init__(self, *, job_headers: JobHeaders | None = None) -> None:
        self._job_headers = check_hook(job_headers)

    def add(self, cursor: Any, queue: str, body: Body, **options: Unpack[JobOptions]) -> None:
        """Inserts a job in an open transaction. It takes the options of `Queue.enqueue`.

        `cursor` is a DB-API cursor, a session or connection of SQLAlchemy, or a connection of Django. This
        raises InvalidArgument outside a transaction, and for a job that the server would reject.
        """
        complete(_insert(cursor, job_row(queue, body, options, self._job_headers), asynchronous=False))

    async def add_async(self, cursor: Any, queue: str, body: Body, **options: Unpack[JobOptions]) -> None:
        """Is `add` for an asyncio cursor or session, or for a connection of asyncpg."""
        await _insert(cursor, job_row(queue, body, options, self._job_headers), asynchronous=True)


def job_row(
    queue: str, body: Body, options: JobOptions, hook: JobHeaders | None = None
) -> tuple[object, ...]:
    return row_of(with_headers(job_request(check_name("queue", queue), body, **options), hook))


def row_of(request: api.EnqueueRequest) -> tuple[object, ...]:
    """Returns a job's queue, body and options. It rejects what the server would."""
    check_job(request)
    options = {name: value for name, value in request.items() if name not in ("queue", "body")}
    body = _check_size(from_value(request["body"]))
    return request["queue"], body, json.dumps(options, separators=(",", ":"))


async def _insert(cursor: Any, row: tuple[object, ...], asynchronous: bool) -> None:
    if orm := adapt_orm(cursor, None, asynchronous):
        orm.require_mode()
        await orm.insert(partial(_statement, row))
        return
    if not hasattr(cursor, "execute") or hasattr(cursor, "acquire"):
        raise InvalidArgument(f"{type(cursor).__name__} is not a cursor; pass one of your transaction")
    is_asyncpg = hasattr(cursor, "fetchval") and hasattr(cursor, "is_in_transaction")

    async def execute(text: str, values: tuple[object, ...] = (), fetch: bool = False) -> None:
        arguments = (numbered(text, len(values)), *values) if is_asyncpg else (text, values)
        pending = cursor.execute(*arguments)
        if asynchronous and inspect.isawaitable(pending):
            await pending
        elif inspect.iscoroutine(pending):
            pending.close()
            raise InvalidArgument("the job was not added; with asyncio, use `await add_async`")

    connection = getattr(cursor, "connection", cursor)
    status = getattr(getattr(connection, "info", None), "transaction_status", None)
    if is_asyncpg:
        if not cursor.is_in_transaction():
            raise InvalidArgument(NO_TRANSACTION)
    elif status is None or (connection.autocommit and status != 2):  # libpq's "in transaction"
        await Statements(execute).require_transaction()
    packages = {kind.__module__.partition(".")[0] for kind in type(cursor).__mro__}
    await execute(*_statement(row, "aiomysql" if "aiomysql" in packages else ""))


def _statement(row: tuple[Any, ...], driver: str) -> tuple[str, tuple[object, ...]]:
    """With PyMySQL 1.2.4, aiomysql cannot send bytes. The largest body becomes a packet of 2 MiB."""
    queue, body, options = row
    if driver == "aiomysql":
        return _INSERT.format("UNHEX(%s)"), (queue, body.hex(), options)
    return _INSERT.format("%s"), row


def _check_size(data: bytes) -> bytes:
    if len(data) > _MAX_BODY:
        raise InvalidArgument(
            f"the body has {len(data)} bytes, and the limit is {_MAX_BODY}; "
            "store it elsewhere, and enqueue a reference"
        )
    return data
