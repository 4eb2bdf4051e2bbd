"""How the SQL fence begins and ends a transaction with each database driver."""

import inspect
import math
from collections.abc import AsyncIterator, Coroutine, Mapping
from contextlib import asynccontextmanager
from functools import cache
from typing import Any, TypeVar

from .._lease.tenure import Tenure
from .._partitions.share import Partition
from .._runtime.log import log
from .._runtime.signal import Signal
from .._runtime.steps import block
from ..errors import InvalidArgument
from .statements import MySQL, Postgres, Statements, code_of, numbered

_T = TypeVar("_T")

NESTED = "the connection is already in a transaction; commit or roll it back first"
_TESTED = {"psycopg", "psycopg2", "asyncpg", "pymysql", "mysqldb", "aiomysql"}

_in_use: dict[int, "Connection"] = {}
"""The reserved connections, by the identity of the driver's object."""

Holder = Tenure | Partition


def complete(steps: Coroutine[Any, Any, _T]) -> _T:
    """Runs a coroutine that never suspends, as those of a blocking connection do not."""
    try:
        steps.send(None)
    except StopIteration as done:
        result: _T = done.value
        return result
    raise AssertionError("a blocking connection was suspended")


@cache
def warn_if_untested(*drivers: str) -> None:
    if _TESTED.isdisjoint(name.partition(".")[0].lower() for name in drivers):
        log.warning("the SQL fence is not tested with %s, which may commit after a rollback", drivers[0])


def wrap(connection: Any, dialect: str, asynchronous: bool) -> "Connection":
    kind = f"{type(connection).__module__}.{type(connection).__name__}"
    wrapper: type[Connection] = _MySQL
    if hasattr(connection, "is_in_transaction") and hasattr(connection, "fetchval"):
        wrapper = _Asyncpg
    elif not (hasattr(connection, "cursor") and hasattr(connection, "rollback")):
        raise InvalidArgument(f"{kind} is not a connection; if it is a pool, take a connection from it")
    elif hasattr(getattr(connection, "info", None), "transaction_status"):
        wrapper = _Psycopg
    if wrapper.dialect != dialect:
        raise InvalidArgument(
            f'the dialect "{dialect}" does not fit {kind}; use "postgres" for psycopg, psycopg2 and asyncpg, '
            'and "mysql" for MariaDB and MySQL'
        )
    warn_if_untested(*(each.__module__ for each in type(connection).__mro__))
    return wrapper(connection, asynchronous)


class Connection:
    """A connection for one transaction. With a blocking driver, its coroutines never suspend."""

    dialect: str
    sql: Statements

    def __init__(self, raw: Any, asynchronous: bool) -> None:
        self.raw, self.asynchronous = raw, asynchronous
        self._cursor: Any = None
        self.sql = (Postgres if self.dialect == "postgres" else MySQL)(self.execute)

    def reserve(self) -> None:
        """Excludes other threads and tasks, whose commit would leave the rest of this block unfenced.

        The driver's status cannot exclude them, because it changes only once a statement has been sent.
        """
        if _in_use.setdefault(id(self.raw), self) is not self:
            raise InvalidArgument("the connection is already in a transaction of a fence; use another one")

    def free(self) -> None:
        _in_use.pop(id(self.raw), None)

    async def begin(self, idle: float) -> None:
        """Begins a transaction. After an error, the caller has nothing to roll back."""
        raise NotImplementedError

    async def commit(self) -> None:
        """Commits, unless the transaction in which a row was locked or recorded has ended."""
        raise NotImplementedError

    async def rollback(self) -> None:
        raise NotImplementedError

    @asynccontextmanager
    async def separately(self, idle: float, commit: bool) -> AsyncIterator[None]:
        """Runs statements of the fence in a transaction of their own."""
        await self.begin(idle)
        try:
            yield
            await (self.commit() if commit else self.rollback())
        except BaseException as error:
            await self.abort(error)
            raise

    async def end(self, raised: BaseException | None) -> None:
        """Ends the application's block. Unless that has raised, a failure is the driver's own error."""
        try:
            if self._cursor is not None:
                await self.result(self._cursor.close())
            if raised is None:
                await self.commit()
                return
        except BaseException as error:
            if raised is None or not isinstance(error, Exception):
                await self.abort(error)
                raise
            raised.add_note(f"conclave: closing the cursor failed: {error}")
        await self.abort(raised)

    async def abort(self, cause: BaseException) -> None:
        """Rolls back, or else closes the connection, so that nobody can commit the transaction later."""
        try:
            await self.rollback()
        except BaseException as error:
            cause.add_note(f"conclave: the rollback failed, so the connection is closed: {error!r}")
            try:
                await self.result(self.raw.close())
            except Exception as closing:  # some drivers reject a second close
                cause.add_note(f"conclave: closing the connection failed: {closing!r}")
            if not isinstance(error, Exception):
                raise

    async def result(self, value: Any) -> Any:
        return await value if self.asynchronous and inspect.isawaitable(value) else value

    async def open_cursor(self) -> Any:
        self._cursor = await self.result(self.raw.cursor())
        return self._cursor

    def uses_asyncio(self) -> bool:
        return inspect.iscoroutinefunction(self.raw.commit)

    def require_mode(self) -> None:
        asynchronous = self.uses_asyncio()
        if asynchronous and not self.asynchronous:
            raise InvalidArgument("use `async with` for an asyncio connection, and the methods with `_async`")
        if self.asynchronous and not asynchronous:
            raise InvalidArgument("use `with` for a blocking connection, and the methods without `_async`")

    async def execute(self, text: str, values: tuple[object, ...] = (), fetch: bool = False) -> Any:
        """Runs a statement. With `fetch`, it returns the first column of the first row, or None."""
        cursor = await self.result(self.raw.cursor())
        await self.result(cursor.execute(text, values) if values else cursor.execute(text))
        rows = await self.result(cursor.fetchall()) if fetch else None
        await self.result(cursor.close())
        if not rows or isinstance(rows[0], str):
            return rows[0] if rows else None
        return next(iter(rows[0].values() if isinstance(rows[0], Mapping) else rows[0]))

    async def wait(self, signal: Signal) -> None:
        if not self.asynchronous:
            signal.wait()
            return
        from ..aio._bridge import fired  # blocking programs need not import asyncio

        await fired(signal)

    async def verify(self, tenure: Holder) -> None:
        if not self.asynchronous:
            block(tenure._verify())
            return
        from ..aio._bridge import run

        await run(tenure._core, tenure._verify())


