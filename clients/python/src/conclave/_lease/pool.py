"""The sessions that locks, terms and registrations share, so that each needs no lease of its own.

Like Signal, all of this takes no lock, because a signal handler or the garbage collector may end a hold.
"""

import os
from collections.abc import Collection, Hashable

from .._rpc.call import Caller
from .._rpc.core import Core
from .._runtime.clock import now
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import until
from .._settings.lifetime import Lifetime
from ..errors import Error, Unavailable
from .lease import Lease

_IDLE_SECONDS = 5.0
_MAX_NAMES = 1000
"""As many grants as one renewal can check."""
_REPORT_TIME = 0.5
"""How long after its deadline a caller waits to learn why its session has not opened."""


class _Shared:
    """A session. It gives out seats while it is still opening, so that a burst opens one session."""

    def __init__(self, lifetime: Lifetime) -> None:
        self.lifetime = lifetime
        self.lease: Lease | None = None
        self.opened = Signal()
        self.names: dict[Hashable, Seat] = {}
        self.seats: set[Seat] = set()
        self.used_at = now()
        self.retired = False

    def admits(self) -> bool:
        if self.retired or len(self.names) >= _MAX_NAMES:
            return False
        lease = self.lease
        return lease is None or (lease.alive() and lease.until - now() > lease.ttl / 2)

    def retire(self) -> bool:
        """Gives out no more seats, and reports whether all are free. A new taker sees `retired`."""
        self.retired = True
        return not self.seats

    def close_if_unused(self) -> None:
        if not self.seats and self.retire() and self.lease is not None:
            self.lease.discard()


def _names(name: Hashable) -> Collection[Hashable]:
    return name if isinstance(name, frozenset) else (name,)


class Seat:
    """The sole use of a name (or a frozenset of them) in a session, which the server treats as one holder."""

    lease: Lease

    def __init__(self, session: _Shared, name: Hashable) -> None:
        self.reused = session.opened.fired
        """Whether the session was open before, and so may have been revoked unnoticed."""
        self._session = session
        self._names = _names(name)

    def take(self) -> bool:
        session = self._session
        session.seats.add(self)
        if all(session.names.setdefault(name, self) is self for name in self._names) and not session.retired:
            return True
        self.leave(clean=True)
        return False

    def leave(self, clean: bool) -> None:
        """Unless the name is certainly neither held nor awaited, the session never uses it again."""
        session = self._session
        for name in self._names if clean else ():
            if session.names.get(name) is self:
                session.names.pop(name, None)
        session.used_at = now()
        session.seats.discard(self)
        if session.retired or not clean:
            session.close_if_unused()

    def take_over(self) -> bool:
        """Reports whether the session has no other seat, and never will. The caller may then close it."""
        session = self._session
        if len(session.seats) > 1:
            return False
        session.retire()
        return session.seats == {self}


_Sessions = dict[_Shared, None]


class Pool:
    def __init__(self, core: Core) -> None:
        self._core = core
        self._sessions: dict[int, _Sessions] = {}  # by process ID, oldest first

    async def take(self, caller: Caller, lifetime: Lifetime, name: Hashable) -> Seat:
        """Returns a seat in an open session in which the name is unused."""
        deadline = caller.deadline()
        while True:
            raise_if_fired([self._core.closing])
            sessions = self._sessions.setdefault(os.getpid(), {})
            seat = self._find(sessions, lifetime, name)
            opens = seat is None
            if seat is None:
                (seat := Seat(_Shared(lifetime), name)).take()
            session = seat._session
            try:
                if opens:
                    self._start(sessions, session, Caller(self._core, deadline - now()))
                if not session.opened.fired:
                    # The attachment of presence streams has a timeout of its own.
                    limit = deadline + _REPORT_TIME + (caller.timeout if lifetime.grace else 0)
                    await until((session.opened, *(signals := self._core.signals())), limit - now())
                    raise_if_fired(signals)
                if session.lease is None:
                    raise session.opened.error or Unavailable("cannot open a session: timed out")
                seat.lease = session.lease
                return seat
            except BaseException as error:
                seat.leave(clean=True)
                if opens or not isinstance(error, Unavailable) or now() >= deadline:
                    raise  # otherwise another caller's timeout was shorter

    def _find(self, sessions: _Sessions, lifetime: Lifetime, name: Hashable) -> Seat | None:
        for session in list(sessions):
            free = (
                session.names.keys().isdisjoint(_names(name))
                and session.lifetime == lifetime
                and session.admits()
            )
            if free and (seat := Seat(session, name)).take():
                return seat
        return None

    def _start(self, sessions: _Sessions, session: _Shared, caller: Caller) -> None:
        async def keep() -> None:
            try:
                session.lease = lease = await Lease.open(caller, session.lifetime)
                session.opened.fire()
                while not (session.retired and not session.seats) and not lease.ended.fired:
                    if not session.seats and now() - session.used_at > _IDLE_SECONDS:
                        session.retire()
                    else:
                        await until((lease.ended,), _IDLE_SECONDS / 5)
            except Error as error:
                session.retire()
                session.opened.fire(error)
            finally:
                session.retire()
                session.opened.fire()
                sessions.pop(session, None)
                if session.lease is not None and session.lease.alive():
                    session.close_if_unused()

        self._core.tasks.spawn(keep())  # not the caller's task, whose end must not affect the others
        sessions[session] = None
        if session.retired:
            sessions.pop(session, None)
