"""The JSON lines that both conformance drivers read and write."""

import contextvars
import ctypes
import functools
import json
import logging
import os
import signal
import sys
import threading
import time
from typing import Any

import conclave

_writing = threading.Lock()
_real_time = time.clock_gettime


def emit(request_id, fields=None, error=None):
    message = {"id": request_id, **(fields or {})}
    if error is not None:
        message |= {"error": getattr(error, "reason", type(error).__name__), "message": str(error)}
        message |= {
            "ran": getattr(error, "ran", False),
            "completed": isinstance(error, conclave.LostAfterBlock),
        }
    with _writing:
        sys.stdout.write(json.dumps(message) + "\n")  # one write, because the test shares the pipe
        sys.stdout.flush()


class _LogEvents(logging.Handler):
    def emit(self, record):
        event = "logged" if record.levelno >= logging.ERROR else "warned"
        emit(0, {"event": event, "message": record.getMessage()})


class _Observer(conclave.Observer):
    def end(self, operation: conclave.Operation) -> None:
        message = f"{operation.type} {operation.name or '-'} {operation.outcome}"
        emit(0, {"event": "observed", "message": message})


def _emit_span(span: Any) -> str:
    words = [span.name, span.kind.name, "child" if span.parent else "root", span.status.status_code.name]
    attributes = [f"{key}={json.dumps(value)}" for key, value in span.attributes.items()]
    emit(0, {"event": "span", "message": " ".join(words).lower(), "attributes": attributes})
    return ""


def _observer() -> conclave.Observer | None:
    if "DRIVER_SPANS" not in os.environ:
        return _Observer() if "DRIVER_OBSERVE" in os.environ else None
    from opentelemetry.sdk.trace import TracerProvider, export

    traces = TracerProvider()
    traces.add_span_processor(
        export.SimpleSpanProcessor(export.ConsoleSpanExporter(out=sys.stderr, formatter=_emit_span))
    )
    return conclave.otel.observer(tracer_provider=traces)


def settings():
    """Sets up the logger, and returns the arguments for the client."""
    grace = int(os.environ.get("DRIVER_RELEASE_ON_DISCONNECT_MS") or 0) / 1000
    for handler in (_LogEvents(logging.WARNING if grace else logging.ERROR), logging.StreamHandler()):
        logging.getLogger("conclave").addHandler(handler)
    return {
        "job_headers": inject,
        "exit_on_loss": "DRIVER_EXIT_ON_LOSS" in os.environ,
        "release_on_disconnect": grace,
        "observer": _observer(),
    }


def stall(hold):
    """Stops the process, and checks the hold before any other thread has run again."""
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1)
    time.sleep(0.1)  # a thread that already waits for the GIL would take it right after the stall
    signal.pthread_kill(threading.get_ident(), signal.SIGSTOP)
    held = hold.held
    sys.setswitchinterval(interval)
    return {"held": held}


def skip(hold, seconds):
    """Sets the clock ahead of the real one, and checks the hold."""
    time.clock_gettime = lambda clock: _real_time(clock) + seconds
    return {"held": hold.held}


def block_log():
    logger = logging.getLogger("conclave")
    logger.setLevel(logging.DEBUG)
    logger.addFilter(lambda _: threading.Event().wait())


trace = contextvars.ContextVar("trace", default=None)


def inject(headers):
    if trace.get():
        headers["traceparent"] = trace.get()


locks = {}
"""The lock objects that blocks share, by name."""


def wrapped(function):
    @functools.wraps(function)
    def wrapper(owner):
        return function(owner)

    return wrapper


def keep_the_gil():
    while True:
        ctypes.PyDLL(None).sleep(3600)


class ApplicationError(Exception):
    reason = "APPLICATION"


class BlockRequest:
    def __init__(self, request):
        self.request, self.name = request, request.name
        self.grant, self.form = request.fields["grant"], request.fields["form"]
        self.ttl, self.linger = (request.fields.get(field, 0) / 1000 for field in ("ttl_ms", "linger_ms"))
        self.finished, self.failure = threading.Event(), ""

    def lockable(self, client: Any) -> Any:
        """Returns either client's object for a grant that a `with` statement takes."""
        if self.grant == "locks":
            return client.locks(
                self.name, f"{self.name}-2", **self.request.seconds(ttl="ttl_ms", time_limit="limit_ms")
            )
        if self.grant == "barrier":
            return client.barrier(self.name, 1, on_loss="break", ttl=self.ttl)
        return client.lock(self.name, ttl=self.ttl)

    def worker_options(self):
        return self.request.work_options() | {"claim_for": self.ttl}

    def emit(self, event):
        emit(self.request.id, {"event": event})

    def finish(self, failure):
        self.failure = failure
        self.finished.set()

    def result(self):
        if self.failure:
            raise ApplicationError(self.failure)


