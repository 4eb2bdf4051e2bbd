"""The instances of one service, by the rules of "Balancers" in docs/contributing/client-protocol.md."""

import math
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from .. import api
from .._values import from_duration
from .discovery import Instance, instance_from
from .weighted import Weighted

_AVOID_SECONDS = 5.0
# An address is stalled if so many requests have had no response, for the margin beyond the usual time.
# It then gets one request after a pause as long as its silence so far, from _AVOID_SECONDS to the maximum.
_STALL_REQUESTS = 4
_STALL_MARGIN = 0.05
_MAX_PROBE_PAUSE = 30.0
_FIRST_PATIENCE = 1.0
"""Applies until the usual response time is known."""
_WAKES_PER_CHOICE = 8

_RANKS = {"warning": 0, "serving": 1}
_IN_ZONE = 2
_LISTED = 4
"""A tier is the rank of a status, plus _IN_ZONE and _LISTED if they apply. Higher ones are better."""


@dataclass(eq=False, slots=True)
class _Peer:
    """What is known about an address."""

    entries: int = 0
    expired: "_Entry | None" = None
    """Set if its only entry has expired."""
    avoided_until: float | None = None
    unanswered: int = 0
    first_sent: float = 0
    last_sent: float = 0

    def reset(self) -> None:
        self.avoided_until, self.unanswered = None, 0

    def suspended(self, now: float, patience: float) -> bool:
        """Whether it gets requests only if no other address can."""
        if self.avoided_until is not None and now < self.avoided_until:
            return True
        if self.unanswered < _STALL_REQUESTS or now - self.first_sent < patience:
            return False
        pause = min(max(self.last_sent - self.first_sent, _AVOID_SECONDS), _MAX_PROBE_PAUSE)
        return now - self.last_sent < pause


@dataclass(eq=False, slots=True)
class _Entry:
    instance: Instance
    message: api.Instance
    peer: _Peer
    weight: int
    tier: int = -1
    until: float = math.inf
    """Finite if it has expired."""
    home: "Weighted[_Entry] | None" = None
    """None if it is not usable, or was removed."""
    index: int = 0

    def move(self, home: "Weighted[_Entry] | None") -> None:
        if self.home is not None:
            self.home.remove(self)
        self.home = home
        if home is not None:
            home.add(self)


def _version(message: api.Instance) -> tuple[object, object]:
    """A recreated cluster repeats revisions, but not leases."""
    return message.get("modRevision"), message.get("leaseId")


