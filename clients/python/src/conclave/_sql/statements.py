"""The statements of the SQL fence that run inside a transaction, whoever has begun it."""

import math
from typing import Any, NamedTuple, Protocol

from .._runtime.log import log
from ..errors import Error, InvalidArgument

ENDED = "the fenced transaction was ended or aborted inside its block, so the fence cannot commit it"
NO_TRANSACTION = "this needs a transaction, but the connection is in autocommit mode; begin one first"

MAX_HOLDS = 64
"""The limit for one transaction."""
_ROUNDS = 5
"""How often a successor waits for the idle timeout before it gives up."""


class Row(NamedTuple):
    origin: str
    token: int


class Execute(Protocol):
    async def __call__(self, text: str, values: tuple[object, ...] = (), fetch: bool = False) -> Any:
        """Runs a statement. With `fetch`, it returns the first column of the first row, or None."""


def code_of(error: BaseException | None) -> str | int | None:
    """Returns MySQL's error number or PostgreSQL's SQLSTATE, also if an ORM has wrapped the error."""
    if error is None:
        return None
    if error.args and isinstance(error.args[0], int):
        return error.args[0]
    codes = (getattr(error, name, None) for name in ("errno", "sqlstate", "pgcode"))
    return next(filter(None, codes), None) or code_of(error.__cause__)


def numbered(text: str, count: int) -> str:
    """Converts the placeholders to those of asyncpg."""
    return text % tuple(f"${i + 1}" for i in range(count))


class Statements:
    def __init__(self, execute: Execute) -> None:
        self.execute = execute

    async def text(self, query: str, *values: object) -> str:
        value = await self.execute(query, values, fetch=True) or ""
        return value if isinstance(value, str) else str(value, "utf-8")

    async def _row(self, query: str, *values: object) -> Row | None:
        token, _, origin = (await self.text(query, *values)).partition(" ")
        return Row(origin, int(token)) if token else None

    async def peek(self, id: int) -> Row | None:
        """Returns the row as the transaction's snapshot has it, without a lock."""
        return await self._row("SELECT CONCAT(token, ' ', origin) FROM conclave_fence WHERE id = %s", id)

    async def reset(self, id: int, found: Row, origin: str) -> None:
        """Gives the row to another origin."""
        text = "UPDATE conclave_fence SET origin = %s, token = 0 WHERE id = %s AND origin = %s"
        await self.execute(text, (origin, id, found.origin))

    async def require_transaction(self) -> None:
        try:
            await self.execute("SAVEPOINT conclave_probe")
            await self.execute("RELEASE SAVEPOINT conclave_probe")
        except Exception as error:
            if code_of(error) in ("25P01", 1305):
                raise InvalidArgument(NO_TRANSACTION) from None
            raise

    async def reads_committed(self) -> bool:
        """Whether each statement sees all earlier commits."""
        raise NotImplementedError

    async def record(self, id: int, name: str, row: Row, idle: float) -> None:
        """Raises the row's token. After `idle` seconds, it ends the transactions of earlier holders."""
        raise NotImplementedError

    async def lock(self, id: int, token: int, idle: float) -> Row | None:
        """Locks the row in shared mode, and returns its latest content."""
        raise NotImplementedError

    async def watch(self, name: str) -> None:
        """Prepares `probe`, after `lock`."""

    async def probe(self, name: str) -> None:
        """Raises unless the transaction of `watch` is still open."""
        raise NotImplementedError


