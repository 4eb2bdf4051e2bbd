"""Calls share a connection, and locks and registrations share sessions."""

import asyncio
import gc
import logging
import textwrap
import threading
import time
import weakref
from unittest import mock

import pytest

import conclave
from conclave import api
from conclave._rpc.call import Call
from conclave._runtime.steps import pause
from conclave._runtime.threads import Threads
from conclave._transport.connect import envelope
from conclave.txn import Put
from conftest import PATIENCE, Node, leases, mutex, run_program, until

PRELUDE = """
import asyncio, resource, threading
def is_small():
    return threading.active_count() <= 30 and len(os.listdir("/proc/self/fd")) <= 30
"""


def output(program, settings):
    return run_program(PRELUDE + textwrap.dedent(program), settings).stdout.split()


@pytest.fixture
def plain_http(monkeypatch):
    """Makes the node reject upgrades, and leaves 20 connections for waits and streams."""
    monkeypatch.setattr("conclave._transport.connect._UPGRADE", "Connection: Upgrade\r\nUpgrade: other\r\n")
    monkeypatch.setattr("conclave._transport.plain._max_lasting", lambda: 20)


def pipelines(aio_client):
    return list(aio_client._core.nodes.current[0].calls._pipelines.values())


def test_waits_and_watches_need_no_threads_or_descriptors(settings):
    program = """
        async def main():
            async with conclave.aio.Client(timeout=60) as client:
                queue = client.queue("q")
                jobs = await queue.enqueue_many(["job"] * 1000)
                await client.lock("m", ttl=300).acquire()
                waits = [asyncio.create_task(queue.wait(job.id)) for job in jobs]
                queued = [asyncio.create_task(client.lock("m", ttl=300).acquire()) for _ in range(100)]
                watches = await asyncio.gather(*(client.watch("k").__aenter__() for _ in range(1000)))
                await client.put("k", "v")
                print({event.text for event in await asyncio.gather(*map(anext, watches))}, is_small())
                await queue.work(lambda _: None, concurrency=100, until_idle=True)
                print({end.outcome for end in await asyncio.gather(*waits)}, is_small())
                for task in queued:
                    task.cancel()
                await asyncio.wait(queued)
        asyncio.run(main())
    """
    assert output(program, settings) == ["{'v'}", "True", "{'done'}", "True"]


def test_held_locks_and_registrations_need_no_threads(settings):
    program = """
        async def main():
            async with conclave.aio.Client(timeout=60) as other:
                holds = await asyncio.gather(*(other.lock(f"a/{n}", ttl=60).acquire() for n in range(2000)))
                with conclave.Client() as client:
                    holds += [client.lock(f"b/{n}", ttl=60).acquire() for n in range(100)]
                    instances = [client.register("web", f"a:{n + 1}", ttl=60) for n in range(100)]
                    print(all(hold.held for hold in holds), threading.active_count() <= 30)
                    print(len(client.call(conclave.api.LIST_LEASES, {})["leases"]))
        asyncio.run(main())
    """
    assert output(program, settings) == ["True", "True", "3"]


def test_renewals_need_no_free_descriptor(settings):
    program = """
        with conclave.Client() as client, client.lock("m", ttl=3) as hold:
            time.sleep(0.5)
            resource.setrlimit(resource.RLIMIT_NOFILE, (3, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
            client._core.nodes.current[0].calls.leave()  # as if the application's calls had its connections
            print(hold.lost.wait(4))
    """
    assert output(program, settings) == ["False"]


def test_child_of_a_fork_resumes_a_watch_on_its_own_connection(settings):
    program = """
        client = conclave.Client()
        events = client.watch("k")
        if (child := os.fork()) == 0:
            signal.alarm(12)  # sooner than an idle stream is reopened
            client.put("k", "child")
            print(next(events).text, flush=True)
            os._exit(0)
        os.waitpid(child, 0)
        print(next(events).text)
    """
    assert output(program, settings) == ["child", "child"]


def test_child_of_a_fork_that_returns_from_its_partitions_does_not_join(settings):
    program = """
        def work(share):
            if (child := os.fork()) == 0:
                signal.alarm(10)
                return
            print(os.waitpid(child, 0)[1], share.held)

        try:
            conclave.Client().partitions("g", 1).run(work)
        except conclave.SessionLost:
            print("lost", flush=True)
            os._exit(0)
    """
    assert output(program, settings) == ["lost", "0", "True"]


def test_broken_lock_spares_the_others_of_its_session(client):
    first, second = (client.lock(name, ttl=300).acquire() for name in "mn")
    (session,) = leases(client)
    client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
    assert first.lost.wait(PATIENCE)
    with pytest.raises(conclave.LockLost):
        first.release()
    with client.lock("m", ttl=300):
        assert int(mutex(client)["hold"]["leaseId"]) == session
    client.put("k", "v", guard=second)


def test_callers_of_one_name_share_a_session(run, client):
    @run
    async def _(aio_client):
        inside = []

        async def work():
            async with aio_client.lock("m", ttl=300):
                inside.append(None)
                await asyncio.sleep(0)
                assert len(inside) == 1
                inside.pop()
            await aio_client.counter("c").add()
            await aio_client.counter("c").wait(50)

        await asyncio.gather(*(work() for _ in range(50)))
        assert len(leases(client)) <= 2  # a counter's waits have the default TTL


