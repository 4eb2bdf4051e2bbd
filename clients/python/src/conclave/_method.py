"""Descriptions of the API's methods."""

from dataclasses import dataclass
from typing import Generic, TypeVar

Req = TypeVar("Req")
Res = TypeVar("Res")
_Res_co = TypeVar("_Res_co", covariant=True)


@dataclass(eq=False)
class Method(Generic[Req, _Res_co]):
    """A method. `namespace` and `request_id` report whether its request has those fields."""

    name: str
    namespace: bool = False
    request_id: bool = False
    read_only: bool = False


class Unary(Method[Req, _Res_co]):
    """A method with one request and one response."""


class ServerStream(Method[Req, _Res_co]):
    """A method with one request and many responses."""


class ClientStream(Method[Req, _Res_co]):
    """A method with many requests and one response."""
