"""The setting release_on_disconnect. Each TTL outlasts the test, so only a disconnect can end a session."""

import os
import signal
import textwrap
import threading
from datetime import timedelta

import pytest

import conclave
from conclave import api
from conftest import leases, run_program, until

PRELUDE = """
    import asyncio, atexit, ctypes, gc, multiprocessing, socket, subprocess, threading
    from contextlib import suppress
    client = conclave.Client(release_on_disconnect=0.2, exit_on_loss=True)
    def cut():
        def refuse(*_):
            raise ConnectionRefusedError
        socket.socket.connect = refuse
        for each in gc.get_objects():
            if isinstance(each, socket.socket) and each.family == socket.AF_INET:
                with suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)
"""


def run_holder(program, settings):
    return run_program(textwrap.dedent(PRELUDE) + textwrap.dedent(program), settings)


def grace_periods(client):
    listed = client.call(api.LIST_LEASES, {}).get("leases", [])
    return sorted(lease.get("releaseOnDisconnect", "off") for lease in listed)


def test_invalid_values(client):
    for value in (0.049, -1, float("nan"), float("inf")):
        with pytest.raises(conclave.InvalidArgument, match="release_on_disconnect"):
            conclave.Client(release_on_disconnect=value)
    with pytest.raises(TypeError, match="release_on_disconnect must be a number of seconds"):
        conclave.aio.Client(release_on_disconnect=True)
    for method, *arguments in (
        (client.session,),
        (client.lock, "m"),
        (client.election, "e"),
        (client.register, "web", "127.0.0.1:1"),
        (client.queue("q").work, print),
    ):
        with pytest.raises(conclave.InvalidArgument, match="at most half the ttl of 3 seconds"):
            method(*arguments, ttl=3, release_on_disconnect=1.501)
    assert not leases(client)


def test_pooled_sessions_keep_their_setting(settings, monkeypatch):
    monkeypatch.setattr("conclave._lease.pool._IDLE_SECONDS", 300)
    before = set(threading.enumerate())
    with conclave.Client(**settings, release_on_disconnect=timedelta(seconds=5)) as client:
        for override in (None, 0, 2) * 2:
            client.lock("m", ttl=300, release_on_disconnect=override).acquire().release()
        assert grace_periods(client) == ["2s", "5s", "off"]
    until(lambda: set(threading.enumerate()) <= before)


def test_asyncio_overrides(run, client):
    async def test(aio):
        async with (
            aio.session(release_on_disconnect=1),
            aio.lock("m", release_on_disconnect=2),
            aio.election("e", release_on_disconnect=3).campaign(),
            aio.register("web", "127.0.0.1:1", release_on_disconnect=5),
        ):
            assert grace_periods(client) == ["1s", "2s", "3s", "5s"]

    run(test)


def test_killed_holder_is_replaced_while_its_children_run(settings, client):
    client.queue("q").enqueue("job")
    program = """
        client.lock("m", ttl=300).acquire()
        client.election("e", ttl=300).campaign()
        client.register("web", "127.0.0.1:1", ttl=300)
        def linger():
            os.closerange(1, 3)
            time.sleep(60)
            os._exit(0)
        def crash(job):
            (process := multiprocessing.get_context("fork").Process(target=linger)).start()
            command = subprocess.Popen("exec sleep 60 >&- 2>&-", shell=True, close_fds=False)
            print(os.fork() or linger(), process.pid, command.pid, flush=True)
            os.kill(os.getpid(), signal.SIGKILL)
        client.queue("q").work(crash, ttl=300, claim_for=300)
    """
    children = run_holder(program, settings).stdout.split()
    try:
        assert len(children) == 3
        until(lambda: not leases(client))
    finally:
        for child in children:
            os.kill(int(child), signal.SIGKILL)
    assert not client.instances("web") and client.election("e").leader() is None
    client.lock("m", timeout=0).acquire()
    stop = conclave.Stop()
    client.queue("q").work(lambda _: stop.set(), stop=stop)


@pytest.mark.parametrize(
    "ending",
    [
        "with lock: pass",
        "lock.acquire(); atexit.register(client.close)",
        "with suppress(KeyboardInterrupt), lock: signal.raise_signal(signal.SIGINT)",
    ],
)
def test_orderly_end_starts_no_lock_delay(settings, client, ending):
    program = f"""
        signal.signal(signal.SIGINT, signal.default_int_handler)
        lock = client.lock("m", ttl=300, lock_delay=60)
        {ending}
    """
    done = run_holder(program, settings)
    assert (done.returncode, done.stderr) == (0, "")
    until(lambda: not leases(client))
    client.lock("m", timeout=0).acquire()


def test_loss_names_the_disconnect(settings):
    program = """
        hold = conclave.Client(release_on_disconnect=0.2).lock("m", ttl=300).acquire()
        cut()
        hold.lost.wait()
        print(hold.lost.error.reason, hold.lost.error)
    """
    output = run_holder(program, settings).stdout
    assert output.startswith("SESSION_EXPIRED") and "disconnected" in output


@pytest.mark.parametrize(
    "code",
    [
        "cut(); time.sleep(40)",
        "threading.Thread(target=aio._sync.close).start(); wait_for_signal(); cut(); time.sleep(40)",
        "cut(); wait_for_signal(); ctypes.PyDLL(None).sleep(40)",
    ],
)
def test_exit_while_the_event_loop_is_blocked(settings, client, code):
    program = f"""
        async def main():
            aio = conclave.aio.Client(release_on_disconnect=0.2, exit_on_loss=True)
            def wait_for_signal():
                while hold.held:
                    time.sleep(0.001)
            async with aio.lock("m", ttl=300) as hold:
                {code}
        asyncio.run(main())
    """
    assert run_holder(program, settings).returncode == 4
    until(lambda: not leases(client))
