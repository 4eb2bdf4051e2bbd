"""The owners of a group's partitions, as an observer sees them."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from .. import api
from .._values import Payload, from_value, number


@dataclass(frozen=True, slots=True)
class PartitionOwner(Payload):
    """The member that owns a partition, with that partition's fencing token."""

    value: bytes
    token: int
    identity: str

    def _payload(self) -> bytes:
        return self.value


class Ownership(NamedTuple):
    """A partition, and its owner or None."""

    partition: int
    owner: PartitionOwner | None


class Owners:
    """Skips what a new stream repeats. A recreated cluster repeats tokens, but not leases."""

    def __init__(self) -> None:
        self._shown: dict[int, tuple[int, int]] = {}

    def changes(self, response: api.ObserveGroupResponse) -> Iterator[Ownership]:
        for member in response.get("owners", []):
            lease, value = number(member, "leaseId"), from_value(member.get("value"))
            identity = member.get("card", {}).get("identity", "")
            for each in member["partitions"]:
                token = number(each, "token")
                owner = PartitionOwner(value, token, identity) if lease else None
                for partition in range(number(each, "first"), number(each, "last") + 1):
                    if self._shown.get(partition) != (lease, token):
                        self._shown[partition] = lease, token
                        yield Ownership(partition, owner)
