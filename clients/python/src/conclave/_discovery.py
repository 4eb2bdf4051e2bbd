"""Service discovery."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal, cast, get_args

from . import api
from ._call import Caller
from ._signal import Signal
from ._stream import REOPEN_IDLE, Feed, Stream
from .errors import InvalidArgument

Status = Literal["starting", "serving", "warning", "draining", "down"]

_STATUS_PREFIX = "INSTANCE_STATUS_"


@dataclass(frozen=True, slots=True)
class Instance:
    """One running copy of a service. Send new requests only to those that are "serving"."""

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


def list_instances(caller: Caller, service: str) -> list[Instance]:
    instances: list[Instance] = []
    request: api.ListInstancesRequest = {"service": service, "limit": 1000}
    while True:
        response = caller(api.LIST_INSTANCES, request)
        instances += map(instance_from, response.get("instances", []))
        if not response.get("more"):
            return instances
        request |= {"afterService": service, "afterId": instances[-1].id}


class _View:
    """The instances of a service, according to the responses of a stream."""

    def __init__(self) -> None:
        self._instances: dict[str, Instance] | None = None

    def apply(self, response: api.WatchInstancesResponse) -> Iterator[list[Instance]]:
        instances = {} if response.get("snapshot") else dict(self._instances or {})
        for change in response.get("changes", []):
            instance = instance_from(change["instance"])
            if change.get("removed"):
                instances.pop(instance.id, None)
            else:
                instances[instance.id] = instance
        if instances != self._instances:
            self._instances = instances
            yield [instances[key] for key in sorted(instances)]


def watch_instances(caller: Caller, service: str, stop: Signal) -> Stream[list[Instance]]:
    feed = Feed(caller.core, api.WATCH_INSTANCES, lambda: {"service": service}, idle=REOPEN_IDLE)
    return Stream(feed, _View().apply, stop)._fill(caller.deadline())
