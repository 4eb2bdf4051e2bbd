import os
import time

from django_tasks import task

_starts = os.open(os.environ["STARTS"], os.O_RDWR)


@task  # type: ignore[untyped-decorator]
def report() -> None:
    """Writes when it has started, by a clock that all processes share."""
    os.write(_starts, f"{time.monotonic()}\n".encode())
