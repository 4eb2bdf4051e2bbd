"""A fenced transaction rejects the model instances that were loaded before the fence, and no others."""

import asyncio
import copy
import pickle
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import pytest
from asgiref.sync import sync_to_async
from bank.models import Account, Order
from django.db import connection, connections, transaction
from django.db.models import F

from conclave import Hold, InvalidArgument, Lock, aio
from conclave.sql import Fence
from conclave.testing import Sandbox
from conftest import DIALECT, booked, sql

fence = Fence(connection, DIALECT)


@pytest.fixture
def lock(hold: Hold, conclave_sandbox: Sandbox) -> Lock:
    hold.release()
    return conclave_sandbox.client.lock(hold.name, ttl=120)


@pytest.fixture
def orders() -> Iterator[None]:
    with connection.schema_editor() as editor:
        editor.create_model(Order)
    yield
    sql("DROP TABLE bank_order")


def rejected(fields: str = "balance") -> AbstractContextManager[object]:
    return pytest.raises(InvalidArgument, match=rf"writing {fields} could.*refresh_from_db\(\)")


def pay(account: Account) -> None:
    account.balance += 10
    account.save()


# Promise R8.
def test_loaded_before_the_grant(lock: Lock) -> None:
    account = Account.objects.get(id=1)
    cached = pickle.dumps(account)
    sql("UPDATE account SET balance = 100")
    with lock as hold:
        for stale in (account, copy.copy(account), pickle.loads(cached)):
            with rejected(), fence.transaction(hold):
                pay(stale)
        with rejected(), fence.transaction(hold):
            Account.objects.bulk_update([account], ["balance"])
        with rejected(), transaction.atomic():
            fence.check(hold)
            pay(account)
        with fence.transaction(hold):
            account.refresh_from_db()
            pay(account)
    with rejected(), lock as hold, fence.transaction(hold):
        pay(account)  # it is from the previous grant
    assert booked() == (110, 0)
    with transaction.atomic():
        pay(account)  # nothing is fenced


@pytest.mark.parametrize("enclosing", [transaction.atomic, nullcontext])
def test_loaded_between_the_grant_and_the_fence(lock: Lock, enclosing: Callable[[], Any]) -> None:
    with enclosing(), lock as hold:
        account = Account.objects.get(id=1)  # the previous holder may still commit
        with rejected(), fence.transaction(hold):
            pay(account)
        with fence.transaction(hold):
            account.refresh_from_db()
            pay(account)
    assert booked() == (10, 0)


def test_cached_by_a_machine_with_a_longer_uptime(lock: Lock) -> None:
    account = Account.objects.get(id=1)
    account._state.conclave_loaded += 86400
    with rejected(), lock as hold, fence.transaction(hold):
        pay(account)


def test_loaded_after_the_first_fence(lock: Lock, conclave_sandbox: Sandbox) -> None:
    refreshed = Account.objects.get(id=1)
    with lock as hold:
        fence.advance(hold)
        account = Account.objects.get(id=1)
        for _ in range(2):
            with fence.transaction(hold):
                pay(account)
        with conclave_sandbox.client.lock("later") as later, fence.transaction(later, hold):
            pay(account)
        refreshed.refresh_from_db()
        with fence.transaction(hold):
            pay(copy.deepcopy(refreshed))
            Account.objects.bulk_update(iter([Account(id=1, balance=1)]), fields=["balance"])
    assert booked() == (1, 0)


@pytest.mark.usefixtures("orders")
def test_created_under_the_grant(lock: Lock) -> None:
    single, bulk, copied = Order(), Order(id=100), Order.objects.create()
    with lock as hold, fence.transaction(hold):
        copied.pk = None
        Order.objects.bulk_create([bulk])
        for order in (single, bulk, copied, Order.objects.create()):
            order.save()
            order.total = 1
            order.save()
    assert sql("SELECT sum(total) FROM bank_order") == 4


@pytest.mark.usefixtures("orders")
def test_only_the_written_fields_count(lock: Lock) -> None:
    order = Order.objects.create()
    deferred = Order.objects.only("account").get()
    with lock as hold, fence.transaction(hold):
        order.total = F("total") + 1
        order.save(update_fields=["total", "changed"])
        order.refresh_from_db(fields=["total"])
        order.total += 1
        order.save(update_fields=["total"])
        deferred.total += 1
        deferred.save(update_fields=["total"])
        for partly_stale in (order, deferred):
            with rejected("account"):
                partly_stale.save()
        order.refresh_from_db(None, ["account_id", "total"])
        order.save()
    assert sql("SELECT total FROM bank_order") == 3


def test_leader(lock: Lock, conclave_sandbox: Sandbox) -> None:
    before = Account.objects.get(id=1)
    with conclave_sandbox.client.election("leader").campaign() as term:
        fence.advance(term)
        account = Account.objects.get(id=1)
        for _ in range(2):
            with lock, fence.transaction(term):
                pay(account)
        with rejected(), fence.transaction(term):
            pay(before)
    assert booked() == (20, 0)


@pytest.mark.usefixtures("lock")
def test_asynchronous_view() -> None:
    def book(hold: aio.Hold, account: Account) -> None:
        with fence.transaction(hold):
            pay(account)

    async def view() -> None:
        account = await Account.objects.aget(id=1)
        async with aio.Client() as client, client.lock("account/1") as hold:
            with rejected():
                await sync_to_async(book)(hold, account)
            await account.arefresh_from_db()
            await sync_to_async(book)(hold, account)
            await sync_to_async(book)(hold, await Account.objects.aget(id=1))
        await sync_to_async(connections.close_all)()

    asyncio.run(view())
    assert booked() == (20, 0)


@pytest.mark.usefixtures("lock")
def test_first_fence_of_a_process() -> None:
    program = f"""if True:
        import conclave, pytest
        from bank.models import Account
        from django.db import connection

        before = Account.objects.get(id=1)
        with conclave.Client() as client, client.lock("account/1") as hold:
            with conclave.sql.Fence(connection, {DIALECT!r}).transaction(hold):
                Account.objects.get(id=1).save()
                pytest.raises(conclave.InvalidArgument, before.save)
    """
    subprocess.run([sys.executable, "-B", "-c", program], check=True, timeout=60)
