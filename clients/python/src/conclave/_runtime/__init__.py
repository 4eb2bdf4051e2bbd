"""The primitives that know nothing of Conclave's protocol: clocks, threads, forks, logging and cancellation.

Start with `steps`, which lets one coroutine serve blocking code, asyncio and the background thread, and
with `signal`, which interrupts it.
"""
