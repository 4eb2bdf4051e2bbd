"""Several locks at once, barriers, partitions, and waits for a counter."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import pytest

import conclave
from conclave import api
from conclave._sql.token import Token
from conclave.txn import Put, Release
from conftest import PATIENCE, leases, mutex, until

Background = Callable[..., Future[Any]]


def test_locks_are_taken_and_released_together(client: conclave.Client, background: Background) -> None:
    with client.lock("b"):
        with pytest.raises(conclave.Held, match="locks 'a', 'b'"):
            client.locks("a", "b", timeout=0).acquire()
        waiting = background(client.locks("a", "b").acquire)
        until(lambda: client.lock("b").info().waiting)
        assert not client.lock("a").info().holders
    hold = waiting.result()
    assert [client.lock(name).info().holders[0].token for name in "ab"] == [hold.token] * 2
    with pytest.raises(conclave.InvalidArgument, match="of one lock"):
        Token(hold, None)
    client.txn(then=[Put("k", ""), Release(hold)])
    assert not any(client.lock(name).info().holders for name in "ab")


def test_loss_of_one_lock_ends_the_hold(client: conclave.Client) -> None:
    with (
        pytest.raises(conclave.LostAfterBlock, match=r"lock 'b' was lost.*deploy"),
        client.locks("a", "b") as hold,
    ):
        client.lock("b").break_("deploy")
        assert hold.lost.wait(PATIENCE)
    client.locks("a", "b", timeout=5).acquire().release()


def test_unnoticed_loss_fails_the_guard_and_the_release(
    client: conclave.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("conclave._lease.lease.Lease.listen", lambda _: None)
    hold = client.locks("a", "b", ttl=600).acquire()
    client.lock("b").break_("deploy", now=True)
    with pytest.raises(conclave.GuardFailed):
        client.put("k", "", guard=hold)
    with pytest.raises(conclave.LockLost, match="'b'"):
        hold.release()
    assert "hold" not in mutex(client, "a")


def test_errors_name_the_lock_and_its_holder(settings: dict[str, str], client: conclave.Client) -> None:
    with conclave.Client(**settings, identity="billing") as other, other.lock("orders", purpose="export"):
        (holder,) = client.lock("orders").info().holders
        assert (holder.identity, holder.purpose) == ("billing", "export")
        for timeout, holder in ((0, "billing"), (0.05, "")):
            with pytest.raises(conclave.WaitTimeout, match=rf"^lock 'orders': .*{holder}"):
                client.lock("orders", timeout=timeout).acquire()
    with pytest.raises(conclave.LockLost, match=r"^lock 'oders': "):
        client.lock("oders").break_("stuck")


def test_hand_over(settings: dict[str, str], client: conclave.Client, background: Background) -> None:
    term = client.election("e").campaign()
    with conclave.Client(**settings, identity="next") as other:
        waiting = background(other.election("e").campaign)
        until(lambda: client.call(api.GET_ELECTION, {"name": "e"})["election"].get("candidates"))
        client.election("e").hand_over("next", now=True)
        assert waiting.result().held and term.lost.wait(PATIENCE)


def inside(client: conclave.Client, field: str = "inside") -> int:
    rounds = client.call(api.GET_BARRIER, {"name": "b"}).get("barrier", {}).get("rounds", [])
    return sum(each.get(field, 0) for each in rounds)


def test_parties_start_and_finish_together(client: conclave.Client, background: Background) -> None:
    def party() -> int:
        with barrier as round:
            return round.token

    barrier = client.barrier("b", 2)
    other = background(party)
    until(lambda: inside(client))
    with barrier as round:
        until(lambda: inside(client, "leaving"))
        assert not other.done()
    assert other.result() == round.token and not inside(client)


def test_failed_party_breaks_the_round(client: conclave.Client, background: Background) -> None:
    def party() -> None:
        with barrier:
            pass

    barrier = client.barrier("b", 2, on_loss="break")
    other = background(party)
    with pytest.raises(KeyError), barrier:
        until(lambda: inside(client, "leaving"))
        raise KeyError
    assert isinstance(other.exception(), conclave.LostAfterBlock)


def test_barrier_waits_time_out(client: conclave.Client, background: Background) -> None:
    with pytest.raises(conclave.WaitTimeout, match="barrier 'b'"):
        client.barrier("b", 2, timeout=0.05).enter()
    slow = background(client.barrier("b", 2).enter)
    until(lambda: inside(client))
    with pytest.raises(conclave.WaitTimeout) as late, client.barrier("b", 2, timeout=1):
        pass
    assert late.value.ran
    slow.result().leave()  # the other party has left, and is not lost


def test_counter_wait_and_delete(client: conclave.Client, background: Background) -> None:
    counter, stop = client.counter("c/1"), conclave.Stop()
    for timeout in (0, 0.05):
        with pytest.raises(conclave.WaitTimeout, match="counter 'c/1'"):
            counter.wait(2, timeout=timeout)
    first, second, stopped = (background(counter.wait, 2, stop=each) for each in (None, None, stop))
    until(lambda: len(client.call(api.GET_COUNTER, {"name": "c/1"})["counter"].get("waiters", [])) == 3)
    stop.set()
    assert isinstance(stopped.exception(), conclave.Canceled)
    counter.add(3)
    assert (first.result(), second.result(), counter.wait(1)) == (3, 3, 3)
    client.counter("c/2").take_ids()
    with pytest.raises(conclave.Conflict):
        client.counter("c/2").delete()
    assert client.counter("c/").delete(prefix=True) == 1 and counter.get() == 0


class Member:
    """Works on its shares, and saves an offset for each partition before it gives them up."""

    def __init__(self, client: conclave.Client, background: Background) -> None:
        self.client, self.stop, self.proceed = client, conclave.Stop(), threading.Event()
        self.share: conclave.Share | None = None
        self.saved: list[tuple[int, ...]] = []
        self.proceed.set()
        self.done = background(client.partitions("g", 4).run, self.work, stop=self.stop)

    def work(self, share: conclave.Share) -> None:
        self.share = share
        share.lost.wait()
        self.proceed.wait()
        self.share = None
        self.client.put("offset", "", guard=map(share.guard, share.partitions))
        self.saved.append(share.partitions)
        share.check()

    def has(self, count: int) -> conclave.Share:
        return until(lambda: (share := self.share) and len(share.partitions) == count and share)


def test_rebalance_waits_for_the_work(client: conclave.Client, background: Background, caplog: Any) -> None:
    first = Member(client, background)
    old = first.has(4)
    with pytest.raises(TypeError, match=r"share\.guard"):
        client.put("k", "", guard=old)
    first.proceed.clear()
    second = Member(client, background)
    assert old.lost.wait(PATIENCE) and old.lost.error.reason == "PARTITIONS_CHANGED"
    assert not second.stop.wait(1) and second.share is None
    first.proceed.set()
    assert sorted(first.has(2).partitions + second.has(2).partitions) == [0, 1, 2, 3]
    first.stop.set()
    first.done.result()
    assert [len(each) for each in first.saved] == [4, 2]
    assert max(old.tokens.values()) < max(second.has(4).tokens.values())
    second.stop.set()
    second.done.result()
    assert not leases(client) and not caplog.records


def test_member_joins_again_unless_it_is_removed(client: conclave.Client, background: Background) -> None:
    member = Member(client, background)
    old = member.has(4)
    client.call(api.REVOKE_LEASE, {"leaseId": leases(client)[0]})
    until(lambda: member.share not in (old, None))
    client.call(api.BREAK_MEMBERSHIP, {"name": "g", "leaseId": leases(client)[0], "reason": "deploy"})
    assert (
        isinstance(error := member.done.exception(), conclave.Lost) and error.ran and "deploy" in str(error)
    )


def test_removed_member_stays_out_if_its_session_ends_too(
    client: conclave.Client, background: Background
) -> None:
    member = Member(client, background)
    share, (lease,) = member.has(4), leases(client)
    member.proceed.clear()
    client.call(api.BREAK_MEMBERSHIP, {"name": "g", "leaseId": lease, "reason": "deploy"})
    assert share.lost.wait(PATIENCE)
    client.call(api.REVOKE_LEASE, {"leaseId": lease})
    member.proceed.set()
    try:
        assert isinstance(member.done.exception(PATIENCE), conclave.Lost)
    finally:
        member.stop.set()


def test_removal_during_a_rebalance_is_noticed(client: conclave.Client, background: Background) -> None:
    first = Member(client, background)
    share, (lease,) = first.has(4), leases(client)
    first.proceed.clear()
    second = Member(client, background)
    assert share.lost.wait(PATIENCE)
    client.call(api.BREAK_MEMBERSHIP, {"name": "g", "leaseId": lease, "reason": "deploy"})
    assert share._grant.ended.wait(PATIENCE)
    first.proceed.set()
    assert isinstance(first.done.exception(), conclave.Lost) and second.has(4)


def test_groups_with_asyncio(run: Callable[..., None]) -> None:
    async def test(client: conclave.aio.Client) -> None:
        async def party() -> None:
            async with client.barrier("b", 2):
                async with client.locks("x", "y") as hold:
                    await client.put("k", "", guard=hold)
                await client.counter("c").add()

        async def work(share: conclave.aio.Share) -> None:
            shares.put_nowait(len(share.partitions))
            try:
                await asyncio.Future()
            finally:
                await client.put("offset", "", guard=share.guard(share.partitions[0]))
                await client.counter("saved").add()

        assert (await asyncio.gather(client.counter("c").wait(2), party(), party()))[0] == 2
        shares = asyncio.Queue[int]()
        members = [asyncio.create_task(client.partitions("g", 4).run(work))]
        assert await shares.get() == 4
        members.append(asyncio.create_task(client.partitions("g", 4).run(work)))
        assert [await shares.get(), await shares.get()] == [2, 2] and await client.counter("saved").get() == 1
        for member in members:
            member.cancel()
        await asyncio.wait(members)
        assert await client.counter("saved").get() >= 3

    run(test)


def test_member_joins_again_if_its_write_finds_the_loss(
    client: conclave.Client, background: Background
) -> None:
    def work(share: conclave.Share) -> None:
        tokens.append(share.tokens[0])
        if len(tokens) == 1:
            background(client.call, api.REVOKE_LEASE, {"leaseId": leases(client)[0]})
            while True:
                client.put("k", "v", guard=share.guard(0))

    tokens = list[int]()
    for _ in range(10):  # the write races with the signal
        tokens.clear()
        client.partitions("g", 1).run(work)
        assert len(tokens) == 2
        until(lambda: not leases(client))
