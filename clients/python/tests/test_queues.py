import asyncio
import threading
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest

import conclave
import conclave.aio
import conclave.testing
from conclave import api
from conftest import leases, until


def job_info(client, job_id):
    return client.call(api.GET_JOB, {"queue": "q", "jobId": job_id})["job"]


def test_outcomes_of_a_handler(client, background):
    queue, stop, runs = client.queue("q"), conclave.Stop(), []

    def handle(job):
        runs.append((job.text, job.attempt))
        first = runs.count((job.text, 1)) == 1 and job.attempt == 1
        if job.text == "bury":
            raise conclave.Bury("malformed")
        if job.text == "later" and first:
            raise conclave.Later(0.01)
        if job.text == "fail" and first:
            raise ValueError("\ud800 is not UTF-8")
        client.put(job.text, job.headers["h"], guard=job)

    ids = {body: queue.enqueue(body, backoff=0.01, headers={"h": "v"}) for body in ("bury", "later", "fail")}
    worker = background(queue.work, handle, concurrency=2, stop=stop)
    until(lambda: queue.stats() == conclave.QueueStats(0, 0, 0, 0, dead=1, done=0))
    stop.set()
    worker.result()
    assert sorted(runs) == [("bury", 1), ("fail", 1), ("fail", 2), ("later", 1), ("later", 1)]
    assert job_info(client, ids["bury"])["history"][0]["reason"] == "malformed"
    assert [(kv.key, kv.text) for kv in client.range("")] == [("fail", "v"), ("later", "v")]


@pytest.mark.parametrize("store_result", [False, True])
@pytest.mark.parametrize("asynchronous", [False, True])
def test_returned_later_and_bury_count_as_raised(client, settings, background, asynchronous, store_result):
    queue, stop = client.queue("q"), conclave.Stop()
    values = [conclave.Later(3600, "busy"), conclave.Bury("malformed"), conclave.Bury]
    returns = {queue.enqueue("", max_attempts=1): value for value in values}

    def drained():
        return (stats := queue.stats()).ready + stats.claimed == 0

    async def handle(job):
        return returns[job.id]

    async def main():
        async with conclave.aio.Client(**settings) as other, asyncio.TaskGroup() as tasks:
            task = tasks.create_task(other.queue("q").work(handle, store_result=store_result))
            await asyncio.to_thread(until, drained)
            task.cancel()

    if asynchronous:
        asyncio.run(main())
    else:
        worker = background(queue.work, lambda job: returns[job.id], store_result=store_result, stop=stop)
        until(drained)
        stop.set()
        worker.result()
    jobs = [job_info(client, job_id) for job_id in returns]
    assert [(job["state"], job["history"][0]["reason"]) for job in jobs] == [
        ("JOB_STATE_DELAYED", "busy"),
        ("JOB_STATE_DEAD", "malformed"),
        ("JOB_STATE_DEAD", "buried by its handler"),
    ]


def test_generator_is_not_a_handler(client):
    def generator(job):
        yield

    async def asynchronous(job):
        yield

    for handler in (generator, asynchronous):
        with pytest.raises(TypeError, match="never run"):
            client.queue("q").work(handler)


def test_enqueue_options(client):
    queue = client.queue("q")
    assert queue.stats().ready == 0
    job = queue.enqueue("a", dedup_id="d", priority=5, group="g", max_attempts=2, delay=60)
    assert queue.enqueue("b", dedup_id="d") == job
    info = job_info(client, job)
    assert (info["state"], info["priority"], info["group"], info["maxAttempts"]) == (
        "JOB_STATE_DELAYED",
        5,
        "g",
        2,
    )


def test_handler_that_returns_after_the_grace_period_is_not_acked(client):
    queue, stop = client.queue("q"), conclave.Stop()
    job_id = queue.enqueue("slow")
    queue.work(lambda job: (stop.set(), job.lost.wait()), grace=0, stop=stop)
    assert (job_info(client, job_id)["state"], job_info(client, job_id).get("attempt", 0)) == (
        "JOB_STATE_READY",
        0,
    )


