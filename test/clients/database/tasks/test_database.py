"""Transactions, the outbox and the migrations, on each database server."""

import json
import os
import signal
import subprocess
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from queue import SimpleQueue
from unittest import mock

import pytest
from django.core.management import call_command
from django.core.signals import request_finished, request_started
from django.db import DatabaseError, connection, connections, transaction
from django.test import TestCase
from django.utils import timezone
from shop import tasks
from shop.framework import exceptions, task_backends

import conclave.django
import conclave.testing
from conclave import api
from conclave.django._table import Table

InvalidTask = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError
postgres_only = pytest.mark.skipif(connection.vendor != "postgresql", reason="it uses PostgreSQL's functions")
slow = pytest.mark.skipif(not os.environ.get("SLOW"), reason="it is slow")


@pytest.fixture
def outbox(conclave_sandbox):
    return lambda: conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])


@pytest.fixture
def production(conclave_sandbox):
    """The variables of a namespace that is no sandbox, and a client of it."""
    name = f"shop-{uuid.uuid4().hex}"
    conclave_sandbox.client.call(api.CREATE_NAMESPACE, {"name": name})
    with conclave.Client(namespace=name) as client:
        yield {"CONCLAVE_NAMESPACE": name}, client


def sql(text, *values):
    with connection.cursor() as cursor:
        cursor.execute(text, values or None)
        return list(cursor.fetchall()) if cursor.description else None


def rows(table="conclave_outbox"):
    return sql(f"SELECT count(*) FROM {table}")[0][0]


def cli(*arguments, **variables):
    command = [os.environ["CONCLAVE_TEST_BINARY"], *arguments]
    return subprocess.check_output(command, env=os.environ | variables, text=True, timeout=60)


def batch():
    call_command("conclave_worker", "--batch")


def test_the_migration_equals_the_command_and_adopts_its_tables(manage):
    tables = [os.environ["CONCLAVE_TEST_BINARY"], "outbox", "tables"]
    tables += ["--notify"] if connection.vendor == "postgresql" else []
    file = Path(conclave.django.__file__).with_name("migrations") / f"0001_{connection.vendor}.sql"
    assert subprocess.check_output(tables, text=True) == file.read_text()
    assert "CREATE TABLE IF NOT EXISTS conclave_fence" in manage("sqlmigrate", "conclave", "0001")
    for arguments in ([], ["conclave", "zero"], []):
        call_command("migrate", *arguments, verbosity=0)
        assert {"conclave_fence", "conclave_outbox"} <= set(connection.introspection.table_names())


@pytest.mark.skipif("RELEASED_CLIENT" not in os.environ, reason="it needs the last release")
def test_the_tables_and_rows_of_the_last_release(conclave_sandbox, manage):
    sql("DROP TABLE conclave_outbox, conclave_outbox_relay, conclave_outbox_relayed, django_migrations")
    sql("DROP TABLE conclave_task")
    released = {"PYTHONPATH": os.environ["RELEASED_CLIENT"], "OPTIONS": {"OUTBOX": True}}
    manage("migrate", **released)
    id = manage("shell", "-v0", "-c", "from shop.tasks import echo; print(echo.enqueue(7).id)", **released)
    call_command("migrate", verbosity=0)
    batch()
    assert tasks.echo.get_result(id.strip()).return_value == 7


def test_migrate_needs_no_rights_to_change_existing_tables(manage):
    user, rights = f"web_{uuid.uuid4().hex[:20]}", "SELECT, INSERT, UPDATE, DELETE"
    postgres = connection.vendor == "postgresql"
    account = user if postgres else f"{user}@'127.0.0.1'"
    tables = "ALL TABLES IN SCHEMA public" if postgres else f"{connection.settings_dict['NAME']}.*"
    sql(f"CREATE USER {account}")
    sql(f"GRANT {rights} ON {tables} TO {account}")
    sql("DROP INDEX conclave_outbox_id" + ("" if postgres else " ON conclave_outbox"))
    sql("DELETE FROM django_migrations")
    try:
        assert "CREATE INDEX conclave_outbox_id" in manage("migrate", DATABASE={"USER": user})
    finally:
        sql(f"REVOKE {rights} ON {tables} FROM {account}")
        sql(f"DROP USER {account}")
        sql("DELETE FROM django_migrations")
        call_command("migrate", verbosity=0)


