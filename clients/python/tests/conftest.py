import asyncio
import atexit
import faulthandler
import os
import random
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import uuid
from concurrent.futures import Future
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

import conclave
from conclave import api

pytest_plugins = ["conclave.pytest_plugin"]

PATIENCE = 30


def until(condition):
    """Polls until the condition returns something true, and returns that."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.01)
    return result


def silent_loop():
    """Returns an event loop to close with pending tasks, whose collection logs nothing in a later test."""
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)
    return loop


def mutex(client, name="m"):
    return client.call(api.GET_MUTEX, {"name": name}).get("mutex", {})


def leases(client):
    return [int(lease["leaseId"]) for lease in client.call(api.LIST_LEASES, {}).get("leases", [])]


def run_program(program, settings, wrapper=()):
    """Runs Python code in a process of its own, and returns when that has ended."""
    env = os.environ | {f"CONCLAVE_{name.upper()}": value for name, value in settings.items()}
    env["PYTHONPATH"] = str(Path(__file__).parents[1] / "src")
    command = [*wrapper, sys.executable, "-c", "import conclave, os, signal, sys, time\n" + program]
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=80)
    assert "Traceback" not in done.stderr, done.stderr
    return done


def reserved_ports():
    """Yields free ports below the ephemeral range, in blocks reserved as in internal/dev/testport."""
    for first in random.sample(range(12000, 31000, 100), k=190):
        with suppress(OSError):
            _BLOCKS.enter_context(socket.create_server(("127.0.0.1", first)))
            for port in range(first + 1, first + 100):
                with suppress(OSError):
                    socket.create_server(("127.0.0.1", port)).close()
                    yield port


_BLOCKS, _PORTS = ExitStack(), reserved_ports()
atexit.register(_BLOCKS.close)


def free_url():
    return f"http://127.0.0.1:{next(_PORTS)}"


class Node:
    """A server process, which is ready within its `with` block."""

    def __init__(self, directory, tls=False):
        self.url, self.directory, self.tls = free_url(), directory, None
        if tls:  # the node generates its certificate
            self.url, self.tls = self.url.replace("http", "https"), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE

    def __enter__(self):
        binary = os.environ.get("CONCLAVE_TEST_BINARY") or pytest.fail("set CONCLAVE_TEST_BINARY")
        peer = free_url()
        command = [binary, "server", "--name", "n", "--data-dir", self.directory / "data"]
        command += ["--listen-client-urls", self.url, "--listen-etcd-urls", "", "--listen-peer-urls", peer]
        command += ["--initial-cluster", f"n={peer}", *(["--auto-tls"] if self.tls else [])]
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={})
        try:
            until(self.is_ready)
        except BaseException:
            self.__exit__()
            raise
        return self

    def is_ready(self):
        assert self.process.poll() is None, (self.directory / "log").read_text()
        with (
            conclave.Client(self.url, ssl_context=self.tls, timeout=0.5) as client,
            suppress(conclave.Unavailable),
        ):
            return client.get("ready") is None
        return False

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def pytest_configure():
    for name in list(os.environ):
        if name.startswith("CONCLAVE_") and name != "CONCLAVE_TEST_BINARY":
            del os.environ[name]


@pytest.fixture(autouse=True)
def time_limit():
    def expire(*_):
        faulthandler.dump_traceback()
        pytest.fail("the test timed out")

    signal.signal(signal.SIGALRM, expire)
    signal.alarm(3 * PATIENCE)
    yield
    signal.alarm(0)


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as running:
        yield running


@pytest.fixture
def settings(node):
    """The arguments for a client of a new namespace."""
    name = uuid.uuid4().hex
    with conclave.Client(node.url) as admin:
        admin.call(api.CREATE_NAMESPACE, {"name": name})
    return {"endpoints": node.url, "namespace": name}


@pytest.fixture
def client(settings):
    with conclave.Client(**settings) as opened:
        yield opened


@pytest.fixture
def run(settings):
    """Runs a coroutine function with a client."""

    async def main(test):
        async with conclave.aio.Client(**settings) as client:
            await test(client)

    return lambda test: asyncio.run(main(test))


@pytest.fixture
def background():
    """Runs functions in threads, and returns their futures."""

    def start(function, *args, **kwargs):
        future = Future()

        def run():
            try:
                future.set_result(function(*args, **kwargs))
            except BaseException as error:
                future.set_exception(error)

        threading.Thread(target=run, daemon=True).start()
        return future

    return start
