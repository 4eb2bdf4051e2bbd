"""Enqueues tasks, and reads their results."""

import os
import re
import secrets
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from importlib import import_module
from typing import Any

from django.conf import settings
from django.core import checks
from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.urls import get_resolver
from django.utils import timezone
from django.utils.module_loading import autodiscover_modules

from .. import api
from .._client import Client
from .._observer import Telemetry, check_observer
from .._queue.enqueue import JobOptions, job_request, observed_send, with_headers
from .._queue.follow import JobInfo
from .._runtime.forks import in_child, notice_fork
from .._runtime.threads import Threads
from .._sql.outbox import job_row, row_of
from .._values import check_seconds
from ._calls import Call, find_task
from ._checks import QUEUE_NAME, problems
from ._framework import BaseTaskBackend, InvalidTask, TaskResultDoesNotExist, signals
from ._project import PROJECT_HEADER, name_of
from ._results import add_state, new_result
from ._statements import VENDORS
from ._table import Table
from ._transactions import open_elsewhere

SANDBOX_HEADER = "django-sandbox"
"""Names the sandbox of a task in the outbox, which outlasts a test."""
DEFAULT_KEEP = 72 * 3600

_JOB_DEFAULTS: JobOptions = {"max_attempts": 1, "retain": 24 * 3600}
_RESULT_ID = re.compile(rf"({QUEUE_NAME.pattern})-(?:([0-9a-f]{{32}})|j([1-9][0-9]{{0,17}}))")
_VARIABLES = ("ENDPOINTS", "NAMESPACE", "USER", "PASSWORD", "ID_TOKEN_FILE", "CACERT", "CERT", "KEY")

_clients: dict[str, tuple[str, Client]] = {}
"""The settings and the client of each alias. Django creates a backend for each thread and context."""
_telemetries: dict[str, Telemetry] = {}
"""The observer of each alias, for the outbox, which needs no client."""
in_child.append(_telemetries.clear)


