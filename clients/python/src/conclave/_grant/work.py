"""The work that a block has handed to other threads or tasks, and that outlasts its code."""

from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from .._runtime.signal import Signal


def end_of(future: Future[Any]) -> Signal:
    """Returns a signal for the end of a future. Unlike `futures.wait`, it notices a cancellation at once."""
    done = Signal()
    future.add_done_callback(lambda _: done.fire())
    return done


def is_orderly(raised: BaseException | None) -> bool:
    """Reports whether code has ended by itself, and not by a cancellation, a timeout or the like."""
    chain = (raised, getattr(raised, "__context__", None))
    cut_short = any(isinstance(each, TimeoutError | ExceptionGroup) for each in chain)
    return isinstance(raised, Exception | None) and not cut_short


class Work:
    """The calls and tasks of one block. Like Signal, it takes no lock."""

    def __init__(self) -> None:
        self.canceled = False
        """Whether the client has canceled the block's code."""
        self.failed_at = 0.0
        """When one of its tasks or gathers has last failed."""
        self.stopping = Signal()
        """Fires when the code has ended after a signal. From then on, all its work counts."""
        self._open: dict[Signal, Callable[[bool], bool]] = {}
        self._left: list[Signal] | None = None

    def add(self, done: Signal, counts: Callable[[bool], bool] = lambda orderly: True) -> None:
        """`counts` is told whether the block's code has ended by itself."""
        self._open[done] = counts
        done.subscribe(lambda: self._open.pop(done, None))

    def is_open(self) -> bool:
        return any(counts(False) for counts in self._open.copy().values())

    def left(self, orderly: bool = False, signaled: bool = False) -> list[Signal]:
        """Returns the ends of the work that still counts. The first call says how the code has ended."""
        if self._left is None:
            if signaled:
                self.stopping.fire()
            self._left = [done for done, counts in self._open.copy().items() if counts(orderly)]
        if self.stopping.fired:
            return [done for done, counts in self._open.copy().items() if counts(False)]
        return [done for done in self._left if not done.fired]
