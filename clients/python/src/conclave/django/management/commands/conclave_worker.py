"""Runs tasks."""

import os
import signal
import socket
from argparse import ArgumentParser
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import current_thread, main_thread
from typing import Any

from django.core.management import CommandError
from django.db import connections

from ...._client import Client
from ...._os_signals import STOP_SIGNALS
from ...._signal import Stop
from ..._backend import Backend
from ..._checks import QUEUE_NAME
from ..._execution import Runner
from .._command import BackendCommand

_NO_LIMIT = 366 * 86400.0
"""A task cannot see that its job is taken away, so a worker that stops waits for it."""


class Command(BackendCommand):
    help = "Runs tasks. After SIGTERM or SIGINT, it finishes the running ones; a second signal kills it."

    def add_arguments(self, parser: ArgumentParser) -> None:
        super().add_arguments(parser)
        parser.add_argument("--queue-name", default="*", help="queues, separated by commas (default: all)")
        parser.add_argument("--concurrency", type=int, default=1, help="threads for each queue (default: 1)")
        parser.add_argument("--ttl", type=float, default=60, help="the session's seconds (default: 60)")
        parser.add_argument("--batch", action="store_true", help="exit when no task is ready")

    def run(self, backend: Backend, options: dict[str, Any]) -> None:
        queues = _queues(backend, options["queue_name"])
        identity = f"{socket.gethostname()[:50]}:{os.getpid()}"
        arguments = {"identity": identity, **backend.client_arguments()}
        with Client(**arguments) as client, _stop_on_signals() as stop:
            runner = Runner(backend, client, arguments["identity"])

            def work(queue: str) -> None:
                try:
                    client.queue(queue).work(
                        runner,
                        concurrency=options["concurrency"],
                        ttl=options["ttl"],
                        claim_for=options["ttl"],
                        grace=_NO_LIMIT,
                        stop=stop,
                        until_idle=options["batch"],
                        on_thread_exit=connections.close_all,
                    )
                except BaseException:
                    stop.set()
                    raise

            jobs = -1
            while jobs != runner.jobs and not stop.is_set():  # a task may have added one to an idle queue
                jobs = runner.jobs
                with ThreadPoolExecutor(len(queues)) as threads:
                    list(threads.map(work, queues))


def _queues(backend: Backend, names: str) -> list[str]:
    queues = sorted(backend.queues if names == "*" else {name.strip() for name in names.split(",")})
    if not queues:
        raise CommandError("QUEUES is empty, so pass --queue-name")
    for queue in queues:
        if not QUEUE_NAME.fullmatch(queue) or (backend.queues and queue not in backend.queues):
            raise CommandError(f"{queue!r} is not a queue of TASKS[{backend.alias!r}]; add it to QUEUES")
    return queues


@contextmanager
def _stop_on_signals() -> Iterator[Stop]:
    stop, numbers = Stop(), STOP_SIGNALS if current_thread() is main_thread() else ()

    def handle(*_: object) -> None:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)
        stop.set()

    previous = {number: signal.signal(number, handle) for number in numbers}
    try:
        yield stop
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
