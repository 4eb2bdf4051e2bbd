"""Barriers and partition groups."""

from collections.abc import Awaitable, Callable

from .. import _barrier
from .._partitions import partitions as _partitions
from .._partitions import share as _share
from .._rpc.core import Core
from .._runtime.steps import steps_of
from ._bridge import Bridge, run
from ._holds import Reusable
from ._owned import Block, Fenced
from ._tasks import Tasks


class Round(Fenced[_barrier.Round], Block):
    """A round of a barrier that this process is in. `token` is its number."""

    _sync: _barrier.Round

    async def leave(self, *, wait: bool = True) -> None:
        """Leaves the round, and waits until all others have left. Further calls do nothing."""
        self._closing = True
        await run(self._core, steps_of(_barrier.Round.leave)(self._sync, wait=wait))

    async def give_up(self) -> None:
        """Leaves the round as a lost party, to which the barrier's `on_loss` applies."""
        self._closing = True
        await run(self._core, self._sync._give_up(), cancels=False)


class Barrier(Reusable[_barrier.Barrier, Round]):
    """Makes parties start and finish a step together. A broken round cancels the `async with` block."""

    async def enter(self) -> Round:
        """Waits until all parties have entered. The caller must leave the round, or give it up."""
        return Round(self._core, await run(self._core, self._sync._acquire(), _barrier.Round._give_up))

    _acquire = enter


class Share(Fenced[_share.Share]):
    """The partitions that this member owns. Its guards stay valid while it cleans up after a rebalance."""

    def __init__(self, core: Core, sync: _share.Share) -> None:
        super().__init__(core, sync)
        self.name = sync.name
        self.partitions = sync.partitions
        """Their numbers, in ascending order."""
        self.tokens = sync.tokens
        """The fencing token of each partition."""

    def guard(self, partition: int) -> _share.Partition:
        """Returns the `guard` for a write that only the owner of the partition may make."""
        return self._sync.guard(partition)


class Partitions(Bridge[_partitions.Partitions]):
    """A group whose members divide numbered partitions among them."""

    async def run(self, work: Callable[[Share], Awaitable[object]]) -> None:
        """Joins the group, and awaits `work(share)` with each share of this member that is not empty.

        A rebalance or a loss cancels `work`. If it returns or raises before that, or the caller is canceled,
        `run` leaves the group and does the same. See conclave.Partitions.run.
        """
        tasks = Tasks(self._core)

        async def serve(share: _share.Share) -> object:
            share._running.patience = self._sync._lifetime.ttl / 2  # it keeps its share while it cleans up
            signal = share.lost._signal
            return await tasks.run(lambda: work(Share(self._core, share)), share, lambda c: c.follow(signal))

        await tasks.serve(self._sync._run(serve, tasks.stop._signal))
