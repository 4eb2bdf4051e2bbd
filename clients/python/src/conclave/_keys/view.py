"""A live view of a prefix."""

import inspect
import math
import os
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, NamedTuple, Self, TypeVar, cast

from .._rpc.call import Caller
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import block, until
from .._values import to_span
from ..errors import Error, Unavailable
from .state import State
from .view_feed import MAX_AGE, Update, ViewFeed

T = TypeVar("T")

_MAX_INLINE = 100
"""More changes than this are applied on another thread, so that they delay no other background work."""

_parsing: ContextVar[object] = ContextVar("conclave.parsing", default=None)
"""The view whose parser is running. A parser that reads its own view must not wait for itself."""


@dataclass(slots=True)
class _Version:
    state: State
    confirmed: float = -math.inf
    """A time at which the cluster had no newer state."""


class _Accepted(NamedTuple):
    version: _Version
    value: Any


class View(Generic[T]):
    """The keys of a prefix, which the client follows in the background until `close`.

    Iteration yields the present `value`, and then the newest value whenever it has changed.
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
        self._newest = _Version(State())
        self._accepted = _Accepted(self._newest, None)
        self._rejection: BaseException | None = None
        self._failure: Error | None = None
        self._received = Signal()  # fires at the next `_newest`
        self._published = Signal()  # fires at the next `_accepted`
        self._closed = Signal()
        self._loaded = {os.getpid(): Signal()}  # by process ID; fires when reads no longer wait

    @property
    def state(self) -> State:
        """The last state that the parser has accepted."""
        return self._here()._accepted.version.state

    @property
    def value(self) -> T:
        """The parser's result for `state`, or without a parser `state` itself."""
        return cast(T, self._here()._accepted.value)

    @property
    def error(self) -> BaseException | None:
        """Why the view cannot be read, or why the parser has rejected the newest state."""
        return self._here()._failure or self._rejection

    @property
    def current(self) -> bool:
        """Whether the view is connected, and `state` was the cluster's within the last 6 s.

        It is False while the newest state is rejected, and after `close`.
        """
        return self._here()._current

    @property
    def _current(self) -> bool:
        fresh = now() - min(self._feed.confirmed, self._accepted.version.confirmed) < MAX_AGE
        return fresh and not self._closed.fired and self._rejection is None

    def _here(self) -> Self:
        loaded = self._loaded.get(os.getpid())
        if not (loaded and loaded.fired) and _parsing.get() is not self:
            block(self._await_load())
        return self

    async def _await_load(self) -> None:
        """In the child of a fork, the first use loads the keys again, and waits up to the timeout."""
        if (loaded := self._loaded.setdefault(os.getpid(), own := Signal())) is own:
            self._feed = ViewFeed(self._caller, self._span)
            self._core.tasks.spawn(self._parse_after(self._newest))
            self._core.tasks.spawn(self._follow())
        if not loaded.fired:
            await until((loaded, self._closed), self._caller.timeout)
            loaded.fire()

    async def _open(self, deadline: float, stop: Signal) -> Self:
        for signal in (stop, self._core.closing):
            self._closed.subscribe(signal.subscribe(self._closed.fire))
        first = None
        try:
            with interrupted_by(stop):
                await self._receive(deadline)
                first = self._newest
                self._core.tasks.spawn(self._follow())
                await self._run(partial(self._publish, first), slow=self._parse is not None)
            if self._rejection is not None:
                raise self._rejection
            self._core.tasks.spawn(self._parse_after(first))
        except BaseException:
            self._closed.fire()
            if first is None:  # otherwise `_follow` owns it
                self._feed.close()
            raise
        return self

    async def _follow(self) -> None:
        """Applies the changes. It never waits for the parser."""
        backoff = Backoff()
        with closing(self._feed), closing(self), interrupted_by(self._closed):
            while not self._closed.fired:
                try:
                    await self._receive()
                    self._failure, backoff.failures = None, 0
                except Error as error:
                    if not (self._closed.fired or isinstance(error, Unavailable)):
                        if self._failure is None or self._failure.reason != error.reason:
                            log.error("the view of %r is stale; retrying: %s", self._prefix, error)
                        self._failure = error
                        self._loaded[os.getpid()].fire()
                    await until((self._closed,), backoff.next())

    async def _receive(self, deadline: float = math.inf) -> None:
        if update := await self._feed.read(deadline):
            await self._run(partial(self._apply, update), slow=len(update.changes) > _MAX_INLINE)
            self._received.fire()
        else:
            self._newest.confirmed = self._feed.confirmed

    def _apply(self, update: Update) -> None:
        before = State() if update.replaces else self._newest.state
        self._newest = _Version(before._after(update.changes, update.revision), self._feed.confirmed)

    async def _parse_after(self, parsed: _Version) -> None:
        """Passes the newest state to the parser whenever that is free."""
        with suppress(Error), interrupted_by(self._closed):
            while not self._closed.fired:
                self._received = Signal()
                if self._newest is parsed:
                    await until((self._received, self._closed))
                else:
                    parsed = self._newest
                    await self._run(partial(self._publish, parsed), slow=self._parse is not None)

    async def _run(self, work: Callable[[], None], slow: bool) -> None:
        """Slow work, such as the application's code, runs on a thread that may block."""
        if slow:
            with suppress(RuntimeError):  # no thread can start
                await until((self._core.threads.spawn(work), *(signals := self._core.signals())))
                raise_if_fired(signals)
                return
        work()

    def _publish(self, version: _Version) -> None:
        _parsing.set(self)
        loaded = self._loaded[os.getpid()]
        try:
            value = self._parse(version.state) if self._parse else version.state
        except BaseException as error:  # including SystemExit
            self._rejection = error
            if self._accepted.version.state.revision:
                message = "the view of %r keeps its last state, because revision %d is rejected: %r"
                log.error(message, self._prefix, version.state.revision, error)
        else:
            self._accepted, self._rejection = _Accepted(version, value), None
            published, self._published = self._published, Signal()
            published.fire()
        loaded.fire()

    async def _next(self, last: _Accepted | None) -> _Accepted | None:
        """Waits until the value is another than `last`. Returns None once the view is closed."""
        await self._await_load()
        signals = self._core.signals()
        while not self._closed.fired:
            published = self._published  # first, so that no value is missed
            if self._accepted is not last:
                return self._accepted
            await until((published, self._closed, *signals))
            if not self._closed.fired:
                raise_if_fired(signals)
        return None

    def __iter__(self) -> Iterator[T]:
        accepted = None
        while accepted := block(self._next(accepted)):
            yield accepted.value

    def close(self) -> None:
        """Stops following, and ends the iterators. Any thread may call it."""
        self._closed.fire()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        revision = self._accepted.version.state.revision
        return f"<View of {self._prefix!r} at revision {revision}, current={self._current}>"
