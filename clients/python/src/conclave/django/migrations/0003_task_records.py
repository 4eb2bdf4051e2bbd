"""Creates the table in which the workers record the tasks that they start."""

from django.db import migrations

from .._schema import CreateTables


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("conclave", "0002_outbox_index"),)
    operations = (CreateTables("0003"),)
