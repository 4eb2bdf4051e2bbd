import asyncio
import multiprocessing
import os
import signal
import threading
from datetime import timedelta

import pytest

import conclave
from conclave import api
from conftest import leases, mutex, until


def test_threads_share_a_lock_and_reuse_sessions(client, background):
    lock, tokens = client.lock("m"), []

    def increment():
        for _ in range(10):
            with lock as hold:
                tokens.append(hold.token)
                client.put("n", str(int(client.get("n").text) + 1))

    client.put("n", "0")
    for future in [background(increment) for _ in range(4)]:
        future.result()
    assert client.get("n").text == "40"
    assert tokens == sorted(set(tokens))
    assert len(leases(client)) <= 4


def test_idle_sessions_are_closed(client, monkeypatch):
    monkeypatch.setattr("conclave._lease.pool._IDLE_SECONDS", 0.05)
    with client.lock("m", ttl=300):
        assert len(leases(client)) == 1
    until(lambda: not leases(client))


def test_revoked_idle_session_is_replaced(client):
    client.lock("m").acquire().release()
    client.call(api.REVOKE_LEASE, {"leaseId": leases(client)[0]})
    with client.lock("m") as hold:
        assert hold.held


def test_busy_lock(client):
    hold = client.lock("m", purpose="report").acquire()
    with pytest.raises(conclave.Held) as held:
        client.lock("m", timeout=0).acquire()
    assert held.value.info["holder"]["purpose"] == "report"
    with pytest.raises(TimeoutError):
        client.lock("m", timeout=0.05).acquire()
    hold.release()
    hold.release()
    assert "hold" not in mutex(client)


def test_nested_request_for_the_same_lock_is_rejected(client):
    with client.lock("m"), pytest.raises(conclave.Deadlock):
        client.lock("m").acquire()
    with client.session() as session, session.lock("m") as hold:
        with pytest.raises(conclave.AlreadyHeld):
            session.lock("m").acquire()
        client.put("k", "v", guard=hold)


def test_loss_does_not_hide_the_exception_of_the_block(client):
    with pytest.raises(KeyError) as raised, client.lock("m") as hold:
        client.call(api.BREAK_MUTEX, {"name": "m", "reason": "deploy"})
        assert hold.lost.wait(30)
        raise KeyError
    assert "deploy" in raised.value.__notes__[0]


def test_lock_delay(client):
    with pytest.raises(conclave.LockLost), client.lock("m", lock_delay=60):
        client.call(api.BREAK_MUTEX, {"name": "m", "reason": "deploy"})
    with pytest.raises(conclave.Held) as held:
        client.lock("m", timeout=0).acquire()
    assert held.value.reason == "LOCK_DELAY"


def test_info_lists_all_holders_but_no_slot_in_its_lock_delay(client: conclave.Client) -> None:
    holds = [client.session().lock("m", slots=3, lock_delay=60).acquire() for _ in range(3)]
    client.call(api.BREAK_MUTEX, {"name": "m", "reason": "deploy", "token": holds[0].token})
    assert len(mutex(client)["sharers"]) == 3
    assert [holder.token for holder in client.lock("m").info().holders] == [hold.token for hold in holds[1:]]


def test_keyboard_interrupt_leaves_the_wait_queue(client, background):
    def interrupt():
        until(lambda: mutex(client).get("waiting"))
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    hold = client.lock("m").acquire()
    signal.signal(signal.SIGUSR1, signal.default_int_handler)
    with client.session() as session:
        background(interrupt)
        with pytest.raises(KeyboardInterrupt):
            session.lock("m").acquire()
        until(lambda: not mutex(client).get("waiting"))
        hold.release()
        assert session.lock("m").acquire().token > hold.token


