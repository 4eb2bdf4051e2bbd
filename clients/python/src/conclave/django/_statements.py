"""Runs SQL for PostgreSQL, MariaDB or MySQL through a connection of Django."""

from collections.abc import Sequence
from typing import Any

VENDORS = ("postgresql", "mysql")
MAX_PRUNED = 1000


class Statements:
    def __init__(self, connection: Any) -> None:
        self._db = connection
        self._postgres = connection.vendor == "postgresql"
        self._now = self._pick("now()", "utc_timestamp(6)")

    def _delete_older(self, table: str, time: str, order: str, ms: int) -> int:
        """Deletes up to MAX_PRUNED rows whose column `time` is over `ms` ago, and returns their number."""
        age = self._pick(f"interval '{ms} milliseconds'", f"INTERVAL {ms}000 MICROSECOND")
        expired = f"{time} < {self._now} - {age} ORDER BY {order} LIMIT {MAX_PRUNED}"
        where = self._pick(f"id = ANY (ARRAY(SELECT id FROM {table} WHERE {expired}))", expired)
        return self._execute(f"DELETE FROM {table} WHERE {where}")

    def _pick(self, postgres: str, mysql: str) -> str:
        return postgres if self._postgres else mysql

    def _query(self, text: str, values: Sequence[object] = ()) -> list[Any]:
        with self._db.wrap_database_errors, self._cursor() as cursor:
            cursor.execute(text, values or None)
            return list(cursor.fetchall())

    def _execute(self, text: str, values: Sequence[object] = ()) -> int:
        with self._db.wrap_database_errors, self._cursor() as cursor:
            cursor.execute(text, values or None)
            return int(cursor.rowcount)

    def _cursor(self) -> Any:
        """Returns the driver's cursor, which keeps the polls out of Django's query log."""
        self._db.ensure_connection()
        return self._db.connection.cursor()
