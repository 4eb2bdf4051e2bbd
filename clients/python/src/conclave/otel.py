"""Metrics and spans for OpenTelemetry. It needs the package opentelemetry-api.

client = conclave.Client(observer=conclave.otel.observer())
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from opentelemetry import context, metrics, propagate, trace

from ._observer import Observer, Operation

__all__ = ["observer"]

_TIMED = {
    "conclave.lock.wait": "The time from the request for a lock to its response",
    "conclave.block": "The time of the code under a lock, a barrier or partitions",
    "conclave.term": "The time from an election to the end of the term",
    "conclave.job": "The time from a handler's start until its outcome is recorded",
    "conclave.job.send": "The time of an enqueue",
    "conclave.job.delay": "The time for which a job was ready before an attempt started",
}
_COUNTED = {
    "conclave.block.lost": "Lost locks, terms, rounds and partitions",
    "conclave.job.lost": "Claims that were lost while their handlers ran",
    "conclave.session.lost": "Lost sessions",
    "conclave.service.lost": "Times that a balancer began to use expired instances",
}
_BUCKETS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 3600)
_SPAN_KINDS = {"conclave.job": trace.SpanKind.CONSUMER, "conclave.job.send": trace.SpanKind.PRODUCER}
_ERRORS = ("failed", "lost", "buried")


def _attributes(operation: Operation) -> dict[str, str]:
    """Omits the names of locks, of which there may be any number."""
    attributes = {"kind": operation.kind} if operation.kind else {}
    if operation.type.startswith("conclave.job"):
        attributes["queue"] = operation.name
    elif operation.type in ("conclave.term", "conclave.service.lost"):
        attributes["name"] = operation.name
    return attributes


def _span_attributes(operation: Operation) -> dict[str, str | int]:
    """Those of jobs follow OpenTelemetry's conventions for messaging."""
    if not operation.type.startswith("conclave.job"):
        return {"conclave.kind": operation.kind or "term", "conclave.name": operation.name}
    action = "send" if operation.job is None else "process"
    attributes: dict[str, str | int] = {
        "messaging.system": "conclave",
        "messaging.destination.name": operation.name,
        "messaging.operation.name": action,
        "messaging.operation.type": action,
    }
    if (job := operation.job) is not None:
        attributes |= {"messaging.message.id": str(job.id), "conclave.job.attempt": job.attempt}
    return attributes


@contextmanager
def _current(own: context.Context) -> Iterator[None]:
    """Does not use `detach`, which fails if a framework leaves a block in another context."""
    previous = context.get_current()
    context.attach(own)
    yield
    if context.get_current() is own:
        context.attach(previous)


class _OpenTelemetry(Observer):
    def __init__(self, tracer: trace.Tracer, meter: metrics.Meter) -> None:
        self._tracer = tracer
        self._histograms = {
            name: meter.create_histogram(name, "s", text, explicit_bucket_boundaries_advisory=_BUCKETS)
            for name, text in _TIMED.items()
        }
        self._counters = {
            name: meter.create_counter(name, description=text) for name, text in _COUNTED.items()
        }

    def start(self, operation: Operation) -> AbstractContextManager[object] | None:
        # A term or a share can last for days, so it has no parent and no children.
        endless = operation.type == "conclave.term" or operation.kind == "partitions"
        parent = context.Context() if endless else context.get_current()
        if (job := operation.job) is not None:
            parent = propagate.extract(job.headers, context.Context())
            delay = max(operation.started_ns / 1e9 - job.ready.timestamp(), 0)
            self._histograms["conclave.job.delay"].record(delay, _attributes(operation))
        kind = _SPAN_KINDS.get(operation.type, trace.SpanKind.INTERNAL)
        operation.state = self._tracer.start_span(
            operation.type, parent, kind, _span_attributes(operation), start_time=operation.started_ns
        )
        own = parent if endless else trace.set_span_in_context(operation.state, parent)
        if operation.type == "conclave.job.send":
            propagate.inject(operation.headers, own)
        return _current(own)

    def end(self, operation: Operation) -> None:
        attributes = _attributes(operation) | {"outcome": operation.outcome}
        if operation.type in self._counters:
            self._counters[operation.type].add(1, attributes)
            return
        self._histograms[operation.type].record(operation.duration, attributes)
        if (span := operation.state) is not None:
            span.set_attribute("conclave.outcome", operation.outcome)
            if operation.token:
                span.set_attribute("conclave.token", str(operation.token))
            end = operation.started_ns + int(operation.duration * 1e9)
            # A lock that is busy is an ordinary result.
            if operation.outcome in _ERRORS or (operation.outcome == "timeout" and operation.job is not None):
                span.set_attribute("error.type", operation.outcome)
                span.set_status(trace.StatusCode.ERROR, str(operation.error or operation.outcome))
                if operation.error is not None:
                    span.record_exception(operation.error, timestamp=end)
            span.end(end)


def observer(
    *,
    tracer_provider: trace.TracerProvider | None = None,
    meter_provider: metrics.MeterProvider | None = None,
) -> Observer:
    """Returns an observer for a client. It uses the global providers by default.

    Each enqueued job carries the current trace, and the span of its handler is a part of that.
    """
    tracer = trace.get_tracer("conclave", tracer_provider=tracer_provider)
    return _OpenTelemetry(tracer, metrics.get_meter("conclave", meter_provider=meter_provider))
