"""The queue of plain HTTP requests."""

import math
import threading
import time
from collections.abc import Callable
from typing import Any

from conclave._runtime.scheduler import Scheduler
from conclave._runtime.threads import Threads
from conclave._transport.exchange import Exchange
from conclave._transport.plain import PlainCarrier
from conftest import PATIENCE, until


class SlowHandshakes:
    """A transport whose requests connect only once `proceed` is set."""

    url = "test"

    def __init__(self) -> None:
        self.tokens: list[str] = []
        self.proceed = threading.Event()

    def post(self, *args: Any) -> tuple[Any, str]:
        connected: Callable[[], object] = args[-1]
        self.tokens.append(args[2])
        self.proceed.wait()
        connected()
        return {}, ""


def test_few_waits_connect_at_once_and_the_others_get_the_newest_token() -> None:
    transport, threads = SlowHandshakes(), Threads()
    carrier = PlainCarrier(transport, threads, Scheduler(threads), 128, paced=True)
    carrier.fresh_token = lambda: "new"
    exchanges = [Exchange("call", b"", math.inf) for _ in range(100)]
    for exchange in exchanges:
        carrier.submit(exchange, "old", math.inf, True, 1)
    until(lambda: len(transport.tokens) >= 8)
    time.sleep(0.2)
    connecting = len(transport.tokens)
    transport.proceed.set()
    assert all(exchange.ended.wait(PATIENCE) for exchange in exchanges)
    assert connecting < 50 and transport.tokens[50:] == ["new"] * 50
    threads.close(PATIENCE)
