"""Projects that have the same code and share a namespace."""

import json
import os
import uuid

import pytest
from django.core.management import CommandError, call_command
from django.db import connection
from django.test import override_settings
from shop import tasks
from shop.framework import task_backends

from conclave import api
from conclave.django._project import name_of

NIGHTLY = {"task": "shop.tasks.echo", "cron": "@daily"}


def batch():
    call_command("conclave_worker", "--batch")


def own_name():
    return name_of(task_backends["default"])


def schedules(client):
    found = client.call(api.LIST_SCHEDULES, {}).get("schedules", [])
    return {each["name"].split("/")[2]: each["cron"] for each in found}


@pytest.fixture
def copy():
    """The settings of a copy of the database."""
    name, own = f"copy_{uuid.uuid4().hex}", connection.settings_dict["NAME"]
    connection.close()
    with connection._nodb_cursor() as cursor:
        others = "pg_stat_activity WHERE datname = %s AND pid <> pg_backend_pid()"  # they prevent a copy
        cursor.execute(f"SELECT pg_terminate_backend(pid) FROM {others}", [own])
        cursor.execute(f"CREATE DATABASE {name} TEMPLATE {own}")
    yield {"NAME": name}
    with connection._nodb_cursor() as cursor:
        cursor.execute(f"DROP DATABASE {name} WITH (FORCE)")


@pytest.mark.parametrize("project", [None, "shop"])
def test_a_worker_leaves_the_task_of_another_database(conclave_sandbox, options, project):
    if project:
        options(PROJECT=project)
    result, queue, former = tasks.echo.enqueue(1), conclave_sandbox.client.queue("default"), own_name()
    with connection.cursor() as cursor:  # a new database with the same name
        cursor.execute("DELETE FROM conclave_task")
    call_command("migrate", "conclave", "0003", verbosity=0)
    call_command("migrate", verbosity=0)
    connection.close()
    for _ in range(17 if os.environ.get("SLOW") else 1):  # longer than an unknown task waits
        batch()
        conclave_sandbox.skip(301)
    job = queue.get(dedup_id=result.id)
    assert job.state in ("delayed", "ready") and job.attempt == 0
    assert f"add {former!r} to the option PROJECT" in job.history[-1].reason
    options(PROJECT=[former])
    batch()
    result.refresh()
    assert (result.return_value, result.attempts) == (1, 1)


def test_a_copy_is_another_project(conclave_sandbox, manage, options, copy):
    options(SCHEDULES={"nightly": NIGHTLY})
    call_command("conclave_schedules")
    result = tasks.echo.enqueue(1)
    conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])
    assert "belongs to the project" in manage(
        "conclave_worker", "--batch", "--queue-name=default", DATABASE=copy
    )
    assert "nightly: kept" in manage("conclave_schedules", DATABASE=copy)
    elsewhere = {"HOST": "localhost"}  # the name is equal
    assert "another database may have created" in manage("conclave_schedules", code=1, DATABASE=elsewhere)
    replacing = {"SCHEDULES": {"nightly": NIGHTLY | {"cron": "@hourly"}}}
    assert "another project" in manage("conclave_schedules", code=1, OPTIONS=replacing, DATABASE=copy)
    assert "another database may have created" in manage(
        "conclave_schedules", code=1, OPTIONS=replacing, DATABASE=elsewhere
    )
    assert schedules(conclave_sandbox.client) == {"nightly": "@daily"}

    conclave_sandbox.skip(301)  # a worker runs the tasks of all its project's backends
    second = {"OTHER": {"NAME": connection.settings_dict["NAME"]}, "SECOND": {"DATABASE": "other"}}
    manage("conclave_worker", "--batch", "--queue-name=default", DATABASE=copy, **second)
    result.refresh()
    assert result.return_value == 1


def test_sqlite_is_identified_by_its_path(conclave_sandbox, manage, tmp_path, monkeypatch):
    (tmp_path / "link").symlink_to(tmp_path / "shop")
    shop, blog, link = ({"DATABASE_URL": f"sqlite:///{tmp_path}/{name}"} for name in ("shop", "blog", "link"))
    manage("shell", "-c", "from shop.tasks import echo; echo.enqueue()", **shop)
    assert "belongs to the project" in manage("conclave_worker", "--batch", "--queue-name=default", **blog)
    conclave_sandbox.skip(301)
    assert "finished SUCCESSFUL" in manage("conclave_worker", "--batch", "--queue-name=default", **link)

    manage("shell", "-c", "from shop.tasks import echo; echo.enqueue()", **shop)
    batch()  # another project on a database server
    assert conclave_sandbox.client.queue("default").stats().done == 1
    conclave_sandbox.skip(301)
    monkeypatch.syspath_prepend(tmp_path)
    batch()  # the project whose directory has the file has moved to a database server
    assert conclave_sandbox.client.queue("default").stats().done == 2


@pytest.mark.parametrize("outbox", [True, False])
def test_neither_the_outbox_nor_the_package_of_a_worker_matters(conclave_sandbox, options, outbox):
    options(OUTBOX=outbox)
    result = tasks.echo.enqueue(1)
    conclave_sandbox.drain_outbox(os.environ["DATABASE_URL"])
    options(OUTBOX=not outbox)
    with override_settings(ROOT_URLCONF="django.conf.urls.i18n" if outbox else "shop.urls"):
        batch()
    result.refresh()
    assert result.status == "SUCCESSFUL"


def test_a_task_with_the_name_of_a_package(conclave_sandbox, monkeypatch):
    """0.7.0 has enqueued such tasks."""
    queue, body = conclave_sandbox.client.queue("default"), json.dumps(NIGHTLY)
    ids = [queue.enqueue(body, retain=60, headers={"django-project": name}) for name in ("shop", "blog")]
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "shop.settings.worker")
    with override_settings(ROOT_URLCONF=None):
        batch()
    assert [queue.get(id).state == "done" for id in ids] == [True, False]


def test_a_schedule_without_a_database_is_never_changed_or_deleted(conclave_sandbox, options):
    client = conclave_sandbox.client
    for name, path, headers in (
        ("wanted", "shop.tasks.echo", {"django-project": "shop"}),
        ("unwanted", "shop.tasks.echo", {"django-project": "shop"}),
        ("unmarked", "shop.tasks.removed", None),
        ("other-code", "blog.tasks.publish", {"django-project": own_name()}),
    ):
        body = json.dumps({"task": path})
        client.schedule(f"django/default/{name}").create("@daily", queue="q", body=body, headers=headers)
    options(SCHEDULES={"wanted": NIGHTLY})
    with pytest.raises(CommandError, match=r"created \S+/unmarked, \S+/unwanted, \S+/wanted; give"):
        call_command("conclave_schedules")
    assert len(schedules(client)) == 4
    for name in ("unmarked", "unwanted", "wanted"):
        client.schedule(f"django/default/{name}").delete()
    call_command("conclave_schedules")
    assert schedules(client) == {"wanted": "@daily", "other-code": "@daily"}
    options(SCHEDULES={})
    call_command("conclave_schedules")
    assert schedules(client) == {"other-code": "@daily"}
