"""Makes the cluster's schedules match the settings."""

from typing import Any

from django.conf import settings

from .... import api
from ..._backend import Backend
from ..._calls import Call, find_task
from .._command import BackendCommand


class Command(BackendCommand):
    help = "Makes the schedules match the option SCHEDULES. Run it when you deploy."

    def run(self, backend: Backend, options: dict[str, Any]) -> None:
        client, prefix = backend.client, f"django/{backend.alias}/"
        wanted = {prefix + name: each for name, each in backend.options.get("SCHEDULES", {}).items()}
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
        request, more = api.ListSchedulesRequest(prefix=prefix), True
        while more:
            page = client.call(api.LIST_SCHEDULES, request)
            for found in page.get("schedules", []):
                request["after"] = found["name"]
                if found["name"] not in wanted:
                    client.schedule(found["name"]).delete()
                    self.stdout.write(f"{found['name']}: deleted")
            more = page.get("more", False)
