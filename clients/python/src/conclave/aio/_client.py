"""The asyncio client."""

import copy
import ssl
import threading
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from typing import Any, Self, overload

from .. import _client, _session
from .._barrier import OnLoss
from .._keys.kv import NO_PREFIX, Event, KeyValue, watch_span
from .._keys.state import State
from .._method import ClientStream, Req, Res, ServerStream, Unary
from .._observer import Observer
from .._queue.enqueue import JobHeaders
from .._registry import registration as _registration
from .._registry.discovery import Instance, Status
from .._registry.health import Check
from .._runtime.signal import Signal
from .._runtime.steps import T, steps_of
from .._settings.config import FilePath
from .._settings.lifetime import DEFAULT_TTL
from .._values import Data, Seconds
from ._bridge import Bridge, Opening, Stream, bridged, fired, on_loop, run
from ._groups import Barrier, Partitions
from ._holds import Election, Lock, Locks, Registration, Session
from ._recipes import Balancer, Counter, Queue, RateLimit, Schedule
from ._view import View, close_view
from ._watch import WatchStart


class Client(Bridge[_client.Client]):
    """The asyncio form of `conclave.Client`, which documents the settings and methods.

    Cancel a task to stop its wait, watch or loop.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        namespace: str | None = None,
        user: str | None = None,
        password: str | None = None,
        id_token_file: FilePath | None = None,
        cacert: FilePath | None = None,
        cert: FilePath | None = None,
        key: FilePath | None = None,
        ssl_context: ssl.SSLContext | None = None,
        timeout: Seconds = 10,
        job_headers: JobHeaders | None = None,
        identity: str | None = None,
        exit_on_loss: bool = False,
        release_on_disconnect: Seconds | None = None,
        observer: Observer | None = None,
    ) -> None:
        sync = _client.Client(
            endpoints,
            namespace=namespace,
            user=user,
            password=password,
            id_token_file=id_token_file,
            cacert=cacert,
            cert=cert,
            key=key,
            ssl_context=ssl_context,
            timeout=timeout,
            job_headers=job_headers,
            identity=identity,
            exit_on_loss=exit_on_loss,
            release_on_disconnect=release_on_disconnect,
            observer=observer,
        )
        super().__init__(sync._core, sync)

    def with_timeout(self, timeout: Seconds) -> Self:
        """Returns a view of this client with another request timeout. Closing either closes both."""
        view = copy.copy(self)
        view._sync = self._sync.with_timeout(timeout)
        return view

    async def close(self) -> None:
        """Releases everything that the client holds, interrupts its calls, and stops its threads."""
        done = Signal()

        def close() -> None:
            try:
                self._sync.close()
            finally:
                done.fire()

        # Not a daemon, so that the sessions are revoked even if this task is canceled at exit.
        thread = threading.Thread(target=close, name="conclave-close", daemon=False)
        thread.start()
        await fired(done)
        thread.join()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    get = bridged(_client.Client.get)
    put = bridged(_client.Client.put)
    delete = bridged(_client.Client.delete)
    snapshot = bridged(_client.Client.snapshot)
    txn = bridged(_client.Client.txn)
    instances = bridged(_client.Client.instances)

    async def range(
        self, key: str, *, end: str | None = None, revision: int = 0, page_size: int = 1000
    ) -> AsyncIterator[KeyValue]:
        """Yields the keys with the prefix `key`, or those in [key, end), in order and at one revision."""
        pages = self._sync._pages(key, end, revision, page_size)
        while page := await run(self._core, pages.next()):
            for found in page.entries:
                yield found

    def watch(self, key: str, *, prefix: bool = NO_PREFIX, start_revision: int = 0) -> Stream[Event]:
        """Yields each change from `start_revision`, or else from now: once, in order, across failures.

        It has every write that this client makes after the call. After `async with` or `await watch.ready`,
        it also has every later write of other clients.
        """
        start = WatchStart(self._sync._caller, watch_span(key, prefix), start_revision)
        return Stream(self._core, start.open)

    @overload
    def view(self, prefix: str, parse: None = None) -> Opening[View[State]]: ...
    @overload
    def view(self, prefix: str, parse: Callable[[State], T]) -> Opening[View[T]]: ...
    def view(self, prefix: str, parse: Callable[[State], Any] | None = None) -> Opening[View[Any]]:
        """Loads the keys with a prefix, and follows them. `parse` runs on a thread of the client."""

        async def start() -> View[Any]:
            return View(
                self._core, await run(self._core, self._sync._view(prefix, parse, Signal()), close_view)
            )

        return Opening(start)

    def session(
        self, ttl: Seconds = DEFAULT_TTL, *, release_on_disconnect: Seconds | None = None
    ) -> Opening[Session]:
        """Opens a session, which expires `ttl` seconds after this process has stopped renewing it."""

        async def start() -> Session:
            steps = steps_of(_client.Client.session)(
                self._sync, ttl, release_on_disconnect=release_on_disconnect
            )
            session = await run(self._core, steps, steps_of(_session.Session.close))
            return Session(self._core, session)

        return Opening(start)

    def lock(
        self,
        name: str,
        *,
        shared: bool = False,
        slots: int | None = None,
        timeout: Seconds | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        lock_delay: Seconds = 0,
        time_limit: Seconds | None = None,
        purpose: str = "",
    ) -> Lock:
        """Returns a mutex, a read lock (`shared`), or a semaphore with a number of `slots`."""
        lock = self._sync.lock(
            name,
            shared=shared,
            slots=slots,
            timeout=timeout,
            ttl=ttl,
            release_on_disconnect=release_on_disconnect,
            lock_delay=lock_delay,
            time_limit=time_limit,
            purpose=purpose,
        )
        return Lock(self._core, lock)

    def locks(
        self,
        *names: str,
        timeout: Seconds | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        lock_delay: Seconds = 0,
        time_limit: Seconds | None = None,
        purpose: str = "",
    ) -> Locks:
        """Returns up to 16 mutexes that are acquired and released together."""
        locks = self._sync.locks(
            *names,
            timeout=timeout,
            ttl=ttl,
            release_on_disconnect=release_on_disconnect,
            lock_delay=lock_delay,
            time_limit=time_limit,
            purpose=purpose,
        )
        return Locks(self._core, locks)

    def barrier(
        self,
        name: str,
        parties: int,
        *,
        on_loss: OnLoss = "wait",
        timeout: Seconds | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
    ) -> Barrier:
        """Returns a barrier. `timeout` limits the wait to enter it, and the wait to leave it."""
        barrier = self._sync.barrier(
            name,
            parties,
            on_loss=on_loss,
            timeout=timeout,
            ttl=ttl,
            release_on_disconnect=release_on_disconnect,
        )
        return Barrier(self._core, barrier)

    def partitions(
        self,
        name: str,
        of: int,
        *,
        weight: int = 1,
        value: Data = "",
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
    ) -> Partitions:
        """Returns a group that divides the partitions 0 to `of` - 1 among its members, by `weight`.

        `value` is what observers see of this member, such as its address; up to 1 KiB.
        """
        group = self._sync.partitions(
            name, of, weight=weight, value=value, ttl=ttl, release_on_disconnect=release_on_disconnect
        )
        return Partitions(self._core, group)

    def election(
        self,
        name: str,
        *,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        time_limit: Seconds | None = None,
    ) -> Election:
        """Returns an election. If its leader dies, the next one takes over after `ttl`.

        A term is lost after `time_limit` without a call of its `extend`.
        """
        return Election(
            self._core,
            self._sync.election(
                name, ttl=ttl, release_on_disconnect=release_on_disconnect, time_limit=time_limit
            ),
        )

    def queue(self, name: str) -> Queue:
        """Returns a job queue."""
        return Queue(self._core, self._sync.queue(name))

    def schedule(self, name: str) -> Schedule:
        """Returns a schedule, which need not exist yet."""
        return Schedule(self._core, self._sync.schedule(name))

    def counter(self, name: str) -> Counter:
        """Returns a counter."""
        return Counter(self._core, self._sync.counter(name))

    def rate_limit(self, name: str, rate: int, *, per: Seconds = 1, burst: int | None = None) -> RateLimit:
        """Returns a bucket that gains `rate` tokens every `per` seconds, up to `burst` (default: `rate`)."""
        return RateLimit(self._core, self._sync.rate_limit(name, rate, per=per, burst=burst))

    def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        status: Status = "serving",
        weight: int = 1,
        zone: str = "",
        metadata: Mapping[str, str] | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        check: Check | None = None,
        check_every: Seconds = 5,
        check_cacert: FilePath | None = None,
        background: bool = False,
    ) -> Opening[Registration]:
        """Registers an instance. A `check` function runs on the event loop, so it fails if that hangs."""

        async def start() -> Registration:
            steps = steps_of(_client.Client.register)(
                self._sync,
                service,
                address,
                id=id,
                status=status,
                weight=weight,
                zone=zone,
                metadata=metadata,
                ttl=ttl,
                release_on_disconnect=release_on_disconnect,
                check=on_loop(self._core, check) if callable(check) else check,
                check_every=check_every,
                check_cacert=check_cacert,
                background=background,
            )
            undo = steps_of(_registration.Registration.close)
            return Registration(self._core, await run(self._core, steps, undo))

        return Opening(start)

    def balancer(self, service: str, *, zone: str = "", where: Mapping[str, str] | None = None) -> Balancer:
        """Returns the client's balancer for a service.

        It uses only the instances whose metadata has the entries of `where`, and prefers those in `zone`.
        """
        return Balancer(self._core, self._sync.balancer(service, zone=zone, where=where))

    def watch_instances(self, service: str) -> Stream[list[Instance]]:
        """Yields the instances of a service now, and again after each change."""
        return Stream(self._core, lambda: steps_of(_client.Client.watch_instances)(self._sync, service))

    async def call(self, method: Unary[Req, Res], request: Req) -> Res:
        """Calls any method of conclave.api, with the client's namespace, a request ID and retries."""
        return await run(self._core, steps_of(_client.Client.call)(self._sync, method, request))

    def stream(self, method: ServerStream[Req, Res], request: Req) -> Stream[Res]:
        """Yields the responses of a streaming method of conclave.api. It does not resume after a failure."""
        return Stream(self._core, lambda: steps_of(_client.Client.stream)(self._sync, method, request))

    async def upload(self, method: ClientStream[Req, Res], requests: Iterable[Req]) -> Res:
        """Calls a method with a stream of requests, which are buffered in memory."""
        return await run(self._core, steps_of(_client.Client.upload)(self._sync, method, requests))
