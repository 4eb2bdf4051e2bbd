"""The partitions of one member, and the run of the application's code on them."""

from collections.abc import Awaitable, Callable, Mapping
from types import MappingProxyType

from .. import api
from .._grant.grants import Grant, Key
from .._grant.owned import Fenced
from .._grant.results import rejection
from .._grant.running import Running
from .._grant.work import is_orderly
from .._lease.lease import Lease
from .._runtime.signal import raise_if_fired
from .._values import number
from ..errors import Canceled, InvalidArgument


class Partition:
    """The guard of one partition."""

    def __init__(self, share: "Share", number: int) -> None:
        self._running = share._running
        self._message = api.PartitionGuard(name=share.name, partition=number, token=share.tokens[number])

    def _guard(self) -> api.Guard:
        if not (grant := self._running.grant).alive():
            raise_if_fired([grant.ended])
        return {"partition": self._message}


class Share(Fenced):
    """The partitions that this member owns. `lost` is set when the function must return.

    After a rebalance or a stop, the guards stay valid until it has returned, so it can save its offsets.
    """

    def __init__(self, lease: Lease, key: Key, member: api.GroupMember) -> None:
        grant = Grant(key, lease)  # not one of the session's, which would end with a rebalance
        grant.ended.subscribe(lease.ended.subscribe(grant.end_with_session))
        super().__init__(grant)
        self.name = key.name
        self.tokens: Mapping[int, int] = MappingProxyType(
            {
                partition: number(each, "token")
                for each in sorted(member["partitions"], key=lambda each: number(each, "first"))
                for partition in range(number(each, "first"), number(each, "last") + 1)
            }
        )
        """The fencing token of each partition."""
        self.partitions = tuple(self.tokens)
        """Their numbers, in ascending order."""
        self._running = Running(lease.supervisor, grant, self.lost._signal)
        self._running.observe("conclave.block", self.name, "partitions")
        self._running.observe_loss("conclave.block.lost", self.name, "partitions")

    def guard(self, partition: int) -> Partition:
        """Returns the `guard` for a write that only the owner of the partition may make."""
        if partition not in self.tokens:
            raise InvalidArgument(f"partition {partition!r} of group {self.name!r} is not in this share")
        return Partition(self, partition)

    async def _run(self, work: Callable[["Share"], Awaitable[object]]) -> Exception | None:
        """Runs the block to its end, and returns its failure. It raises what no signal can explain."""
        raised: BaseException | None = None
        try:
            try:
                result = await work(self) if self._running.begin() else None
            except Exception as error:
                return (raised := error)
            if raised := rejection(result):
                raise raised
            return None
        except BaseException as error:
            raised = error
            raise
        finally:
            await self._await_work(is_orderly(raised))
            self._running.stop()
            if self._grant.alive():
                self._grant.ended.fire(self._grant.key.released())
            signaled = isinstance(raised, Canceled)
            self._running.observation.end_block(self._grant.ended.error, None if signaled else raised)
            await self._running.finish()
