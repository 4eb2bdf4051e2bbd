"""Service discovery."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from operator import attrgetter
from typing import Literal, TypeVar, cast, get_args

from .. import api
from .._rpc.call import Caller
from .._rpc.stream import REOPEN_IDLE, Feed, Stream
from .._runtime.signal import Signal
from ..errors import InvalidArgument

T = TypeVar("T")

Status = Literal["starting", "serving", "warning", "draining", "down"]

_STATUS_PREFIX = "INSTANCE_STATUS_"


@dataclass(frozen=True, slots=True)
class Instance:
    """One running copy of a service. Send new requests only to instances that are "serving"."""

    service: str
    id: str
    address: str
    status: Status
    weight: int
    zone: str
    metadata: dict[str, str]


def to_status(status: Status) -> api.InstanceStatus:
    if status not in get_args(Status):
        raise InvalidArgument(f"status must be one of {get_args(Status)}, not {status!r}")
    return cast(api.InstanceStatus, _STATUS_PREFIX + status.upper())


def instance_from(found: api.Instance) -> Instance:
    return Instance(
        service=found.get("service", ""),
        id=found.get("id", ""),
        address=found.get("address", ""),
        status=cast(Status, found.get("status", "SERVING").removeprefix(_STATUS_PREFIX).lower()),
        weight=found.get("weight", 0),
        zone=found.get("zone", ""),
        metadata=found.get("metadata", {}),
    )


async def list_instances(caller: Caller, service: str) -> list[Instance]:
    instances: list[Instance] = []
    request: api.ListInstancesRequest = {"service": service, "limit": 1000}
    while True:
        response = await caller(api.LIST_INSTANCES, request)
        instances += map(instance_from, response.get("instances", []))
        if not response.get("more"):
            return instances
        request |= {"afterService": service, "afterId": instances[-1].id}


class _View:
    """The instances of a service, according to the responses of a stream."""

    def __init__(self) -> None:
        self._instances: list[Instance] | None = None  # sorted by ID

    def apply(self, response: api.WatchInstancesResponse) -> Iterator[list[Instance]]:
        before, snapshot = self._instances, response.get("snapshot")
        instances = self._instances = [] if snapshot or before is None else before
        changed = [_change(instances, change) for change in response.get("changes", [])]
        if any(changed) if instances is before else instances != before:
            yield instances.copy()


def _change(instances: list[Instance], change: api.InstanceChange) -> bool:
    """Applies a change to a sorted list, and reports whether it had an effect."""
    instance = instance_from(change["instance"])
    start = bisect_left(instances, instance.id, key=attrgetter("id"))
    old = [each for each in instances[start : start + 1] if each.id == instance.id]
    new = instances[start : start + len(old)] = [] if change.get("removed") else [instance]
    return old != new


async def watch_instances(caller: Caller, service: str, stop: Signal) -> Stream[list[Instance]]:
    return await watch_service(caller, service, stop, _View().apply)


async def watch_service(
    caller: Caller, service: str, stop: Signal, convert: Callable[[api.WatchInstancesResponse], Iterable[T]]
) -> Stream[T]:
    feed = Feed(caller.core, api.WATCH_INSTANCES, lambda: {"service": service}, idle=REOPEN_IDLE)
    return await Stream(feed, convert, stop)._fill(caller.deadline())
