"""What the fence does alike with each ORM: it sends its statements through the ORM's own transaction."""

import itertools
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

from ..errors import Error, InvalidArgument
from .dialects import NESTED, Connection, complete, warn_if_untested
from .token import Token, raise_if_lost

_DIALECTS = {"postgresql": "postgres", "mysql": "mysql", "mariadb": "mysql"}
_serial = itertools.count()


def private(owner: Any, *names: str) -> Any:
    """Returns the first of some private attributes. A default would silently turn a guard off."""
    for name in names:
        if hasattr(owner, name):
            return getattr(owner, name)
    raise Error(f"the fence does not support this version of the ORM: it lacks {name!r}; see docs/orms.md")


class Link(Connection):
    """An ORM's connection. Its coroutines never suspend."""

    def __init__(self, raw: Any, vendor: str, driver: str, dialect: str | None) -> None:
        if vendor not in _DIALECTS:
            raise InvalidArgument(f"{vendor} is not supported; use PostgreSQL, MariaDB or MySQL")
        self.dialect, self.driver = _DIALECTS[vendor], driver
        if dialect not in (None, self.dialect):
            raise InvalidArgument(f'the dialect "{dialect}" does not fit {vendor}; use "{self.dialect}"')
        super().__init__(raw, asynchronous=False)

    def advance(self, tokens: list[Token]) -> None:
        for token in tokens:
            complete(token.advance(self))

    def join(self, tokens: list[Token], record: bool = True) -> Callable[[], None]:
        """Fences the open transaction. The result raises if the transaction must not commit."""
        warn_if_untested(self.driver)
        complete(self.sql.require_transaction())
        for token in tokens:
            complete(token.check(self, record))
        name = f"conclave_{next(_serial)}"
        complete(self.sql.watch(name))

        def confirm() -> None:
            raise_if_lost(tokens)
            complete(self.sql.probe(name))

        return confirm


class Orm:
    """An adapter whose subclasses are blocking code."""

    def require_mode(self) -> None:
        raise NotImplementedError

    def link(self) -> Link:
        """Returns the connection of the application's transaction."""
        raise NotImplementedError

    def try_advance(self, tokens: list[Token]) -> bool:
        """Records the tokens, unless the application's transaction has begun.

        A second connection could then exhaust the pool, or wait for that very transaction.
        """
        raise NotImplementedError

    def join(self, tokens: list[Token]) -> None:
        raise NotImplementedError

    def block(self, tokens: list[Token]) -> AbstractContextManager[Any]:
        raise NotImplementedError

    async def run(self, function: Callable[[], Any]) -> Any:
        return function()

    async def advance(self, tokens: list[Token]) -> None:
        if not await self.run(partial(self.try_advance, tokens)):
            raise InvalidArgument(NESTED)

    async def check(self, tokens: list[Token]) -> None:
        await self.run(partial(self.join, tokens))

    async def enter(self, tokens: list[Token]) -> Any:
        self._block = self.block(tokens)
        return await self.run(self._block.__enter__)

    async def exit(self, raised: BaseException | None) -> None:
        details = (None, None, None) if raised is None else (type(raised), raised, raised.__traceback__)
        await self.run(lambda: self._block.__exit__(*details))

    async def insert(self, statement: Callable[[str], tuple[str, tuple[object, ...]]]) -> None:
        """`statement` is given the name of the driver."""

        def in_transaction() -> None:
            link = self.link()
            complete(link.sql.require_transaction())
            complete(link.execute(*statement(link.driver)))

        await self.run(in_transaction)
