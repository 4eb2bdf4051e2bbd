"""Finds the mistakes in a backend's settings."""

import re
from collections.abc import Collection, Iterator, Mapping
from inspect import signature
from typing import Any

from django.apps import apps
from django.conf import settings
from django.db import connections

from .._client import Client
from .._sql.outbox import job_row
from .._values import check_seconds
from ._calls import Call, find_task
from ._framework import task_backends
from ._statements import VENDORS

QUEUE_NAME = re.compile(r"[A-Za-z0-9_.:-]{1,30}")
"""Its length keeps the ID of a result within Django's 64 characters."""

_OPTIONS = (
    "CLIENT",
    "PROJECT",
    "DATABASE",
    "OUTBOX",
    "OUTBOX_KEEP",
    "JOB",
    "PER_TASK",
    "IMPORTS",
    "SCHEDULES",
)
_JOB = ("max_attempts", "retain", "backoff", "max_backoff", "job_timeout")
_NO_TASK = "{!r} is not a task; if its module is not an application's tasks.py, add it to IMPORTS"


def problems(backend: Any) -> Iterator[str]:
    if not apps.is_installed("conclave.django"):
        yield 'add "conclave.django" to INSTALLED_APPS'
    for queue in backend.queues:
        if not QUEUE_NAME.fullmatch(str(queue)):
            yield f"the queue name {queue!r} does not match {QUEUE_NAME.pattern}"
    yield from _unknown_keys("the entry", settings.TASKS[backend.alias], ("BACKEND", "QUEUES", "OPTIONS"))
    if (alias := backend.database) not in connections:
        yield f"DATABASE is {alias!r}, which is not in DATABASES"
    elif backend.uses_outbox and connections[alias].vendor not in VENDORS:
        yield "OUTBOX needs PostgreSQL, MariaDB or MySQL; turn it off for this database"
    try:
        backend.load_tasks()
        yield from _option_problems(backend.options)
        yield from _shared_outbox(backend)
    except (AttributeError, ImportError, TypeError, ValueError) as error:
        yield f"an option is invalid: {error}"


def _shared_outbox(backend: Any) -> Iterator[str]:
    """An outbox leads to one namespace, so its backends must agree on that."""

    def target(each: Any) -> list[object]:
        return [each.options.get("CLIENT", {}).get(name) for name in ("endpoints", "namespace")]

    for other in task_backends.all() if backend.database in connections and backend.uses_outbox else ():
        shares = hasattr(other, "uses_outbox") and other.database == backend.database and other.uses_outbox
        if shares and target(other) != target(backend):
            yield f"{other.alias!r} leads its outbox to another cluster or namespace; turn one OUTBOX off"


def _option_problems(options: Mapping[str, Any]) -> Iterator[str]:
    check_seconds("OUTBOX_KEEP", options.get("OUTBOX_KEEP", 0))
    names = options.get("PROJECT", "")
    if not isinstance(names, str | list | tuple) or not all(isinstance(name, str) for name in names):
        yield "PROJECT must be a name, or a list of names"
    yield from _unknown_keys("OPTIONS", options, _OPTIONS)
    yield from _unknown_keys("CLIENT", options.get("CLIENT", {}), signature(Client).parameters)
    for what, job in {"JOB": options.get("JOB", {}), **options.get("PER_TASK", {})}.items():
        yield from _unknown_keys(what, job, _JOB)
        if what != "JOB" and find_task(what) is None:
            yield _NO_TASK.format(what)
        job_row("queue", "", job)
    for name, schedule in options.get("SCHEDULES", {}).items():
        yield from _unknown_keys(f"the schedule {name!r}", schedule, ("task", "cron", "args", "kwargs"))
        if "task" not in schedule or "cron" not in schedule:
            yield f"the schedule {name!r} needs a task and a cron"
        elif (task := find_task(schedule["task"])) is None:
            yield _NO_TASK.format(schedule["task"])
        else:
            Call.of_schedule(schedule).check_arguments(task)


def _unknown_keys(what: str, given: Mapping[str, object], known: Collection[str]) -> Iterator[str]:
    for key in given.keys() - set(known):
        yield f"{what} has the unknown key {key!r}; the keys are {', '.join(known)}"
