"""The sessions that locks, terms and registrations share, so that each needs no lease of its own.

Like Signal, all of this takes no lock, because a signal handler or the garbage collector may end a hold.
"""

import os
from collections.abc import Hashable

from .._rpc.call import Caller
from .._rpc.core import Core
from .._runtime.clock import now
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import until
from .._settings.lifetime import Lifetime
from ..errors import Error, SessionLost, Unavailable
from .lease import Lease

_IDLE_SECONDS = 5.0
_REPORT_TIME = 0.5
"""How long after its deadline a caller waits to learn why its session has not opened."""


class _Shared:
    """A session. It takes callers while it is still opening, so that a burst opens one session."""

    def __init__(self, lifetime: Lifetime) -> None:
        self.lifetime = lifetime
        self.lease: Lease | None = None
        self.opened = Signal()
        self.parties: dict[Hashable, Use] = {}
        self.uses: set[Use] = set()
        self.used_at = now()
        self.retired = False

    def admits(self) -> bool:
        lease = self.lease
        return lease is None or (lease.alive() and lease.until - now() > lease.ttl / 2)

    def retire(self) -> bool:
        """Takes no more callers, and reports whether it has none. A new caller sees `retired`."""
        self.retired = True
        return not self.uses

    def close_if_unused(self) -> None:
        if self.retire() and self.lease is not None:
            self.lease.discard()


class Use:
    """One caller's use of a session, which keeps the session open."""

    lease: Lease

    def __init__(self, session: _Shared, party: Hashable) -> None:
        self.reused = session.opened.fired
        """Whether the session was open before, and so may have been revoked unnoticed."""
        self._session = session
        self._party = party

    def begin(self) -> bool:
        session = self._session
        session.uses.add(self)
        free = self._party is None or session.parties.setdefault(self._party, self) is self
        if free and not session.retired:
            return True
        self.end()
        return False

    def end(self, error: BaseException | None = None) -> None:
        session = self._session
        if isinstance(error, Error) and error.reason == "NOT_OWNER":  # the session's user was deleted
            session.retire()
        if session.parties.get(self._party) is self:
            session.parties.pop(self._party, None)
        session.used_at = now()
        session.uses.discard(self)
        if session.retired:
            session.close_if_unused()

    def take_over(self) -> bool:
        """Reports whether the session has no other caller, and never will. This one may then close it."""
        session = self._session
        if len(session.uses) > 1:
            return False
        session.retire()
        return session.uses == {self}


_Sessions = dict[_Shared, None]


class Pool:
    def __init__(self, core: Core) -> None:
        self._core = core
        self._sessions: dict[int, _Sessions] = {}  # by process ID, oldest first

    async def take(self, caller: Caller, lifetime: Lifetime, party: Hashable = None) -> Use:
        """Begins to use an open session.

        The server knows a barrier's `party` or an instance by its session, so no session has one twice.
        """
        deadline = caller.deadline()
        while True:
            raise_if_fired([self._core.closing])
            sessions = self._sessions.setdefault(os.getpid(), {})
            use = self._find(sessions, lifetime, party)
            opens = use is None
            if use is None:
                (use := Use(_Shared(lifetime), party)).begin()
            session = use._session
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
                use.lease = session.lease
                return use
            except BaseException as error:
                use.end()
                if opens or not isinstance(error, Unavailable) or now() >= deadline:
                    raise  # otherwise another caller's timeout was shorter

    def _find(self, sessions: _Sessions, lifetime: Lifetime, party: Hashable) -> Use | None:
        for session in list(sessions):
            if session.lifetime == lifetime and session.admits() and (use := Use(session, party)).begin():
                return use
        return None

    def _start(self, sessions: _Sessions, session: _Shared, caller: Caller) -> None:
        async def keep() -> None:
            try:
                session.lease = lease = await Lease.open(caller, session.lifetime)
                session.opened.fire()
                while not (session.retired and not session.uses) and not lease.ended.fired:
                    if not session.uses and now() - session.used_at > _IDLE_SECONDS:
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
                if (own := session.lease) and (own.alive() or isinstance(own.ended.error, SessionLost)):
                    session.close_if_unused()

        self._core.tasks.spawn(keep())  # not the caller's task, whose end must not affect the others
        sessions[session] = None
        if session.retired:
            sessions.pop(session, None)
