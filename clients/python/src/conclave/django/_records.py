"""Records each task's start and outcome in the application's database, which outlasts a restore of Conclave.

The statements use the task's own connection, so they also show whether the task can reach the database.
"""

import hashlib
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import TypeVar
from uuid import UUID

from django import db

from .._queue.job import Job
from .._runtime.clock import now
from .._runtime.log import log
from ._backend import Backend
from ._statements import MAX_PRUNED, VENDORS, Statements

T = TypeVar("T")

_PRUNE_EVERY = 60.0
_MAX_IDLE = 3.0
"""How long a connection that is not persistent is reused. A firewall drops an idle one without notice."""
_LONG_KEPT = 3600.0
_NO_FLUSH = "set_config('synchronous_commit', 'off', true) = 'off'"
"""A condition that lets PostgreSQL commit without waiting for its disk or a standby."""


@dataclass(frozen=True)
class Record:
    job: str
    """The cluster, the namespace and the ID of the job that has last started the task."""
    succeeded: bool | None
    """None unless that attempt has ended by itself."""
    outcome: bytes
    """The return value or the error."""


class Records(Statements):
    """Without an outbox or kept rows, it records nothing, and only checks the database."""

    def __init__(self, backend: Backend, supervised: bool) -> None:
        super().__init__(db.connections[backend.database])
        self._keep = backend.keep if backend.uses_outbox else 0
        self._checks = supervised and self._db.vendor in VENDORS  # a test may forbid queries
        self._sandbox, self._prune_at = backend.sandbox, 0.0
        self._used_at = now()
        self._lazily = self._pick(_NO_FLUSH, "TRUE")

    def check(self) -> None:
        """Raises db.Error if `start` would."""
        if self._keep:
            self._run(lambda: self._execute("UPDATE conclave_task SET job = job WHERE 1 = 0"))
        elif self._checks:
            self._run(lambda: self._query("SELECT 1"))

    def query(self, read: Callable[[], T]) -> T:
        """Calls a function that may read the database."""
        return self._run(read) if self._keep or self._checks else read()

    def guards(self, job: Job) -> bool:
        """Reports whether the job's record lasts until another process gets the job after a crash."""
        return self._keep >= _LONG_KEPT and not self._db.in_atomic_block and bool(self._id(job))

    def start(self, job: Job, name: str) -> Record | None:
        """Records that the job `name` starts a task, unless it has a record. Then it returns that."""
        if not (id := self._id(job)):
            self.check()
            return None

        def insert() -> Record | None:
            into = f"INTO conclave_task (id, job, seen_at) SELECT %s, %s, {self._now}"
            postgres = f"INSERT {into} ON CONFLICT (id) DO NOTHING"
            if self._execute(self._pick(postgres, f"INSERT IGNORE {into}"), [id, name]):
                return None
            # A replay renews the kept row, which must not outlast the record.
            self._execute(f"UPDATE conclave_task SET seen_at = {self._now} WHERE id = %s", [id])
            found = self._query("SELECT job, succeeded, outcome FROM conclave_task WHERE id = %s", [id])
            for started_by, succeeded, outcome in found:
                return Record(
                    started_by, None if succeeded is None else bool(succeeded), bytes(outcome or b"")
                )
            return insert()  # it has just expired

        return self._run(insert)

    def finish(self, job: Job, record: Record | None) -> None:
        """Stores an outcome, or with None, that the task has yet to run. It only logs a failure."""
        if not (id := self._id(job)):
            return
        text, values = "DELETE FROM conclave_task WHERE id = %s", list[object]()
        if record:
            columns = "job = %s, succeeded = %s, outcome = %s"
            text = f"UPDATE conclave_task SET {columns} WHERE id = %s AND {self._lazily}"
            values = [record.job, record.succeeded, record.outcome]
        try:
            self._run(lambda: self._execute(text, [*values, id]))
            if now() >= self._prune_at:
                self._run(self._prune)
        except db.Error as error:
            log.warning("cannot record the end of job %d of queue %r: %s", job.id, job.queue, error)

    def _prune(self) -> None:
        deleted = self._delete_older("conclave_task", "seen_at", "seen_at", int(self._keep * 1000))
        self._prune_at = 0 if deleted == MAX_PRUNED else now() + _PRUNE_EVERY

    def _id(self, job: Job) -> str:
        if not self._keep or job.key == str(job.id):  # such a key does not identify a task
            return ""
        return str(
            UUID(bytes=hashlib.sha256(f"{self._sandbox}\0{job.queue}\0{job.key}".encode()).digest()[:16])
        )

    def _run(self, statements: Callable[[], T]) -> T:
        """Runs idempotent statements. It tries a new connection if an open one fails."""
        if self._db.in_atomic_block:  # that of a test
            return statements()
        if now() - self._used_at > _MAX_IDLE and self._db.settings_dict["CONN_MAX_AGE"] == 0:
            with suppress(db.Error):
                self._db.close()
        self._used_at = now()
        if self._db.connection is not None:
            with suppress(db.Error):
                return self._commit(statements)
        return self._commit(statements)

    def _commit(self, statements: Callable[[], T]) -> T:
        connection = self._db
        # A failure replaces the health check here. The task needs its own, because it may come much later.
        used_by_task, connection.health_check_done = connection.health_check_done, True
        try:
            if not connection.get_autocommit():
                connection.rollback()  # what a task has left open
            result = statements()
            if not connection.autocommit:
                connection.commit()
        except db.Error:
            with suppress(db.Error):
                connection.close()
            raise
        finally:
            connection.health_check_done = used_by_task and connection.connection is not None
        return result
