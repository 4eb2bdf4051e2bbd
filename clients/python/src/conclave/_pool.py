"""Idle sessions, so that a lock does not need a new lease, stream and thread."""

import os

from ._call import Caller
from ._clock import now
from ._core import Core
from ._lease import Lease
from ._patching import Mutex

_IDLE_SECONDS = 5.0


class Pool:
    def __init__(self, core: Core) -> None:
        self._core = core
        self._reset()

    def _reset(self) -> None:
        self._lock = Mutex()  # protects the fields below
        self._idle: dict[float, list[tuple[Lease, float]]] = {}  # by TTL, oldest first
        self._reaping = False
        self._pid = os.getpid()

    def take(self, caller: Caller, ttl: float) -> tuple[Lease, bool]:
        """Returns a session that nothing else uses, and whether it was used before."""
        if self._pid != os.getpid():
            self._reset()
        while True:
            with self._lock.get():
                if not (idle := self._idle.get(round(ttl, 3))):
                    break
                lease, _ = idle.pop()
            if lease.alive() and lease.until - now() > ttl / 3:
                return lease, True
            lease.discard()
        return Lease.open(caller, ttl), False

    def give_back(self, lease: Lease, clean: bool) -> None:
        """Keeps a session only if it certainly holds and awaits nothing."""
        if not (clean and lease.alive()) or lease.lines:
            lease.discard()
            return
        with self._lock.get():
            self._idle.setdefault(round(lease.ttl, 3), []).append((lease, now()))
            if not self._reaping:
                self._core.threads.spawn(self._reap)
                self._reaping = True

    def _reap(self) -> None:
        while not self._core.closing.wait(_IDLE_SECONDS / 5):
            expired, oldest = list[Lease](), now() - _IDLE_SECONDS
            with self._lock.get():
                for idle in self._idle.values():
                    while idle and idle[0][1] < oldest:
                        expired.append(idle.pop(0)[0])
                self._idle = {ttl: idle for ttl, idle in self._idle.items() if idle}
                self._reaping = more = bool(self._idle)
            for lease in expired:
                lease.discard()
            if not more:
                return
