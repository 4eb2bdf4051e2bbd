"""The SQL fence on a driver's own connection."""

from typing import Any, Protocol

from ..errors import Error
from .dialects import Connection
from .token import Token


class Adapter(Protocol):
    """One call or block of a fence, with one kind of library."""

    def require_mode(self) -> None: ...
    async def advance(self, tokens: list[Token]) -> None: ...
    async def check(self, tokens: list[Token]) -> None: ...
    async def enter(self, tokens: list[Token]) -> Any: ...
    async def exit(self, raised: BaseException | None) -> None: ...


class Driver:
    def __init__(self, db: Connection) -> None:
        self._db = db

    def require_mode(self) -> None:
        self._db.require_mode()

    async def advance(self, tokens: list[Token]) -> None:
        self._db.reserve()
        try:
            for token in tokens:
                await token.advance(self._db)
        finally:
            self._db.free()

    async def check(self, tokens: list[Token]) -> None:
        await self._db.sql.require_transaction()
        for token in tokens:
            await token.check(self._db, record=False)

    async def enter(self, tokens: list[Token]) -> Any:
        self._tokens = tokens
        self._db.reserve()
        try:
            return await self._begin(self._db)
        except BaseException:
            self._db.free()
            raise

    async def _begin(self, db: Connection) -> Any:
        # The second round records the token in another database, or after its row was deleted.
        for trust in (True, False):
            for token in self._tokens:
                await token.advance(db, trust)
            await db.begin(min(token.idle for token in self._tokens))
            try:
                for token in self._tokens:
                    if (found := await token.lock(db)) != token.row:
                        break
                else:
                    return await db.open_cursor()
            except BaseException as error:
                await db.abort(error)
                raise
            await db.rollback()
            await token.explain(db, found)
        raise Error("the token disappears from the table conclave_fence")

    async def exit(self, raised: BaseException | None) -> None:
        try:
            stale = next(filter(None, (token.stale() for token in self._tokens)), None)
            await self._db.end(stale if raised is None else raised)
            if raised is None and stale is not None:
                raise stale
        finally:
            self._db.free()
