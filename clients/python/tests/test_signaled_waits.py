"""A wait that the client's cancellation has ended is not the end of the work."""

import asyncio
import multiprocessing
import socket
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context

import pytest
from asgiref.sync import sync_to_async
from starlette.concurrency import run_in_threadpool

import conclave
from conclave import api
from conftest import PATIENCE, mutex, until
from test_block_ends import Blocking, holders, is_kept


@pytest.fixture
def work():
    yield (blocking := Blocking())
    blocking.proceed.set()


async def in_a_task(work):
    """Runs on after each cancellation."""
    work.started.set()
    while not work.proceed.is_set():
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0.005)


async def handing_over(work):
    """Starts further work when it is canceled."""
    work.started.set()
    try:
        await asyncio.Future()
    finally:
        asyncio.get_running_loop().run_in_executor(None, work)


WAITS = {
    "wait": lambda work: asyncio.wait([asyncio.create_task(in_a_task(work))]),
    "as_completed": lambda work: next(iter(asyncio.as_completed([in_a_task(work)]))),
    "shield": lambda work: asyncio.shield(in_a_task(work)),
    "later work": lambda work: asyncio.shield(handing_over(work)),
    "default executor": lambda work: asyncio.get_running_loop().run_in_executor(None, work),
    "own executor": lambda work: asyncio.get_running_loop().run_in_executor(ThreadPoolExecutor(), work),
    "wrap_future": lambda work: asyncio.wrap_future(ThreadPoolExecutor().submit(work)),
    "run_in_threadpool": run_in_threadpool,
    "sync_to_async": lambda work: sync_to_async(work.__call__)(),
}


@pytest.mark.parametrize("wait", WAITS)
def test_stopped_leader_keeps_its_term_and_lock(run, client, work, wait):
    @run
    async def _(aio_client):
        async def lead(_):
            try:
                async with aio_client.lock("m"):
                    await WAITS[wait](work)
            finally:
                ended.set()

        ended, leading = asyncio.Event(), asyncio.create_task(aio_client.election("e", ttl=4).run(lead))
        await work.running()
        leading.cancel()
        await ended.wait()
        assert await asyncio.to_thread(is_kept, client, (True, True))
        work.proceed.set()
        await asyncio.wait([leading])
        await asyncio.to_thread(until, lambda: holders(client) == (False, False))


def test_call_in_another_process(run, client):
    @run
    async def _(aio_client):
        loop = asyncio.get_running_loop()
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            with suppress(TimeoutError):
                async with aio_client.lock("m"):
                    assert await loop.run_in_executor(pool, abs, -1) == 1
                    await asyncio.wait_for(loop.run_in_executor(pool, time.sleep, 1.5), 0.3)
            assert "hold" in mutex(client)
            await aio_client.lock("m").acquire()


def test_caught_timeout_of_an_executor_call_keeps_nothing(run, client, work):
    @run
    async def _(aio_client):
        async with aio_client.lock("m"):
            call = asyncio.get_running_loop().run_in_executor(None, work)
            await work.running()
            with suppress(TimeoutError):
                await asyncio.wait_for(call, 0.001)
        assert "hold" not in mutex(client)
        work.proceed.set()


@pytest.mark.parametrize("sibling", ["call", "earlier task"])
def test_failed_gather_keeps_the_lock(run, client, work, sibling):
    @run
    async def _(aio_client):
        def fail():
            work.started.wait(PATIENCE)
            raise KeyError

        loop, earlier = asyncio.get_running_loop(), None
        if sibling == "earlier task":
            earlier = asyncio.create_task(asyncio.to_thread(fail))
        with pytest.raises(KeyError):
            async with aio_client.lock("m"):
                if earlier:
                    await asyncio.gather(asyncio.to_thread(work), earlier)
                await asyncio.gather(loop.run_in_executor(None, work), loop.run_in_executor(None, fail))
        assert "hold" in mutex(client)
        work.proceed.set()


def test_translated_timeout_keeps_the_lock(run, client, work):
    @run
    async def _(aio_client):
        with pytest.raises(KeyError):
            async with aio_client.lock("m"):
                call = asyncio.create_task(run_in_threadpool(work))
                await work.running()
                try:
                    await asyncio.wait_for(call, 0.001)
                except TimeoutError:
                    raise KeyError from None
        assert "hold" in mutex(client)
        work.proceed.set()


