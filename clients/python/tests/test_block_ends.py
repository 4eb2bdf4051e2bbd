"""A block has ended when its code has, and the work that it was waiting for."""

import asyncio
import signal
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest

import conclave
from conclave import aio, api
from conftest import PATIENCE, mutex, run_program, silent_loop, until


class Blocking:
    """A call that runs until the test lets it proceed."""

    def __init__(self):
        self.started, self.proceed = threading.Event(), threading.Event()

    def __call__(self):
        self.started.set()
        self.proceed.wait(PATIENCE)

    async def running(self):
        while not self.started.is_set():
            await asyncio.sleep(0.005)

    async def time_out(self):
        async def expire():
            await self.running()
            timeout.reschedule(0)

        async with asyncio.timeout(None) as timeout:
            expiring = asyncio.create_task(expire())
            await asyncio.to_thread(self)
        await expiring


@pytest.fixture
def work():
    yield (blocking := Blocking())
    blocking.proceed.set()


def holders(client):
    return "hold" in mutex(client), client.election("e").leader() is not None


def is_kept(client, expected):
    """A release in the background would overtake some of these requests."""
    return all(holders(client) == expected for _ in range(20))


async def stop(task):
    task.cancel()
    await asyncio.wait([task])


@pytest.mark.parametrize("hangs", [True, False])
def test_handler_that_times_out_its_thread(run, client, work, hangs):
    queue = client.queue("q")
    first, second = queue.enqueue("slow", max_attempts=1), queue.enqueue("next")

    async def handle(job):
        if job.text == "slow":
            if not hangs:
                threading.Thread(target=lambda: (job._sync.lost.wait(), work.proceed.set())).start()
            await work.time_out()

    @run
    async def _(aio_client):
        working = asyncio.create_task(aio_client.queue("q").work(handle, claim_for=300))
        await asyncio.to_thread(until, lambda: queue.get(second) is None)
        assert queue.get(first).state == ("claimed" if hangs else "dead")
        work.proceed.set()
        await stop(working)


@pytest.mark.parametrize("how", ["timeout", "gather"])
def test_block_that_stops_waiting_and_returns(run, client, work, how):
    async def fail():
        await work.running()
        raise TimeoutError

    @run
    async def _(aio_client):
        async with aio_client.lock("m") as hold:
            with suppress(TimeoutError):
                await (
                    work.time_out() if how == "timeout" else asyncio.gather(asyncio.to_thread(work), fail())
                )
        assert not hold.held and is_kept(client, (True, False))
        work.proceed.set()
        await aio_client.lock("m").acquire()


def test_leader_that_swallows_its_cancellation(run, client, work):
    @run
    async def _(aio_client):
        async def lead(_):
            with suppress(asyncio.CancelledError):
                await asyncio.to_thread(work)
            swallowed.set()

        swallowed, leading = asyncio.Event(), asyncio.create_task(aio_client.election("e").run(lead))
        await work.running()
        leading.cancel()
        await swallowed.wait()
        await asyncio.sleep(0)
        assert is_kept(client, (False, True))
        work.proceed.set()
        await asyncio.wait([leading])
        assert holders(client) == (False, False)


def test_queued_call_is_part_of_the_block(run, client, work):
    first = Blocking()

    async def fail():
        await first.running()
        raise KeyError

    @run
    async def _(aio_client):
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        with pytest.raises(KeyError):
            async with aio_client.lock("m"):
                await asyncio.gather(asyncio.to_thread(first), asyncio.to_thread(work), fail())
        first.proceed.set()
        await work.running()
        assert is_kept(client, (True, False))
        work.proceed.set()
        await aio_client.lock("m").acquire()


def test_thread_that_has_raised_has_ended(run, caplog):
    @run
    async def _(aio_client):
        for _ in range(30):
            with pytest.raises(KeyError):
                async with aio_client.lock("m", timeout=0):
                    await asyncio.to_thread({}.pop, "missing")
        assert "is kept" not in caplog.text


def abandon_loop(coroutines, ready):
    """Closes an event loop with pending tasks. Returns a function that disposes of them."""
    loop = silent_loop()
    tasks = [loop.create_task(each) for each in coroutines]
    loop.run_until_complete(loop.run_in_executor(None, until, ready))
    loop.close()

    def dispose():
        for task in tasks:
            with suppress(RuntimeError):
                task.get_coro().close()

    return dispose


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_closed_event_loop_keeps_the_grants_of_its_threads(settings, client, work, caplog):
    async def block(*_):
        await asyncio.to_thread(lambda: (entered.append(1), work()))

    other, entered, job = aio.Client(**settings), [], client.queue("q").enqueue("job", max_attempts=1)
    blocks = [other.lock("m")(block)(), other.election("e").run(block), other.queue("q").work(block)]
    dispose = abandon_loop(blocks, lambda: len(entered) == 3)
    until(lambda: "lock 'm' is kept" in caplog.text)
    assert is_kept(client, (True, True)) and client.queue("q").get(job).state == "claimed"
    work.proceed.set()
    until(lambda: holders(client) == (False, False))
    asyncio.run(other.close())
    dispose()


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_waiter_of_a_closed_event_loop_releases_its_grant(settings, client):
    other = aio.Client(**settings)
    with client.lock("m"):
        dispose = abandon_loop([other.lock("m", ttl=300).acquire()], lambda: mutex(client).get("waiters"))
    client.lock("m", timeout=PATIENCE).acquire()
    asyncio.run(other.close())
    dispose()


