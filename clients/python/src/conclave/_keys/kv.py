"""Keys, ranges and watches."""

import base64
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, Protocol, cast

from .. import api
from .._grant.running import Running, cut_short
from .._method import Req, Res, Unary
from .._rpc.call import Call, Caller, call
from .._rpc.stream import Feed, Stream
from .._runtime.signal import Signal
from .._values import Default, Payload, from_value, number, to_duration, to_span
from ..errors import Closed, Conflict, InvalidArgument, Lost, OutcomeUnknown

NO_PREFIX = cast(bool, Default(False))

_PROGRESS_EVERY = 5.0
_MAX_KEY_BYTES = 4096
"""The longest key that a request can name. The etcd API can write longer keys."""


class Guard(Protocol):
    """A hold, a term, a job or a partition."""

    def _guard(self) -> api.Guard: ...


Guards = Guard | Iterable[Guard] | None


@dataclass(frozen=True, slots=True)
class KeyValue(Payload):
    """One version of a key. A key that is not UTF-8 is decoded with surrogate escapes."""

    key: str
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    lease_id: int

    def _payload(self) -> bytes:
        return self.value


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The keys of a range at one revision."""

    entries: list[KeyValue]
    revision: int
    """Watch from the next revision to see every later change."""


@dataclass(frozen=True, slots=True)
class Event(Payload):
    """One change of a key. After a delete, the value is empty."""

    type: Literal["put", "delete"]
    key: str
    value: bytes
    revision: int

    def _payload(self) -> bytes:
        return self.value


def key_value(kv: api.KeyValue) -> KeyValue:
    key = kv.get("key") or base64.b64decode(kv.get("keyBytes", "")).decode(errors="surrogateescape")
    numbers = (number(kv, field) for field in ("createRevision", "modRevision", "version", "leaseId"))
    return KeyValue(key, from_value(kv.get("value")), *numbers)


class Fence:
    """The guards of one write."""

    def __init__(self, guard: Guards) -> None:
        self.guards: list[api.Guard] = []
        self._under: list[Running] = []
        for each in () if guard is None else guard if isinstance(guard, Iterable) else [guard]:
            self.add(each)

    def add(self, each: Any) -> None:
        if not hasattr(each, "_guard"):
            raise TypeError(
                f"a guard must be a hold, a term, a job or a partition, not {type(each).__name__}"
            )
        self.guards.append(each._guard())
        owner = getattr(each, "_sync", each)
        self.guards += [key.guard() for key in getattr(owner, "_keys", [])[1:]]
        self._under.append(owner._running)

    async def call(self, caller: Caller, method: Unary[Req, Res], request: Req) -> Res:
        """Makes the write. The loss of a guard interrupts it."""
        deadline = caller.deadline()
        if not self._under:
            return await call(caller.core, method, request, deadline)
        with closing(Call(caller.core, method, request)) as pending:
            try:
                return await cut_short(partial(pending.send, deadline), self._under)
            except (Lost, Closed) as error:
                if not pending.in_doubt or caller.core.closed.fired:
                    raise
                message = f"the write may or may not have taken effect before its guard ended: {error}"
                raise OutcomeUnknown(message) from error


class Pages:
    """Reads a span in pages, all at the same revision."""

    def __init__(self, caller: Caller, span: api.Span, page_size: int, revision: int) -> None:
        self._caller = caller
        self._span: api.Span | None = span
        self._size = page_size
        self._revision = revision
        self._repeated = False
        self._rest: api.Span = {"fromKey": True} if span.get("prefix") else span
        if span.get("prefix") and (end := _prefix_end(span["key"])):
            self._rest = {"end": end}

    async def next(self) -> Snapshot | None:
        if self._span is None:
            return None
        request: api.RangeRequest = {
            "span": self._span,
            "limit": self._size + self._repeated,
            "revision": self._revision,
            "skipCount": True,
        }
        response = await self._caller(api.RANGE, request)
        self._revision = self._revision or number(response, "revision")
        kvs, more = response.get("kvs", [])[self._repeated :], response.get("more")
        while more and kvs and not _is_addressable(kvs[-1]):
            kvs.pop()
        if more and not kvs:
            raise InvalidArgument("a whole page of keys is too long or not valid UTF-8; raise page_size")
        self._span = None
        if more:
            # The successor of a key of the maximum length is too long, so that key is read again.
            last = kvs[-1]["key"]
            self._repeated = len(last.encode()) == _MAX_KEY_BYTES
            self._span = self._rest | {"key": last if self._repeated else last + "\0"}
        return Snapshot([key_value(kv) for kv in kvs], self._revision)


def _is_addressable(kv: api.KeyValue) -> bool:
    """Reports whether a request can name a key, and so continue after it."""
    return 0 < len(kv.get("key", "").encode()) <= _MAX_KEY_BYTES


def _prefix_end(prefix: str) -> str:
    """Returns the lowest string above all that have the prefix, or "". UTF-8 sorts by code point."""
    if not (prefix := prefix.rstrip("\U0010ffff")):
        return ""
    following = ord(prefix[-1]) + 1
    return prefix[:-1] + chr(0xE000 if following == 0xD800 else following)


class _Position:
    """How far a watch has come. A large revision spans several responses."""

    def __init__(self, span: api.Span, start: int) -> None:
        self._span = span
        self._start = start
        self._history = 0  # until a node reports it
        self._partial = 0  # the revision of the last event
        self._delivered = 0  # how many of its events were delivered
        self._repeated = 0  # how many of them the stream will repeat

    def request(self) -> api.WatchRequest:
        self._repeated = self._delivered
        return {
            "span": self._span,
            "startRevision": self._start,
            "progressEvery": to_duration(_PROGRESS_EVERY),
        }

    def events(self, response: api.WatchResponse) -> Iterator[Event]:
        reported = number(response, "historyId")
        self._history = self._history or reported
        if reported and reported != self._history:
            raise Conflict(
                "the cluster was recreated or restored, so changes may be missing; read the state again",
                "CLUSTER_REPLACED",
            )
        for event in response.get("events", []):
            kv = key_value(event["kv"])
            if kv.mod_revision != self._partial:
                self._partial, self._delivered, self._repeated = kv.mod_revision, 0, 0
            if self._repeated:
                self._repeated -= 1
                continue
            self._delivered += 1
            yield Event(
                "delete" if event.get("type") == "TYPE_DELETE" else "put", kv.key, kv.value, self._partial
            )
        self._start = max(self._start, number(response, "revision") + 1)


def watch_span(key: str, prefix: bool) -> api.Span:
    if prefix is NO_PREFIX and isinstance(key, str) and key.endswith("/"):
        raise InvalidArgument(
            f"{key!r} looks like a prefix; pass prefix=True, or prefix=False for that one key"
        )
    return to_span(key, prefix)


async def head_revision(caller: Caller, span: api.Span) -> int:
    """Returns the current revision. The read needs the same permission as a watch of the span."""
    request = api.RangeRequest(span=span, limit=1, keysOnly=True, skipCount=True)
    return number(await caller(api.RANGE, request), "revision")


async def watch(caller: Caller, span: api.Span, start: int, stop: Signal) -> Stream[Event]:
    position = _Position(span, start)
    feed = Feed(caller.core, api.WATCH, position.request, idle=3 * _PROGRESS_EVERY)
    return await Stream(feed, position.events, stop)._fill(caller.deadline())
