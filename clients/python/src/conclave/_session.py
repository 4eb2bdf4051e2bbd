"""Sessions that the application manages."""

from ._grant.owned import Block, Owned
from ._lease.lease import Lease
from ._lease.tenure import Source
from ._lock.lock import Lock
from ._rpc.call import Caller
from ._runtime.signal import Stop
from ._runtime.steps import blocking
from ._settings.lifetime import Lifetime
from ._values import Seconds
from .errors import Lost


class Session(Owned, Block):
    """A lease that the client renews. Its keys and locks end with it.

    A session is a single holder: threads that compete for a lock need a session each.
    """

    def __init__(self, caller: Caller, lease: Lease, lifetime: Lifetime) -> None:
        self._core = caller.core
        self._lease = lease
        self._source = Source(caller, self._lease, lifetime)
        super().__init__(self._lease)

    @property
    def id(self) -> int:
        """The ID of the lease."""
        return self._lease.id

    def lock(
        self,
        name: str,
        *,
        shared: bool = False,
        slots: int | None = None,
        timeout: Seconds | None = None,
        lock_delay: Seconds = 0,
        time_limit: Seconds | None = None,
        purpose: str = "",
        stop: Stop | None = None,
    ) -> Lock:
        """Like `Client.lock`, but the lock belongs to this session."""
        return Lock(self._source, name, shared, slots, timeout, lock_delay, time_limit, purpose, stop)

    @blocking
    async def close(self) -> None:
        """Ends the session, which releases its locks and deletes its keys."""
        await self._lease.close()

    def _recover(self) -> None:
        self._lease.discard()

    async def _leave(self) -> None:
        await self._lease.close()
        if isinstance(error := self._lease.ended.error, Lost):
            raise error

    def __repr__(self) -> str:
        return f"<Session {self.id}, held={self.held}>"
