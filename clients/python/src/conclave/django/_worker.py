"""The programs of a worker's processes."""

from dataclasses import dataclass

from .._client import Client
from .._runtime.clock import now
from .._runtime.signal import Stop
from . import _connections
from ._backend import Backend
from ._framework import task_backends
from ._processes import State
from ._relaying import drain, relay_until
from ._slot import Slot

_ROUND_LIMIT = 60.0
"""A relay is replaced after this time without progress, because its connection may be silently dead."""


@dataclass(frozen=True)
class Worker:
    """Unless it is `supervised`, its programs run in a test's thread."""

    alias: str
    identity: str
    ttl: float
    batch: bool
    supervised: bool

    def serve(self, queue: str, state: State, stop: Stop) -> None:
        backend = self._load(state)
        if self.supervised:
            _connections.configure_for_tasks()
        with self._connect(backend) as client:
            Slot(backend, client, queue, state, stop, self.supervised).run(self.ttl, self.batch)

    def relay(self, state: State, stop: Stop) -> None:
        backend = self._load(state)
        if self.supervised:
            _connections.configure_for_relay(backend.database)
        with self._connect(backend) as client:
            if self.batch:
                drain(backend, client, stop)
            else:
                relay_until(backend, client, stop, lambda: setattr(state, "deadline", now() + _ROUND_LIMIT))

    def _load(self, state: State) -> Backend:
        backend: Backend = task_backends[self.alias]
        backend.load_tasks()
        state.started = True
        return backend

    def _connect(self, backend: Backend) -> Client:
        return Client(**{"identity": self.identity, **backend.client_arguments()})
