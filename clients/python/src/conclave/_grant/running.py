"""The supervision of application code that runs under a lock, a term or a claim.

Every form of block has a Running, which applies the rules of docs/contributing/client-protocol.md,
"Application code": it keeps a closed session from being revoked, and reports code that outlasts its grant.
"""

import math
import os
import threading
from collections.abc import Awaitable, Callable, Sequence
from contextvars import Context, ContextVar
from functools import partial
from typing import Protocol, TypeVar

from .._observer import UNOBSERVED, ObservedJob
from .._rpc.core import Core
from .._runtime.clock import MAX_SLEEP, now, slack
from .._runtime.log import log
from .._runtime.signal import Signal
from .._runtime.steps import interruptible, until
from ..errors import Closed, Error
from .exit import ExitTimer, exit_process
from .grants import Grant
from .work import Work

T = TypeVar("T")

PATIENCE = 1.0
"""The time between cancellations while no successor can start, so that the code can clean up."""

_MAX_EXIT_DELAY = 0.1
_LOCAL_ENDS = ("SESSION_EXPIRED", "SESSION_CLOSED", Closed.reason)

_inside: ContextVar[tuple["Running", ...]] = ContextVar("conclave.blocks", default=())


def open_blocks(context: Context | None = None) -> list["Running"]:
    """Returns the blocks that a context is in, by default the current thread's or task's context."""
    blocks = _inside.get() if context is None else context.get(_inside, ())
    return [each for each in blocks if not each.stopped.fired]


def in_handler() -> bool:
    """Reports whether the current thread or task runs under a job's claim."""
    return any(each.grant.key.kind == "KIND_CLAIM" for each in open_blocks())


def in_term(core: Core, name: str) -> bool:
    """Reports whether the current thread or task runs in a client's current term of an election."""
    return any(
        each.grant.key[:2] == ("KIND_ELECTION", name)
        and each._supervisor.core is core
        and each.grant.alive()
        and not each.is_gone()
        for each in open_blocks()
    )


def leave(blocks: Sequence[object]) -> None:
    """Takes the current task out of blocks, whose other work may still be running."""
    _inside.set(tuple(each for each in open_blocks() if each not in blocks))


async def cut_short(
    call: Callable[[], Awaitable[T]], under: Sequence["Running"], error: Error | None = None
) -> T:
    """Makes a call that must not keep code from stopping after the loss of a grant that it runs `under`.

    An interrupted call raises `error`, or else the loss.
    """
    if not under:
        return await call()
    interrupt, done = Signal(), Signal()
    try:
        for each in under:
            done.subscribe(each.grant.ended.subscribe(partial(each.interrupt_soon, interrupt, error, done)))
        return await interruptible(call, interrupt)
    finally:
        done.fire()


def check_blocks() -> None:
    """Reads the clock, and raises if a block that encloses the caller has lost its grant."""
    for block in open_blocks():
        if not block.grant.alive() and (loss := block.error_for_waits(block.grant.ended)):
            raise loss


async def enclosed(wait: Callable[[], Awaitable[T]]) -> T:
    """Makes a wait that ends with the signal to an enclosing block, and cannot succeed after its loss.

    A block that was asked to stop still has its grant, and may wait in order to clean up.
    """
    if not (blocks := open_blocks()):
        return await wait()
    interrupt, done = Signal(), Signal()

    def follow(block: Running, source: Signal) -> None:
        if error := block.error_for_waits(source):
            interrupt.fire(error)

    try:
        for block in blocks:
            source = block.grant.ended if block.signal.fired else block.signal
            done.subscribe(source.subscribe(partial(follow, block, source)))
        check_blocks()
        result = await interruptible(wait, interrupt)
        check_blocks()
        return result
    finally:
        done.fire()


class Unrunnable(Closed):
    """Raised in place of a handler that can no longer run in this process."""


class Supervised(Protocol):
    """What a supervisor needs of its session."""

    ended: Signal
    grace: float

    @property
    def until(self) -> float: ...
    @property
    def cutoff(self) -> float: ...


