"""The observer, and its adapter for OpenTelemetry."""

import asyncio
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from contextvars import Context
from typing import Any

import pytest
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import conclave
from conclave import api
from conclave.txn import Ack, Enqueue
from conftest import PATIENCE, run_program, until


class Recorder(conclave.Observer):
    def __init__(self, settings: dict[str, Any]) -> None:
        self.ends: list[conclave.Operation] = []
        self.client = conclave.Client(**settings, observer=self)

    def end(self, operation: conclave.Operation) -> None:
        self.ends.append(operation)

    def outcomes(self, type: str) -> list[str]:
        self.client.close()
        return [
            f"{each.kind} {each.outcome}".strip() for each in self.ends if each.type == f"conclave.{type}"
        ]


@pytest.fixture
def seen(settings: dict[str, Any]) -> Iterator[Recorder]:
    recorder = Recorder(settings)
    with recorder.client:
        yield recorder


def test_waits_and_blocks(seen: Recorder) -> None:
    client, stop = seen.client, conclave.Stop()
    stop.set()
    with client.lock("m"):
        for lock in (client.lock("m", timeout=0), client.lock("m", stop=stop)):
            with suppress(conclave.Error):
                Context().run(lock.acquire)
    with suppress(KeyError), client.lock("s", slots=2):
        raise KeyError
    with suppress(conclave.Lost), client.locks("a", "b") as hold:
        client.lock("b").break_("test")
        assert hold.lost.wait(PATIENCE)
    with client.barrier("b", 1):
        pass
    client.partitions("g", 1).run(lambda _: None)
    waits = ["lock granted", "lock timeout", "lock canceled", "semaphore granted", "locks granted"]
    assert seen.outcomes("lock.wait") == waits
    assert seen.outcomes("block") == [
        "lock ok",
        "semaphore failed",
        "locks lost",
        "barrier ok",
        "partitions ok",
    ]
    assert seen.outcomes("block.lost") == ["locks lost"] and not seen.outcomes("session.lost")


def test_terms_and_sessions(seen: Recorder) -> None:
    client, stop = seen.client, conclave.Stop()
    election = client.election("e")
    election.campaign().resign()
    election.run(lambda term: (stop.set(), term.check()), stop=stop)
    with suppress(ZeroDivisionError):
        election.run(lambda _: 1 / 0)
    term = election.campaign()
    client.call(api.REVOKE_LEASE, {"leaseId": term._ask.lease.id})
    until(lambda: sum(each.outcome == "lost" for each in seen.ends) == 3)
    assert seen.outcomes("term") == ["ok", "ok", "failed", "lost"] and seen.outcomes("session.lost") == [
        "lost"
    ]


def test_true_outcomes_of_jobs(seen: Recorder) -> None:
    def handle(job: conclave.Job) -> object:
        match job.text:
            case "failed":
                raise KeyError
            case "postponed":
                return conclave.Later(3600)
            case "buried":
                return conclave.Bury()
            case "acked":
                seen.client.txn(then=[Ack(job)])
            case "lost":
                queue.cancel(job.id)
            case "returned":
                stop.set()
        return job.text in ("timeout", "returned") and job.lost.wait()

    queue, stop = seen.client.queue("q"), conclave.Stop()
    later = ["failed", "postponed", "buried", "lost", "timeout", "returned"]
    for body in ["done", "acked", *later]:
        queue.enqueue(body, max_attempts=1, job_timeout=0.5 * (body == "timeout"))
        if body != "returned":
            queue.work(handle, until_idle=True)
    queue.work(handle, stop=stop, grace=0)
    assert seen.outcomes("job") == ["done", "done", *later] and seen.outcomes("job.send") == ["ok"] * 8


def test_broken_observer_changes_nothing(settings: dict[str, Any]) -> None:
    class Broken(conclave.Observer):
        def start(self, operation: conclave.Operation) -> None:
            raise KeyError

        def end(self, operation: conclave.Operation) -> None:
            unblocked.wait()

    unblocked = threading.Event()
    with conclave.Client(**settings, observer=Broken()) as client:
        with client.lock("m"):
            client.queue("q").enqueue_many(["a", "b"])
        client.queue("q").work(lambda _: None, until_idle=True)
        assert list(client.queue("q").jobs()) == []
        unblocked.set()