class _Postgres(Connection):
    dialect = "postgres"
    sql: Postgres


class _Psycopg(_Postgres):
    async def begin(self, idle: float) -> None:
        if self.raw.info.transaction_status in (1, 2, 3):  # libpq's active, in transaction, in error
            raise InvalidArgument(NESTED)
        if not self.raw.autocommit:
            return  # the driver begins it
        level = getattr(self.raw.isolation_level, "name", "").replace("_", " ")
        try:
            await self.execute(f"BEGIN ISOLATION LEVEL {level}" if level else "BEGIN")
        except BaseException as error:
            await self.abort(error)
            raise

    async def commit(self) -> None:
        # One message saves a round trip. But psycopg cannot prepare it, and psycopg2 must itself end
        # the transactions that it has begun.
        is_psycopg2 = not hasattr(self.raw, "pgconn")
        combined = self.raw.autocommit if is_psycopg2 else self.raw.prepare_threshold != 0
        if combined:
            await self.sql.probe(then="; COMMIT")
        else:
            await self.sql.probe()
            await self.result(self.raw.commit())

    async def rollback(self) -> None:
        await (self.execute("ROLLBACK") if self.raw.autocommit else self.result(self.raw.rollback()))


class _Asyncpg(_Postgres):
    _transaction: Any = None

    def uses_asyncio(self) -> bool:
        return True

    async def begin(self, idle: float) -> None:
        if self.raw.is_in_transaction():
            raise InvalidArgument(NESTED)
        self._transaction = self.raw.transaction()  # makes transactions inside the block savepoints
        try:
            await self._transaction.start()
        except BaseException:
            self.raw.terminate()  # asyncpg cannot roll back a transaction whose start has failed
            raise

    async def commit(self) -> None:
        await self.sql.probe()
        transaction, self._transaction = self._transaction, None
        await transaction.commit()

    async def rollback(self) -> None:
        await (self._transaction.rollback() if self._transaction else self.raw.execute("ROLLBACK"))

    async def open_cursor(self) -> Any:
        from .asyncpg import View  # blocking programs need not import asyncio

        self._view = View(self.raw)
        return self._view

    async def end(self, raised: BaseException | None) -> None:
        self._view.end()
        await super().end(raised)

    async def execute(self, text: str, values: tuple[object, ...] = (), fetch: bool = False) -> Any:
        return await self.raw.fetchval(numbered(text, len(values)), *values)


class _MySQL(Connection):
    """A deadlock or a DDL statement ends a transaction implicitly. The savepoint reveals the end, and
    without autocommit the later statements can still be rolled back.
    """

    dialect = "mysql"
    sql: MySQL

    async def begin(self, idle: float) -> None:
        known = getattr(self.raw, "get_server_info", None)
        self.sql.compound = "MariaDB" in (known() if known else await self.sql.text("SELECT VERSION()"))
        if self.sql.compound:
            timeout = "idle_transaction_timeout"
            reject_open = "IF @@in_transaction THEN SIGNAL SQLSTATE '25001' SET MYSQL_ERRNO = 1568; END IF"
        else:
            timeout, reject_open = "wait_timeout", "SET TRANSACTION READ WRITE"
        self._restore = (
            f"SET {timeout} = CAST(COALESCE(@conclave_idle, @@{timeout}) AS SIGNED), "
            "autocommit = CAST(COALESCE(@conclave_autocommit, @@autocommit + 0) AS SIGNED), "
            "@conclave_idle = NULL, @conclave_autocommit = NULL"
        )
        try:
            await self._run(
                reject_open,
                f"SET @conclave_idle = @@{timeout}, @conclave_autocommit = @@autocommit, "
                f"{timeout} = {math.ceil(idle)}, autocommit = 0",
                "START TRANSACTION",
                "SAVEPOINT conclave_fence",
            )
        except BaseException as error:
            if code_of(error) == 1568:
                raise InvalidArgument(NESTED) from None
            await self.abort(error)
            raise

    async def commit(self) -> None:
        if self.sql.compound:
            await self.sql.probe("conclave_fence", "COMMIT", self._restore)
            return
        await self.sql.probe("conclave_fence", "COMMIT")
        try:
            await self.execute(self._restore)
        except Exception as error:  # raising it would invite a retry of the committed transaction
            log.warning("cannot restore the settings of a database connection: %r", error)
            await self.abort(error)

    async def rollback(self) -> None:
        await self._run("ROLLBACK", self._restore)

    async def _run(self, *statements: str) -> None:
        for statement in self.sql.batch(*statements):
            await self.execute(statement)
