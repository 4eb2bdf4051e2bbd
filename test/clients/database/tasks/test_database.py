"""Transactions, the outbox and the migration, with a database server."""

import os
import subprocess
from pathlib import Path

import pytest
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from django.test import TestCase, override_settings
from shop import tasks
from shop.framework import exceptions, task_backends

import conclave.django


@pytest.fixture
def outbox(conclave_sandbox):
    call_command("migrate", verbosity=0)
    default = settings.TASKS["default"]
    with override_settings(TASKS={"default": default | {"OPTIONS": default["OPTIONS"] | {"OUTBOX": True}}}):
        yield lambda: conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])


def test_the_migration_equals_the_command_and_adopts_its_tables(manage):
    tables = [os.environ["CONCLAVE_TEST_BINARY"], "outbox", "tables"]
    tables += ["--notify"] if connection.vendor == "postgresql" else []
    file = Path(conclave.django.__file__).with_name("migrations") / f"0001_{connection.vendor}.sql"
    assert subprocess.check_output(tables, text=True) == file.read_text()
    assert "CREATE TABLE IF NOT EXISTS conclave_fence" in manage("sqlmigrate", "conclave", "0001")
    for arguments in ([], ["conclave", "zero"], []):
        call_command("migrate", *arguments, verbosity=0)
        assert {"conclave_fence", "conclave_outbox"} <= set(connection.introspection.table_names())


def test_a_task_is_sent_at_the_commit(conclave_sandbox):
    with pytest.raises(KeyError), transaction.atomic():
        tasks.echo.enqueue("rolled back")
        raise KeyError
    with transaction.atomic():
        result = tasks.echo.enqueue("committed")
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            result.refresh()
        with pytest.raises(conclave.InvalidArgument):  # before the commit
            tasks.echo.enqueue("x" * 2**20)
    result.refresh()
    assert conclave_sandbox.client.queue("default").stats().ready == 1

    with transaction.atomic(), TestCase.captureOnCommitCallbacks(execute=True):
        tasks.echo.enqueue("in a test that rolls back")
        transaction.set_rollback(True)
    assert conclave_sandbox.client.queue("default").stats().ready == 2


def test_the_outbox_needs_no_cluster_to_enqueue(outbox, monkeypatch):
    with monkeypatch.context() as offline:
        offline.setenv("CONCLAVE_ENDPOINTS", "not a URL")
        with pytest.raises(KeyError), transaction.atomic():
            tasks.echo.enqueue("rolled back")
            raise KeyError
        result = tasks.echo.using(priority=7).enqueue("\\ é")
    waiting = tasks.echo.get_result(result.id)
    assert (waiting.status, waiting.args, waiting.task.priority) == ("READY", ["\\ é"], 7)
    assert outbox() == 1
    call_command("conclave_worker", "--batch")
    result.refresh()
    assert result.return_value == "\\ é"


def test_a_result_exists_while_the_relay_moves_it(outbox):
    result, moved = tasks.echo.enqueue(), []

    def move_first(execute, *arguments):
        moved.append(outbox())
        return execute(*arguments)

    with connection.execute_wrapper(move_first):
        assert task_backends["default"].get_result(result.id).status == "READY"
    assert moved == [1]


@pytest.mark.skipif(connection.vendor != "postgresql", reason="it uses PostgreSQL's functions")
def test_a_worker_keeps_its_connection_until_it_breaks(conclave_sandbox, start_worker, end):
    start_worker("--queue-name", "default")
    pid = end(tasks.backend_pid.enqueue()).return_value
    assert end(tasks.backend_pid.enqueue()).return_value == pid
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_terminate_backend(%s, 10000)", [pid])
    assert end(tasks.backend_pid.enqueue()).return_value != pid
