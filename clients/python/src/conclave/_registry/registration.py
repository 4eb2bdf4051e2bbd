"""The registration of an instance, kept alive across outages."""

import math
import os
import signal
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from types import FrameType
from typing import cast

from .. import api
from .._grant.grants import Expiring
from .._grant.owned import Block, Loss
from .._lease.lease import Lease
from .._lease.pool import Pool, Use
from .._rpc.call import Call, Caller, call
from .._rpc.core import REVOKE_TIMEOUT
from .._runtime.clock import Backoff
from .._runtime.forks import notice_fork
from .._runtime.log import log
from .._runtime.os_signals import STOP_SIGNALS, Handlers, handled_by_event_loop
from .._runtime.signal import Signal, interrupted_by, raise_if_fired, wait_any
from .._runtime.steps import blocking, steps_of, until
from .._settings.lifetime import Lifetime
from .._values import Seconds, check_seconds
from ..errors import AlreadyExists, Closed, Error, InvalidArgument, Lost, NotFound, Unauthenticated
from .discovery import Instance, Status, instance_from, to_status
from .health import Checker

_DRAIN_TIMEOUT = 3.0
# The pause after an error that needs an operator. Frequent wrong passwords would lock the user out.
_REJECTED_PAUSE = 30.0
# How many sessions of failed attempts are remembered as possible owners of the instance.
_MAX_FAILED = 8
_MAX_PROBLEM = 1024
_SESSION_GONE = ("LEASE_NOT_FOUND", "SESSION_LOST", "NOT_OWNER")

_Registering = Call[api.RegisterInstanceRequest, api.RegisterInstanceResponse]