def test_without_the_outbox_a_task_is_sent_at_the_commit(conclave_sandbox, options):
    options(OUTBOX=False)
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

    transaction.set_autocommit(False)
    try:
        with pytest.raises(InvalidTask, match="autocommit"):
            tasks.echo.enqueue()
    finally:
        transaction.set_autocommit(True)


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


def test_an_observer_sees_the_insert_and_adds_its_headers(conclave_sandbox, options):
    ended, received = SimpleQueue(), []

    class Observer(conclave.Observer):
        def start(self, operation):
            operation.headers["traceparent"] = "view"
            if operation.job:
                received.append(operation.job.headers["traceparent"])

        def end(self, operation):
            ended.put((operation.type, operation.name, operation.outcome))

    options(CLIENT={"observer": Observer()})
    tasks.echo.enqueue()
    assert ended.get(timeout=60) == ("conclave.job.send", "default", "ok")
    batch()
    assert received == ["view"]


def test_a_result_exists_while_the_relay_moves_it(outbox):
    result, moved = tasks.echo.enqueue(), []

    def move_first(execute, *arguments):
        moved.append(outbox())
        return execute(*arguments)

    with connection.execute_wrapper(move_first):
        assert task_backends["default"].get_result(result.id).status == "READY"
    assert moved == [1]


def test_a_result_is_found_by_an_index(conclave_sandbox):
    with transaction.atomic():
        results, queries = [tasks.echo.enqueue(n) for n in range(1000)], []
    sql("ANALYZE conclave_outbox" if connection.vendor == "postgresql" else "ANALYZE TABLE conclave_outbox")

    def record(execute, text, values, *arguments):
        queries.append((text, values))
        return execute(text, values, *arguments)

    with connection.execute_wrapper(record):
        assert tasks.echo.get_result(results[7].id).args == [7]
    [(text, values)] = queries
    assert "conclave_outbox_id" in str(sql(f"EXPLAIN {text}", *values))


def test_the_worker_alone_runs_what_was_committed_in_an_outage(conclave_sandbox, start_worker, end, tmp_path):
    path, server = tmp_path / "ran", conclave_sandbox.server._process
    server.send_signal(signal.SIGSTOP)
    try:
        start_worker()
        with pytest.raises(KeyError), transaction.atomic():
            tasks.append.enqueue(str(path), "rolled back")
            raise KeyError
        with transaction.atomic():
            large = [tasks.append.enqueue(os.devnull, "x" * 600_000) for _ in range(3)]
            result = tasks.append.enqueue(str(path), "committed")
    finally:
        server.send_signal(signal.SIGCONT)
    assert {end(each).status for each in (*large, result)} == {"SUCCESSFUL"}
    assert path.read_text() == "committed"


@pytest.mark.parametrize("first", ["worker", pytest.param("relay", marks=slow)])
def test_workers_and_a_relay_enqueue_each_task_once(production, start_worker, eventually, tmp_path, first):
    (variables, client), path = production, tmp_path / "ran"
    command = [os.environ["CONCLAVE_TEST_BINARY"], "outbox", "relay", "--name", "billing"]
    starts = [
        lambda: start_worker("--queue-name", "default", **variables),
        lambda: subprocess.Popen(command, env=os.environ | variables),
    ][:: 1 if first == "worker" else -1]
    running = [starts[0]()]
    try:
        eventually(lambda: rows("conclave_outbox_relay"))
        running += [starts[1](), start_worker("--queue-name", "default", **variables)]
        eventually(lambda: sum("/status/" in each.key for each in client.range("outbox/")) == 3)
        [listed] = cli("outbox", "list", **variables).splitlines()
        assert listed.split(":")[0] == ("django" if first == "worker" else "billing")
        for n in range(200):
            tasks.append.enqueue(str(path), f"{n} ")
        eventually(lambda: not rows() and not (s := client.queue("default").stats()).ready and not s.claimed)
        assert sorted(map(int, path.read_text().split())) == list(range(200))
        assert [each.poll() for each in running] == [None] * 3
    finally:
        for each in running:
            each.kill()
            each.wait()


