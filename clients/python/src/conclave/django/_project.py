"""Names a project after its database, because the projects of a namespace share their queues."""

import os
import sys
from collections.abc import Iterator
from typing import Any

from django.conf import settings
from django.db import connections

from ._framework import task_backends
from ._statements import VENDORS, Statements

PROJECT_HEADER = "django-project"
"""Names the project of a task or a schedule."""

_ROW = "00000000-0000-0000-0000-000000000000"
"""The row of conclave_task in which migration 0004 stores a random ID."""


def name_of(backend: Any) -> str:
    """Returns the name that new tasks and schedules get."""
    stored = _Identity(connections[backend.database]).read() if backend.uses_outbox else None
    return stored or _configured_names(backend)[0]


def runs(backend: Any, project: str) -> bool:
    """Reports whether a task is this project's. One that has left SQLite keeps its waiting tasks."""
    package, _, file = project.partition(":")
    beside_manage_py = file.startswith(os.path.join(os.path.realpath(sys.path[0]), ""))
    has_left = connections[backend.database].vendor in VENDORS and beside_manage_py
    return (
        has_left and package == _package() and not backend.options.get("PROJECT")
    ) or project in _names_of(backend)


def _names_of(backend: Any) -> Iterator[str]:
    """Yields the names that are this project's. It queries a database only when it gets there."""
    others = [each for each in task_backends.all() if each is not backend and hasattr(each, "uses_outbox")]
    for each in (backend, *others):
        yield from _configured_names(each)
    for each in (backend, *others):
        db = connections[each.database]
        try:
            if db.vendor in VENDORS and (
                each.uses_outbox or "conclave_task" in db.introspection.table_names()
            ):
                yield from filter(None, [_Identity(db).read()])
        finally:
            if each.database != backend.database and not db.in_atomic_block:
                db.close()  # the worker keeps only its own connection alive


def _configured_names(backend: Any) -> list[str]:
    """The package alone is the name in the tasks and schedules of 0.7.0."""
    if names := backend.options.get("PROJECT"):
        return [names] if isinstance(names, str) else list(names)
    db = connections[backend.database]
    name = db.settings_dict["NAME"]
    if db.vendor == "sqlite" and not db.is_in_memory_db():
        name = os.path.realpath(name)
    return [f"{_package()}:{name}", _package()]


def _package() -> str:
    module = getattr(settings, "ROOT_URLCONF", None) or os.environ.get("DJANGO_SETTINGS_MODULE")
    return str(module).partition(".")[0]


class _Identity(Statements):
    def read(self) -> str | None:
        """A copy of a database has its ID, so the name counts too. Each connection reads them once."""
        db = self._db
        db.close_if_health_check_failed()
        connection, identity = vars(db).get("_conclave_identity", (None, None))
        if identity is None or connection is not db.connection:
            name = self._pick("current_database()", "database()")
            found = self._query(f"SELECT {name}, job FROM conclave_task WHERE id = '{_ROW}'")
            identity = "/".join(found[0]) if found else None
            db._conclave_identity = db.connection, identity
        return str(identity) if identity else None
