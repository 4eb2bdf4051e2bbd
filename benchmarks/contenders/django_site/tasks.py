import os
import time

from django_tasks import task


@task  # type: ignore[untyped-decorator]
def report() -> None:
    """Writes when it has started, by a clock that all processes share."""
    os.write(int(os.environ["STARTS"]), f"{time.monotonic()}\n".encode())
