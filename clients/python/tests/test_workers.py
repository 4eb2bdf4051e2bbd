"""A worker's threads, its end when it is idle, and what it records."""

import json
import threading
from typing import Any
from unittest import mock

import pytest

import conclave
from conclave._queue.ahead import Ahead
from conclave._runtime.threads import Threads


def test_handler_threads_last_as_long_as_the_worker(client, monkeypatch):
    def handle(job):
        handled.append(threading.current_thread())
        if job.attempt == 1:
            raise KeyError
        stop.set()

    monkeypatch.setattr("conclave._runtime.threads._IDLE_SECONDS", 0.05)
    queue, stop, handled, ended = client.queue("q"), conclave.Stop(), [], []
    queue.enqueue("job", backoff=0.5)
    queue.work(handle, stop=stop, on_thread_exit=lambda: ended.append(threading.current_thread()))
    assert handled == ended * 2 and not ended[0].is_alive()


def test_until_idle_runs_the_jobs_that_handlers_add(client):
    def handle(job):
        handled.append(job.text)
        if len(job.text) < 3:
            queue.enqueue(job.text + "x")

    queue, handled = client.queue("q"), []
    queue.work(handle, until_idle=True)
    queue.enqueue("x")
    queue.enqueue("delayed", delay=3600)
    queue.work(handle, concurrency=4, until_idle=True)
    assert handled == ["x", "xx", "xxx"]


def test_until_idle_with_asyncio(run, client):
    async def handle(_):
        pass

    job = client.queue("q").enqueue("job")
    run(lambda aio_client: aio_client.queue("q").work(handle, until_idle=True))
    assert client.queue("q").get(job) is None


def test_history_names_the_worker_and_the_exception(settings):
    def handle(job):
        workers.append(queue.get(job.id).worker)
        json.loads("")

    with conclave.Client(**settings, identity="mailer") as client:
        queue, workers = client.queue("q"), []
        job = queue.enqueue("job", priority=7, max_attempts=1)
        queue.work(handle, until_idle=True)
        info = queue.get(job)
    (attempt,) = info.history
    assert (info.priority, workers, attempt.worker, attempt.outcome) == (7, ["mailer"], "mailer", "nacked")
    assert attempt.reason.startswith("json.decoder.JSONDecodeError: ") and attempt.ended_at == info.ended_at


def test_oversized_result_buries_its_job(client):
    queue = client.queue("q")
    job = queue.enqueue("job")
    queue.work(lambda job: job.set_result("x" * 70_000), until_idle=True)
    assert (queue.get(job).state, queue.get(job).attempt) == ("dead", 1)


@pytest.mark.parametrize("text", ["é" * 20_000, "\ud800"], ids=["accents", "surrogate"])
def test_result_is_escaped_only_where_necessary(client, text):
    queue = client.queue("q")
    job = queue.enqueue("job")
    queue.work(lambda _: [text], store_result=True, until_idle=True)
    assert queue.wait(job, timeout=0).json() == [text]


def test_keepers_start_no_handler_thread(client: conclave.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    def start(threads: Threads) -> object:
        if threads._at_exit is not None:
            starters.append(threading.current_thread())
        return real(threads)

    real, starters, together = Threads._start, [], threading.Barrier(20)
    monkeypatch.setattr(Threads, "_start", start)
    client.queue("q").enqueue_many(["x"] * 60)
    client.queue("q").work(lambda _: together.wait(), concurrency=20, until_idle=True)
    assert starters == [threading.current_thread()] * 20


@pytest.mark.parametrize("concurrency", [1, 16])
def test_fast_handlers_claim_ahead_and_a_stop_returns_the_rest(
    client: conclave.Client, concurrency: int
) -> None:
    def handle(job: conclave.Job) -> None:
        handled.append(job.id)
        if len(handled) >= 300:
            stop.set()

    def add(ahead: Ahead, run: Any) -> None:
        waited.append(run)
        real(ahead, run)

    queue, stop, handled, waited, real = client.queue("q"), conclave.Stop(), [], [], Ahead.add
    added = [job.id for job in queue.enqueue_many(["x"] * 600)]
    with mock.patch.object(Ahead, "add", add), mock.patch.object(Ahead, "wanted", 50):
        queue.work(handle, concurrency=concurrency, stop=stop)
    left = list(queue.jobs())
    assert waited and {(job.state, job.attempt) for job in left} == {("ready", 0)}
    assert sorted(handled + [job.id for job in left]) == added
