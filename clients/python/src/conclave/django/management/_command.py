"""What the management commands share."""

from abc import abstractmethod
from argparse import ArgumentParser
from typing import Any

from django.core.management import BaseCommand, CommandError
from django.db import DatabaseError

from ...errors import Error
from .._backend import Backend
from .._framework import task_backends


class BackendCommand(BaseCommand):
    """A command for one backend whose settings are valid, and whose tasks are imported."""

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("--backend", default="default", help="the entry of TASKS (default: default)")

    def handle(self, *_: str, **options: Any) -> None:
        alias = options["backend"]
        if alias not in task_backends or not isinstance(backend := task_backends[alias], Backend):
            raise CommandError(f'TASKS[{alias!r}] must have "BACKEND": "conclave.django.Backend"')
        if problems := [error.msg for error in backend.check()]:  # call_command skips the checks
            raise CommandError("\n".join(problems))
        try:
            self.run(backend, options)
        except (Error, DatabaseError) as error:
            raise CommandError(str(error)) from error

    @abstractmethod
    def run(self, backend: Backend, options: dict[str, Any]) -> None: ...
