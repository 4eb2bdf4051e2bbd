"""Makes the cluster's schedules match the settings."""

import sys
from collections.abc import Iterator
from typing import Any

from django import db
from django.apps import apps
from django.conf import settings
from django.core.management import CommandError

from .... import api
from ...._client import Client
from ...._queue.enqueue import JobOptions
from ...._values import from_value
from ..._backend import Backend
from ..._calls import Call, find_task
from ..._project import PROJECT_HEADER, name_of, runs
from .._command import BackendCommand

_SERVER_HEADER = "django-server"
"""Distinguishes a copy of the database on another server, which has the project's name."""


class Command(BackendCommand):
    help = "Makes the schedules match the option SCHEDULES. Run it when you deploy."

    def run(self, backend: Backend, options: dict[str, Any]) -> None:
        client, prefix = backend.client, f"django/{backend.alias}/"
        wanted = {prefix + name: each for name, each in backend.options.get("SCHEDULES", {}).items()}
        jobs = {found["name"]: found["job"] for found in _schedules(client, prefix)}
        owned = {name for name, job in jobs.items() if _is_own(job, backend)}
        if taken := [name for name in wanted if name in jobs and name not in owned]:
            project = jobs[taken[0]].get("headers", {}).get(PROJECT_HEADER, "")
            raise CommandError(
                f"the schedule {taken[0]} belongs to another project, {project!r}; rename yours, give each "
                "project its own namespace, add your former name to the option PROJECT, "
                f"or run `conclave schedule delete {taken[0]}`"
            )
        database = db.connections[backend.database].settings_dict
        server = f"{database['HOST']}:{database['PORT']}"
        if unsure := sorted(n for n in owned if jobs[n].get("headers", {}).get(_SERVER_HEADER) != server):
            raise CommandError(
                f"another database may have created {', '.join(unsure)}; "
                "give each environment its own namespace or, if they are this one's, "
                "run `conclave schedule delete` for each, and then this command again"
            )
        headers = {PROJECT_HEADER: name_of(backend), _SERVER_HEADER: server}
        for name, schedule in wanted.items():
            task: Any = find_task(schedule["task"])  # the checks have found it
            self.stdout.write(f"{name}: {schedule['cron']}")  # first, so that an error follows its name
            client.schedule(name).create(
                schedule["cron"],
                queue=task.queue_name,
                body=Call.of_schedule(schedule).body(),
                time_zone=settings.TIME_ZONE or "",
                replace=True,
                **backend.job_options(task) | JobOptions(headers=headers),
            )
        for name in sorted(jobs.keys() - wanted.keys()):
            if name in owned:
                client.schedule(name).delete()
                self.stdout.write(f"{name}: deleted")
            else:
                self.stdout.write(f"{name}: kept; it belongs to another project")


def _schedules(client: Client, prefix: str) -> Iterator[api.Schedule]:
    request, more = api.ListSchedulesRequest(prefix=prefix), True
    while more:
        page = client.call(api.LIST_SCHEDULES, request)
        for found in page.get("schedules", []):
            request["after"] = found["name"]
            yield found
        more = page.get("more", False)


def _is_own(job: Any, backend: Backend) -> bool:
    """Projects can share a database, and old schedules name none, so the task's module counts too."""
    try:
        module = Call.parse(from_value(job.get("body"))).task.rpartition(".")[0]
    except ValueError:
        return False
    known = module in sys.modules or apps.get_containing_app_config(module) is not None
    project = job.get("headers", {}).get(PROJECT_HEADER)
    return known and (project is None or runs(backend, project))
