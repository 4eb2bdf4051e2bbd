"""The synchronous client."""

import copy
import math
import os
import ssl
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, Self, cast, overload

from . import api, txn
from ._barrier import Barrier, OnLoss
from ._counter import Counter
from ._election import Election
from ._grant.exit import load_timers
from ._keys import kv as _kv
from ._keys.kv import Event, Fence, Guards, KeyValue, Snapshot, key_value
from ._keys.state import State
from ._keys.view import View
from ._lease.lease import Lease
from ._lease.pool import Pool
from ._lease.tenure import Source
from ._lock.lock import Lock
from ._lock.locks import Locks
from ._method import ClientStream, Req, Res, ServerStream, Unary
from ._observer import Observer, check_observer
from ._partitions.partitions import Partitions
from ._queue.enqueue import JobHeaders, check_hook
from ._queue.queue import Queue
from ._queue.schedule import Schedule
from ._rate import RateLimit
from ._registry import discovery as _discovery
from ._registry.balancer import Balancer
from ._registry.discovery import Instance, Status, to_status
from ._registry.health import Check, to_function
from ._registry.registration import Registration
from ._rpc import stream as _stream
from ._rpc.call import Caller, call
from ._rpc.core import Core
from ._rpc.stream import Feed, Stream
from ._runtime.signal import Signal, Stop, signal_of
from ._runtime.steps import T, block, blocking
from ._session import Session
from ._settings.config import FilePath, configure
from ._settings.lifetime import DEFAULT_TTL, check_grace
from ._values import (
    Data,
    Seconds,
    check_count,
    check_name,
    check_seconds,
    from_duration,
    number,
    to_span,
    to_value,
)
from .errors import InvalidArgument
from .txn import Compare, Op, Result


