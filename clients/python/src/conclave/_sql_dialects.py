"""The statements of the SQL fence, and the differences between database drivers."""

import inspect
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from ._signal import Signal
from ._tenure import Tenure
from .errors import Error, InvalidArgument

_NESTED = "the connection is already in a transaction; commit or roll it back first"
_ENDED = "the fenced transaction was ended or aborted inside its block, so the fence cannot commit it"

_in_use: dict[int, "Connection"] = {}
"""The reserved connections, by the identity of the driver's object."""


class Row(NamedTuple):
    origin: str
    token: int


def wrap(connection: Any, dialect: str, asynchronous: bool) -> "Connection":
    kind = f"{type(connection).__module__}.{type(connection).__name__}"
    if dialect not in ("postgres", "mysql"):
        raise InvalidArgument(f'unknown dialect {dialect!r}; use "postgres" or "mysql"')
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
            'and "mysql" for MariaDB'
        )
    return wrapper(connection, asynchronous)


class Connection:
    """A connection for one transaction. With a blocking driver, its coroutines never suspend."""

    dialect: str

    def __init__(self, raw: Any, asynchronous: bool) -> None:
        self.raw, self.asynchronous = raw, asynchronous
        self._cursor: Any = None

    def reserve(self) -> None:
        """Excludes other threads and tasks, whose commit would leave the rest of this block unfenced.

        The driver's status cannot do that, because it changes only once a statement has been sent.
        """
        if _in_use.setdefault(id(self.raw), self) is not self:
            raise InvalidArgument("the connection is already in a transaction of a fence; use another one")

    def free(self) -> None:
        _in_use.pop(id(self.raw), None)

    async def begin(self, idle: float) -> None:
        """Begins a transaction. After an error, the caller has nothing to roll back."""
        raise NotImplementedError

    async def upsert(self, id: int, name: str, row: Row) -> None:
        raise NotImplementedError

    async def lock(self, id: int) -> Any:
        """Locks the row in shared mode, and returns its token and origin as one string."""
        raise NotImplementedError

    async def commit(self) -> None:
        raise NotImplementedError

    async def rollback(self) -> None:
        raise NotImplementedError

    async def advance(self, id: int, name: str, row: Row, idle: float) -> None:
        await self.begin(idle)
        try:
            await self.upsert(id, name, row)
            await self.commit()
        except BaseException as error:
            error.add_note("conclave: raised while recording the token in the table conclave_fence")
            await self.abort(error)
            raise

    async def check(self, id: int) -> Row | None:
        if (text := await self.lock(id)) is None:
            return None
        token, _, origin = (text if isinstance(text, str) else text.decode()).partition(" ")
        return Row(origin, int(token))

    async def read(self, id: int, idle: float) -> Row | None:
        """Returns the row, from a transaction of its own."""
        await self.begin(idle)
        try:
            found = await self.check(id)
            await self.rollback()
        except BaseException as error:
            await self.abort(error)
            raise
        return found

    async def end(self, raised: BaseException | None, commit: bool) -> None:
        """Ends the application's block. Unless that has raised, a failure is the driver's own error."""
        try:
            if self._cursor is not None:
                await self.result(self._cursor.close())
            if raised is None:
                await (self.commit() if commit else self.rollback())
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

    def require_mode(self, asynchronous: bool) -> None:
        if asynchronous and not self.asynchronous:
            raise InvalidArgument("use `async with` for an asyncio connection")
        if self.asynchronous and not asynchronous:
            raise InvalidArgument("use `with` for a blocking connection")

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
        from .aio._bridge import fired  # blocking programs need not import asyncio

        await fired(signal)

    async def verify(self, tenure: Tenure) -> None:
        if not self.asynchronous:
            tenure._verify()
            return
        from .aio._bridge import run

        await run(tenure._ask.lease.core, tenure._verify)


class _Postgres(Connection):
    """Both statements take two locks. The advisory lock is fair, whereas new FOR SHARE readers overtake
    a waiting update. The row lock detects an update after the statement's snapshot.
    """

    dialect = "postgres"
    idle = ""
    """The idle timeout in milliseconds."""

    SETTINGS = "set_config('idle_in_transaction_session_timeout', %s, true) AS idle, "
    SETTINGS += "set_config('conclave.fenced', 'true', true) AS fenced"
    PROBE = "SELECT current_setting('conclave.fenced')::boolean"
    """Fails unless the transaction that has set this local setting is still open."""

    async def upsert(self, id: int, name: str, row: Row) -> None:
        await self.execute(
            "INSERT INTO conclave_fence (id, name, origin, token) "
            "SELECT %s::bigint, %s::text, %s::text, %s::bigint "
            f"FROM pg_advisory_xact_lock(%s::bigint), {self.SETTINGS} "
            "ON CONFLICT (id) DO UPDATE SET token = excluded.token "
            "WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token",
            (id, name.replace("\0", "\ufffd"), *row, id, self.idle),  # text cannot contain NUL
        )

    async def lock(self, id: int) -> Any:
        # The select list is evaluated before the row is locked, and costs less than a join.
        return await self.execute(
            f"SELECT token || ' ' || origin AS fence, {self.SETTINGS}, "
            "pg_advisory_xact_lock_shared(id)::text AS locked "
            "FROM conclave_fence WHERE id = %s::bigint FOR SHARE",
            (self.idle, id),
            fetch=True,
        )

    async def probe(self, then: str = "") -> None:
        try:
            await self.execute(self.PROBE + then)
        except Exception as error:
            state = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
            if state == "25P02" or (state == "22P02" and "boolean" in str(error)):
                raise Error(_ENDED) from error
            raise


