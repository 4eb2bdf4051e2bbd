"""Tasks, results and schedules, with the default options."""

import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from django.core.management import call_command
from django.utils import timezone
from shop import listed, tasks, unlisted, urls
from shop.framework import exceptions, task, task_backends

import conclave
from conclave import api
from conclave.django._results import _error

InvalidTask = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError


def batch():
    call_command("conclave_worker", "--batch")


def test_results(conclave_sandbox, manage):
    values = [None, "42", 42, "", {"a": ["é", "\ud800"]}, "break the receiver"]
    results = [tasks.echo.enqueue(value) for value in values] + [tasks.awaited.enqueue(value=1)]
    found = [module.name.enqueue() for module in (listed, urls)]
    chained = tasks.send.enqueue("ada")
    first = tasks.echo.get_result(results[0].id)
    assert (first.status, first.attempts, first.started_at) == ("READY", 0, None)
    assert first.enqueued_at == results[0].enqueued_at
    assert chained.id.startswith("mail-") and len(chained.id) == 37

    manage("conclave_worker", "--batch")
    for result, value in zip(results + found, [*values, 1, "shop.listed", "shop.urls"], strict=True):
        result.refresh()
        assert (result.status, result.return_value, result.errors) == ("SUCCESSFUL", value, [])
        assert result.enqueued_at and result.started_at <= result.finished_at and result.attempts == 1
    chained.refresh()
    assert tasks.echo.get_result(chained.return_value).return_value == "ada"

    conclave_sandbox.skip(24 * 3600 + 1)
    for id in (first.id, "", "nonsense", "default-j0", "other-j1", "default-" + "0" * 32, 7):
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            tasks.echo.get_result(id)


def test_priority_run_after_and_queues(conclave_sandbox, manage, tmp_path):
    path, later = str(tmp_path / "order"), timezone.now() + timedelta(hours=1)
    for text, priority in (("c", -100), ("b", 0), ("a", 100)):
        result = tasks.append.using(priority=priority).enqueue(path, text)
    delayed = tasks.append.using(run_after=later).enqueue(path, "d")
    tasks.append.using(queue_name="mail").enqueue(path, "m")
    assert tasks.append.get_result(result.id).task.priority == 100
    assert tasks.append.get_result(delayed.id).task.run_after == later
    manage("conclave_worker", "--batch", "--queue-name", "default")
    assert (tmp_path / "order").read_text() == "abc"
    conclave_sandbox.skip(3601)
    manage("conclave_worker", "--batch")
    assert sorted((tmp_path / "order").read_text()[3:]) == ["d", "m"]


def test_failures(conclave_sandbox, manage):
    classes = {"own": tasks.Declined, "builtin": KeyError, "exit": SystemExit}
    failed = {tasks.fail.enqueue(how).id: kind for how, kind in classes.items()}
    classes = {"object": TypeError, "nan": ValueError, "large": conclave.InvalidArgument}
    failed |= {tasks.unstorable.enqueue(how).id: kind for how, kind in classes.items()}
    log = manage("conclave_worker", "--batch")
    for id, kind in failed.items():
        result = task_backends["default"].get_result(id)
        assert (result.status, result.attempts) == ("FAILED", 1)
        assert (
            issubclass(result.errors[0].exception_class, kind) and "Traceback" in result.errors[0].traceback
        )
    assert "_ResultTooLarge" not in log
    assert log.count("signal finished FAILED 1") == len(failed)
    assert "state=FAILED\nTraceback" in log


def test_errors_that_0_7_0_has_stored():
    for path, kind in {
        "conclave._produce.PartlyEnqueued": conclave.PartlyEnqueued,
        "conclave._sql_token.OriginMismatch": conclave.sql.OriginMismatch,
        "conclave._sql_token.Stale": conclave.sql.Stale,
    }.items():
        attempt = conclave.JobAttempt("nacked", f"{path}: it failed", "worker", None)
        assert _error(attempt, "").exception_class is kind


