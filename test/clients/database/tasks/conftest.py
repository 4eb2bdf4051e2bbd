"""The test process enqueues, as a web server does. Workers are processes of their own."""

import json
import os
import subprocess
import sys

import django
import pytest

os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
django.setup()

pytest_plugins = ["conclave.pytest_plugin"]


def _environment(variables):
    return os.environ | {name: v if isinstance(v, str) else json.dumps(v) for name, v in variables.items()}


@pytest.fixture
def manage(conclave_sandbox):
    def run(*arguments, code=0, **variables):
        command = [sys.executable, "-B", "-m", "django", *arguments]
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run(command, env=_environment(variables), timeout=120, check=False, **streams)
        assert done.returncode == code, done.stdout
        return done.stdout

    return run


@pytest.fixture
def start_worker(conclave_sandbox):
    workers = []

    def start(*arguments, **variables):
        command = [sys.executable, "-B", "-m", "django", "conclave_worker", *arguments]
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
