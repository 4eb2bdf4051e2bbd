"""Reports lock waits, blocks, terms and jobs to the application's observer."""

import atexit
import itertools
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol, Self
from weakref import WeakSet

from ._runtime.clock import now
from ._runtime.log import log
from ._runtime.threads import Threads
from .errors import Canceled, Closed, Lost, WaitTimeout

_MAX_PENDING = 100_000
"""How many ends may wait for a blocked observer. Further ones are dropped."""
_EXIT_PATIENCE = 2.0
"""How long an exiting process waits for a blocked observer."""


class ObservedJob(Protocol):
    """The attributes of a job that are meant for an observer."""

    id: int
    attempt: int
    headers: dict[str, str]

    @property
    def enqueued(self) -> datetime: ...

    @property
    def ready(self) -> datetime: ...


@dataclass(eq=False)
class Operation:
    """Something that the client does or has found. docs/telemetry.md lists the types and outcomes."""

    type: str
    name: str
    """That of the lock, election, queue, barrier, group or service. A session has none."""
    kind: str = ""
    job: ObservedJob | None = None
    headers: dict[str, str] = field(default_factory=dict)
    """For "conclave.job.send": `start` may add headers here. A job's own take precedence."""
    started_ns: int = field(default_factory=time.time_ns)
    duration: float = 0
    """In seconds. Like `outcome` and `error`, it is set at the end."""
    outcome: str = ""
    error: BaseException | None = None
    state: Any = None
    """For the observer's own use."""
    token: int = 0
    """The fencing token of a block, a term or a job, or at its end that of a wait. Partitions have none."""


class Observer:
    """The base class for the client's `observer`. Its errors are logged, and change nothing."""

    def start(self, operation: Operation) -> AbstractContextManager[object] | None:
        """Is called in the application's thread or task. Its code then runs within the result, if any.

        A loss has no start.
        """
        return None

    def end(self, operation: Operation) -> None:
        """Is called once for each operation, in order, on a thread of the client that guards no deadline."""


class Observation:
    """One operation. This base class is for a client without an observer, and does nothing."""

    @property
    def headers(self) -> Mapping[str, str]:
        return {}

    def start(self) -> None:
        """Must be called where the application's code may run. Further calls do nothing."""

    def enter(self) -> None:
        """Starts it, and enters the observer's context."""

    def exit(self) -> None:
        """Leaves that context."""

    def end(self, outcome: str, error: BaseException | None = None, token: int = 0) -> None:
        """Any thread may call it. Only the first call counts, and only if it has started."""

    def fail_wait(self, error: BaseException) -> None:
        if isinstance(error, WaitTimeout):
            self.end("timeout", error)
        elif isinstance(error, Canceled | Closed) or not isinstance(error, Exception):
            self.end("canceled", error)
        else:
            self.end("failed", error)

    def end_block(self, ended: BaseException | None, raised: BaseException | None) -> None:
        """Ends a block, with the reason for the end of its grant and the error of its code."""
        if isinstance(ended, Lost):
            self.end("lost", ended)
        elif raised is None or isinstance(raised, GeneratorExit):
            self.end("ok")
        else:
            self.end("failed", raised)

    def __enter__(self) -> Self:
        self.enter()
        return self

    def __exit__(self, *_: object) -> None:
        self.exit()


UNOBSERVED = Observation()


