"""Books payments with SQLAlchemy or Django. ../orms_test.go has the protocol."""

import asyncio
import json
import os
import sys
from contextlib import nullcontext, suppress
from typing import Any

from bank.models import Account as DjangoAccount
from django.db import close_old_connections, connection, transaction
from models import Account, asyncio_engine, blocking_engine
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

import conclave
import conclave.aio
from conclave.sql import Fence, Outbox, Stale

STYLE = sys.argv[1]
WRITE = "UPDATE account SET balance = 10"
DIALECT: Any = os.environ["DATABASE_URL"].partition(":")[0]
client, engine = conclave.Client(), blocking_engine()


def respond(**response: str) -> None:
    print(json.dumps(response), flush=True)


def pause() -> bool:
    """Returns whether to wait for the loss of the hold."""
    respond(value="read")
    return bool(json.loads(input())["op"] == "await loss")


def with_sqlalchemy(name: str, ttl: float, idle: float) -> None:
    with client.lock(name, ttl=ttl) as hold, Session(engine) as session, session.begin():
        Fence(session, DIALECT, idle_timeout=idle).check(hold)
        Outbox().add(session, "receipts", "1")
        session.get_one(Account, 1).balance += 10
        if pause():
            hold.lost.wait()


async def with_asyncio(name: str, ttl: float, idle: float) -> None:
    engine = asyncio_engine()
    async with conclave.aio.Client() as client, AsyncSession(engine) as session:
        # A block would be canceled at an arbitrary point, which can leave the outcome unknown.
        hold = await client.lock(name, ttl=ttl).acquire()
        async with Fence(session, DIALECT, idle_timeout=idle).transaction(hold):
            await Outbox().add_async(session, "receipts", "1")
            (await session.get_one(Account, 1)).balance += 10
            if pause():
                await hold.lost.wait()
    await engine.dispose()


def with_django(name: str, ttl: float, idle: float) -> None:
    close_old_connections()
    outer = transaction.atomic() if STYLE == "django-atomic" else nullcontext()
    with (
        client.lock(name, ttl=ttl) as hold,
        outer,
        Fence(connection, DIALECT, idle_timeout=idle).transaction(hold),
    ):
        Outbox().add(connection, "receipts", "1")
        account = DjangoAccount.objects.get(id=1)
        if pause():
            hold.lost.wait()
        account.balance += 10
        account.save()


def race(name: str, ttl: float, fail: bool) -> None:
    """../end_test.go describes this. A session or a connection of Django belongs to one thread."""
    close_old_connections()
    with client.lock(name, ttl=ttl) as hold, Session(engine) as session:
        on_django = STYLE.startswith("django")
        outer = transaction.atomic() if STYLE == "django-atomic" else nullcontext()

        def write_twice(target: Any) -> None:
            for _ in range(2):
                with suppress(Exception):
                    target.execute(WRITE if on_django else text(WRITE))

        try:
            with outer, Fence(connection if on_django else session, DIALECT).transaction(hold) as target:
                respond(value="sequential")
                input()
                if fail:
                    respond()
                    raise RuntimeError("rolled back")
                write_twice(target)
        finally:
            if fail:
                write_twice(target)


async def race_with_asyncio(name: str, ttl: float, fail: bool) -> None:
    async def write_twice() -> None:
        for _ in range(2):
            with suppress(Exception):
                await session.execute(text(WRITE))

    engine, work = asyncio_engine(), None
    async with conclave.aio.Client() as client, AsyncSession(engine) as session:
        hold = await client.lock(name, ttl=ttl).acquire()
        try:
            async with Fence(session, DIALECT).transaction(hold):
                if fail:
                    work = asyncio.create_task(write_twice())
                respond()
                await asyncio.to_thread(input)
                if fail:
                    respond()
                    raise RuntimeError("rolled back")
                await write_twice()
        finally:
            if work:
                await work


while request := json.loads(input()):
    arguments = request["name"], request["ttl"] / 1000, request["idle"] / 1000
    try:
        if request["op"] == "race" and STYLE == "sqlalchemy-asyncio":
            asyncio.run(race_with_asyncio(*arguments[:2], request["kind"] == "fail"))
        elif request["op"] == "race":
            race(*arguments[:2], request["kind"] == "fail")
        elif STYLE == "sqlalchemy-asyncio":
            asyncio.run(with_asyncio(*arguments))
        else:
            (with_sqlalchemy if STYLE == "sqlalchemy" else with_django)(*arguments)
        respond()
    except conclave.LostAfterBlock:
        respond()
    except Exception as error:
        respond(error=repr(error), kind="stale" if isinstance(error, Stale) else "")