def test_status_reports_that_no_worker_relays(production, start_worker, eventually):
    variables, client = production

    def is_reported():
        return "relay" in str(client.call(api.GET_OVERVIEW, {}).get("findings")).lower()

    worker = start_worker("--queue-name", "default", **variables)
    eventually(lambda: any("/status/" in each.key for each in client.range("outbox/")))
    assert not is_reported()
    worker.terminate()
    assert worker.wait(60) == 0
    eventually(is_reported)


def test_a_batch_whose_deletion_has_failed_is_not_repeated(conclave_sandbox, outbox, tmp_path):
    for finish in (batch, outbox):
        tasks.append.enqueue(str(tmp_path / "ran"), "x")
        with mock.patch.object(Table, "delete", side_effect=KeyError), pytest.raises(KeyError):
            sql("DELETE FROM conclave_outbox_relay")  # so that the first deletion is that of this row
            batch()
        ran = []
        conclave_sandbox.client.queue("default").work(ran.append, until_idle=True)
        assert (len(ran), rows()) == (1, 1)
        finish()
        assert rows() == 0 and conclave_sandbox.client.queue("default").stats().ready == 0
    assert not (tmp_path / "ran").exists()


def test_the_worker_keeps_rows_and_replays_them_once(conclave_sandbox, options, tmp_path):
    since = (datetime.now(UTC) - timedelta(minutes=1)).isoformat()
    tasks.append.enqueue(str(tmp_path / "ran"), "x")
    batch()
    for _ in range(2):
        assert "added 1 row" in cli("outbox", "replay", "--since", since)
        batch()
    assert conclave_sandbox.client.queue("default").stats().done == 2
    assert (tmp_path / "ran").read_text() == "x"

    sql("UPDATE conclave_outbox_relayed SET relayed_at = relayed_at - INTERVAL '71' HOUR")
    batch()
    assert rows("conclave_outbox_relayed") == 1
    options(OUTBOX_KEEP=1)
    batch()
    assert rows("conclave_outbox_relayed") == 0
    with pytest.raises(subprocess.CalledProcessError):  # rows of that period are missing
        cli("outbox", "replay", "--since", since)


def test_a_replay_repeats_no_task(conclave_sandbox, manage, options, tmp_path):
    since, queue = (
        (datetime.now(UTC) - timedelta(minutes=1)).isoformat(),
        conclave_sandbox.client.queue("default"),
    )
    path, finished = tmp_path / "ran", tmp_path / "finished"
    results = [
        tasks.append_and.enqueue(str(path), how[0], how) for how in ("return", "fail", "crash", "postpone")
    ]
    manage("conclave_worker", "--batch")
    for result in results:  # a restore loses them
        conclave_sandbox.client.call(
            api.CANCEL_JOB, {"queue": "default", "jobId": queue.get(dedup_id=result.id).id}
        )
    cli("outbox", "replay", "--since", since)
    manage("conclave_worker", "--batch", FINISHED=str(finished))
    assert path.read_text() == "rfcp" + "p"
    for result in results:
        result.refresh()
    assert results[0].return_value == "own"
    assert [each.errors[0].exception_class for each in results[1:3]] == [tasks.Declined, conclave.ClaimLost]
    assert finished.read_text() == "FAILED FAILED\n"  # the crashed task had no recorded outcome

    conclave_sandbox.client.call(
        api.KICK_JOBS, {"queue": "default", "jobId": queue.get(dedup_id=results[1].id).id}
    )
    batch()
    assert path.read_text() == "rfcp" + "p" + "f"

    sql("UPDATE conclave_task SET seen_at = seen_at - INTERVAL '71' HOUR")
    for keep, left in ((72 * 3600, 4), (3600, 2)):
        options(OUTBOX_KEEP=keep)
        tasks.echo.enqueue()
        batch()
        assert rows("conclave_task") == left + 1  # the project's ID stays