class Client:
    """A client of a Conclave cluster. It connects on first use, and is safe across threads and forks.

    Settings that are not given come from CONCLAVE_ENDPOINTS, CONCLAVE_NAMESPACE, CONCLAVE_USER,
    CONCLAVE_PASSWORD, CONCLAVE_CACERT, CONCLAVE_CERT and CONCLAVE_KEY. Durations are seconds or timedeltas.
    `timeout` limits each request with its retries, but not waits, watches or loops. `identity` is the name
    that others see on the client's locks and jobs; by default, the program's.

    `id_token_file`, or CONCLAVE_ID_TOKEN_FILE, replaces the user and password with an OIDC ID token. Each
    login reads the file again, and the client renews its login in the background.

    `job_headers(headers)` adds headers, such as a trace context, to each job that the client enqueues, also
    in a transaction. A job's own headers take precedence. It does not apply to schedules.

    An `observer`, such as `conclave.otel.observer()`, sees lock waits, blocks, terms, jobs and losses.

    With `exit_on_loss`, the process exits with code 4 if code keeps running under a lost lock or term.

    With `release_on_disconnect`, a session expires once its connections have been closed for that long, so
    a crashed process is replaced before its `ttl` ends. The range is 0.05 s to half the `ttl`. Each method
    that takes a `ttl` can override it, and 0 turns it off.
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
        self._job_headers = check_hook(job_headers)
        files, grace = (cacert, cert, key), check_grace(release_on_disconnect)
        self._core = Core(
            configure(
                endpoints,
                namespace,
                user,
                password,
                files,
                ssl_context,
                identity,
                exit_on_loss,
                grace,
                id_token_file,
            ),
            check_observer(observer),
        )
        if exit_on_loss:
            load_timers()  # which warns if there are none
        self._caller = Caller(self._core, check_seconds("timeout", timeout, 0.001))
        self._pool = Pool(self._core)
        self._registrations = Pool(self._core)  # separate, so that revoking an instance loses no lock
        self._balancers: dict[object, Balancer] = {}

    def with_timeout(self, timeout: Seconds) -> Self:
        """Returns a view of this client with another request timeout. Closing either closes both."""
        view = copy.copy(self)
        view._caller = Caller(self._core, check_seconds("timeout", timeout, 0.001))
        return view

    def close(self) -> None:
        """Releases everything that the client holds, interrupts its calls, and stops its threads.

        Open blocks are signaled, and get 2 s to end. The grant of one that takes longer is no longer
        renewed, and is released when the block ends.
        """
        self._core.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        config = self._core.config
        return f"<Client {','.join(each.url for each in config.endpoints)}, namespace {config.namespace!r}>"

    @blocking
    async def get(self, key: str, *, revision: int = 0) -> KeyValue | None:
        """Reads a key, now or at a past revision. Returns None if it does not exist."""
        found = (await self._caller(api.GET, api.GetRequest(key=key, revision=revision))).get("kv")
        return key_value(found) if found else None

    @blocking
    async def put(self, key: str, value: Data, *, guard: Guards = None, lease_id: int = 0) -> int:
        """Writes a key, and returns the revision.

        The write fails with a Lost error unless each `guard` (a hold, term or job) is still current.
        With the `id` of a session as `lease_id`, the key is deleted when that session ends.
        """
        request: api.PutRequest = {"key": key, "value": to_value(value), "leaseId": lease_id}
        fence = Fence(guard)
        return number(await fence.call(self._caller, api.PUT, request | {"guards": fence.guards}), "revision")

    @blocking
    async def delete(
        self, key: str, *, prefix: bool = False, end: str | None = None, guard: Guards = None
    ) -> int:
        """Deletes a key, all keys with that prefix, or those in [key, end). Returns their number."""
        span, fence = to_span(key, prefix, end), Fence(guard)
        request: api.DeleteRequest = {"span": span, "guards": fence.guards}
        return number(await fence.call(self._caller, api.DELETE, request), "deleted")

    def range(
        self, key: str, *, end: str | None = None, revision: int = 0, page_size: int = 1000
    ) -> Iterator[KeyValue]:
        """Yields the keys with the prefix `key`, or those in [key, end), in order and at one revision."""
        pages = self._pages(key, end, revision, page_size)
        return chain.from_iterable(page.entries for page in iter(lambda: block(pages.next()), None))

    @blocking
    async def snapshot(self, key: str, *, end: str | None = None, page_size: int = 1000) -> Snapshot:
        """Returns the keys that `range` would yield, and the revision at which they were read."""
        reader, pages = self._pages(key, end, 0, page_size), list[Snapshot]()
        while page := await reader.next():
            pages.append(page)
        return Snapshot([kv for page in pages for kv in page.entries], pages[0].revision)

    def _pages(self, key: str, end: str | None, revision: int, page_size: int) -> _kv.Pages:
        span = to_span(key, end is None, end)
        return _kv.Pages(self._caller, span, check_count("page_size", page_size), revision)

    @blocking
    async def txn(
        self,
        *,
        when: Iterable[Compare] = (),
        then: Iterable[Op] = (),
        otherwise: Iterable[Op] = (),
        guard: Guards = None,
    ) -> Result:
        """Atomically runs `then` if all conditions in `when` hold, or else `otherwise`. See conclave.txn."""
        return await txn._commit(self._caller, when, then, otherwise, guard, self._job_headers)

    @blocking
    async def watch(
        self, key: str, *, prefix: bool = _kv.NO_PREFIX, start_revision: int = 0, stop: Stop | None = None
    ) -> Stream[Event]:
        """Yields each change after this call, or from `start_revision`: once, in order, across failures."""
        return await _kv.watch(self._caller, _kv.watch_span(key, prefix), start_revision, signal_of(stop))

    @overload
    def view(self, prefix: str, parse: None = None, *, stop: Stop | None = None) -> View[State]: ...
    @overload
    def view(self, prefix: str, parse: Callable[[State], T], *, stop: Stop | None = None) -> View[T]: ...
    def view(
        self, prefix: str, parse: Callable[[State], Any] | None = None, *, stop: Stop | None = None
    ) -> View[Any]:
        """Loads the keys with a prefix, and follows them. No state has only a part of a transaction.

        `parse(state)` runs on a thread of the client, with the newest state. If it raises, the view keeps the
        last state that it has accepted. If it rejects the first one, this call raises that error.
        """
        return block(self._view(prefix, parse, signal_of(stop)))

    async def _view(self, prefix: str, parse: Callable[[State], T] | None, stop: Signal) -> View[T]:
        return await View(self._caller, prefix, parse)._open(self._caller.deadline(), stop)

    @blocking
    async def session(
        self, ttl: Seconds = DEFAULT_TTL, *, release_on_disconnect: Seconds | None = None
    ) -> Session:
        """Opens a session, which expires `ttl` seconds after this process has stopped renewing it."""
        lifetime = self._core.lifetime(ttl, release_on_disconnect)
        return Session(self._caller, await Lease.open(self._caller, lifetime), lifetime)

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
        stop: Stop | None = None,
    ) -> Lock:
        """Returns a mutex, a read lock (`shared`), or a semaphore with a number of `slots`.

        Locks share a few sessions, and threads exclude each other too. The wait for the lock ends
        with WaitTimeout after `timeout`, or with Canceled after `stop`. If the holder dies, the next one
        gets the lock after `ttl` plus `lock_delay`. `purpose` is shown to administrators.
        A hold is lost after `time_limit` without a call of its `extend`.
        """
        source = self._source(ttl, release_on_disconnect)
        return Lock(source, name, shared, slots, timeout, lock_delay, time_limit, purpose, stop)

    def locks(
        self,
        *names: str,
        timeout: Seconds | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        lock_delay: Seconds = 0,
        time_limit: Seconds | None = None,
        purpose: str = "",
        stop: Stop | None = None,
    ) -> Locks:
        """Returns up to 16 mutexes that are acquired and released together. The options are as for `lock`."""
        return Locks(
            self._source(ttl, release_on_disconnect), names, timeout, lock_delay, time_limit, purpose, stop
        )

    def barrier(
        self,
        name: str,
        parties: int,
        *,
        on_loss: OnLoss = "wait",
        timeout: Seconds | None = None,
        ttl: Seconds = DEFAULT_TTL,
        release_on_disconnect: Seconds | None = None,
        stop: Stop | None = None,
    ) -> Barrier:
        """Returns a barrier. `timeout` limits the wait to enter it, and the wait to leave it.

        If a party is lost, the others "wait" for one with the same identity, the round is ended for all
        ("break"), or they continue without it ("shrink"), which needs an `identity` for each party.
        """
        return Barrier(self._source(ttl, release_on_disconnect), name, parties, on_loss, timeout, stop)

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
        lifetime = self._core.lifetime(ttl, release_on_disconnect)
        return Partitions(self._caller, lifetime, name, of, weight, value)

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
        return Election(self._source(ttl, release_on_disconnect), name, time_limit)

    def _source(self, ttl: Seconds, release_on_disconnect: Seconds | None) -> Source:
        return Source(self._caller, self._pool, self._core.lifetime(ttl, release_on_disconnect))

    def queue(self, name: str) -> Queue:
        """Returns a job queue."""
        return Queue(self._caller, name, self._job_headers)

    def schedule(self, name: str) -> Schedule:
        """Returns a schedule, which need not exist yet."""
        return Schedule(self._caller, name)

    def counter(self, name: str) -> Counter:
        """Returns a counter."""
        return Counter(self._source(DEFAULT_TTL, 0), name)

    def rate_limit(self, name: str, rate: int, *, per: Seconds = 1, burst: int | None = None) -> RateLimit:
        """Returns a bucket that gains `rate` tokens every `per` seconds, up to `burst` (default: `rate`)."""
        return RateLimit(self._caller, name, rate, per, burst)

    @blocking
    async def register(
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
    ) -> Registration:
        """Registers an instance. Raises AlreadyExists if another process has the `id`, by default unique.

        With a `check`, the instance is "starting" until that passes, and "down" after two consecutive
        failures, or once a call takes longer than `check_every`. A check is a URL, "tcp", or a function that
        raises or returns False. `check_cacert` is the CA file for an https URL.

        With `background`, this returns at once, and the instance is registered as soon as the cluster is
        reachable and the `id` is free. So processes that share an address can share one `id`.
        """
        every, card = check_seconds("check_every", check_every, 0.001), self._core.card
        if check is None and check_cacert is not None:
            raise InvalidArgument("check_cacert requires an https URL as the check")
        probe = None if check is None else to_function(check, address, every, check_cacert)
        instance: api.Instance = {
            "service": check_name("service", service),
            "id": f"{card['host']}-{card['pid']}-{os.urandom(3).hex()}" if id is None else id,
            "address": address,
            "status": to_status("starting" if probe and status == "serving" else status),
            "weight": check_count("weight", weight),
            "zone": zone,
            "metadata": dict(metadata or {}),
        }
        lifetime = self._core.lifetime(ttl, release_on_disconnect)
        registration = Registration(self._caller, self._registrations, instance, lifetime, background)
        await registration._start(probe, every)
        return registration

    def balancer(self, service: str, *, zone: str = "", where: Mapping[str, str] | None = None) -> Balancer:
        """Returns the client's balancer for a service.

        It uses only the instances whose metadata has the entries of `where`, and prefers those in `zone`.
        """
        entries = dict(where or {})
        if not all(isinstance(text, str) for text in (zone, *entries, *entries.values())):
            raise TypeError("zone must be a string, and where a mapping of strings to strings")
        key = check_name("service", service), zone, frozenset(entries.items())
        found = self._balancers.get(key)
        return found or self._balancers.setdefault(key, Balancer(self._caller, service, zone, entries))

    @blocking
    async def instances(self, service: str) -> list[Instance]:
        """Returns the instances of a service, in any status."""
        return await _discovery.list_instances(self._caller, check_name("service", service))

    @blocking
    async def watch_instances(self, service: str, *, stop: Stop | None = None) -> Stream[list[Instance]]:
        """Yields the instances of a service now, and again after each change."""
        return await _discovery.watch_instances(self._caller, check_name("service", service), signal_of(stop))

    @blocking
    async def call(self, method: Unary[Req, Res], request: Req) -> Res:
        """Calls any method of conclave.api, with the client's namespace, a request ID and retries.

        For example: `client.call(api.GET_MUTEX, api.GetMutexRequest(name="m"))`.
        The client neither confirms nor releases what such a call is granted.
        """
        if not isinstance(method, Unary):
            raise TypeError("method must be a unary method of conclave.api, such as api.GET_MUTEX")
        fields = cast(Mapping[str, Any], request)
        wait = math.inf if fields.get("waitForever") else from_duration(fields.get("wait", "0s"))
        if method.name == api.TAKE_RATE.name:  # its caller waits, not the server
            wait = 0
        return await call(self._core, method, request, self._caller.deadline() + wait, wait)

    @blocking
    async def stream(
        self, method: ServerStream[Req, Res], request: Req, *, stop: Stop | None = None
    ) -> Stream[Res]:
        """Yields the responses of a streaming method of conclave.api. It does not resume after a failure."""
        if not isinstance(method, ServerStream):
            raise TypeError("method must be a streaming method of conclave.api, such as api.BACKUP")
        feed = Feed(self._core, method, lambda: request, resumes=False)
        return await Stream(feed, lambda response: [response], signal_of(stop))._fill(self._caller.deadline())

    @blocking
    async def upload(self, method: ClientStream[Req, Res], requests: Iterable[Req]) -> Res:
        """Calls a method with a stream of requests, which are buffered in memory."""
        return await _stream.upload(self._core, method, requests, self._caller.deadline())
