"""An asyncio queue worker whose jobs block, and that exits when too many of them hang."""

import asyncio
import os
import sys
import time

import conclave


async def handle(job: conclave.aio.Job) -> None:
    await asyncio.to_thread(time.sleep, float(job.text))


async def main() -> None:
    async with conclave.aio.Client(release_on_disconnect=0.1) as client:
        try:
            await client.queue("example/sleeps").work(handle, concurrency=4)
        except conclave.HandlersAbandoned as error:
            print(error, file=sys.stderr, flush=True)
            os._exit(1)  # asyncio.run and sys.exit would wait for the threads that hang


if __name__ == "__main__":
    asyncio.run(main())
