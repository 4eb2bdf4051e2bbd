"""The clock for deadlines, and the pauses between retries."""

import random
import sys
import time

# These clocks keep running while the machine is suspended.
if sys.platform == "linux":

    def now() -> float:
        return time.clock_gettime(time.CLOCK_BOOTTIME)

elif sys.platform == "darwin":

    def now() -> float:
        return time.clock_gettime(time.CLOCK_MONOTONIC)

else:
    now = time.monotonic

MAX_SLEEP = 1.0
"""Timers stop during a suspend, so a thread that guards a deadline reads the clock this often."""

jitter = random.SystemRandom()
"""Independent of the application's seed, and different in the child of a fork."""


def margin(ttl: float) -> float:
    """Returns how long before the server's deadline a hold ends in the client."""
    return min(ttl / 10, max(1.0, ttl / 100 + 0.1))


def slack(ttl: float) -> float:
    """Returns the part of the margin that remains if the rates of the clocks differ by 1 %."""
    return margin(ttl) - ttl / 100


class Backoff:
    """Exponential backoff with jitter, from 25 ms to 1 s. The first `free` failures cost no pause."""

    def __init__(self, free: int = 0) -> None:
        self.free = free
        self.failures = 0

    def next(self) -> float:
        self.failures += 1
        doublings = self.failures - self.free - 1
        if doublings < 0:
            return 0.0
        return min(0.025 * 2.0 ** min(doublings, 6), 1.0) * jitter.uniform(0.5, 1)
