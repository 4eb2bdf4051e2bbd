"""Finds the transactions that a task would not wait for."""

import threading
from typing import Any

from django.core.signals import request_finished, request_started
from django.db import connections

_request = threading.local()  # like the connections


def track_requests() -> None:
    request_started.connect(_on_request)
    request_finished.connect(_on_request)


def _on_request(signal: object, **_: object) -> None:
    _request.is_open = signal is request_started


def open_elsewhere(own: Any) -> str | None:
    """Returns the alias of another database that is in a transaction.

    ATOMIC_REQUESTS opens one on each database. That one is exempt, if `own` has a transaction for the task.
    """
    exempt = getattr(_request, "is_open", False) and (own.in_atomic_block or _wraps_requests(own))
    for other in connections.all(initialized_only=True):
        if other is own or other.connection is None:
            continue
        blocks = sum(not getattr(block, "_from_testcase", False) for block in other.atomic_blocks)
        manual = not other.autocommit and not other.in_atomic_block
        if manual or blocks > (1 if exempt and _wraps_requests(other) else 0):
            return str(other.alias)
    return None


def _wraps_requests(connection: Any) -> bool:
    return bool(connection.settings_dict["ATOMIC_REQUESTS"])
