"""The form that calls a function for each partition. See docs/contributing/client-protocol.md."""

import math
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from traceback import format_exception

from .. import api
from .._grant.grants import CHANGED, Grant
from .._grant.repeat import SETBACKS
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import Steps, interruptible, until
from ..errors import Canceled, Error, Lost, OutcomeUnknown
from .member import Member, raise_unless_changed
from .share import Share, Work, tokens_of

_RESTART_FACTOR = 10
"""Lengthens the backoff of a retry for a partition's function, to at most 10 s."""
_STEADY = 10.0
"""How long a call must last to reset that backoff."""
_LEAVE_TOGETHER = 0.2
"""How long a stopping member waits for all calls, before it yields partitions one by one."""

_ENDED = Signal()
_ENDED.fire()

Spawn = Callable[[Callable[[], Steps[None]]], Signal]
"""Starts a coroutine in which the application's code may run. Returns a signal for its end."""


class Calls:
    """What the memberships of one `run_each` share."""

    def __init__(self, spawn: Spawn) -> None:
        self.spawn = spawn
        self.latest: dict[int, Signal] = {}
        """The end of the last runner of each partition."""
        self.failure: BaseException | None = None
        """What a call has raised that no restart can fix, such as SystemExit."""
        self.failed = Signal()

    async def wait(self) -> None:
        """Also waits for the calls of a dispatcher that an exception such as KeyboardInterrupt has ended."""
        for done in self.latest.values():
            if not done.fired:
                await until((done,))
        if self.failure is not None:
            raise self.failure


class Dispatcher:
    """Starts, stops and yields the partitions of one membership. Only its runners use other threads."""

    _held: Grant
    """The membership. Unlike a version, it outlasts a rebalance."""

    def __init__(self, member: Member, work: Work, calls: Calls) -> None:
        self._member = member
        self._work = work
        self._calls = calls
        self._halt = Signal()  # stops all calls
        self._owned: dict[int, Signal] = {}  # the signal that stops each runner
        self._surplus: dict[int, int] = {}
        self._ended = deque[tuple[int, int]]()
        self._wake = Signal()
        self._revision = 0

    async def run(self) -> Error | None:
        """Ends when all calls have ended, also if the session is lost. Returns the setback, if any."""
        member = self._member
        try:
            await member.wait(partial(interruptible, self._follow, self._halt, self._calls.failed))
        except BaseException as error:
            if self._revision:
                await self._stop(error)
            if self._calls.failed.fired:
                return None
            if not isinstance(error, (*SETBACKS, OutcomeUnknown)):
                raise
            if member.stopped.fired or not await member.is_removal(error):
                return error
            raise
        return None

    async def _stop(self, error: BaseException) -> None:
        lease, idle = self._member.lease, Signal()
        if isinstance(error, Lost) and lease.alive():
            self._held.ended.fire(error)
        self._halt.fire(Canceled("the member is stopping"))
        running = {self._calls.latest[partition] for partition in self._owned} | {self._halt}

        def note(done: Signal) -> None:
            running.discard(done)
            if not running:
                idle.fire()

        for done in running.copy():
            done.subscribe(partial(note, done))
        if not await until((idle, lease.ended), _LEAVE_TOGETHER) and self._held.alive():
            with suppress(Error):  # the leave gives up all partitions
                await interruptible(partial(self._follow, leaving=True), idle, lease.ended)
        await until((idle,))  # the next membership could be given a partition that is still running

    async def _follow(self, leaving: bool = False) -> None:
        """Applies each share, until it is interrupted or a request fails."""
        if leaving:
            await self._member.give_up([], leaving=True)
        while True:
            version = await self._apply_share()
            try:
                await self._yield_until_changed(version)
            finally:
                version.ended.fire(version.key.released())

    async def _apply_share(self) -> Grant:
        """Starts the new partitions, and stops the surplus. Returns a grant that ends at the next change."""
        lease, sent = self._member.lease, now()
        share, key = await self._member.read(self._revision)
        version, *first = await lease.admit([key] if self._revision else [key, key._replace(slot=1)], sent)
        if first:
            self._held = held = first[0]
            held.ended.subscribe(lambda: self._halt.fire(held.ended.error))
        self._revision, self._surplus = key.token, tokens_of(share.get("surplus", []))
        for partition, token in (self._surplus | tokens_of(share.get("partitions", []))).items():
            if partition not in self._owned:
                self._start(partition, token)
            elif partition in self._surplus:
                self._owned[partition].fire(Canceled(f"{self._name(partition)} moves", CHANGED))
        return version

    async def _yield_until_changed(self, version: Grant) -> None:
        signals = (self._held.ended, *self._member.lease.core.signals())
        while True:
            raise_if_fired(signals)
            if version.ended.fired:
                raise_unless_changed(version)
                return
            wake = self._wake = Signal()
            batch = list[api.PartitionRange]()
            for _ in range(len(self._ended)):
                partition, token = self._ended.popleft()
                del self._owned[partition]
                if partition in self._surplus:
                    batch.append({"first": partition, "last": partition, "token": token})
                else:  # a later rebalance has left it here
                    self._start(partition, token)
            if batch:
                await self._member.give_up(batch)
            else:
                await until((wake, version.ended, *signals))

    def _name(self, partition: int) -> str:
        return f"partition {partition} of group {self._member.name!r}"

    def _start(self, partition: int, token: int) -> None:
        """Starts the runner of a partition. One that is surplus ends at once."""
        stop, done = Signal(), _ENDED
        if partition not in self._surplus:
            done = self._calls.spawn(partial(self._repeat, partition, token, stop))
        self._owned[partition], self._calls.latest[partition] = stop, done
        done.subscribe(partial(self._note_end, partition, token))

    def _note_end(self, partition: int, token: int) -> None:
        self._ended.append((partition, token))
        self._wake.fire()

    async def _repeat(self, partition: int, token: int, stop: Signal) -> None:
        unsubscribe, backoff = self._halt.subscribe(lambda: stop.fire(self._halt.error)), Backoff()
        try:
            while not stop.fired:
                began = now()
                await self._call(partition, token, stop)
                if now() - began > _STEADY:
                    backoff.failures = 0
                await until((stop,), _RESTART_FACTOR * backoff.next())
        except BaseException as error:
            self._calls.failure = self._calls.failure or error
            self._calls.failed.fire()
        finally:
            unsubscribe()

    async def _call(self, partition: int, token: int, stop: Signal) -> None:
        held, member = self._held, self._member
        share = Share(
            member.lease,
            held.key,
            [{"first": partition, "last": partition, "token": token}],
            member.generation,
        )
        share.lost._poll = math.inf  # the keeper reads the clock; thousands of threads would starve it
        ended = share._grant.ended
        ended.subscribe(held.ended.subscribe(lambda: ended.fire(held.ended.error)))
        ended.subscribe(stop.subscribe(lambda: share.lost._signal.fire(stop.error)))
        failure = await share._run(self._work)
        signaled = (
            isinstance(failure, Error) and stop.error is not None and failure.reason == stop.error.reason
        )
        if failure is not None and not signaled:
            trace = "".join(format_exception(failure)).rstrip()
            log.warning("the work on %s failed:\n%s", self._name(partition), trace)
