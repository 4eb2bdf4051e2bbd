"""Runs the worker's relay across outages, and reports its status as `conclave outbox relay` does."""

import json
import secrets
from collections.abc import Callable
from contextlib import suppress

from django import db
from django.core.management import CommandError

from .. import api
from .._client import Client
from .._runtime.clock import Backoff, now
from .._runtime.log import log
from .._runtime.signal import Stop, interrupted_by, signal_of
from .._values import number, to_duration
from ..errors import Canceled, Error, NotFound, OutcomeUnknown, SessionLost, Unavailable
from ..txn import Put
from ._backend import Backend
from ._relay import Relay
from ._table import Table

_POLL = 0.05
_LINGER_PER_ROW = 0.002
"""After a small batch, rows accumulate. So single tasks stay fast, and many tasks share their commits."""
_LINGER_BELOW = 25
_CHECK_EVERY = 5.0
_REPORT_TTL = 30


def drain(backend: Backend, client: Client, stop: Stop) -> None:
    """Relays the rows that the caller's connection sees. It waits for the end of an outage of Conclave."""
    relay, backoff = Relay(backend, client, Table(db.connections[backend.database])), Backoff()
    with suppress(Canceled), interrupted_by(signal_of(stop)):
        while not stop.is_set():
            try:
                if not relay.bind():
                    return
                while relay.round() != 0 or relay.prune():
                    backoff.failures = 0
                return
            except (Unavailable, OutcomeUnknown) as error:
                log.warning("cannot relay the outbox; retrying: %s", error)
                stop.wait(backoff.next())
            except db.Error as error:
                raise CommandError(_describe(error)) from error


def relay_until(backend: Backend, client: Client, stop: Stop, on_round: Callable[[], None]) -> None:
    """Relays rows until `stop`. It raises only if the worker cannot use this outbox or its namespace."""
    connection = db.connections[backend.database]
    table = Table(connection)
    relay, reporter, backoff = Relay(backend, client, table), _Reporter(client, table), Backoff()
    bound, check_at = False, 0.0
    with suppress(Canceled), interrupted_by(signal_of(stop)):
        while not stop.is_set():
            on_round()
            try:
                if not bound and not (bound := relay.bind()):
                    return
                if now() >= check_at:
                    if not table.is_writable():
                        raise db.DatabaseError("the database is read-only, as a standby is")
                    reporter.report(relay.key)
                    check_at = 0 if relay.prune() else now() + _CHECK_EVERY
                rows = relay.round()
                if rows == 0:
                    table.await_commit(_POLL)
                elif rows is None:  # the pause leaves the work to the faster relay
                    stop.wait(2 * _POLL)
                elif rows < _LINGER_BELOW:
                    stop.wait(rows * _LINGER_PER_ROW)
                backoff.failures = 0
            except (Canceled, NotFound):
                raise
            except (Error, db.Error) as error:
                log.warning("%s; retrying", _describe(error))
                if isinstance(error, db.Error):
                    connection.close()
                bound, check_at = False, 0
                reporter.report(relay.key, error)
                stop.wait(5 * backoff.next())
    reporter.withdraw()


def _describe(error: Exception) -> str:
    advice = " (it needs the tables of `manage.py migrate`)" if isinstance(error, db.ProgrammingError) else ""
    return f"cannot relay the outbox{advice}: {error}"


class _Reporter:
    """Writes the keys of internal/api/relays. The relay's loop calls it, so a hung relay's report expires."""

    def __init__(self, client: Client, table: Table) -> None:
        self._client, self._table, self._id = client.with_timeout(2), table, secrets.token_hex(13)
        self._lease, self._stored, self._due = 0, ("", ""), 0.0
        self._seen = (0, 0.0)  # the rows up to this seq existed at this time; the table has no timestamps

    def report(self, key: str, failure: Exception | None = None) -> None:
        if not key or now() < self._due:
            return
        report = {"error": str(failure)[:300]} if failure else self._survey()
        self._due = now() + _CHECK_EVERY / 2
        try:
            self._publish(f"{key}/status", json.dumps(report, ensure_ascii=False))
        except SessionLost:
            self._lease = 0
        except Canceled:
            raise
        except Error as error:
            log.warning("cannot report the status of the outbox: %s", error)

    def _survey(self) -> dict[str, int]:
        waiting, rejected, first, last = self._table.survey()
        if not waiting or first > self._seen[0]:
            self._seen = last if waiting else 0, now()
        return {"backlog": waiting, "rejected": rejected, "oldest_seconds": int(now() - self._seen[1])}

    def _publish(self, key: str, value: str) -> None:
        if not self._lease:
            granted = self._client.call(api.GRANT_LEASE, api.GrantLeaseRequest(ttl=to_duration(_REPORT_TTL)))
            self._lease, self._stored = number(granted, "leaseId"), ("", "")
        if self._stored != (key, value):  # a renewal adds no history
            self._stored = "", ""
            self._client.txn(then=[Put(key, ""), Put(f"{key}/{self._id}", value, lease_id=self._lease)])
            self._stored = key, value
        self._client.call(api.RENEW_LEASE, api.RenewLeaseRequest(leaseId=self._lease))

    def withdraw(self) -> None:
        if self._lease:
            with suppress(Error):  # the report then expires
                self._client.call(api.REVOKE_LEASE, api.RevokeLeaseRequest(leaseId=self._lease))