def test_stuck_handler_does_not_block_the_shutdown(client, monkeypatch):
    monkeypatch.setattr("conclave._queue.job.STOP_PATIENCE", 0.05)
    queue, stop, unstuck = client.queue("q"), conclave.Stop(), threading.Event()
    job = queue.enqueue("stuck")
    queue.work(lambda job: (stop.set(), unstuck.wait()), grace=0, stop=stop)
    assert queue.get(job).state == "claimed"
    unstuck.set()
    until(lambda: not leases(client))
    assert (queue.get(job).state, queue.get(job).attempt) == ("ready", 0)


def test_abandoned_handlers_count_only_while_they_run(client, background, monkeypatch):
    monkeypatch.setattr("conclave._queue.job.STOP_PATIENCE", 0.01)
    monkeypatch.setattr("conclave._queue.worker._MIN_ABANDONED", 2)
    queue, gates = client.queue("q"), {name: threading.Event() for name in "ab"}
    worker = background(queue.work, lambda job: gates[job.text].wait())
    for body in "aabb":
        queue.enqueue(body, job_timeout=0.1, max_attempts=1)
        until(lambda: queue.stats().ready + queue.stats().claimed == 0)
        if queue.stats().dead == 2:
            gates["a"].set()
    assert not worker.done()
    queue.enqueue("b", job_timeout=0.1, max_attempts=1)
    assert isinstance(worker.exception(), conclave.HandlersAbandoned) and queue.stats().dead >= 4
    gates["b"].set()


def test_closing_the_client_costs_a_job_no_attempt(client, settings, background):
    job_id, jobs = client.queue("q").enqueue("running", max_attempts=1), []
    with conclave.Client(**settings) as other:
        worker = background(other.queue("q").work, lambda job: (jobs.append(job), job.lost.wait()))
        until(lambda: jobs)
    assert isinstance(worker.exception(), conclave.Closed)
    assert isinstance(jobs[0].lost.error, conclave.Closed)
    info = job_info(client, job_id)
    assert (info["state"], info.get("attempt", 0)) == ("JOB_STATE_READY", 0)


def test_schedule(client):
    schedule = client.schedule("nightly")
    schedule.create("0 3 1 1 *", queue="q", body="all")
    with pytest.raises(conclave.AlreadyExists):
        schedule.create("@hourly", queue="q")
    schedule.create("0 4 1 1 *", queue="q", body="all", replace=True)
    following = schedule.info().next[0]
    assert following > datetime.now(UTC)
    assert (following.month, following.day, following.hour) == (1, 1, 4)

    assert job_info(client, schedule.run_now())["body"] == {"text": "all"}
    schedule.pause()
    assert schedule.info().paused
    schedule.resume()
    assert not schedule.info().paused
    schedule.delete()
    with pytest.raises(conclave.NotFound):
        schedule.info()


def test_progress_result_and_hook(client, background):
    queue, stop, seen, threads = client.queue("q"), conclave.Stop(), [], set()

    @contextmanager
    def around(job):
        threads.add(threading.current_thread())
        yield
        seen.append(job.text)

    def handle(job):
        assert threading.current_thread() in threads
        job.progress("half")
        job.result = object()  # an application's own attribute
        with pytest.raises(conclave.InvalidArgument):
            job.set_result("x" * 65537)
        job.set_result(f"{job.group} {queue.get(job.id).note}")

    jobs = [conclave.txn.Enqueue("q", str(n), group="g", retain=timedelta(minutes=1)) for n in range(20)]
    last = client.txn(then=jobs).results[-1]
    working = background(queue.work, handle, around=around, stop=stop)
    until(lambda: queue.get(last).state == "done")
    stop.set()
    working.result()
    assert (queue.get(last).result, queue.get(last).text, queue.get(last + 9)) == (b"g half", "19", None)
    assert seen == [str(n) for n in range(20)] and len(threads) == 1


def test_guarded_enqueue(client, monkeypatch):
    queue = client.queue("q")
    with client.lock("m") as hold:
        assert queue.enqueue("a", dedup_id="d", guard=hold) == queue.enqueue("b", dedup_id="d", guard=hold)
    monkeypatch.setattr("conclave._lease.lease.Lease.listen", lambda _: None)
    stale = client.lock("stale", ttl=600).acquire()  # the client believes that it is held
    client.lock("stale").break_("test")
    with pytest.raises(conclave.GuardFailed):
        queue.enqueue("c", guard=stale)
    assert queue.stats().ready == 1
