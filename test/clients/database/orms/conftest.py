"""Each test has a new sandbox, and all use the same lock name in one database."""

import os
from collections.abc import Iterator
from typing import Any

import pytest
from models import blocking_engine

import conclave
from conclave.testing import Sandbox

pytest_plugins = ["conclave.pytest_plugin"]

DIALECT: Any = os.environ["DATABASE_URL"].partition(":")[0]
observer = blocking_engine(isolation_level="AUTOCOMMIT")


def sql(text: str) -> Any:
    with observer.connect() as connection:
        result = connection.exec_driver_sql(text)
        return result.scalar() if result.returns_rows else None


def booked() -> tuple[int, int]:
    """Returns the committed balance and number of jobs."""
    return sql("SELECT balance FROM account"), sql("SELECT count(*) FROM conclave_outbox")


@pytest.fixture
def hold(conclave_sandbox: Sandbox) -> conclave.Hold:
    sql("UPDATE account SET balance = 0")
    sql("DELETE FROM conclave_outbox")
    return conclave_sandbox.client.lock("account/1", ttl=120).acquire()


@pytest.fixture
def group(hold: conclave.Hold, conclave_sandbox: Sandbox) -> conclave.Partitions:
    """It has the name of the lock."""
    return conclave_sandbox.client.partitions(hold.name, 2, ttl=120)


@pytest.fixture
def raw() -> Iterator[Any]:
    """A driver's connection in autocommit mode."""
    with observer.connect() as connection:
        yield connection.connection.driver_connection
