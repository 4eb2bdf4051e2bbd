"""The test process enqueues, as a web server does. Workers are processes of their own."""

import json
import os
import subprocess
import sys
import time
from contextlib import ExitStack

import django
import pytest
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.test import override_settings

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()

pytest_plugins = ["conclave.pytest_plugin"]


@pytest.fixture(scope="session", autouse=True)
def _tables():
    call_command("migrate", verbosity=0)


@pytest.fixture(scope="session", autouse=True)
def _bytecode(tmp_path_factory):
    """Lets the many processes share their compiled modules, outside the checkout."""
    os.environ.update(
        PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=str(tmp_path_factory.mktemp("bytecode"))
    )


@pytest.fixture(autouse=True)
def _empty_outbox():
    connection.close()  # it may have read the ID of an earlier migration
    with connection.cursor() as cursor:
        for table in ("outbox", "outbox_relay", "outbox_relayed"):
            cursor.execute(f"DELETE FROM conclave_{table}")
        cursor.execute(
            "DELETE FROM conclave_task WHERE seen_at < '3000-01-01'"
        )  # the other row is the project's ID


@pytest.fixture
def options():
    """Changes the backend's options in this process."""
    with ExitStack() as stack:

        def change(**changed):
            default = settings.TASKS["default"]
            tasks = {"default": default | {"OPTIONS": default["OPTIONS"] | changed}}
            stack.enter_context(override_settings(TASKS=tasks))

        yield change


@pytest.fixture
def eventually():
    def wait(condition):
        deadline = time.monotonic() + 60
        while not (value := condition()):
            assert time.monotonic() < deadline
            time.sleep(0.02)
        return value

    return wait


def _environment(variables):
    return os.environ | {name: v if isinstance(v, str) else json.dumps(v) for name, v in variables.items()}


@pytest.fixture
def manage(conclave_sandbox):
    def run(*arguments, code=0, **variables):
        command = [sys.executable, "-m", "django", *arguments]
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run(command, env=_environment(variables), timeout=120, check=False, **streams)
        assert done.returncode == code, done.stdout
        return done.stdout

    return run


@pytest.fixture
def start_worker(conclave_sandbox):
    workers = []

    def start(*arguments, **variables):
        command = [sys.executable, "-m", "django", "conclave_worker", *arguments]
        workers.append(subprocess.Popen(command, env=_environment(variables)))
        return workers[-1]

    yield start
    for worker in workers:
        worker.kill()
        worker.wait()


@pytest.fixture
def end(conclave_sandbox):
    """Waits for a task to end, and returns its refreshed result."""

    def wait(result):
        queue = conclave_sandbox.client.queue(result.task.queue_name)
        queue.wait(dedup_id=result.id, expect=True, timeout=60)
        result.refresh()
        return result

    return wait


@pytest.fixture
def fifo(tmp_path):
    """Opening it for writing waits until the task `block` runs, and closing it ends that task."""
    os.mkfifo(path := tmp_path / "fifo")
    return path