def test_task_that_starts_after_a_loss_is_canceled(run, client):
    @run
    async def _(aio_client):
        with pytest.raises(conclave.LockLost):
            async with aio_client.lock("m", ttl=2) as hold:
                client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
                until(lambda: not hold.held)  # without yielding to the loop
                await asyncio.wait([child := asyncio.create_task(asyncio.sleep(PATIENCE))])
        await asyncio.wait([child])
        assert child.cancelled()


def test_cancellation_by_an_enclosing_session_is_a_signal(run, client, work):
    @run
    async def _(aio_client):
        with pytest.raises(conclave.SessionLost):
            async with aio_client.session(ttl=2) as session, aio_client.lock("m"):
                child = asyncio.create_task(in_a_task(work))
                client.call(api.REVOKE_LEASE, {"leaseId": session.id})
                await asyncio.wait([child])
        assert "hold" in mutex(client)
        work.proceed.set()


def test_stopped_leader_finishes_a_shielded_step(run):
    @run
    async def _(aio_client):
        async def lead(_):
            steps.put_nowait(step := asyncio.create_task(asyncio.sleep(0.2)))
            await asyncio.shield(step)

        steps = asyncio.Queue()
        leading = asyncio.create_task(aio_client.election("e").run(lead))
        step = await steps.get()
        leading.cancel()
        await asyncio.wait([leading, step])
        assert not step.cancelled()


def test_loss_cancels_the_tasks_except_for_cleanup(run, client):
    @run
    async def _(aio_client):
        async def clean_up():
            await asyncio.wait_for(proceed.wait(), PATIENCE)

        proceed = asyncio.Event()
        with pytest.raises(conclave.LockLost):
            async with aio_client.lock("m"):
                child = asyncio.create_task(asyncio.sleep(PATIENCE))
                detached = asyncio.create_task(clean_up(), context=Context())
                client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
                try:
                    await asyncio.wait([child])
                finally:
                    await asyncio.shield(cleanup := asyncio.create_task(clean_up()))
        await asyncio.wait([child])
        proceed.set()
        await asyncio.gather(cleanup, detached)
        assert child.cancelled()


def test_code_after_a_lost_block_is_not_its_work(run, client, work):
    @run
    async def _(aio_client):
        with pytest.raises(conclave.LockLost):
            async with aio_client.lock("m"):
                call = asyncio.get_running_loop().run_in_executor(None, work)
                await work.running()
                client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
                await call
        async with aio_client.lock("next"):
            assert await asyncio.gather(asyncio.sleep(0.3, "a"), asyncio.sleep(0.3, "b")) == ["a", "b"]
        work.proceed.set()


def test_cleanup_that_a_callback_starts_is_not_canceled(run, client):
    """asyncpg cancels a statement in this way."""

    @run
    async def _(aio_client):
        def cancel_statement(_):
            cleanups.append(asyncio.create_task(asyncio.sleep(0.3, "sent")))

        cleanups = []
        with pytest.raises(conclave.LockLost):
            async with aio_client.lock("m"):
                waiter = asyncio.Future()
                waiter.add_done_callback(cancel_statement)
                client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
                await waiter
        assert await asyncio.gather(*cleanups) == ["sent"]


def test_slow_name_lookup_keeps_nothing(run, client, work, monkeypatch):
    def lookup(host, *args, resolve=socket.getaddrinfo, **options):
        return work() if host == "slow.invalid" else resolve(host, *args, **options)

    monkeypatch.setattr(socket, "getaddrinfo", lookup)

    @run
    async def _(aio_client):
        with pytest.raises(TimeoutError):
            async with aio_client.lock("m"), asyncio.timeout(0.1):
                await asyncio.get_running_loop().getaddrinfo("slow.invalid", 80)
        assert "hold" not in mutex(client)
        work.proceed.set()


def test_own_cancellation_spares_the_tasks(run, client):
    @run
    async def _(aio_client):
        with suppress(asyncio.CancelledError):
            async with aio_client.lock("m"):
                child = asyncio.create_task(asyncio.sleep(PATIENCE))
                raise asyncio.CancelledError
        assert "hold" not in mutex(client) and not child.cancelling()
