"""This example configures Django itself, so it needs a process of its own."""

from pathlib import Path

import django_worker
from django.conf import settings
from django.db import connection, connections

from conclave.testing import Job, Sandbox


def test_django_worker(conclave_sandbox: Sandbox, tmp_path: Path) -> None:
    settings.DATABASES["default"].update(ENGINE="django.db.backends.sqlite3", NAME=tmp_path / "db")
    connections["default"] = connections.create_connection("default")
    connection.cursor().execute("CREATE TABLE invoices AS SELECT 1 AS id, NULL AS state UNION SELECT 2, NULL")
    django_worker.send_invoice(Job("1"))
    queue = conclave_sandbox.client.queue("invoices")
    queue.enqueue("2")
    queue.work(
        django_worker.send_invoice,
        around=django_worker.like_a_request,
        on_thread_exit=connections.close_all,
        until_idle=True,
    )
    assert connection.cursor().execute("SELECT state FROM invoices").fetchall() == [("sent",), ("sent",)]
