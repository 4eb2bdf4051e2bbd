"""Gives the database a random ID. It is a task record that never expires, so it needs no further rights."""

from django.db import migrations

from .._schema import CreateTables


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("conclave", "0003_task_records"),)
    operations = (CreateTables("0004"),)
