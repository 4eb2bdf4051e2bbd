"""The changes of a prefix as whole revisions, across outages, compactions and restores."""

import math
from itertools import groupby
from typing import NamedTuple

from . import api
from ._call import Caller
from ._clock import now
from ._kv import KeyValue, Pages, key_value
from ._stream import Feed
from ._values import number, to_duration
from .errors import Error

_PROGRESS_EVERY = 2.0
_MAX_SILENCE = 3 * _PROGRESS_EVERY
_PAGE_SIZE = 1000


class Update(NamedTuple):
    revision: int
    changes: list[KeyValue | str]
    """The new entries, and the deleted keys."""
    replaces: bool = False
    """Whether the changes are all keys."""


class ViewFeed:
    def __init__(self, caller: Caller, span: api.Span) -> None:
        self.fresh_until = -math.inf
        """Until when the applied updates count as current."""
        self._caller = caller
        self._span = span
        self._feed = Feed(caller.core, api.WATCH, self._request, idle=_MAX_SILENCE, on_break=self._broken)
        self._history = 0
        self._revision = 0  # all changes up to it were returned; 0 while the keys must be loaded
        self._head = 0  # the revision with which a resumed stream has caught up
        self._pending: list[api.KVEvent] = []  # a large revision spans several responses

    def _request(self) -> api.WatchRequest:
        self._pending = []  # the stream repeats them
        start = self._revision and self._revision + 1
        return {"span": self._span, "startRevision": start, "progressEvery": to_duration(_PROGRESS_EVERY)}

    def _broken(self) -> None:
        self.fresh_until = -math.inf

    def close(self) -> None:
        self._broken()
        self._feed.close()

    async def read(self, deadline: float = math.inf) -> list[Update]:
        """Returns the revisions that the next response completes. It may be called again after an error."""
        while True:
            try:
                return await self._follow() if self._revision else await self._load(deadline)
            except Error as error:
                self.close()
                if error.reason not in ("COMPACTED", "FUTURE_REVISION", "CLUSTER_REPLACED"):
                    raise
                self._revision = 0

    def applied(self) -> None:
        """Records that the caller has applied the result of `read`."""
        if self._revision >= self._head:
            self.fresh_until = now() + _MAX_SILENCE

    async def _load(self, deadline: float) -> list[Update]:
        """Opens the stream first, so that it reveals any later replacement of the cluster."""
        self._history = number(await self._feed.read(deadline) or {}, "historyId")
        pages, entries, revision = Pages(self._caller, self._span, _PAGE_SIZE, 0), list[KeyValue | str](), 0
        while page := await pages.next():
            entries += page.entries
            revision = page.revision
        self._revision = self._head = revision
        return [Update(revision, entries, replaces=True)]

    async def _follow(self) -> list[Update]:
        response = await self._feed.read() or {}
        if number(response, "historyId") not in (0, self._history):
            raise Error("the cluster was recreated or restored", "CLUSTER_REPLACED")
        events, complete = response.get("events", []), number(response, "revision")
        if self._feed.is_first:
            request = api.RangeRequest(span=self._span, limit=1, keysOnly=True, skipCount=True)
            self._head = number(await self._caller(api.RANGE, request), "revision")
        self._pending += [event for event in events if _revision(event) > self._revision]
        if complete <= self._revision:
            return []
        whole = [event for event in self._pending if _revision(event) <= complete]
        self._pending, self._revision = self._pending[len(whole) :], complete
        return [Update(revision, list(map(_change, each))) for revision, each in groupby(whole, _revision)]


def _revision(event: api.KVEvent) -> int:
    return number(event["kv"], "modRevision")


def _change(event: api.KVEvent) -> KeyValue | str:
    entry = key_value(event["kv"])
    return entry.key if event.get("type") == "TYPE_DELETE" else entry
