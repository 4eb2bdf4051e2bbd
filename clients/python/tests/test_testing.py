import asyncio
from datetime import timedelta
from functools import partial

import pytest

import conclave
from conclave import testing
from conftest import Node, until


@pytest.mark.parametrize("_", range(2))
def test_each_test_has_an_empty_namespace(conclave_sandbox, _):
    with conclave.Client() as client:
        assert client.get("k") is None
        client.put("k", "v")
    assert conclave_sandbox.client.get("k").text == "v"


def test_losses_on_demand(conclave_sandbox):
    a, b = (conclave_sandbox.client.lock(name).acquire() for name in "ab")
    conclave_sandbox.break_lock("a")
    assert a.lost.wait(30) and a.lost.error.reason == "BROKEN" and b.held
    conclave_sandbox.lose_sessions()
    assert b.lost.wait(30)


def test_lose_sessions_skips_an_ended_session(conclave_sandbox, monkeypatch):
    ended, other = (conclave_sandbox.client.session() for _ in range(2))
    admin, call = conclave_sandbox._admin, conclave_sandbox._admin.call

    def close_after_the_list(*args):
        response = call(*args)
        ended.close()
        return response

    monkeypatch.setattr(admin, "call", close_after_the_list)
    conclave_sandbox.lose_sessions()
    assert other.lost.wait(30)


def test_skipped_time(conclave_sandbox, background):
    client, stop, jobs = conclave_sandbox.client, conclave.Stop(), []
    client.queue("q").enqueue("late", delay=timedelta(hours=1))
    client.schedule("s").create("@every 25m", queue="ticks")
    working = background(client.queue("q").work, lambda job: jobs.append(job.attempt), stop=stop)
    conclave_sandbox.skip(timedelta(minutes=50))
    assert client.queue("ticks").stats().ready == 2 and not jobs
    conclave_sandbox.skip(600)
    assert until(lambda: jobs) == [1]
    stop.set()
    working.result()
    with pytest.raises(RuntimeError, match="at most"):
        conclave_sandbox.skip(1e9)


def test_job_without_a_server():
    job = testing.Job('{"to": "ada"}', attempt=3)
    job.progress("a")
    view = testing.AsyncJob(job)
    asyncio.run(view.progress("b"))
    view.set_result("sent")
    assert (view.json(), view.attempt, job.notes, job.result) == ({"to": "ada"}, 3, ["a", "b"], "sent")
    job.lose()
    with pytest.raises(conclave.ClaimLost):
        view.check()


def test_missing_binary():
    with pytest.raises(RuntimeError, match="CONCLAVE_TEST_BINARY"):
        testing.Server("./missing")


def test_sandbox_keeps_other_clients_from_the_real_cluster(
    node: Node, conclave_server: testing.Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CONCLAVE_ENDPOINTS", node.url)
    with conclave.Client() as implicit, conclave.Client(node.url) as explicit:
        with testing.Sandbox(conclave_server), conclave.Client(node.url) as later:
            for client in (implicit, explicit, later):
                for call in (partial(client.put, "leak", ""), partial(client.watch, "k"), client.session):
                    with pytest.raises(conclave.InvalidArgument, match="a test uses a sandbox"):
                        call()
        assert implicit.get("leak") is None
        monkeypatch.delenv("CONCLAVE_ENDPOINTS")
        with testing.Sandbox(conclave_server), conclave.Client(node.url) as own:
            assert own.get("leak") is None  # a local server of the test's own
            with pytest.raises(conclave.InvalidArgument, match="a test uses a sandbox"):
                explicit.get("leak")  # a module's client, through a forwarded port
