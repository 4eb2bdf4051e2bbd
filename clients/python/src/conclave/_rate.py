"""Rate limits."""

from functools import partial

from . import api
from ._grant.running import enclosed
from ._rpc.call import Caller
from ._runtime.log import log
from ._runtime.signal import Signal, Stop, raise_if_fired, signal_of, uninterrupted
from ._runtime.steps import blocking, pause, steps_of, until
from ._values import Seconds, check_count, check_name, check_seconds, from_duration, to_duration
from .errors import Error, RateLimited

_MAX_WAIT = 86400.0


class RateLimit:
    """A token bucket that all clients share."""

    def __init__(self, caller: Caller, name: str, rate: int, per: Seconds, burst: int | None) -> None:
        self.name = check_name("rate limit", name)
        self._caller = caller
        self._rate: api.Rate = {
            "tokens": check_count("rate", rate),
            "period": to_duration(check_seconds("per", per, 0.001)),
            "burst": 0 if burst is None else check_count("burst", burst),
        }

    @blocking
    async def acquire(
        self, tokens: int = 1, *, timeout: Seconds | None = None, stop: Stop | None = None
    ) -> None:
        """Takes tokens, and sleeps until they are due.

        Raises RateLimited immediately if that would take longer than `timeout`, or a day.
        """
        wait = _MAX_WAIT if timeout is None else min(check_seconds("timeout", timeout), _MAX_WAIT)
        request: api.TakeRateRequest = {
            "name": self.name,
            "tokens": check_count("tokens", tokens),
            "rate": self._rate,
            "wait": to_duration(wait),
        }
        await enclosed(partial(self._take, request, signal_of(stop)))

    async def _take(self, request: api.TakeRateRequest, stop: Signal) -> None:
        core = self._caller.core
        signals = (*core.signals(), stop)
        raise_if_fired(signals)
        with uninterrupted():  # only the response identifies the reservation
            taken = await self._caller(api.TAKE_RATE, request)
        try:
            if "wait" in taken:
                await pause(from_duration(taken["wait"]), signals)
        except BaseException:
            if reservation := taken.get("reservation"):
                await until((core.tasks.spawn(self._cancel(reservation)),), 1)
            raise

    @blocking
    async def try_acquire(self, tokens: int = 1) -> bool:
        """Takes tokens if they are available now."""
        try:
            await steps_of(RateLimit.acquire)(self, tokens, timeout=0)
        except RateLimited:
            return False
        return True

    async def _cancel(self, reservation: str) -> None:
        try:
            await self._caller(
                api.CANCEL_RATE, api.CancelRateRequest(name=self.name, reservation=reservation)
            )
        except Error as error:
            log.warning("cannot return the tokens of rate limit %r: %s", self.name, error)