@pytest.mark.parametrize("max_age", [0, 600])
@pytest.mark.parametrize("outbox_option", [True, False])
def test_tasks_wait_for_the_database(
    conclave_sandbox, start_worker, manage, end, eventually, options, max_age, outbox_option
):
    """The worker has its own database user, which is locked out."""
    user, postgres = f"worker_{uuid.uuid4().hex[:20]}", connection.vendor == "postgresql"
    account = user if postgres else f"{user}@'127.0.0.1'"
    sql(f"CREATE USER {account}" + (" SUPERUSER" if postgres else ""))
    if not postgres:
        sql(f"GRANT ALL ON {connection.settings_dict['NAME']}.* TO {account}")
    variables = {"DATABASE": {"USER": user, "CONN_MAX_AGE": max_age}, "OPTIONS": {"OUTBOX": outbox_option}}
    options(OUTBOX=False)  # so that tasks arrive while the worker's relay is locked out
    queue, worker = (
        conclave_sandbox.client.queue("default"),
        start_worker("--queue-name", "default", **variables),
    )
    try:
        assert end(tasks.query.enqueue()).status == "SUCCESSFUL"
        sql(f"ALTER USER {account} " + ("NOLOGIN" if postgres else "ACCOUNT LOCK"))
        if postgres:
            sql("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = %s", user)
        for (id,) in (
            () if postgres else sql("SELECT id FROM information_schema.processlist WHERE user = %s", user)
        ):
            with suppress(DatabaseError):  # it has just been closed
                sql(f"KILL {id}")
        results = [tasks.query.enqueue() for _ in range(5)]
        eventually(lambda: queue.get(dedup_id=results[0].id).history)
        if not outbox_option and postgres:
            assert "wait for the database" in manage("conclave_worker", "--batch", code=1, **variables)
        assert not queue.get(dedup_id=results[-1].id).history
        sql(f"ALTER USER {account} " + ("LOGIN" if postgres else "ACCOUNT UNLOCK"))
        assert [(end(each).status, each.attempts) for each in results] == [("SUCCESSFUL", 1)] * 5
    finally:
        worker.kill()
        sql(f"DROP USER {account}")


@postgres_only
@pytest.mark.parametrize("pool", [False, pytest.param(True, marks=slow)])
def test_a_forked_process_has_its_own_connection(conclave_sandbox, start_worker, end, pool):
    settings = {"CONN_MAX_AGE": 0, "OPTIONS": {"pool": {"min_size": 1, "max_size": 1}}} if pool else {}
    start_worker("--queue-name", "default", DATABASE=settings)
    assert len(set(end(tasks.forked_backend_pids.enqueue()).return_value)) == 2


def test_the_worker_relays_the_rows_of_other_programs(conclave_sandbox):
    client = conclave_sandbox.client
    invalid = ["[]", '{"colour": 1}', '{"priority": 5000}', '{"priority": "high"}']
    added = [*invalid, *['{"dedup_id": "a"}'] * 2]
    for options in added:
        sql("INSERT INTO conclave_outbox (queue, body, options) VALUES ('q', %s, %s)", b"", options)
    result = tasks.echo.enqueue(1)
    batch()
    result.refresh()
    assert result.return_value == 1 and client.queue("q").stats().ready == 1
    assert sql("SELECT options FROM conclave_outbox WHERE error <> '' ORDER BY seq") == [
        (each,) for each in invalid
    ]
    first, duplicate = sql("SELECT id, options FROM conclave_outbox_relayed WHERE queue = 'q' ORDER BY seq")
    assert json.loads(duplicate[1])["headers"]["conclave-key"] == f"outbox/{first[0]}"


