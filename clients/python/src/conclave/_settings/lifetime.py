"""The settings that decide when a session expires."""

from datetime import timedelta
from typing import NamedTuple

from .._values import Seconds, check_seconds
from ..errors import InvalidArgument

DEFAULT_TTL = 10.0
MIN_TTL = 0.1
MAX_TTL = 86400.0

_MAX_PLAIN_TTL = 3600
_MIN_GRACE = 0.05


class Lifetime(NamedTuple):
    ttl: float
    grace: float
    """The value of `release_on_disconnect`, or 0 if the setting is off."""


def check_grace(seconds: Seconds | None, default: float = 0) -> float:
    if seconds is None:
        return default
    if 0 < (grace := check_seconds("release_on_disconnect", seconds)) < _MIN_GRACE:
        raise InvalidArgument(
            f"release_on_disconnect must be from {_MIN_GRACE} seconds to half the ttl, not {grace}"
        )
    return round(grace, 3)


def check_lifetime(ttl: Seconds, release_on_disconnect: Seconds | None, default_grace: float) -> Lifetime:
    """Rounds to milliseconds, as the requests do."""
    seconds = round(check_seconds("ttl", ttl, MIN_TTL), 3)
    if seconds > _MAX_PLAIN_TTL and not isinstance(ttl, timedelta):
        raise InvalidArgument(
            f"ttl is in seconds, not milliseconds, and {seconds:g} is over an hour; "
            "pass a timedelta if you mean that"
        )
    if (grace := check_grace(release_on_disconnect, default_grace)) > seconds / 2:
        raise InvalidArgument(
            f"release_on_disconnect must be at most half the ttl of {seconds:g} seconds, not {grace:g}; "
            "lower it, or raise the ttl"
        )
    return Lifetime(seconds, grace)