def test_denied_wait_spares_the_others_of_its_session(tmp_path, background):
    def permission(name):
        allowed = {"namespace": "default", "thing": "mutex", "name": name, "rights": ["write"]}
        return {"role": "app", "permission": allowed}

    with (
        Node(tmp_path) as node,
        conclave.Client(node.url, user="root", password="secret") as root,
        conclave.Client(node.url, user="app", password="secret") as app,
    ):
        root.call(api.ADD_ROLE, {"name": "app"})
        for name in "mn":
            root.call(api.GRANT_PERMISSION, permission(name))
        for name in "root", "app":
            root.call(api.ADD_USER, {"name": name, "password": "secret", "roles": [name]})
        root.call(api.ENABLE_AUTH, {})
        with root.lock("m"), app.lock("n") as other:
            waiting = background(app.lock("m").acquire)
            until(lambda: mutex(root).get("waiting"))
            time.sleep(1.1)  # an earlier denial counts as a rejection in any case
            root.call(api.REVOKE_PERMISSION, permission("m"))
            assert isinstance(waiting.exception(PATIENCE), conclave.PermissionDenied)
            assert not mutex(root).get("waiting")
            assert other.held


def test_close_cancels_the_waits_while_a_block_is_open(settings, client, background):
    closing = conclave.Client(**settings)
    with client.lock("m"), pytest.raises(conclave.Closed), closing.lock("n", ttl=300):
        waiting = background(closing.lock("m", ttl=300).acquire)
        until(lambda: mutex(client).get("waiting"))
        closing.close()
        assert isinstance(waiting.exception(PATIENCE), conclave.Closed)
        until(lambda: not mutex(client).get("waiting"))
        assert mutex(client, "n").get("hold")
        raise waiting.exception()


def test_released_lock_leaves_no_cycle(run):
    @run
    async def _(client):
        gc.disable()
        try:
            holds = []
            for _ in range(2):  # the task's context has the latest one
                async with client.lock("m") as hold:
                    holds.append(weakref.ref(hold._sync))
            assert holds[0]() is None
        finally:
            gc.enable()


def test_canceled_wait_leaves_nothing_in_a_session_that_continues(run, client):
    @run
    async def _(aio_client):
        async with aio_client.lock("other") as other:
            with client.lock("m"):
                waiting = asyncio.create_task(aio_client.lock("m").acquire())
                await asyncio.to_thread(until, lambda: mutex(client).get("waiting"))
                waiting.cancel()
                await asyncio.wait([waiting])
            client.lock("m", timeout=PATIENCE).acquire()
            await aio_client.put("k", "v", guard=other)


def test_wait_on_a_blocked_loop_reports_the_close_of_its_session(run, client):
    @run
    async def _(aio_client):
        session = await aio_client.session()
        with client.lock("m"):
            waiting = asyncio.create_task(session.lock("m").acquire())
            await asyncio.to_thread(until, lambda: mutex(client).get("waiting"))
            (pipeline,) = pipelines(aio_client)
            session._sync.close()
            until(lambda: not pipeline._open)
            with pytest.raises(conclave.Closed):
                await waiting


def test_closed_registration_spares_the_others_of_its_session(client):
    first, second = (client.register("web", "a:1", id=name) for name in "ab")
    assert len(leases(client)) == 1
    with pytest.raises(conclave.AlreadyExists):
        client.register("web", "a:2", id="b")
    first.close()
    assert client.instances("web") == [second.instance] and second.registered
    second.close()
    until(lambda: not leases(client))


def test_canceled_registration_leaves_nothing_in_a_session_that_continues(run, client, monkeypatch):
    send = Call.send

    async def lose_response(call, deadline):
        response = await send(call, deadline)
        if call._method is api.REGISTER_INSTANCE and call.sends == 1:
            call.succeeded, call.in_doubt = False, True
            await pause(PATIENCE, call._core.signals())
        return response

    @run
    async def _(aio_client):
        async with aio_client.register("web", "a:1", ttl=300) as kept:
            monkeypatch.setattr(Call, "send", lose_response)
            registering = asyncio.ensure_future(aio_client.register("web", "a:2", ttl=300))
            await asyncio.to_thread(until, lambda: len(client.instances("web")) == 2)
            registering.cancel()
            await asyncio.wait([registering])
            until(lambda: client.instances("web") == [kept.instance])


def test_unread_watch_delays_no_other(run):
    @run
    async def _(client):
        async with client.watch("k") as slow, client.watch("k") as fast:
            for _ in range(30):
                await client.put("k", "x" * 100_000)
                await anext(fast)
            assert len(slow._sync._feed._reader._exchange.messages) < 5
            assert len({(await anext(slow)).revision for _ in range(30)}) == 30


