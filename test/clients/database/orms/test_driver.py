"""The two steps, several holds, and the limits of a job, on a driver's connection."""

import asyncio
import sqlite3
from hashlib import sha256
from typing import Any

import asyncpg
import pytest
from sqlalchemy.ext.asyncio import create_async_engine

from conclave import Error, Hold, InvalidArgument, LockLost, aio
from conclave._runtime.log import log
from conclave.sql import Fence, Outbox, Stale
from conclave.testing import Sandbox
from conftest import DIALECT, booked, observer, sql

YEAR = 366 * 86400


def test_two_steps(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    fence, cursor = Fence(raw, DIALECT), raw.cursor()
    cursor.execute("BEGIN")
    with pytest.raises(InvalidArgument, match="call `advance`"):
        fence.check(hold)
    with pytest.raises(InvalidArgument, match="already in a transaction"):
        fence.advance(hold)
    cursor.execute("ROLLBACK")
    fence.advance(hold)
    with pytest.raises(InvalidArgument, match="autocommit"):
        fence.check(hold)
    cursor.execute("BEGIN")
    fence.check(hold)
    with pytest.raises(Exception, match=r"(?i)lock"):
        sql("SELECT token FROM conclave_fence FOR UPDATE NOWAIT")
    conclave_sandbox.break_lock(hold.name)
    assert hold.lost.wait(60)
    with pytest.raises(Stale):
        fence.check(hold)
    cursor.execute("ROLLBACK")


def test_warning_about_an_untested_driver(raw: Any, caplog: pytest.LogCaptureFixture) -> None:
    for connection in (raw, sqlite3.connect(":memory:"), sqlite3.connect(":memory:")):
        Fence(connection, DIALECT if connection is raw else "mysql")
    log.flush(60)
    (warning,) = (message for message in caplog.messages if "not tested" in message)
    assert "sqlite3" in warning


@pytest.mark.skipif(DIALECT != "postgres", reason="asyncpg needs PostgreSQL")
def test_asyncpg_after_the_block(hold: Hold) -> None:
    async def main() -> None:
        async with asyncpg.create_pool(min_size=0) as pool, pool.acquire() as conn:
            async with Fence(conn, DIALECT).transaction(hold) as tx:
                assert isinstance(tx, asyncpg.Connection)
                prepared = await tx.prepare("UPDATE account SET balance = 1")
                late = tx.execute("UPDATE account SET balance = 2")

            async def in_task() -> None:
                await prepared.fetch()

            for work in (late, asyncio.create_task(in_task())):
                with pytest.raises(InvalidArgument, match="has ended"):
                    await work
            assert await tx.fetchval("SELECT balance FROM account") == 0  # the block's task owns it

    asyncio.run(main())


@pytest.mark.skipif(DIALECT != "mysql", reason="aiomysql needs MariaDB or MySQL")
@pytest.mark.usefixtures("hold")
def test_largest_body_with_aiomysql() -> None:
    aiomysql, url = pytest.importorskip("aiomysql"), observer.url
    body = bytes(range(256)) * 4096

    async def main() -> None:
        async with aiomysql.connect(host=url.host, port=url.port, user=url.username, db=url.database) as conn:
            await conn.begin()
            await Outbox().add_async(await conn.cursor(aiomysql.DictCursor), "receipts", body)
            await conn.commit()
        engine = create_async_engine(url.set(drivername="mysql+aiomysql"))
        async with engine.begin() as connection:
            for each in (body, b""):
                await Outbox().add_async(connection, "receipts", each)
        await engine.dispose()

    asyncio.run(main())
    assert (
        sql(f"SELECT count(*) FROM conclave_outbox WHERE sha2(body, 256) = '{sha256(body).hexdigest()}'") == 2
    )
    assert sql("SELECT count(*) FROM conclave_outbox WHERE body = ''") == 1


@pytest.mark.skipif(DIALECT != "postgres", reason="psycopg needs PostgreSQL")
def test_pool_that_opens_in_a_lost_block(conclave_sandbox: Sandbox) -> None:
    pools = pytest.importorskip("psycopg_pool")

    async def main() -> None:
        pool = pools.AsyncConnectionPool(min_size=1, open=False)

        async def query() -> None:
            async with pool.connection() as conn:
                await conn.execute("SELECT pg_sleep(60)")

        async with aio.Client() as client:
            with pytest.raises(LockLost):
                async with client.lock("pool"):
                    before = asyncio.all_tasks()
                    await pool.open(wait=True)
                    workers, stray = asyncio.all_tasks() - before, asyncio.create_task(query())
                    conclave_sandbox.break_lock("pool")
                    await asyncio.Event().wait()
            await asyncio.wait([stray])
            assert stray.cancelled() and workers and not any(each.done() for each in workers)
            await pool.resize(2)
            async with pool.connection(10), pool.connection(10):
                pass
        await pool.close()

    asyncio.run(main())


def test_several_holds(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    with conclave_sandbox.client.session(ttl=120) as session:
        more = [session.lock(f"other/{i}").acquire() for i in range(63)]
        with Fence(raw, DIALECT).transaction(hold, *more) as cursor:
            Outbox().add(cursor, "receipts", "1")
        with pytest.raises(Stale), Fence(raw, DIALECT).transaction(hold, *more) as cursor:
            Outbox().add(cursor, "receipts", "1")
            conclave_sandbox.break_lock(more[-1].name)
            assert more[-1].lost.wait(60)
    assert booked() == (0, 1)
    if DIALECT == "mysql":  # the marks do not accumulate
        (cursor := raw.cursor()).execute("SELECT RELEASE_ALL_LOCKS()")
        assert cursor.fetchone() == (128,)


def test_limits_are_those_of_the_server(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    queue = conclave_sandbox.client.queue("receipts")
    edges: list[tuple[str, Any, Any]] = [
        *((name, "é" * 128, "é" * 129) for name in ("group", "lane", "dedup_id")),
        *((name, YEAR, YEAR + 1) for name in ("delay", "retain", "job_timeout")),
        *((name, 86400, 86401) for name in ("backoff", "max_backoff")),
        ("group", "a b", "a\nb"),
        ("job_timeout", 0.1, 0.099),
        ("priority", -1000, 1001),
        ("priority", 1, 1.5),
        ("max_attempts", 1 << 20, (1 << 20) + 1),
        ("headers", {"k": "v" * 4095}, {"k": "v" * 4096}),
        ("headers", {"k": "\n\t"}, {"k": "\r"}),
        ("headers", {"k": ""}, {"": "v"}),
        ("headers", {str(i): "" for i in range(64)}, {str(i): "" for i in range(65)}),
    ]
    with Fence(raw, DIALECT).transaction(hold) as cursor:
        for name, valid, invalid in edges:
            queue.enqueue("x", **{name: valid})
            Outbox().add(cursor, "receipts", "x", **{name: valid})
            with pytest.raises(Error):
                queue.enqueue("x", **{name: invalid})
            with pytest.raises(InvalidArgument, match=name):
                Outbox().add(cursor, "receipts", "x", **{name: invalid})
    assert booked() == (0, len(edges))
