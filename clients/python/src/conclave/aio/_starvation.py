"""Notices when the executor calls of abandoned handlers leave the default executor no thread."""

import asyncio

from .._grant.work import Work
from .._queue.worker import Worker
from .._runtime.log import log
from .._runtime.signal import Signal
from ._bridge import call_soon

_INTERVAL = 1.0
_PATIENCE = 5.0


def watch_executor(loop: asyncio.AbstractEventLoop, worker: Worker, finished: Signal, work: Work) -> None:
    """Submits an empty call periodically, until an abandoned handler has finished or the worker stops.

    Claims pause until that call starts. The timers run on the event loop, so a blocked loop fails no worker.
    """

    def probe() -> None:
        if finished.fired or worker.stopping.fired:
            return
        if work.is_open():
            started = worker.ready = Signal()
            if not call_soon(loop, lambda: submit(started)):
                started.fire()
        else:
            call_soon(loop, probe_later)

    def probe_later() -> None:
        loop.call_later(_INTERVAL, probe)

    def submit(started: Signal) -> None:
        try:
            loop.run_in_executor(None, started.fire).add_done_callback(lambda _: probe_later())
        except RuntimeError as error:
            log.warning("the default executor rejects calls: %s", error)
        loop.call_later(_PATIENCE, check, started)

    def check(started: Signal) -> None:
        if not started.fired and work.is_open():
            worker.fail_abandoned(", and the default executor has no thread left")
        started.fire()

    probe()
