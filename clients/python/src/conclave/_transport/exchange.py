"""A request that another thread carries out, and its responses."""

import weakref
from collections import deque
from typing import Any

from .._runtime.signal import Signal

_carriers: weakref.WeakValueDictionary[int, "Carrier"] = weakref.WeakValueDictionary()


class Carrier:
    """Has threads that carry out exchanges."""

    def __init__(self) -> None:
        _carriers[id(self)] = self

    def cancel(self, exchange: "Exchange") -> None:
        raise NotImplementedError

    def consume(self, exchange: "Exchange", cost: int) -> None:
        """Lets a stream continue, after its caller has read a message."""
        raise NotImplementedError

    def end_inherited(self) -> None:
        """Fails the exchanges in the child of a fork, which lacks the threads."""
        raise NotImplementedError


def end_inherited_exchanges() -> None:
    for reference in _carriers.valuerefs():
        if carrier := reference():
            carrier.end_inherited()


class Exchange:
    """The caller and the carrier share it. Like Signal, it takes no lock."""

    __slots__ = ("body", "canceled", "deadline", "ended", "id", "leader", "name", "response", "sent")

    def __init__(self, name: str, body: bytes, deadline: float) -> None:
        self.name = name
        self.body = body
        self.deadline = deadline
        """When the node may give up; infinite for a pipelined wait or a stream."""
        self.id = 0
        self.sent = False
        self.canceled = False
        self.response: Any = None
        self.leader = ""
        self.ended = Signal()
        """Fires with the error, if there is one."""

    def begin(self) -> bool:
        """Reports whether the carrier may send it. A caller that has canceled it can then trust `sent`."""
        self.sent = True
        return not self.canceled


class StreamExchange(Exchange):
    __slots__ = ("arrived", "messages")

    def __init__(self, name: str, body: bytes, deadline: float) -> None:
        super().__init__(name, body, deadline)
        self.messages: deque[tuple[Any, int]] = deque()
        """Each with its cost, which the caller returns to the carrier when it has read the message."""
        self.arrived = Signal()
        """The caller replaces it before it waits for a message."""

    def deliver(self, message: Any, cost: int) -> None:
        self.messages.append((message, cost))
        self.arrived.fire()
