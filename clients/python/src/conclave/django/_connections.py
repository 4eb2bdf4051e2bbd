"""Gives each process of the worker its own database connections, and each task live ones."""

import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from weakref import WeakSet

from asgiref.sync import SyncToAsync
from django.db import close_old_connections, connections, reset_queries
from django.db.backends.signals import connection_created

from ._statements import VENDORS

_of_all_threads: WeakSet[Any] = WeakSet()
_inherited: list[object] = []


def close_all() -> None:
    """Closes what the start of the project has opened, with the settings of that time."""
    connections.close_all()
    for each in connections.all(initialized_only=True):
        if each.alias in getattr(each, "_connection_pools", ()):
            each.close_pool()


def configure_for_relay(alias: str) -> None:
    """A relay keeps one connection, whose statements commit by themselves and see only committed rows."""
    close_all()
    connection = connections[alias]
    connection.settings_dict["AUTOCOMMIT"] = True
    options = connection.settings_dict["OPTIONS"]
    options.pop("pool", None)
    if connection.vendor == "mysql":
        options["isolation_level"] = "read committed"


def configure_for_tasks() -> None:
    close_all()
    for settings in connections.settings.values():
        settings["CONN_HEALTH_CHECKS"] = True
    connection_created.connect(_track)
    os.register_at_fork(after_in_child=_disown)


def _disown() -> None:
    """Makes a process that a task has forked open its own connections, and leave the others untouched."""
    for each in _of_all_threads:
        if each.vendor in VENDORS and not each.in_atomic_block:
            _inherited.append(each.connection)
            each.connection = None
            _inherited.append(getattr(each, "_connection_pools", {}).pop(each.alias, None))


def _track(connection: Any, **_: object) -> None:
    _of_all_threads.add(connection)


def _is_unused(connection: Any) -> bool:
    """Reports whether a connection is closed, or has served only the worker's records since the last refresh.

    Any other use runs the health check, except with a pool. An unused connection can expire.
    """
    if connection.connection is None:
        return True
    settings = connection.settings_dict
    expired = settings["CONN_MAX_AGE"] and time.monotonic() >= (connection.close_at or 0)
    return not (connection.health_check_done or expired or settings["OPTIONS"].get("pool"))


def _refresh() -> None:
    if all(map(_is_unused, _of_all_threads.copy())):
        return  # a refresh costs more than an empty task
    reset_queries()
    close_old_connections()
    for each in _of_all_threads.copy():  # its own thread checks it before the next query
        if not each.in_atomic_block:
            each.health_check_done = False
    # Under asyncio.run, the ORM uses this thread. Only a close returns a connection to its pool's checks.
    if getattr(executor := SyncToAsync.single_thread_executor, "_threads", True):
        executor.submit(close_old_connections)


@contextmanager
def like_a_request() -> Iterator[None]:
    _refresh()
    try:
        yield
    finally:
        _refresh()


@contextmanager
def like_a_commit() -> Iterator[None]:
    """Runs the block's `on_commit` functions within a TestCase, which never commits."""
    with ExitStack() as stack:
        for each in connections.all(initialized_only=True):
            if any(getattr(block, "_from_testcase", False) for block in each.atomic_blocks):
                from django.test import TestCase

                stack.enter_context(TestCase.captureOnCommitCallbacks(using=each.alias, execute=True))
        yield
