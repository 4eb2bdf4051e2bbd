"""Counters."""

from . import api
from ._call import Caller
from ._steps import blocking
from ._values import check_count, check_name, number


class Counter:
    """An atomic 64-bit integer that starts at 0."""

    def __init__(self, caller: Caller, name: str) -> None:
        self.name = check_name("counter", name)
        self._caller = caller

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