@pytest.mark.parametrize("asynchronous", [False, True])
def test_trace_leads_from_the_producer_to_the_handler(settings: dict[str, Any], asynchronous: bool) -> None:
    traces, exporter, reader = TracerProvider(), InMemorySpanExporter(), InMemoryMetricReader()
    traces.add_span_processor(SimpleSpanProcessor(exporter))
    observer = conclave.otel.observer(tracer_provider=traces, meter_provider=MeterProvider([reader]))
    tracer = traces.get_tracer("test")

    def handle(_: conclave.Job) -> None:
        with client.lock("m"):
            tracer.start_span("inside").end()
        tracer.start_span("after").end()

    async def work() -> None:
        async def handle(_: conclave.aio.Job) -> None:
            async with other.lock("m"):
                tracer.start_span("inside").end()
            tracer.start_span("after").end()

        async with conclave.aio.Client(**settings, observer=observer) as other:
            await other.queue("q").work(handle, until_idle=True)

    with conclave.Client(**settings, observer=observer) as client:
        with tracer.start_as_current_span("request"):
            client.txn(then=[Enqueue("q", "x")])
        with tracer.start_as_current_span("worker"):
            asyncio.run(work()) if asynchronous else client.queue("q").work(handle, until_idle=True)
    spans = exporter.get_finished_spans()
    names = {span.context.span_id: span.name for span in spans}
    assert {span.name: names[span.parent.span_id] for span in spans if span.parent} == {
        "conclave.job.send": "request",
        "conclave.job": "conclave.job.send",
        "conclave.lock.wait": "conclave.job",
        "conclave.block": "conclave.job",
        "inside": "conclave.block",
        "after": "conclave.job",
    }
    metrics = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics
    assert {each.name: dict(each.data.data_points[0].attributes) for each in metrics} == {
        "conclave.job.send": {"queue": "q", "outcome": "ok"},
        "conclave.job.delay": {"queue": "q"},
        "conclave.job": {"queue": "q", "outcome": "done"},
        "conclave.lock.wait": {"kind": "lock", "outcome": "granted"},
        "conclave.block": {"kind": "lock", "outcome": "ok"},
    }


def test_enqueue_that_did_not_run_is_skipped(seen: Recorder) -> None:
    seen.client.txn(
        then=[Enqueue("a", "x"), Enqueue("b", "x")], otherwise=[Enqueue("b", "x"), Enqueue("c", "x")]
    )
    assert seen.outcomes("job.send") == ["ok", "ok", "skipped", "skipped"]


def test_batch_is_one_send(seen: Recorder) -> None:
    seen.client.queue("q").enqueue_many(["x"] * 129)
    with pytest.raises(conclave.PartlyEnqueued):
        seen.client.queue("q").enqueue_many([*["x"] * 128, ("x", {"group": "g" * 5000})])
    assert seen.outcomes("job.send") == ["ok", "failed"]


def test_each_job_of_a_batch_carries_the_trace(settings: dict[str, Any]) -> None:
    observer = conclave.otel.observer(tracer_provider=TracerProvider())
    with conclave.Client(**settings, observer=observer) as client:
        client.queue("q").enqueue_many(["a", "b"])
        parents: list[str] = []
        client.queue("q").work(lambda job: parents.append(job.headers["traceparent"]), until_idle=True)
    assert len(parents) == 2 and parents[0] == parents[1]


def test_busy_lock_is_no_error_span(settings: dict[str, Any]) -> None:
    spans, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    with conclave.Client(**settings, observer=conclave.otel.observer(tracer_provider=provider)) as client:
        with client.lock("m"), pytest.raises(conclave.Held):
            client.locks("m", "n", timeout=0).acquire()
    assert [span.status.is_ok for span in spans.get_finished_spans()] == [True] * 3


def test_delay_counts_from_when_a_job_became_ready(settings: dict[str, Any]) -> None:
    reader, stop = InMemoryMetricReader(), conclave.Stop()
    observer = conclave.otel.observer(meter_provider=MeterProvider([reader]))
    with conclave.Client(**settings, observer=observer) as client:
        began = time.time()
        client.queue("q").enqueue("x", delay=0.4)
        client.queue("q").work(lambda _: stop.set(), stop=stop)
    metrics = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics
    [delay] = [each.data.data_points[0] for each in metrics if each.name == "conclave.job.delay"]
    assert delay.count == 1 and delay.sum < time.time() - began - 0.3


SLOW_EXPORT = """
import atexit, threading
from opentelemetry import trace
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider, export

class Slow(SpanProcessor):
    def on_end(self, span):
        time.sleep(0.1)

client = conclave.Client(observer=conclave.otel.observer())
client.queue("q").enqueue("before the provider exists")
provider = TracerProvider()
provider.add_span_processor(Slow())
exporter = export.ConsoleSpanExporter(formatter=lambda span: span.name + " ")
provider.add_span_processor(export.BatchSpanProcessor(exporter))
trace.set_tracer_provider(provider)
send = lambda: client.queue("q").enqueue("x")
"""


@pytest.mark.parametrize(
    "last",
    [
        "send()",
        "atexit.register(send)",
        "threading.Thread(target=lambda: (threading.main_thread().join(), send())).start()",
    ],
)
def test_exit_without_close_loses_no_span(settings: dict[str, Any], last: str) -> None:
    assert run_program(SLOW_EXPORT + last, settings).stdout == "conclave.job.send "


def test_blocked_observer_does_not_prevent_an_exit(settings: dict[str, Any]) -> None:
    program = """
conclave._observer._EXIT_PATIENCE = 0.01
class Blocked(conclave.Observer):
    def end(self, operation):
        time.sleep(600)
conclave.Client(observer=Blocked()).queue("q").enqueue("x")
"""
    assert run_program(program, settings).returncode == 0
