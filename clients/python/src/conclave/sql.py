"""Makes an SQL database reject the transactions of a former lock holder or leader.

    with client.lock("invoice/42") as hold, conclave.sql.Fence(conn, "postgres").transaction(hold) as cursor:
        cursor.execute("UPDATE invoices SET state = 'sent' WHERE id = 42")

The database needs the table conclave_fence, which docs/database.md defines. `Outbox` adds jobs in a
database's transaction.
"""

import hashlib
import weakref
from collections.abc import Coroutine
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, TypeVar

from ._outbox import Outbox
from ._signal import Signal
from ._sql_dialects import Connection, Row, wrap
from ._tenure import Tenure
from ._values import Seconds, check_seconds
from .errors import Error, InvalidArgument, LockLost, Lost

if TYPE_CHECKING:
    from . import aio
    from ._election import Term
    from ._lock import Hold

__all__ = ["Fence", "OriginMismatch", "Outbox", "Stale"]

_T = TypeVar("_T")

_MAX_IDLE = 24 * 24 * 3600.0
"""Below the largest idle timeout of both databases."""

_advanced: weakref.WeakSet[Tenure] = weakref.WeakSet()
"""The holders that have recorded their token in some database."""
_advancing: dict[Tenure, Signal] = {}
"""The holders that are recording their token, until their signal fires."""


class Stale(LockLost):
    """The hold or term was lost, so the transaction was not started, or was rolled back."""


class OriginMismatch(Error):
    """The database has a token of another namespace or cluster. The message says how to reset it."""


class Fence:
    """Fences the transactions of one connection. Creating it sends nothing.

    The dialect is "postgres" for psycopg, psycopg2 and asyncpg, and "mysql" for a DB-API or aiomysql
    connection to MariaDB. The database closes the connection if a transaction is idle for `idle_timeout`
    seconds, by default the session's TTL, so that a paused holder cannot block its successor.
    """

    def __init__(
        self, connection: Any, dialect: Literal["postgres", "mysql"], *, idle_timeout: Seconds | None = None
    ) -> None:
        wrap(connection, dialect, asynchronous=False)  # validates both
        if idle_timeout is not None:
            idle_timeout = min(check_seconds("idle_timeout", idle_timeout, 0.001), _MAX_IDLE)
        self._connection, self._dialect, self._idle = connection, dialect, idle_timeout

    def transaction(self, hold: "Hold | Term | aio.Hold | aio.Term") -> "_Transaction":
        """Returns a fenced transaction for `with`, or for `async with` on an asyncio connection.

        The block gets a cursor (with asyncpg, the connection). It commits unless it raises, and must not
        end the transaction itself. Entering raises Stale or OriginMismatch if the fence rejects the holder.
        Leaving rolls back and raises Stale if the hold is known to be lost.
        """
        tenure = getattr(hold, "_sync", hold)
        if not isinstance(tenure, Tenure):
            raise InvalidArgument(f"only an exclusive hold or a term can be fenced, not {hold!r}")
        if not tenure._exclusive:
            raise InvalidArgument(
                f"the hold of {tenure.name!r} is shared; only an exclusive hold or a term can be fenced"
            )
        return _Transaction(self, tenure)


def _complete(steps: Coroutine[Any, Any, _T]) -> _T:
    """Runs a coroutine that never suspends, as those of a blocking connection do not."""
    try:
        steps.send(None)
    except StopIteration as done:
        result: _T = done.value
        return result
    raise AssertionError("a blocking connection was suspended")


class _Transaction:
    """The protocol is written once, as coroutines, for both kinds of connection."""

    def __init__(self, fence: Fence, tenure: Tenure) -> None:
        self._fence, self._tenure, self._key = fence, tenure, tenure._grant.key
        kind = "election" if self._key.kind == "KIND_ELECTION" else "mutex"
        digest = hashlib.sha256(f"{kind}\0{tenure.name}".encode()).digest()
        self._id = int.from_bytes(digest[:8], "big", signed=True)
        self._row = Row(tenure.namespace, tenure.token)
        self._idle = fence._idle or tenure._ttl

    def __enter__(self) -> Any:
        return _complete(self._enter(asynchronous=False))

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        _complete(self._exit(raised))

    async def __aenter__(self) -> Any:
        return await self._enter(asynchronous=True)

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._exit(raised)

    async def _exit(self, raised: BaseException | None) -> None:
        try:
            stale = self._stale()
            await self._db.end(raised, commit=stale is None)
            if raised is None and stale is not None:
                raise stale
        finally:
            self._db.free()

    async def _enter(self, asynchronous: bool) -> Any:
        db = wrap(self._fence._connection, self._fence._dialect, asynchronous)
        db.reserve()
        try:
            return await self._begin(db)
        except BaseException:
            db.free()
            raise

    async def _begin(self, db: Connection) -> Any:
        # The second round records the token in another database, or after its row was deleted.
        for missing in (False, True):
            self._raise_if_ended()
            if missing or self._tenure not in _advanced:
                await self._advance(db, missing)
            await db.begin(self._idle)
            try:
                if (found := await db.check(self._id)) == self._row:
                    self._db = db
                    return await db.open_cursor()
            except BaseException as error:
                await db.abort(error)
                raise
            await db.rollback()
            await self._explain(db, found)
        raise Error(f"the token of {self._key} disappears from the table conclave_fence")

    def _stale(self) -> Stale | None:
        grant = self._tenure._grant
        if grant.alive() or not isinstance(loss := grant.ended.error, Lost):
            return None
        stale = Stale(f"the fencing token is stale: {loss}", loss.reason)
        stale.__cause__ = loss
        return stale

    def _raise_if_ended(self) -> None:
        if error := self._stale() or self._tenure._grant.ended.error:
            raise error

    async def _advance(self, db: Connection, missing: bool) -> None:
        """Records the token once. A second statement would wait for the holder's own transactions.

        So callers take turns, and one that has found the token `missing` reads the row again.
        """
        tenure, mine = self._tenure, Signal()
        while (other := _advancing.setdefault(tenure, mine)) is not mine:
            await db.wait(other)
        try:
            self._raise_if_ended()
            recorded = await db.read(self._id, self._idle) == self._row if missing else tenure in _advanced
            if not recorded:
                await db.advance(self._id, tenure.name, self._row, self._idle)
                _advanced.add(tenure)
        finally:
            del _advancing[tenure]
            mine.fire()

    async def _explain(self, db: Connection, found: Row | None) -> None:
        """Raises, unless the holder is current and the database merely lacks its token."""
        origin, token = self._row
        try:
            # Only the server can tell a successor's token from that of another cluster.
            await db.verify(self._tenure)
        except Error as error:
            self._raise_if_ended()
            if found and found.origin == origin and found.token > token:
                message = f"the database has token {found.token} for {self._key}, and the holder has {token}"
                raise Stale(f"the fencing token is stale: {message}", "STALE_TOKEN") from error
            raise
        if found and (found.origin != origin or found.token > token):
            raise OriginMismatch(
                f"the fence belongs to another namespace or cluster: {self._key} is held with token {token} "
                f'of "{origin}", but the database has token {found.token} of "{found.origin}"; once all '
                f"holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = {self._id}"
            )
