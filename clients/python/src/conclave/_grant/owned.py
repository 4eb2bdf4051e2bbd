"""What sessions, holds, terms and jobs have in common."""

from collections.abc import Callable, Sequence
from types import TracebackType
from typing import Self

from .. import api
from .._observer import UNOBSERVED, Observation
from .._rpc.core import Core
from .._runtime.clock import MAX_SLEEP, now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import block, until
from .._values import Seconds, to_timeout
from ..errors import (
    Canceled,
    Error,
    LockLost,
    LockLostAfterBlock,
    Lost,
    LostAfterBlock,
    SessionLost,
    SessionLostAfterBlock,
)
from .blocks import end_of_statement, observed
from .grants import Expiring, Grant
from .running import Running, open_blocks


class Loss:
    """An event that is set when the owner must stop: after a loss, a release, or a request to stop."""

    _poll = MAX_SLEEP
    """How often a wait reads the clock."""

    def __init__(self, source: Expiring) -> None:
        self._source = source
        self._signal = Signal()
        source.ended.subscribe(self._follow_source)

    def _follow_source(self) -> None:
        self._signal.fire_like(self._source.ended)

    def is_set(self) -> bool:
        if not self._source.alive() and not self._signal.fired:
            self._follow_source()
        return self._signal.fired

    def wait(self, timeout: Seconds | None = None) -> bool:
        """Waits until the event is set. Returns False after the timeout."""
        deadline = now() + to_timeout(timeout)
        while not self.is_set() and (left := deadline - now()) > 0:
            self._signal.wait(min(left, self._poll))
        return self.is_set()

    @property
    def error(self) -> Error | None:
        """Why the event is set, or None."""
        return self._signal.error if self.is_set() else None


class Owned:
    def __init__(self, source: Expiring) -> None:
        self.lost = Loss(source)

    @property
    def held(self) -> bool:
        """Whether it is still held. This reads the clock, and sends nothing."""
        return not self.lost.is_set()

    def check(self) -> None:
        """Raises unless it is still held."""
        if error := self.lost.error:
            raise error


class Fenced(Owned):
    """A hold, term or job: something that can be the `guard` of a write."""

    _running: Running

    def __init__(self, grant: Grant) -> None:
        super().__init__(grant)
        self._grant = grant
        self._keys = [grant.key]
        """A hold of several locks has further keys."""

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._grant.key.token

    def _work_left(self, orderly: bool = False) -> list[Signal]:
        """Decides whether a block whose own code is over has ended: it has once this work is done.

        Every way out of a block must ask before it gives up the grant. The first call, which says whether
        the end of the code was `orderly`, fixes the work that counts, and signals it.
        """
        if self._running.stopped.fired:
            return []
        signaled = self.lost.is_set() or any(each.work.canceled for each in open_blocks())
        work = self._running.work.left(orderly, signaled)
        if work and self.lost._signal.fire(Canceled("the block has ended, except for its threads")):
            log.warning("%s is kept until the threads of its block have ended", self._grant.key)
        return work

    async def _await_work(self, orderly: bool = False) -> None:
        while work := self._work_left(orderly):
            await until(work[:1], MAX_SLEEP)  # the task of a closed event loop never ends

    def _guard(self) -> api.Guard:
        if not self._grant.alive():
            raise_if_fired([self._grant.ended])
        return self._grant.key.guard()

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: {self._grant.key}, token {self.token}, held={self.held}>"


def mark_ran(error: BaseException | None) -> None:
    """Records that an error leaves a block that had started. Each raise has its own copy of a loss."""
    if isinstance(error, Error):
        error.ran = True
    elif isinstance(error, BaseExceptionGroup):
        for each in error.exceptions:
            mark_ran(each)


def after_block(error: Error) -> Error:
    """Returns the error for the exit of a block that has returned normally."""
    mark_ran(error)
    if not isinstance(error, Lost) or isinstance(error, LostAfterBlock):
        return error
    kinds = {LockLost: LockLostAfterBlock, SessionLost: SessionLostAfterBlock}
    return kinds.get(type(error), LostAfterBlock)(str(error), error.reason, error.info)


class Block:
    """A context manager whose exit reports a loss, unless the block has raised an exception itself."""

    lost: Loss
    _core: Core
    _left = False
    """Whether the block has ended, or may have."""
    _loss: Error | None = None
    """What its exit has found."""

    def _begin(self, gone: Callable[[], bool] | None) -> None:
        """Raises unless the block may start. `gone` reports that it has ended without an exit."""

    @property
    def _observation(self) -> Observation:
        return UNOBSERVED

    def _note_outcome(self, raised: BaseException | None) -> None:
        """Is told how the code has ended, before `_leave`."""

    async def _leave(self) -> None:
        """Gives up the block's grant. Raises if the grant had ended before."""
        raise NotImplementedError

    def _recover(self) -> None:
        """Gives up what the block has held, without waiting."""
        raise NotImplementedError

    async def _exit(self, raised: BaseException | None) -> None:
        if isinstance(raised, GeneratorExit) and self._core.threads.is_current():
            self._recover()  # a generator is collected on a thread that may guard a deadline
            return
        self._left = True
        self._note_outcome(raised)
        mark_ran(raised)
        try:
            await self._leave()
        except Error as error:
            self._loss = error
            if raised is None:
                raise after_block(error) from None
            if str(error) != str(raised):
                raised.add_note(f"conclave: {error}")

    def __enter__(self) -> Self:
        self._begin(end_of_statement())
        self._observation.enter()
        return self

    @observed
    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._observation.exit()
        block(self._exit(raised))


class Candidates(Block):
    """The blocks to which an exit may belong. They end with the `last` exit.

    Each exit reports the loss of any of them, because it may be its own.
    """

    def __init__(self, blocks: Sequence[Block], last: bool) -> None:
        self._blocks = blocks
        self._last = last
        self._core = blocks[0]._core

    def _recover(self) -> None:
        for each in self._blocks if self._last else ():
            each._recover()

    def _note_outcome(self, raised: BaseException | None) -> None:
        for each in self._blocks:
            each._note_outcome(raised)

    async def _leave(self) -> None:
        errors = list[Error]()
        for each in self._blocks:
            each._left = True
            try:
                if self._last:
                    await each._leave()
                elif isinstance(loss := each.lost.error, Lost):
                    raise loss
            except Error as error:
                errors.append(error)
        if errors:
            raise errors[0]
