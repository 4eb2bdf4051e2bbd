"""The conditions and operations of `Client.txn`.

client.txn(when=[Key("color").value == "blue"], then=[Put("color", "green")], otherwise=[Get("color")])
"""

from collections.abc import Iterable
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, TypeVar, Unpack

from . import api
from ._election import Term
from ._keys.kv import Fence, Guards, KeyValue, key_value
from ._lease.tenure import Tenure
from ._lock.lock import Hold
from ._queue.enqueue import JobHeaders, JobOptions, job_request, marked, observed_send, with_headers
from ._queue.job import Job
from ._rpc.call import Caller
from ._runtime.signal import uninterrupted
from ._values import Body, Data, number, to_span, to_value
from .errors import Error, GuardFailed, ReleaseGuardFailed

__all__ = ["Ack", "Compare", "Delete", "Enqueue", "Get", "Key", "Op", "Put", "Release", "Result"]

T = TypeVar("T")


@dataclass(frozen=True)
class Compare:
    """A condition, made by comparing an attribute of a `Key`."""

    _message: api.Compare

    def __bool__(self) -> bool:
        raise TypeError("the server evaluates a condition; list conditions in `when` instead of using and/or")


class _Attribute(Generic[T]):
    def __init__(self, span: api.Span, target: api.CompareTarget) -> None:
        self._span = span
        self._target = target

    def _compare(self, operator: api.CompareOperator, operand: Any) -> Compare:
        message: api.Compare = {"span": self._span, "target": self._target, "operator": operator}
        if self._target == "COMPARE_TARGET_VALUE":
            message["value"] = to_value(operand)
        else:
            message["number"] = operand
        return Compare(message)

    def __eq__(self, other: T) -> Compare:  # type: ignore[override]
        return self._compare("COMPARE_OPERATOR_EQUAL", other)

    def __ne__(self, other: T) -> Compare:  # type: ignore[override]
        return self._compare("COMPARE_OPERATOR_NOT_EQUAL", other)

    def __lt__(self, other: T) -> Compare:
        return self._compare("COMPARE_OPERATOR_LESS", other)

    def __gt__(self, other: T) -> Compare:
        return self._compare("COMPARE_OPERATOR_GREATER", other)


class Key:
    """The attributes of a key, for ==, !=, < and >. A missing key has no value; its numbers are 0.

    With `prefix` or `end`, a condition must hold for all keys with that prefix, or in [key, end). So
    `Key("batch/", prefix=True).version == 0` means that there are none.
    """

    def __init__(self, key: str, *, prefix: bool = False, end: str | None = None) -> None:
        span = to_span(key, prefix, end)
        self.value = _Attribute[Data](span, "COMPARE_TARGET_VALUE")
        self.version = _Attribute[int](span, "COMPARE_TARGET_VERSION")
        self.create_revision = _Attribute[int](span, "COMPARE_TARGET_CREATE_REVISION")
        self.mod_revision = _Attribute[int](span, "COMPARE_TARGET_MOD_REVISION")


class Op:
    """An operation."""

    _message: api.TxnOp


class Put(Op):
    """Writes a key. Its result is the revision."""

    def __init__(self, key: str, value: Data, *, lease_id: int = 0) -> None:
        self._message = {"put": {"key": key, "value": to_value(value), "leaseId": lease_id}}


class Get(Op):
    """Reads a key. Its result is a KeyValue or None."""

    def __init__(self, key: str) -> None:
        self._message = {"range": {"span": {"key": key}}}


class Delete(Op):
    """Deletes keys. Its result is their number."""

    def __init__(self, key: str, *, prefix: bool = False, end: str | None = None) -> None:
        self._message = {"delete": {"span": to_span(key, prefix, end)}}


class Enqueue(Op):
    """Adds a job to a queue. Its result is the job's ID. The options are those of `Queue.enqueue`."""

    def __init__(self, queue: str, body: Body, **options: Unpack[JobOptions]) -> None:
        self._message = {"enqueue": job_request(queue, body, **options)}


class Ack(Op):
    """Finishes a job, so that the other operations of its branch take effect exactly once.

    The job is a guard of the transaction. If this operation does not run, the job stays claimed, and ends
    as usual with its handler. Its result is `result`, or else what `set_result` has set.
    """

    def __init__(self, job: Any, result: Data | None = None) -> None:
        claimed = getattr(job, "_sync", job)
        if not isinstance(claimed, Job):
            raise TypeError(f"Ack needs the job that a handler has received, not {type(job).__name__}")
        self._job = claimed
        ack: api.AckJobRequest = {"queue": claimed.queue, "jobId": claimed.id, "receipt": claimed.token}
        if (result := claimed._result if result is None else result) is not None:
            ack["result"] = to_value(result)
        self._message = {"ackJob": ack}


