"""The operation `block` of the asyncio driver. The library's signal is a cancellation."""

import asyncio
import functools
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from wire import BlockRequest, keep_the_gil, wrapped

input_ended = asyncio.Event()
"""Ends even the code that never ends, because asyncio.run waits for it."""


class Block(BlockRequest):
    async def run(self, client):
        self.client = client
        form = getattr(self, self.form, self.code)
        if self.grant == "job":
            await client.queue(self.name).work(form, **self.worker_options())
        elif self.grant == "term":
            await client.election(self.name, ttl=self.ttl).run(form)
        elif self.grant == "partitions":
            await client.partitions(self.name, 1, ttl=self.ttl).run(form)
        elif self.form in ("wrapped", "lazy"):
            if generator := await self.lockable(client)(form)(None):
                await anext(generator)
        else:
            async with self.lockable(client) as hold:
                await form(hold)

    async def code(self, _):
        self.emit("enter")
        if self.form == "blocking":
            keep_the_gil()
        try:
            await self.until_finished()
        except asyncio.CancelledError:
            self.emit("signaled")
            while self.form == "never" and not input_ended.is_set():
                with suppress(asyncio.CancelledError):
                    await input_ended.wait()
            if self.form != "swallowing":
                await asyncio.sleep(self.linger)
                raise
            with suppress(asyncio.CancelledError):
                await self.until_finished()
        finally:
            self.emit("exit")

    async def until_finished(self):
        while not self.finished.is_set():
            await asyncio.sleep(0.005)
        self.result()

    @functools.cached_property
    def wrapped(self):
        return wrapped(self.code)

    @functools.cached_property
    def lazy(self):
        async def generator(owner):
            yield await self.code(owner)

        return wrapped(generator)

    async def waiting(self, _: object) -> None:
        try:
            async with self.client.lock("middle", ttl=self.ttl):
                self.emit("enter")
                if self.form == "late":
                    with suppress(asyncio.CancelledError):
                        await input_ended.wait()
                await asyncio.shield(self.inner_wait())  # a cancellation alone must not pass the case
        finally:
            self.emit("exit")

    late = waiting

    async def inner_wait(self) -> None:
        client, name = self.client, "inner"

        async def succeeded(_: object) -> None:
            self.emit(name)

        match self.request.value:
            case "lock" | "semaphore" as kind:
                async with client.lock(name, ttl=self.ttl, slots=None if kind == "lock" else 2):
                    self.emit(name)
            case "term":
                async with client.election(name).campaign():
                    self.emit(name)
            case "loop":
                await client.election(name).run(succeeded)
            case "worker":
                await client.queue(name).work(succeeded)
            case "rate":
                await succeeded(await client.rate_limit(name, 1, per=3600).acquire())
            case "job":
                await succeeded(await client.queue(name).wait(dedup_id=name))

    async def busy(self, _):
        """Blocks the default executor and the event loop."""
        read = Path(self.request.value).read_bytes
        for _ in range(32):
            asyncio.get_running_loop().run_in_executor(None, read)
        self.emit("enter")
        read()

    async def task(self, owner):
        (done,), _ = await asyncio.wait([asyncio.create_task(self.code(owner))])
        return done.result()

    def executor(self, owner):
        return self.elsewhere(
            owner, functools.partial(asyncio.get_running_loop().run_in_executor, ThreadPoolExecutor())
        )

    def elsewhere(self, owner, in_thread=asyncio.to_thread):
        """A cancellation ends the wait for the thread, but only `lost` reaches the thread."""

        def code():
            self.emit("enter")
            try:
                while owner.held:
                    if self.finished.wait(0.005):
                        return self.result()
                self.emit("signaled")
                time.sleep(self.linger)
                return owner.check()
            finally:
                self.emit("exit")

        return in_thread(code)