@slow
def test_the_permissions_of_a_worker(conclave_sandbox, manage):
    with conclave.testing.Server() as server:
        cluster = {"CONCLAVE_ENDPOINTS": server.endpoint, "CONCLAVE_NAMESPACE": "default"}
        root, worker = (
            cluster | {"CONCLAVE_USER": name, "CONCLAVE_PASSWORD": "a-long-password"}
            for name in ("root", "worker")
        )
        for command in (
            "role add worker",
            "user add root:a-long-password",
            "user add worker:a-long-password --role worker",
            "role grant worker read,write queue --name default -n default",
            "auth enable",
        ):
            cli(*command.split(), **cluster)
        command = ["conclave_worker", "--batch", "--queue-name", "default"]
        tasks.send.enqueue("ada")
        tasks.echo.enqueue()
        assert "prefix outbox/django/" in manage(*command, code=1, **worker)
        assert rows("conclave_outbox_relay") == 0

        cli("role", "grant", "worker", "read,write", "key", "--prefix=outbox/django/", "-n=default", **root)
        assert "signal finished SUCCESSFUL" in manage(*command, **worker)
        assert sql("SELECT queue, error FROM conclave_outbox") == [("mail", None)]

        sql("DELETE FROM conclave_outbox_relay")
        cli("outbox", "relay", "--once", "--name", "billing", **root)
        assert "leaves the outbox to its separate relay" in manage(*command, **worker)


def test_a_wait_in_the_outbox_does_not_delay_a_task(conclave_sandbox):
    hour_ago = timezone.now() - timedelta(hours=1)
    with mock.patch("django.utils.timezone.now", return_value=hour_ago):
        result = tasks.echo.using(run_after=hour_ago + timedelta(minutes=59)).enqueue()
    batch()
    result.refresh()
    assert result.status == "SUCCESSFUL"


def test_a_worker_rejects_the_outbox_of_another_namespace(production, manage):
    manage("conclave_worker", "--batch", **production[0])
    tasks.echo.enqueue()
    assert "belongs to the namespace" in manage("conclave_worker", code=1)
    assert rows() == 1


@slow
def test_a_worker_rejects_the_outbox_of_another_cluster(conclave_sandbox, manage):
    with conclave.testing.Server() as one, conclave.testing.Server() as two:
        first, other = (
            {"CONCLAVE_ENDPOINTS": server.endpoint, "CONCLAVE_NAMESPACE": "default"} for server in (one, two)
        )
        manage("conclave_worker", "--batch", **first)
        tasks.echo.enqueue()
        assert "check the endpoints" in manage("conclave_worker", "--batch", code=1, **other)
        assert rows() == 1
        cli("outbox", "relay", "--name=django", "--once", "--rebind", **other)
        assert "signal finished SUCCESSFUL" in manage("conclave_worker", "--batch", **other)
        remedy = manage("conclave_worker", "--batch", code=1, **first).rpartition("run: ")[2]
        sql(remedy.splitlines()[0])
        manage("conclave_worker", "--batch", **first)


@pytest.mark.parametrize("outbox_option", [True, False])
def test_a_test_runs_its_own_tasks_in_its_own_process(
    conclave_sandbox, options, monkeypatch, capfd, outbox_option
):
    with monkeypatch.context() as earlier:
        earlier.setenv("CONCLAVE_NAMESPACE", "test-" + "0" * 32)
        tasks.process_id.enqueue()
    options(OUTBOX=outbox_option)

    class Test(TestCase):
        databases = "__all__"

        def runTest(self):
            with self.captureOnCommitCallbacks(execute=True):
                own, chained = tasks.process_id.enqueue(), tasks.send.enqueue("ada")
            batch()
            assert tasks.process_id.get_result(own.id).return_value == os.getpid()
            assert tasks.echo.get_result(tasks.send.get_result(chained.id).return_value).return_value == "ada"

    outcome = unittest.TestSuite([Test()]).run(unittest.TestResult())
    assert outcome.wasSuccessful() and outcome.testsRun == 1, outcome.errors + outcome.failures
    assert capfd.readouterr().out.count("signal started") == 3


