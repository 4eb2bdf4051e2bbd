"""The SQL fence in SQLAlchemy's transactions. With asyncio, the same code runs under `run_sync`."""

import re
import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from typing import Any

from sqlalchemy import event, inspect, orm, util
from sqlalchemy.engine import Connection

from .._runtime.signal import Signal
from ..errors import Error, InvalidArgument
from .alchemy_bypass import forbid_others
from .dialects import Holder
from .orm import Link, Orm, private
from .statements import ENDED, numbered
from .token import Token, raise_if_lost

_COMMIT = "do not commit inside a fenced block, which commits at its end; or use `fence.check` instead"
_SECOND = "the session uses a second database, which is not fenced; use a session for each database"
_UNFENCED = (
    "the session has changes that are based on reads without the fence; "
    "load and change objects after the fence, or flush unrelated changes first"
)
_LOCKS_NOTHING = re.compile(r"\s*(SELECT\b(?!.*\bFOR\b)|SET\b|SHOW\b)", re.IGNORECASE | re.DOTALL)
"""A wrong match only postpones the fence until the commit."""


def _connections(session: orm.Session) -> set[Connection]:
    """Returns the connections of the session's transaction. The public interface would open a connection."""
    transaction = session.get_transaction()
    entries = private(transaction, "_connections").values() if transaction else ()
    return {entry[0] for entry in list(entries)}


def _binds(session: orm.Session) -> set[Any]:
    return set(private(session, "_Session__binds", "binds").values())  # public since SQLAlchemy 2.1


def _sessions() -> list[orm.Session]:
    references = private(orm.session, "_sessions").valuerefs()
    return [session for reference in references if (session := reference()) is not None]


def _require_no_session(connection: Connection) -> None:
    """The fence of a connection could neither flush a session's changes nor expire its objects."""
    for session in _sessions():
        if connection in (session.bind, *_binds(session), *_connections(session)):
            raise InvalidArgument("a session uses this connection; pass the session to the fence")


def _binding(session: orm.Session) -> dict[str, Any]:
    """Selects the database of a session that has only `binds`."""
    binds = set() if session.bind else _binds(session)
    if len(binds) > 1:
        raise InvalidArgument(_SECOND)
    return {"bind": binds.pop()} if binds else {}


def _expire(session: orm.Session) -> None:
    """Expires all attributes except for version counters, so that the counters still detect a conflict."""
    versions = []
    for instance in session.identity_map.values():
        state = orm.attributes.instance_state(instance)
        if (column := state.mapper.version_id_col) is not None:
            key = state.mapper.get_property_by_column(column).key
            if key in state.dict:
                versions.append((state, instance, key, state.dict[key]))
    session.expire_all()
    for state, instance, key, version in versions:
        orm.attributes.set_committed_value(instance, key, version)
        state.expired = True  # so that `session.get` loads the other attributes


def owns(raw: Any) -> bool:
    """Whether a driver's connection is in use by a session."""
    for session in _sessions():
        for connection in _connections(session):
            pooled = private(connection, "_dbapi_connection")
            if raw is pooled or raw is getattr(pooled, "driver_connection", None):
                return True
    return False


class _Link(Link):
    def __init__(self, connection: Connection, dialect: str | None) -> None:
        super().__init__(connection, connection.dialect.name, connection.dialect.driver, dialect)
        self.asynchronous = connection.dialect.is_async

    async def execute(self, text: str, values: tuple[object, ...] = (), fetch: bool = False) -> Any:
        if self.raw.dialect.paramstyle == "numeric_dollar":
            text = numbered(text, len(values))
        result = self.raw.exec_driver_sql(text, values)
        return result.scalar() if fetch else result.close()

    @asynccontextmanager
    async def separately(self, idle: float, commit: bool) -> AsyncIterator[None]:
        with self.raw.begin():
            yield

    async def wait(self, signal: Signal) -> None:
        await self._suspend(super().wait(signal))

    async def verify(self, tenure: Holder) -> None:
        await self._suspend(super().verify(tenure))

    async def _suspend(self, steps: Any) -> None:
        if self.asynchronous:
            util.await_only(steps)
        else:
            await steps