class Postgres(Statements):
    """Recording and locking take two locks. The advisory lock is fair, whereas new FOR SHARE readers
    overtake a waiting update. The row lock detects an update after the statement's snapshot.
    """

    SETTINGS = "set_config('idle_in_transaction_session_timeout', %s, true) AS idle, "
    SETTINGS += "set_config('conclave.fenced', 'true', true) AS fenced"
    INSERT = "INSERT INTO conclave_fence (id, name, origin, token)"
    RAISE = "ON CONFLICT (id) DO UPDATE SET token = excluded.token "
    RAISE += "WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token"

    async def reads_committed(self) -> bool:
        return await self.text("SELECT current_setting('transaction_isolation')") == "read committed"

    async def record(self, id: int, name: str, row: Row, idle: float) -> None:
        name, ms = name.replace("\0", "\ufffd"), math.ceil(idle * 1000)  # text cannot contain NUL
        uncontended = (
            f"{self.INSERT} SELECT %s::bigint, %s::text, %s::text, %s::bigint FROM {self.SETTINGS} "
            f"WHERE pg_try_advisory_xact_lock(%s::bigint) {self.RAISE} RETURNING origin"
        )
        if await self.text(uncontended, id, name, *row, str(ms), id):
            return
        # A DO block takes no parameters. sdk/sqlfence/postgres.go explains this block.
        name, origin = (
            f"convert_from(decode('{text.encode().hex()}', 'hex'), 'UTF8')" for text in (name, row.origin)
        )
        await self.execute(f"""DO $$ DECLARE
            saved text := current_setting('lock_timeout');
            half int := ceil(extract(epoch FROM current_setting('statement_timeout')::interval) * 500);
            acting text;
        BEGIN
            FOR attempt IN 1..{_ROUNDS} LOOP
                PERFORM FROM conclave_fence WHERE id = {id} AND (origin <> {origin} OR token >= {row.token});
                IF FOUND THEN RETURN; END IF;
                FOREACH acting IN ARRAY ARRAY['none', current_setting('role')] LOOP
                    EXIT WHEN attempt = 1;
                    PERFORM set_config('role', acting, true);
                    BEGIN
                        PERFORM pg_terminate_backend(pid) FROM pg_locks
                        WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()
                        AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = {id}
                        AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
                    EXCEPTION WHEN insufficient_privilege THEN RAISE WARNING USING MESSAGE = SQLERRM;
                    END;
                END LOOP;
                BEGIN
                    PERFORM set_config('lock_timeout', least({ms}, nullif(half, 0))::text, true);
                    {self.INSERT} SELECT {id}, {name}, {origin}, {row.token}
                    FROM pg_advisory_xact_lock({id}) {self.RAISE};
                    PERFORM set_config('lock_timeout', saved, true);
                    RETURN;
                EXCEPTION WHEN lock_not_available THEN NULL;
                END;
            END LOOP;
            RAISE lock_not_available USING MESSAGE =
                'cannot end the transaction that blocks the fence; use one role, or grant pg_signal_backend';
        END $$""")

    async def lock(self, id: int, token: int, idle: float) -> Row | None:
        # The select list is evaluated before the row is locked, and costs less than a join.
        return await self._row(
            f"SELECT token || ' ' || origin AS fence, {self.SETTINGS}, "
            "pg_advisory_xact_lock_shared(id)::text AS locked "
            "FROM conclave_fence WHERE id = %s::bigint FOR SHARE",
            str(math.ceil(idle * 1000)),
            id,
        )

    async def probe(self, name: str = "", then: str = "") -> None:
        try:
            # The setting is local, so the cast fails in any other transaction.
            await self.execute("SELECT current_setting('conclave.fenced')::boolean" + then)
        except Exception as error:
            if code_of(error) == "25P02" or (code_of(error) == "22P02" and "boolean" in str(error)):
                raise Error(ENDED) from error
            raise


def _mark_of(id: int, token: int, connection: str) -> str:
    return f"SHA2(CONCAT_WS(' ', 'conclave', HEX(DATABASE()), {id}, {token}, {connection}), 256)"


