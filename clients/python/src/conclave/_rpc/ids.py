"""Request IDs, which make retries idempotent."""

import itertools
import os
from collections.abc import Callable

from .. import api

_MAX_LAG = 1024


class _Series:
    """The requests of one client ID."""

    def __init__(self) -> None:
        self.client = os.urandom(12).hex()
        self.sequences = itertools.count(1)
        self.lowest = 1  # the lowest sequence number that is open
        self.ended: dict[int, bool] = {}  # the caller that removes `lowest` advances it


class RequestIDs:
    """Issues IDs, and tracks the lowest ID that is still open.

    Like Signal, it takes no lock, because a signal handler or the garbage collector may make a call.
    """

    def __init__(self) -> None:
        self._series = _Series()

    def retire(self, used: api.RequestId) -> None:
        """Makes later requests use another client ID than the ID in `used`."""
        if self._series.client == used["client"]:
            self._series = _Series()

    def begin(self) -> tuple[api.RequestId, Callable[[], None]]:
        """Returns a new ID, and the function to call once it will not be sent again."""
        series = self._series
        sequence = next(series.sequences)
        while series.ended.pop(lowest := series.lowest, False):
            series.lowest = lowest + 1

        def end() -> None:
            if sequence >= series.lowest:
                series.ended[sequence] = True

        request_id: api.RequestId = {"client": series.client, "sequence": sequence, "doneBelow": lowest}
        if sequence - lowest >= _MAX_LAG - 1:
            self.retire(request_id)
        return request_id, end
