"""Django's transactions keep their meaning, and a use without a fence fails."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress

import pytest
from bank.models import Account
from django import test
from django.db import connection, connections, transaction

from conclave import Error, Hold, InvalidArgument, Partitions, Share
from conclave.sql import Fence, Outbox
from conclave.testing import Sandbox
from conftest import DIALECT, booked, sql

fence = Fence(connection, DIALECT)


def pay() -> None:
    Outbox().add(connection, "receipts", "1")
    balance = Account.objects.select_for_update().get(id=1).balance
    Account.objects.update_or_create(id=1, defaults={"balance": balance + 10})


def test_partitions(group: Partitions, hold: Hold) -> None:
    def work(share: Share) -> None:
        for holder in (share.guard(0), share.guard(1), hold, share.guard(0)):
            with fence.transaction(holder):
                pay()

    group.run(work)
    group.run(work)
    assert booked() == (80, 8)


def test_atomic_and_on_commit(hold: Hold) -> None:
    seen = []
    with suppress(KeyError), transaction.atomic():
        with fence.transaction(hold):
            pay()
            transaction.on_commit(lambda: seen.append(booked()))
        raise KeyError
    with fence.transaction(hold):
        pay()
        transaction.set_rollback(True)
    with fence.transaction(hold):
        transaction.on_commit(lambda: seen.append(booked()))
        with suppress(KeyError), transaction.atomic():
            pay()
            raise KeyError
        pay()
    assert seen == [(10, 1)]


def test_fence_after_a_savepoint_rollback(hold: Hold) -> None:
    with transaction.atomic():
        with suppress(KeyError), fence.transaction(hold):
            pay()
            raise KeyError
        with fence.transaction(hold):
            pay()
    assert booked() == (10, 1)
    assert sql(f"SELECT token FROM conclave_fence WHERE origin = '{hold.namespace}'") == hold.token


@pytest.mark.parametrize("nested", [False, True])
def test_write_after_a_rollback(hold: Hold, nested: bool) -> None:
    with (
        transaction.atomic() if nested else nullcontext(),
        pytest.raises(Error, match="inside"),
        fence.transaction(hold) as cursor,
    ):
        cursor.execute("ROLLBACK")
        pay()
    assert booked() == (0, 0)
    Account.objects.update(balance=1)  # autocommit is on again
    assert booked() == (1, 0)


def test_locks_inside_concurrent_requests(hold: Hold, conclave_sandbox: Sandbox) -> None:
    def request(_: int) -> None:
        with transaction.atomic():
            account = Account.objects.get(id=1)
            with conclave_sandbox.client.lock(hold.name, ttl=120) as own, fence.transaction(own):
                account.refresh_from_db()
                account.balance += 1
                account.save()
        connection.close()

    hold.release()
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(request, range(20)))
    assert booked() == (20, 0)


class TestInTestCase(test.TestCase):  # type: ignore[misc]  # Django has no annotations
    @pytest.fixture(autouse=True)
    def connect(self, hold: Hold, conclave_sandbox: Sandbox) -> None:
        self.lock = conclave_sandbox.client.lock("twice", ttl=120)

    def test_successive_holds(self) -> None:
        with self.lock as hold, fence.transaction(hold):
            pay()
        with self.lock as hold, transaction.atomic():
            fence.check(hold)
            pay()
        assert (Account.objects.get(id=1).balance, booked()) == (20, (0, 0))


def test_second_database(hold: Hold) -> None:
    with fence.transaction(hold):
        with pytest.raises(InvalidArgument, match="'other' is not fenced"):
            Account.objects.using("other").update(balance=1)
        with Fence(connections["other"], DIALECT).transaction(hold):
            Account.objects.using("other").update(balance=2)
    assert Account.objects.using("other").get(id=1).balance == 2


def test_version_without_a_private_attribute(hold: Hold, monkeypatch: pytest.MonkeyPatch) -> None:
    with transaction.atomic():
        monkeypatch.delattr(connection.atomic_blocks[0], "_from_testcase")
        with pytest.raises(Error, match="not support this version"):
            fence.check(hold)


def test_rejected_uses(hold: Hold) -> None:
    for target in (connection, connection.cursor()):
        with pytest.raises(InvalidArgument, match="autocommit"):
            Outbox().add(target, "receipts", "1")
    with pytest.raises(InvalidArgument, match="autocommit"):
        fence.check(hold)
    with pytest.raises(InvalidArgument, match="nested"), transaction.atomic(), transaction.atomic():
        fence.check(hold)
    with (
        pytest.raises(InvalidArgument, match="an ORM"),
        Fence(connection.connection, DIALECT).transaction(hold),
    ):
        pay()
    assert booked() == (0, 0)