class Supervisor:
    """The code that runs under the grants of one session. Like Signal, it takes no lock."""

    def __init__(
        self, core: Core, session: Supervised, ttl: float, settle: Callable[[], Awaitable[None]]
    ) -> None:
        """`settle` gives up what a closed session no longer needs."""
        self.core = core
        self.session = session
        self.ttl = ttl
        self.settle = settle
        self.closed = Signal()
        """Fires when the application closes the session, even if it is lost."""
        self.abandoned = False
        """Whether the client has stopped renewing a session that the server still has."""
        self.running: set[Running] = set()
        self.rescheduled = Signal()
        """Fires, and is replaced, when the session is disconnected or connected again."""

    @property
    def will_expire(self) -> bool:
        """Whether the session has ended in this process only, so that its grants last until hold-until."""
        error = self.session.ended.error
        return error is not None and (self.abandoned or error.reason in _LOCAL_ENDS)

    def blocks(self) -> list["Running"]:
        return [each for each in self.running.copy() if each.is_block]

    async def await_blocks(self, deadline: float, thread: int) -> None:
        """Waits for the open blocks, except for those of the thread that closes the session."""
        for block in self.blocks():
            if block.thread != thread:
                await until((block.finished,), deadline - now())

    def tend(self) -> None:
        """Must be called after each renewal, and about once a second."""
        for each in self.running.copy():
            each.tend()

    def reschedule(self) -> None:
        """Must be called after each change of the session's cutoff. It does not block."""
        for each in self.running.copy():
            each.set_timer()
        rescheduled, self.rescheduled = self.rescheduled, Signal()
        rescheduled.fire()