def test_waits_and_watches_survive_the_end_of_their_connection(run, client):
    @run
    async def _(aio_client):
        async with aio_client.watch("k") as events:
            with client.lock("m"):
                waiting = asyncio.create_task(aio_client.lock("m").acquire())
                await asyncio.to_thread(until, lambda: mutex(client).get("waiting"))
                (pipeline,) = pipelines(aio_client)
                pipeline._send(b"malformed")
                assert pipeline.ended.wait(PATIENCE)
                client.put("k", "v")
            assert (await waiting).held and (await anext(events)).text == "v"


def test_waits_and_watches_are_limited_over_plain_http(plain_http, run, client):
    names = [f"m/{n}" for n in range(8)]
    holds = [client.lock(name, ttl=300).acquire() for name in names]

    @run
    async def _(aio_client):
        watches = [await aio_client.watch(name).__aenter__() for name in names]
        reads = asyncio.gather(*map(anext, watches))
        waits = [asyncio.create_task(aio_client.lock(name, ttl=300).acquire()) for name in names]
        await asyncio.to_thread(until, lambda: all(mutex(client, name).get("waiting") for name in names))
        assert not pipelines(aio_client)
        with pytest.raises(conclave.LimitExceeded, match="Upgrade") as raised:
            for _ in range(5):
                watches.append(await aio_client.watch("k").__aenter__())
        assert raised.value.reason == "TOO_MANY"
        for hold, wait in zip(holds[::-1], waits[::-1], strict=True):
            hold.release()
            assert (await wait).held
        await aio_client.txn(then=[Put(name, "v") for name in names])
        assert [event.key for event in await reads] == names
        await asyncio.gather(*(aio_client.counter("c").add() for _ in range(200)))
        assert await aio_client.counter("c").get() == 200


def test_node_that_only_sends_is_pinged(run, client, monkeypatch):
    pinged = threading.Event()

    def frame(body):
        if body == b"{}":
            pinged.set()
        return envelope(body)

    monkeypatch.setattr("conclave._transport.pipeline.envelope", frame)
    monkeypatch.setattr("conclave._transport.pipeline._PING_AFTER", 0.5)

    @run
    async def _(aio_client):
        async with aio_client.watch("k"):
            pinged.clear()
            for _ in range(100):  # too few for the stream's flow control
                client.put("k", "v")
                if pinged.wait(0.02):
                    break
            assert pinged.is_set()


def test_large_values(run):
    @run
    async def _(client):
        await asyncio.gather(*(client.put(f"k/{n}", "x" * 60_000 * n) for n in range(12)))
        assert sum([len(kv.value) async for kv in client.range("k/")]) == 60_000 * 66


def test_worker_combines_its_acks(client):
    queue, together = client.queue("q"), threading.Barrier(16)
    queue.enqueue_many(["job"] * 160)
    before = client.put("k", "")
    queue.work(lambda _: together.wait(PATIENCE), concurrency=16, until_idle=True)
    assert client.put("k", "") - before < 80
    assert queue.stats().ready == queue.stats().claimed == 0


def test_rejected_ack_spares_the_others_of_its_batch(client, monkeypatch):
    def handle(job):
        attempts.append(job.attempt)
        if together.wait(PATIENCE) == 0:
            client.queue("q").cancel(job.id)
        together.wait(PATIENCE)

    monkeypatch.setattr("conclave._lease.lease.Lease.listen", lambda _: None)
    queue, together, attempts = client.queue("q"), threading.Barrier(8), []
    queue.enqueue_many(["job"] * 8)
    queue.work(handle, concurrency=8, until_idle=True)
    assert attempts == [1] * 8 and queue.stats().ready == queue.stats().claimed == 0


def test_slow_text_of_an_exception_delays_no_renewal(client):
    class Slow(Exception):
        def __str__(self):
            proceed.wait(PATIENCE)
            return "slow"

    def handle(_):
        raise Slow

    proceed, queue = threading.Event(), client.queue("q")
    job = queue.enqueue("job", max_attempts=1)
    with mock.patch.object(logging.getLogger("conclave"), "disabled", True), client.lock("m", ttl=2):
        queue.work(handle, until_idle=True)
    assert queue.get(job).error == "Slow"
    proceed.set()


def test_start_of_a_thread_does_not_check_all_others():
    threads, done = Threads(), threading.Event()
    with mock.patch.object(threading.Thread, "is_alive", autospec=True, return_value=True) as is_alive:
        for _ in range(100):
            threads.spawn(done.wait)
    done.set()
    assert is_alive.call_count < 300 and threads.close(PATIENCE) == 0


def test_mock_of_the_client_is_synchronous():
    assert not isinstance(mock.Mock(spec=conclave.Client).put, mock.AsyncMock)
    assert not isinstance(mock.create_autospec(conclave.Client).put, mock.AsyncMock)


def test_canceled_invalid_request_spares_the_others_of_its_session(run):
    async def main(client):
        async with client.lock("other") as other:
            for delay in (0, 0.0001, 0.0003, 0.001) * 2:
                with pytest.raises((TimeoutError, conclave.InvalidArgument)):
                    async with asyncio.timeout(delay), client.lock(f"{delay}" + "x" * 5000):
                        pass
                await asyncio.sleep(0.05)
            assert other.held

    run(main)
