"""Records and checks the fencing token of one hold or term in a database."""

import copy
import hashlib
import re
import weakref
from collections.abc import Iterable

from .._election import Term
from .._lock.lock import Hold
from .._partitions.share import Partition
from .._runtime.clock import now
from .._runtime.signal import Signal
from ..errors import Error, InvalidArgument, LockLost, Lost
from .dialects import Connection, Holder
from .statements import Row

_SANDBOX = re.compile(r"test-[0-9a-f-]{32,36}@\d+")
"""The origin of a sandbox of any client."""

_advanced: weakref.WeakKeyDictionary[Holder, float] = weakref.WeakKeyDictionary()
"""The holders that have recorded their token in some database, and when."""
_advancing: dict[Holder, Signal] = {}
"""The holders that are recording their token, until their signal fires."""


class Stale(LockLost):
    """The hold or term was lost, so the transaction was not started, or was rolled back."""


class OriginMismatch(Error):
    """The database has a token of another namespace or cluster. The message says how to reset it."""


class Token:
    """The protocol is written once, as coroutines, for all kinds of connection."""

    def __init__(self, hold: object, idle: float | None) -> None:
        tenure = getattr(hold, "_sync", hold)
        if isinstance(tenure, Partition):
            kind, self._name = tenure._row
        elif not isinstance(tenure, Hold | Term) or len(tenure._keys) > 1:
            raise InvalidArgument(
                f"only an exclusive hold of one lock, a term or a partition can be fenced, not {hold!r}"
            )
        elif not tenure._exclusive:
            raise InvalidArgument(
                f"the hold of {tenure.name!r} is shared; only an exclusive hold or a term can be fenced"
            )
        else:
            kind, self._name = "election" if isinstance(tenure, Term) else "mutex", tenure.name
        self._tenure: Holder = tenure
        self._key = f"{kind} {self._name!r}" if isinstance(tenure, Partition) else str(tenure._grant.key)
        self._is_group = kind == "group"
        digest = hashlib.sha256(f"{kind}\0{self._name}".encode()).digest()
        self._id = int.from_bytes(digest[:8], "big", signed=True)
        self.row = Row(tenure.namespace, tenure.token)
        self.idle: float = idle or tenure._ttl
        self.is_late = False

    @classmethod
    def all_of(cls, hold: object, idle: float | None) -> list["Token"]:
        """A partition has two rows."""
        own = cls(hold, idle)
        return [cls(own.holder._group, idle), own] if isinstance(own.holder, Partition) else [own]

    @property
    def holder(self) -> Holder:
        return self._tenure

    @property
    def recorded_at(self) -> float:
        """The time since which no previous holder can commit."""
        return now() if self._is_group else _advanced.get(self._tenure) or now()

    def is_in_use(self) -> bool:
        """Whether the holder's block has yet to end, or its release to begin. It may have been lost."""
        running = self._tenure._running
        return not running.stopped.fired and not running.is_gone()

    def late(self) -> "Token":
        """Returns a copy for the changes that the holder's block has left uncommitted."""
        late = copy.copy(self)
        late.is_late = True
        return late

    def stale(self) -> Stale | None:
        grant = self._tenure._grant
        if grant.alive() or not isinstance(loss := grant.ended.error, Lost):
            return None
        stale = Stale(f"the fencing token is stale: {loss}", loss.reason)
        stale.__cause__ = loss
        return stale

    def raise_if_ended(self) -> None:
        if error := self.stale() or self._tenure._grant.ended.error:
            raise error

    async def advance(self, db: Connection, trust: bool = False) -> None:
        """Records the token in a transaction of its own. With `trust`, any earlier recording suffices.

        Callers take turns, because a second statement would wait for the holder's own transactions.
        """
        tenure, mine = self._tenure, Signal()
        self.raise_if_ended()
        if tenure in _advanced and (trust or await self._read(db) == self.row):
            return
        # Recording a group's token again would wait for the transactions of its other partitions.
        if self._is_group and tenure not in _advanced and await self._read(db) == self.row:
            _advanced.setdefault(tenure, now())
            return
        while (other := _advancing.setdefault(tenure, mine)) is not mine:
            await db.wait(other)
        try:
            self.raise_if_ended()
            if tenure in _advanced:
                if trust or (found := await self._read(db)) == self.row:
                    return
                await self.explain(db, found)
            async with db.separately(self.idle, commit=True):
                await self._record(db)
            _advanced.setdefault(tenure, now())
        finally:
            del _advancing[tenure]
            mine.fire()

    async def check(self, db: Connection, record: bool) -> None:
        """Fences the application's transaction. With `record`, the transaction may also record the token."""
        if self.is_late:
            await self._check_late(db)
            return
        self.raise_if_ended()
        if (found := await db.sql.peek(self._id)) != self.row:
            # A snapshot without the token may also lack the predecessor's last commit.
            possible = record and await db.sql.reads_committed()
            if not possible or self._tenure in _advanced:
                await self.explain(db, found)
            if not possible:
                raise self._not_recorded()
            await self._record(db)
            _advanced.setdefault(self._tenure, now())
        if (found := await self.lock(db)) != self.row:
            await self.explain(db, found)
            raise self._not_recorded()

    async def _check_late(self, db: Connection) -> None:
        """After a release, the changes may commit as long as no successor has entered the fence."""
        raise_if_lost([self])
        if await self.lock(db) != self.row:
            raise InvalidArgument(  # not Stale, because a retry would repeat what the block has committed
                f"{self._key} has had another holder since the session's changes were made; "
                "commit before the lock's block ends"
            )

    async def lock(self, db: Connection) -> Row | None:
        return await db.sql.lock(self._id, self.row.token, self.idle)

    def _not_recorded(self) -> Error:
        return InvalidArgument(
            f"the transaction's snapshot lacks the token of {self._key}; "
            "acquire it and call `advance` before the transaction begins"
        )

    async def _read(self, db: Connection) -> Row | None:
        async with db.separately(self.idle, commit=False):
            return await db.sql.peek(self._id)

    async def _record(self, db: Connection) -> None:
        try:
            found = await db.sql.peek(self._id) if _SANDBOX.fullmatch(self.row.origin) else None
            if found and self._inherits(found):
                await db.sql.reset(self._id, found, self.row.origin)
            await db.sql.record(self._id, self._name, self.row, self.idle)
        except Exception as error:
            error.add_note("conclave: raised while recording the token in the table conclave_fence")
            raise

    def _inherits(self, found: Row) -> bool:
        """Whether this is a test, and an earlier test has left the row."""
        origins = {found.origin, self.row.origin}
        return len(origins) == 2 and all(map(_SANDBOX.fullmatch, origins))

    async def explain(self, db: Connection, found: Row | None) -> None:
        """Raises, unless the holder is current and the database merely lacks its token."""
        origin, token = self.row
        try:
            # Only the server can tell a successor's token from another cluster's token.
            await db.verify(self._tenure)
        except Error as error:
            self.raise_if_ended()
            if found and found.origin == origin and found.token > token:
                message = f"the database has token {found.token} for {self._key}, and the holder has {token}"
                raise Stale(f"the fencing token is stale: {message}", "STALE_TOKEN") from error
            raise
        if found and not self._inherits(found) and (found.origin != origin or found.token > token):
            raise OriginMismatch(
                f"the fence belongs to another namespace or cluster: {self._key} is held with token {token} "
                f'of "{origin}", but the database has token {found.token} of "{found.origin}"; once all '
                f"holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = {self._id}"
            )


def raise_if_lost(tokens: Iterable[Token]) -> None:
    """Prevents a commit. After a mere release, the row lock still delays the successor."""
    for token in tokens:
        if stale := token.stale():
            raise stale