class Running:
    """The code under one grant. A hold without a block is supervised only for `exit_on_loss`."""

    def __init__(
        self, supervisor: Supervisor, grant: Grant, signal: Signal, claim_for: float = math.inf
    ) -> None:
        self.grant = grant
        self.signal = signal
        """Fires when the code must stop: with the end of the grant, or earlier."""
        self.is_block = False
        self.thread: int | None = None
        self.work = Work()
        self.observation = UNOBSERVED
        self.patience = PATIENCE
        self._slack = slack(min(supervisor.ttl, claim_for))
        self.safe_until = math.inf
        """When the time to stop begins. It is known once the grant has ended."""
        self.stopped = Signal()
        """Fires when the code has ended, or the application has released the grant."""
        self.finished = Signal()
        """Fires when the session no longer has to wait for it."""
        self._supervisor = supervisor
        self._pid = os.getpid()
        self._gone: Callable[[], bool] | None = None
        self._recover: Callable[[], None] | None = None
        self._timer: ExitTimer | None = None
        if supervisor.core.config.exit_on_loss and grant.key.kind != "KIND_CLAIM":
            self._arm()
        grant.ended.subscribe(self._on_end)

    @property
    def slack(self) -> float:
        """The time from hold-until to the earliest start of a successor."""
        session = self._supervisor.session
        return min(self._slack, session.grace / 4) if session.cutoff < math.inf else self._slack

    @property
    def _exit_delay(self) -> float:
        return min(self.slack / 8, _MAX_EXIT_DELAY)

    def must_stop(self) -> bool:
        """Reports whether the time to stop has begun."""
        return now() >= min(self.safe_until, self._supervisor.session.cutoff)

    def _arm(self) -> None:
        supervisor = self._supervisor
        self._timer = ExitTimer(self._exit_reason("it has ended"))
        self.stopped.subscribe(self._timer.close)
        supervisor.running.add(self)
        for closed in (supervisor.closed, supervisor.core.closing):
            self.stopped.subscribe(closed.subscribe(self._on_close))
        self.set_timer()

    def observe(self, type: str, name: str, kind: str = "", job: ObservedJob | None = None) -> None:
        """Begins the time of the code's operation."""
        token = 0 if kind == "partitions" else self.grant.key.token
        self.observation = self._supervisor.core.telemetry.observe(type, name, kind, job, token)

    def observe_loss(self, type: str, name: str, kind: str = "", job: ObservedJob | None = None) -> None:
        """Reports the loss of the grant when it is signaled, also if the code never ends."""
        telemetry, ended = self._supervisor.core.telemetry, self.grant.ended
        if telemetry.observer is not None:
            ended.subscribe(lambda: telemetry.report_loss(ended.error, type, name, kind, job))

    def begin(
        self, gone: Callable[[], bool] | None = None, recover: Callable[[], None] | None = None
    ) -> bool:
        """Opens the block, and reports whether its code may start. In any case, `finish` must follow.

        `gone` reports that the code has ended even if nothing has called `stop`. Then `recover` is called.
        """
        self._gone, self._recover = gone, recover
        self.is_block, self.thread = True, threading.get_ident()
        self._supervisor.running.add(self)  # first, so that the block or a close sees the other
        self.enter()
        return self.grant.alive() and not self.stopped.fired

    def enter(self) -> None:
        """Marks the current thread or task, and those that inherit its context, as part of the block."""
        _inside.set((*open_blocks(), self))

    def error_for_waits(self, fired: Signal) -> Error | None:
        """Returns what a signal means for the waits in the block. A release ends none."""
        error = fired.error
        if error is None or error.reason == "RELEASED" or self.stopped.fired or self.is_gone():
            return None
        # A wait would take that reason for the end of its own session.
        return type(error)(str(error), "LOST") if error.reason == "SESSION_LOST" else error

    def is_gone(self) -> bool:
        """Reports whether the code has ended without an exit, and has yet to be recovered."""
        return (gone := self._gone) is not None and gone()

    def stop(self) -> None:
        """Records that the code has ended. It does not block."""
        self.stopped.fire()
        if self._timer is not None:
            self._timer.close()  # also if an exception has interrupted an earlier call
        if not self.is_block:
            self._supervisor.running.discard(self)

    async def finish(self) -> None:
        """Ends the block. If its session was closed meanwhile, this gives up the grant."""
        self.stop()
        self._supervisor.running.discard(self)
        self._recover = None  # a cycle, whose collection would double the cost of a lock
        try:
            if self.is_block and self._supervisor.closed.fired:
                await self._supervisor.settle()
        finally:
            self.finished.fire()

    def tend(self) -> None:
        if self.is_gone():
            (self._recover or self.stop)()
            self._gone = None
        self.set_timer()

    def _hold_until(self) -> float:
        return min(self.safe_until, self.grant.until, self._supervisor.session.until)

    def _start_of_time_to_stop(self) -> float:
        return min(self._hold_until(), math.inf if self._supervisor.will_expire else now())

    def _end_of_time_to_stop(self) -> float:
        session = self._supervisor.session
        return min(self._hold_until() + self._slack / 2, session.cutoff + session.grace / 8)

    def interrupt_soon(self, interrupt: Signal, error: Error | None, done: Signal) -> None:
        """Gives a call half of the time to stop, so that a reachable node can still report its outcome."""
        loss, start = self.grant.ended.error, self._start_of_time_to_stop()
        if loss is None or loss.reason == "RELEASED":
            return
        if now() > start + self.slack / 2:  # it is too late to hurry
            start = now()

        async def hurry() -> None:
            if not await until((done,), start + self.slack / 4 - now()):
                interrupt.fire(error or loss)

        try:
            self._supervisor.core.keepers.spawn(hurry())
        except RuntimeError:  # no thread can start
            interrupt.fire(error or loss)

    def set_timer(self) -> None:
        """The timer is due after `_watch`, which explains more, and before a successor can start."""
        if self._timer is not None:
            self._timer.set(lambda: (self._end_of_time_to_stop() + self._exit_delay, self._exit_delay))

    def _on_close(self) -> None:
        if not self.is_block:
            self.stop()

    def _on_end(self) -> None:
        if self.stopped.fired:
            return
        error = self.grant.ended.error
        if self._pid != os.getpid() or (error is not None and error.reason == "RELEASED"):
            self.stop()
            return
        self.safe_until = self._start_of_time_to_stop()
        self.set_timer()
        if self.is_block or self._timer is not None:
            try:
                self._supervisor.core.keepers.spawn(self._watch())
            except RuntimeError as failure:  # the other callbacks still have to signal the code
                log.error("cannot supervise the code under %s: %s", self.grant.key, failure)

    async def _watch(self) -> None:
        """Reports code that outlasts its time to stop."""
        while not self.stopped.fired:
            rescheduled = self._supervisor.rescheduled  # first, so that no change is missed
            if (left := self._end_of_time_to_stop() - now()) <= 0:
                break
            await until((self.stopped, rescheduled), min(left, MAX_SLEEP))
            self.tend()
        self.tend()
        if self.stopped.fired:
            return
        key, error = self.grant.key, self.grant.ended.error
        log.error("the code under %s is still running, although a successor may start: %s", key, error)
        if self._timer is not None:
            exit_process(self._supervisor.core.threads, self._exit_reason(error), self._exit_delay)

    def _exit_reason(self, why: object) -> str:
        return f"exiting (exit_on_loss), because code is still running under {self.grant.key}: {why}"
