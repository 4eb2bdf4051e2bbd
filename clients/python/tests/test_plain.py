"""Waits and calls over plain HTTP."""

import math
import threading
import time

import pytest

from conclave._runtime.threads import Threads
from conclave._transport.connect import Transport, _rejection
from conclave._transport.exchange import Exchange
from conclave._transport.http import Connection
from conclave._transport.plain import PlainCarrier
from conftest import PATIENCE, until


def test_few_waits_connect_at_once(client, monkeypatch):
    connecting, proceed, threads = [], threading.Event(), Threads()

    def connect(*_):
        connecting.append(None)
        proceed.wait(PATIENCE)
        raise ConnectionError

    monkeypatch.setattr(Connection, "connect", connect)
    carrier = PlainCarrier(Transport(client._core.config.endpoints[0], None), threads, 1)
    exchanges = [Exchange("call", b"", math.inf) for _ in range(50)]
    for exchange in exchanges:
        carrier.start(exchange, "", math.inf)
    until(lambda: len(connecting) >= 8)
    time.sleep(0.2)
    assert len(connecting) == 8
    proceed.set()
    assert all(exchange.ended.wait(PATIENCE) for exchange in exchanges) and len(connecting) == 50
    threads.close(PATIENCE)


@pytest.mark.parametrize(
    ("field", "reason"),
    [("separate", "NOT_UPGRADED"), ("continuing", "NOT_UPGRADED"), ("x", "INVALID_ARGUMENT")],
)
def test_field_that_an_old_node_rejects(client, field, reason):
    message = f'the body is not a TxnRequest: (line 1:2): unknown field "{field}"'
    details = [{"type": "conclave.v1.ErrorInfo", "debug": {"reason": "ERROR_REASON_INVALID_ARGUMENT"}}]
    failure = {"code": "invalid_argument", "message": message, "details": details}
    assert _rejection(client._core.config.endpoints[0], 400, failure, b"").reason == reason
