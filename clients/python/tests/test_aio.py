import asyncio
import inspect
import time
from contextlib import asynccontextmanager

import pytest

import conclave
from conclave import aio, api
from conclave.txn import Get
from conftest import mutex, until


@pytest.mark.parametrize("name", sorted(set(aio.__all__) - {"Opening", "Stream"}))
def test_both_clients_have_the_same_methods(name):
    def methods(cls):
        members = inspect.getmembers(cls, inspect.isfunction)
        return {
            method.replace("aclose", "close"): [
                (p.name, p.default)
                for p in inspect.signature(f).parameters.values()
                if p.name not in ("stop", "on_thread_exit")
            ]
            for method, f in members
            if not method.startswith("_")
        }

    assert methods(getattr(aio, name)) == methods(getattr(conclave, name))


def test_calls(run):
    @run
    async def _(client):
        for key in "abc":
            await client.put(key, key)
        assert [kv.text async for kv in client.range("", page_size=2)] == ["a", "b", "c"]
        assert (await client.txn(then=[Get("a")])).results == [await client.get("a")]
        assert await client.counter("c").add(2) == 2
        assert await client.rate_limit("r", 1).try_acquire()
        await client.schedule("s").create("@yearly", queue="q")
        assert await client.schedule("s").run_now() == 1
        async with client.register("web", "a:1") as web, client.election("e").campaign("me") as term:
            await web.drain()
            assert await client.instances("web") == [web.instance]
            assert (await anext(client.election("e").observe())).token == term.token
        assert await client.election("e").leader() is None


def test_tasks_exclude_each_other(run):
    @run
    async def _(client):
        lock = client.lock("m")

        async def increment():
            async with lock as hold:
                current = await client.get("n")
                await client.put("n", str(int(current.text) + 1 if current else 1), guard=hold)

        await asyncio.gather(*(increment() for _ in range(10)))
        assert (await client.get("n")).text == "10"


def test_loss_cancels_the_block_but_not_the_task(run):
    @run
    async def _(client):
        with pytest.raises(conclave.LockLost, match="deploy"):
            async with client.lock("outer") as outer, client.lock("m"):
                await client.call(api.BREAK_MUTEX, {"name": "m", "reason": "deploy"})
                await asyncio.Future()
        assert asyncio.current_task().cancelling() == 0
        assert outer.lost.error.reason == "RELEASED"


def test_timeout_of_a_block_releases_the_lock(run):
    @run
    async def _(client):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(None) as timeout, client.lock("m"):
                timeout.reschedule(0)
                await asyncio.Future()
        async with client.lock("m", timeout=0) as hold:
            await hold.release()
            assert await client.get("k") is None  # a release cancels nothing


def test_grant_that_arrives_with_the_cancellation_is_released(run, client):
    @run
    async def _(aio_client):
        async with aio_client.session() as session:
            task = asyncio.create_task(session.lock("m").acquire())
            await asyncio.sleep(0)
            until(lambda: "hold" in mutex(client))  # blocks the loop, so the task cannot resume
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            until(lambda: "hold" not in mutex(client))


def test_blocked_loop_keeps_its_lock(run):
    @run
    async def _(client):
        async with client.lock("m", ttl=2) as hold:
            time.sleep(2.1)
            await client.put("k", "v", guard=hold)
            assert hold.held


def test_canceled_read_does_not_end_a_watch(run):
    @run
    async def _(client):
        async with client.watch("k") as events:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(events), 0.05)
            await client.put("k", "v")
            assert (await anext(events)).text == "v"
        assert [event async for event in events] == []


@pytest.mark.parametrize("result", [lambda job: None, lambda job: asyncio.sleep(0), lambda job: iter([])])
def test_plain_function_as_handler(settings, client, result):
    def handle(job):
        attempts.append(job.attempt)
        return result(job)

    def finished():
        stats = queue.stats()
        return stats.ready + stats.claimed == 0

    async def main():
        async with aio.Client(**settings) as worker:
            task = asyncio.create_task(worker.queue("q").work(handle))
            await asyncio.to_thread(until, finished)
            task.cancel()
            await asyncio.wait([task])

    attempts, queue = [], client.queue("q")
    queue.enqueue("job", max_attempts=1)
    asyncio.run(main())
    assert (attempts, queue.stats().dead) == ([1], 0)


def test_exit_of_the_loop_costs_a_job_no_attempt(settings, client):
    async def main():
        started = asyncio.Event()

        async def handle(job):
            started.set()
            await asyncio.Future()

        task = asyncio.create_task(worker.queue("q").work(handle))
        await started.wait()
        return task

    job, worker = client.queue("q").enqueue("job"), aio.Client(**settings)
    assert asyncio.run(main()).cancelled()
    asyncio.run(worker.close())
    info = client.call(api.GET_JOB, {"queue": "q", "jobId": job})["job"]
    assert (info["state"], info.get("attempt", 0)) == ("JOB_STATE_READY", 0)


def test_hook_around_each_job(settings):
    seen = asyncio.Queue()

    @asynccontextmanager
    async def around(job):
        seen.put_nowait("before")
        yield
        seen.put_nowait("after")

    async def handle(job):
        await job.progress("half")
        seen.put_nowait(job.text)

    async def main():
        async with aio.Client(**settings) as client:
            await client.queue("q").enqueue("a")
            working = asyncio.create_task(client.queue("q").work(handle, around=around))
            assert [await seen.get() for _ in range(3)] == ["before", "a", "after"]
            working.cancel()
            await asyncio.wait([working])

    asyncio.run(main())
