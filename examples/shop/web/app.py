"""The shop's web service. It books each payment once, and orders its receipt in the same transaction."""

import json
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated, Any

from fastapi import FastAPI, HTTPException, Path, Query, Request
from fastapi.responses import JSONResponse
from sqlalchemy import BigInteger, create_engine, make_url
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import conclave
from conclave.sql import Fence, Outbox

ADDRESS = os.environ["ADDRESS"]
NAME = r"^[A-Za-z0-9_.-]{1,64}$"
PaymentID = Annotated[str, Path(pattern=NAME)]


class Model(DeclarativeBase):
    pass


class Account(Model):
    __tablename__ = "accounts"
    id: Mapped[str] = mapped_column(primary_key=True)
    balance: Mapped[int] = mapped_column(BigInteger)


class Payment(Model):
    __tablename__ = "payments"
    id: Mapped[str] = mapped_column(primary_key=True)
    account: Mapped[str]
    cents: Mapped[int] = mapped_column(BigInteger)


url = make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg")
engine = create_engine(url, pool_pre_ping=True, connect_args={"target_session_attrs": "read-write"})
client = conclave.Client(release_on_disconnect=0.5)
outbox = Outbox()


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    with client:  # closing it removes the instance
        check = f"http://{ADDRESS}/healthz"
        client.register(
            "web", ADDRESS, id=ADDRESS, background=True, check=check, check_every=2
        ).drain_on_signals()
        yield


app = FastAPI(lifespan=lifespan)


@app.exception_handler(conclave.Error)
@app.exception_handler(DBAPIError)
async def try_again(_: Request, error: Exception) -> JSONResponse:
    """The payment may have been booked. Its ID makes the caller's retry safe."""
    logging.warning("a request failed: %s", error)
    return JSONResponse({"detail": "try again"}, 503)


@app.get("/healthz")
async def health() -> str:
    return "ok"


@app.put("/payments/{id}", status_code=204)
def book(
    id: PaymentID,
    account: Annotated[str, Query(pattern=NAME)],
    cents: Annotated[int, Query(ge=-(10**9), le=10**9)],
) -> None:
    with (
        client.lock(f"account/{account}", timeout=10) as hold,
        Session(engine) as session,
        Fence(session, "postgres").transaction(hold),
    ):
        if earlier := session.get(Payment, id):
            if (earlier.account, earlier.cents) != (account, cents):
                raise HTTPException(409, "another payment has this ID")
            return
        row = session.get(Account, account) or Account(id=account, balance=0)
        row.balance += cents
        session.add_all([row, Payment(id=id, account=account, cents=cents)])
        body = json.dumps({"id": id, "account": account, "cents": cents})
        outbox.add(session, "receipts", body, lane=account, dedup_id=id)


@app.get("/payments/{id}/receipt")
def receipt(id: PaymentID) -> Any:
    """Waits for the receipt of a payment that was just booked. The table has the older ones."""
    end = client.queue("receipts").wait(dedup_id=id, expect=True, timeout=10)
    if end.result_loss or not end.result:
        raise HTTPException(410, f"the job is {end.outcome}, and has no result")
    return end.json()
