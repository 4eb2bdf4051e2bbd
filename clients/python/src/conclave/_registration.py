"""The registration of an instance, kept alive across outages."""

import os
import signal
from collections.abc import Callable, Mapping
from types import FrameType
from typing import cast

from . import api
from ._call import Caller
from ._clock import Backoff
from ._discovery import Instance, Status, instance_from, to_status
from ._grants import Expiring
from ._health import Checker
from ._lease import Lease
from ._lifetime import Lifetime
from ._log import log
from ._os_signals import STOP_SIGNALS, Handlers, handled_by_event_loop
from ._owned import Block, Loss
from ._patching import Mutex
from ._signal import Signal, interrupted_by, raise_if_fired, uninterrupted, wait_any
from ._values import Seconds, check_seconds
from .errors import AlreadyExists, Closed, Error, InvalidArgument, Lost, NotFound, Unauthenticated

_DRAIN_TIMEOUT = 3.0
# The pause after an error that needs an operator. Frequent wrong passwords would lock out the right one.
_REJECTED_PAUSE = 30.0
# How many sessions of failed attempts are remembered as possible owners of the instance.
_MAX_FAILED = 8


class Registration(Block):
    """An instance that stays registered until `close`. After an outage, it registers again.

    `lost` is set when it has ended permanently: it was closed, or another client has deregistered it.
    """

    def __init__(
        self,
        caller: Caller,
        instance: api.Instance,
        lifetime: Lifetime,
        background: bool,
        check: Callable[[], object] | None,
        every: float,
    ) -> None:
        self._caller = caller
        self._lifetime = lifetime
        self._life = Expiring()
        self.lost = Loss(self._life)
        self._pid = os.getpid()
        self._lock = Mutex()  # serializes requests, and protects the fields below
        self._instance = instance
        self._name = f"instance {instance['id']!r} of service {instance['service']!r}"
        self._former: list[int] = []  # sessions that may still own the instance, oldest first
        self._lease: Lease | None = None  # until the first registration
        self._standby: Lease | None = None  # a session that waits for the ID
        self._background = background
        if not background:
            self._lease = self._register()
        self._stopped = caller.core.threads.spawn(self._keep)
        if check is not None:
            checker = Checker(caller.core, check, every, self._life.ended)
            caller.core.threads.spawn(lambda: checker.run(self._report_health))

    @property
    def registered(self) -> bool:
        """Whether this process has the instance in the registry now."""
        return not self._life.ended.fired and self._lease is not None and self._lease.alive()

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
        with self._lock.get():
            if self._lease is None:
                merged = self._instance["metadata"] | change["metadata"]
                self._instance = self._instance | cast(api.Instance, change)
                self._instance["metadata"] = {name: value for name, value in merged.items() if value}
                return
            if status == "draining":  # also applies to the next registration, if this request fails
                self._instance = self._instance | {"status": change["status"]}
            self._lease.check()
            self._update(self._lease, change)

    def drain(self) -> None:
        """Tells clients to send no new requests. The instance stays listed."""
        self.update(status="draining")

    def drain_on_signals(self, *signals: signal.Signals, delay: Seconds = 1) -> None:
        """Holds back the first of these signals until the instance has drained for `delay`.

        The default signals are SIGINT and SIGTERM, and a second one skips the wait. Call it in the main
        thread, after the web server has installed its own handlers.
        """
        if any(map(handled_by_event_loop, signals or STOP_SIGNALS)):
            raise RuntimeError("the event loop handles the signal; call `drain` in its handler instead")
        seconds, threads, ended = check_seconds("delay", delay), self._caller.core.threads, self._life.ended
        numbers, received, passed = list[int](), Signal(), Signal()

        def handle(number: int, frame: FrameType | None) -> None:
            numbers.append(number)
            if ended.fired or not received.fire():
                passed.fire()
                handlers.call_previous(number, frame)

        def drain() -> None:
            try:
                self.drain()
            except Error as error:
                log.warning("cannot drain %s before the process stops: %s", self._name, error)

        def relay() -> None:
            wait_any((received, ended))
            if received.fired:
                try:
                    threads.spawn(drain).wait(_DRAIN_TIMEOUT)
                    passed.wait(seconds)
                finally:
                    if not passed.fired:
                        os.kill(os.getpid(), numbers[0])

        handlers = Handlers(signals, handle)
        threads.spawn(relay)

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

    def _report_health(self, status: Status, problem: str) -> None:
        try:
            with interrupted_by(self._life.ended), self._lock.get():
                if self.instance.status in (status, "draining"):
                    return
                if problem:
                    log.warning("%s is down, because its health check fails: %s", self._name, problem)
                else:
                    log.info("%s is serving, because its health check passes", self._name)
                if self._lease is not None and self._lease.alive():
                    with interrupted_by(self._lease.ended):
                        self._update(self._lease, {"status": to_status(status)})
                else:
                    self._instance = self._instance | {"status": to_status(status)}
        except Error as error:
            if not self._life.ended.fired:
                log.warning("the status of %s is stale until the next check: %s", self._name, error)

    def _update(self, lease: Lease, change: api.UpdateInstanceRequest) -> None:
        request: api.UpdateInstanceRequest = {**change, **self._address(lease.id)}
        self._instance = self._caller(api.UPDATE_INSTANCE, request)["instance"]

    def _register(self) -> Lease:
        lease, self._standby = self._standby, None
        if lease is None or not lease.alive():
            lease = Lease.open(self._caller, self._lifetime)
        instance: api.Instance = self._instance | {"leaseId": lease.id, "card": self._caller.core.card}
        instance |= {"createRevision": 0, "modRevision": 0}
        if not instance.get("weight"):
            instance["status"] = "INSTANCE_STATUS_STARTING"  # a registration would turn the weight 0 into 1
        try:
            request = api.RegisterInstanceRequest(instance=instance, formerLeaseIds=list(self._former))
            registered = self._caller(api.REGISTER_INSTANCE, request)
            if not instance.get("weight"):
                restore = api.UpdateInstanceRequest(service=instance["service"], id=instance["id"])
                restore |= {"leaseId": lease.id, "weight": 0, "status": self._instance["status"]}
                registered = self._caller(api.UPDATE_INSTANCE, restore)
        except BaseException as error:
            if not isinstance(error, AlreadyExists):
                self._former.append(lease.id)
                del self._former[1:-_MAX_FAILED]  # the first one is the last known owner
            elif self._background:
                self._former.clear()
                self._standby = lease
                raise
            with uninterrupted():  # the request may have taken effect, and close must outlast it
                lease.close()
            raise
        self._instance = registered["instance"]
        self._former = [lease.id]
        return lease

    def _keep(self) -> None:
        ended, closing, backoff = self._life.ended, self._caller.core.closing, Backoff()
        try:
            while not (ended.fired or closing.fired):
                lease = self._standby or self._lease
                if lease is not None and lease.alive() and wait_any((ended, lease.ended), lease.ttl / 3):
                    continue
                try:
                    with interrupted_by(ended, closing), self._lock.get():
                        self._refresh()
                    backoff.failures = 0
                except Error as error:
                    if self._standby is not None:
                        if self._standby is not lease:
                            log.info("waiting for another process to give up %s", self._name)
                    elif not (ended.fired or closing.fired):
                        log.warning("cannot keep %s registered; retrying: %s", self._name, error)
                        rejected = isinstance(error, InvalidArgument | Unauthenticated)
                        wait_any((ended, closing), _REJECTED_PAUSE if rejected else backoff.next())
        finally:
            ended.fire(closing.error or Lost(f"{self._name} can no longer be kept registered"))
            for lease in filter(None, (self._lease, self._standby)):
                lease.close()

    def _refresh(self) -> None:
        if self._lease is None or not self._lease.alive():
            self._lease = self._register()
            log.info("%s is registered", self._name)
            return
        try:
            # An empty update reads the instance, and needs no read permission.
            with interrupted_by(self._lease.ended):
                self._update(self._lease, {})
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
