"""Application code under a grant, in the forms that only Python has."""

import gc
import io
import itertools
import sys
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

import pytest

import conclave
from conclave import api
from conclave.txn import Key, Put, Release
from conftest import PATIENCE, leases, mutex, until


def generator(*_):
    yield


async def coroutine(*_):
    pass


async def async_generator(*_):
    yield


class CallableObject:
    def __call__(self, *_):
        return generator()


LAZY = [
    contextmanager(generator),
    CallableObject(),
    partial(CallableObject(), 1),
    lambda *_: coroutine(),
    lambda *_: async_generator(),
    lambda *_: (n for n in range(3)),
]


def break_lock(client, hold):
    client.call(api.BREAK_MUTEX, {"name": hold.name, "reason": "test"})
    assert hold.lost.wait(PATIENCE)


@pytest.mark.parametrize("function", LAZY)
def test_result_with_code_left_is_rejected(client, function):
    job = client.queue("q").enqueue("job", max_attempts=1)
    for call in (
        client.lock("m")(function),
        partial(client.election("e").run, function),
        partial(client.queue("q").work, function),
    ):
        with pytest.raises(TypeError, match="after the release"):
            call()
    assert "hold" not in mutex(client) and client.election("e").leader() is None
    assert (client.queue("q").get(job).state, client.queue("q").get(job).attempt) == ("ready", 0)


def test_finished_values_are_returned(client):
    exhausted, failed = generator(), Future()
    list(exhausted)
    failed.set_exception(KeyError())
    for value in (io.StringIO("text"), iter([1]), threading.Lock(), ExitStack(), exhausted, failed):
        assert client.lock("m")(lambda result: result)(value) is value


def test_future_is_part_of_the_block(client, background):
    def held_after_the_return():
        threading.Event().wait(0.1)
        return "hold" in mutex(client)

    stop, job = conclave.Stop(), client.queue("q").enqueue("job", max_attempts=1)
    with ThreadPoolExecutor() as pool:
        assert client.lock("m")(pool.submit)(held_after_the_return).result()
        worker = background(client.queue("q").work, lambda _: pool.submit(lambda: 1 / 0), stop=stop)
        until(lambda: client.queue("q").get(job).state == "dead")
        stop.set()
        worker.result()


@pytest.mark.parametrize("closed", ["client", "session"])
def test_close_inside_a_block(client, settings, closed):
    with conclave.Client(**settings) as other:
        session = other.session(ttl=300)
        session.lock("blockless").acquire()
        with pytest.raises(conclave.Closed) as raised, session.lock("m") as outer:
            with suppress(conclave.Closed), session.lock("inner"):
                (other if closed == "client" else session).close()
                assert not outer.held and "hold" in mutex(client, "inner")
                assert "hold" not in mutex(client, "blockless")
            assert "hold" in mutex(client) and "hold" not in mutex(client, "inner")
        assert raised.value.ran and not isinstance(raised.value, conclave.Lost)
        assert leases(client) == []


def test_block_that_outlasts_a_closed_session_reports_a_loss(client, settings, caplog):
    with conclave.Client(**settings) as other, pytest.raises(conclave.Closed) as raised:
        with other.lock("m", ttl=2):
            other.close()
            until(lambda: "lock 'm' is still running" in caplog.text)
    assert isinstance(raised.value, conclave.LostAfterBlock)


def test_handler_that_closes_the_client_costs_its_job_no_attempt(client, settings):
    job = client.queue("q").enqueue("job", max_attempts=1)
    with conclave.Client(**settings) as other, pytest.raises(conclave.Closed):
        other.queue("q").work(lambda _: other.close(), ttl=300)
    until(lambda: not leases(client))
    assert client.queue("q").get(job).state == "ready"


def test_block_does_not_start_under_a_lost_hold(client):
    break_lock(client, hold := client.lock("m").acquire())
    with pytest.raises(conclave.LockLost) as raised, hold:
        pytest.fail("the block has started")
    assert not raised.value.ran


def test_errors_say_whether_the_block_ran(client):
    with pytest.raises(conclave.Held) as inner, client.lock("m"):
        with pytest.raises(conclave.Held) as before:
            client.lock("m", timeout=0).acquire()
        client.lock("m", timeout=0).acquire()
    assert inner.value.ran and not before.value.ran

    with pytest.raises(conclave.LockLost) as during, client.lock("m") as hold:
        break_lock(client, hold)
        hold.check()
    assert during.value.ran and not isinstance(during.value, conclave.LostAfterBlock)
    assert not hold.lost.error.ran

    with pytest.raises(conclave.LockLost) as after, client.lock("m") as hold:
        break_lock(client, hold)
    assert isinstance(after.value, conclave.LostAfterBlock) and after.value.reason == "BROKEN"

    with pytest.raises(conclave.SessionLost) as after, client.session() as session:
        session.lock("m").acquire()
        client.call(api.REVOKE_LEASE, {"leaseId": session.id})
        assert session.lost.wait(PATIENCE)
    assert isinstance(after.value, conclave.LostAfterBlock) and after.value.ran


def test_release_fences_the_other_branch(client, monkeypatch):
    monkeypatch.setattr("conclave._lease.lease.Lease.listen", lambda _: None)
    with pytest.raises(conclave.LockLost), client.lock("m", ttl=300) as hold:
        client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
        client.txn(when=[Key("k").version == 1], then=[Release(hold)], otherwise=[Put("k", "stale")])
    assert client.get("k") is None


def test_garbage_collection_ends_a_block_anywhere(client):
    def suspended(name):
        with client.lock(name):
            yield

    def collect(frame, event, _):
        if event == "call" and next(calls) == step:
            blocks.clear()

    for step in range(0, 300, 3):
        blocks, calls = [suspended(f"m/{step}")], itertools.count()
        next(blocks[0])
        sys.setprofile(collect)
        try:
            client.lock("other").acquire().release()
        finally:
            sys.setprofile(None)
        blocks.clear()
        gc.collect(0)
        assert "hold" not in mutex(client, f"m/{step}")