class MySQL(Statements):
    """A holder marks its connection with a user lock, so that a successor finds it without a privilege.

    sdk/sqlfence/mysql_advance.go explains the marks.
    """

    compound = False
    """Whether to save round trips with MariaDB's compound statements."""

    def batch(self, *statements: str) -> tuple[str, ...]:
        return (f"BEGIN NOT ATOMIC {'; '.join(statements)}; END",) if self.compound else statements

    @staticmethod
    def mark(id: int, token: int) -> str:
        new, kept = _mark_of(id, token, "CONNECTION_ID()"), (2 * MAX_HOLDS - 1) * 64
        marks = "CONVERT(COALESCE(@conclave_marks, '') USING ascii)"
        return (
            f"SET @conclave_marked = GET_LOCK({new}, 0) + "
            f"IF(LENGTH({marks}) > {kept}, RELEASE_LOCK(RIGHT({marks}, 64)), 0), "
            f"@conclave_marks = CONCAT({new}, LEFT({marks}, {kept}))"
        )

    async def reads_committed(self) -> bool:
        level = await self.text("SELECT /*M! @@tx_isolation */ /*!80000 @@transaction_isolation */ AS level")
        return level == "READ-COMMITTED"

    async def record(self, id: int, name: str, row: Row, idle: float) -> None:
        if (earlier := await self._earlier(id, row)) is None:
            return
        # Until this transaction commits, a successor looks for the marks of the earlier token.
        await self.execute(
            f"{self.mark(id, earlier)}, @conclave_wait = @@innodb_lock_wait_timeout, "
            f"innodb_lock_wait_timeout = {math.ceil(idle)}"
        )
        restore = "SET innodb_lock_wait_timeout = @conclave_wait"
        try:
            await self._upsert(id, name, row)
        except Exception as error:
            try:
                await self.execute(restore)
            except Exception as failure:
                error.add_note(f"conclave: restoring innodb_lock_wait_timeout failed: {failure!r}")
            raise
        await self.execute(restore)

    async def _earlier(self, id: int, row: Row) -> int | None:
        """Returns the token that the holder's would replace, if any."""
        origin, token = await self.peek(id) or (row.origin, 0)
        return token if origin == row.origin and token < row.token else None

    async def _upsert(self, id: int, name: str, row: Row) -> None:
        for attempt in range(1, _ROUNDS + 1):
            try:
                await self.execute(
                    "INSERT INTO conclave_fence (id, name, origin, token) "
                    "VALUES (%s, CONVERT(UNHEX(%s) USING utf8mb4), %s, %s) "
                    "ON DUPLICATE KEY UPDATE token = IF(origin = %s, GREATEST(token, %s), token)",
                    (id, name.encode().hex(), *row, *row),  # hexadecimal works in every character set
                )
                return
            except Exception as error:
                if code_of(error) != 1205 or attempt == _ROUNDS:  # the wait has timed out
                    raise
                if (earlier := await self._earlier(id, row)) is not None:
                    log.warning("closing the database connections of the former holder of %r", name)
                    await self._evict(id, earlier)
                if await self.execute("SELECT @@innodb_rollback_on_timeout + 0", fetch=True):
                    raise
                if earlier is None:
                    return

    async def _evict(self, id: int, token: int) -> None:
        last = 0
        while last := await self.execute(
            f"SELECT MIN(id) FROM information_schema.processlist WHERE id > {last} "
            f"AND id <> CONNECTION_ID() AND IS_USED_LOCK({_mark_of(id, token, 'id')}) = id",
            fetch=True,
        ):
            try:
                await self.execute(f"KILL {int(last)}")
            except Exception as error:
                if code_of(error) != 1094:  # it has closed meanwhile
                    raise

    async def lock(self, id: int, token: int, idle: float) -> Row | None:
        query = f"SELECT CONCAT(token, ' ', origin) FROM conclave_fence WHERE id = {id} LOCK IN SHARE MODE"
        *first, last = self.batch(self.mark(id, token), query)
        for statement in first:
            await self.execute(statement)
        return await self._row(last)

    async def watch(self, name: str) -> None:
        await self.execute(f"SAVEPOINT {name}")

    async def probe(self, name: str, *then: str) -> None:
        try:
            for statement in self.batch(f"RELEASE SAVEPOINT {name}", *then):
                await self.execute(statement)
        except Exception as error:
            if code_of(error) == 1305:  # the savepoint does not exist
                raise Error(ENDED) from error
            raise
