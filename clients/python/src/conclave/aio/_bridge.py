"""Runs the synchronous client's calls on its threads, and coroutines on behalf of those threads."""

import asyncio
import contextvars
import functools
from collections.abc import Callable, Coroutine, Generator
from contextlib import suppress
from inspect import isawaitable
from types import TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, Self, TypeVar

from .. import _stream
from .._blocks import Blocks, end_of_statement, observed
from .._core import Core
from .._log import log
from .._signal import Signal, interrupted_by, wait_any
from ..errors import Canceled, Error

P = ParamSpec("P")
S = TypeVar("S")
T = TypeVar("T")
M = TypeVar("M", bound="_Block")

_UNDO_PATIENCE = 2.0
_LOOP_CHECK = 0.25
"""How often a result that has not reached its task checks whether the event loop is closed."""


def call_soon(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> bool:
    """Schedules a callback from any thread. Returns False if the loop is closed."""
    with suppress(RuntimeError):
        loop.call_soon_threadsafe(callback)
        return True
    return False


async def fired(*signals: Signal) -> None:
    """Waits for one of the signals."""
    if any(signal.fired for signal in signals):
        return
    loop = asyncio.get_running_loop()
    future = loop.create_future()

    def wake() -> None:
        if not future.done():
            future.set_result(None)

    subscriptions = [signal.subscribe(lambda: call_soon(loop, wake)) for signal in signals]
    try:
        await future
    finally:
        for unsubscribe in subscriptions:
            unsubscribe()


async def _briefly(done: Signal) -> None:
    """Waits for the cleanup of a canceled task, so that its next request does not overtake that."""
    with suppress(TimeoutError):
        async with asyncio.timeout(_UNDO_PATIENCE):
            await fired(done)


class Background(Generic[T]):
    """A function that runs on a thread, with the caller's context variables."""

    def __init__(
        self, core: Core, function: Callable[[], T], then: Callable[[T], object] | None = None
    ) -> None:
        """After `done` has fired, the thread passes a result to `then`."""
        self.results: list[T] = []
        self._failure: BaseException | None = None
        context = contextvars.copy_context()
        self.done = Signal()
        core.threads.spawn(lambda: context.run(self._run, function, then)).subscribe(self.done.fire)

    def _run(self, function: Callable[[], T], then: Callable[[T], object] | None) -> None:
        try:
            self.results.append(function())
        except BaseException as error:
            self._failure = error
        if then is not None and self.results:
            self.done.fire()
            then(self.results[0])

    def result(self) -> T:
        if self._failure is not None:
            raise self._failure
        return self.results[0]


async def run(core: Core, function: Callable[[], T], undo: Callable[[T], object] | None = None) -> T:
    """Runs a call. Cancellation interrupts it, and passes a result that no task takes to `undo`."""
    loop, canceled, resumed = asyncio.get_running_loop(), Signal(), Signal()

    def interruptible() -> T:
        with interrupted_by(canceled):
            return function()

    def discard(result: T) -> None:
        try:
            if undo is not None:
                undo(result)
        except Error as error:
            log.warning("cannot undo a canceled call: %s", error)

    def clean_up() -> None:
        call.done.wait()
        for result in call.results:
            discard(result)

    def hand_over(result: T) -> None:
        while not wait_any((resumed, canceled, core.closing), _LOOP_CHECK):
            if loop.is_closed() and not (resumed.fired or canceled.fired):
                discard(result)
                return

    call = Background(core, interruptible, hand_over if undo else None)
    try:
        await fired(call.done)
        resumed.fire()
    except asyncio.CancelledError:
        canceled.fire(Canceled("the task was canceled"))
        await _briefly(core.threads.spawn(clean_up))
        raise
    return call.result()


async def run_to_end(core: Core, function: Callable[[], T]) -> T:
    """Runs a call that continues in the background if the task is canceled, such as a release."""
    call = Background(core, function)
    try:
        await fired(call.done)
    except asyncio.CancelledError:
        await _briefly(call.done)
        raise
    return call.result()


def on_loop(core: Core, function: Callable[[], object]) -> Callable[[], object]:
    """Returns a function with which a thread calls `function` on the event loop, and awaits its result."""
    loop = asyncio.get_running_loop()

    async def main() -> object:
        return await result if isawaitable(result := function()) else result

    def blocking() -> object:
        done, future = Signal(), asyncio.run_coroutine_threadsafe(main(), loop)
        future.add_done_callback(lambda _: done.fire())
        wait_any((done, *core.signals()))
        future.cancel()  # unless it is done
        return future.result()

    return blocking


class Bridge(Generic[S]):
    """The asyncio view of an object of the synchronous client."""

    def __init__(self, core: Core, sync: S) -> None:
        self._core = core
        self._sync = sync

    def __repr__(self) -> str:
        return repr(self._sync)


def bridged(
    method: Callable[Concatenate[S, P], T],
) -> Callable[Concatenate[Bridge[S], P], Coroutine[Any, Any, T]]:
    """Turns a method into a coroutine method with the same signature and documentation."""

    async def coroutine(self: Bridge[S], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run(self._core, lambda: method(self._sync, *args, **kwargs))

    functools.update_wrapper(coroutine, method)
    return coroutine


class _Block(Protocol):
    """What `Opening` needs of its result."""

    async def __aenter__(self) -> Self: ...
    async def _exit_one_of(self, blocks: list[Any], last: bool, raised: BaseException | None) -> None: ...


class Opening(Generic[M]):
    """Use it with `async with`, or await it and close the result yourself."""

    def __init__(self, start: Callable[[], Coroutine[Any, Any, M]]) -> None:
        self._start = start
        self._blocks = Blocks[M]()

    def __await__(self) -> Generator[Any, None, M]:
        return self._start().__await__()

    async def __aenter__(self) -> M:
        statement = end_of_statement() is not None
        opened = await (await self._start()).__aenter__()
        self._blocks.enter(opened, statement)
        return opened

    @observed
    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        blocks, last = self._blocks.exit()
        await blocks[0]._exit_one_of(blocks, last, raised)


class Stream(Generic[T]):
    """An asynchronous iterator over changes. It starts at `async with`, or else at the first iteration."""

    def __init__(self, core: Core, start: Callable[[], _stream.Stream[T]]) -> None:
        self._core = core
        self._start = start
        self._sync: _stream.Stream[T] | None = None
        self._closed = False

    async def _opened(self) -> _stream.Stream[T]:
        if self._sync is None:
            self._sync = await run(self._core, self._start, _stream.Stream.close)
        if self._closed:
            self._sync.close()
        return self._sync

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while not self._closed and not (stream := await self._opened())._ended:
            if stream._items:
                return stream._items.popleft()
            await run(self._core, stream._fill)
        raise StopAsyncIteration

    async def aclose(self) -> None:
        """Ends the stream."""
        self._closed = True
        if self._sync is not None:
            self._sync.close()

    async def __aenter__(self) -> Self:
        await self._opened()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()
