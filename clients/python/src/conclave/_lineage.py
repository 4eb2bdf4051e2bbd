"""Keeps a resumed stream in the cluster in which it began."""

from typing import Any

from . import api
from ._core import Core
from ._nodes import Node
from ._signal import Signal
from ._values import encode
from .errors import Conflict


class Lineage:
    """A restored cluster has another ID. One that is recreated with the same flags has the same ID, but its
    namespaces are new.

    Both are read before the first connection and after each later one has opened, so no replacement falls
    in between.
    """

    def __init__(self, core: Core) -> None:
        self._core = core
        self._origin: tuple[object, ...] = ()

    def begin(self, node: Node, deadline: float, signals: tuple[Signal, ...]) -> None:
        self._origin = self._identify(node, deadline, signals)

    def check(self, node: Node, deadline: float, signals: tuple[Signal, ...]) -> None:
        pairs = zip(self._origin, self._identify(node, deadline, signals), strict=True)
        if any(before and now and before != now for before, now in pairs):
            raise Conflict(
                "the cluster was recreated or restored, so changes may be missing; read the state again",
                "CLUSTER_REPLACED",
            )

    def _identify(self, node: Node, deadline: float, signals: tuple[Signal, ...]) -> tuple[object, ...]:
        def ask(name: str, request: object) -> Any:
            def post(token: str) -> Any:
                return node.transport.post(name, encode(request), token, deadline, signals)[0]

            return self._core.login.send(node, post, deadline, signals)

        cluster = ask(api.GET_STATUS.name, {}).get("clusterId")
        listed = ask(api.LIST_NAMESPACES.name, {"name": self._core.config.namespace.partition("@")[0]})
        return cluster, next((each.get("created") for each in listed.get("namespaces", [])), None)
