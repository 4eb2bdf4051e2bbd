"""The partitions of one member, and the run of the application's code on them."""

import copy
from collections.abc import Awaitable, Callable, Mapping
from functools import cached_property
from types import MappingProxyType

from .. import api
from .._grant.grants import Grant, Key
from .._grant.owned import Fenced, Owned
from .._grant.results import rejection
from .._grant.running import Running
from .._grant.work import is_orderly
from .._lease.lease import Lease
from .._runtime.signal import raise_if_fired
from .._values import number
from ..errors import Canceled, Error, InvalidArgument

Work = Callable[["Share"], Awaitable[object]]


def tokens_of(ranges: list[api.PartitionRange]) -> dict[int, int]:
    """Returns the token of each partition, in ascending order."""
    return {
        partition: number(each, "token")
        for each in sorted(ranges, key=lambda each: number(each, "first"))
        for partition in range(number(each, "first"), number(each, "last") + 1)
    }


class Partition(Owned):
    """A partition that this member owns. `lost` is set when its function must return.

    It can be the `guard` of a write, and fence SQL. After a rebalance or a stop, both work until that has
    returned, so it can save its offset.
    """

    def __init__(self, share: "Share", number: int) -> None:
        self.lost = share.lost
        self.name = share.name
        """That of the group."""
        self.number = number
        self.token = share.tokens[number]
        """The fencing token, which is higher than that of every earlier owner."""
        self._grant, self._running, self._lease = share._grant, share._running, share._lease
        self._core, self._ttl, self._generation = share._lease.core, share._lease.ttl, share._generation
        self._row = "partition", f"{self.name}/{number}"
        """The kind and name of its row in the SQL fence."""

    @property
    def namespace(self) -> str:
        """The address of the namespace that issued the token: `name@id`, or `default`."""
        address = self._core.addresses.get(self._core.config.namespace, self._core.config.namespace)
        return "default" if address.startswith("default@") else address

    @cached_property
    def _group(self) -> "Partition":
        """The holder of the group's row, by which a group with another number of partitions fences it."""
        if not self._generation:
            raise Error(f"group {self.name!r} has no generation; finalize the upgrade", "NOT_UPGRADED")
        group = copy.copy(self)
        group._row, group.token = ("group", self.name), self._generation
        return group

    def _check_held(self) -> None:
        if not self._grant.alive():
            raise_if_fired([self._grant.ended])

    def _guard(self) -> api.Guard:
        self._check_held()
        return {"partition": {"name": self.name, "partition": self.number, "token": self.token}}

    async def _verify(self) -> None:
        """Raises unless a linearizable read shows that the membership is current."""
        self._check_held()
        await self._lease.confirm([self._grant])
        self._check_held()

    def __repr__(self) -> str:
        return f"<Partition {self.number} of group {self.name!r}, token {self.token}>"


class Share(Fenced):
    """The partitions that this member owns. `lost` is set when the function must return.

    After a rebalance or a stop, the guards stay valid until it has returned, so it can save its offsets.
    """

    def __init__(self, lease: Lease, key: Key, ranges: list[api.PartitionRange], generation: int) -> None:
        grant = Grant(key._replace(slot=1), lease)  # the membership, which outlasts a rebalance
        grant.ended.subscribe(lease.ended.subscribe(grant.end_with_session))
        super().__init__(grant)
        self.name = key.name
        self._lease, self._generation, self._guards = lease, generation, dict[int, Partition]()
        self.tokens: Mapping[int, int] = MappingProxyType(tokens_of(ranges))
        """The fencing token of each partition."""
        self.partitions = tuple(self.tokens)
        """Their numbers, in ascending order."""
        self._running = Running(lease.supervisor, grant, self.lost._signal)
        self._running.observe("conclave.block", self.name, "partitions")
        self._running.observe_loss("conclave.block.lost", self.name, "partitions")

    def guard(self, partition: int) -> Partition:
        """Returns one partition, as the `guard` of a write or for the SQL fence."""
        if partition not in self.tokens:
            raise InvalidArgument(f"partition {partition!r} of group {self.name!r} is not in this share")
        return self._guards.get(partition) or self._guards.setdefault(partition, Partition(self, partition))

    async def _run(self, work: Work) -> Exception | None:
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
