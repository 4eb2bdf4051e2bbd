import asyncio
import atexit
import ctypes
import fcntl
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection
from django.dispatch import receiver
from django.utils.functional import SimpleLazyObject

import conclave

from .framework import signals, task

lazy = SimpleLazyObject(lambda: Path(os.environ["EVIDENCE"]).touch())
_threads = ThreadPoolExecutor(1)
lock = threading.Lock()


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
def overrun(path):
    """Locks a file, also in a subprocess, and hangs with the GIL. It fails beside an earlier attempt."""
    with open(path, "a") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        subprocess.Popen(["sleep", "100"], stdout=file)
        print("locked", file=file, flush=True)
        ctypes.PyDLL(None).sleep(100)


@task
def hang(path):
    overrun.call(path)


@task
def crash(how):
    os._exit(0) if how == "exit" else os.kill(os.getpid(), signal.SIGKILL)


@task
def kill_the_worker(path):
    with open(path, "a") as file:
        file.write("started\n")
    os.kill(os.getppid(), signal.SIGKILL)
    os.kill(os.getpid(), signal.SIGKILL)


@task
def touch(path):
    Path(path).touch()


@task
def touch_at_exit(path):
    atexit.register(Path(path).touch)


@task
def read_locked(setting):
    with lock:
        return getattr(settings, setting)


@task
def process_id():
    return os.getpid()


@task
def use_the_main_thread():
    received = []
    signal.signal(signal.SIGUSR1, lambda *_: received.append(1))
    signal.raise_signal(signal.SIGUSR1)
    context = multiprocessing.get_context("fork")
    with context.Pool(2) as pool:
        total = sum(pool.map(abs, range(100)))
    child = context.Process(target=signal.pause)
    child.start()
    child.terminate()
    child.join()
    return [received, total, child.exitcode]


@task
def backend_pid(where="here"):
    def query():
        with connection.cursor() as cursor:
            cursor.execute("SELECT pg_backend_pid()")
            return cursor.fetchone()[0]

    if where == "asyncio":
        return asyncio.run(sync_to_async(query)())
    return _threads.submit(query).result() if where == "thread" else query()


@task
def query():
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")


@task
def forked_backend_pids():
    with multiprocessing.get_context("fork").Pool(1) as pool:
        return [pool.apply(_backend_pid), _backend_pid()]


def _backend_pid():
    return backend_pid.call()


@task
def append_and(path, text, how):
    append.call(path, text)
    if how == "postpone":
        raise conclave.Later(3600)
    return {"return": echo, "fail": fail, "crash": crash}[how].call("own")


@task(takes_context=True)
def overflow(context):
    if context.attempt == 1:
        raise Declined("so that the next attempt is the last")
    with conclave.Client() as client:
        for _ in range(1000):
            client.queue("other").enqueue(os.urandom(50_000))


@receiver([signals.task_started, signals.task_finished])
def record(signal, task_result, **_):
    name = "started" if signal is signals.task_started else "finished"
    print("signal", name, task_result.status, task_result.attempts, flush=True)
    if name == "finished" and (path := os.environ.get("FINISHED")):
        with open(path, "a") as file:
            print(task_result.status, task_result.task.get_result(task_result.id).status, file=file)
    if name == "finished" and task_result.args[:1] == ["block the receiver"]:
        Path(os.environ["FIFO"]).read_text()
    if task_result.args == ["break the receiver"]:
        raise RuntimeError("the receiver is broken")


@task
def unused_backend_pid():
    return connection.connection.info.backend_pid
