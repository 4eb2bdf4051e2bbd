"""Barriers and partition groups."""

from collections.abc import Awaitable, Callable
from contextvars import copy_context
from operator import methodcaller

from .. import _barrier, api
from .._partitions import partitions as _partitions
from .._partitions import share as _share
from .._partitions.owners import Ownership
from .._rpc.core import Core
from .._runtime.signal import Signal
from .._runtime.steps import Steps, steps_of
from .._values import Data
from ..errors import Canceled
from ._bridge import Bridge, Stream, run
from ._holds import Reusable
from ._owned import Block, Fenced, Owned
from ._tasks import Tasks, final_outcome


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
        """Returns one partition, as the `guard` of a write or for the SQL fence."""
        return self._sync.guard(partition)


class Partition(Owned[_share.Partition]):
    """A partition that this member owns. It guards writes and fences SQL, also after a rebalance."""

    def __init__(self, core: Core, sync: _share.Partition) -> None:
        super().__init__(core, sync)
        self.name = sync.name
        """That of the group."""
        self.number = sync.number
        self.token = sync.token
        """The fencing token, which is higher than that of every earlier owner."""
        self.namespace = sync.namespace

    def _guard(self) -> api.Guard:
        return self._sync._guard()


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

    async def run_each(self, work: Callable[[Partition], Awaitable[object]]) -> None:
        """Joins the group, and awaits `work(partition)` in a task for each partition that this member owns.

        A rebalance cancels only the tasks of the partitions that move. If the caller is canceled, `run_each`
        cancels all, waits for them and leaves the group. See conclave.Partitions.run_each.
        """
        core, tasks = self._core, Tasks(self._core)

        async def call(share: _share.Share) -> object:
            try:
                return await final_outcome(work(Partition(core, share.guard(share.partitions[0]))))
            finally:  # the tasks that it has left must end before the next call
                share.lost._signal.fire(Canceled("the call has ended"))

        async def serve(share: _share.Share) -> object:
            share._running.patience = self._sync._lifetime.ttl / 2
            follow = methodcaller("follow", share.lost._signal)
            return await tasks.run(lambda: call(share), share, follow, watched=True)

        def spawn(steps: Callable[[], Steps[None]]) -> Signal:
            return core.tasks.spawn(steps(), context.copy())

        context = copy_context()
        await tasks.serve(tasks.watching(self._sync._run_each(serve, spawn, tasks.stop._signal)))

    def partition_of(self, key: Data) -> int:
        """Returns the partition of a key, which is the same in every client. It sends nothing."""
        return self._sync.partition_of(key)

    def observe(self) -> Stream[Ownership]:
        """Yields the owner of every partition, and then each change. See conclave.Partitions.observe."""
        return Stream(self._core, lambda: steps_of(_partitions.Partitions.observe)(self._sync))
