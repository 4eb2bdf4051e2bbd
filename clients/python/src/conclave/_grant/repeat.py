"""The loop that gets a term or a share again after a loss or an outage."""

from collections.abc import Awaitable, Callable

from .._rpc.core import Core
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Signal
from .._runtime.steps import pause
from ..errors import Canceled, Error, LimitExceeded, Lost, Unavailable
from .running import check_blocks, open_blocks

SETBACKS = (Lost, Unavailable, LimitExceeded, Canceled)
"""The errors of a request for a grant after which the loop tries again."""


async def repeat(
    core: Core, attempt: Callable[[], Awaitable[Error | None]], what: str, stopped: Signal
) -> None:
    """Calls `attempt` again for as long as it returns a setback, and no enclosing block is signaled."""
    backoff = Backoff()
    enclosing = [each for each in open_blocks() if not each.signal.fired]
    while not stopped.fired:
        began = now()
        if (setback := await attempt()) is None or stopped.fired:
            return
        check_blocks()
        for each in enclosing:
            if signal := each.error_for_waits(each.signal):
                raise signal
        log.warning("%s: %s", what, setback)
        if now() - began > 5:
            backoff.failures = 0
        try:
            await pause(backoff.next(), (core.closing, stopped))
        except Canceled:
            return
