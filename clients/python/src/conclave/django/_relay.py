"""Moves the rows of the outbox to their queues, exactly once, with the protocol of sdk/outbox.

One transaction of Conclave enqueues a batch and lists its rows in a key. It requires that the key has not
changed since the relay read it, deleted the rows that it listed, and only then selected the batch.
"""

import base64
import hashlib
import json
import re
import secrets
import time
from contextlib import suppress
from typing import Any

from django.core.management import CommandError
from django.db import DatabaseError

from .. import api
from .._client import Client
from .._rpc.call import addressed
from .._runtime.clock import now
from .._runtime.log import log
from .._values import number, to_duration, to_value
from ..errors import InvalidArgument, LimitExceeded, NotUpgraded, PermissionDenied
from ..txn import Delete, Key, Put
from ._backend import DEFAULT_KEEP, SANDBOX_HEADER, Backend
from ._calls import Call
from ._statements import MAX_PRUNED
from ._table import Row, Table

_MAX_ROWS = 100
_MAX_REPLAYED = 40
"""Limits a batch with replayed rows, each of which takes three operations."""
_SKIP_FOR = 5.0
_KEY_HEADER = "conclave-key"
_FIELDS = api.EnqueueRequest.__annotations__.keys() - {"namespace", "requestId", "queue", "body"}


