"""The work that a block has handed to other threads, and that outlasts its code if it stops waiting."""

from collections.abc import Callable, Iterable
from concurrent.futures import Future
from typing import Any

from ._signal import Signal


def end_of(future: Future[Any]) -> Signal:
    """Returns a signal for the end of a future. Unlike `futures.wait`, it notices a cancellation at once."""
    done = Signal()
    future.add_done_callback(lambda _: done.fire())
    return done


def wait_for_all(futures: Iterable[Future[Any]]) -> None:
    for future in futures:
        end_of(future).wait()


def is_orderly(raised: BaseException | None) -> bool:
    """Reports whether code has ended by itself, and not by an interruption such as a cancellation."""
    return raised is None or isinstance(raised, Exception)


class Work:
    """The futures of one block. Like Signal, it takes no lock."""

    def __init__(self) -> None:
        self._open: dict[Future[Any], Callable[[], bool]] = {}
        self._left: list[Future[Any]] | None = None

    def add(self, future: Future[Any], awaited: Callable[[], bool] = lambda: True) -> None:
        """`awaited` is false for work that the block has only started, and never waited for."""
        self._open[future] = awaited
        future.add_done_callback(lambda _: self._open.pop(future, None))

    def is_open(self) -> bool:
        return bool(self._open)

    def left(self, orderly: bool) -> list[Future[Any]]:
        """Returns what is still queued or running of the work that was open at the first call.

        Unless the code has ended in an `orderly` way, it may have been waiting for any of it: the
        cancellation of `shield` or `wait` leaves no trace in the tasks that they waited for.
        """
        if self._left is None:
            self._left = [future for future, awaited in self._open.copy().items() if not orderly or awaited()]
        return [future for future in self._left if not future.done()]
