"""The two presence streams of a session with `release_on_disconnect`.

The rules are those of docs/contributing/client-protocol.md, "Presence streams". Each request has a thread,
which records a break as soon as it happens. A further thread does no I/O: it starts the attempts, and
signals the expiry on time.
"""

import math
import sys
import threading
from contextlib import closing, suppress
from functools import partial
from queue import Empty, SimpleQueue
from typing import Protocol

from .. import api
from .._rpc.call import with_namespace
from .._runtime.clock import MAX_SLEEP, jitter, margin, now
from .._runtime.log import log
from .._runtime.patching import simple_queue
from .._runtime.signal import Signal
from .._runtime.steps import block
from .._transport.connect import NoResponse, Reader, envelope, no_response, open_stream
from .._values import encode, number, to_duration
from ..errors import Error, Unavailable
from .keeper import Renewable
from .presence_slot import MAX_AVOIDING, Request, Slot

_FIRST_LOOK = 0.05
_MIN_TIMEOUT = 0.1


class Attachable(Renewable, Protocol):
    """What the streams need of their lease."""

    grace: float

    @property
    def cutoff(self) -> float: ...
    def abandon(self, why: str) -> None: ...
    def reschedule(self) -> None: ...
    def apply_losses(self, response: api.WatchLeaseResponse, first: bool) -> bool: ...


def _explains(error: Error) -> bool:
    """Reports whether a node has ended the request itself, and so reports no disconnect."""
    return "reason" in error.info and error.reason not in ("OUTCOME_UNKNOWN", "WRONG_STATE")