class Release(Op):
    """Releases a hold or resigns a term, so that a last write and the release are one commit.

    It is a guard of the transaction, so neither branch runs unless it is current. It ends whatever the
    outcome: if this operation does not run, it is released separately. The result is None.
    """

    def __init__(self, held: Any) -> None:
        tenure = getattr(held, "_sync", held)
        if not isinstance(tenure, Hold | Term):
            raise TypeError(f"Release needs a hold or a term, not {type(held).__name__}")
        key, self._held, self._guards = tenure._grant.key, held, [each.guard() for each in tenure._keys]
        if key.kind == "KIND_ELECTION":
            self._message = {"resign": {"name": key.name, "term": key.token}}
        else:
            self._message = {"releaseLocks": {"holds": [each.reference() for each in tenure._keys]}}


@dataclass(frozen=True)
class Result:
    """The outcome of a transaction. It is true if all conditions held."""

    succeeded: bool
    revision: int
    results: list[Any]
    """One for each operation of the branch that ran."""

    def __bool__(self) -> bool:
        return self.succeeded


def _messages(items: Iterable[Any], kind: type, argument: str) -> list[Any]:
    items = list(items) if isinstance(items, Iterable) else [None]
    if not all(isinstance(item, kind) for item in items):
        raise TypeError(f"{argument} must be a list of conclave.txn.{kind.__name__}")
    return [item._message for item in items]


def _ops(items: Iterable[Op], argument: str, hook: JobHeaders | None) -> list[api.TxnOp]:
    ops: list[api.TxnOp] = _messages(items, Op, argument)
    return [
        {"enqueue": marked(with_headers(op["enqueue"].copy(), hook))} if "enqueue" in op else op for op in ops
    ]


async def _commit(
    caller: Caller,
    when: Iterable[Compare],
    then: Iterable[Op],
    otherwise: Iterable[Op],
    guard: Guards,
    hook: JobHeaders | None,
) -> Result:
    then, otherwise = (list(ops) if isinstance(ops, Iterable) else ops for ops in (then, otherwise))
    fence = Fence(guard)
    request: api.TxnRequest = {
        "compares": _messages(when, Compare, "when"),
        "success": _ops(then, "then", hook),
        "failure": _ops(otherwise, "otherwise", hook),
        "guards": fence.guards,
    }
    acks = [op for op in (*then, *otherwise) if isinstance(op, Ack)]
    for job in {op._job for op in acks}:
        fence.add(job)

    async def send() -> Result:
        applied: Iterable[Op] = ()
        try:
            for op in acks:
                op._job._grant.acking = True
            jobs = [op["enqueue"] for op in (*request["success"], *request["failure"]) if "enqueue" in op]
            with observed_send(caller.core.telemetry, [[job] for job in jobs]) as outcomes:
                result = _result(await fence.call(caller, api.TXN, request))
                split = sum("enqueue" in op for op in request["success"])
                outcomes.update(dict.fromkeys(range(split, len(jobs)) if result else range(split), "skipped"))
            applied = then if result else otherwise
            return result
        finally:
            for op in sorted(acks, key=lambda op: op not in applied):  # both branches may ack one job
                op._job._grant.end_ack(op in applied)

    if not (releases := [op for op in (*then, *otherwise) if isinstance(op, Release)]):
        return await send()
    for op in releases:
        request["guards"] += [guard for guard in op._guards if guard not in request["guards"]]
    released = list[Tenure]()

    async def release(tenure: Tenure) -> None:
        with suppress(Error):  # it has ended, or its release continues in the background
            await tenure._release(done=tenure in released)

    # The end of a term interrupts its function, which may be the caller.
    with uninterrupted():
        async with AsyncExitStack() as ending:
            for op in releases:
                tenure = op._held._releasable()
                await tenure._give_up(partial(ending.push_async_callback, release, tenure))
            try:
                result = await send()
            except GuardFailed as error:
                raise ReleaseGuardFailed(str(error), error.reason, error.info) from None
            released += [op._held._releasable() for op in releases if op in (then if result else otherwise)]
    return result


def _op_result(response: api.TxnOpResponse) -> KeyValue | int | None:
    if "range" in response:
        return next(map(key_value, response["range"].get("kvs", [])), None)
    if "delete" in response:
        return number(response["delete"], "deleted")
    if "enqueue" in response:
        return number(response["enqueue"], "jobId")
    return number(response["put"], "revision") if "put" in response else None


def _result(response: api.TxnResponse) -> Result:
    results = [_op_result(each) for each in response.get("responses", [])]
    return Result(response.get("succeeded", False), number(response, "revision"), results)
