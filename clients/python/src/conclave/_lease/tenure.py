"""The acquisition and release that locks, elections and barriers share."""

import itertools
import math
from collections.abc import Awaitable, Callable, Hashable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar

from .._grant.grants import Grant, Key
from .._grant.owned import Block, Fenced
from .._grant.running import Running, check_blocks, cut_short, enclosed, open_blocks
from .._grant.work import is_orderly
from .._method import Req, Res, Unary
from .._observer import UNOBSERVED, Observation
from .._rpc.call import Caller, call
from .._rpc.retry import ATTEMPT_TIMEOUT
from .._runtime.clock import now
from .._runtime.forks import notice_fork
from .._runtime.log import log
from .._runtime.signal import Signal, interrupted_by, raise_if_fired
from .._runtime.steps import interruptible
from .._settings.lifetime import Lifetime
from .._transport.connect import not_upgraded
from ..errors import Closed, ClosedAfterBlock, Error, Lost, OutcomeUnknown, SessionLost
from .lease import Lease
from .pool import Pool, Use
from .waits import Wait, wait_fields

T = TypeVar("T", bound="Tenure")
A = TypeVar("A", bound="Ask[Any, Any]")
R = TypeVar("R")

_MIN_OPEN = 3.0
"""The minimum time for opening a session, which may include a TLS handshake and a login."""
NOT_HELD = ("STALE_TOKEN", "NOT_HELD", "NO_LEADER")


class Ask(Wait[Req, Res]):
    """A request for a single grant."""

    kind = ""
    """For the observer."""
    exclusive = True
    use: Use | None = None
    """Keeps a shared session open."""

    def request(self, wait: dict[str, Any]) -> Req:
        raise NotImplementedError

    def release_call(self, key: Key) -> tuple[Unary[Any, Any], dict[str, Any]]:
        raise NotImplementedError

    def all_keys(self, key: Key) -> list[Key]:
        """Returns the keys that a grant stands for."""
        return [key]

    def leave_session(self) -> None:
        if self.use is not None:
            self.use.end()

    def drop(self) -> None:
        """Releases a grant that an exception keeps from reaching the application."""
        for grant in self.granted:
            if grant.alive():
                self.hold_back()
                grant.ended.fire(_released(grant.key))
                self.lease.core.tasks.spawn(self.release_quietly(grant.key))
            elif self.lease.alive():
                self.lease.core.tasks.spawn(self.release_lost(grant.key))

    async def release_lost(self, key: Key) -> None:
        """Lets the successor of a broken grant start. Without this call, it does so after a TTL."""
        with suppress(Error), interrupted_by(self.lease.ended):
            await call(self.lease.core, *self.release_call(key), now() + self.lease.ttl)

    async def release_quietly(self, key: Key) -> None:
        with suppress(Error):  # it has ended, or its release continues in the background
            await self.release(*self.release_call(key), math.inf)


_released = Key.released


