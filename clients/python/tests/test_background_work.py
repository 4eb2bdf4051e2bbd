"""Work that a block did not wait for delays nothing, and only real cancellations and starvation count."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context

import pytest

import conclave
from conftest import PATIENCE, mutex, until
from test_block_ends import Blocking, is_kept, stop


@pytest.fixture
def work():
    yield (blocking := Blocking())
    blocking.proceed.set()


async def handle_failed_group():
    async def fail():
        raise KeyError

    with suppress(ExceptionGroup):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())


@pytest.mark.parametrize("ending", [None, KeyError, asyncio.CancelledError])
def test_background_task_is_no_part_of_a_block(run, client, work, ending):
    @run
    async def _(aio_client):
        await handle_failed_group()
        context = Context() if ending is asyncio.CancelledError else None
        with suppress(KeyError, asyncio.CancelledError):
            async with aio_client.lock("m"):
                task = asyncio.create_task(asyncio.to_thread(work), context=context)
                await work.running()
                if ending:
                    raise ending
        assert "hold" not in mutex(client)
        work.proceed.set()
        await task


@pytest.mark.parametrize("fails", [True, False])
def test_background_task_is_no_part_of_a_handler(run, client, work, fails):
    queue, tasks = client.queue("q"), []
    job = queue.enqueue("job", max_attempts=1)

    async def handle(claimed):
        await handle_failed_group()
        tasks.extend([claimed, asyncio.create_task(asyncio.to_thread(work))])
        await work.running()
        if fails:
            raise KeyError

    @run
    async def _(aio_client):
        working = asyncio.create_task(aio_client.queue("q").work(handle))
        await asyncio.to_thread(
            until, lambda: queue.get(job).state == "dead" if fails else not queue.get(job)
        )
        assert not tasks[1].done()
        work.proceed.set()
        await stop(working)


def test_handled_group_failure_keeps_the_grace_period(run, client):
    job = client.queue("q").enqueue("job")

    @run
    async def _(aio_client):
        async def handle(_):
            await handle_failed_group()
            working.cancel()
            await asyncio.sleep(0)

        working = asyncio.create_task(aio_client.queue("q").work(handle))
        await asyncio.wait([working])
        assert client.queue("q").get(job) is None
        assert asyncio.all_tasks() == {asyncio.current_task()}


@pytest.mark.parametrize("caught", [True, False])
def test_call_behind_wait_for_in_a_failed_gather(run, client, work, caught):
    async def fail():
        await work.running()
        raise KeyError

    @run
    async def _(aio_client):
        with suppress(KeyError):
            async with aio_client.lock("m"):
                with suppress(KeyError if caught else ()):
                    await asyncio.gather(asyncio.wait_for(asyncio.to_thread(work), PATIENCE), fail())
        assert is_kept(client, (True, False))
        work.proceed.set()
        await aio_client.lock("m").acquire()


@pytest.mark.parametrize("abandoned", [True, False])
def test_full_executor_fails_only_a_worker_with_abandoned_calls(run, client, work, monkeypatch, abandoned):
    monkeypatch.setattr("conclave.aio._starvation._PATIENCE", 0.2)
    monkeypatch.setattr("conclave._queue.job.STOP_PATIENCE", 0.2)
    queue = client.queue("q")
    queue.enqueue("first", max_attempts=1)
    second = queue.enqueue("second")

    @run
    async def _(aio_client):
        async def handle(_):
            if abandoned:
                await work.time_out()
            await asyncio.wait([loop.run_in_executor(None, work)], timeout=0.5)

        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(2))
        loop.run_in_executor(None, work_of_the_application := Blocking())
        working = asyncio.create_task(aio_client.queue("q").work(handle))
        try:
            if abandoned:
                with pytest.raises(conclave.HandlersAbandoned, match="no thread left"):
                    await asyncio.wait_for(working, PATIENCE)
                assert queue.get(second).state == "ready"
            else:
                with ThreadPoolExecutor(1) as other:
                    await loop.run_in_executor(other, until, lambda: queue.get(second) is None)
                assert not working.done()
                await stop(working)
        finally:
            work.proceed.set()
            work_of_the_application.proceed.set()


def test_gathered_call_whose_timeout_is_due_keeps_the_lock(run, client, work):
    async def fail_at_the_timeout():
        await work.running()
        threading.Event().wait(0.4)  # blocks the event loop past the timeout
        raise KeyError

    @run
    async def _(aio_client):
        with suppress(KeyError):
            async with aio_client.lock("m"):
                await asyncio.gather(fail_at_the_timeout(), asyncio.wait_for(asyncio.to_thread(work), 0.3))
        assert "hold" in mutex(client)
        work.proceed.set()


def test_worker_fails_if_only_its_own_tasks_are_canceled(run, client):
    client.queue("q").enqueue("job")

    @run
    async def _(aio_client):
        caller = asyncio.current_task()

        async def cancel_others(job):
            for task in asyncio.all_tasks() - {caller, asyncio.current_task()}:
                if task.get_name() == "conclave-sentinel":
                    task.cancel()

        with pytest.raises(conclave.Canceled):
            await aio_client.queue("q").work(cancel_others)
