"""Creates the missing tables of the SQL fence and the outbox, with the SQL of `conclave outbox tables`."""

import re
from pathlib import Path
from typing import Any

from django.db import migrations

from .._schema import run_if_owner


class CreateTables(migrations.RunSQL):
    """Runs the SQL for the database's vendor. Other programs may use the tables, so it never drops them."""

    def __init__(self) -> None:
        super().__init__(migrations.RunSQL.noop, migrations.RunSQL.noop)

    def database_forwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        file = Path(__file__).with_name(f"0001_{schema_editor.connection.vendor}.sql")
        if not file.exists():
            return
        existing = () if schema_editor.collect_sql else schema_editor.connection.introspection.table_names()
        for statement in file.read_text().split(";\n\n"):
            if not (table := re.match(r"CREATE TABLE IF NOT EXISTS (\w+)", statement)):
                run_if_owner(statement, app_label, schema_editor)
            elif table[1] not in existing:  # IF NOT EXISTS would need the right to create it
                migrations.RunSQL([statement]).database_forwards(app_label, schema_editor, *states)


class Migration(migrations.Migration):
    atomic = False  # MySQL cannot roll back a CREATE, and each statement can be repeated
    operations = (CreateTables(),)
