"""An elected scheduler: of all copies, only the leader enqueues a job every second."""

import asyncio
import signal
import socket
import sys
from contextlib import suppress

import conclave
from conclave.txn import Enqueue


async def schedule(client: conclave.aio.Client) -> None:
    async def lead(term: conclave.aio.Term) -> None:  # canceled when the term is lost
        while True:
            try:
                result = await client.txn(then=[Enqueue("example/reports", "daily")], guard=term)
                print(f"enqueued job {result.results[0]} in term {term.token}", flush=True)
            except (conclave.Unavailable, conclave.OutcomeUnknown) as error:
                print(f"skipping a job: {error}", file=sys.stderr)
            await asyncio.sleep(1)

    await client.election("example/scheduler").run(lead, socket.gethostname())


async def main() -> None:
    async with conclave.aio.Client(exit_on_loss=True, release_on_disconnect=0.1) as client:
        task = asyncio.create_task(schedule(client))
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        with suppress(asyncio.CancelledError):
            await task


if __name__ == "__main__":
    asyncio.run(main())