class _Observed(Observation):
    def __init__(self, telemetry: "Telemetry", observer: Observer, operation: Operation) -> None:
        self._telemetry = telemetry
        self._observer = observer
        self._operation = operation
        self._began = now()
        self._context: AbstractContextManager[object] | None = None
        self._entered = ExitStack()
        self._starts, self._ends = itertools.count(), itertools.count()
        self._halves = itertools.count()  # the later of the start and the end reports the end

    @property
    def headers(self) -> Mapping[str, str]:
        return self._operation.headers

    def start(self) -> None:
        if not next(self._starts):
            try:
                self._context = _safely(self._observer.start, self._operation)
            finally:
                self._half_done()

    def enter(self) -> None:
        self.start()
        if (context := self._context) is not None:
            self._context = None
            _safely(lambda: self._entered.enter_context(context))

    def exit(self) -> None:
        _safely(self._entered.close)

    def end(self, outcome: str, error: BaseException | None = None, token: int = 0) -> None:
        if not next(self._ends):
            operation = self._operation
            operation.token = token or operation.token
            operation.outcome, operation.error, operation.duration = outcome, error, now() - self._began
            self._half_done()

    def _half_done(self) -> None:
        if next(self._halves):
            self._telemetry.report(self._operation)


def _safely(function: Callable[..., Any], *args: object) -> Any:
    try:
        return function(*args)
    except Exception as error:
        log.error("the observer failed", exc_info=error)
        return None


class Telemetry:
    """Calls an observer. Like Signal, it takes no lock."""

    def __init__(self, observer: Observer | None, threads: Threads) -> None:
        self.observer = observer
        self._threads = threads
        self._pending = deque[Operation]()
        self._reporter: dict[None, object] = {}
        self._overflows = itertools.count()
        if observer is not None:
            _observing.add(self)

    def observe(
        self, type: str, name: str, kind: str = "", job: ObservedJob | None = None, token: int = 0
    ) -> Observation:
        """The operation's time counts from this call."""
        if self.observer is None:
            return UNOBSERVED
        return _Observed(self, self.observer, Operation(type, name, kind, job, token=token))

    def report_loss(
        self,
        error: Exception | None,
        type: str,
        name: str = "",
        kind: str = "",
        job: ObservedJob | None = None,
    ) -> None:
        """Does nothing unless the error is a loss."""
        if self.observer is not None and isinstance(error, Lost):
            self.report(Operation(type, name, kind, job, outcome="lost", error=error))

    def report(self, operation: Operation) -> None:
        if self.observer is None:
            return
        if len(self._pending) < _MAX_PENDING:
            self._pending.append(operation)
            self._wake()
            if _exiting and threading.current_thread() is threading.main_thread():  # in an exit function
                self.flush()
        elif not next(self._overflows):
            log.error("the observer is too slow, so it misses the ends of some operations")

    def flush(self) -> None:
        """Waits until the observer has seen the ends so far."""
        deadline = now() + _EXIT_PATIENCE
        while self.observer is not None and self._reporter and now() < deadline:
            time.sleep(0.001)
        if self.observer is not None and not self._reporter:  # Python 3.12 starts no thread at its exit
            self._drain()

    def _wake(self) -> None:
        if self._pending and self._reporter.setdefault(None, own := object()) is own:
            try:
                self._threads.spawn(self._drain)
            except RuntimeError:  # no thread can start; the next operation tries again
                self._reporter.clear()

    def _drain(self) -> None:
        try:
            while self._pending and self.observer is not None:
                _safely(self.observer.end, self._pending.popleft())
        finally:
            self._reporter.clear()
            self._wake()  # for an operation that was added just before


_observing = WeakSet[Telemetry]()
_exiting = False


def _flush_all() -> None:
    for telemetry in list(_observing):
        telemetry.flush()


def _begin_exit() -> None:
    """Runs before the interpreter joins its threads. The last exit function that is registered runs first,
    and so before the one with which OpenTelemetry shuts down."""
    global _exiting
    _exiting = True
    _flush_all()  # a forked child of multiprocessing runs no exit functions
    atexit.register(_flush_all)


with suppress(RuntimeError):  # the main thread has already ended
    threading._register_atexit(_begin_exit)  # type: ignore[attr-defined]  # as concurrent.futures does


def check_observer(observer: Observer | None) -> Observer | None:
    if observer is not None and not isinstance(observer, Observer):
        raise TypeError(
            f"observer must be a conclave.Observer, such as conclave.otel.observer(), not {observer!r}"
        )
    return observer
