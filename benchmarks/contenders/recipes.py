"""Repeats operations, for workload/languages.go: recipes.py threads|asyncio."""

import asyncio
import itertools
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import conclave
from conclave import aio

VALUE = "v" * 256
RATE = 1_000_000


def rounds() -> Iterator[tuple[str, str, int, int]]:
    for line in sys.stdin:
        recipe, name, callers, times = line.split()
        yield recipe, name, int(callers), int(times)
        print("done", flush=True)


def repeat(client: conclave.Client, recipe: str, name: str, times: int) -> None:
    for _ in range(times):
        match recipe:
            case "put":
                client.put(name, VALUE)
            case "get":
                client.get("key")
            case "watch":
                with client.watch(name, start_revision=client.put(name, VALUE)) as changes:
                    next(changes)
            case "lock":
                with client.lock(name):
                    pass
            case "view":
                with client.view(f"{name}/") as view:
                    revision = client.put(f"{name}/key", VALUE)
                    for state in view:
                        if state.revision >= revision:
                            break
            case "locks":
                with client.locks(name, f"{name}/2"):
                    pass
            case "inspect":
                client.lock(name).info()
            case "barrier":
                with client.barrier(name, 1):
                    pass
            case "partitions":
                client.partitions(name, 16).run(lambda _: None)
            case "jobs":
                for _job in client.queue("listed").jobs("ready"):
                    pass
            case "counter-wait":
                client.counter(name).wait(client.counter(name).add(1))
            case "election":
                with client.election(name).campaign():
                    pass
            case "enqueue":
                client.queue(name).enqueue(VALUE)
            case "register":
                with client.register(name, "127.0.0.1:80"):
                    pass
            case "counter":
                client.counter(name).add(1)
            case "rate":
                client.rate_limit(name, RATE).acquire()
            case _:
                raise ValueError(recipe)


def work(client: conclave.Client, queue: str, handlers: int, jobs: int) -> None:
    stop, handled = conclave.Stop(), itertools.count(1)

    def handle(_: conclave.Job) -> None:
        if next(handled) == jobs:
            stop.set()

    client.queue(queue).work(handle, concurrency=handlers, stop=stop)


def with_threads() -> None:
    with conclave.Client() as client, ThreadPoolExecutor(1000) as threads:
        for recipe, name, callers, times in rounds():
            if recipe == "work":
                work(client, name, callers, callers * times)
                continue
            for done in [threads.submit(repeat, client, recipe, f"{name}{i}", times) for i in range(callers)]:
                done.result()


async def nothing(_: object) -> None:
    pass


async def repeat_async(client: aio.Client, recipe: str, name: str, times: int) -> None:
    for _ in range(times):
        match recipe:
            case "put":
                await client.put(name, VALUE)
            case "get":
                await client.get("key")
            case "watch":
                async with client.watch(name, start_revision=await client.put(name, VALUE)) as changes:
                    await anext(changes)
            case "lock":
                async with client.lock(name):
                    pass
            case "view":
                async with client.view(f"{name}/") as view:
                    revision = await client.put(f"{name}/key", VALUE)
                    async for state in view:
                        if state.revision >= revision:
                            break
            case "locks":
                async with client.locks(name, f"{name}/2"):
                    pass
            case "inspect":
                await client.lock(name).info()
            case "barrier":
                async with client.barrier(name, 1):
                    pass
            case "partitions":
                await client.partitions(name, 16).run(nothing)
            case "jobs":
                async for _job in client.queue("listed").jobs("ready"):
                    pass
            case "counter-wait":
                await client.counter(name).wait(await client.counter(name).add(1))
            case "election":
                async with client.election(name).campaign():
                    pass
            case "enqueue":
                await client.queue(name).enqueue(VALUE)
            case "register":
                async with client.register(name, "127.0.0.1:80"):
                    pass
            case "counter":
                await client.counter(name).add(1)
            case "rate":
                await client.rate_limit(name, RATE).acquire()
            case _:
                raise ValueError(recipe)


async def work_async(client: aio.Client, queue: str, handlers: int, jobs: int) -> None:
    handled = itertools.count(1)

    async def handle(_: aio.Job) -> None:
        if next(handled) == jobs:
            worker.cancel()

    worker = asyncio.ensure_future(client.queue(queue).work(handle, concurrency=handlers))
    with suppress(asyncio.CancelledError):
        await worker


async def with_asyncio() -> None:
    async with aio.Client() as client:
        lines = rounds()
        while next_round := await asyncio.to_thread(next, lines, None):
            recipe, name, callers, times = next_round
            if recipe == "work":
                await work_async(client, name, callers, callers * times)
            else:
                await asyncio.gather(
                    *(repeat_async(client, recipe, f"{name}{i}", times) for i in range(callers))
                )


if __name__ == "__main__":
    if sys.argv[1] == "asyncio":
        asyncio.run(with_asyncio())
    else:
        with_threads()
