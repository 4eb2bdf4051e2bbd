"""A claimed job, and the run of its handler."""

import json
import math
import traceback
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, Protocol

from .. import api
from .._grant.grants import Grant
from .._grant.owned import Fenced
from .._grant.results import has_code_left, rejection
from .._grant.running import Running, Unrunnable
from .._grant.work import Work, is_orderly
from .._lease.waits import Wait
from .._method import Unary
from .._rpc.call import call
from .._rpc.core import renewing
from .._runtime.clock import MAX_SLEEP, margin, now
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by
from .._runtime.steps import block, blocking, until
from .._runtime.threads import Threads
from .._values import (
    FORMAT_HEADER,
    Data,
    Payload,
    Seconds,
    check_seconds,
    from_duration,
    from_value,
    number,
    parse_body,
    to_duration,
    to_json,
    to_value,
)
from ..errors import Canceled, Closed, Error, InvalidArgument, Lost

STOP_PATIENCE = 2.0
"""How long a handler may take to return after its signal, before it is abandoned."""

_MAX_REASON = 1024
_MAX_STACK = 8 << 10
_MAX_RESULT = 64 << 10
_CONFIRM_AFTER = 0.25
"""How long a job runs before its claim is confirmed. A shorter job saves that commit."""
_MAX_DELAY = 366 * 86400.0
_CLAIM_ENDED = ("STALE_RECEIPT", "JOB_NOT_FOUND", "WRONG_STATE", "QUEUE_NOT_FOUND")


class Later(Exception):
    """Raised or returned by a handler to run its job again after `delay` seconds. It uses no attempt."""

    def __init__(self, delay: Seconds, reason: str = "postponed") -> None:
        super().__init__(delay, reason)
        self.delay = min(check_seconds("delay", delay), _MAX_DELAY)
        self.reason = reason


class Bury(Exception):
    """Raised or returned by a handler to dead-letter its job at once. The argument is the reason."""


class _ResultTooLarge(InvalidArgument, Bury):
    """It buries the job unless the handler catches it, because a retry would fail in the same way."""


class _NotJSON(json.JSONDecodeError, Bury):
    """The body is not JSON. Like _ResultTooLarge, it buries the job."""


class _NotText(ValueError, Bury):
    """The body is not text. Like _ResultTooLarge, it buries the job."""


class Job(Fenced, Payload):
    """A job that this worker has claimed. `lost` is set when the handler must stop."""

    def __init__(
        self, grant: Grant, claimed: api.ClaimedJob, report: Callable[[str], Awaitable[None]]
    ) -> None:
        super().__init__(grant)
        self.id = grant.key.job
        self.queue = grant.key.name
        self.body = from_value(claimed.get("body"))
        self.headers = dict(claimed.get("headers", {}))
        self.key = self.headers.pop("conclave-key", "") or str(self.id)
        """For an idempotent handler. It stays the same when an outbox or a schedule repeats the job."""
        self._format = self.headers.pop(FORMAT_HEADER, "")
        self._enqueued = claimed.get("enqueued", "")
        self._ready = claimed.get("ready", self._enqueued)
        self.attempt = number(claimed, "attempt")
        """The number of this attempt, from 1."""
        self.max_attempts = number(claimed, "maxAttempts")
        self.priority = number(claimed, "priority")
        self.group = claimed.get("group", "")
        self.lane = claimed.get("lane", "")
        self._result: Data | None = None
        self._report: Callable[[str], Awaitable[None]] | None = report  # None once `check` raises
        self._settled = Signal()  # the outcome is reported or discarded
        self._ended: bool | None = None  # whether the outcome has ended the job; None unless it was accepted
        self._confirm: Callable[[bool], None] = lambda _: None  # for a run that leaves that to its handler

    @property
    def enqueued(self) -> datetime:
        """When the job was enqueued, by the cluster's clock."""
        return datetime.fromisoformat(self._enqueued)

    @property
    def ready(self) -> datetime:
        """When the job became ready for this attempt, as after a delay or a backoff, by the same clock."""
        return datetime.fromisoformat(self._ready)

    def json(self) -> Any:
        """Returns the body parsed as JSON. A string that was enqueued, such as "41", stays a string.

        A malformed object or array that is not marked as a string raises a ValueError, which dead-letters the
        job unless it is caught.
        """
        try:
            return parse_body(self.body, self._format)
        except json.JSONDecodeError as error:
            raise _NotJSON(f"the body is not valid JSON: {error.msg}", error.doc, error.pos) from None
        except UnicodeDecodeError as error:
            raise _NotText(f"the body is neither JSON nor text: {error}") from None

    @blocking
    async def progress(self, note: str) -> None:
        """Stores a note, which the console and `Queue.get` show. It is cut to 1,024 printable bytes."""
        self.check()
        if report := self._report:
            await report(_truncate(str(note)))

    def set_result(self, result: Data) -> None:
        """Sets up to 64 KiB that are stored with the ack, by default for an hour."""
        if len(from_value(to_value(result))) > _MAX_RESULT:
            raise _ResultTooLarge(f"a job's result has at most {_MAX_RESULT} bytes", "TOO_LARGE")
        self._result = result

    def _returned(self, value: object, store_result: bool) -> object:
        """Acts on a handler's return value, and returns it. A Later or a Bury counts as raised."""
        if isinstance(value, Later | Bury) or (isinstance(value, type) and issubclass(value, (Later, Bury))):
            raise value
        if store_result and value is not None and not has_code_left(value):
            try:
                self.set_result(value if isinstance(value, str | bytes) else to_json(value))
            except (TypeError, ValueError, InvalidArgument) as error:  # a retry would fail in the same way
                raise Bury(f"the handler succeeded, but its result cannot be stored: {error}") from error
        return value

    def _payload(self) -> bytes:
        return self.body