class _Guard:
    """Watches the transactions of a session or a connection, for as long as it exists.

    A holder that has fenced one transaction also fences later transactions, until its block ends. They are
    checked at their first write or their commit: if the row still has the token then, no successor has run
    since their reads. An earlier check would make the successor wait for a session that has only read.

    If the block leaves unflushed updates or deletions, the holder also fences their transaction. A read or an
    insert does not extend the fence: an unrelated write would fail after the holder's work has committed.
    """

    def __init__(self, owner: orm.Session | Connection) -> None:
        self.blocks = 0
        self.tokens: list[Token] = []
        self.confirms: list[Callable[[], None]] = []
        self._allow_others: list[Callable[[], None]] = []
        self._kept: dict[Holder, Token] = {}
        self._unsubscribe: list[Callable[[], bool]] = []
        self._is_fencing = False
        if isinstance(owner, orm.Session):
            event.listen(owner, "before_commit", self._before_commit)
            event.listen(owner, "after_transaction_create", self._after_create)
            event.listen(owner, "after_begin", self._after_begin)
            event.listen(owner, "after_transaction_end", self._after_end)
            event.listen(owner, "before_attach", self._before_attach)

    def watch(self, connection: Connection) -> None:
        vars(connection)["_conclave_watcher"] = self
        if not event.contains(connection, "commit", self._commit):
            event.listen(connection, "commit", self._commit)
            event.listen(connection, "rollback", self._clear)
            event.listen(connection, "before_cursor_execute", self._before_statement)

    @contextmanager
    def fencing(self) -> Iterator[None]:
        """Marks the fence's own statements."""
        before, self._is_fencing = self._is_fencing, True
        try:
            yield
        finally:
            self._is_fencing = before

    def join(self, link: Link, tokens: list[Token], record: bool) -> None:
        with self.fencing():
            self.confirms.append(link.join(tokens, record))
        self.tokens += tokens
        self._kept |= {token.holder: token for token in tokens}
        self.watch(link.raw)
        self._allow_others.append(forbid_others(link.raw, tokens))

    def has_fence(self) -> bool:
        """Whether a write in the current transaction is fenced."""
        return bool(self.tokens or self._due())

    def _due(self) -> list[Token]:
        """Returns the tokens of earlier transactions that the current transaction has yet to check."""
        self._kept = {holder: t for holder, t in self._kept.items() if t.is_late or t.is_in_use()}
        checked = {token.holder for token in self.tokens}
        return [token for holder, token in self._kept.items() if holder not in checked]

    def _catch_up(self, connection: Connection) -> None:
        if not self._is_fencing and (due := self._due()):
            # Recording a token now would not protect the earlier reads.
            self.join(_Link(connection, None), due, record=False)

    def _before_statement(self, connection: Connection, cursor: object, text: str, *_: object) -> None:
        if self._kept and not _LOCKS_NOTHING.match(text):
            self._catch_up(connection)

    def _clear(self, *_: object) -> None:
        self.tokens, self.confirms = [], []
        while self._allow_others:
            self._allow_others.pop()()

    def _before_attach(self, session: orm.Session, instance: Any) -> None:
        if self.has_fence() and inspect(instance).detached:
            raise InvalidArgument(
                f"another session has loaded this {type(instance).__name__}, so it may be stale; "
                "add it to the session before the fence, or load it with `session.get`"
            )

    def _after_create(self, session: orm.Session, transaction: orm.SessionTransaction) -> None:
        for token in self._due() if transaction.parent is None else ():
            keep = partial(_Guard._after_block, weakref.ref(session), token)  # a term can outlast it by far
            self._unsubscribe.append(token.holder._running.stopped.subscribe(keep))

    @staticmethod
    def _after_block(reference: weakref.ref[orm.Session], token: Token) -> None:
        if (session := reference()) is not None and (session.dirty or session.deleted):
            _guard_of(session)._kept[token.holder] = token.late()

    def _after_end(self, session: orm.Session, transaction: orm.SessionTransaction) -> None:
        if transaction.parent is None:
            self._clear()
            while self._unsubscribe:
                self._unsubscribe.pop()()
            self.drop_late()

    def drop_late(self) -> None:
        self._kept = {holder: token for holder, token in self._kept.items() if not token.is_late}

    def _after_begin(self, session: orm.Session, transaction: object, connection: Connection) -> None:
        self._require_one_transaction(session)
        if self._due():
            self.watch(connection)

    def _require_one_transaction(self, session: orm.Session) -> None:
        if self.blocks and not self.tokens:
            raise Error(ENDED)
        if self.has_fence() and len(_connections(session)) > 1:
            raise InvalidArgument(_SECOND)

    def _before_commit(self, session: orm.Session) -> None:
        if session.in_nested_transaction():
            return
        if self.blocks:
            raise InvalidArgument(_COMMIT)
        self._require_one_transaction(session)
        raise_if_lost(self.tokens + self._due())

    def _commit(self, connection: Connection) -> None:
        """Runs after the last flush."""
        try:
            if self.blocks:
                raise InvalidArgument(_COMMIT)
            self._catch_up(connection)
            with self.fencing():
                for confirm in reversed(self.confirms):
                    confirm()
        except BaseException:
            connection.invalidate()  # SQLAlchemy assumes that a failed commit has ended the transaction
            raise
        finally:
            self._clear()


