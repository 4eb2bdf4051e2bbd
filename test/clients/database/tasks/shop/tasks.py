import os
import sys
import threading
from pathlib import Path

from django.db import connection
from django.dispatch import receiver
from django.utils.functional import SimpleLazyObject

from .framework import signals, task

lazy = SimpleLazyObject(lambda: Path(os.environ["EVIDENCE"]).touch())


class Declined(Exception):
    pass


def plain():
    Path(os.environ["EVIDENCE"]).touch()


def __getattr__(name):
    if name == "computed":
        plain()
    raise AttributeError(name)


@task
def echo(value=None):
    return value


@task
async def awaited(value):
    return value


@task(queue_name="mail")
def send(to):
    return echo.enqueue(to).id


@task
def append(path, text):
    with open(path, "a") as file:
        file.write(text)


@task
def fail(how):
    if how == "exit":
        sys.exit(3)
    raise Declined("no funds") if how == "own" else KeyError("k")


@task(takes_context=True)
def flaky(context, failures):
    if context.attempt <= failures:
        raise Declined(f"attempt {context.attempt}")
    return [context.attempt, len(context.task_result.errors), context.task_result.id]


@task
def unstorable(kind):
    return {"object": object(), "large": "x" * 70_000, "nan": float("nan")}[kind]


@task
def block(fifo):
    return Path(fifo).read_text()


@task
def limited():
    threading.Event().wait(5)


@task
def backend_pid():
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        return cursor.fetchone()[0]


@receiver([signals.task_started, signals.task_finished])
def record(signal, task_result, **_):
    name = "started" if signal is signals.task_started else "finished"
    print("signal", name, task_result.status, task_result.attempts, flush=True)
    if task_result.args == ["break the receiver"]:
        raise RuntimeError("the receiver is broken")