def _truncate(reason: str) -> str:
    printable = "".join(c if c.isprintable() else " " for c in reason[:_MAX_REASON])
    return printable.encode()[:_MAX_REASON].decode(errors="ignore")


def _stack(error: BaseException) -> str:
    """Returns the end of a traceback, which has the innermost frames. A long message displaces none."""
    parts = traceback.format_exception(error)
    text = "".join(p if len(p) <= _MAX_REASON else p[:_MAX_REASON] + "\n" for p in parts)[-_MAX_STACK:]
    printable = "".join(c if c.isprintable() or c == "\n" else " " for c in text)
    return printable.encode()[-_MAX_STACK:].decode(errors="ignore")


def describe(error: BaseException) -> str:
    """Names the class as a traceback does."""
    kind = type(error)
    name = f"{kind.__module__}.{kind.__qualname__}".removeprefix("builtins.").removeprefix("__main__.")
    try:
        return f"{name}: {error}"
    except Exception:
        return name


def _explanation(failure: BaseException) -> dict[str, str]:
    if isinstance(failure, Later):
        return {"reason": _truncate(str(failure.reason))}
    reason = (str(failure) or "buried by its handler") if isinstance(failure, Bury) else describe(failure)
    return {"reason": _truncate(reason), "stack": _stack(failure)}


def _outcome(method: Unary[Any, Any], request: api.NackJobRequest) -> str:
    if method is not api.NACK_JOB:
        return "done" if method is api.ACK_JOB else "buried"
    return "postponed" if "delay" in request else "returned" if "notFailed" in request else "failed"


AckAndClaim = Callable[[api.AckJobRequest], Awaitable[bool]]
"""Acks a job and claims the next job in one commit. It returns False if the ack is still needed."""


class Owner(Protocol):
    """What a run needs of its worker."""

    handler: Callable[[Job], object]
    stopping: Signal
    grace_over: Signal
    threads: Threads

    start: Callable[["Run"], Signal]

    def fail(self, error: Exception) -> None: ...
    def abandon(self, finished: Signal, work: Work) -> None: ...


