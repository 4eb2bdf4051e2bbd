"""Losses as asyncio sees them."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from types import TracebackType
from typing import Self, TypeVar

from .. import api
from .._grant import owned as _owned
from .._grant.running import Running, leave
from .._grant.work import is_orderly
from .._rpc.core import Core
from .._runtime.log import log
from .._values import Seconds, to_timeout
from ..errors import Error
from ._bridge import Bridge, fired, run
from ._cancel import Canceler, Recorder, is_canceled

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
    _canceler: Canceler | None = None
    _closing = False
    """Whether the application has ended it, which cancels nothing."""

    def _releasable(self) -> _owned.Block:
        """Prepares its release by a transaction, which must not cancel the block."""
        self._closing = True
        return self._sync

    @property
    def _running(self) -> Running | None:
        return self._sync._running if isinstance(self._sync, _owned.Fenced) else None

    async def __aenter__(self) -> Self:
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        if task is None or self._canceler is not None:
            raise RuntimeError("the block must run in a task, and cannot be entered twice")
        self._sync._begin(lambda: loop.is_closed() and not task.done())
        self._canceler = Canceler(task, self._running, lambda: not self._closing)
        self._pace(self._canceler)
        self._canceler.enclose()
        self._canceler.follow(self.lost._sync._signal)
        if self._running is not None:
            Recorder.install(loop)
            task.add_done_callback(self._warn_of_orphan)
            self._running.observation.enter()
        return self

    def _pace(self, canceler: Canceler) -> None:
        """Sets how often a block without a grant of its own is canceled."""

    def _warn_of_orphan(self, _: object) -> None:
        if not self._closing and self._running is not None:
            log.warning(
                "the task that entered the block of %s has ended, so a loss cannot cancel the block; "
                "enter it in the task that runs it, or watch `lost`",
                self._running.grant.key,
            )

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._exit_one_of([self], True, raised)

    def _is_in(self, task: object) -> bool:
        return self._canceler is not None and self._canceler.task is task

    def _stop_canceling(self) -> None:
        self._closing = True
        if self._canceler is not None:
            self._canceler.end()
            self._canceler.task.remove_done_callback(self._warn_of_orphan)

    def _take_interruption(self, raised: BaseException | None) -> Error | None:
        """Withdraws the cancellations that a loss has caused. Returns the loss if the block ends with it."""
        canceled = self._canceler and self._canceler.withdraw()
        return self.lost.error if canceled and isinstance(raised, asyncio.CancelledError) else None

    @staticmethod
    async def _exit_one_of(blocks: Sequence["Block"], last: bool, raised: BaseException | None) -> None:
        """Handles an exit that belongs to one of the blocks. They end with the `last` exit."""
        core, task, loss = blocks[0]._core, asyncio.current_task(), None
        own = [block for block in blocks if block._is_in(task) and not block._closing]
        # A task that has left its only block must not be canceled while the hold is kept for others.
        for block in blocks if last else own if len(own) == 1 else ():
            block._stop_canceling()
        for block in blocks:
            if last and block._running is not None and is_canceled():
                block._running.work.canceled = True
            if last or block._is_in(task):
                loss = block._take_interruption(raised) or loss
        _owned.mark_ran(loss or raised)
        ending = _owned.Candidates([block._sync for block in blocks], last)
        for each in (block._sync for block in blocks if last):
            if isinstance(each, _owned.Fenced) and not each._work_left(is_orderly(raised)):
                each._running.stop()
        for block in reversed(blocks) if last else ():
            block._sync._observation.exit()
        leave([block._running for block in blocks if last])
        await run(core, ending._exit(loss or raised), cancels=False)
        if loss is not None:
            raise loss from raised
