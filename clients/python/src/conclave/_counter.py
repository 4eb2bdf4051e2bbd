"""Counters."""

from typing import Any, cast

from . import api
from ._lease.lease import Lease
from ._lease.tenure import Ask, Source
from ._lease.waits import wait_fields
from ._runtime.signal import Stop, signal_of
from ._runtime.steps import blocking
from ._values import Seconds, check_count, check_name, check_seconds, number
from .errors import Conflict, WaitTimeout


class _Await(Ask[api.AwaitCounterRequest, api.AwaitCounterResponse]):
    method = api.AWAIT_COUNTER

    def __init__(self, lease: Lease, name: str, at_least: int) -> None:
        super().__init__(lease, f"counter {name!r}")
        self._waiter = {"name": name, "leaseId": lease.id, "atLeast": at_least, "separate": True}

    def request(self, wait: dict[str, Any]) -> api.AwaitCounterRequest:
        return cast(api.AwaitCounterRequest, self._waiter | wait)


class Counter:
    """An atomic 64-bit integer that starts at 0."""

    def __init__(self, source: Source, name: str) -> None:
        self.name = check_name("counter", name)
        self._source = source
        self._caller = source.caller

    @blocking
    async def get(self) -> int:
        """Returns the value."""
        response = await self._caller(api.GET_COUNTER, api.GetCounterRequest(name=self.name))
        return number(response.get("counter", {}), "value")

    @blocking
    async def add(self, delta: int = 1, *, min: int | None = None, max: int | None = None) -> int:
        """Returns the new value. Raises Conflict, and changes nothing, if it would be out of bounds."""
        request: api.AddCounterRequest = {"name": self.name, "delta": delta}
        if min is not None:
            request["min"] = min
        if max is not None:
            request["max"] = max
        return number(await self._caller(api.ADD_COUNTER, request), "after")

    @blocking
    async def set(self, value: int, *, if_value: int | None = None) -> None:
        """Sets the value. Raises Conflict if `if_value` is given and is not the current one."""
        request: api.SetCounterRequest = {"name": self.name, "value": value}
        if if_value is not None:
            request["ifValue"] = if_value
        await self._caller(api.SET_COUNTER, request)

    @blocking
    async def take_ids(self, count: int = 1) -> range:
        """Returns the next numbers, which are never issued again."""
        taken = await self._caller(
            api.TAKE_IDS, api.TakeIdsRequest(name=self.name, count=check_count("count", count))
        )
        return range(number(taken, "first"), number(taken, "last") + 1)

    @blocking
    async def wait(self, at_least: int, *, timeout: Seconds | None = None, stop: Stop | None = None) -> int:
        """Waits until the value is `at_least` or more, and returns it. Raises WaitTimeout after `timeout`."""

        async def send(ask: _Await, left: float | None) -> int:
            fields, wait, deadline = wait_fields(left, self._caller.deadline())
            try:
                response, _ = await ask.run(ask.request(fields), wait, deadline)
            except Conflict as error:  # the timeout was 0
                raise WaitTimeout(str(error), info=error.info) from None
            ask.leave_session()
            return number(response, "value")

        seconds = None if timeout is None else check_seconds("timeout", timeout)
        return await self._source.wait(
            lambda lease: _Await(lease, self.name, at_least), send, seconds, signal_of(stop)
        )

    @blocking
    async def delete(self, *, prefix: bool = False, force: bool = False) -> int:
        """Deletes the counter, or all whose names start with its name. Returns their number.

        A counter that has issued IDs would issue them again, so it is kept unless an administrator passes
        `force`. Without `prefix`, that raises Conflict.
        """
        request, deleted = api.DeleteCountersRequest(name=self.name, prefix=prefix, force=force), 0
        while True:
            step = await self._caller.about(f"counter {self.name!r}", api.DELETE_COUNTERS, request)
            if number(step, "kept") and not prefix:
                raise Conflict(f"counter {self.name!r} has issued IDs; pass force=True", "WRONG_STATE")
            deleted += number(step, "deleted")
            if not step.get("next"):
                return deleted
            request["after"] = step["next"]