class Pool:
    """The time of a change or a choice does not depend on the number of instances. It is not thread-safe."""

    def __init__(self, zone: str, where: Mapping[str, str]) -> None:
        self._zone, self._where = zone, where
        self._entries: dict[str, _Entry] = {}  # by ID
        self._peers: dict[str, _Peer] = {}  # by address
        self.listed = 0
        """How many usable instances have not expired."""
        # A usable entry is active or, once it was drawn while suspended, resting and in `_waking`.
        self._active = [Weighted[_Entry]() for _ in range(2 * _LISTED)]
        self._resting = [Weighted[_Entry]() for _ in range(2 * _LISTED)]
        self._waking = deque[_Entry]()
        self._expiring = deque[_Entry]()  # oldest first
        self._usual: float | None = None  # the time of a response
        self._patience = _FIRST_PATIENCE

    def inherited(self) -> "Pool":
        """Returns the listed instances for the child of a fork, which may have interrupted a change."""
        pool = Pool(self._zone, self._where)
        for entry in list(self._entries.values()):
            if entry.until == math.inf:
                pool._put(entry.message)
        return pool

    def apply(self, response: api.WatchInstancesResponse, now: float) -> None:
        gone = set(self._entries if response.get("snapshot") else ())
        for change in response.get("changes", []):
            message = change["instance"]
            peer = self._peers.get(message.get("address", ""))
            if peer and peer.expired and peer.expired.instance.id != message["id"]:
                self._remove(peer.expired)  # its address has been reused
            if change.get("removed"):
                gone.add(message["id"])
            else:
                gone.discard(message["id"])
                self._put(message)
        for told in response.get("expired", []):
            if told["id"] in gone and (entry := self._entries.get(told["id"])):
                gone.remove(told["id"])
                self._expire(entry, told, now)
        for entry in filter(None, map(self._entries.get, gone)):
            # A node that has restarted no longer knows the instances that had expired.
            if entry.until == math.inf or not response.get("snapshot"):
                self._remove(entry)
        while self._expiring and (self._expiring[0].home is None or self._expiring[0].until <= now):
            if (entry := self._expiring.popleft()).home is not None:
                self._remove(entry)

    def _put(self, message: api.Instance) -> None:
        if old := self._entries.get(message["id"]):
            if old.until == math.inf and _version(old.message) == _version(message):
                return  # a snapshot repeats it
            self._remove(old)
        instance = instance_from(message)
        peer = self._peers.setdefault(instance.address, _Peer())
        peer.entries += 1
        peer.reset()  # it may have been restarted
        entry = self._entries[instance.id] = _Entry(instance, message, peer, instance.weight)
        selected = all(instance.metadata.get(name, "") == value for name, value in self._where.items())
        if selected and instance.weight and instance.status in _RANKS:
            in_zone = self._zone in ("", instance.zone)
            entry.tier = _LISTED + _IN_ZONE * in_zone + _RANKS[instance.status]
            entry.move(self._active[entry.tier])
            self.listed += 1

    def _expire(self, entry: _Entry, told: api.ExpiredInstance, now: float) -> None:
        """Keeps a removed instance as a fallback, unless it was not usable or its address has another one."""
        if entry.home is None or entry.peer.entries > 1 or entry.instance.address != told.get("address", ""):
            self._remove(entry)
        elif entry.until == math.inf:
            entry.tier -= _LISTED
            entry.until, entry.peer.expired = now + from_duration(told["usableFor"]), entry
            entry.move(self._active[entry.tier])
            self.listed -= 1
            self._expiring.append(entry)

    def _remove(self, entry: _Entry) -> None:
        del self._entries[entry.instance.id]
        entry.move(None)
        self.listed -= entry.tier >= _LISTED
        entry.peer.entries -= 1
        if not entry.peer.entries:
            del self._peers[entry.instance.address]

    def choose(self, now: float, eligible: Callable[[Instance], bool]) -> Instance | None:
        """Draws an eligible instance of the best tier by weight. A suspended one comes after all others."""
        self._wake(now)
        lowest = _LISTED if self.listed else 0
        for homes in self._active, self._resting:
            for home in reversed(homes[lowest : lowest + _LISTED]):
                if home.span and (entry := self._draw(home, now, eligible)):
                    return entry.instance
        return None

    def _wake(self, now: float) -> None:
        """Makes the resting entries active that are no longer suspended, a few at a time."""
        for _ in range(min(len(self._waking), _WAKES_PER_CHOICE)):
            entry = self._waking.popleft()
            if entry.home is not self._resting[entry.tier]:
                continue  # it was removed, or has expired
            if entry.peer.suspended(now, self._patience):
                self._waking.append(entry)
            else:
                entry.move(self._active[entry.tier])

    def _draw(
        self, home: Weighted[_Entry], now: float, eligible: Callable[[Instance], bool]
    ) -> _Entry | None:
        """Takes the entries that it cannot return out of the set, so that it draws none of them twice."""
        skipped: list[_Entry] = []
        try:
            while entry := home.draw():
                if entry.until <= now:
                    self._remove(entry)
                elif home is self._active[entry.tier] and entry.peer.suspended(now, self._patience):
                    entry.move(self._resting[entry.tier])
                    self._waking.append(entry)
                elif eligible(entry.instance):
                    return entry
                else:
                    skipped.append(entry)
                    entry.move(None)
            return None
        finally:
            for other in skipped:
                other.move(home)

    def sent(self, address: str, now: float) -> None:
        """Records a request. It is unanswered until the next response, also after its caller has given up."""
        if peer := self._peers.get(address):
            if peer.avoided_until is not None:  # only this request finds out whether it is back
                peer.avoided_until = now + _AVOID_SECONDS
            if not peer.unanswered:
                peer.first_sent = now
            peer.unanswered, peer.last_sent = peer.unanswered + 1, now

    def withdraw(self, address: str) -> None:
        """Undoes `sent` for a request that has failed otherwise than by a timeout or a cancellation."""
        if (peer := self._peers.get(address)) and peer.unanswered:
            peer.unanswered -= 1

    def responded(self, address: str, took: float) -> None:
        if peer := self._peers.get(address):
            peer.reset()
        if self._usual is None:
            self._usual = min(took, _MAX_PROBE_PAUSE)
        else:  # a moving average, on which a few slow responses have little effect
            self._usual += (min(took, 2 * self._patience) - self._usual) / 8
        self._patience = self._usual + _STALL_MARGIN

    def failed(self, address: str, now: float) -> bool:
        """Records a failed connection, and reports whether the address was reachable before."""
        if (peer := self._peers.get(address)) is None:
            return False
        first = peer.avoided_until is None
        peer.avoided_until, peer.unanswered = now + _AVOID_SECONDS, 0
        if peer.expired:
            self._remove(peer.expired)
        return first
