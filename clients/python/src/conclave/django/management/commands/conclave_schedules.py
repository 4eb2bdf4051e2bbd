"""Makes the cluster's schedules match the settings."""

import sys
from collections.abc import Iterator
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core.management import CommandError

from .... import api
from ...._client import Client
from ...._values import from_value
from ..._backend import Backend
from ..._calls import Call, find_task
from .._command import BackendCommand


class Command(BackendCommand):
    help = "Makes the schedules match the option SCHEDULES. Run it when you deploy."

    def run(self, backend: Backend, options: dict[str, Any]) -> None:
        client, prefix = backend.client, f"django/{backend.alias}/"
        wanted = {prefix + name: each for name, each in backend.options.get("SCHEDULES", {}).items()}
        owned = {found["name"]: _is_own(found, backend) for found in _schedules(client, prefix)}
        if taken := [name for name in wanted if not owned.get(name, True)]:
            raise CommandError(
                f"the schedule {taken[0]} belongs to another project; rename yours, give each project "
                "its own namespace, add your former name to the option PROJECT, "
                f"or run `conclave schedule delete {taken[0]}`"
            )
        for name, schedule in wanted.items():
            task: Any = find_task(schedule["task"])  # the checks have found it
            self.stdout.write(f"{name}: {schedule['cron']}")  # first, so that an error follows its name
            client.schedule(name).create(
                schedule["cron"],
                queue=task.queue_name,
                body=Call.of_schedule(schedule).body(),
                time_zone=settings.TIME_ZONE or "",
                replace=True,
                **backend.job_options(task),
            )
        for name in sorted(owned.keys() - wanted.keys()):
            if owned[name]:
                client.schedule(name).delete()
            self.stdout.write(
                f"{name}: {'deleted' if owned[name] else 'kept; it belongs to another project'}"
            )


def _schedules(client: Client, prefix: str) -> Iterator[api.Schedule]:
    request, more = api.ListSchedulesRequest(prefix=prefix), True
    while more:
        page = client.call(api.LIST_SCHEDULES, request)
        for found in page.get("schedules", []):
            request["after"] = found["name"]
            yield found
        more = page.get("more", False)


def _is_own(schedule: api.Schedule, backend: Backend) -> bool:
    """Many projects are named `config`, and 0.6.0 recorded no name, so the task's module counts too."""
    job = schedule["job"]
    try:
        module = Call.parse(from_value(job.get("body"))).task.rpartition(".")[0]
    except ValueError:
        return False
    known = module in sys.modules or apps.get_containing_app_config(module) is not None
    return known and backend.owns(job.get("headers", {}))
