"""The Python worker of the database tests. doc.go has its protocol."""

import asyncio
import inspect
import json
import sys
import threading
import time
from collections.abc import AsyncIterator, Awaitable
from concurrent.futures import Future
from contextlib import asynccontextmanager, suppress
from typing import Any

import aiomysql
import asyncpg
import MySQLdb
import psycopg
import psycopg.rows
import psycopg2
import psycopg_pool
import pymysql
import pymysql.cursors

import conclave
import conclave.aio

OVERLAPPING = 3

Request = dict[str, Any]


async def result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def connect(settings: Request) -> Any:
    """Returns a connection. A style is a driver, and then modes such as "autocommit" or "pool"."""
    driver, *modes = settings["style"].split()
    autocommit, port, database = "autocommit" in modes, settings["port"], settings["database"]
    url = f"postgres://postgres@127.0.0.1:{port}/{database}?sslmode=disable"
    mysql: dict[str, Any] = {"host": "127.0.0.1", "port": port, "user": "root", "autocommit": autocommit}
    match driver:
        case "psycopg" if "pool" in modes:
            return psycopg_pool.ConnectionPool(url, open=False)
        case "psycopg":
            rows = psycopg.rows.dict_row if "dict" in modes else psycopg.rows.tuple_row
            return psycopg.connect(url, autocommit=autocommit, row_factory=rows)
        case "aio-psycopg":
            threshold = 0 if "prepared" in modes else 5
            return await psycopg.AsyncConnection.connect(url, prepare_threshold=threshold)
        case "psycopg2":
            connection = psycopg2.connect(url)
            connection.autocommit = autocommit
            return connection
        case "aio-asyncpg":
            return await (asyncpg.create_pool(url, min_size=0) if "pool" in modes else asyncpg.connect(url))
        case "pymysql":
            cursors = pymysql.cursors.DictCursor if "dict" in modes else pymysql.cursors.Cursor
            return pymysql.connect(database=database, cursorclass=cursors, **mysql)
        case "mysqlclient":
            return MySQLdb.connect(database=database, charset="utf8mb4", **mysql)
        case "aio-aiomysql":
            return await (aiomysql.create_pool if "pool" in modes else aiomysql.connect)(db=database, **mysql)
    raise ValueError(f"unknown driver {driver}")


async def first_value(target: Any, text: str) -> str:
    if hasattr(target, "fetchval"):
        row = await target.fetchrow(text)
    else:
        await result(target.execute(text))
        row = await result(target.fetchone()) if target.description else None
    return str(next(iter(row.values() if isinstance(row, dict) else row))) if row else ""


def respond(value: str = "", error: Exception | None = None) -> None:
    response = {"value": value}
    if error is not None:
        response["error"] = f"{error!r} {getattr(error, '__notes__', '')}"
        if isinstance(error, conclave.sql.Stale | conclave.sql.OriginMismatch):
            response["kind"] = "stale" if isinstance(error, conclave.sql.Stale) else "origin"
    print(json.dumps(response), flush=True)


