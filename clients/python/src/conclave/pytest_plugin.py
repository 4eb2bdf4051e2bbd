"""Fixtures for pytest. Enable them with `pytest_plugins = ["conclave.pytest_plugin"]` in conftest.py."""

from collections.abc import Iterator

import pytest

from .testing import Sandbox, Server

__all__ = ["conclave_sandbox", "conclave_server"]


@pytest.fixture(scope="session")
def conclave_server() -> Iterator[Server]:
    """A temporary Conclave server for all tests."""
    with Server() as server:
        yield server


@pytest.fixture
def conclave_sandbox(conclave_server: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[Sandbox]:
    """A new namespace. Clients that the test creates without arguments use it too."""
    monkeypatch.delenv("CONCLAVE_INSECURE_TRANSPORT", raising=False)
    with Sandbox(conclave_server) as sandbox:
        for name, value in sandbox.environment.items():
            monkeypatch.setenv(name, value)
        yield sandbox
