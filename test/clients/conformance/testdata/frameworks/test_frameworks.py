"""The Python examples of docs/frameworks.md, tested as docs/testing-applications.md describes it."""

import os
from concurrent.futures import ThreadPoolExecutor

import apscheduler_app
import celery_app
import django.test
import django_app
import fastapi_app
import gunicorn_conf
import pytest
from celery.contrib.testing.worker import start_worker
from django.test.utils import setup_test_environment
from fastapi.testclient import TestClient
from gunicorn.app.wsgiapp import WSGIApplication
from gunicorn.arbiter import Arbiter

import conclave
from conclave.testing import Sandbox


def test_fastapi_without_its_lifespan(conclave_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fastapi_app, "client", conclave.aio.Client())
    web = TestClient(fastapi_app.app)  # each request gets its own event loop
    assert [web.post("/invoices/7").status_code for _ in range(2)] == [200, 200]
    assert conclave_sandbox.client.get("invoice/7/state").text == "sent"


def test_django(conclave_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    setup_test_environment()  # as pytest-django does
    monkeypatch.setattr(django_app, "client", conclave_sandbox.client)
    assert django.test.Client().post("/invoices/7").status_code == 200
    assert conclave_sandbox.client.get("invoice/7/state").text == "sent"


def test_gunicorn_hooks_on_a_thread(conclave_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.argv", ["gunicorn", "django_app"])
    server = Arbiter(WSGIApplication())
    with ThreadPoolExecutor() as pool:
        pool.submit(gunicorn_conf.when_ready, server).result()
    gunicorn_conf.on_exit(server)


def test_celery(conclave_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(celery_app, "client", conclave_sandbox.client)
    celery_app.app.conf.update(
        broker_url="memory://",
        result_backend="cache+memory://",
        broker_transport_options={"polling_interval": 0.01},
    )
    celery_app.issue_invoice.apply().get()
    with start_worker(celery_app.app, perform_ping_check=False, shutdown_timeout=60):
        celery_app.issue_invoice.delay().get(timeout=60, interval=0.01)
    assert conclave_sandbox.client.get("invoices/last").text == "2"


def test_apscheduler(conclave_sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    client, stop = conclave_sandbox.client, conclave.Stop()
    monkeypatch.setattr(apscheduler_app, "client", client)
    with ThreadPoolExecutor() as pool, client.watch("report/author") as changes:
        leading = pool.submit(client.election("scheduler").run, apscheduler_app.lead, stop=stop)
        try:
            next(iter(changes))
        finally:
            stop.set()
        leading.result()
    assert client.get("report/author").text == str(os.getpid())
