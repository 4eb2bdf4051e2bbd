"""SQLAlchemy's transactions keep their meaning, and a use without a fence fails."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress

import pytest
from models import Account, asyncio_engine, blocking_engine
from sqlalchemy import Engine, __version__, text, update
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, registry, scoped_session, sessionmaker
from sqlalchemy.orm.exc import StaleDataError

from conclave import Error, Hold, InvalidArgument, LockLost, Partitions, Share
from conclave.sql import Fence, OriginMismatch, Outbox, Stale
from conclave.testing import Sandbox
from conftest import DIALECT, booked, observer, sql

# The fence must not need a second connection.
engine = blocking_engine(isolation_level="READ COMMITTED", pool_size=1, max_overflow=0)
sessions = sessionmaker(engine)
other = blocking_engine()


def pay(session: Session) -> None:
    Outbox().add(session, "receipts", "1")
    session.get_one(Account, 1).balance += 10


def test_partitions(group: Partitions) -> None:
    def work(share: Share) -> None:
        with sessions() as session, Fence(session, DIALECT).transaction(share.guard(0)):
            pay(session)
        with sessions() as session, session.begin():
            Fence(session, DIALECT).check(share.guard(0), share.guard(1))
            pay(session)

    group.run(work)
    group.run(work)
    assert booked() == (40, 4)


def test_rollbacks_and_savepoints(hold: Hold) -> None:
    with sessions() as session:
        fence = Fence(session, DIALECT)
        with suppress(KeyError), session.begin():
            fence.check(hold)
            pay(session)
            raise KeyError
        with suppress(KeyError), fence.transaction(hold):
            with fence.transaction(hold):
                pay(session)
            raise KeyError
        assert booked() == (0, 0)
        with fence.transaction(hold):
            with suppress(KeyError), session.begin_nested():
                pay(session)
                raise KeyError
            with session.begin_nested():
                pay(session)
            pay(session)
        assert booked() == (20, 2)


def test_known_loss(hold: Hold, conclave_sandbox: Sandbox) -> None:
    with sessions() as session:
        with pytest.raises(Stale), session.begin():
            Fence(session, DIALECT).check(hold)
            pay(session)
            conclave_sandbox.break_lock(hold.name)
            assert hold.lost.wait(60)
        with pytest.raises(Stale), session.begin():
            pay(session)
        with pytest.raises(LockLost):
            hold.release()
        with session.begin():
            pay(session)
    assert booked() == (10, 1)


def succeed(hold: Hold, sandbox: Sandbox) -> None:
    """Commits as a successor would, without a wait for the holder."""
    sql("UPDATE conclave_fence SET token = token + 1")
    sql("UPDATE account SET balance = balance + 100")
    sandbox.break_lock(hold.name)


# Promise R8.
@pytest.mark.parametrize("first", ["commit", "rollback", "transaction"])
def test_later_transaction_in_the_block_of_the_lock(
    hold: Hold, conclave_sandbox: Sandbox, first: str
) -> None:
    with sessions() as session:
        with pytest.raises(Stale), hold:
            if first == "transaction":
                with Fence(session, DIALECT).transaction(hold):
                    pass
            else:
                Fence(session, DIALECT).check(hold)
                getattr(session, first)()
            pay(session)
            session.commit()
            account = session.get_one(Account, 1)
            succeed(hold, conclave_sandbox)
            account.balance += 10
            session.commit()
        session.rollback()
        assert booked() == (110, 1)
        pay(session)
        session.commit()
    assert booked() == (120, 2)


def pay_as_successor(name: str, sandbox: Sandbox) -> None:
    with (
        sandbox.client.lock(name) as hold,
        Session(other) as session,
        Fence(session, DIALECT).transaction(hold),
    ):
        pay(session)


# Promise R8.
@pytest.mark.parametrize("successor", [False, True])
@pytest.mark.parametrize("expire", [False, True])
def test_changes_that_outlast_the_block_of_the_lock(
    hold: Hold, conclave_sandbox: Sandbox, successor: bool, expire: bool
) -> None:
    with sessions(expire_on_commit=expire) as session:
        with hold:
            Fence(session, DIALECT).check(hold)
            account = session.get_one(Account, 1)
            session.commit()
            account.balance += 1
        if successor:
            pay_as_successor(hold.name, conclave_sandbox)
        with pytest.raises(InvalidArgument, match="commit before") if successor else nullcontext():
            session.commit()
        assert booked() == ((10, 1) if successor else (1, 0))
        session.rollback()
        pay_as_successor(hold.name, conclave_sandbox)
        pay(session)  # the next transaction has no fence
        session.commit()


def test_unrelated_write_after_the_block_of_the_lock(hold: Hold, conclave_sandbox: Sandbox) -> None:
    with sessions() as session:
        with hold:
            with Fence(session, DIALECT).transaction(hold):
                pay(session)
            assert session.get_one(Account, 1).balance == 10  # this begins a transaction
        pay_as_successor(hold.name, conclave_sandbox)
        Outbox().add(session, "receipts", "1")
        session.commit()
    assert booked() == (20, 3)


def test_new_object_outlasts_the_block_of_the_lock(hold: Hold, conclave_sandbox: Sandbox) -> None:
    with sessions() as session:
        with hold:
            with Fence(session, DIALECT).transaction(hold):
                pay(session)
            session.add(Account(id=2, balance=0))
        pay_as_successor(hold.name, conclave_sandbox)
        session.commit()
    sql("DELETE FROM account WHERE id = 2")
    assert booked() == (20, 2)


def test_next_hold_commits_a_new_object(hold: Hold, conclave_sandbox: Sandbox) -> None:
    with sessions() as session:
        with hold:
            Fence(session, DIALECT).check(hold)
            session.commit()
            session.add(Account(id=2, balance=0))
        with conclave_sandbox.client.lock(hold.name) as second, Fence(session, DIALECT).transaction(second):
            pay(session)
    sql("DELETE FROM account WHERE id = 2")
    assert booked() == (10, 1)


# The database rejects the holder, which knows of no loss.
@pytest.mark.parametrize("core", [False, True])
@pytest.mark.parametrize("statement", ["UPDATE account SET balance = 10", "SELECT 1"])
def test_later_transaction_checks_the_row(hold: Hold, core: bool, statement: str) -> None:
    with engine.connect() if core else sessions() as owner:
        Fence(owner, DIALECT).check(hold)
        owner.commit()
        owner.execute(text("SELECT 1"))
        sql("UPDATE conclave_fence SET token = token + 1")
        with pytest.raises(OriginMismatch):
            owner.execute(text(statement))
            owner.commit()
    sql("DELETE FROM conclave_fence")
    assert booked() == (0, 0)


def test_later_transaction_delays_a_successor_after_its_first_write(hold: Hold) -> None:
    probe = "SELECT count(*) FROM (SELECT id FROM conclave_fence FOR UPDATE SKIP LOCKED) AS free"
    with sessions() as session:
        Fence(session, DIALECT).check(hold)
        session.commit()
        account, rows = session.get_one(Account, 1), sql("SELECT count(*) FROM conclave_fence")
        assert sql(probe) == rows
        with suppress(KeyError), session.begin_nested():
            account.balance = 5
            session.flush()
            raise KeyError
        assert sql(probe) == rows - 1
        pay(session)
        session.commit()
    assert booked() == (10, 1)


@pytest.mark.parametrize("end", ["commit", "rollback", "close", "connection", "statement"])
def test_end_inside_the_block(hold: Hold, end: str) -> None:
    with (
        sessions() as session,
        pytest.raises(Error, match="inside"),
        Fence(session, DIALECT).transaction(hold),
    ):
        pay(session)
        if end == "connection":
            session.connection().commit()
        elif end == "statement":
            session.connection().exec_driver_sql("ROLLBACK")
        else:
            getattr(session, end)()
        pay(session)
    assert booked() == (0, 0)


def test_write_after_the_block(hold: Hold) -> None:
    with pytest.raises(Exception, match="closed transaction"), sessions.begin() as session:
        with Fence(session, DIALECT).transaction(hold):
            account = session.get_one(Account, 1)
        account.balance = 5
    assert booked() == (0, 0)


def test_objects_from_before_the_fence(hold: Hold) -> None:
    with sessions() as session:
        account = session.get_one(Account, 1)
        sql("UPDATE account SET balance = 1")
        with Fence(session, DIALECT).transaction(hold):
            account.balance += 10
        account.balance += 10
        with pytest.raises(InvalidArgument, match="reads without the fence"):
            Fence(session, DIALECT).check(hold)
    assert booked() == (11, 0)


@pytest.mark.skipif(__version__ == "2.0.0", reason="a derived engine's connections accept no listeners")
def test_snapshot_from_before_the_fence(hold: Hold) -> None:
    with Session(engine.execution_options(isolation_level="REPEATABLE READ")) as session:
        fence = Fence(session, DIALECT)
        session.get(Account, 1)
        with pytest.raises(InvalidArgument, match="call `advance`"), fence.transaction(hold):
            pay(session)
        fence.advance(hold)
        session.get(Account, 1)
        with fence.transaction(hold):
            pay(session)
    assert booked() == (10, 1)


def test_connection_and_scoped_session(hold: Hold) -> None:
    with engine.begin() as connection:
        Fence(connection, DIALECT).check(hold)
        connection.execute(update(Account).values(balance=1))
    sql("DELETE FROM conclave_fence")
    with engine.connect() as connection, Fence(connection, DIALECT).transaction(hold):
        Outbox().add(connection, "receipts", "1")
    with Fence(scoped_session(sessions), DIALECT).transaction(hold) as session:
        pay(session)
    assert booked() == (11, 2)


def test_session_in_the_transaction_of_a_test(hold: Hold) -> None:
    with engine.connect() as connection, connection.begin() as outer:
        with Session(connection, join_transaction_mode="create_savepoint") as session:
            for _ in range(2):
                with Fence(session, DIALECT).transaction(hold):
                    pay(session)
            assert session.get_one(Account, 1).balance == 20
        outer.rollback()
    assert booked() == (0, 0)


def test_connection_of_a_session(hold: Hold) -> None:
    with sessions() as session, pytest.raises(InvalidArgument, match="pass the session"):
        Fence(session.connection(), DIALECT).check(hold)
    with (
        engine.connect() as connection,
        pytest.raises(InvalidArgument, match="pass the session"),
        Fence(connection, DIALECT).transaction(hold),
    ):
        pay(session := Session(connection))
    assert booked() == (0, 0)


def test_connection_in_the_binds_of_a_session(hold: Hold) -> None:
    with (
        engine.connect() as connection,
        Session(binds={Account: connection}),
        pytest.raises(InvalidArgument, match="pass the session"),
    ):
        Fence(connection, DIALECT).check(hold)


def test_detached_object(hold: Hold) -> None:
    with sessions() as session:
        account = session.get_one(Account, 1)
    with sessions.begin() as session:
        pay(session)
    for attach in (Session.add, Session.delete):
        with (
            sessions() as session,
            Fence(session, DIALECT).transaction(hold),
            pytest.raises(InvalidArgument, match="before the fence"),
        ):
            attach(session, account)
    with sessions() as session:
        session.add(account)
        with Fence(session, DIALECT).transaction(hold):
            account.balance += 1
    assert booked() == (11, 1)


def test_version_counter_still_detects_a_conflict(hold: Hold) -> None:
    class Versioned:
        pass

    registry().map_imperatively(Versioned, Account.__table__, version_id_col=Account.__table__.c.balance)
    with sessions(expire_on_commit=False) as session:
        versioned = session.get_one(Versioned, 1)
        session.commit()
        with sessions.begin() as other:
            pay(other)
        with pytest.raises(StaleDataError), Fence(session, DIALECT).transaction(hold):
            session.delete(versioned)
    assert booked() == (10, 1)


def test_session_with_only_binds(hold: Hold) -> None:
    with Session(binds={Account: engine}) as session, Fence(session, DIALECT).transaction(hold):
        pay(session)
    assert booked() == (10, 1)


# Promise R8.
@pytest.mark.parametrize(
    "write",
    [
        "UPDATE account SET balance = 1",
        "/* tag */ delete FROM account",
        "WITH changed AS (UPDATE account SET balance = 1 RETURNING id) SELECT * FROM changed",
    ],
)
def test_second_connection_only_reads(hold: Hold, write: str) -> None:
    with Session(other) as session, other.connect() as earlier, Fence(session, DIALECT).transaction(hold):
        earlier.execute(text("WITH a AS (SELECT '(update it)' AS b) SELECT * FROM a"))
        with pytest.raises(InvalidArgument, match="not fenced"):
            earlier.execute(text(write))
        with pytest.raises(InvalidArgument, match="not fenced"), Session(other.execution_options()) as helper:
            pay(helper)
    assert booked() == (0, 0)


def test_second_connection_beside_the_fence(hold: Hold, conclave_sandbox: Sandbox) -> None:
    def pay_with(bind: Engine) -> None:
        with Session(bind) as session, session.begin():
            pay(session)

    with Session(other) as session:
        with Fence(session, DIALECT).transaction(hold), ThreadPoolExecutor(1) as thread:
            pay_with(engine)
            thread.submit(pay_with, other).result()
            pay_as_successor("another lock", conclave_sandbox)
        pay_with(other)
        Fence(session, DIALECT).check(hold)
        session.rollback()
        pay_with(other)
    assert booked() == (50, 5)


# Promise R8.
@pytest.mark.skipif(DIALECT != "postgres", reason="the asyncio driver is asyncpg")
def test_second_connection_with_asyncio(hold: Hold) -> None:
    async def main() -> None:
        engine, begun = asyncio_engine(), asyncio.Event()

        async def add() -> None:
            await begun.wait()
            async with engine.begin() as connection:
                await connection.execute(update(Account).values(balance=Account.balance + 10))

        beside = asyncio.create_task(add())
        async with AsyncSession(engine) as session, Fence(session, DIALECT).transaction(hold):
            begun.set()
            await beside
            for helper in (add(), asyncio.create_task(add())):
                with pytest.raises(InvalidArgument, match="not fenced"):
                    await helper
        await add()
        await engine.dispose()

    asyncio.run(main())
    assert booked() == (20, 0)


def test_version_without_a_private_attribute(hold: Hold, monkeypatch: pytest.MonkeyPatch) -> None:
    with sessions() as session, session.begin() as transaction, monkeypatch.context() as patch:
        patch.delattr(transaction, "_connections")
        with pytest.raises(Error, match="not support this version"):
            Fence(session, DIALECT).check(hold)


def test_rejected_uses(hold: Hold) -> None:
    for wrong in (engine, sessions):
        with pytest.raises(InvalidArgument, match="pass a session"):
            Fence(wrong, DIALECT)
    with sessions() as session:
        pooled = session.connection().connection
        for beneath in (pooled, pooled.driver_connection):
            with (
                pytest.raises(InvalidArgument, match="belongs to an ORM"),
                Fence(beneath, DIALECT).transaction(hold),
            ):
                pay(session)
        with pytest.raises(InvalidArgument, match="savepoint"), session.begin_nested():
            Fence(session, DIALECT).check(hold)
    with Session(observer) as session:
        with pytest.raises(InvalidArgument, match="autocommit"):
            Fence(session, DIALECT).check(hold)
        with pytest.raises(InvalidArgument, match="autocommit"):
            pay(session)
    session = Session(engine, binds={Account: observer})
    with pytest.raises(InvalidArgument, match="second database"), Fence(session, DIALECT).transaction(hold):
        pay(session)
    assert booked() == (0, 0)


@pytest.mark.skipif(DIALECT != "postgres", reason="the asyncio driver is asyncpg")
def test_asyncio(hold: Hold) -> None:
    async def main() -> None:
        engine = asyncio_engine()

        async def add(fail: bool) -> None:
            async with AsyncSession(engine) as session, session.begin():
                await Fence(session, DIALECT).check_async(hold)
                await Outbox().add_async(session, "receipts", "1")
                if fail:
                    await session.rollback()

        await asyncio.gather(add(False), add(True), add(False))
        async with AsyncSession(engine) as session:
            beneath = (await (await session.connection()).get_raw_connection()).driver_connection
            with pytest.raises(InvalidArgument, match="autocommit"):
                await Outbox().add_async(beneath, "receipts", "1")
            with pytest.raises(InvalidArgument, match="check_async"):
                Fence(session, DIALECT).check(hold)
            await Outbox().add_async(session, "receipts", "rolled back")
        sql("UPDATE conclave_fence SET origin = 'default'")
        with pytest.raises(OriginMismatch):
            await add(False)
        sql("DELETE FROM conclave_fence")
        await engine.dispose()

    asyncio.run(main())
    assert booked() == (0, 2)


# Promise R8.
@pytest.mark.skipif(DIALECT != "postgres", reason="the asyncio driver is asyncpg")
def test_later_transaction_with_asyncio(hold: Hold, conclave_sandbox: Sandbox) -> None:
    async def main() -> None:
        engine = asyncio_engine()
        async with AsyncSession(engine) as session:
            with pytest.raises(Stale), hold:
                await Fence(session, DIALECT).check_async(hold)
                await session.commit()
                await session.run_sync(pay_directly)
                await session.commit()
                account = await session.get_one(Account, 1)
                succeed(hold, conclave_sandbox)
                account.balance += 10
                await session.commit()
            await session.rollback()
            await session.run_sync(pay_directly)
            await session.commit()
        await engine.dispose()

    def pay_directly(session: Session) -> None:
        session.get_one(Account, 1).balance += 10

    asyncio.run(main())
    assert booked() == (120, 0)
