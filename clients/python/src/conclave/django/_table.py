"""The statements for the outbox's tables. Those of a relay match the ones in sdk/outbox."""

import json
import re
import select
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from django.db import transaction

from ._statements import Statements

_ROW_ID = re.compile(r"-?\d+ [0-9A-Fa-f-]{32,36}")
"""It admits nothing that would need quoting in SQL."""
_BATCH_BYTES = 1 << 20
_INLINE_BYTES = 8 << 10
"""Only a second query reads a larger row, which limits the memory for the first."""
_MAX_SURVEYED = 100_000
_INSERT_KEPT = "INSERT INTO conclave_outbox_relayed (id, seq, queue, body, options, relayed_at) "


@dataclass(frozen=True)
class Row:
    seq: int
    uuid: str
    queue: str
    options: str
    body: bytes

    @property
    def id(self) -> str:
        """Its line in the relay's key. A truncated or restored table can reuse a `seq`."""
        return f"{self.seq} {self.uuid}"


class Table(Statements):
    """The outbox, through a connection of Django."""

    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        # InnoDB would otherwise scan a small table, and wait for the uncommitted rows of the application.
        self._by_seq = self._pick("conclave_outbox", "conclave_outbox FORCE INDEX (PRIMARY)")
        self._listener: object = None
        self._notifications: list[object] = []

    def insert(self, id: UUID, row: tuple[object, ...]) -> None:
        """Adds a result of `job_row`, in the open transaction if there is one."""
        with transaction.mark_for_rollback_on_error(self._db.alias), self._db.cursor() as cursor:
            text = "INSERT INTO conclave_outbox (id, queue, body, options) VALUES (%s, %s, %s, %s)"
            cursor.execute(text, [str(id), *row])

    def find(self, id: UUID, queue: str) -> tuple[bytes, int] | None:
        """Returns the body and the priority of a waiting row."""
        with self._db.cursor() as cursor:
            text = "SELECT body, options FROM conclave_outbox WHERE id = %s AND queue = %s"
            cursor.execute(text, [str(id), queue])
            row = cursor.fetchone()
        return (bytes(row[0]), json.loads(row[1]).get("priority", 0)) if row else None

    def binding(self) -> tuple[str, str] | None:
        """Returns the namespace and the key that the relays of this database use."""
        found = self._query("SELECT origin, relay_key FROM conclave_outbox_relay WHERE id = 1")
        return (found[0][0], found[0][1]) if found else None

    def bind(self, origin: str, key: str) -> None:
        """Records a namespace, a key, and since when rows are kept, unless those are recorded."""
        oldest = f"coalesce((SELECT min(relayed_at) FROM conclave_outbox_relayed), {self._now})"
        used = f"EXISTS (SELECT 1 FROM conclave_outbox_relay) OR {oldest} < {self._now}"
        [(since,)] = self._query(f"SELECT CASE WHEN {used} THEN {self._unix_ms(oldest)} ELSE 0 END")
        self._execute(
            "INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES (1, %s, %s), (3, '', %s) "
            + self._pick("ON CONFLICT (id) DO NOTHING", "ON DUPLICATE KEY UPDATE id = id"),
            [origin, key, str(int(since))],
        )

    def rebind(self, origin: str) -> None:
        self._execute("UPDATE conclave_outbox_relay SET origin = %s WHERE id = 1", [origin])

    def witness(self) -> str:
        """Returns the key that identifies the cluster of this database, or "" if none is recorded."""
        found = self._query("SELECT relay_key FROM conclave_outbox_relay WHERE id = 4")
        return found[0][0] if found else ""

    def record_witness(self, key: str) -> None:
        self._execute(
            "INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES (4, '', %s) "
            + self._pick("ON CONFLICT (id) DO UPDATE SET", "ON DUPLICATE KEY UPDATE")
            + " relay_key = %s",
            [key, key],
        )

    def oldest(self, limit: int, except_queues: Collection[str]) -> list[Row]:
        """Returns the next batch. A standby has none, because its rows may have been enqueued long ago."""
        size = "octet_length(queue) + octet_length(options) + octet_length(body)"
        # Without statistics, PostgreSQL would expect a plain IS NULL to match few rows, and sort the table.
        where = f"CASE WHEN error IS NULL THEN {self._writable()} END" + " AND queue <> %s" * len(
            except_queues
        )
        found = self._query(
            f"SELECT {size}, seq, id, queue, options, CASE WHEN {size} <= {_INLINE_BYTES} THEN body END "
            f"FROM conclave_outbox WHERE {where} ORDER BY seq LIMIT {limit}",
            list(except_queues),
        )
        batch, total = [], 0
        for length, *fields in found:
            if total < _BATCH_BYTES:
                batch.append(fields)
                total += length
        if any(body is None for *_, body in batch):
            where = self._where([f"{seq} {id}" for seq, id, *_ in batch])
            batch = self._query(
                f"SELECT seq, id, queue, options, body FROM conclave_outbox {where} ORDER BY seq"
            )
        return [Row(seq, str(id), queue, options, bytes(body)) for seq, id, queue, options, body in batch]

    def is_writable(self) -> bool:
        return bool(self._query(f"SELECT {self._writable()}")[0][0])

    def delete(self, ids: Sequence[str], keep: bool) -> None:
        """Deletes rows that were enqueued. It returns once a synchronous standby has the deletion too."""
        where = self._where(ids)
        if keep:
            postgres = (
                f"SELECT DISTINCT ON (id) id, seq, queue, body, options, now() FROM conclave_outbox {where} "
                "ORDER BY id ON CONFLICT (id) DO UPDATE SET seq = excluded.seq, relayed_at = now()"
            )
            mysql = (
                f"SELECT id, seq, queue, body, options, {self._now} FROM {self._by_seq} {where} "
                f"ON DUPLICATE KEY UPDATE seq = conclave_outbox.seq, relayed_at = {self._now}"
            )
            self._execute(_INSERT_KEPT + self._pick(postgres, mysql))
        else:
            self._raise_kept_since(0)
        if not self._execute(f"DELETE {self._pick('', 'conclave_outbox')} FROM {self._by_seq} {where}"):
            # An interrupted deletion can be visible before the standby has it, and only a write waits.
            mysql = (
                "INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES (2, '', uuid()) "
                "ON DUPLICATE KEY UPDATE relay_key = uuid()"
            )
            self._execute(self._pick("UPDATE conclave_outbox_relay SET origin = origin", mysql))

    def keep_as(self, row: Row, options: str) -> None:
        """Keeps a row with other options. Another relay may have deleted it already."""
        conflict = self._pick(
            "ON CONFLICT (id) DO UPDATE SET options = excluded.options",
            "ON DUPLICATE KEY UPDATE options = VALUES(options)",
        )
        text = f"{_INSERT_KEPT} VALUES (%s, %s, %s, %s, %s, {self._now}) {conflict}"
        self._execute(text, [row.uuid, row.seq, row.queue, row.body, options])

    def reject(self, row: Row, why: object) -> None:
        text = str(why)[:1000].replace("\0", "").encode(errors="replace").decode()
        self._execute(f"UPDATE {self._by_seq} SET error = %s {self._where([row.id])}", [text])

    def prune(self, keep: float) -> int:
        """Deletes up to MAX_PRUNED kept rows that have expired, and returns their number."""
        ms = int(keep * 1000)
        if deleted := self._delete_older("conclave_outbox_relayed", "relayed_at", "relayed_at, seq", ms):
            self._raise_kept_since(ms)
        return deleted

    def survey(self) -> list[int]:
        """Returns the counts of waiting and rejected rows, the first waiting `seq`, and the last `seq`."""
        found = self._query(
            "SELECT count(waiting), count(*) - count(waiting), coalesce(min(waiting), 0), "
            "(SELECT coalesce(max(seq), 0) FROM conclave_outbox) "
            "FROM (SELECT CASE WHEN error IS NULL THEN seq END AS waiting FROM conclave_outbox "
            f"ORDER BY seq LIMIT {_MAX_SURVEYED}) AS oldest"
        )
        return [int(each) for each in found[0]]

    def await_commit(self, seconds: float) -> None:
        """Sleeps, on PostgreSQL only until the table's trigger notifies. A query must follow."""
        raw = self._db.connection
        if self._postgres and raw is not self._listener:
            self._listener = raw
            self._listen(raw)
        elif not self._notifications:
            select.select([raw.fileno()] if self._postgres else [], [], [], seconds)
        self._notifications.clear()

    def _listen(self, raw: Any) -> None:
        if hasattr(raw, "add_notify_handler"):
            raw.add_notify_handler(self._notifications.append)
        else:  # psycopg2
            raw.notifies = self._notifications
        # A pooler invents the process ID. It would pass the listening session on to other clients.
        if self._query("SELECT pg_backend_pid()")[0][0] == raw.info.backend_pid:
            self._execute("LISTEN conclave_outbox")

    def _raise_kept_since(self, ms_ago: int) -> None:
        """Row 3 has the time since which all relayed rows are kept, for `conclave outbox replay`."""
        recorded = self._pick("relay_key::bigint", "CAST(relay_key AS SIGNED)")
        since = f"greatest({recorded}, {self._unix_ms(self._now)} - {ms_ago}){self._pick('::text', '')}"
        self._execute(f"UPDATE conclave_outbox_relay SET relay_key = {since} WHERE id = 3")

    def _unix_ms(self, time: str) -> str:
        return self._pick(
            f"ceil(extract(epoch FROM {time}) * 1000)::bigint",
            f"(timestampdiff(MICROSECOND, '1970-01-01', {time}) + 999) DIV 1000",
        )

    def _writable(self) -> str:
        return self._pick(
            "(SELECT current_setting('transaction_read_only') = 'off')",
            "(concat(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only)",
        )

    def _where(self, ids: Sequence[str]) -> str:
        for id in ids:
            if not _ROW_ID.fullmatch(id):
                raise ValueError(f"{id[:80]!r} is not the sequence number and the UUID of a row")
        seqs, uuids = zip(*(id.split() for id in ids), strict=True)
        return "WHERE seq IN ({}) AND id IN ('{}')".format(",".join(seqs), "','".join(uuids))
