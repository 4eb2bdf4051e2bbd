import pytest

import conclave
from conclave.txn import Key, Put, Release
from conftest import until


def test_limits_lanes_and_pause(client, background):
    queue, stop, lanes = client.queue("q"), conclave.Stop(), []
    queue.set(max_running=1, rate=1000, per=2, burst=5, job_timeout=60)
    assert queue.stats().policy == conclave.QueuePolicy(1, 0, 1000, 2, 5, 60)
    queue.set(rate=7)
    assert queue.stats().policy == conclave.QueuePolicy(1, 0, 7, 1, 7, 60)
    queue.set(rate=0, job_timeout=0)
    assert queue.stats().policy == conclave.QueuePolicy(max_running=1)
    queue.pause("outage", duration=600)
    for lane in ("big", "big", "big", "small", ""):
        queue.enqueue("x", lane=lane)
    worker = background(queue.work, lambda job: lanes.append(job.lane), concurrency=3, stop=stop)
    assert queue.lanes() == [
        conclave.Lane("", 1, 0),
        conclave.Lane("big", 3, 0),
        conclave.Lane("small", 1, 0),
    ]
    assert queue.stats().paused and queue.stats().held_by == "pause"
    queue.resume()
    until(lambda: not queue.lanes())
    stop.set()
    worker.result()
    assert lanes == ["big", "small", "", "big", "big"]


def test_failed_job_keeps_its_traceback(client, background):
    queue, stop = client.queue("q"), conclave.Stop()

    def parse_lines(job):
        raise KeyError("lines" + "\x00" * 20_000)

    def handle(job):
        return parse_lines(job) if job.text == "huge" else {}["lines"]

    small, huge = (queue.enqueue(body, max_attempts=1) for body in ("small", "huge"))
    worker = background(queue.work, handle, stop=stop)
    until(lambda: queue.stats().dead == 2)
    stop.set()
    worker.result()
    assert "in handle\n" in queue.get(small).stack
    assert "in parse_lines\n" in queue.get(huge).stack


def test_schedule_has_job_options(client):
    client.schedule("s").create("@daily", queue="q", lane="reports", job_timeout=60)
    client.schedule("s").run_now()
    assert client.queue("q").lanes() == [conclave.Lane("reports", 1, 0)]


@pytest.mark.parametrize("applies", [True, False])
def test_release_in_a_transaction(client, applies):
    with client.lock("m") as hold, client.election("e").campaign() as term:
        when = [Key("k").version == (0 if applies else 1)]
        result = client.txn(when=when, then=[Put("k", "v"), Release(hold), Release(term)])
        assert result.succeeded == applies and not hold.held and not term.held
        with client.lock("m", timeout=0):
            assert client.election("e").leader() is None
    assert (client.get("k") is not None) == applies


def test_max_backoff_limits_the_first_backoff(client, background):
    queue, stop = client.queue("q"), conclave.Stop()
    queue.enqueue("x", backoff=3600, max_backoff=0.01, max_attempts=2)
    worker = background(queue.work, lambda job: 1 / 0, stop=stop)
    until(lambda: queue.stats().dead == 1)
    stop.set()
    worker.result()