@dataclass(frozen=True)
class Source:
    """Where a lock or an election gets its session, which is either fixed or shared."""

    caller: Caller
    sessions: Lease | Pool
    lifetime: Lifetime

    @property
    def separate(self) -> bool:
        """Whether each request is its own holder. A session that the application names is one holder."""
        return isinstance(self.sessions, Pool)

    async def acquire(
        self,
        tenure: type[T],
        ask: Callable[[Lease], Ask[Any, Any]],
        timeout: float | None,
        stop: Signal,
        observation: Observation = UNOBSERVED,
        party: Hashable = None,
    ) -> T:
        try:
            observation.start()
            return await self.wait(ask, partial(self._ask, tenure), timeout, stop, observation, party)
        except BaseException as error:
            observation.fail_wait(error)
            raise

    async def wait(
        self,
        ask: Callable[[Lease], A],
        send: Callable[[A, float | None], Awaitable[R]],
        timeout: float | None,
        stop: Signal,
        observation: Observation = UNOBSERVED,
        party: Hashable = None,
    ) -> R:
        """Calls `send` with a request in a session, and with the time left. For `party`, see Pool.take."""
        began, opener = now(), self.caller
        if timeout:
            opener = Caller(opener.core, min(opener.timeout, max(timeout, _MIN_OPEN)))
        while True:
            raise_if_fired((*self.caller.core.signals(), stop))
            check_blocks()
            if isinstance(self.sessions, Pool):
                use = await interruptible(partial(self.sessions.take, opener, self.lifetime, party), stop)
                lease, reused = use.lease, use.reused
            else:
                use, lease, reused = None, self.sessions, False
            asked = None
            try:
                asked, left = ask(lease), timeout and max(timeout - (now() - began), 0.001)
                asked.use = use
                result = await enclosed(partial(interruptible, partial(send, asked, left), stop))
                token = result.token if isinstance(result, Tenure) else 0
                observation.end("granted", token=token)  # here, where an interruption still undoes the grant
                return result
            except BaseException as error:
                if asked is not None:
                    asked.drop()
                if use is not None:
                    use.end(error)
                revoked = isinstance(error, SessionLost) and error.reason != "SESSION_EXPIRED"
                # NOT_OWNER means that the session's user was deleted.
                revoked |= isinstance(error, Error) and error.reason == "NOT_OWNER"
                if not (reused and revoked and now() - began < ATTEMPT_TIMEOUT):
                    raise
                log.debug("the shared session %d was revoked; using another", lease.id)

    async def _ask(self, tenure: type[T], ask: Ask[Any, Any], timeout: float | None) -> T:
        fields, wait, deadline = wait_fields(timeout, self.caller.deadline())
        request = ask.request(fields)
        response, (grant,) = await ask.run(request, wait, deadline)
        if "timeLimit" in request and "timeLimit" not in response:
            raise not_upgraded("time limits")
        granted = tenure(self, ask, grant)
        if error := granted.lost.error:
            granted._running.stop()
            raise error
        return granted