class Relay:
    def __init__(self, backend: Backend, client: Client, table: Table) -> None:
        self._client, self._table, self._sandbox = client, table, backend.sandbox
        self._keep = backend.keep
        self.key = ""
        self._revision: int | None = None  # of the key; None if it must be read
        self._listed: list[str] = []
        self._deleted = False
        self._limit = _MAX_ROWS  # it shrinks to find a row that Conclave rejects
        self._skipped: dict[str, float] = {}

    def bind(self) -> bool:
        """Finds the key of the database's relays. Returns False if the user may not write it."""
        origin = addressed(self._client._core, api.TXN, api.TxnRequest(), self._client._caller.deadline())[
            "namespace"
        ]
        origin = "default" if origin.startswith("default@") else origin
        prefix = "outbox/sandbox/" if self._sandbox else "outbox/django/"
        proposed = prefix + base64.b32encode(secrets.token_bytes(16)).decode().rstrip("=")
        bound, key = self._table.binding() or (origin, proposed)
        if self._sandbox and key.startswith(prefix):
            self._table.rebind(bound := origin)
        try:
            if bound == origin:  # a user without permission must not take the table
                self._client.txn(when=[Key(key).version < 0], then=[Delete(key)])  # a quota rejects a Put
                self._table.bind(origin, key)
                bound, key = self._table.binding() or ("", "")
        except PermissionDenied as error:
            needed = f"read,write on the keys with the prefix {key.rpartition('/')[0]}/"
            if key.startswith(prefix):
                raise CommandError(f"to relay the outbox, the worker needs {needed}: {error}") from error
            log.warning("the worker leaves the outbox to its separate relay, because it lacks %s", needed)
            return False
        if bound != origin:
            raise CommandError(
                f"the outbox belongs to the namespace {bound!r}, and this worker is in {origin!r}; "
                "to move it, stop its workers and relays, and run: DELETE FROM conclave_outbox_relay"
            )
        if key != self.key and not self._sandbox:
            self._check_cluster(key)
        self.key, self._revision = key, None
        return True

    def _check_cluster(self, key: str) -> None:
        """Requires the key that identifies the table's cluster, as sdk/outbox/witness.go describes."""
        witness = self._table.witness()
        if not witness.startswith(key):
            with suppress(LimitExceeded):  # the relay waits for space, and a later start records it
                self._client.txn(when=[Key(key).version == 0], then=[Put(key, "")])
                self._table.record_witness(key)
        elif self._client.get(witness) is None:
            raise CommandError(
                f"the outbox belongs to a cluster that has the key {witness!r}, and this one does not; "
                "check the endpoints. If this cluster replaces that one, because its data was deleted or "
                "its backup is older than that key, stop all workers and relays, and run: "
                "DELETE FROM conclave_outbox_relay"
            )

    def round(self) -> int | None:
        """Tries one batch. Returns its number of rows, or None if another relay was faster."""
        if self._revision is None:
            found = self._client.get(self.key)
            self._listed, self._deleted = found.text.splitlines() if found else [], False
            self._revision = found.mod_revision if found else 0
        if self._listed and not self._deleted:
            self._table.delete(self._listed, keep=self._keep > 0)
            self._deleted = True
        self._skipped = {queue: until for queue, until in self._skipped.items() if now() < until}
        rows = self._table.oldest(self._limit, self._skipped)
        if any(row.id in self._listed for row in rows):
            raise DatabaseError("a row is still visible after its deletion; check the permission to delete")
        batch: list[tuple[Row, Any]] = []
        for row in rows:
            try:
                batch.append((row, _options(row)))
            except (ValueError, TypeError, AttributeError) as error:
                self._reject(row, f"invalid options: {error}")
        if any(options.get("dedupByKey") for _, options in batch):
            del batch[_MAX_REPLAYED:]
        return len(rows) if not batch or self._enqueue(batch) else None

    def _enqueue(self, batch: list[tuple[Row, Any]]) -> bool:
        """Returns False if another relay was faster."""
        ids = [row.id for row, _ in batch]
        # An earlier test's tasks are only deleted.
        sent = [(row, job) for row, job in batch if self._is_current(job["headers"].get(SANDBOX_HEADER))]
        ops = [self._op(row, options) for row, options in sent]
        if any("txn" in op for op in ops):
            ops.append(Put(self._marks, str(int(time.time())))._message)
        ops.append(Put(self.key, "".join(f"{id}\n" for id in ids))._message)
        unchanged = Key(self.key).mod_revision == (self._revision or 0)
        try:
            response = self._client.call(api.TXN, api.TxnRequest(compares=[unchanged._message], success=ops))
        except (InvalidArgument, LimitExceeded, NotUpgraded, PermissionDenied) as error:
            self._narrow([row for row, _ in batch], error)
            return True
        if not response.get("succeeded"):
            self._revision = None
            return False
        self._revision, self._listed, self._deleted = number(response, "revision"), ids, False
        self._limit = min(2 * self._limit, _MAX_ROWS)
        for (row, options), result in zip(sent, response["responses"], strict=False):
            if self._keep and (key := result.get("enqueue", {}).get("key")):  # a replay must not repeat it
                self._table.keep_as(
                    row, json.dumps(options | {"headers": options["headers"] | {_KEY_HEADER: key}})
                )
        return True

    def _is_current(self, sandbox: str | None) -> bool:
        return not self._sandbox or sandbox in (None, self._sandbox)

    def _op(self, row: Row, options: Any) -> api.TxnOp:
        job = options | {"queue": row.queue, "body": to_value(row.body)}
        if job.get("delay", "0s") != to_duration(0):
            with suppress(ValueError):  # the row has waited, so a task's delay is too long by now
                if (call := Call.parse(row.body)).run_after:
                    job["delay"] = to_duration(call.delay())
        if not job.get("dedupByKey"):
            return {"enqueue": job}
        # A replayed row leaves a mark, so that a repeated replay adds no job.
        digest = hashlib.sha256(f"{row.queue}\0{job['headers'][_KEY_HEADER]}".encode()).hexdigest()
        mark = self._marks + digest[:32]
        unmarked = Key(mark).version == 0
        return {
            "txn": {"compares": [unmarked._message], "success": [{"enqueue": job}, Put(mark, "")._message]}
        }

    @property
    def _marks(self) -> str:
        return f"{self.key}/~replayed/"

    def _narrow(self, rows: list[Row], error: Exception) -> None:
        """Changes the next batch, because one row may have caused the error."""
        if len(rows) > 1:
            self._limit = len(rows) // 2
        elif isinstance(error, InvalidArgument):
            self._reject(rows[0], error)
        else:
            log.warning("queue %r rejects jobs, so its rows wait in the outbox: %s", rows[0].queue, error)
            self._skipped[rows[0].queue] = now() + _SKIP_FOR

    def _reject(self, row: Row, why: object) -> None:
        log.error("row %d of the outbox is not a valid job; correct it, or delete it: %s", row.seq, why)
        self._table.reject(row, why)

    def prune(self) -> bool:
        """Deletes some of the kept rows and marks that have expired. Returns whether more may be left."""
        stamp = self._client.get(self._marks)
        if stamp and time.time() - int(stamp.text) > max(self._keep, DEFAULT_KEEP):
            unchanged = Key(self._marks).mod_revision == stamp.mod_revision
            self._client.txn(when=[unchanged], then=[Delete(self._marks, prefix=True)])
        return self._keep > 0 and self._table.prune(self._keep) == MAX_PRUNED


def _options(row: Row) -> Any:
    """Returns a row's options with its job's key. An unknown one is an error, because it would be ignored."""
    given = json.loads(row.options).items()
    options = {re.sub("_(.)", lambda found: found[1].upper(), name): value for name, value in given}
    if unknown := options.keys() - _FIELDS:
        raise ValueError(f"{min(unknown)!r} is not an option of a job")
    headers = options.get("headers") or {}
    return options | {"headers": headers | {_KEY_HEADER: headers.get(_KEY_HEADER) or f"outbox/{row.uuid}"}}
