"""The conformance drivers' requests about a partition group."""

import asyncio
import threading
import time
from contextlib import suppress

import conclave
from wire import ApplicationError, emit


class _Common:
    def group(self):
        name, count = self.fields.get("name", "g"), self.fields["count"]
        return self.client.partitions(name, count, value=self.value, **self.seconds(ttl="ttl_ms"))

    def do_resume(self):
        self.earlier().resumed.set()

    def do_locate(self):
        return {"job": self.group().partition_of(self.key)}

    def emit_call(self, event, partition, **more):
        emit(self.id, {"event": event, "job": partition.number, "token": partition.token, **more})
        if event == "started" and partition.number == self.fields["fail"]:
            raise ApplicationError("declined")

    def emit_owner(self, partition, owner):
        found = {"held": True, "token": owner.token, "value": owner.text} if owner else {}
        emit(self.id, {"event": "owner", "job": partition, **found})


class PartitionRequests(_Common):
    def do_each(self):
        def work(partition):
            self.emit_call("started", partition)
            partition.lost.wait()
            self.emit_call("signaled", partition)
            if partition.number == self.fields["slow"]:
                self.resumed.wait()
            held = False
            with suppress(conclave.Error):
                held = bool(self.client.put("offset", "", guard=partition))
            self.emit_call("ended", partition, held=held)
            partition.check()

        self.resumed = threading.Event()
        self.group().run_each(work, stop=self.stop)

    def do_share(self):
        def work(share):
            emit(self.id, {"event": "started"})
            while True:
                share.check()
                time.sleep(0.05)

        self.group().run(work, stop=self.stop)

    def do_owners(self):
        for partition, owner in self.group().observe(stop=self.stop):
            self.emit_owner(partition, owner)


class AsyncPartitionRequests(_Common):
    async def do_each(self):
        async def work(partition):
            self.emit_call("started", partition)
            try:
                await asyncio.Future()
            finally:
                self.emit_call("signaled", partition)
                while partition.number == self.fields["slow"] and not self.resumed.is_set():
                    with suppress(asyncio.CancelledError):
                        await self.resumed.wait()
                held = False
                with suppress(conclave.Error):
                    held = bool(await self.client.put("offset", "", guard=partition))
                self.emit_call("ended", partition, held=held)

        self.resumed = asyncio.Event()
        await self.group().run_each(work)

    async def do_share(self):
        async def work(share):
            emit(self.id, {"event": "started"})
            while True:
                share.check()
                await asyncio.sleep(0.05)

        await self.group().run(work)

    async def do_resume(self):
        super().do_resume()

    async def do_locate(self):
        return super().do_locate()

    async def do_owners(self):
        async for partition, owner in self.group().observe():
            self.emit_owner(partition, owner)
