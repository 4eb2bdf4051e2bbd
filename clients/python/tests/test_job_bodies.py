"""The bodies of jobs, the operations on many jobs, and a fan-in."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

import pytest

import conclave
from conclave import api, testing
from conclave._sql.outbox import job_row
from conclave.txn import Ack, Delete, Enqueue, Key, Put


@pytest.mark.parametrize("body", [{"to": "é"}, [1, 2], 1.5, 7, True, "album-7", "NaN", "", "4312e97", "null"])
def test_body_survives_the_queue(client: conclave.Client, body: Any) -> None:
    queue, jobs = client.queue("q"), list[conclave.Job]()
    assert queue.get(queue.enqueue(body)).json() == body
    queue.enqueue_many([body])
    client.txn(then=[Enqueue("q", body)])
    queue.work(jobs.append, until_idle=True)
    assert [job.json() for job in jobs] == [body] * 3
    assert abs(datetime.now(UTC) - jobs[0].enqueued) < timedelta(minutes=1)


@pytest.mark.parametrize("body", ["123", "true", '{"a": 1}', '"x"'])
@pytest.mark.parametrize("mark", ["string", "text"])
def test_marked_body_stays_a_string(client: conclave.Client, body: str, mark: str) -> None:
    queue, seen = client.queue("q"), []
    assert queue.get(queue.enqueue(body, headers={"conclave-format": mark})).json() == body
    queue.work(lambda job: seen.append(job.json()), until_idle=True)
    assert seen == [body]


def test_text_header_and_malformed_json(client: conclave.Client) -> None:
    queue, seen = client.queue("q"), []
    queue.enqueue_many(["[urgent] x", "7", b"7", b"{broken", b"\xff\xfe\xfd"])
    queue.work(lambda job: seen.append((job.json(), job.headers)), until_idle=True)
    assert seen == [("[urgent] x", {}), ("7", {}), (7, {})]
    assert [job.attempt for job in queue.jobs("dead")] == [1, 1]
    with pytest.raises(TypeError, match="a body must be"):
        queue.enqueue(None)


@pytest.mark.parametrize(
    ("marked", "bodies"),
    [
        (True, ["", "7", " -1.10e3\n", "true", "null", "[urgent] x", "{", "[1] 2", "[NaN]"]),
        (False, ["x", "007", "1.", " ", " [x", '"x', '"7"', '{"a": 1}', "[1]", b"7", b"", 7, True]),
    ],
)
def test_ambiguous_text_is_marked(client: conclave.Client, marked: bool, bodies: list[Any]) -> None:
    queue = client.queue("q")
    for body in bodies:
        client.schedule("s").create("@daily", queue="q", body=body, replace=True)
        stored = [client.call(api.GET_SCHEDULE, {"name": "s"}), job_row("q", body, {})]
        added = client.txn(then=[Enqueue("q", body)]).results
        for id in (queue.enqueue(body), queue.enqueue_many([body])[0].id, *added):
            stored.append(client.call(api.GET_JOB, {"queue": "q", "jobId": id}))
        expected = [marked and body != "", *[marked] * 4]  # a schedule's default is no body
        assert ["conclave-format" in str(each) for each in stored] == expected, body


def test_missing_queue_is_empty_and_changes_to_its_jobs_fail(client: conclave.Client) -> None:
    queue = client.queue("q")
    assert (queue.stats().ready, list(queue.jobs()), queue.lanes()) == (0, [], [])
    for change in (queue.kick, partial(queue.kick, state="claimed"), partial(queue.purge_lane, "a")):
        with pytest.raises(conclave.NotFound):
            change()


def test_all_jobs_are_listed_and_retried(client: conclave.Client, run: Callable[..., None]) -> None:
    queue = client.queue("q")
    added = queue.enqueue_many([("x", {"priority": i % 3}) for i in range(1100)], delay=3600)
    assert queue.kick() == 0 and queue.kick([added[0].id]) == 1
    assert len(list(queue.jobs("delayed"))) == 1099 and queue.kick(state="delayed") == 1099

    async def test(other: conclave.aio.Client) -> None:
        assert sorted([job.id async for job in other.queue("q").jobs()]) == [job.id for job in added]

    run(test)


def test_claimed_job_is_kicked(client: conclave.Client) -> None:
    def handle(job: conclave.Job) -> None:
        attempts.append(job.attempt)
        if len(attempts) == 1 and queue.kick(state="claimed"):
            job.lost.wait()

    queue, attempts = client.queue("q"), list[int]()
    queue.enqueue("x")
    queue.work(handle, until_idle=True)
    assert attempts == [1, 1]


def test_lane_is_paused_and_purged(client: conclave.Client) -> None:
    queue = client.queue("q")
    queue.enqueue_many(["x"] * 1001, lane="a")
    queue.pause_lane("a")
    assert [lane.paused for lane in queue.lanes()] == [True]
    queue.resume_lane("a")
    assert queue.purge_lane("a", "unpaid") == 1001 and queue.lanes() == []


def test_fan_in_ends_once(client: conclave.Client) -> None:
    def handle(job: conclave.Job) -> None:
        own = job.text
        last = [Key(own).version > 0, Key("b/", end=own).version == 0, Key(own + "\0", end="b0").version == 0]
        done = [Delete(own), Ack(job)]
        client.txn(when=last, then=[*done, Enqueue("final", "")], otherwise=done)

    client.txn(then=[op for i in range(60) for op in (Put(f"b/{i}", ""), Enqueue("parts", f"b/{i}"))])
    client.queue("parts").work(handle, concurrency=8, until_idle=True)
    assert client.queue("final").stats().ready == 1 and client.txn(when=[Key("b/", prefix=True).version == 0])


def test_fake_job_in_a_transaction(client: conclave.Client) -> None:
    with pytest.raises(conclave.InvalidArgument, match=r"testing\.Job has no claim"):
        client.txn(then=[Ack(testing.AsyncJob(testing.Job({"a": 1})))])


def test_ttl_in_milliseconds_is_rejected(client: conclave.Client) -> None:
    with pytest.raises(conclave.InvalidArgument, match="milliseconds"):
        client.lock("m", ttl=10000)
    client.lock("m", ttl=timedelta(hours=3)).acquire().release()
    client.queue("q").work(print, claim_for=7200, until_idle=True)
