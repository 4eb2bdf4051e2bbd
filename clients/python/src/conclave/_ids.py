"""Request IDs, which make retries idempotent."""

import os
import threading
from collections.abc import Callable

from . import api

_MAX_LAG = 1024


class RequestIDs:
    """Issues IDs, and tracks the lowest one that is still open."""

    def __init__(self) -> None:
        self._lock = threading.Lock()  # protects the fields below
        self._restart()

    def _restart(self) -> None:
        self._client = os.urandom(12).hex()
        self._sequence = 0
        self._open: dict[int, None] = {}  # in ascending order

    def retire(self, used: api.RequestId) -> None:
        """Makes later requests use another client ID than that of an earlier one."""
        with self._lock:
            if self._client == used["client"]:
                self._restart()

    def begin(self) -> tuple[api.RequestId, Callable[[], None]]:
        """Returns a new ID, and the function to call once it will not be sent again."""
        with self._lock:
            if self._open and self._sequence - next(iter(self._open)) >= _MAX_LAG:
                self._restart()
            sequence = self._sequence = self._sequence + 1
            client, pending = self._client, self._open
            pending[sequence] = None
            lowest = next(iter(pending))

        def end() -> None:
            with self._lock:
                pending.pop(sequence, None)

        return {"client": client, "sequence": sequence, "doneBelow": lowest}, end