class Tenure(Fenced, Block):
    """A hold, a term or a round."""

    def __init__(self, source: Source, ask: Ask[Any, Any], grant: Grant) -> None:
        super().__init__(grant)
        self._source = source
        self._core = ask.lease.core
        self._ask = ask
        self._keys = ask.all_keys(grant.key)
        self._releases = itertools.count()
        self._overdue = False  # whether it has ended after hold-until
        self._returns = itertools.count()
        self._running = Running(ask.lease.supervisor, grant, self.lost._signal)
        grant.release = ask.release_call(grant.key)
        self._raised: BaseException | None = None
        self._observe()

    def _observe(self) -> None:
        self._running.observe_loss("conclave.block.lost", self._grant.key.name, self._ask.kind)

    def _observe_block(self) -> None:
        self._running.observe("conclave.block", self._grant.key.name, self._ask.kind)

    @property
    def _observation(self) -> Observation:
        return self._running.observation

    @property
    def name(self) -> str:
        return self._grant.key.name

    @property
    def namespace(self) -> str:
        """The address of the namespace that issued the token: `name@id`, or `default`."""
        core = self._ask.lease.core
        address = core.addresses.get(core.config.namespace, core.config.namespace)
        return "default" if address.startswith("default@") else address

    @property
    def _ttl(self) -> float:
        return self._ask.lease.ttl

    @property
    def _exclusive(self) -> bool:
        """False if other holders may have the same token."""
        return self._ask.exclusive

    async def _verify(self) -> None:
        """Raises unless a linearizable read shows that the grant is current."""
        if self._grant.alive():
            await self._ask.lease.confirm([self._grant])
        if not self._grant.alive():
            raise_if_fired([self._grant.ended])

    def _releasable(self) -> "Tenure":
        return self

    def _begin(self, gone: Callable[[], bool] | None) -> None:
        try:
            self._observe_block()
            if not self._running.begin(gone, self._recover):
                raise self._grant.ended.error or _released(self._grant.key)
        except BaseException:
            self._recover()
            raise

    async def _exit(self, raised: BaseException | None) -> None:
        self._work_left(is_orderly(raised))
        await super()._exit(raised)

    def _note_outcome(self, raised: BaseException | None) -> None:
        self._raised = self._raised or raised

    async def _leave(self) -> None:
        failure: BaseException | None = None
        try:
            await self._end_block()
        except BaseException as error:
            failure = error
            raise
        finally:
            self._report_end(failure)
            del failure  # its traceback has this frame

    def _report_end(self, failure: BaseException | None = None) -> None:
        """`failure` is the error of the block's exit."""
        raised, self._raised = self._raised, None
        if self._observation is not UNOBSERVED:
            self._observation.end_block(
                failure if isinstance(failure, Lost) else self._grant.ended.error, raised
            )

    async def _end_block(self) -> None:
        """Its work is done, so only a loss is raised, not the failure of the release."""
        if self._outlasts_its_code():
            if not self._grant.alive() and (loss := self._grant.ended.error) and loss.reason != "RELEASED":
                raise loss
            return
        supervisor = self._ask.lease.supervisor
        try:
            await self._give_up()
        except Error as error:
            ended = self._grant.ended.error
            if ended is None or ended.reason != "RELEASED":
                if isinstance(error, Closed) and self._overdue:
                    raise ClosedAfterBlock(str(error), error.reason) from None
                raise
            if isinstance(error, Lost) and (error.reason in NOT_HELD or not supervisor.will_expire):
                raise
            if not supervisor.will_expire or not isinstance(error, Closed):
                log.warning("the release of %s failed; it is retried or expires: %s", self._grant.key, error)

    def _outlasts_its_code(self) -> bool:
        """Reports whether the block has work left. If so, the end of that work releases the grant."""

        async def release() -> None:
            await self._await_work()
            self._recover()

        if work := self._work_left():
            self._left = True
            self._ask.hold_back()
            self._core.tasks.spawn(release())
        return bool(work)

    async def _give_up(self, defer: Callable[[], object] | None = None) -> None:
        """Ends and releases the grant. A transaction passes `defer`, which must lead to `_release`."""
        try:
            if not await self._end():
                return
            if defer is None:
                await self._release()
            else:
                defer()
        except Error:
            raise
        except BaseException:
            self._recover()
            raise

    async def _end(self) -> bool:
        """Ends the grant in this process, unless it has ended. The caller must then call `_release`.

        This comes first, because the next holder may start before the response to a release arrives.
        """
        if next(self._releases):
            return False
        grant, ask = self._grant, self._ask
        self._running.stop()
        ask.hold_back()
        if not (grant.alive() and grant.ended.fire(_released(grant.key))):
            self._overdue = now() >= ask.lease.until
            ask.settled.fire()
            if ask.lease.alive() and not next(self._returns):
                self._core.tasks.spawn(self._release_lost())
            await self._return_session()
            raise_if_fired([grant.ended])
        return True

    async def _release_lost(self) -> None:
        """Keeps the session until the release has a response."""
        await self._ask.release_lost(self._grant.key)
        self._ask.leave_session()

    async def _release(self, done: bool = False) -> None:
        """Sends the release, unless a transaction has `done` it."""
        key, ask = self._grant.key, self._ask
        try:
            if done:
                ask.settled.fire()
            else:
                send = partial(ask.release, *ask.release_call(key), self._source.caller.deadline())
                hurry = OutcomeUnknown(
                    "an enclosing block must stop; the release continues in the background"
                )
                await cut_short(send, open_blocks(), hurry)
        except Error as error:
            await self._return_session()
            if isinstance(error, Lost):
                raise key.loss(error, error.reason) from None
            raise
        except BaseException:
            self._recover()
            raise
        await self._return_session()

    async def _return_session(self) -> None:
        await self._running.finish()
        if not next(self._returns):
            self._ask.leave_session()

    def _recover(self) -> None:
        """Ends it at any step at which an exception has interrupted its entry or exit. It does not block."""

        async def release() -> None:
            if not self._running.finished.fired:
                await self._ask.release_quietly(self._grant.key)
            await self._return_session()

        notice_fork()
        if self._outlasts_its_code():
            return
        next(self._releases)
        self._left = True
        self._ask.hold_back()
        self._running.stop()
        self._grant.ended.fire(_released(self._grant.key))
        self._report_end()
        self._core.tasks.spawn(release())
