"""Turns the client's calls and streams into those of asyncio."""

import asyncio
import functools
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from inspect import isawaitable
from types import TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, Self, TypeVar

from .._grant.blocks import Blocks, end_of_statement, observed
from .._rpc import stream as _stream
from .._rpc.core import Core
from .._runtime.signal import Signal, wait_any
from .._runtime.steps import Steps, steps_of
from ..errors import Error
from ._driver import Driver, Flight

P = ParamSpec("P")
S = TypeVar("S")
T = TypeVar("T")
M = TypeVar("M", bound="_Block")

_UNDO_PATIENCE = 2.0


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


async def run(
    core: Core, steps: Steps[T], undo: Callable[[T], Steps[object]] | None = None, cancels: bool = True
) -> T:
    """Runs a call. Cancellation interrupts it, and passes a result that no task takes to `undo`.

    Without `cancels`, the call continues in the background instead, as a release must.
    """
    flight = Flight(Driver.of(core), steps, undo, cancels)
    try:
        while True:
            await flight.step()
    except StopIteration as done:
        result: T = done.value
    except BaseException as error:
        ended = flight.abandon()
        if ended is not None and isinstance(error, asyncio.CancelledError):
            await _briefly(ended)
        elif flight.waiter is None and isinstance(error, Error):
            await asyncio.sleep(0)  # a loop of calls must not keep the event loop
        raise
    if flight.waiter is None and undo is None:
        await asyncio.sleep(0)
    return result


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
    steps = steps_of(method)

    async def coroutine(self: Bridge[S], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run(self._core, steps(self._sync, *args, **kwargs))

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


async def _close(stream: _stream.Stream[Any]) -> None:
    stream.close()


class Stream(Generic[T]):
    """An asynchronous iterator over changes. `async with` and `await stream.ready` wait until it is open."""

    def __init__(self, core: Core, start: Callable[[], Steps[_stream.Stream[T]]]) -> None:
        """It opens at its first use."""
        self._core = core
        self._start = start
        self._sync: _stream.Stream[T] | None = None
        self._closed = False

    @property
    def ready(self) -> Awaitable[object]:
        """Await it, and the stream has every change that is made afterwards."""
        return self._opened()

    async def _opened(self) -> _stream.Stream[T]:
        if self._sync is None:
            self._sync = await run(self._core, self._start(), _close)
        if self._closed:
            self._sync.close()
        return self._sync

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while not self._closed and not (stream := await self._opened())._ended:
            if stream._items:
                return stream._items.popleft()
            await run(self._core, stream._fill())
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
