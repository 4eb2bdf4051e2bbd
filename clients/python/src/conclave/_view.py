"""A live view of a prefix."""

import inspect
import os
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from typing import Any, Generic, NamedTuple, Self, TypeVar, cast

from ._call import Caller
from ._clock import Backoff, now
from ._log import log
from ._signal import Signal, interrupted_by, raise_if_fired
from ._state import State
from ._steps import block, until
from ._values import to_span
from ._view_feed import Update, ViewFeed
from .errors import Error, Unavailable

T = TypeVar("T")

_MAX_BEHIND = 1000
_MAX_INLINE = 100
"""More changes than this are applied on another thread, so that they delay no other background work."""


class _Version(NamedTuple):
    number: int
    state: State
    value: Any


class Cursor:
    """The position of one iterator."""

    def __init__(self, view: "View[Any]") -> None:
        self.arrived = Signal()
        self.unread = deque[_Version](maxlen=_MAX_BEHIND)
        self._view = view
        self._number = -1
        view._cursors.add(self)  # first, so that no version is missed
        self._first: _Version | None = view._latest

    async def next(self) -> _Version | None:
        """Returns None once the view is closed."""
        view, signals = self._view._here(), self._view._core.signals()
        while not view._closed.fired:
            self.arrived = Signal()
            version, self._first = self._first or (self.unread.popleft() if self.unread else None), None
            if version is None:
                await until((self.arrived, view._closed, *signals))
                if not view._closed.fired:
                    raise_if_fired(signals)
            elif version.number > self._number:
                self._number = version.number
                return version
        return None

    def close(self) -> None:
        self._view._cursors.discard(self)


class View(Generic[T]):
    """The keys of a prefix, which the client follows in the background until `close`.

    Iteration yields the present `value`, and then one for each revision that has changed the prefix. An
    iterator that is more than 1,000 values behind skips the oldest.
    """

    def __init__(self, caller: Caller, prefix: str, parse: Callable[[State], T] | None) -> None:
        if parse is not None and (not callable(parse) or inspect.iscoroutinefunction(parse)):
            raise TypeError("parse must be a plain function that takes a state")
        self._core = caller.core
        self._prefix = prefix
        self._parse = parse
        self._caller = caller
        self._span = to_span(prefix, True)
        self._feed = ViewFeed(caller, self._span)
        self._newest = State()  # also if it was rejected
        self._latest = _Version(0, self._newest, None)
        self._rejection: Exception | None = None
        self._failure: Error | None = None
        self._cursors: set[Cursor] = set()
        self._closed = Signal()
        self._followers = {os.getpid(): object()}

    @property
    def state(self) -> State:
        """The last state that the parser has accepted."""
        return self._here()._latest.state

    @property
    def value(self) -> T:
        """The parser's result for `state`, or without a parser `state` itself."""
        return cast(T, self._here()._latest.value)

    def _here(self) -> Self:
        """In the child of a fork, the first use starts to follow again."""
        if (pid := os.getpid()) not in self._followers and self._followers.setdefault(
            pid, own := object()
        ) is own:
            self._feed = ViewFeed(self._caller, self._span)
            self._core.tasks.spawn(self._follow())
        return self

    @property
    def error(self) -> Exception | None:
        """Why the view cannot be read, or why the parser has rejected the newest state."""
        return self._failure or self._rejection

    @property
    def current(self) -> bool:
        """False during an outage, while the newest state is rejected, and after `close`."""
        followed = now() < self._here()._feed.fresh_until and not self._closed.fired
        return followed and self._rejection is None

    async def _open(self, deadline: float, stop: Signal) -> Self:
        try:
            with interrupted_by(stop):
                await self._apply(await self._feed.read(deadline))
            if self._rejection is not None:
                raise self._rejection
            self._feed.applied()
            for signal in (stop, self._core.closing):
                self._closed.subscribe(signal.subscribe(self._closed.fire))
            self._core.tasks.spawn(self._follow())
        except BaseException:
            self._closed.fire()
            self._feed.close()
            raise
        return self

    async def _follow(self) -> None:
        backoff = Backoff()
        with closing(self._feed), closing(self), interrupted_by(self._closed):
            while not self._closed.fired:
                try:
                    await self._apply(await self._feed.read())
                    self._feed.applied()
                    self._failure, backoff.failures = None, 0
                except Error as error:
                    if not (self._closed.fired or isinstance(error, Unavailable)):
                        if self._failure is None or self._failure.reason != error.reason:
                            log.error("the view of %r is stale; retrying: %s", self._prefix, error)
                        self._failure = error
                    await until((self._closed,), backoff.next())

    async def _apply(self, updates: list[Update]) -> None:
        """The parser is the application's code, so it runs on a thread that may block."""
        if updates and (self._parse or sum(len(each.changes) for each in updates) > _MAX_INLINE):
            with suppress(RuntimeError):  # no thread can start
                done = self._core.threads.spawn(partial(self._publish, updates))
                await until((done, *(signals := self._core.signals())))
                raise_if_fired(signals)
                return
        self._publish(updates)

    def _publish(self, updates: list[Update]) -> None:
        for revision, changes, replaces in updates:
            state = self._newest = (State() if replaces else self._newest)._after(changes, revision)
            try:
                value = self._parse(state) if self._parse else state
            except Exception as error:
                self._rejection = error
                if self._latest.number:
                    message = "the view of %r keeps its last state, because revision %d is rejected: %r"
                    log.error(message, self._prefix, revision, error)
                continue
            version = self._latest = _Version(self._latest.number + 1, state, value)
            self._rejection = None
            for cursor in self._cursors.copy():
                cursor.unread.append(version)
                cursor.arrived.fire()

    def __iter__(self) -> Iterator[T]:
        with closing(Cursor(self)) as cursor:
            while version := block(cursor.next()):
                yield version.value

    def close(self) -> None:
        """Stops following, and ends the iterators. Any thread may call it."""
        self._closed.fire()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<View of {self._prefix!r} at revision {self.state.revision}, current={self.current}>"
