"""The changes of a prefix as whole revisions, across outages, compactions and restores."""

import math
from typing import NamedTuple

from .. import api
from .._rpc.call import Caller
from .._rpc.stream import Feed
from .._runtime.clock import now
from .._values import number, to_duration
from ..errors import Error
from .kv import KeyValue, Pages, head_revision, key_value

_PROGRESS_EVERY = 2.0
MAX_AGE = 3 * _PROGRESS_EVERY
_RECHECK_EVERY = 1.0  # of the head, while events arrive: they may have waited in a backlog
_PAGE_SIZE = 1000


class Update(NamedTuple):
    revision: int
    changes: list[KeyValue | str]
    """The new entries, and the deleted keys."""
    replaces: bool = False
    """Whether the changes are all keys."""


class ViewFeed:
    def __init__(self, caller: Caller, span: api.Span) -> None:
        self.confirmed = -math.inf
        """The time of the last head that the stream has reached, if it is open."""
        self._caller = caller
        self._span = span
        self._feed = Feed(caller.core, api.WATCH, self._request, idle=MAX_AGE, on_break=self._broken)
        self._history = 0
        self._revision = 0  # all changes up to it were returned; 0 while the keys must be loaded
        self._head = 0  # the cluster's revision at the time `_asked`
        self._asked = -math.inf
        self._busy = False  # whether events have arrived since then
        self._pending: list[api.KVEvent] = []  # a large revision spans several responses

    def _request(self) -> api.WatchRequest:
        self._pending = []  # the stream repeats them
        start = self._revision and self._revision + 1
        return {"span": self._span, "startRevision": start, "progressEvery": to_duration(_PROGRESS_EVERY)}

    def _broken(self) -> None:
        self.confirmed = -math.inf

    def close(self) -> None:
        self._broken()
        self._feed.close()

    async def read(self, deadline: float = math.inf) -> Update | None:
        """Returns the changes that the next response completes. It may be called again after an error."""
        while True:
            try:
                update = await self._follow() if self._revision else await self._load(deadline)
                if self._revision >= self._head:
                    if not self._busy:  # an idle stream has no backlog
                        self._asked = now()
                    self.confirmed = self._asked
                return update
            except Error as error:
                self.close()
                if error.reason not in ("COMPACTED", "FUTURE_REVISION", "CLUSTER_REPLACED"):
                    raise
                self._revision = 0

    async def _load(self, deadline: float) -> Update:
        """Opens the stream first, so that it reveals any later replacement of the cluster."""
        self._history = number(await self._feed.read(deadline) or {}, "historyId")
        pages, entries, revision = Pages(self._caller, self._span, _PAGE_SIZE, 0), list[KeyValue | str](), 0
        while page := await pages.next():
            entries += page.entries
            revision = page.revision
        self._revision = self._head = revision
        self._busy = False
        return Update(revision, entries, replaces=True)

    async def _read_head(self) -> None:
        asked = now()
        self._head = await head_revision(self._caller, self._span)
        self._asked, self._busy = asked, False

    async def _follow(self) -> Update | None:
        if self._busy and self._revision >= self._head and now() - self._asked >= _RECHECK_EVERY:
            await self._read_head()
        response = await self._feed.read() or {}
        if number(response, "historyId") not in (0, self._history):
            raise Error("the cluster was recreated or restored", "CLUSTER_REPLACED")
        events, complete = response.get("events", []), number(response, "revision")
        if self._feed.is_first:
            await self._read_head()
        self._busy |= bool(events)
        self._pending += [event for event in events if _revision(event) > self._revision]
        if complete <= self._revision:
            return None
        whole = [event for event in self._pending if _revision(event) <= complete]
        self._pending, self._revision = self._pending[len(whole) :], complete
        return Update(_revision(whole[-1]), list(map(_change, whole))) if whole else None


def _revision(event: api.KVEvent) -> int:
    return number(event["kv"], "modRevision")


def _change(event: api.KVEvent) -> KeyValue | str:
    entry = key_value(event["kv"])
    return entry.key if event.get("type") == "TYPE_DELETE" else entry
