"""Application code under a grant, in the forms that only asyncio has."""

import asyncio
import io
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial

import pytest

import conclave
from conclave import aio, api
from conclave.txn import Put, Release
from conftest import PATIENCE, mutex, silent_loop, until

BREAK = (api.BREAK_MUTEX, {"name": "m", "reason": "test"})


async def swallow(times):
    for _ in range(times):
        with suppress(asyncio.CancelledError):
            await asyncio.Future()


@pytest.mark.parametrize("returns", [True, False])
def test_cancellations_are_repeated_and_withdrawn(run, client, returns):
    @run
    async def _(aio_client):
        with pytest.raises(conclave.LockLost) as raised:
            async with asyncio.timeout(PATIENCE), aio_client.lock("outer"), aio_client.lock("m"):
                client.call(*BREAK)
                await swallow(3)
                if not returns:
                    await asyncio.Future()
        assert raised.value.ran and isinstance(raised.value, conclave.LostAfterBlock) == returns
        assert asyncio.current_task().cancelling() == 0
        await asyncio.sleep(0.25)  # no further one arrives


def test_loss_of_a_session_ends_nested_blocks(run, client):
    @run
    async def _(aio_client):
        with pytest.raises(conclave.Lost):
            async with aio_client.session() as session, session.lock("a"), session.lock("b"):
                client.call(api.REVOKE_LEASE, {"leaseId": session.id})
                await swallow(2)
                await asyncio.Future()
        assert asyncio.current_task().cancelling() == 0


def test_end_of_the_entering_task_is_reported(run, caplog):
    @run
    async def _(client):
        async def block():
            async with client.lock("ended"):
                pass

        await asyncio.create_task(block())
        async with AsyncExitStack() as stack:
            await asyncio.gather(stack.enter_async_context(client.lock("m")))
            await asyncio.to_thread(until, lambda: "lock 'm' has ended, so a loss cannot" in caplog.text)
        assert "'ended'" not in caplog.text


async def in_a_group(awaitable):
    async with asyncio.TaskGroup() as group:
        group.create_task(awaitable)


@pytest.mark.parametrize(
    "wait",
    [lambda call: call, asyncio.gather, asyncio.shield, partial(asyncio.wait_for, timeout=60), in_a_group],
)
def test_lock_is_kept_until_the_thread_of_a_canceled_call_ends(run, client, wait):
    proceed = threading.Event()

    @run
    async def _(aio_client):
        def work():
            loop.call_soon_threadsafe(timeout.reschedule, 0)
            proceed.wait(PATIENCE)

        loop = asyncio.get_running_loop()
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(None) as timeout, aio_client.lock("m") as hold:
                await wait(asyncio.to_thread(work))
        assert not hold.held and "hold" in mutex(client)
        proceed.set()
        await aio_client.lock("m").acquire()


def test_failed_handler_keeps_its_job_until_its_threads_end(run, client):
    queue, started, proceed = client.queue("q"), threading.Event(), threading.Event()
    job, jobs = queue.enqueue("job", max_attempts=1), asyncio.Queue()

    async def handle(claimed):
        jobs.put_nowait(claimed)
        slow = asyncio.to_thread(lambda: (started.set(), proceed.wait(PATIENCE)))
        await asyncio.gather(slow, asyncio.to_thread(lambda: started.wait() / 0))

    @run
    async def _(aio_client):
        working = asyncio.create_task(aio_client.queue("q").work(handle))
        assert await (await jobs.get()).lost.wait(PATIENCE) and queue.get(job).state == "claimed"
        proceed.set()
        await asyncio.to_thread(until, lambda: queue.get(job).state == "dead")
        working.cancel()
        await asyncio.wait([working])


def test_decorator_inspects_the_result(run, client):
    async def held():
        await asyncio.sleep(0.05)
        return "hold" in mutex(client)

    async def returning(function):
        return function()

    async def generator():
        yield

    @run
    async def _(aio_client):
        locked = aio_client.lock("m")
        assert await locked(lambda: held())() and await locked(returning)(held)
        assert (await locked(returning)(lambda: asyncio.create_task(held()))).result()
        with ThreadPoolExecutor() as pool:
            assert (await locked(pool.submit)(lambda: asyncio.run(held()))).result()
        assert (await locked(returning)(partial(io.StringIO, "text"))).read() == "text"
        for function in (generator, asynccontextmanager(generator)):
            with pytest.raises(TypeError, match="after the release"):
                await locked(returning)(function)


@pytest.mark.parametrize("in_a_transaction", [True, False])
def test_leader_resigns(run, in_a_transaction):
    @run
    async def _(client):
        async def lead(term):
            await (client.txn(then=[Put("k", "v"), Release(term)]) if in_a_transaction else term.resign())
            leaders.append(await client.election("e").leader())

        leaders = []
        await client.election("e").run(lead)
        assert leaders == [None]


def test_leader_that_has_resigned_is_still_stopped(run):
    @run
    async def _(client):
        async def lead(term):
            await term.resign()
            task.cancel()
            await asyncio.Future()

        task = asyncio.create_task(client.election("e").run(lead))
        await asyncio.wait([task])
        assert task.cancelled()


def test_loss_stops_a_worker_inside_the_block_without_its_grace_period(run, client):
    job, handlers = client.queue("q").enqueue("job"), []

    async def handle(_):
        handlers.append(asyncio.current_task())
        client.call(*BREAK)
        await asyncio.Future()

    @run
    async def _(aio_client):
        with pytest.raises(conclave.LockLost):
            async with aio_client.lock("m"):
                await aio_client.queue("q").work(handle, grace=3600)
        assert handlers[0].done()
        until(lambda: client.queue("q").get(job).state == "ready")


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_closed_event_loop_gives_up_its_grants(settings, client):
    async def stay(*_):
        entered.put_nowait(None)
        await asyncio.Future()

    async def main():
        tasks = [
            asyncio.create_task(each)
            for each in (
                other.lock("m", ttl=300)(stay)(),
                other.election("e", ttl=300).run(stay),
                other.queue("q").work(stay, concurrency=2, ttl=300),
            )
        ]
        for _ in tasks:
            await entered.get()
        return tasks

    other, loop, entered = aio.Client(**settings), silent_loop(), asyncio.Queue()
    queue = client.queue("q")
    queue.enqueue("running", max_attempts=1)
    tasks = loop.run_until_complete(main())
    loop.close()
    queue.enqueue("later", max_attempts=1)
    until(lambda: "hold" not in mutex(client) and not client.election("e").leader())
    asyncio.run(other.close())
    assert queue.stats().ready == 2
    for task in tasks:
        with suppress(RuntimeError):
            task.get_coro().close()
