"""Prints the median milliseconds until a task starts (wake), or the tasks per second (backlog)."""

import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TextIO

import django
from django.core.management import call_command

SLOTS, BACKLOG, WAKES, POLL = 4, 3000, 100, 0.05


@contextmanager
def workers(system: str, slots: int) -> Iterator[TextIO]:
    """Runs workers, and yields the times at which tasks start. A process of django-tasks-db has one slot."""
    commands = [["db_worker", "--interval", str(POLL), "--no-startup-delay", "--no-reload"]] * slots
    if system == "conclave":
        commands = [["conclave_worker", "--concurrency", str(slots)]]
    running = [
        subprocess.Popen([sys.executable, "-m", "django", *command, "-v0"], stdout=sys.stderr)
        for command in commands
    ]
    try:
        with open(os.environ["STARTS"]) as starts:
            yield starts
    finally:
        for process in running:
            process.kill()
            process.wait()


def main(measure: str, system: str, endpoint: str, database: str) -> float:
    os.environ.update(DJANGO_SETTINGS_MODULE="django_site.settings", SYSTEM=system, ENDPOINT=endpoint)
    os.environ["DATABASE"] = database
    django.setup()
    call_command("migrate", verbosity=0)
    from .tasks import report

    if measure == "backlog":
        for _ in range(BACKLOG):
            report.enqueue()
        with workers(system, SLOTS) as starts:
            times = [float(starts.readline()) for _ in range(BACKLOG)][
                BACKLOG // 3 :
            ]  # once all have started
        return (len(times) - 1) / (max(times) - min(times))
    waits = []
    with workers(system, 1) as starts:
        for _ in range(WAKES):
            began = time.monotonic()
            report.enqueue()
            waits.append(float(starts.readline()) - began)
            time.sleep(POLL * (0.5 + random.random()))  # at any moment of a poll
    return statistics.median(waits[1:]) * 1000


with tempfile.TemporaryDirectory() as directory:
    os.environ["STARTS"] = f"{directory}/starts"
    os.mkfifo(os.environ["STARTS"])
    print(main(*sys.argv[1:]))
