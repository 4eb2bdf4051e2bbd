"""Creates the missing tables of the SQL fence and the outbox, with the SQL of `conclave outbox tables`."""

from django.db import migrations

from .._schema import CreateTables


class Migration(migrations.Migration):
    atomic = False  # MySQL cannot roll back a CREATE, and each statement can be repeated
    operations = (CreateTables("0001"),)