class Preempted:
    """A connection whose thread is preempted before each statement."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)

    def cursor(self) -> Any:
        time.sleep(0.02)
        return self._connection.cursor()


class Worker:
    settings: Request
    client: Any = None
    connection: Any = None
    hold: Any
    last: Any

    async def serve(self, cursor: Any) -> None:
        """Handles requests until one ends the transaction."""
        while (request := json.loads(await asyncio.to_thread(sys.stdin.readline)))["op"] != "commit":
            if request["op"] == "rollback":
                raise RuntimeError("rolled back")
            try:
                respond(await self.handle(request, cursor) or "")
            except Exception as error:
                if request["escape"]:
                    raise
                respond(error=error)

    async def handle(self, request: Request, cursor: Any) -> str | None:
        match request["op"]:
            case "open":
                await self.open(request)
            case "lock":
                return await self.lock(request)
            case "unlock":
                await result(self.hold.resign() if hasattr(self.hold, "resign") else self.hold.release())
            case "await loss":
                await result(self.hold.lost.wait())
            case "begin":
                block = self.unfenced() if request["unfenced"] else self.fenced(self.connection, request)
                async with block as inner:
                    self.last = inner
                    respond()
                    await self.serve(inner)
            case "enqueue":
                await self.enqueue(request, self.connection if cursor is None else cursor)
            case "late":
                return await first_value(self.last, request["text"])
            case "race":
                await self.race(request)
            case "overlap":
                await self.overlap(request)
            case "compete":
                return str(await self.compete(request))
            case "cancel":
                await self.cancel(request)
            case "sql" if cursor is not None:
                return await first_value(cursor, request["text"])
            case "sql":
                async with self.unfenced() as own:
                    return await first_value(own, request["text"])
            case unknown:
                raise ValueError(f"unknown request {unknown}")
        return None

    @property
    def asynchronous(self) -> bool:
        return bool(self.settings["style"].startswith("aio-"))

    async def open(self, request: Request) -> None:
        for previous in (self.client, self.connection):
            with suppress(Exception):  # there is none, or the test has ended it
                await result(previous.close())
        self.settings = request
        client = conclave.aio.Client if self.asynchronous else conclave.Client
        self.client = client(namespace=request["namespace"])
        self.connection = await connect(request)

    async def lock(self, request: Request) -> str:
        name, kind, ttl = request["name"], request["kind"], request["ttl"] / 1000
        if kind == "election":
            self.hold = await result(self.client.election(name, ttl=ttl).campaign())
        elif kind == "partition":
            self.hold = await self.own(self.client.partitions(name, 1, ttl=ttl))
        else:
            slots = 2 if kind == "semaphore" else None
            lock = self.client.lock(name, ttl=ttl, shared=kind == "shared", slots=slots)
            self.hold = await result(lock.acquire())
        return str(self.hold.token)

    async def own(self, group: Any) -> Any:
        """Returns a partition, whose call lasts until its signal."""
        owned = Future[Any]()

        def work(partition: Any) -> Any:
            owned.set_result(partition)
            return partition.lost.wait()

        async def join() -> None:
            with suppress(conclave.Error):
                await (group.run_each(work) if self.asynchronous else asyncio.to_thread(group.run_each, work))

        self.member = asyncio.create_task(join())
        return await asyncio.wrap_future(owned)

    async def enqueue(self, request: Request, cursor: Any) -> None:
        outbox = conclave.sql.Outbox(
            job_headers=lambda headers: headers.update(hook="hook", own="hook", baggage="b" * 5000)
        )
        add: Any = outbox.add_async if self.asynchronous and request["kind"] != "wrong with" else outbox.add
        name, body = request["name"], bytes.fromhex(request["text"])
        options = {"priority": 5, "group": "group", "max_attempts": 3, "delay": 3600}
        await result(add(cursor, name, body, headers={"own": name}, **options))

    def transaction(self, connection: Any) -> Any:
        idle = self.settings["idle"] / 1000 or None
        fence = conclave.sql.Fence(connection, self.settings["dialect"], idle_timeout=idle)
        return fence.transaction(self.hold)

    @asynccontextmanager
    async def fenced(self, connection: Any, request: Request) -> AsyncIterator[Any]:
        if self.asynchronous != (request["kind"] == "wrong with"):
            async with self.transaction(connection) as cursor:
                yield cursor
        else:
            with self.transaction(connection) as cursor:
                yield cursor

    @asynccontextmanager
    async def unfenced(self) -> AsyncIterator[Any]:
        connection = self.connection
        if hasattr(connection, "fetchval"):
            async with connection.transaction():
                yield connection
            return
        cursor, explicit = await result(connection.cursor()), "autocommit" in self.settings["style"]
        if explicit:
            await result(cursor.execute("BEGIN"))
        try:
            yield cursor
        except Exception:
            await result(cursor.execute("ROLLBACK") if explicit else connection.rollback())
            raise
        await result(cursor.execute("COMMIT") if explicit else connection.commit())

    async def cancel(self, request: Request) -> None:
        async with asyncio.timeout(None) as limit, self.fenced(self.connection, request) as cursor:
            await first_value(cursor, "UPDATE counter SET n = n + 1")
            limit.reschedule(asyncio.get_running_loop().time() + 0.1)
            await first_value(cursor, request["text"])

    async def race(self, request: Request) -> None:
        """end_test.go describes this."""

        async def write_twice(target: Any) -> None:
            for _ in range(2):
                with suppress(Exception):
                    await first_value(target, request["text"])

        def start(target: Any) -> Awaitable[None]:
            if self.asynchronous:
                return asyncio.create_task(write_twice(target))
            if threads:
                return asyncio.create_task(asyncio.to_thread(asyncio.run, write_twice(target)))
            return write_twice(target)

        threads, work = self.settings["style"].startswith("psycopg"), None
        try:
            async with self.fenced(self.connection, request) as cursor:
                if request["kind"] == "fail":
                    work = start(cursor)
                respond("" if self.asynchronous or threads else "sequential")
                await asyncio.to_thread(sys.stdin.readline)
                if work:
                    respond()
                    raise RuntimeError("rolled back")
                await write_twice(cursor)
        finally:
            await result(work)

    async def overlap(self, request: Request) -> None:
        tasks, threads = asyncio.Barrier(OVERLAPPING), threading.Barrier(OVERLAPPING)

        async def in_task(connection: Any) -> None:
            async with self.fenced(connection, request):
                await tasks.wait()

        def in_thread(connection: Any) -> None:
            with self.transaction(connection):
                threads.wait()

        connections = [await connect(self.settings) for _ in range(OVERLAPPING)]
        await asyncio.gather(
            *(in_task(c) if self.asynchronous else asyncio.to_thread(in_thread, c) for c in connections)
        )
        for connection in connections:
            await result(connection.close())

    async def compete(self, request: Request) -> int:
        tasks, threads = asyncio.Barrier(OVERLAPPING), threading.Barrier(OVERLAPPING)
        shared = Preempted(self.connection)

        async def in_task() -> bool:
            with suppress(conclave.InvalidArgument):
                async with self.fenced(self.connection, request):
                    await tasks.wait()
                return True
            await tasks.wait()
            return False

        def in_thread() -> bool:
            threads.wait()
            with suppress(conclave.InvalidArgument):
                with self.transaction(shared):
                    threads.wait()
                return True
            threads.wait()
            return False

        blocks = (
            in_task() if self.asynchronous else asyncio.to_thread(in_thread) for _ in range(OVERLAPPING)
        )
        return sum(await asyncio.gather(*blocks))


asyncio.run(Worker().serve(None))