def test_retries(conclave_sandbox, start_worker, end, capfd):
    start_worker("--queue-name", "default")
    result = end(tasks.flaky.enqueue(2))
    assert result.return_value == [3, 2, result.id] and result.attempts == 3
    assert [error.exception_class for error in result.errors] == [tasks.Declined] * 2
    assert "attempt 1" in result.errors[0].traceback and "Traceback" not in result.errors[0].traceback
    end(tasks.echo.enqueue())  # which starts after the last signal
    sent = [line for line in capfd.readouterr().out.splitlines() if line.startswith("signal")]
    assert sent[:4] == [*(f"signal started RUNNING {n}" for n in (1, 2, 3)), "signal finished SUCCESSFUL 3"]
    result = end(tasks.flaky.enqueue(3))
    assert (result.status, len(result.errors)) == ("FAILED", 3) and "Traceback" in result.errors[2].traceback
    assert end(tasks.limited.enqueue()).errors[0].exception_class is conclave.ClaimLost


def test_enqueue_rejects_what_cannot_run(conclave_sandbox):
    with pytest.raises(TypeError, match="do not fit"):
        tasks.send.enqueue("a", "b")
    with pytest.raises(TypeError):
        tasks.echo.enqueue(object())
    with pytest.raises(conclave.InvalidArgument, match="limit"):
        tasks.echo.enqueue("x" * 2**20)
    with pytest.raises(conclave.InvalidArgument, match="delay"):
        tasks.echo.using(run_after=timezone.now() + timedelta(days=400)).enqueue()
    with pytest.raises(InvalidTask, match="cannot find"):
        task(tasks.plain).enqueue()
    assert conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"]) == 0


def test_a_body_runs_nothing_but_a_task(conclave_sandbox, manage, tmp_path):
    queue, evidence = conclave_sandbox.client.queue("default"), tmp_path / "evidence"
    paths = [
        "shop.tasks.plain",
        "shop.tasks.lazy",
        "shop.tasks.computed",
        "shop.unlisted.name",
        "os.abort",
        "",
        ".",
    ]
    unknown = [queue.enqueue(json.dumps({"task": path})) for path in paths]
    unknown.append(queue.enqueue(json.dumps({"task": "shop.tasks.echo", "kwargs": {"new": 1}})))
    bodies = [
        b"\xff",
        "[]",
        "{}",
        '{"task": 1}',
        '{"task": "shop.tasks.echo", "run_after": 1}',
        "[" * 100_000,
    ]
    malformed = [queue.enqueue(body) for body in bodies]
    foreign = queue.enqueue(json.dumps({"task": "shop.tasks.echo", "args": [5]}), priority=1000, retain=60)
    manage("conclave_worker", "--batch", EVIDENCE=str(evidence))
    assert not evidence.exists()
    assert {(queue.get(id).state in ("delayed", "ready"), queue.get(id).attempt) for id in unknown} == {
        (True, 0)
    }
    assert {queue.get(id).state for id in malformed} == {"dead"}
    assert tasks.echo.get_result(f"default-j{foreign}").return_value == 5
    with pytest.raises(exceptions.TaskResultDoesNotExist):
        task_backends["default"].get_result(f"default-j{unknown[4]}")


def test_an_old_worker_leaves_a_task_to_a_new_one(conclave_sandbox, manage):
    result = unlisted.name.enqueue()
    assert "IMPORTS" in manage("conclave_worker", "--batch")
    conclave_sandbox.skip(10)
    manage("conclave_worker", "--batch", OPTIONS={"IMPORTS": ["shop.unlisted"]})
    result.refresh()
    assert (result.return_value, result.attempts, result.errors) == ("shop.unlisted", 1, [])


def test_a_task_that_no_worker_knows_is_buried(conclave_sandbox):
    queue = conclave_sandbox.client.queue("default")
    id = queue.enqueue('{"task": "shop.tasks.removed"}')
    for _ in range(16):
        assert queue.get(id).state != "dead"
        conclave_sandbox.skip(301)
        batch()
    assert queue.get(id).state == "dead" and "no worker could run it" in queue.get(id).error