@pytest.mark.parametrize("started", [True, False])
@pytest.mark.parametrize("term", [True, False])
def test_interrupted_wait_for_a_future(client, term, started):
    class Interrupted(Future):
        def add_done_callback(self, callback):
            super().add_done_callback(callback)
            if interruptions:
                signal.raise_signal(interruptions.pop())

    future, interruptions = Interrupted(), [signal.SIGUSR1]
    if started:
        future.set_running_or_notify_cancel()
    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        client.election("e").run(lambda _: future) if term else client.lock("m")(lambda: future)()
    signal.signal(signal.SIGUSR1, previous)
    if started:
        assert is_kept(client, (not term, term))
        future.set_result(None)
    assert future.done()
    until(lambda: holders(client) == (False, False))


def test_block_without_an_exit_causes_no_deadlock(client):
    hold = client.lock("m").acquire()
    hold._begin(lambda: True)  # as if an exception had interrupted the exit before its first line
    client.lock("m", timeout=PATIENCE).acquire()


def test_hung_threads_end_the_example_worker(settings, client):
    queue = client.queue("example/sleeps")
    queue.set(job_timeout=1)
    for _ in range(2):
        queue.enqueue("3600", max_attempts=1)
    example = Path(__file__).parents[1] / "examples/queue_worker.py"
    program = f"""
import asyncio, runpy
from concurrent.futures import ThreadPoolExecutor
async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(2))
    await runpy.run_path({str(example)!r})["main"]()
asyncio.run(main())
"""
    done = run_program(program, settings)
    assert done.returncode == 1 and "executor has no thread left" in done.stderr


def test_abandoned_synchronous_handlers_do_not_delay_the_exit(settings, client):
    client.queue("q").set(job_timeout=1)
    for _ in range(12):
        client.queue("q").enqueue("job")
    program = """
try:
    conclave.Client().queue("q").work(lambda _: time.sleep(3600), concurrency=6)
except conclave.HandlersAbandoned:
    sys.exit(7)
"""
    assert run_program(program, settings).returncode == 7


def test_end_of_asyncio_run_returns_the_jobs(settings, client):
    async def handle(_):
        with suppress(asyncio.CancelledError):
            entered.set()
            await asyncio.Future()

    async def main():
        workers.append(asyncio.create_task(other.queue("q").work(handle)))
        await entered.wait()

    other, entered, workers = aio.Client(**settings), asyncio.Event(), []
    job = client.queue("q").enqueue("job", max_attempts=1)
    asyncio.run(main())
    asyncio.run(other.close())
    assert client.queue("q").get(job).state == "ready"


def test_failed_task_group_is_no_signal(run, client):
    job = client.queue("q").enqueue("job", max_attempts=1)

    async def fail():
        raise KeyError

    async def handle(_):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())

    @run
    async def _(aio_client):
        working = asyncio.create_task(aio_client.queue("q").work(handle))
        await asyncio.to_thread(until, lambda: client.queue("q").get(job).state == "dead")
        await stop(working)


class Pool:
    """An awaitable that yields itself."""

    awaited = False

    def __await__(self):
        self.awaited = True
        yield from ()
        return self

    async def returning(self, *_):
        return self


def test_awaitable_result_of_an_async_function(run, client):
    job, handled, led, value = client.queue("q").enqueue("job"), Pool(), Pool(), Pool()

    @run
    async def _(aio_client):
        working = asyncio.create_task(aio_client.queue("q").work(handled.returning))
        await asyncio.to_thread(until, lambda: client.queue("q").get(job) is None)
        await stop(working)
        await aio_client.election("e").run(led.returning)
        assert await aio_client.lock("m")(value.returning)() is value
        assert handled.awaited and led.awaited and not value.awaited


def test_rejected_ack_keeps_the_session(client, monkeypatch):
    async def deny(core, method, request, deadline):
        if method is api.ACK_JOB:
            denied.set()
            raise conclave.PermissionDenied("denied", "PERMISSION_DENIED")
        return await call(core, method, request, deadline)

    def handle(job):
        both.wait(PATIENCE)
        stopping.set()
        if job.text == "slow":
            denied.wait(PATIENCE)
            lost.append(job.lost.wait(0.5))

    call, denied, both, lost = conclave._queue.job.call, threading.Event(), threading.Barrier(2), []
    monkeypatch.setattr("conclave._queue.job.call", deny)
    queue, stopping = client.queue("q"), conclave.Stop()
    queue.enqueue("fast")
    queue.enqueue("slow")
    queue.work(handle, concurrency=2, stop=stopping)
    assert lost == [False]
