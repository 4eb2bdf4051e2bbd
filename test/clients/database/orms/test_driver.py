"""The two steps, several holds, and the limits of a job, on a driver's connection."""

from typing import Any

import pytest

from conclave import Error, Hold, InvalidArgument
from conclave.sql import Fence, Outbox, Stale
from conclave.testing import Sandbox
from conftest import DIALECT, booked, sql

YEAR = 366 * 86400


def test_two_steps(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    fence, cursor = Fence(raw, DIALECT), raw.cursor()
    cursor.execute("BEGIN")
    with pytest.raises(InvalidArgument, match="call `advance`"):
        fence.check(hold)
    with pytest.raises(InvalidArgument, match="already in a transaction"):
        fence.advance(hold)
    cursor.execute("ROLLBACK")
    fence.advance(hold)
    with pytest.raises(InvalidArgument, match="autocommit"):
        fence.check(hold)
    cursor.execute("BEGIN")
    fence.check(hold)
    with pytest.raises(Exception, match=r"(?i)lock"):
        sql("SELECT token FROM conclave_fence FOR UPDATE NOWAIT")
    conclave_sandbox.break_lock(hold.name)
    assert hold.lost.wait(60)
    with pytest.raises(Stale):
        fence.check(hold)
    cursor.execute("ROLLBACK")


def test_several_holds(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    with conclave_sandbox.client.session(ttl=120) as session:
        more = [session.lock(f"other/{i}").acquire() for i in range(63)]
        with Fence(raw, DIALECT).transaction(hold, *more) as cursor:
            Outbox().add(cursor, "receipts", "1")
        with pytest.raises(Stale), Fence(raw, DIALECT).transaction(hold, *more) as cursor:
            Outbox().add(cursor, "receipts", "1")
            conclave_sandbox.break_lock(more[-1].name)
            assert more[-1].lost.wait(60)
    assert booked() == (0, 1)
    if DIALECT == "mysql":  # the marks do not accumulate
        (cursor := raw.cursor()).execute("SELECT RELEASE_ALL_LOCKS()")
        assert cursor.fetchone() == (128,)


def test_limits_are_those_of_the_server(hold: Hold, raw: Any, conclave_sandbox: Sandbox) -> None:
    queue = conclave_sandbox.client.queue("receipts")
    edges: list[tuple[str, Any, Any]] = [
        *((name, "é" * 128, "é" * 129) for name in ("group", "lane", "dedup_id")),
        *((name, YEAR, YEAR + 1) for name in ("delay", "retain", "job_timeout")),
        *((name, 86400, 86401) for name in ("backoff", "max_backoff")),
        ("group", "a b", "a\nb"),
        ("job_timeout", 0.1, 0.099),
        ("priority", -1000, 1001),
        ("priority", 1, 1.5),
        ("max_attempts", 1 << 20, (1 << 20) + 1),
        ("headers", {"k": "v" * 4095}, {"k": "v" * 4096}),
        ("headers", {"k": "\n\t"}, {"k": "\r"}),
        ("headers", {"k": ""}, {"": "v"}),
        ("headers", {str(i): "" for i in range(64)}, {str(i): "" for i in range(65)}),
    ]
    with Fence(raw, DIALECT).transaction(hold) as cursor:
        for name, valid, invalid in edges:
            queue.enqueue("", **{name: valid})
            Outbox().add(cursor, "receipts", "", **{name: valid})
            with pytest.raises(Error):
                queue.enqueue("", **{name: invalid})
            with pytest.raises(InvalidArgument, match=name):
                Outbox().add(cursor, "receipts", "", **{name: invalid})
    assert booked() == (0, len(edges))