class _Psycopg(_Postgres):
    async def begin(self, idle: float) -> None:
        self.require_mode(inspect.iscoroutinefunction(self.raw.commit))
        if self.raw.info.transaction_status in (1, 2, 3):  # libpq's active, in transaction, in error
            raise InvalidArgument(_NESTED)
        self.idle = str(math.ceil(idle * 1000))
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
            await self.probe("; COMMIT")
        else:
            await self.probe()
            await self.result(self.raw.commit())

    async def rollback(self) -> None:
        await (self.execute("ROLLBACK") if self.raw.autocommit else self.result(self.raw.rollback()))


class _Asyncpg(_Postgres):
    _transaction: Any = None

    async def begin(self, idle: float) -> None:
        self.require_mode(True)
        if self.raw.is_in_transaction():
            raise InvalidArgument(_NESTED)
        self.idle = str(math.ceil(idle * 1000))
        self._transaction = self.raw.transaction()  # makes transactions inside the block savepoints
        try:
            await self._transaction.start()
        except BaseException:
            self.raw.terminate()  # asyncpg cannot roll back a transaction whose start has failed
            raise

    async def commit(self) -> None:
        await self.probe()
        transaction, self._transaction = self._transaction, None
        await transaction.commit()

    async def rollback(self) -> None:
        await (self._transaction.rollback() if self._transaction else self.raw.execute("ROLLBACK"))

    async def open_cursor(self) -> Any:
        return self.raw

    async def execute(self, text: str, values: tuple[object, ...] = (), fetch: bool = False) -> Any:
        return await self.raw.fetchval(text % tuple(f"${i + 1}" for i in range(len(values))), *values)


class _MySQL(Connection):
    """Only MariaDB executes the text in /*M! */. Its compound statements save round trips.

    A deadlock or a DDL statement ends a transaction implicitly. The savepoint reveals that, and without
    autocommit the statements after it can still be rolled back.
    """

    dialect = "mysql"

    RESTORE = """/*M! ; IF @conclave_idle IS NOT NULL THEN
        SET idle_transaction_timeout = @conclave_idle, autocommit = @conclave_autocommit,
            @conclave_idle = NULL;
        END IF; END */"""

    async def begin(self, idle: float) -> None:
        self.require_mode(inspect.iscoroutinefunction(self.raw.commit))
        try:
            await self.execute(f"""/*M! BEGIN NOT ATOMIC
                IF @@in_transaction THEN SIGNAL SQLSTATE '25001' SET MESSAGE_TEXT = '{_NESTED}'; END IF;
                SET @conclave_idle = @@idle_transaction_timeout, @conclave_autocommit = @@autocommit;
                SET idle_transaction_timeout = {math.ceil(idle)}, autocommit = 0; */
                START TRANSACTION /*M! ; SAVEPOINT conclave_fence; END */""")
        except BaseException as error:
            if _NESTED in str(error):
                raise InvalidArgument(_NESTED) from None
            await self.abort(error)
            raise

    async def upsert(self, id: int, name: str, row: Row) -> None:
        await self.execute(
            "INSERT INTO conclave_fence (id, name, origin, token) "
            "VALUES (%s, CONVERT(UNHEX(%s) USING utf8mb4), %s, %s) "
            "ON DUPLICATE KEY UPDATE token = IF(origin = %s, GREATEST(token, %s), token)",
            (id, name.encode().hex(), *row, *row),  # hexadecimal works in every character set
        )

    async def lock(self, id: int) -> Any:
        text = "SELECT CONCAT(token, ' ', origin) FROM conclave_fence WHERE id = %s LOCK IN SHARE MODE"
        return await self.execute(text, (id,), fetch=True)

    async def commit(self) -> None:
        try:
            await self.execute(
                f"/*M! BEGIN NOT ATOMIC RELEASE SAVEPOINT conclave_fence; */ COMMIT {self.RESTORE}"
            )
        except Exception as error:
            if "SAVEPOINT conclave_fence" in str(error):
                raise Error(_ENDED) from error
            raise

    async def rollback(self) -> None:
        await self.execute(f"/*M! BEGIN NOT ATOMIC */ ROLLBACK {self.RESTORE}")