class Backend(BaseTaskBackend):
    """Stores each call of a task as a job. docs/django.md lists the options."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    @property
    def sandbox(self) -> str:
        """The namespace of a test's sandbox, or an empty string."""
        namespace = os.environ.get("CONCLAVE_NAMESPACE", "")
        return namespace if re.fullmatch("test-[0-9a-f]{32}", namespace) else ""

    def client_arguments(self) -> dict[str, Any]:
        """Returns the option CLIENT. In a test's sandbox, it omits what would reach the real cluster."""
        omitted = [name.lower() for name in (*_VARIABLES, "SSL_CONTEXT")] if self.sandbox else []
        return {name: value for name, value in self.options.get("CLIENT", {}).items() if name not in omitted}

    @property
    def client(self) -> Client:
        """The process's client for the option CLIENT and the current environment."""
        arguments = self.client_arguments()
        key = repr((arguments, [os.environ.get(f"CONCLAVE_{name}") for name in _VARIABLES]))
        shared = _clients.get(self.alias)
        if shared is None or shared[0] != key:
            shared = _clients[self.alias] = key, Client(**arguments)
        return shared[1]

    @property
    def database(self) -> str:
        return str(self.options.get("DATABASE", DEFAULT_DB_ALIAS))

    @property
    def uses_outbox(self) -> bool:
        return bool(self.options.get("OUTBOX", connections[self.database].vendor in VENDORS))

    @property
    def keep(self) -> float:
        """How many seconds the database keeps relayed rows and the records of tasks."""
        return check_seconds("OUTBOX_KEEP", self.options.get("OUTBOX_KEEP", DEFAULT_KEEP))

    def load_tasks(self) -> None:
        """Imports the modules in which a worker finds tasks."""
        autodiscover_modules("tasks")
        for name in self.options.get("IMPORTS", ()):
            import_module(name)
        if getattr(settings, "ROOT_URLCONF", None):
            _ = get_resolver().url_patterns

    def job_options(self, task: Any) -> JobOptions:
        """Returns the settings of a task's jobs."""
        own = self.options.get("PER_TASK", {}).get(task.module_path, {})
        options: JobOptions = _JOB_DEFAULTS | self.options.get("JOB", {}) | own
        return options | JobOptions(priority=int(task.priority))

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Adds the job to the outbox. Without one, it sends the job when the open transaction commits."""
        self.validate_task(task)
        queue, path, now = task.queue_name, task.module_path, timezone.now()
        if not QUEUE_NAME.fullmatch(queue):
            raise InvalidTask(f"the queue name {queue!r} does not match {QUEUE_NAME.pattern}")
        if getattr(find_task(path), "func", None) is not task.func:
            raise InvalidTask(f"a worker cannot find {path}; define it with @task in an app's tasks.py")
        digits, own, uses_outbox = secrets.token_hex(16), connections[self.database], self.uses_outbox
        call = Call(path, list(args), dict(kwargs), f"{queue}-{digits}", now, task.run_after)
        call.check_arguments(task)
        body, result = call.body(), new_result(self.alias, task, call, queue, int(task.priority))

        headers = {PROJECT_HEADER: name_of(self)}
        if self.sandbox and uses_outbox:
            headers[SANDBOX_HEADER] = self.sandbox

        def options() -> JobOptions:
            return self.job_options(task) | JobOptions(dedup_id=call.id, delay=call.delay(), headers=headers)

        def send() -> None:
            if not uses_outbox:
                self.client.queue(queue).enqueue(body, **options())
            signals.task_enqueued.send(type(self), task_result=result)

        if other := open_elsewhere(own):
            raise InvalidTask(
                f"{path} would not wait for {other!r}; enqueue it outside that transaction, "
                "or use a backend with that DATABASE"
            )
        if uses_outbox:
            self._insert(uuid.UUID(digits), job_request(queue, body, **options()))
        elif own.connection is not None and not own.autocommit and not own.in_atomic_block:
            raise InvalidTask(f"{path} would not wait for the commit, because autocommit is off; use atomic")
        else:
            job_row(queue, body, options())  # rejects what the server would, while a rollback is possible
        if own.in_atomic_block:
            transaction.on_commit(send, using=self.database)
        else:
            send()
        return result

    def _insert(self, id: uuid.UUID, request: api.EnqueueRequest) -> None:
        """Adds a job to the outbox. The client's hooks see that as its enqueue."""
        hooks = self.options.get("CLIENT", {})
        request, observer = with_headers(request, hooks.get("job_headers")), hooks.get("observer")
        notice_fork()
        telemetry = _telemetries.get(self.alias)
        if telemetry is None or telemetry.observer is not observer:
            telemetry = _telemetries[self.alias] = Telemetry(check_observer(observer), Threads())
        with observed_send(telemetry, [[request]]):
            Table(connections[self.database]).insert(id, row_of(request))

    def get_result(self, result_id: str) -> Any:
        """Returns the state of a task, for as long as its job exists."""
        parts = _RESULT_ID.fullmatch(result_id) if isinstance(result_id, str) else None
        if not parts or (self.queues and parts[1] not in self.queues):
            raise TaskResultDoesNotExist(result_id)
        queue, digits, number = parts.groups()
        jobs = self.client.queue(queue)
        job = jobs.get(int(number)) if number else jobs.get(dedup_id=result_id)
        if not job and digits and self.uses_outbox:
            if row := Table(connections[self.database]).find(uuid.UUID(digits), queue):
                return self._result(result_id, queue, *row)
            job = jobs.get(dedup_id=result_id)  # the relay has moved it between the two reads
        if not job:
            raise TaskResultDoesNotExist(result_id)
        return self.result_of(queue, job, result_id)

    def result_of(self, queue: str, job: JobInfo, result_id: str = "") -> Any:
        result = self._result(
            result_id or job.dedup_id or f"{queue}-j{job.id}", queue, job.body, job.priority
        )
        add_state(result, job)
        return result

    def _result(self, result_id: str, queue: str, body: bytes, priority: int) -> Any:
        try:
            call = Call.parse(body)
        except ValueError as error:
            raise TaskResultDoesNotExist(f"{result_id} is a job, but not a task: {error}") from error
        if find_task(call.task) is None:
            self.load_tasks()
        if (task := find_task(call.task)) is None:
            raise TaskResultDoesNotExist(f"{result_id} names the unknown task {call.task!r}")
        return new_result(self.alias, task, replace(call, id=result_id), queue, priority)

    def check(self, **kwargs: Any) -> Iterator[Any]:
        """Checks the settings, without contacting Conclave or the database."""
        for problem in problems(self):
            yield checks.Error(f"TASKS[{self.alias!r}]: {problem}", id="conclave.E001")
