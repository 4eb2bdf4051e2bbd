"""Rejects a write on another connection of an engine, while the thread or task has a fenced transaction."""

import re
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass

from sqlalchemy import event
from sqlalchemy.engine import Connection, Engine
from sqlalchemy.pool import Pool

from ..errors import InvalidArgument
from .token import Token

_IGNORED = re.compile(r"""--[^\n]*|/\*.*?\*/|'[^']*'|"[^"]*"|`[^`]*`""", re.DOTALL)
_WRITE = re.compile(
    r"\s*(INSERT|UPDATE|DELETE|MERGE|REPLACE|TRUNCATE|CALL)\b"
    r"|\s*WITH\b.*[()]\s*(INSERT|UPDATE|DELETE|MERGE)\s",
    re.IGNORECASE | re.DOTALL,
)
_OWN = ("INSERT INTO conclave_fence ", "UPDATE conclave_fence ")
"""The statements with which a nested fence begins."""


@dataclass
class _Fenced:
    pool: Pool
    """Derived engines, such as those of `execution_options`, share it."""
    tokens: list[Token]

    def is_open(self) -> bool:
        """An abandoned session reports no end, so its holders' end counts too."""
        return any(token.is_in_use() for token in self.tokens)


_fenced: ContextVar[tuple[_Fenced, ...]] = ContextVar("conclave_fenced", default=())


def forbid_others(connection: Connection, tokens: list[Token]) -> Callable[[], None]:
    """Returns the function to call at the end of the connection's transaction, in any context."""
    fenced = _Fenced(connection.engine.pool, list(tokens))
    _fenced.set((*filter(_Fenced.is_open, _fenced.get()), fenced))
    return fenced.tokens.clear


def _before_statement(connection: Connection, cursor: object, text: str, *_: object) -> None:
    if not any(each.pool is connection.engine.pool and each.is_open() for each in _fenced.get()):
        return
    guard = getattr(connection, "_conclave_watcher", None)
    if (guard and guard.has_fence()) or text.startswith(_OWN):
        return
    if _WRITE.match(_IGNORED.sub(" ", text)):
        raise InvalidArgument(
            "this connection is not fenced; inside a fenced transaction, write through its session, "
            "fence this one too, or use a second engine for writes that need no fence"
        )


event.listen(Engine, "before_cursor_execute", _before_statement)