class Run:
    """Supervises one job: it keeps the claim while the handler runs, and reports the outcome."""

    def __init__(self, wait: Wait[Any, Any], grant: Grant, claimed: api.ClaimedJob, claim_for: float) -> None:
        lease, sent = wait.lease, wait.sent
        grant.until = sent + claim_for - margin(claim_for)
        if "timeout" in claimed:
            grant.time_limit = wait.received + from_duration(claimed["timeout"])
        self._lease = lease
        self._grant = grant
        self._claim_for = claim_for
        self._job = Job(grant, claimed, self._send_extension)
        self._running = self._job._running = Running(
            lease.supervisor, grant, self._job.lost._signal, claim_for
        )
        unconfirmed, may_start = claimed.get("unconfirmed", False), claimed.get("mayStart", False)
        self._doubtful = (unconfirmed and not may_start) or now() - sent > claim_for / 3
        self._confirm_at = now() + _CONFIRM_AFTER if unconfirmed else math.inf
        self._failure: BaseException | None = None
        self._unrunnable: Exception | None = None
        self._settled = self._job._settled
        self._stop_reporting = lease.ended
        self._sent = sent
        self._outcome = ""  # what the server has recorded
        self._rejection: Error | None = None
        self.on_handled: Callable[[], None] = lambda: None
        """Is called when the handler has ended in time, before its outcome is reported."""
        lease.core.delay_close(self._settled)  # revoking the session would cost the job an attempt

    @property
    def job(self) -> Job:
        return self._job

    def discard_if_lost(self) -> bool:
        """Ends a run that has not started if its claim is gone, and reports whether it has done so."""
        if lost := not self._grant.alive():
            self._settled.fire()
        return lost

    async def give_back(self, reason: str) -> None:
        """Ends a run that has not started."""
        if not self.discard_if_lost():
            await self._return(reason)

    async def supervise(self, worker: Owner, ack: AckAndClaim) -> None:
        """Runs the job. Returns when its slot is free: its handler has ended, or is abandoned."""
        grant, closing = self._grant, self._lease.core.closing
        stopped = worker.stopping.fired or closing.fired
        doubtful = self._doubtful or now() - self._sent > self._claim_for / 3  # it may have waited
        if stopped or (doubtful and not await self._extend(worker.grace_over)) or not grant.alive():
            await self._return("the worker could not start the job")
            return
        finished = worker.start(self)
        lost, signaled = self._job.lost._signal, False
        await self._keep_claim(math.inf, finished, worker.grace_over, closing, lost)
        patience = now() + STOP_PATIENCE
        if not finished.fired and grant.alive():
            # If `lost` is already set, the handler has its outcome, and only its threads were signaled.
            why = closing.error or Canceled("the worker is stopping, and the grace period is over")
            signaled = lost.fire(why)
            await self._keep_claim(patience, finished)
        if self._unrunnable is not None:
            worker.fail(self._unrunnable)
        if grant.alive() and finished.fired:
            self.on_handled()
            if signaled or self._unrunnable is not None:  # even a success may be an early end
                await self._return("the worker was stopped")
            else:
                await self._report(ack, worker.stopping.fired or closing.fired)
            return
        self._settled.fire()
        if isinstance(loss := grant.ended.error, Lost):
            log.warning("the outcome of a job is discarded: %s", loss)
        if not await until((finished,), patience - now()):
            log.warning("the handler of %s ignores job.lost, and is abandoned", grant.key)
            worker.abandon(finished, self._running.work)

    def _handle(self, handler: Callable[[Job], object]) -> None:
        """Runs a handler in the calling thread."""
        self._lease.core.delay_close(self._settled, in_this_thread=True)  # the handler may close the client
        with self._handling():
            if self._begin():
                with self._running.observation:
                    self._unrunnable = rejection(handler(self._job))
        block(self._end_block())

    async def await_handler(self, handler: Callable[[Job], Awaitable[object]]) -> None:
        """Waits for a handler that runs elsewhere."""
        with self._handling():
            if self._begin():
                self._unrunnable = rejection(await handler(self._job))
        await self._end_block()

    def _begin(self) -> bool:
        job, running = self._job, self._running
        if (begun := running.begin()) and self._lease.core.telemetry.observer is not None:
            running.observe("conclave.job", job.queue, job=job)
            running.observe_loss("conclave.job.lost", job.queue, job=job)
            self._settled.subscribe(self._report_end)
        return begun

    def _report_end(self) -> None:
        grant, end = self._grant, self._running.observation.end
        loss = self._rejection or grant.ended.error or self._job.lost.error
        if grant.acked or self._outcome:
            end("done" if grant.acked else self._outcome, self._failure)
        elif str(loss).startswith(str(grant.key.loss("timed out"))):
            end("timeout", loss)
        else:
            end("lost", loss)

    @contextmanager
    def _handling(self) -> Iterator[None]:
        try:
            yield
        except Unrunnable as error:
            self._unrunnable = error
        except BaseException as error:
            self._failure = error

    async def _end_block(self) -> None:
        await self._job._await_work(is_orderly(self._failure))
        self._running.stop()
        if isinstance(self._grant.ended.error, Closed):  # the session was closed first
            request = self._request(reason="the worker was stopped", notFailed=True)
            await self._lease.give_up(api.NACK_JOB, request, self._grant.key)
        await self._running.finish()

    async def _keep_claim(self, deadline: float, *signals: Signal) -> None:
        """Extends the claim at half of its time, in another task so that an expiry is signaled on time."""
        grant, extension, not_before = self._grant, None, 0.0
        while grant.alive() and now() < deadline and not any(signal.fired for signal in signals):
            half = grant.until + margin(self._claim_for) - self._claim_for / 2
            due = max(min(half, self._confirm_at), not_before)
            if now() >= due:
                if extension is None or extension.fired:
                    extension = self._lease.core.keepers.spawn(self._extend())
                due = not_before = now() + self._claim_for / 10
            wake = min(due, deadline, grant.until, grant.time_limit)
            await until((grant.ended, *signals), min(wake - now(), MAX_SLEEP))

    async def _extend(self, *signals: Signal) -> bool:
        outer = renewing.set(True)
        try:
            with interrupted_by(*signals):
                await self._send_extension()
        except Error as error:
            if not (self._grant.ended.fired or self._grant.acking or self._grant.acked):
                log.warning("cannot extend the claim of %s: %s", self._grant.key, error)
            return False
        finally:
            renewing.reset(outer)
        return True

    async def _send_extension(self, note: str = "") -> None:
        grant, sent = self._grant, now()
        if grant.acked:
            grant.until = self._confirm_at = math.inf
            return
        request: api.ExtendClaimRequest = {
            "queue": grant.key.name,
            "jobId": grant.key.job,
            "receipt": grant.key.token,
            "claimFor": to_duration(self._claim_for),
            "note": note,
        }
        try:
            with interrupted_by(grant.ended):
                await call(self._lease.core, api.EXTEND_CLAIM, request, grant.until)
        except Error as error:
            if error.reason in _CLAIM_ENDED:
                grant.lose(grant.key.loss(error, error.reason))
            raise
        grant.extend(sent, self._claim_for)
        self._confirm_at = math.inf

    async def _report(self, ack: AckAndClaim, stopping: bool) -> None:
        match self._failure:
            case None if self._job._result is not None:
                await self._finish(api.ACK_JOB, ack, result=to_value(self._job._result))
            case None:
                await self._finish(api.ACK_JOB, ack)
            case Later() as later:
                fields = await self._explain(later)
                await self._finish(
                    api.NACK_JOB, None, **fields, delay=to_duration(later.delay), notFailed=True
                )
            case Bury() as bury:
                await self._finish(api.BURY_JOB, None, **await self._explain(bury))
            case Canceled() | Closed() if stopping:
                await self._return("the worker was stopped")
            case failure if self._grant.acked:
                log.error("%s is done, but its handler then failed", self._grant.key, exc_info=failure)
                await self._finish(api.ACK_JOB)
            case failure:
                log.error("%s failed in attempt %d", self._grant.key, self._job.attempt, exc_info=failure)
                await self._finish(api.NACK_JOB, None, **await self._explain(failure))

    async def _explain(self, failure: BaseException) -> dict[str, str]:
        """Uses another thread, because the text of an exception is the application's code, and may block."""
        core, fields = self._lease.core, {"reason": type(failure).__name__}

        async def explain() -> None:  # not on the keepers' thread, which must not wait for a thread to start
            with suppress(RuntimeError):  # no thread can start
                done = core.threads.spawn(lambda: fields.update(_explanation(failure)))
                await until((done,), STOP_PATIENCE)

        with suppress(RuntimeError):
            await until((core.tasks.spawn(explain()),), STOP_PATIENCE)
        return fields.copy()

    async def _return(self, reason: str) -> None:
        await self._finish(api.NACK_JOB, reason=reason, notFailed=True)

    def _request(self, **fields: object) -> Any:
        key = self._grant.key
        return {"queue": key.name, "jobId": key.job, "receipt": key.token, **fields}

    async def _finish(
        self, method: Unary[Any, Any], ack: AckAndClaim | None = None, **fields: object
    ) -> None:
        key, request = self._grant.key, self._request(**fields)
        self._grant.ended.fire(Closed(f"{key} is finished", "RELEASED"))
        self._job._report = None  # a cycle, whose collection would add up to a third to the cost of a job
        try:
            if self._grant.acked:
                return
            dead = False
            if ack is None or not await ack(request):
                with interrupted_by(self._stop_reporting):
                    dead = (await call(self._lease.core, method, request, math.inf)).get("dead", False)
            self._job._ended = dead or method is not api.NACK_JOB
            self._outcome = _outcome(method, request)
        except Error as error:
            self._rejection = error
            log.warning("cannot record the outcome of %s, so it may run again: %s", key, error)
        finally:
            self._settled.fire()
