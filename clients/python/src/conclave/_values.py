"""Conversions between Python values and the API's JSON, with checks of arguments."""

import base64
import json
import math
import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, NoReturn

from . import api
from .errors import InvalidArgument

Data = str | bytes
"""A value, result or election value. Strings are stored as UTF-8."""

Body = Data | dict[str, Any] | list[Any] | float
"""The body of a job. Strings and bytes are stored unchanged, and other values as JSON."""

Seconds = float | timedelta
"""A duration."""


FORMAT_HEADER = "conclave-format"
"""Marks a string that a reader would otherwise take for JSON. Stored jobs have "string" or "text" in it."""

_EMPTY_OR_SCALAR = re.compile(
    r"|[ \t\n\r]*(-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?|true|false|null)[ \t\n\r]*", re.ASCII
)


class Default(int):
    """A default that can be told from an equal argument."""


def _reject(argument: object) -> NoReturn:
    raise TypeError(f"an argument has the type {type(argument).__name__}; keys and names must be str")


_encoder = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=_reject)


def encode(message: object) -> bytes:
    try:
        return _encoder.encode(message).encode()
    except UnicodeEncodeError:
        raise InvalidArgument("names, keys and other strings must be valid Unicode") from None


def to_value(data: Data) -> api.Value:
    if isinstance(data, str):
        return {"text": data}
    if isinstance(data, bytes | bytearray | memoryview):
        return {"bytes": base64.b64encode(data).decode()}
    raise TypeError(f"a value must be str or bytes, not {type(data).__name__}; use str() or json.dumps()")


def to_json(value: object) -> str:
    """Escapes only what UTF-8 cannot encode."""
    return json.dumps(value, allow_nan=False, ensure_ascii=False).encode(errors="backslashreplace").decode()


def to_body(body: Body) -> Data:
    if isinstance(body, str | bytes | bytearray | memoryview):
        return body
    if not isinstance(body, dict | list | int | float):
        raise TypeError(f"a body must be a str, bytes, dict, list, number or bool, not {type(body).__name__}")
    return to_json(body)


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


_validator = json.JSONDecoder(parse_int=str, parse_constant=_reject_constant)


def format_headers(body: Body) -> dict[str, str]:
    """Marks text that a reader of JSON would change or reject, but no serialized object, array or string."""
    if not isinstance(body, str):
        return {}
    if not body.startswith(("{", "[")):
        return {FORMAT_HEADER: "string"} if _EMPTY_OR_SCALAR.fullmatch(body) else {}
    try:
        _validator.decode(body)
    except (ValueError, RecursionError):
        return {FORMAT_HEADER: "string"}
    return {}


def parse_body(body: bytes, mark: str) -> Any:
    """Returns JSON parsed, and other text as it is. A malformed object or array is an error.

    `mark` is the value of the format header. With one, the body is always text.
    """
    if mark or body.strip() in (b"NaN", b"Infinity", b"-Infinity"):
        return body.decode()
    try:
        return json.loads(body)
    except json.JSONDecodeError:
        if body.startswith((b"{", b"[")):
            raise
        return body.decode()


def from_timestamp(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None


def from_value(value: api.Value | None) -> bytes:
    if value and "bytes" in value:
        return base64.b64decode(value["bytes"])
    return value.get("text", "").encode() if value else b""


def to_timeout(timeout: Seconds | None) -> float:
    if isinstance(timeout, timedelta):
        return timeout.total_seconds()
    return math.inf if timeout is None else timeout


def check_seconds(name: str, seconds: Seconds, minimum: float = 0) -> float:
    if isinstance(seconds, timedelta):
        seconds = seconds.total_seconds()
    if isinstance(seconds, bool) or not isinstance(seconds, int | float):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(seconds).__name__}")
    if not minimum <= seconds < math.inf:
        raise InvalidArgument(f"{name} must be finite and at least {minimum} seconds, not {seconds}")
    return seconds


def check_count(name: str, count: int) -> int:
    if isinstance(count, bool) or not isinstance(count, int):
        raise TypeError(f"{name} must be an integer, not {type(count).__name__}")
    if count < 1:
        raise InvalidArgument(f"{name} must be at least 1, not {count}")
    return count


def check_name(what: str, name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"the name of a {what} must be a str, not {type(name).__name__}")
    if not name:
        raise InvalidArgument(f"the name of a {what} cannot be empty")
    return name


def to_duration(seconds: Seconds, name: str = "a duration") -> str:
    """Rounds to milliseconds, but never a positive duration to zero."""
    seconds = check_seconds(name, seconds)
    return f"{max(seconds, 0.001) if seconds else 0:.3f}s"


def from_duration(text: str) -> float:
    return float(text.removesuffix("s"))


def to_span(key: str, prefix: bool = False, end: str | None = None) -> api.Span:
    if prefix and end is not None:
        raise InvalidArgument("set either prefix or end")
    if end is not None:
        return {"key": key, "end": end}
    return {"key": key, "prefix": True} if prefix else {"key": key}


def number(message: Mapping[str, Any], field: str) -> int:
    """Returns an integer field, which a response omits if it is 0."""
    return int(message.get(field, 0))


class Payload:
    """Decodes the bytes of a key, job or leader."""

    __slots__ = ()

    def _payload(self) -> bytes:
        raise NotImplementedError

    @property
    def text(self) -> str:
        """The data decoded as UTF-8."""
        return self._payload().decode()

    def json(self) -> Any:
        """Returns the data parsed as JSON."""
        return json.loads(self._payload())
