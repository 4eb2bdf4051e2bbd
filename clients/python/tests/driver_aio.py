"""The conformance suite's driver for conclave.aio.Client. See test/clients/conformance/README.md.

It reports the loss of a lock, term or job only when the client cancels the code that relies on it.
"""

import asyncio
import contextvars
import signal
import sys
import threading
from contextlib import asynccontextmanager, suppress
from functools import cache
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "src"))

from driver_partitions import AsyncPartitionRequests

import conclave
from driver_blocks_aio import Block, input_ended
from wire import Request, block_log, emit, locks, settings, skip, stall

client = conclave.aio.Client(**settings())
operations = {}


@cache
def http_client(service, direct, zone, where):
    import httpx

    from conclave.httpx import AsyncTransport

    balancer = client.balancer(service, zone=zone, where=dict([where.split("=")] if where else []))
    transport = httpx.AsyncHTTPTransport() if direct else AsyncTransport(balancer)
    return httpx.AsyncClient(transport=transport, timeout=15)


class Operation(Request, AsyncPartitionRequests):
    client = client

    def __init__(self, line):
        super().__init__(line)
        self.handlers = {}
        outer = self.earlier("inside")
        self.task = asyncio.create_task(self.serve(), context=outer and outer.context.copy())

    def earlier(self, field="of"):
        return operations[self.fields[field]] if field in self.fields else None

    async def serve(self):
        try:
            emit(self.id, await getattr(self, f"do_{self.op}")())
        except asyncio.CancelledError:
            emit(self.id, error=conclave.Canceled("canceled"))
        except Exception as error:
            emit(self.id, error=error)

    async def hold_open(self, manager):
        """Enters a block in a task that stays in it until `release`."""
        entered, leave = asyncio.Future(), asyncio.Event()

        async def block():
            try:
                async with manager as owner:
                    self.context = contextvars.copy_context()
                    entered.set_result(owner)
                    await leave.wait()
                    if isinstance(owner, conclave.aio.Hold):
                        await owner.release()  # unlike the exit, it reports a failed request
            except conclave.Lost as error:
                if entered.done() and not leave.is_set():
                    self.emit_loss(error)
                raise

        async def release():
            leave.set()
            await task

        self.release = release
        self.task = task = asyncio.create_task(block())
        await asyncio.wait([entered, task], return_when=asyncio.FIRST_COMPLETED)
        return entered.result() if entered.done() else task.result()

    async def do_put(self):
        guard = self.earlier("guard")
        return {"revision": await client.put(self.key, self.value, guard=guard and guard.hold)}

    async def do_add(self):
        await self.limited(client).counter(self.name).add()

    async def do_commit(self):
        await self.commit(client, self.earlier().hold)

    async def do_enqueue(self):
        return self.job_of(await self.enqueue(client))

    async def do_session(self):
        self.session = await self.hold_open(client.session(**self.seconds(ttl="ttl_ms")))

    async def do_lock(self):
        owner = self.earlier("inside") or self.earlier("session")
        self.session = owner and owner.session
        ttl = {} if self.session else self.seconds(ttl="ttl_ms")
        self.hold = await self.hold_open(
            (self.session or client).lock(self.name, **self.lock_options(), **ttl)
        )
        return {"token": self.hold.token}

    async def do_enter(self):
        lock = locks.setdefault(self.name, client.lock(self.name, **self.lock_options()))

        async def block():
            async with lock as hold:
                yield hold

        # Each half runs in a task of its own.
        manager = lock if self.fields.get("direct") else asynccontextmanager(block)()
        self.hold = await manager.__aenter__()
        self.release = lambda: manager.__aexit__(None, None, None)
        return {"token": self.hold.token}

    async def do_check(self):
        return self.check()

    async def do_stall(self):
        return stall(self.owner())

    async def do_skip(self):
        return skip(self.earlier().hold, **self.seconds(seconds="skip_ms"))

    async def do_block_log(self):
        block_log()

    async def do_release(self):
        await self.earlier().release()

    async def do_cancel(self):
        self.earlier().task.cancel()

    async def do_extend(self):
        await self.earlier().hold.extend(**self.seconds(timeout="timeout_ms"))

    async def do_campaign(self):
        async def report_loss():
            await term.lost.wait()
            self.emit_loss(term.lost.error)

        election = client.election(self.name, **self.seconds(ttl="ttl_ms", time_limit="limit_ms"))
        self.hold = term = await election.campaign()
        self.release, self.task = term.resign, asyncio.create_task(report_loss())
        return {"token": term.token}

    async def do_lead(self):
        async def lead(term):
            emit(self.id, {"event": "elected", "token": term.token})
            try:
                await asyncio.Future()
            finally:
                self.emit_loss(term.lost.error)

        await client.election(self.name, **self.seconds(ttl="ttl_ms", time_limit="limit_ms")).run(
            lead, self.value
        )

    async def do_work(self):
        async def handle(job):
            if job.body == b"spawns":
                await client.queue("next").enqueue("")
                await client.txn(then=[conclave.txn.Enqueue("next", "")])
            if job.body in (b"fast", b"spawns"):
                return None
            outcome = self.handlers[job.id] = asyncio.Future()
            self.emit_job(job)
            if job.body == b"blocks":
                threading.Event().wait()
            try:
                value = await outcome
            except asyncio.CancelledError:
                emit(self.id, {"event": "lost", "job": job.id}, job.lost.error)
                raise
            return self.handler_result(value)

        self.release = client.close
        await client.queue(self.name).work(handle, **self.work_options())

    async def do_step(self):
        await client.txn(then=[conclave.txn.Ack(self.owner()), conclave.txn.Enqueue(self.name, "")])

    async def do_follow(self):
        end = await client.queue(self.name).wait(dedup_id=self.fields["key"])
        value = end.text if self.fields.get("read") else ""
        return {"job": end.id, "outcome": end.outcome, "loss": end.result_loss, "value": value}

    async def do_progress(self):
        await self.owner().progress(self.value)

    async def do_block(self):
        self.block = Block(self)
        with suppress(asyncio.CancelledError):  # by SIGTERM
            await self.block.run(client)

    async def do_close(self):
        await client.close()

    async def do_finish(self):
        if self.earlier().op == "block":
            self.earlier().block.finish(self.value)
            return
        outcome = self.earlier().handlers.pop(self.fields["job"], None)
        if outcome and not outcome.done():
            outcome.set_result(self.value)

    async def do_register(self):
        await self.hold_open(client.register(self.name, self.value, **self.register_options()))

    async def do_request(self):
        options = self.fields.get("direct"), self.fields.get("zone", ""), self.fields.get("where")
        web, host = http_client(self.name, *options), self.name
        if self.fields.get("direct"):
            host = (await client.balancer(self.name).pick()).address
        limit = self.seconds(timeout="timeout_ms")
        response = await web.request(self.value, f"http://{host}{self.key}", **limit)
        return {"value": response.raise_for_status().text}

    async def do_watch(self):
        watch = client.watch(self.key, prefix=True, start_revision=self.fields.get("revision", 0))
        if self.value:
            await client.put(self.key + self.value, self.value)
        if "delay_ms" in self.fields:
            await watch.ready
            emit(self.id, {"event": "standing"})
            await asyncio.sleep(self.fields["delay_ms"] / 1000)
        async for event in watch:
            self.emit_change(event)
            await asyncio.sleep(self.fields.get("linger_ms", 0) / 1000)

    async def do_view(self) -> None:
        async with client.view(self.key, self.parse) as self.view:
            async for state in self.view:
                self.emit_state(state)

    async def do_observe(self):
        async for leader in client.election(self.name).observe():
            self.emit_leader(leader)

    async def do_discover(self):
        async for instances in client.watch_instances(self.name):
            self.emit_instances(instances)


def stop_blocks():
    for operation in operations.values():
        if operation.op == "block":
            operation.task.cancel()


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop_blocks)
    async with client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            operation = Operation(line)
            operations[operation.id] = operation
        input_ended.set()


asyncio.run(main())
