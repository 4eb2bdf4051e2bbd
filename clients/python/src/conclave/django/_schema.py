"""Creates and changes tables that an administrator may have created."""

import logging
import re
from pathlib import Path
from typing import Any

from django.db import DatabaseError, migrations

_DENIED = ("42501", 1142)  # in PostgreSQL, and in MariaDB and MySQL


class CreateTables(migrations.RunSQL):
    """Runs the SQL for the database's vendor. Other programs may use the tables, so it never drops them."""

    def __init__(self, number: str) -> None:
        super().__init__(migrations.RunSQL.noop, migrations.RunSQL.noop)
        self._number = number

    def database_forwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        file = Path(__file__).parent / "migrations" / f"{self._number}_{schema_editor.connection.vendor}.sql"
        if not file.exists():
            return
        existing = () if schema_editor.collect_sql else schema_editor.connection.introspection.table_names()
        for statement in file.read_text().split(";\n\n"):
            table = re.match(r"CREATE TABLE IF NOT EXISTS (\w+)", statement)
            if statement.startswith("CREATE OR REPLACE"):
                run_if_owner(statement, app_label, schema_editor)
            elif not table or table[1] not in existing:  # IF NOT EXISTS would need the right to create it
                migrations.RunSQL([statement]).database_forwards(app_label, schema_editor, *states)


def run_if_owner(statement: str, app_label: str, schema_editor: Any) -> None:
    """Runs a statement that only makes the outbox faster. Without the right to, it logs the statement."""
    try:
        migrations.RunSQL([statement]).database_forwards(app_label, schema_editor, None, None)
    except DatabaseError as error:
        cause = error.__cause__
        codes = getattr(cause, "sqlstate", None), getattr(cause, "pgcode", None), *error.args[:1]
        if not any(code in _DENIED for code in codes):
            raise
        logging.getLogger("conclave").warning("for a faster outbox, run this as its owner:\n%s", statement)
