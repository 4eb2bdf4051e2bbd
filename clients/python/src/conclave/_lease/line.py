"""The order of a session's requests for one wait queue."""

from collections.abc import Hashable

from .._rpc.core import Core
from .._runtime.clock import now
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import until
from ..errors import AlreadyHeld, WaitTimeout


class Line:
    """A session's use of one wait queue, from its request until nothing of it can reach the server.

    A cancellation names only the session, so it would also hit a later request, which must therefore wait.
    """

    def __init__(self, core: Core, lines: dict[Hashable, "Line"], key: Hashable) -> None:
        self.leaving = False
        self._core = core
        self._lines = lines
        self._key = key
        self.left = Signal()

    async def enter(self, what: str, deadline: float) -> None:
        while (other := self._lines.setdefault(self._key, self)) is not self:
            if not other.leaving:
                raise AlreadyHeld(f"this session already holds or waits for {what}; use another session")
            signals = self._core.signals()
            if not await until((other.left, *signals), deadline - now()):
                raise WaitTimeout(f"timed out waiting for the end of an earlier request for {what}")
            raise_if_fired(signals)

    def leave(self) -> None:
        if self._lines.get(self._key) is self:
            self._lines.pop(self._key, None)
        self.left.fire()
