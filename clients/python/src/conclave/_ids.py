"""Request IDs, which make retries idempotent."""

import itertools
import os
from collections.abc import Callable

from . import api

_MAX_LAG = 1024


class _Series:
    """The requests of one client ID."""

    def __init__(self) -> None:
        self.client = os.urandom(12).hex()
        self.sequences = itertools.count(1)
        self.issued = 0  # at most the highest sequence
        self.open: dict[object, int] = {}


class RequestIDs:
    """Issues IDs, and tracks the lowest one that is still open.

    Like Signal, it takes no lock, because a signal handler or the garbage collector may make a call.
    """

    def __init__(self) -> None:
        self._series = _Series()

    def retire(self, used: api.RequestId) -> None:
        """Makes later requests use another client ID than that of an earlier one."""
        if self._series.client == used["client"]:
            self._series = _Series()

    def begin(self) -> tuple[api.RequestId, Callable[[], None]]:
        """Returns a new ID, and the function to call once it will not be sent again."""
        series, key = self._series, object()
        series.open[key] = series.issued + 1  # a lower bound, so that no later request declares it done
        series.open[key] = series.issued = sequence = next(series.sequences)
        lowest = min(series.open.copy().values())

        def end() -> None:
            series.open.pop(key, None)

        request_id: api.RequestId = {"client": series.client, "sequence": sequence, "doneBelow": lowest}
        if sequence - lowest >= _MAX_LAG - 1:
            self.retire(request_id)
        return request_id, end