def test_close_releases_interrupts_and_stops_threads(client, settings, background):
    assert leases(client) == []  # starts the thread of this client's connection
    before = set(threading.enumerate())
    other = conclave.Client(**settings)
    hold = other.lock("m").acquire()
    other.register("web", "127.0.0.1:1")
    calls = [background(other.lock("m").acquire), background(list, other.watch("k"))]
    calls.append(background(other.queue("q").work, print))
    calls.append(background(other.election("e").run, lambda term: term.lost.wait()))
    until(lambda: mutex(client).get("waiting") and client.election("e").leader() and len(leases(client)) == 3)

    other.close()
    assert [type(call.exception()) for call in calls] == [conclave.Closed] * 4
    assert not hold.held
    assert leases(client) == []
    assert [thread for thread in set(threading.enumerate()) - before if thread.name == "conclave"] == []
    with pytest.raises(conclave.Closed):
        other.get("k")


def test_children_of_a_fork_use_their_own_sessions(client):
    def increment():
        for _ in range(5):
            with client.lock("m"):
                client.put("n", str(int(client.get("n").text) + 1))
        client.close()

    client.put("n", "0")
    with client.lock("outer") as outer:
        client.lock("m").acquire().release()  # leaves an idle session
        children = [
            multiprocessing.get_context("fork").Process(target=increment, daemon=True) for _ in range(3)
        ]
        for child in children:
            child.start()
        for child in children:
            child.join()
        client.put("k", str(os.getpid()), guard=outer)
    assert [child.exitcode for child in children] == [0, 0, 0]
    assert client.get("n").text == "15"


def test_election(client):
    election = client.election("e")
    with election.observe() as leaders:
        assert next(leaders) is None
        with election.campaign("first") as term:
            assert next(leaders).text == "first"
            term.proclaim("second")
            assert next(leaders) == election.leader()
            assert (election.leader().text, election.leader().token) == ("second", term.token)
            with pytest.raises(conclave.WaitTimeout):
                election.campaign(timeout=0.05)
        assert next(leaders) is None


def test_run_resigns_when_the_leader_fails(client):
    with pytest.raises(ZeroDivisionError):
        client.election("e").run(lambda term: 1 / 0)
    assert client.election("e").leader() is None


def test_stopped_leader_keeps_its_term_until_it_returns(client):
    stop = conclave.Stop()

    def lead(term):
        stop.set()
        assert term.lost.wait(30)
        client.put("checkpoint", "saved", guard=term)
        term.check()

    client.election("e").run(lead, stop=stop)
    assert client.get("checkpoint").text == "saved"
    assert client.election("e").leader() is None


def test_run_campaigns_again_if_only_the_resignation_reveals_the_loss(client, monkeypatch):
    monkeypatch.setattr("conclave._lease.lease.Lease.listen", lambda _: None)
    tokens = []

    def lead(term):
        tokens.append(term.token)
        if len(tokens) == 1:
            client.call(api.HAND_OVER, {"name": "e", "reason": "test"})

    client.election("e", ttl=300).run(lead)
    assert len(tokens) == 2


def test_lock_as_a_decorator(client, settings):
    @client.lock("m", ttl=timedelta(seconds=30), timeout=timedelta(seconds=5))
    def held(by):
        return by, bool(mutex(client).get("hold"))

    assert held("a") == ("a", True) and held.__name__ == "held" and not mutex(client).get("hold")

    async def coroutine():
        return bool(mutex(client).get("hold"))

    with pytest.raises(TypeError, match="after the release"):
        client.lock("m")(coroutine)

    async def main():
        async with conclave.aio.Client(**settings) as aio:
            return await aio.lock("m")(coroutine)()

    assert asyncio.run(main()) and not mutex(client).get("hold")


def test_priority_in_an_election(client, background):
    election = client.election("e")

    def candidates():
        return client.call(api.GET_ELECTION, {"name": "e"})["election"].get("candidates", [])

    with election.campaign("first"):
        low = background(election.campaign, "low")
        until(candidates)
        high = background(election.campaign, "high", priority=1)
        until(lambda: len(candidates()) == 2)
    high.result(30).resign()
    low.result(30).resign()