class Request:
    def __init__(self, line):
        self.fields = json.loads(line)
        self.id, self.op = self.fields["id"], self.fields["op"]
        self.name, self.key, self.value = (self.fields.get(field, "") for field in ("name", "key", "value"))
        self.jobs = {}

    def seconds(self, **fields):
        return {name: self.fields[field] / 1000 for name, field in fields.items() if field in self.fields}

    def limited(self, client):
        return client.with_timeout(self.seconds(timeout="timeout_ms").get("timeout", 10))

    def commit(self, client, hold):
        """Returns the result of either client's call."""
        then = [conclave.txn.Put(self.key, ""), conclave.txn.Release(hold)]
        return self.limited(client).txn(when=[conclave.txn.Key(self.key).version == 0], then=then)

    def enqueue(self, client):
        """Returns the result of either client's call."""
        trace.set(self.fields.get("trace"))
        if self.fields.get("txn"):
            return client.txn(then=[conclave.txn.Enqueue(self.name, self.value)])
        headers = {"traceparent": self.key} if self.key else None
        backoff = self.seconds(backoff="backoff_ms", max_backoff="max_backoff_ms")
        return client.queue(self.name).enqueue(self.value, headers=headers, **backoff)

    def handler_result(self, value):
        """Returns or raises what a job's handler does after a `finish` with that value."""
        if value == "Later":
            return conclave.Later(3600)
        if value == "Bury":
            return conclave.Bury("buried")
        if value:
            raise RuntimeError(value)
        return None

    def owner(self):
        """Returns the hold or job that `of` and `job` name."""
        return self.earlier().jobs[self.fields["job"]] if "job" in self.fields else self.earlier().hold

    def job_of(self, result):
        return {"job": result.results[0] if self.fields.get("txn") else result}

    def lock_options(self):
        modes = {"shared": self.fields.get("shared", False), "slots": self.fields.get("slots")}
        return modes | self.seconds(timeout="timeout_ms", time_limit="limit_ms")

    def work_options(self):
        times = self.seconds(claim_for="claim_ms", grace="grace_ms", ttl="ttl_ms")
        return times | {"concurrency": self.fields.get("concurrency", 1)}

    def register_options(self):
        extras = {name: self.fields[name] for name in ("check", "background") if name in self.fields}
        return {"id": self.key, "check_cacert": self.fields.get("ca"), **extras} | self.seconds(
            ttl="ttl_ms", check_every="every_ms"
        )

    def emit_loss(self, error):
        if isinstance(error, conclave.Lost):
            emit(self.id, {"event": "lost"}, error)

    def emit_job(self, job):
        self.jobs[job.id] = job
        value = job.json() if self.fields.get("parse") else job.text
        value = value if isinstance(value, str) else f"no string: {value!r}"
        fields = {"job": job.id, "value": value, "attempt": job.attempt, "token": job.token}
        emit(self.id, {"event": "job", "key": job.key, "headers": job.headers, **fields})

    def emit_change(self, event):
        emit(self.id, {"event": "change", "key": event.key, "value": event.text, "revision": event.revision})

    def parse(self, state: conclave.State) -> conclave.State:
        if self.fields.get("parse") and any(entry.text == "bad" for entry in state.values()):
            raise ApplicationError("a value is bad")
        if any(entry.text == "slow" for entry in state.values()):
            time.sleep(self.fields["linger_ms"] / 1000)
        return state

    def emit_state(self, state: conclave.State) -> None:
        value = ",".join(f"{key}={entry.text}" for key, entry in state.items())
        emit(self.id, {"event": "state", "revision": state.revision, "value": value})

    def check(self) -> dict[str, bool]:
        of = self.earlier()
        if of.op == "view":
            return {"held": of.view.current, "rejected": of.view.error is not None}
        return {"held": of.hold.held}

    def emit_leader(self, leader):
        emit(self.id, {"event": "leader", "token": leader.token if leader else 0})

    def emit_instances(self, instances):
        emit(self.id, {"event": "instances", "ids": [instance.id for instance in instances]})