def _guard_of(owner: Any) -> _Guard:
    # A table with weak keys would keep an abandoned connection alive, because its guard refers to it.
    if not hasattr(owner, "_conclave_guard"):
        owner._conclave_guard = _Guard(owner)
    guard: _Guard = owner._conclave_guard
    return guard


class Alchemy(Orm):
    def __init__(self, target: Any, dialect: str | None, asynchronous: bool) -> None:
        self._target, self._dialect, self._asynchronous = target, dialect, asynchronous
        if not hasattr(type(target), "begin_nested"):
            raise InvalidArgument(
                f"{type(target).__name__} has no transaction; pass a session or a connection of SQLAlchemy"
            )

    def require_mode(self) -> None:
        if hasattr(self._target, "session_factory"):  # a scoped session
            self._target = self._target()
        target = self._target
        self._owner: orm.Session | Connection
        self._owner = getattr(target, "sync_session", getattr(target, "sync_connection", target))
        if self._owner is not target and not self._asynchronous:
            raise InvalidArgument("with asyncio, use `async with`, check_async, advance_async or add_async")
        if self._owner is target and self._asynchronous:
            raise InvalidArgument("use `with` for a blocking session, and the methods without `_async`")

    async def run(self, function: Callable[[], Any]) -> Any:
        return await self._target.run_sync(lambda _: function()) if self._asynchronous else function()

    def link(self) -> Link:
        owner = self._owner
        return _Link(
            owner.connection(_binding(owner)) if isinstance(owner, orm.Session) else owner, self._dialect
        )

    def try_advance(self, tokens: list[Token]) -> bool:
        owner = self._owner
        if isinstance(owner, orm.Session) and _connections(owner):
            return False
        bind = owner.get_bind(**_binding(owner)) if isinstance(owner, orm.Session) else owner
        if not isinstance(bind, Connection):
            with bind.connect() as connection:
                _Link(connection, self._dialect).advance(tokens)
        elif bind.in_transaction():
            return False
        else:
            with _guard_of(owner).fencing():
                _Link(bind, self._dialect).advance(tokens)
        return True

    def join(self, tokens: list[Token]) -> None:
        owner, guard = self._owner, _guard_of(self._owner)
        if owner.in_nested_transaction():
            raise InvalidArgument(
                "a savepoint's rollback would remove the fence; fence before `begin_nested`"
            )
        if isinstance(owner, orm.Session):
            if guard.tokens:
                owner.flush()
            elif any(map(owner.is_modified, owner.dirty)):
                raise InvalidArgument(_UNFENCED)
            guard.drop_late()  # the new token may replace an earlier token of the same lock
        else:
            _require_no_session(owner)
        self.try_advance(tokens)
        link = self.link()
        if isinstance(owner, orm.Session):
            if len(_connections(owner)) > 1:
                raise InvalidArgument(_SECOND)
            _expire(owner)  # the predecessor may have changed what was loaded earlier
        guard.join(link, tokens, record=True)
        if isinstance(owner, Connection):  # a session can be created later
            guard.confirms.append(lambda: _require_no_session(link.raw))

    @contextmanager
    def block(self, tokens: list[Token]) -> Iterator[Any]:
        owner, guard = self._owner, _guard_of(self._owner)
        try:
            self.join(tokens)
            transaction = owner.get_transaction()
            guard.blocks += 1
            try:
                yield self._target
            finally:
                guard.blocks -= 1
            if owner.get_transaction() is not transaction or not guard.tokens:
                raise Error(ENDED)
            raise_if_lost(guard.tokens)
            if not guard.blocks:
                owner.commit()
        except BaseException as error:
            try:
                owner.rollback()
            except Exception as failure:
                error.add_note(f"conclave: the rollback failed: {failure!r}")
            raise
