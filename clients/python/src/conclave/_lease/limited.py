"""What holds and terms have, but rounds do not: a time limit."""

import math
from typing import Any

from .. import api
from .._rpc.call import call
from .._runtime.clock import now
from .._runtime.signal import interrupted_by
from .._runtime.steps import blocking
from .._values import Seconds, check_seconds, to_duration
from ..errors import Error
from .tenure import NOT_HELD, Tenure


def limit_field(time_limit: Seconds | None) -> dict[str, Any]:
    """Returns the field of a request for a time limit."""
    return {"timeLimit": to_duration(time_limit, "time_limit")} if time_limit else {}


class Limited(Tenure):
    """A hold or a term."""

    @blocking
    async def extend(self, *, timeout: Seconds | None = None) -> None:
        """Restarts the `time_limit`, if there is one. Raises LockLost if it was lost.

        Without a `timeout`, it retries for as long as the grant lasts.
        """
        deadline = math.inf if timeout is None else now() + check_seconds("timeout", timeout, 0.001)
        self.check()
        request = api.ExtendTimeLimitRequest(grants=[key.message() for key in self._keys])
        try:
            with interrupted_by(self._grant.ended):
                await call(self._core, api.EXTEND_TIME_LIMIT, request, deadline)
        except Error as error:
            if error.reason in NOT_HELD:
                await self._verify()  # it raises the loss with its cause
            raise
