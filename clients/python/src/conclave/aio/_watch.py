"""The start of a watch, whose call cannot wait for the cluster."""

from .. import api
from .._keys import kv as _kv
from .._rpc.call import Caller
from .._rpc.stream import Stream
from .._runtime.signal import Signal, raise_if_fired
from .._runtime.steps import until


class WatchStart:
    """Reads the watch's first revision in the background. The application's later calls wait for that."""

    def __init__(self, caller: Caller, span: api.Span, revision: int) -> None:
        self._caller = caller
        self._span = span
        self._revision = revision
        self._failure: Exception | None = None
        self._known = Signal()
        if revision:
            self._known.fire()
            return
        self._known = known = caller.core.tasks.spawn(self._read_revision())
        starting = caller.core.starting_watches
        starting.add(known)
        known.subscribe(lambda: starting.discard(known))

    async def _read_revision(self) -> None:
        try:
            self._revision = await _kv.head_revision(self._caller, self._span) + 1
        except Exception as error:
            self._failure = error

    async def open(self) -> Stream[_kv.Event]:
        await until((self._known, *(signals := self._caller.core.signals())))
        raise_if_fired(signals)
        if self._failure is not None:
            raise self._failure
        return await _kv.watch(self._caller, self._span, self._revision, Signal())
