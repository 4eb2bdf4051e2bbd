"""Creates the missing tables of the SQL fence and the outbox, with the SQL of `conclave outbox tables`."""

from pathlib import Path
from typing import Any

from django.db import migrations


class CreateTables(migrations.RunSQL):
    """Runs the SQL for the database's vendor. Other programs may use the tables, so it never drops them."""

    def __init__(self) -> None:
        super().__init__(migrations.RunSQL.noop, migrations.RunSQL.noop)

    def database_forwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        file = Path(__file__).with_name(f"0001_{schema_editor.connection.vendor}.sql")
        if file.exists():
            statements = file.read_text().split(";\n\n")
            migrations.RunSQL(statements).database_forwards(app_label, schema_editor, *states)


class Migration(migrations.Migration):
    atomic = False  # MySQL cannot roll back a CREATE, and each statement can be repeated
    operations = (CreateTables(),)
