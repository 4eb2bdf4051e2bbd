"""Runs tasks."""

import os
import socket
import sys
from argparse import ArgumentParser
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from threading import Lock, current_thread, main_thread
from types import FrameType
from typing import Any

from django.apps import apps
from django.core.management import CommandError
from django.utils import autoreload

from ...._runtime.os_signals import STOP_SIGNALS, Handlers
from ...._runtime.signal import Stop
from ...._values import check_count
from ... import _connections
from ..._backend import Backend
from ..._checks import QUEUE_NAME
from ..._launch import same_command, same_settings
from ..._processes import Program, State, serve_if_child, supervise
from ..._worker import Worker
from .._command import BackendCommand


class Command(BackendCommand):
    help = "Runs tasks. After SIGTERM or SIGINT, it finishes the running ones; a second signal kills it."
    _is_whole_program = False

    def add_arguments(self, parser: ArgumentParser) -> None:
        super().add_arguments(parser)
        parser.add_argument("--queue-name", default="*", help="queues, separated by commas (default: all)")
        parser.add_argument(
            "--concurrency", type=int, default=1, help="processes for each queue (default: 1)"
        )
        parser.add_argument("--ttl", type=float, default=60, help="the session's seconds (default: 60)")
        mode = parser.add_mutually_exclusive_group()
        mode.add_argument("--batch", action="store_true", help="exit when no task is ready")
        mode.add_argument("--reload", action="store_true", help="restart when the code changes")

    def run_from_argv(self, argv: list[str]) -> None:
        serve_if_child()
        self._is_whole_program = argv[1:] == sys.argv[1:]
        super().run_from_argv(argv)

    def execute(self, *args: str, **options: Any) -> None:
        self._stop, running = Stop(), Lock()
        execute = partial(super().execute, *args, **options)
        if not options["reload"]:
            with _stop_on_signals(self._stop):
                execute()
            return

        def run() -> None:
            with running:
                execute()  # with the checks, so that the reloader outlasts a syntax error

        autoreload.autoreload_started.connect(_watch_applications)
        try:
            autoreload.run_with_reloader(run)
        finally:
            self._stop.set()
            running.acquire()

    def run(self, backend: Backend, options: dict[str, Any]) -> None:
        queues, batch = _queues(backend, options["queue_name"]), options["batch"]
        concurrency = check_count("concurrency", options["concurrency"])
        identity = f"{socket.gethostname()[:50]}:{os.getpid()}"
        supervised = self._called_from_command_line or not batch  # a test's tasks need its mocks and its rows
        worker = Worker(backend.alias, identity, options["ttl"], batch, supervised)
        slots: list[tuple[str, Program]] = [
            (f"queue {name!r}", partial(worker.serve, name)) for name in queues
        ]
        run: Callable[[Sequence[tuple[str, Program]], Stop], int] = _run_here
        if self._is_whole_program:
            _connections.close_all()  # this process needs none
        if supervised:
            run = partial(supervise, launch=same_command() if self._is_whole_program else same_settings())
            slots *= concurrency
        if not batch:
            run([("the outbox", worker.relay), *slots] if backend.uses_outbox else slots, self._stop)
        while batch and not self._stop.is_set():  # a task may have added one to an idle queue
            if backend.uses_outbox:
                worker.relay(State(), self._stop)
            batch = run(slots, self._stop) > 0


def _run_here(programs: Sequence[tuple[str, Program]], stop: Stop) -> int:
    state = State()
    for _, program in programs:
        program(state, stop)
    return int(state.jobs)


def _queues(backend: Backend, names: str) -> list[str]:
    queues = sorted(backend.queues if names == "*" else {name.strip() for name in names.split(",")})
    if not queues:
        raise CommandError("QUEUES is empty, so pass --queue-name")
    for queue in queues:
        if not QUEUE_NAME.fullmatch(queue) or (backend.queues and queue not in backend.queues):
            raise CommandError(f"{queue!r} is not a queue of TASKS[{backend.alias!r}]; add it to QUEUES")
    return queues


def _watch_applications(sender: Any, **_: object) -> None:
    """The reloader knows only the modules of its own process, and a task may import others."""
    for app in apps.get_app_configs():
        if "site-packages" not in (path := Path(app.path)).parts:
            sender.watch_dir(path, "**/*.py")


@contextmanager
def _stop_on_signals(stop: Stop) -> Iterator[None]:
    if current_thread() is not main_thread():
        yield
        return

    def handle(number: int, frame: FrameType | None) -> None:
        if stop.is_set():
            handlers.call_previous(number, frame)
        stop.set()

    handlers = Handlers(STOP_SIGNALS, handle)
    try:
        yield
    finally:
        handlers.uninstall()
