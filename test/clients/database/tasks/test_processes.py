"""The processes of a worker, and the signals that follow their ends."""

import fcntl
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from django.core.management import call_command
from shop import tasks
from shop.framework import name as framework

import conclave

slow = pytest.mark.skipif(not os.environ.get("SLOW"), reason="it waits for seconds")


def is_locked(path):
    """Reports whether the task `hang` or its subprocess runs."""
    with open(path, "a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def has_text(path):
    return lambda: path.exists() and path.read_text()


def test_a_task_runs_in_the_main_thread_of_its_process(conclave_sandbox, manage):
    result = tasks.use_the_main_thread.enqueue()
    manage("conclave_worker", "--batch")
    result.refresh()
    assert result.return_value == [[1], 4950, -signal.SIGTERM]


@pytest.mark.parametrize("mode", [["--batch"], []])
def test_a_process_runs_its_exit_functions(conclave_sandbox, start_worker, end, tmp_path, mode):
    result = tasks.touch_at_exit.enqueue(str(path := tmp_path / "exited"))
    worker = start_worker("--queue-name", "default", *mode)
    end(result)
    if not mode:
        worker.terminate()
    assert worker.wait(60) == 0 and path.exists()


def test_a_worker_in_a_thread_passes_on_its_settings_and_no_locks(manage):
    program = """if True:
        import threading, time
        from django.conf import settings
        from django.core.management import call_command
        from shop import tasks
        settings.TITLE, settings.DATABASES["default"]["hook"] = "changed", lambda: None
        tasks.lock.acquire()
        command = ["conclave_worker", "--queue-name=default"]
        threading.Thread(target=call_command, args=command, daemon=True).start()
        result = tasks.read_locked.enqueue("TITLE")
        while not result.is_finished:
            time.sleep(0.02)
            result.refresh()
        print("the title is", result.return_value)"""
    assert "the title is changed" in manage("shell", "-c", program)


@pytest.mark.parametrize("end", ["raise", "os.kill(os.getpid(), 9)"])
def test_a_process_that_cannot_start_ends_the_worker(manage, tmp_path, end):
    once = f"import os\ntry: open(__file__ + '.imported', 'x').close()\nexcept OSError: {end}"
    (tmp_path / "once.py").write_text(once)
    variables = {"OPTIONS": {"IMPORTS": ["once"]}, "PYTHONPATH": os.pathsep.join([str(tmp_path), *sys.path])}
    assert "cannot start" in manage(
        "conclave_worker", "--batch", "--queue-name", "default", code=1, **variables
    )


def test_a_task_ends_at_its_time_limit(conclave_sandbox, start_worker, end, eventually, tmp_path):
    path, finished = tmp_path / "lock", tmp_path / "finished"
    start_worker("--queue-name", "default", "--concurrency", "2", FINISHED=str(finished))
    result = end(tasks.overrun.enqueue(str(path)))
    assert [error.exception_class for error in result.errors] == [conclave.ClaimLost] * 2
    assert eventually(has_text(finished)) == "FAILED FAILED\n"
    assert path.read_text() == "locked\n" * 2 and not is_locked(path)


def test_a_task_ends_with_its_claim(conclave_sandbox, start_worker, end, fifo):
    start_worker("--queue-name", "default")
    result = tasks.block.enqueue(str(fifo))
    with fifo.open("wb", buffering=0) as running:
        conclave_sandbox.lose_sessions()
        assert end(tasks.echo.enqueue(1)).return_value == 1
        with pytest.raises(BrokenPipeError):
            running.write(b"late")
    assert end(result).errors[0].exception_class is conclave.ClaimLost


def test_a_task_that_keeps_the_gil_ends_with_its_ttl(conclave_sandbox, start_worker, eventually, tmp_path):
    worker = start_worker("--queue-name", "default", "--ttl", "2")
    tasks.hang.enqueue(str(path := tmp_path / "lock"))
    eventually(has_text(path))
    eventually(lambda: not is_locked(path))
    assert worker.poll() is None


@slow
def test_a_task_may_outlast_the_ttl(conclave_sandbox, start_worker, end, fifo):
    worker, result = start_worker("--queue-name", "default", "--ttl", "3"), tasks.block.enqueue(str(fifo))
    with fifo.open("w"), pytest.raises(subprocess.TimeoutExpired):
        worker.wait(3.5)
    assert end(result).status == "SUCCESSFUL"


def test_a_crash_affects_no_other_task(conclave_sandbox, start_worker, end, eventually, fifo, tmp_path):
    finished = tmp_path / "finished"
    start_worker("--queue-name", "default", "--concurrency", "2", "--ttl", "600", FINISHED=str(finished))
    healthy = tasks.block.enqueue(str(fifo))
    with fifo.open("w"):
        for how in ("signal", "exit"):
            assert end(tasks.crash.enqueue(how)).errors[0].exception_class is conclave.ClaimLost
        assert end(tasks.echo.enqueue(1)).return_value == 1
    assert end(healthy).status == "SUCCESSFUL"
    eventually(lambda: has_text(finished)() and finished.read_text().count("\n") == 4)
    assert sorted(finished.read_text().splitlines()) == ["FAILED FAILED"] * 2 + ["SUCCESSFUL SUCCESSFUL"] * 2


def test_no_process_outlives_the_worker(conclave_sandbox, start_worker, eventually, tmp_path):
    worker = start_worker("--queue-name", "default")
    tasks.hang.enqueue(str(path := tmp_path / "lock"))
    eventually(has_text(path))
    assert is_locked(path)
    worker.kill()
    eventually(lambda: not is_locked(path))


def test_a_signal_to_every_process_waits_for_the_task(conclave_sandbox, start_worker, end, fifo):
    """That is how systemd stops a service."""
    worker = start_worker("--queue-name", "default")
    child, result = end(tasks.process_id.enqueue()).return_value, tasks.block.enqueue(str(fifo))
    with fifo.open("w"):
        os.kill(child, signal.SIGTERM)
        worker.terminate()
    assert worker.wait(60) == 0 and end(result).status == "SUCCESSFUL"


@pytest.mark.parametrize(("keep", "status"), [(60, "FAILED"), (3600, "SUCCESSFUL")])
def test_only_a_stored_outcome_is_announced(conclave_sandbox, monkeypatch, options, tmp_path, keep, status):
    """In a test's process, nothing ends a task that has lost its claim. With a lasting record, that claim
    is not confirmed yet, so the job returns, and gets the recorded outcome.
    """
    options(OUTBOX_KEEP=keep)
    monkeypatch.setattr("conclave._queue.job._CONFIRM_AFTER", 60)
    monkeypatch.setenv("FINISHED", str(finished := tmp_path / "finished"))
    monkeypatch.setattr(Path, "touch", lambda _: conclave_sandbox.lose_sessions())
    tasks.touch.enqueue(str(tmp_path))
    call_command("conclave_worker", "--batch")
    assert finished.read_text() == f"{status} {status}\n"


def test_a_kill_in_a_receiver_costs_the_next_task_nothing(conclave_sandbox, start_worker, eventually, fifo):
    tasks.echo.enqueue("block the receiver")
    following, queue = tasks.echo.enqueue(1), conclave_sandbox.client.queue("default")
    worker = start_worker("--queue-name", "default", FIFO=str(fifo))
    with fifo.open("w"):
        eventually(lambda: queue.get(dedup_id=following.id).state == "claimed")
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(0.5)  # a running job is confirmed within 250 ms
        worker.kill()
        worker.wait()
        conclave_sandbox.lose_sessions()
    call_command("conclave_worker", "--batch")
    following.refresh()
    assert (following.status, following.attempts) == ("SUCCESSFUL", 1)


@slow
def test_reload(conclave_sandbox, start_worker, eventually, tmp_path):
    source, code = tmp_path / "edited.py", f"from {framework} import task\n@task\ndef version(): return "
    source.write_text(code + "1")
    path = os.pathsep.join([str(tmp_path), *sys.path])
    worker = start_worker("--reload", OPTIONS={"IMPORTS": ["edited"]}, PYTHONPATH=path)
    queue = conclave_sandbox.client.queue("default")

    def version():
        return queue.wait(queue.enqueue('{"task": "edited.version"}', retain=60), timeout=60).result

    assert version() == b"1"
    source.write_text(code + "(")
    with pytest.raises(subprocess.TimeoutExpired):
        worker.wait(5)
    source.write_text(code + "22")
    eventually(lambda: version() == b"22")
    worker.terminate()
    assert worker.wait(60) == 0


def test_a_task_that_kills_the_whole_worker_runs_once(conclave_sandbox, start_worker, eventually, tmp_path):
    """It dies before its claim is confirmed, so only the database knows that it has started."""
    result = tasks.kill_the_worker.enqueue(str(path := tmp_path / "starts"))
    assert start_worker("--queue-name", "default").wait(60) == -signal.SIGKILL
    conclave_sandbox.lose_sessions()
    worker = start_worker(
        "--queue-name", "default", "--batch", FINISHED=str(finished := tmp_path / "finished")
    )
    assert worker.wait(60) == 0
    result.refresh()
    assert [error.exception_class for error in result.errors] == [conclave.ClaimLost]
    assert (path.read_text(), finished.read_text()) == ("started\n", "FAILED FAILED\n")
