"""A queue worker that uses Django's database connections, and survives their loss.

In a project, the last block is the `handle` method of a management command.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import django
from django.conf import settings
from django.db import close_old_connections, connection, connections

import conclave

database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
settings.configure(DATABASES={"default": {**database, "CONN_MAX_AGE": 600, "CONN_HEALTH_CHECKS": True}})
django.setup()


@contextmanager
def like_a_request(_: conclave.Job) -> Iterator[None]:
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


def send_invoice(job: conclave.Job) -> None:
    with connection.cursor() as cursor:
        cursor.execute("UPDATE invoices SET state = 'sent' WHERE id = %s", [int(job.text)])


if __name__ == "__main__":
    stop = conclave.Stop.on_signals()
    with conclave.Client() as client:
        client.queue("invoices").work(
            send_invoice,
            concurrency=4,
            around=like_a_request,
            on_thread_exit=connections.close_all,
            stop=stop,
        )
