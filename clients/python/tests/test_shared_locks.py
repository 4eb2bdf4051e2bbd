"""Blocks that share one lock object."""

import asyncio
from contextlib import AsyncExitStack, ExitStack
from contextvars import Context

import pytest

import conclave
from conclave import aio, api
from conftest import until


def block(lock):
    with lock as hold:
        yield hold


class Wrapper:
    """An application's own context manager around a lock."""

    def __init__(self, lock):
        self.lock, self.closed = lock, False

    def __enter__(self):
        return self.lock.__enter__()

    def __exit__(self, *raised):
        if not self.closed:
            self.lock.__exit__(*raised)

    async def __aenter__(self):
        return await self.lock.__aenter__()

    async def __aexit__(self, *raised):
        await self.lock.__aexit__(*raised)

    def close(self):
        self.closed = True
        self.lock.__exit__(None, None, None)


@pytest.fixture(params=["direct", "wrapped"])
def wrap(request):
    return lambda lock: Wrapper(Wrapper(lock)) if request.param == "wrapped" else lock


def test_wrapper_that_exits_elsewhere(client):
    lock = client.lock("gpu", slots=2)
    running, wrapper = Wrapper(lock).__enter__(), Wrapper(lock)
    with wrapper as kept:
        wrapper.close()
    assert running.held and kept.held
    Wrapper(lock).close()
    assert not running.held and not kept.held


def test_interleaved_generators(client, wrap):
    lock = wrap(client.lock("gpu", slots=3))
    blocks = [block(lock) for _ in range(3)]
    holds = [next(each) for each in blocks]
    next(blocks[1], None)
    assert [hold.held for hold in holds] == [True, False, True]
    blocks[0].close()
    assert [hold.held for hold in holds] == [False, False, True]
    blocks[2].close()


def test_nested_blocks(client, wrap):
    lock = wrap(client.lock("gpu", slots=2, timeout=5))
    with lock as outer:
        for _ in range(3):
            with pytest.raises(KeyError), lock as inner:
                raise KeyError
            assert outer.held and not inner.held


def test_exit_stacks(client, background, wrap):
    lock = wrap(client.lock("gpu", slots=3))
    stacks = [ExitStack() for _ in range(3)]
    holds = [stack.enter_context(lock) for stack in stacks]
    background(stacks[1].pop_all().close).result()
    assert [hold.held for hold in holds] == [True, False, True]
    stacks[0].close()
    assert [hold.held for hold in holds] == [False, False, True]
    stacks[2].close()


def test_direct_calls_from_one_frame(client, wrap):
    """A thread pool calls all halves from the same frame, which identifies none of them."""
    plain = client.lock("gpu", slots=3)
    lock = wrap(plain)

    def worker():
        result = None
        while True:
            function, *args = yield result
            result = function(*args)

    pool, exact = worker(), block(plain)
    next(pool)
    holds = [pool.send([lock.__enter__]), next(exact), pool.send([lock.__enter__])]
    pool.send([lock.__exit__, None, None, None])
    assert [hold.held for hold in holds] == [True, True, True]
    pool.send([lock.__exit__, None, None, None])
    assert [hold.held for hold in holds] == [False, True, False]
    exact.close()


def test_only_the_lost_block_reports_the_loss(client, wrap):
    lock = wrap(client.lock("m"))
    first, second = block(lock), block(lock)
    lost = next(first)
    client.call(api.BREAK_MUTEX, {"name": "m", "reason": "test"})
    until(lambda: not lost.held)
    successor = Context().run(next, second)  # the lost block would enclose it
    with pytest.raises(conclave.LockLost):
        next(first)
    assert successor.held
    assert next(second, None) is None


@pytest.mark.parametrize("kind", ["lock", "session"])
def test_asyncio(settings, kind, wrap):
    async def main():
        async with aio.Client(**settings) as client:
            shared = wrap(client.lock("gpu", slots=4) if kind == "lock" else client.session())

            async def block():
                async with shared as owner:
                    yield owner

            blocks, stacks = [block(), block()], [AsyncExitStack(), AsyncExitStack()]
            owners = [await anext(each) for each in blocks]
            owners += [await stack.enter_async_context(shared) for stack in stacks]
            await blocks[0].aclose()
            await asyncio.create_task(stacks[0].aclose())
            assert [owner.held for owner in owners] == [False, True, False, True]
            await anext(blocks[1], None)
            await stacks[1].aclose()
            assert not any(owner.held for owner in owners)

    asyncio.run(main())


def test_loss_of_a_kept_hold_spares_the_task_that_has_left(settings):
    async def main():
        async with aio.Client(**settings) as client:
            lock = client.lock("gpu", slots=2)
            running = await asyncio.create_task(lock.__aenter__())
            kept = await lock.__aenter__()
            await lock.__aexit__(None, None, None)
            assert running.held and kept.held
            await client.call(api.BREAK_MUTEX, {"name": "gpu", "reason": "test"})
            assert await kept.lost.wait(10)
            with pytest.raises(conclave.LockLost):
                await lock.__aexit__(None, None, None)

    asyncio.run(main())
