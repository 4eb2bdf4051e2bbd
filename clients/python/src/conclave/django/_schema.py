"""Changes tables that an administrator may have created."""

import logging
from typing import Any

from django.db import DatabaseError, migrations

_DENIED = ("42501", 1142)  # in PostgreSQL, and in MariaDB and MySQL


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
