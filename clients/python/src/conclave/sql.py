"""Makes an SQL database reject the transactions of a former lock holder or leader.

    with client.lock("invoice/42") as hold, conclave.sql.Fence(conn, "postgres").transaction(hold) as cursor:
        cursor.execute("UPDATE invoices SET state = 'sent' WHERE id = 42")

The database needs the table conclave_fence, which docs/database.md defines. `Outbox` adds jobs in a
database's transaction.
"""

from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal

from ._sql.adapters import adapt
from ._sql.dialects import complete
from ._sql.driver import Adapter
from ._sql.outbox import Outbox
from ._sql.statements import MAX_HOLDS
from ._sql.token import OriginMismatch, Stale, Token
from ._values import Seconds, check_seconds
from .errors import InvalidArgument

if TYPE_CHECKING:
    from . import aio
    from ._election import Term
    from ._lock.lock import Hold
    from ._partitions.share import Partition

    _Holder = Hold | Term | Partition | aio.Hold | aio.Term | aio.Partition

__all__ = ["Fence", "OriginMismatch", "Outbox", "Stale"]

_MAX_IDLE = 24 * 24 * 3600.0
"""Below the largest idle timeout of both databases."""


class Fence:
    """Fences the transactions of a connection, or of an ORM (docs/orms.md). Creating it sends nothing.

    It takes a driver's connection, a session or connection of SQLAlchemy, or a connection of Django. The
    dialect is "postgres", or "mysql" for MariaDB and MySQL. A paused holder delays its successor by at most
    `idle_timeout` seconds, by default the session's TTL. A transaction must not be idle for longer.
    """

    def __init__(
        self, connection: Any, dialect: Literal["postgres", "mysql"], *, idle_timeout: Seconds | None = None
    ) -> None:
        if dialect not in ("postgres", "mysql"):
            raise InvalidArgument(f'unknown dialect {dialect!r}; use "postgres" or "mysql"')
        adapt(connection, dialect, asynchronous=False)  # validates the connection
        if idle_timeout is not None:
            idle_timeout = min(check_seconds("idle_timeout", idle_timeout, 0.001), _MAX_IDLE)
        self._connection, self._dialect, self._idle = connection, dialect, idle_timeout

    def transaction(self, hold: "_Holder", *more: "_Holder") -> "_Transaction":
        """Returns a fenced transaction for `with`, or for `async with` on an asyncio connection.

        The block gets a cursor, or with asyncpg and SQLAlchemy the connection or session. It commits unless
        it raises, and must not end the transaction itself. With Django, it is an `atomic` block.

        Entering raises Stale or OriginMismatch if the fence rejects a holder. Leaving rolls back and raises
        Stale if a hold is known to be lost.
        """
        return _Transaction(self, self._tokens(hold, *more))

    def advance(self, hold: "_Holder") -> None:
        """Waits for the transactions of earlier holders, and records the token. Call it before you begin."""
        complete(self._adapt(False).advance(self._tokens(hold)))

    async def advance_async(self, hold: "_Holder") -> None:
        """Is `advance` for asyncio."""
        await self._adapt(True).advance(self._tokens(hold))

    def check(self, hold: "_Holder", *more: "_Holder") -> None:
        """Fences the rest of the open transaction, which the caller ends. Roll back if this raises.

        A driver's connection needs `advance` first. Reads before this call are not fenced. With SQLAlchemy,
        the later transactions are fenced too, until the lock's block ends and its changes are committed.
        """
        complete(self._adapt(False).check(self._tokens(hold, *more)))

    async def check_async(self, hold: "_Holder", *more: "_Holder") -> None:
        """Is `check` for asyncio."""
        await self._adapt(True).check(self._tokens(hold, *more))

    def _tokens(self, *holds: "_Holder") -> list[Token]:
        tokens = [token for hold in holds for token in Token.all_of(hold, self._idle)]
        if len(tokens) > MAX_HOLDS:
            raise InvalidArgument(f"a transaction can have at most {MAX_HOLDS} holds, not {len(tokens)}")
        return tokens

    def _adapt(self, asynchronous: bool) -> Adapter:
        adapter = adapt(self._connection, self._dialect, asynchronous)
        adapter.require_mode()
        return adapter


class _Transaction:
    def __init__(self, fence: Fence, tokens: list[Token]) -> None:
        self._fence, self._tokens = fence, tokens
        self._blocks: list[Adapter] = []

    def __enter__(self) -> Any:
        return complete(self._enter(asynchronous=False))

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        complete(self.__aexit__(kind, raised, traceback))

    async def __aenter__(self) -> Any:
        return await self._enter(asynchronous=True)

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._blocks.pop().exit(raised)

    async def _enter(self, asynchronous: bool) -> Any:
        adapter = self._fence._adapt(asynchronous)
        value = await adapter.enter(self._tokens)
        self._blocks.append(adapter)
        return value