def test_a_lost_return_value_raises(conclave_sandbox):
    result = tasks.echo.enqueue(1)
    conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])
    conclave_sandbox.client.queue("default").work(lambda _: None, until_idle=True)  # it stores no result
    result.refresh()
    with pytest.raises(conclave.NotFound, match="is lost"):
        _ = result.return_value


def test_a_signal_waits_for_the_task(conclave_sandbox, start_worker, fifo):
    worker, result, following = start_worker(), tasks.block.enqueue(str(fifo)), tasks.echo.enqueue()
    with fifo.open("w") as running:
        result.refresh()
        assert result.status == "RUNNING" and result.worker_ids[0].endswith(f":{worker.pid}")
        worker.terminate()
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(25 if os.environ.get("SLOW") else 1)  # a queue's usual grace period is 20 s
        running.write("late")
    assert worker.wait(60) == 0
    result.refresh()
    following.refresh()
    assert (result.return_value, following.status) == ("late", "READY")


def test_a_second_signal_kills(conclave_sandbox, start_worker, fifo, end):
    worker, result = start_worker(), tasks.block.enqueue(str(fifo))
    with fifo.open("w"):
        for _ in range(60):  # two signals that arrive together are one
            worker.terminate()
            try:
                worker.wait(0.5)
                break
            except subprocess.TimeoutExpired:
                continue
    assert worker.returncode == -signal.SIGTERM
    conclave_sandbox.skip(61)
    assert end(result).status == "FAILED" and result.errors[0].exception_class is conclave.ClaimLost


@pytest.mark.skipif(not os.environ.get("SLOW"), reason="it lasts 15 s")
def test_a_task_survives_an_outage(conclave_sandbox, start_worker, fifo, end):
    worker, result = start_worker(), tasks.block.enqueue(str(fifo))
    server = conclave_sandbox.server._process
    with fifo.open("w"):
        server.send_signal(signal.SIGSTOP)
    try:
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(15)
    finally:
        server.send_signal(signal.SIGCONT)
    assert end(result).status == "SUCCESSFUL"


@pytest.mark.skipif(not os.environ.get("SLOW"), reason="it waits for a session to expire")
def test_a_finished_task_survives_its_session(
    conclave_sandbox, start_worker, fifo, end, eventually, tmp_path
):
    finished, server = tmp_path / "finished", conclave_sandbox.server._process
    worker = start_worker("--queue-name", "default", "--ttl", "5", FINISHED=str(finished))
    result = tasks.block.enqueue(str(fifo))
    with fifo.open("w"):
        server.send_signal(signal.SIGSTOP)
    try:
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(7)
    finally:
        server.send_signal(signal.SIGCONT)
    assert end(result).status == "SUCCESSFUL"
    assert eventually(lambda: finished.exists() and finished.read_text()) == "SUCCESSFUL SUCCESSFUL\n"


def test_a_batch_runs_at_a_quota(conclave_sandbox, eventually):
    client, result = conclave_sandbox.client, tasks.echo.enqueue(1)
    conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])
    client.put("filler", os.urandom(100_000))
    client.call(api.SET_QUOTA, {"name": conclave_sandbox.namespace, "maxBytes": 50_000})

    def is_full():
        try:
            client.put("a", "b")
        except conclave.LimitExceeded:
            return True

    eventually(is_full)
    batch()
    result.refresh()
    assert result.status == "SUCCESSFUL"


def test_a_last_attempt_that_meets_a_quota_is_announced_once(conclave_sandbox, eventually, capfd):
    conclave_sandbox.client.call(api.SET_QUOTA, {"name": conclave_sandbox.namespace, "maxBytes": 300_000})
    result, queue = tasks.overflow.enqueue(), conclave_sandbox.client.queue("default")
    eventually(lambda: batch() or queue.get(dedup_id=result.id).state == "dead")
    result.refresh()
    out = capfd.readouterr().out
    assert (
        result.status == "FAILED" and out.count("signal started") == 2 and out.count("signal finished") == 1
    )


