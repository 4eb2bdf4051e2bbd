"""Losses as asyncio sees them."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from types import TracebackType
from typing import Self, TypeVar

from .. import _owned, api
from .._core import Core
from .._values import Seconds, to_timeout
from ..errors import Error
from ._bridge import Bridge, call_soon, fired, run_to_end

O = TypeVar("O", bound=_owned.Owned)  # noqa: E741
F = TypeVar("F", bound=_owned.Fenced)


class Loss:
    """An event that is set when the owner must stop: after a loss, a release, or a request to stop."""

    def __init__(self, sync: _owned.Loss) -> None:
        self._sync = sync

    def is_set(self) -> bool:
        return self._sync.is_set()

    async def wait(self, timeout: Seconds | None = None) -> bool:
        """Waits until the event is set. Returns False after the timeout."""
        if not self.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(None if timeout is None else to_timeout(timeout)):
                    await fired(self._sync._signal)
        return self.is_set()

    @property
    def error(self) -> Error | None:
        """Why the event is set, or None."""
        return self._sync.error


class Owned(Bridge[O]):
    def __init__(self, core: Core, sync: O) -> None:
        super().__init__(core, sync)
        self.lost = Loss(sync.lost)

    @property
    def held(self) -> bool:
        """Whether it is still held. This reads the clock, and sends nothing."""
        return self._sync.held

    def check(self) -> None:
        """Raises unless it is still held."""
        self._sync.check()


class Fenced(Owned[F]):
    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._sync.token

    def _guard(self) -> api.Guard:
        return self._sync._guard()


class Block:
    """An `async with` block that a loss cancels, like `asyncio.timeout`. Its exit raises the loss."""

    _core: Core
    _sync: _owned.Block
    lost: Loss
    _task: asyncio.Task[object] | None = None
    _interrupted = False
    _closing = False
    """Whether the application has ended it, which cancels nothing."""

    def _releasable(self) -> _owned.Block:
        """Prepares its release by a transaction, which must not cancel the block."""
        self._closing = True
        return self._sync

    async def __aenter__(self) -> Self:
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        if task is None or self._task is not None:
            raise RuntimeError("the block must run in a task, and cannot be entered twice")
        self._task, self._cancelling = task, task.cancelling()
        self._sync.__enter__()
        self.lost._sync._signal.subscribe(lambda: self._closing or call_soon(loop, self._interrupt))
        return self

    def _interrupt(self) -> None:
        if self._task is not None and not self._closing:
            self._interrupted = self._task.cancel()

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._exit_one_of([self], True, raised)

    def _take_interruption(self, raised: BaseException | None) -> Error | None:
        """Withdraws the cancellation that a loss has caused. Returns the loss if the block ends with it."""
        loss = None
        if self._interrupted and self._task is not None:
            self._interrupted = False
            only_ours = self._task.uncancel() <= self._cancelling
            if only_ours and isinstance(raised, asyncio.CancelledError):
                loss = self.lost.error
        return loss

    @staticmethod
    async def _exit_one_of(blocks: Sequence["Block"], last: bool, raised: BaseException | None) -> None:
        """Handles an exit that belongs to one of the blocks. They end with the `last` exit."""
        own = [block for block in blocks if block._task is asyncio.current_task() and not block._closing]
        # A task that has left its only block must not be canceled while the hold is kept for others.
        for block in blocks if last else own if len(own) == 1 else ():
            block._closing = True
        loss = None
        for block in blocks:
            if last or block._task is asyncio.current_task():
                loss = block._take_interruption(raised) or loss
        ending = _owned.Candidates([block._sync for block in blocks], last)
        await run_to_end(blocks[0]._core, lambda: ending._exit(loss or raised))
        if loss is not None:
            raise loss from raised