class Registration(Block):
    """An instance that stays registered until `close`. After an outage, it registers again.

    `lost` is set when it has ended permanently: it was closed, or another client has deregistered it.
    """

    def __init__(
        self,
        caller: Caller,
        pool: Pool,
        instance: api.Instance,
        lifetime: Lifetime,
        background: bool,
    ) -> None:
        self._caller = caller
        self._core = caller.core
        self._pool = pool
        self._lifetime = lifetime
        self._life = Expiring()
        self.lost = Loss(self._life)
        self._pid = os.getpid()
        self._turn: dict[None, Signal] = {}  # serializes requests, and protects the fields below
        self._instance = instance
        self._name = f"instance {instance['id']!r} of service {instance['service']!r}"
        self._former: list[int] = []  # sessions that may still own the instance, oldest first
        self._use: Use | None = None  # until the first registration
        self._standby: Use | None = None  # while it waits for the ID
        self._background = background
        self._problem = ""  # of the health check, while that says "down"
        self._refreshed = 0, 0  # the lease and its digest before the last refresh

    async def _start(self, check: Callable[[], object] | None, every: float) -> None:
        if not self._background:
            self._use = await self._register()
        self._stopped = self._core.tasks.spawn(self._keep())
        if check is not None:
            self._core.tasks.spawn(
                Checker(self._core, check, every, self._life.ended).run(self._report_health)
            )

    @property
    def _lease(self) -> Lease | None:
        return self._use.lease if self._use else None

    @asynccontextmanager
    async def _exclusively(self) -> AsyncIterator[None]:
        own, signals = Signal(), self._core.signals()
        try:
            while (other := self._turn.setdefault(None, own)) is not own:
                await until((other, *signals))
                raise_if_fired(signals)
            yield
        finally:
            if self._turn.get(None) is own:
                self._turn.clear()
            own.fire()

    @property
    def registered(self) -> bool:
        """Whether this process has the instance in the registry now."""
        return not self._life.ended.fired and self._lease is not None and self._lease.alive()

    @property
    def instance(self) -> Instance:
        """The last known state. Changes by an administrator show within two thirds of the TTL."""
        return instance_from(self._instance)

    @blocking
    async def update(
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
        async with self._exclusively():
            if self._lease is None:
                merged = self._instance["metadata"] | change["metadata"]
                self._instance = self._instance | cast(api.Instance, change)
                self._instance["metadata"] = {name: value for name, value in merged.items() if value}
                return
            if status == "draining":  # also applies to the next registration, if this request fails
                self._instance = self._instance | {"status": change["status"]}
            self._lease.check()
            await self._update(self._lease, change)

    @blocking
    async def drain(self) -> None:
        """Tells clients to send no new requests. The instance stays listed."""
        await steps_of(Registration.update)(self, status="draining")

    def drain_on_signals(self, *signals: signal.Signals, delay: Seconds = 1) -> None:
        """Holds back the first of these signals until the instance has drained for `delay`.

        The default signals are SIGINT and SIGTERM, and a second signal skips the wait. Call it after the web
        server has installed its own handlers. Outside the main thread, as in a test client, it only warns.
        """
        notice_fork()
        if any(map(handled_by_event_loop, signals or STOP_SIGNALS)):
            raise RuntimeError("the event loop handles the signal; call `drain` in its handler instead")
        seconds, threads, ended = check_seconds("delay", delay), self._core.threads, self._life.ended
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

        try:
            handlers = Handlers(signals, handle)
        except ValueError as error:  # only the main thread gets signals
            log.warning("%s does not drain on signals: %s", self._name, error)
        else:
            threads.spawn(relay)

    @blocking
    async def close(self) -> None:
        """Deregisters the instance."""
        if self._pid == os.getpid():
            self._recover()
            await until((self._stopped,), 2 * REVOKE_TIMEOUT)

    def _recover(self) -> None:
        if self._pid == os.getpid():
            self._life.ended.fire(Closed(f"{self._name} is deregistered", "RELEASED"))

    async def _leave(self) -> None:
        await steps_of(Registration.close)(self)
        if isinstance(error := self.lost.error, Lost):
            raise error

    def _address(self, lease_id: int) -> api.DeregisterInstanceRequest:
        return {"service": self._instance["service"], "id": self._instance["id"], "leaseId": lease_id}

    async def _report_health(self, status: Status, problem: str) -> None:
        self._problem = problem[:_MAX_PROBLEM].encode(errors="replace").decode()
        try:
            async with self._exclusively():
                if self.instance.status in (status, "draining"):
                    return
                if problem:
                    log.warning("%s is down, because its health check fails: %s", self._name, problem)
                else:
                    log.info("%s is serving, because its health check passes", self._name)
                if self._lease is not None and self._lease.alive():
                    with interrupted_by(self._lease.ended):
                        await self._update(self._lease, {"status": to_status(status)})
                else:
                    self._instance = self._instance | {"status": to_status(status)}
        except Error as error:
            if not self._life.ended.fired:
                log.warning("the status of %s is stale until the next check: %s", self._name, error)

    async def _update(self, lease: Lease, change: api.UpdateInstanceRequest) -> None:
        request: api.UpdateInstanceRequest = {**change, **self._address(lease.id)}
        if problem := self._problem:
            with suppress(InvalidArgument):  # a node that rejects the error still gets the rest
                reported = await self._caller(api.UPDATE_INSTANCE, request | {"checkError": problem})
                self._instance = reported["instance"]
                return
        self._instance = (await self._caller(api.UPDATE_INSTANCE, request))["instance"]

    async def _register(self) -> Use:
        use, self._standby = self._standby, None
        if use is None or not use.lease.alive():
            name = self._instance["service"], self._instance["id"]
            use = await self._pool.take(self._caller, self._lifetime, name)
        lease = use.lease
        instance: api.Instance = self._instance | {"leaseId": lease.id, "card": self._caller.core.card}
        instance |= {"createRevision": 0, "modRevision": 0}
        instance.pop("checkError", None)
        if not instance.get("weight"):
            instance["status"] = "INSTANCE_STATUS_STARTING"  # a registration would turn the weight 0 into 1
        request = api.RegisterInstanceRequest(instance=instance, formerLeaseIds=list(self._former))
        pending = Call(self._core, api.REGISTER_INSTANCE, request)
        try:
            registered = await pending.send(self._caller.deadline())
            if not instance.get("weight"):
                restore = api.UpdateInstanceRequest(service=instance["service"], id=instance["id"])
                restore |= {"leaseId": lease.id, "weight": 0, "status": self._instance["status"]}
                registered = await self._caller(api.UPDATE_INSTANCE, restore)
        except BaseException as error:
            if not isinstance(error, AlreadyExists):
                self._former.append(lease.id)
                del self._former[1:-_MAX_FAILED]  # the first session is the last known owner
            elif self._background:
                self._former.clear()
                self._standby = use
                pending.close()
                raise
            if isinstance(error, Error):
                lease.end_if_gone(error)
            await until((self._core.tasks.spawn(self._withdraw(use, pending, error)),), REVOKE_TIMEOUT)
            if use.reused and isinstance(error, Error) and error.reason in _SESSION_GONE:
                return await self._register()
            raise
        pending.close()
        self._instance = registered["instance"]
        self._former = [lease.id]
        return use

    async def _withdraw(
        self, use: Use, pending: _Registering | None = None, cause: BaseException | None = None
    ) -> None:
        """Removes the instance from a session, also if it results from a failed, `pending` request."""
        lease = use.lease
        try:
            if use.take_over():
                await lease.close()
                return
            with interrupted_by(lease.ended):
                if pending is not None and pending.in_doubt:
                    await self._settle(pending)
                if pending is None or pending.succeeded:
                    with suppress(NotFound, AlreadyExists, Lost):  # it is gone, or another session has it
                        await call(self._core, api.DEREGISTER_INSTANCE, self._address(lease.id), math.inf)
        except Error as error:  # the other instances then move to a new session
            lease.abandon(f"{self._name} could not be deregistered: {error}")
        finally:
            if pending is not None:
                pending.close()
            use.end(cause)

    async def _settle(self, pending: _Registering) -> None:
        try:
            await pending.send(math.inf)
        except Error:
            if pending.in_doubt:
                raise

    async def _keep(self) -> None:
        ended, closing, backoff = self._life.ended, self._core.closing, Backoff()
        try:
            while not (ended.fired or closing.fired):
                if use := self._standby or self._use:
                    use.lease.keeper.has_instances = True
                if use and use.lease.alive() and await until((ended, use.lease.ended), use.lease.ttl / 3):
                    continue
                try:
                    with interrupted_by(ended, closing):
                        async with self._exclusively():
                            await self._refresh()
                    backoff.failures = 0
                except Error as error:
                    if self._standby is not None:
                        if self._standby is not use:
                            log.info("waiting for another process to give up %s", self._name)
                    elif not (ended.fired or closing.fired):
                        rejected = isinstance(error, InvalidArgument | Unauthenticated)
                        report = log.error if rejected else log.warning
                        report("cannot keep %s registered; retrying: %s", self._name, error)
                        await until((ended, closing), _REJECTED_PAUSE if rejected else backoff.next())
        finally:
            ended.fire(closing.error or Lost(f"{self._name} can no longer be kept registered"))
            for use in filter(None, (self._use, self._standby)):
                if not closing.fired:  # otherwise the client revokes the session
                    await self._withdraw(use)

    async def _refresh(self) -> None:
        if (lease := self._lease) is None or not lease.alive():
            self._use = await self._register()
            log.info("%s is registered", self._name)
            return
        state = lease.id, lease.keeper.instances_digest
        if state[1] and state == self._refreshed and not self._problem:
            return
        try:
            # An empty update reads the instance, and needs no read permission.
            with interrupted_by(lease.ended):
                await self._update(lease, {})
            self._refreshed = state
        except (NotFound, AlreadyExists, Lost):
            lease.check()
            try:
                await self._caller(api.GET_LEASE, api.GetLeaseRequest(leaseId=lease.id))
            except Error as error:
                lease.end_if_gone(error)
                raise
            log.warning("another client has deregistered %s", self._name)
            self._life.ended.fire(Lost(f"another client has deregistered {self._name}"))

    def __repr__(self) -> str:
        return f"<Registration: {self._name}>"
