"""The conformance suite's driver for conclave.Client. See test/clients/conformance/README.md."""

import os
import sys

if "DRIVER_GEVENT" in os.environ:
    import gevent.fileobject
    import gevent.monkey

    gevent.monkey.patch_all()
    sys.stdin = gevent.fileobject.FileObjectPosix(0, "r")

import contextvars
import ctypes
import threading
import time
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "src"))

from driver_partitions import PartitionRequests

import conclave
from driver_blocks import Block
from wire import Request, block_log, emit, locks, settings, skip, stall

client = conclave.Client(**settings())
operations = {}


@cache
def http_client(service, direct, zone, where):
    import httpx

    from conclave.httpx import Transport

    balancer = client.balancer(service, zone=zone, where=dict([where.split("=")] if where else []))
    return httpx.Client(transport=httpx.HTTPTransport() if direct else Transport(balancer), timeout=15)


def spawn(target):
    threading.Thread(target=target, daemon=True).start()


class Operation(Request, PartitionRequests):
    client = client

    def __init__(self, line):
        super().__init__(line)
        self.stop = conclave.Stop()
        self.handlers = {}

    def earlier(self, field="of"):
        return operations[self.fields[field]] if field in self.fields else None

    def serve(self):
        try:
            emit(self.id, getattr(self, f"do_{self.op}")())
        except Exception as error:
            emit(self.id, error=error)

    def report_loss(self, owner, closed=lambda: None):
        def wait():
            owner.lost.wait()
            self.emit_loss(owner.lost.error)
            if isinstance(owner.lost.error, conclave.Closed):
                closed()

        spawn(wait)

    def do_put(self):
        guard = self.earlier("guard")
        return {"revision": client.put(self.key, self.value, guard=guard and guard.hold)}

    def do_add(self):
        self.limited(client).counter(self.name).add()

    def do_commit(self):
        self.commit(client, self.earlier().hold)

    def do_enqueue(self):
        return self.job_of(self.enqueue(client))

    def do_session(self):
        self.session = client.session(**self.seconds(ttl="ttl_ms"))
        self.release = self.session.close
        self.report_loss(self.session)

    def do_lock(self):
        outer, owner = self.earlier("inside"), self.earlier("inside") or self.earlier("session")
        self.session = owner and owner.session
        ttl = {} if self.session else self.seconds(ttl="ttl_ms")
        lock = (self.session or client).lock(self.name, stop=self.stop, **self.lock_options(), **ttl)
        granted, leave, left = Future(), threading.Event(), Future()

        def block():
            try:
                with lock as self.hold:
                    self.context = contextvars.copy_context()
                    granted.set_result(self.hold.token)
                    leave.wait()
                    self.hold.release()  # unlike the exit, it reports a failed request
                left.set_result(None)
            except Exception as error:
                (left if granted.done() else granted).set_exception(error)

        def release():
            leave.set()
            left.result()

        self.release = release
        spawn((lambda: outer.context.copy().run(block)) if outer else block)
        token = granted.result()
        self.report_loss(self.hold, closed=leave.set)
        return {"token": token}

    def do_enter(self):
        lock = locks.setdefault(self.name, client.lock(self.name, **self.lock_options()))

        def block():
            with lock as hold:
                yield hold

        # As in a web framework, each half runs in a thread and a context of its own.
        manager = lock if self.fields.get("direct") else contextmanager(block)()
        self.hold = manager.__enter__()
        self.release = lambda: manager.__exit__(None, None, None)
        return {"token": self.hold.token}

    def do_check(self):
        return self.check()

    def do_stall(self):
        return stall(self.owner())

    def do_skip(self):
        return skip(self.earlier().hold, **self.seconds(seconds="skip_ms"))

    def do_block_log(self):
        block_log()

    def do_fork(self):
        hold = self.earlier().hold
        if direct := self.fields.get("direct"):
            time.sleep(0.1)  # the child would hang if another thread were waiting for the GIL
        if (child := ctypes.PyDLL(None).fork() if direct else os.fork()) == 0:
            status = 2
            try:
                held = hold.held
                client.counter(self.name).add()
                time.sleep(self.fields.get("linger_ms", 0) / 1000)
                with suppress(conclave.LockLost):  # what leaving the blocks does at a normal exit
                    hold.release()
                client.close()
                status = int(held)
            finally:
                os._exit(status)
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if status not in (0, 1):
            raise RuntimeError(f"the child exited with {status}")
        return {"held": bool(status)}

    def do_release(self):
        self.earlier().release()

    def do_cancel(self):
        self.earlier().stop.set()

    def do_extend(self):
        self.earlier().hold.extend(**self.seconds(timeout="timeout_ms"))

    def do_campaign(self):
        self.hold = client.election(self.name, **self.seconds(ttl="ttl_ms", time_limit="limit_ms")).campaign()
        self.release = self.hold.resign
        self.report_loss(self.hold)
        return {"token": self.hold.token}

    def do_lead(self):
        def lead(term):
            emit(self.id, {"event": "elected", "token": term.token})
            term.lost.wait()
            self.emit_loss(term.lost.error)

        client.election(self.name, **self.seconds(ttl="ttl_ms", time_limit="limit_ms")).run(
            lead, self.value, stop=self.stop
        )

    def do_work(self):
        def handle(job):
            if job.body == b"spawns":
                client.queue("next").enqueue("")
                client.txn(then=[conclave.txn.Enqueue("next", "")])
            if job.body in (b"fast", b"spawns"):
                return None
            outcome = self.handlers[job.id] = Future()
            self.emit_job(job)
            while not outcome.done():
                if job.lost.wait(0.01):
                    emit(self.id, {"event": "lost", "job": job.id}, job.lost.error)
                    job.check()
            return self.handler_result(outcome.result())

        self.release = client.close
        client.queue(self.name).work(handle, stop=self.stop, **self.work_options())

    def do_step(self):
        client.txn(then=[conclave.txn.Ack(self.owner()), conclave.txn.Enqueue(self.name, "")])

    def do_follow(self):
        end = client.queue(self.name).wait(dedup_id=self.fields["key"])
        value = end.text if self.fields.get("read") else ""
        return {"job": end.id, "outcome": end.outcome, "loss": end.result_loss, "value": value}

    def do_progress(self):
        self.owner().progress(self.value)

    def do_block(self):
        self.block = Block(self)
        self.block.run(client)

    def do_close(self):
        client.close()

    def do_finish(self):
        if self.earlier().op == "block":
            self.earlier().block.finish(self.value)
        elif outcome := self.earlier().handlers.pop(self.fields["job"], None):
            outcome.set_result(self.value)

    def do_register(self):
        self.release = client.register(self.name, self.value, **self.register_options()).close

    def do_request(self):
        options = self.fields.get("direct"), self.fields.get("zone", ""), self.fields.get("where")
        web, host = http_client(self.name, *options), self.name
        if self.fields.get("direct"):
            host = client.balancer(self.name).pick().address
        response = web.request(self.value, f"http://{host}{self.key}", **self.seconds(timeout="timeout_ms"))
        return {"value": response.raise_for_status().text}

    def do_watch(self):
        start = self.fields.get("revision", 0)
        watch = client.watch(self.key, prefix=True, start_revision=start, stop=self.stop)
        if self.value:
            client.put(self.key + self.value, self.value)
        if "delay_ms" in self.fields:
            emit(self.id, {"event": "standing"})
            time.sleep(self.fields["delay_ms"] / 1000)
        for event in watch:
            self.emit_change(event)
            time.sleep(self.fields.get("linger_ms", 0) / 1000)

    def do_view(self) -> None:
        with client.view(self.key, self.parse, stop=self.stop) as self.view:
            for state in self.view:
                self.emit_state(state)

    def do_observe(self):
        for leader in client.election(self.name).observe(stop=self.stop):
            self.emit_leader(leader)

    def do_discover(self):
        for instances in client.watch_instances(self.name, stop=self.stop):
            self.emit_instances(instances)


with client:
    for line in sys.stdin:
        operation = Operation(line)
        operations[operation.id] = operation
        spawn(operation.serve)
