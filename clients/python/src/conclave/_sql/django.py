"""The SQL fence in Django's transactions."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from contextvars import ContextVar
from typing import Any

from django import conf
from django.db import connections, transaction

from ..errors import InvalidArgument
from .django_saves import Saves
from .orm import Link, Orm, private
from .token import Token

_fenced: ContextVar[tuple[str, ...]] = ContextVar("conclave_fenced", default=())
"""The aliases of the databases with an open block."""


def owns(raw: Any) -> bool:
    return bool(conf.settings.configured) and any(each.connection is raw for each in connections.all())


def _reject_unfenced(execute: Callable[..., Any], sql: str, params: Any, many: bool, context: Any) -> Any:
    if (alias := context["connection"].alias) not in _fenced.get():
        raise InvalidArgument(
            f"the database {alias!r} is not fenced; use it outside the block, or fence it too"
        )
    return execute(sql, params, many, context)


class _Link(Link):
    @asynccontextmanager
    async def separately(self, idle: float, commit: bool) -> AsyncIterator[None]:
        with transaction.atomic(self.raw.alias):
            yield


class Django(Orm):
    def __init__(self, target: Any, dialect: str | None, asynchronous: bool) -> None:
        if not hasattr(target, "alias"):
            raise InvalidArgument("pass django.db.connection, or one of django.db.connections")
        self._db = db = connections[target.alias]  # each thread has its own
        self._link, self._asynchronous = _Link(db, db.vendor, db.Database.__name__, dialect), asynchronous

    def require_mode(self) -> None:
        if self._asynchronous:
            raise InvalidArgument("Django's transactions are blocking; use a function under sync_to_async")

    def link(self) -> Link:
        return self._link

    def try_advance(self, tokens: list[Token]) -> bool:
        if not self._db.get_autocommit():
            return False
        self._link.advance(tokens)
        return True

    def join(self, tokens: list[Token]) -> None:
        if sum(not private(block, "_from_testcase") for block in private(self._db, "atomic_blocks")) > 1:
            raise InvalidArgument(
                "the rollback of a nested `atomic` would remove the fence; use `with fence.transaction(hold)`"
            )
        self._link.join(tokens)
        Saves.of(self._db).check(tokens)

    @contextmanager
    def block(self, tokens: list[Token]) -> Iterator[Any]:
        db = self._db
        before = _fenced.set((*_fenced.get(), db.alias))
        try:
            self.try_advance(tokens)
            with transaction.atomic(db.alias), ExitStack() as stack:
                confirm = self._link.join(tokens)
                stack.enter_context(Saves.of(db).block(tokens))
                for other in connections.all():
                    if other is not db:
                        stack.enter_context(other.execute_wrapper(_reject_unfenced))
                yield stack.enter_context(db.cursor())
                if not db.needs_rollback:
                    confirm()
        finally:
            _fenced.reset(before)
