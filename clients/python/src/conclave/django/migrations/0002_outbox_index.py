"""Indexes the outbox by the ID of a row, which is that of a task's result."""

from typing import Any

from django.db import migrations

from .._schema import run_if_owner
from .._statements import VENDORS

_INDEX = "conclave_outbox_id"


class CreateIndex(migrations.RunSQL):
    def __init__(self) -> None:
        super().__init__(migrations.RunSQL.noop, migrations.RunSQL.noop)

    def database_forwards(self, app_label: str, schema_editor: Any, *states: Any) -> None:
        connection = schema_editor.connection
        if connection.vendor not in VENDORS:
            return
        if not schema_editor.collect_sql and "conclave_outbox" in connection.introspection.table_names():
            with connection.cursor() as cursor:
                if _INDEX in connection.introspection.get_constraints(cursor, "conclave_outbox"):
                    return
        run_if_owner(f"CREATE INDEX {_INDEX} ON conclave_outbox (id)", app_label, schema_editor)


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("conclave", "0001_initial"),)
    operations = (CreateIndex(),)
