"""Idle sessions, so that a lock does not need a new lease, stream and thread."""

import os

from ._call import Caller
from ._clock import now
from ._core import Core
from ._lease import Lease
from ._lifetime import Lifetime

_IDLE_SECONDS = 5.0


class Pool:
    """Like Signal, it takes no lock, because a signal handler or the garbage collector may end a hold."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._idle: dict[Lease, float] = {}  # since when; the caller that removes a session owns it
        self._reapers: dict[int, object] = {}  # by process ID

    def take(self, caller: Caller, lifetime: Lifetime) -> tuple[Lease, bool]:
        """Returns a session that nothing else uses, and whether it was used before."""
        for lease in reversed(self._idle.copy()):
            if (lease.ttl, lease.grace) == lifetime and self._idle.pop(lease, None) is not None:
                if lease.alive() and lease.until - now() > lease.ttl / 2:
                    return lease, True
                lease.discard()
        return Lease.open(caller, lifetime), False

    def give_back(self, lease: Lease, clean: bool) -> None:
        """Keeps a session only if it certainly holds and awaits nothing."""
        if not (clean and lease.alive()) or lease.lines:
            lease.discard()
            return
        self._idle[lease] = now()
        self._start_reaper()

    def _start_reaper(self) -> None:
        if self._idle and self._reapers.setdefault(os.getpid(), own := object()) is own:
            self._core.threads.spawn(self._reap)

    def _reap(self) -> None:
        while self._idle:
            if self._core.closing.wait(_IDLE_SECONDS / 5):
                return
            for lease, since in self._idle.copy().items():
                if now() - since > _IDLE_SECONDS and self._idle.pop(lease, None) is not None:
                    lease.discard()
        self._reapers.clear()
        self._start_reaper()  # for a session that was added just before
