import time

import pytest

import conclave
from conclave import api
from conftest import until


def test_counter(client):
    counter = client.counter("c")
    assert (counter.get(), counter.add(3), counter.add(-1, min=0)) == (0, 3, 2)
    with pytest.raises(conclave.Conflict):
        counter.add(5, max=6)
    with pytest.raises(conclave.Conflict):
        counter.set(9, if_value=0)
    counter.set(2**62 + 1, if_value=2)
    assert counter.get() == 2**62 + 1
    assert (client.counter("ids").take_ids(3), client.counter("ids").take_ids()) == (range(1, 4), range(4, 5))


def test_rate_limit_rejects(client):
    limit = client.rate_limit("r", 1, per=3600, burst=2)
    assert [limit.try_acquire() for _ in range(3)] == [True, True, False]
    with pytest.raises(conclave.RateLimited) as limited:
        limit.acquire(timeout=1)
    assert 3000 < limited.value.retry_after <= 3600


def test_rate_limit_waits(client):
    limit, began = client.rate_limit("r", 10, burst=1), time.monotonic()
    for _ in range(3):
        limit.acquire()
    assert time.monotonic() - began >= 0.19


def test_stopped_wait_returns_its_tokens(client, background):
    def full_in():
        return float(client.call(api.GET_RATE, {"name": "r"})["rate"]["fullIn"][:-1])

    limit, stop = client.rate_limit("r", 1, per=3600), conclave.Stop()
    limit.acquire()
    waiting = background(limit.acquire, stop=stop)
    until(lambda: full_in() > 3600)
    stop.set()
    assert isinstance(waiting.exception(), conclave.Canceled)
    until(lambda: full_in() <= 3600)
