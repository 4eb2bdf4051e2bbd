"""A FastAPI service that registers itself, and drains before uvicorn closes its port.

ADDRESS=10.0.0.7:8000 uvicorn fastapi_app:app --host 10.0.0.7 --port 8000
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import FastAPI
from fastapi.responses import PlainTextResponse

import conclave

ADDRESS = os.environ["ADDRESS"]

client = conclave.aio.Client()


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with client:  # closing it removes the instance
        web = await client.register(
            "web",
            ADDRESS,
            id=ADDRESS,  # with --workers, one of the processes registers it
            background=True,
            check=f"http://{ADDRESS}/healthz",
            check_every=2,
        )
        web.drain_on_signals()
        yield


app = FastAPI(lifespan=lifespan, default_response_class=PlainTextResponse)


@app.get("/healthz")
async def health() -> str:
    return "ok"


@app.post("/invoices/{number}")
async def send_invoice(number: int) -> str:
    async with client.lock(f"invoice/{number}", timeout=10) as hold:
        await client.put(f"invoice/{number}/state", "sent", guard=hold)
    return ADDRESS