@pytest.mark.parametrize("atomic_requests", [[], ["default"], ["default", "other"]])
def test_a_transaction_of_another_database_is_rejected(monkeypatch, atomic_requests):
    for alias in atomic_requests:
        monkeypatch.setitem(connections[alias].settings_dict, "ATOMIC_REQUESTS", True)
    rejected = pytest.raises(InvalidTask, match="would not wait for 'other'")
    with transaction.atomic("other"), rejected:
        tasks.echo.enqueue()
    for outer, inner in (("default", "other"), ("other", "default")):
        with transaction.atomic(outer), transaction.atomic(inner), rejected:
            tasks.echo.enqueue()
    assert rows() == 0


def test_the_transactions_of_a_request_are_exempt(monkeypatch):
    for each in connections.all():
        monkeypatch.setitem(each.settings_dict, "ATOMIC_REQUESTS", True)
    request_started.send(None)
    try:
        with transaction.atomic("other"), transaction.atomic():
            tasks.echo.enqueue()
            transaction.on_commit(tasks.echo.enqueue)
            with transaction.atomic("other"), pytest.raises(InvalidTask):
                tasks.echo.enqueue()
    finally:
        request_finished.send(None)
    assert rows() == 2


@postgres_only
@pytest.mark.parametrize("pool", [False, pytest.param(True, marks=slow)])
def test_no_task_inherits_a_dead_connection(conclave_sandbox, start_worker, end, pool):
    settings = {"CONN_MAX_AGE": 0, "OPTIONS": {"pool": {"min_size": 1, "max_size": 3}}} if pool else {}
    start_worker("--queue-name", "default", DATABASE=settings)
    places = ["here", "asyncio"] + ([] if pool else ["thread"])

    def pids():
        return {end(tasks.backend_pid.enqueue(place)).return_value for place in places}

    before = pids()
    assert pool or pids() == before
    others = "datname = current_database() AND pid <> pg_backend_pid()"  # also the relay's connection
    sql(f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE {others}")
    assert not pids() & before


@postgres_only
def test_a_connection_ends_once_it_is_used_or_idle(conclave_sandbox, start_worker, end):
    unused, used = tasks.unused_backend_pid, tasks.backend_pid
    backlog = [unused.enqueue(), used.enqueue("here"), unused.enqueue()]
    start_worker("--queue-name", "default", DATABASE={"CONN_MAX_AGE": 0})
    first, second, third = (end(result).return_value for result in backlog)
    assert first == second != third
    time.sleep(3.1)
    assert end(unused.enqueue()).return_value != third


@postgres_only
def test_a_commit_wakes_the_relay(conclave_sandbox):
    table, began = Table(listener := connections.create_connection("default")), time.monotonic()
    listener.inc_thread_sharing()
    with ThreadPoolExecutor(1) as thread:
        table.binding()
        table.await_commit(0)
        waiting = thread.submit(table.await_commit, 30)
        tasks.echo.enqueue()
        waiting.result()
    listener.close()
    assert time.monotonic() - began < 25


@pytest.mark.skipif(connection.vendor != "postgresql", reason="it locks a table")
def test_a_stalled_database_costs_no_attempt(conclave_sandbox, start_worker, end, eventually):
    start_worker("--queue-name", "default", "--concurrency", "2", "--ttl", "6")
    end(tasks.echo.enqueue(0))
    queue, other = conclave_sandbox.client.queue("default"), connection.copy()
    with closing(other), other.cursor() as cursor:
        cursor.execute("BEGIN; LOCK conclave_task")
        result = tasks.echo.enqueue(1)
        eventually(lambda: (job := queue.get(dedup_id=result.id)) and len(job.history) >= 2)
        cursor.execute("COMMIT")
    assert (end(result).status, result.attempts) == ("SUCCESSFUL", 1)
