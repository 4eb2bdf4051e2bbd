"""The body of a job, and the task that it names. A body never causes an import."""

import inspect
import json
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from types import ModuleType
from typing import Any

from django.conf import settings
from django.utils import timezone

from ._framework import base, normalize_json


def find_task(path: str) -> Any | None:
    """Returns a task of a module that is already imported. It runs no code of a lazy module or object."""
    name, _, attribute = path.rpartition(".")
    module = sys.modules.get(name)
    if name == "__main__" or not issubclass(type(module), ModuleType):
        return None
    found = object.__getattribute__(module, "__dict__").get(attribute)
    return found if issubclass(type(found), base.Task) else None


def encode(value: object) -> bytes:
    """Returns JSON in UTF-8. It raises TypeError or ValueError for a value that has none."""
    text = json.dumps(normalize_json(value), allow_nan=False, ensure_ascii=False)
    return text.encode(errors="backslashreplace")


def local(time: datetime | None) -> datetime | None:
    """Returns a time that is aware or naive, like the project's."""
    if time is None:
        return None
    return time.astimezone(UTC) if settings.USE_TZ else time.astimezone().replace(tzinfo=None)


@dataclass(frozen=True)
class Call:
    """One call of a task. A job that a schedule or another program has enqueued may have no ID or times."""

    task: str
    args: list[Any]
    kwargs: dict[str, Any]
    id: str = ""
    enqueued_at: datetime | None = None
    run_after: datetime | None = None

    @classmethod
    def parse(cls, body: bytes) -> "Call":
        """Raises ValueError for a malformed body."""
        try:
            fields = {"args": [], "kwargs": {}, "id": ""} | json.loads(body)
            times = [fields.get(name) for name in ("enqueued_at", "run_after")]
            enqueued_at, run_after = (local(datetime.fromisoformat(time)) if time else None for time in times)
        except (TypeError, OverflowError, RecursionError) as error:
            raise ValueError("it must be a JSON object, with times in ISO 8601") from error
        match fields:
            case {"task": str(task), "args": list(args), "kwargs": dict(kwargs), "id": str(id)}:
                return cls(task, args, kwargs, id, enqueued_at, run_after)
        raise ValueError('it must be like {"task": "shop.tasks.send", "args": [], "kwargs": {}}')

    @classmethod
    def of_schedule(cls, schedule: Mapping[str, Any]) -> "Call":
        return cls.parse(encode(schedule))

    def body(self) -> bytes:
        fields = {"task": self.task, "args": self.args, "kwargs": self.kwargs, "id": self.id}
        times = {"enqueued_at": self.enqueued_at, "run_after": self.run_after}
        return encode(fields | {name: time.isoformat() for name, time in times.items() if time})

    def delay(self) -> float:
        """Returns the seconds until the task may start."""
        return max(self.run_after.timestamp() - timezone.now().timestamp(), 0) if self.run_after else 0

    def check_arguments(self, task: Any) -> None:
        """Raises TypeError unless the arguments fit. The outermost signature counts."""
        context = [None] if task.takes_context else []
        try:
            inspect.signature(task.func, follow_wrapped=False).bind(*context, *self.args, **self.kwargs)
        except TypeError as error:
            raise TypeError(f"the arguments do not fit the task {self.task}: {error}") from None