def test_threads_share_a_client(conclave_sandbox):
    with ThreadPoolExecutor(1) as thread:
        other = thread.submit(lambda: task_backends["default"]).result()
    assert other is not task_backends["default"] and other.client is task_backends["default"].client


def test_schedules(conclave_sandbox, manage):
    client, nightly = (
        conclave_sandbox.client,
        {"task": "shop.tasks.send", "cron": "0 3 * * *", "args": ["ada"]},
    )
    client.schedule("other").create("@daily", queue="q")
    manage("conclave_schedules", OPTIONS={"SCHEDULES": {"nightly": nightly, "old": nightly}})
    assert "django/default/old: deleted" in manage(
        "conclave_schedules", OPTIONS={"SCHEDULES": {"nightly": nightly}}
    )
    invalid = {"SCHEDULES": {"new": nightly | {"cron": "0 0 3 * * * *"}}}
    assert "django/default/new" in manage("conclave_schedules", code=1, OPTIONS=invalid)
    names = [each["name"] for each in client.call(api.LIST_SCHEDULES, {})["schedules"]]
    assert names == ["django/default/nightly", "other"]
    assert client.schedule(names[0]).info().time_zone == "Europe/Berlin"
    id = client.schedule(names[0]).run_now()
    manage("conclave_worker", "--batch", NAIVE="1")
    result = tasks.send.get_result(f"mail-j{id}")
    assert (result.status, result.args, result.attempts) == ("SUCCESSFUL", ["ada"], 1)


def test_a_sandbox_overrides_the_configured_cluster(conclave_sandbox, manage):
    result = tasks.echo.enqueue(1)
    real = {"endpoints": "127.0.0.1:1", "namespace": "production", "user": "ada", "password": "secret"}
    manage("conclave_worker", "--batch", OPTIONS={"CLIENT": real})
    result.refresh()
    assert result.status == "SUCCESSFUL"


def test_checks(manage, tmp_path):
    offline = {"CONCLAVE_ENDPOINTS": "not a URL", "DATABASE_URL": f"sqlite:///{tmp_path}/db"}
    assert "no issues" in manage("check", **offline)
    schedules = {"a": {"task": "shop.tasks.gone", "cron": "@daily"}, "b": {"task": "shop.tasks.echo"}}
    options = {
        "OUTBOX": True,
        "RETRIES": 1,
        "PROJECT": 1,
        "CLIENT": {"host": ""},
        "JOB": {"retain": 1},
        "SCHEDULES": schedules,
    }
    out = manage("check", code=1, NO_APP="1", QUEUES=["default", "mail", "a b"], OPTIONS=options, **offline)
    for problem in (
        "INSTALLED_APPS",
        "'a b'",
        "OUTBOX needs",
        "'RETRIES'",
        "PROJECT must",
        "'host'",
        "shop.tasks.gone",
        "a cron",
    ):
        assert problem in out
    assert "unknown key 'OUTBOX'" in manage("check", code=1, ENTRY={"OUTBOX": True}, **offline)
    assert "max_attempts" in manage("check", code=1, OPTIONS={"JOB": {"max_attempts": 0}}, **offline)
    assert "turn one OUTBOX off" in manage("check", code=1, SECOND={"CLIENT": {"namespace": "second"}})
    assert "ttl" in manage("conclave_worker", "--ttl", "1000000", code=1).lower()
    assert "'other' is not a queue" in manage("conclave_worker", "--queue-name", "other", code=1)
    assert "TASKS['other']" in manage("conclave_worker", "--backend", "other", code=1)
    assert "concurrency" in manage("conclave_worker", "--concurrency", "0", code=1)
    assert "conclave.0001_initial... OK" in manage("migrate", **offline)
