"""Takes one lock in a loop, for workload/clients.go: contender.py SYSTEM ENDPOINT."""

import os
import sys
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

WORK_SECONDS = 0.001


def connect(system: str, endpoint: str) -> Callable[[str], AbstractContextManager[Any]]:
    if system == "redis":
        import redis

        client = redis.Redis.from_url(endpoint.replace("http:", "redis:"))
        return lambda name: client.lock(name, timeout=10)
    import conclave

    return conclave.Client([endpoint]).lock


def main() -> None:
    lock, pid = connect(sys.argv[1], sys.argv[2]), os.getpid()
    while True:
        began = time.monotonic_ns()
        with lock("one"):
            os.write(1, b"enter %d %d\n" % (pid, time.monotonic_ns() - began))
            time.sleep(WORK_SECONDS)
            os.write(1, b"leave %d 0\n" % pid)
        time.sleep(WORK_SECONDS)


if __name__ == "__main__":
    main()
