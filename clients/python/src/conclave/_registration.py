"""The registration of an instance, kept alive across outages."""

import os
import threading
from collections import deque
from collections.abc import Mapping
from contextlib import suppress

from . import api
from ._call import Caller
from ._clock import Backoff
from ._discovery import Instance, Status, instance_from, to_status
from ._grants import Expiring
from ._lease import Lease
from ._log import log
from ._owned import Block, Loss
from ._signal import interrupted_by, raise_if_fired, uninterrupted, wait_any
from .errors import AlreadyExists, Closed, Error, Lost, NotFound


class Registration(Block):
    """An instance that stays registered until `close`. After an outage, it registers again.

    `lost` is set when it has ended permanently: it was closed, or another client has deregistered it.
    """

    def __init__(self, caller: Caller, instance: api.Instance, ttl: float) -> None:
        self._caller = caller
        self._ttl = ttl
        self._life = Expiring()
        self.lost = Loss(self._life)
        self._pid = os.getpid()
        self._lock = threading.Lock()  # serializes requests, and protects the fields below
        self._instance = instance
        self._name = f"instance {instance['id']!r} of service {instance['service']!r}"
        self._former: deque[int] = deque(maxlen=8)  # sessions that may still own the instance
        self._lease = self._register()
        self._stopped = caller.core.threads.spawn(self._keep)

    @property
    def instance(self) -> Instance:
        """The last known state. Changes by an administrator show within a third of the TTL."""
        return instance_from(self._instance)

    def update(
        self,
        *,
        status: Status | None = None,
        weight: int | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> None:
        """Changes the instance. An empty metadata value removes its entry."""
        change: api.UpdateInstanceRequest = {"metadata": dict(metadata or {})}
        if status is not None:
            change["status"] = to_status(status)
        if weight is not None:
            change["weight"] = weight
        if self._pid != os.getpid():
            raise Lost(f"{self._name} belongs to the parent process")
        raise_if_fired([self._life.ended])
        with self._lock:
            if status == "draining":  # also applies to the next registration, if this request fails
                self._instance = self._instance | {"status": change["status"]}
            self._lease.check()
            self._update(change)

    def drain(self) -> None:
        """Tells clients to send no new requests. The instance stays listed."""
        self.update(status="draining")

    def close(self) -> None:
        """Deregisters the instance."""
        if self._pid == os.getpid():
            self._life.ended.fire(Closed(f"{self._name} is deregistered", "RELEASED"))
            self._stopped.wait()

    def _leave(self) -> None:
        self.close()
        if isinstance(error := self.lost.error, Lost):
            raise error

    def _address(self, lease_id: int) -> api.DeregisterInstanceRequest:
        return {"service": self._instance["service"], "id": self._instance["id"], "leaseId": lease_id}

    def _update(self, change: api.UpdateInstanceRequest) -> None:
        request: api.UpdateInstanceRequest = {**change, **self._address(self._lease.id)}
        self._instance = self._caller(api.UPDATE_INSTANCE, request)["instance"]

    def _register(self) -> Lease:
        lease = Lease.open(self._caller, self._ttl)
        instance: api.Instance = self._instance | {"leaseId": lease.id, "card": self._caller.core.card}
        instance |= {"createRevision": 0, "modRevision": 0}
        if "createRevision" in self._instance and not instance.get("weight"):
            instance["status"] = "INSTANCE_STATUS_STARTING"  # a registration would turn the weight 0 into 1
        try:
            try:
                registered = self._caller(
                    api.REGISTER_INSTANCE, api.RegisterInstanceRequest(instance=instance)
                )
            except AlreadyExists:
                if not self._former:
                    raise
                self._remove_own_instance()
                registered = self._caller(
                    api.REGISTER_INSTANCE, api.RegisterInstanceRequest(instance=instance)
                )
            if instance.get("status") != self._instance.get("status"):
                restore = api.UpdateInstanceRequest(service=instance["service"], id=instance["id"])
                restore |= {"leaseId": lease.id, "weight": 0, "status": self._instance["status"]}
                registered = self._caller(api.UPDATE_INSTANCE, restore)
        except BaseException as error:
            if not isinstance(error, AlreadyExists):
                self._former.append(lease.id)
            with uninterrupted():  # the request may have taken effect, and close must outlast it
                lease.close()
            raise
        self._instance = registered["instance"]
        self._former.clear()
        self._former.append(lease.id)
        return lease

    def _remove_own_instance(self) -> None:
        for lease_id in self._former:
            with suppress(NotFound, AlreadyExists, Lost):  # that session does not own it
                self._caller(api.DEREGISTER_INSTANCE, self._address(lease_id))

    def _keep(self) -> None:
        ended, closing, backoff = self._life.ended, self._caller.core.closing, Backoff()
        try:
            while not (ended.fired or closing.fired):
                if self._lease.alive() and wait_any((ended, self._lease.ended), self._ttl / 3):
                    continue
                try:
                    with interrupted_by(ended, closing), self._lock:
                        self._refresh()
                    backoff.failures = 0
                except Error as error:
                    if not (ended.fired or closing.fired):
                        log.warning("cannot keep %s registered; retrying: %s", self._name, error)
                        wait_any((ended, closing), backoff.next())
        finally:
            ended.fire(closing.error or Lost(f"{self._name} can no longer be kept registered"))
            self._lease.close()

    def _refresh(self) -> None:
        if not self._lease.alive():
            self._lease = self._register()
            log.info("%s is registered again", self._name)
            return
        try:
            # An empty update reads the instance, and needs no read permission.
            with interrupted_by(self._lease.ended):
                self._update({})
        except (NotFound, AlreadyExists, Lost):
            self._lease.check()
            try:
                self._caller(api.GET_LEASE, api.GetLeaseRequest(leaseId=self._lease.id))
            except Error as error:
                self._lease.end_if_gone(error)
                raise
            log.warning("another client has deregistered %s", self._name)
            self._life.ended.fire(Lost(f"another client has deregistered {self._name}"))

    def __repr__(self) -> str:
        return f"<Registration: {self._name}>"