class Presence:
    def __init__(self, lease: Attachable) -> None:
        self.ready = Signal()
        """Fires when both streams are attached, or the cluster cannot attach any."""
        self.broken_at = math.inf
        """The time of the later break, while both streams are broken."""
        self.failure: Error | None = None
        """Why the latest attempt has failed."""
        self._lease = lease
        self._core = lease.core
        self._id = jitter.randrange(1, 1 << 63)
        self._slots = [Slot(index, lease.ttl, lease.core.nodes) for index in range(2)]
        self._lock = threading.Lock()  # protects the slots; no application thread takes it
        self._wake: SimpleQueue[None] = simple_queue()
        self._closed = Signal()
        self._open_by = math.inf
        self._reconnected_at = -math.inf
        self._looks = 0  # the attempts to find another node since both streams came to one node
        self._look_at = -math.inf

    def start(self, deadline: float) -> None:
        self._open_by = deadline
        for signal in (self._lease.ended, self._closed):
            signal.subscribe(lambda: self._wake.put(None))
        self._core.presence.spawn(self._run)

    def close(self) -> None:
        self._closed.fire()

    def was_broken(self, since: float) -> bool:
        """Reports whether both streams have been broken at some time."""
        return self.broken_at < math.inf or self._reconnected_at >= since

    def _run(self) -> None:
        lease = self._lease
        try:
            while lease.alive():
                self._sleep(min(self._start_attempts(), self._renew_token(), lease.until))
        finally:
            lease.abandon("the session's presence streams can no longer be replaced")
            # A block may still run, and closing the streams would let its successor start.
            while self._is_open() and now() < (end := lease.until + margin(lease.ttl)):
                self._sleep(end)
            self.close()

    def _is_open(self) -> bool:
        with self._lock:
            return any(slot.stream or slot.attempt for slot in self._slots)

    def _sleep(self, until: float) -> None:
        with suppress(Empty):
            self._wake.get(timeout=min(max(until - now(), 0), MAX_SLEEP))

    def _renew_token(self) -> float:
        return self._core.login.renew_early(self._core.nodes.current[0])

    def _other(self, slot: Slot) -> Slot:
        return self._slots[1 - slot.index]

    def _may_attempt(self, slot: Slot) -> bool:
        """An attempt can break its stream, which must not be the last unbroken stream."""
        other = self._other(slot)
        return slot.broken or not (other.broken or other.attempt)

    def _shares_node(self) -> bool:
        first, second = (slot.attachment for slot in self._slots)
        return "node" in first and first["node"] == second.get("node") and not second.get("onlyNode")

    def _due(self, slot: Slot) -> float:
        if slot.attempt or not self._may_attempt(slot):
            return math.inf
        if now() < slot.works_until:
            return min(slot.works_until, self._look_at if slot.index and self._shares_node() else math.inf)
        longest = self._lease.grace / 6 if self.broken_at < math.inf else math.inf
        return slot.missed_at + min(slot.pause, longest)

    def _start_attempts(self) -> float:
        """Returns when the next attempt is due."""
        while True:
            with self._lock:
                slot = min(self._slots, key=self._due)
                if (due := self._due(slot)) > now():
                    return due
                request = slot.attempt = self._new_request(slot)
            try:
                self._core.presence.spawn(partial(self._serve, slot, request))
            except RuntimeError as error:
                self._finish(slot, request, Unavailable(f"cannot start a thread: {error}"))

    def _new_request(self, slot: Slot) -> Request:
        timeout, optional = slot.timeout, now() < slot.works_until
        if not self.ready.fired:  # a silent node must leave the caller time for the others
            timeout = min(timeout, (self._open_by - now()) / 3)
        node = slot.next_node(self._other(slot), optional)
        return Request(node, now() + max(timeout, _MIN_TIMEOUT), optional)

    def _serve(self, slot: Slot, request: Request) -> None:
        failure: Error | None = Error("the response is malformed")
        try:
            send = partial(self._send, slot, request)
            failure = block(self._core.login.send(request.node, send, request.deadline, (self._closed,)))
        except Error as error:
            failure = error
            self._lease.end_if_gone(error)
        finally:
            self._finish(slot, request, failure)

    async def _send(self, slot: Slot, request: Request, token: str) -> Error | None:
        """Runs a request to its end. It returns the errors after which a login must not resend it."""
        lease, signals = self._lease, (self._closed, request.replaced)
        watch = api.WatchLeaseRequest(leaseId=lease.id)
        message = await with_namespace(self._core, api.WATCH_LEASE, watch, request.deadline)
        with closing(request.node.renewals.transport.connect(request.deadline, signals)) as connection:
            if not (lease.alive() and (presence := self._describe(slot, request))):
                return None
            explained, body = False, envelope(encode(message | {"presence": presence}))
            try:
                reader = open_stream(connection, api.WATCH_LEASE.name, body, token, request.deadline, signals)
                self._read(slot, request, reader, signals)
                explained = True
                return None
            except Error as error:
                explained = _explains(error)
                if request.attachment is None:
                    raise
                lease.end_if_gone(error)
                return error
            finally:
                if connection.sent and not explained:  # before the node can see the close
                    self._break(slot, request, min(connection.failed_at, now()))

    def _describe(self, slot: Slot, request: Request) -> api.Presence | None:
        """Returns None if the other stream has broken while this attempt was connecting."""
        with self._lock:
            if not self._may_attempt(slot):
                return None
            slot.number += 1
            presence = api.Presence(id=str(self._id), index=slot.index, number=slot.number)
            presence["releaseOnDisconnect"] = to_duration(self._lease.grace)
            avoids = (request.optional or slot.misses < MAX_AVOIDING) and self.broken_at == math.inf
            if avoids and (node := self._other(slot).attachment.get("node")):
                presence["avoidNode"] = node
            return presence

    def _read(self, slot: Slot, request: Request, reader: Reader, signals: tuple[Signal, ...]) -> None:
        """Returns only after an end that the node does not report as a disconnect."""
        response: api.WatchLeaseResponse | None = reader.read(signals, request.deadline)
        if response is not None and "attached" not in response:
            return
        while response is not None:
            request.heard, first = now(), request.attachment is None
            if "attached" in response:
                self._lease.check_cluster(number(response["attached"], "clusterId"))
                self._confirm(slot, request, response["attached"])
            if self._lease.apply_losses(response, first):
                return
            response = reader.read(signals)
        raise no_response(f"{request.node.url}: the stream ended")

    def _confirm(self, slot: Slot, request: Request, attachment: api.Attachment) -> None:
        with self._lock:
            if slot.attempt is request:
                if now() >= self._lease.cutoff:
                    raise Unavailable("the stream was attached after a disconnect had ended the session")
                slot.attached(request)
                self._update()
            request.attachment = attachment
            shared = self._shares_node()
            if both := all(now() < each.works_until for each in self._slots):
                self._looks = self._looks if shared else 0
        if shared and both:
            self._core.warn_once(
                "release_on_disconnect: both presence streams of a session are on the same node, %s, so its "
                "crash would end the session; check that the endpoints reach at least two nodes",
                attachment.get("node"),
            )
        if both:
            self.ready.fire()

    def _break(self, slot: Slot, request: Request, at: float) -> None:
        with self._lock:
            if not (slot.broken or request.replaced.fired or self._closed.fired):
                # While another thread computes, the two readers wait for the GIL in turn.
                slot.broken_at = at - min(2 * sys.getswitchinterval(), self._lease.grace / 10)
                self._update()

    def _update(self) -> None:
        """Applies a break or an attachment to hold-until. The caller holds the lock."""
        if (broken_at := max(slot.broken_at for slot in self._slots)) != self.broken_at:
            if broken_at == math.inf:
                self._reconnected_at = now()  # first, because was_broken takes no lock
            self.broken_at = broken_at
            self._lease.reschedule()
        self._wake.put(None)

    def _finish(self, slot: Slot, request: Request, failure: Error | None) -> None:
        with self._lock:
            if slot.stream is request:
                slot.stream = None
            elif slot.attempt is request:
                slot.attempt = None
                self._missed(slot, request, failure)
        self._wake.put(None)
        if not (self._lease.ended.fired or request.replaced.fired):
            report = log.warning if slot.misses == 2 * MAX_AVOIDING else log.debug
            why = failure or f"{request.node.url} did not attach it"
            report("session %d: replacing presence stream %d: %s", self._lease.id, slot.index, why)

    def _missed(self, slot: Slot, request: Request, failure: Error | None) -> None:
        self.failure = failure or self.failure
        if isinstance(failure, NoResponse) and failure.timed_out:
            request.node.silent_at = now()
        if request.optional:
            pause = min(_FIRST_LOOK * 2.0 ** min(self._looks, 20), self._lease.ttl / 3)
            self._looks, self._look_at = self._looks + 1, now() + pause * jitter.uniform(0.8, 1)
        else:
            failed = failure is not None or slot.misses >= MAX_AVOIDING
            slot.missed(request, failed, failure.retry_after if failure else 0)
