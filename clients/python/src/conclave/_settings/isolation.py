"""Keeps the clients of a process away from real clusters while a test has a sandbox."""

import os
from contextlib import suppress

from ..errors import InvalidArgument
from .config import DEFAULT_ENDPOINT, Config, Endpoint, serials

_LOOPBACK = ("127.0.0.1", "::1", "localhost")

test_servers: set[str] = set()
"""The URLs of the servers of conclave.testing."""
sandboxes: dict[object, tuple[int, set[tuple[int, str]]]] = {}
"""The open sandboxes, each with its serial and the result of `_real_listeners`."""


def add_sandbox(sandbox: object) -> None:
    sandboxes[sandbox] = next(serials), _real_listeners()


def _real_listeners() -> set[tuple[int, str]]:
    """Returns the ports and socket paths of the default cluster, and of that in the environment."""
    found = set()
    for text in [DEFAULT_ENDPOINT, *os.environ.get("CONCLAVE_ENDPOINTS", "").split(",")]:
        with suppress(InvalidArgument):
            endpoint = Endpoint.parse(text, "http")
            found.add((endpoint.port, endpoint.socket_path))
    return found


def check_isolation(config: Config) -> None:
    """Allows the test servers, and a local endpoint, such as a proxy, that is named during a sandbox."""
    if not (opened := sandboxes.copy().values()):
        return
    real = {listener for _, listeners in opened for listener in listeners}
    named_by_test = config.explicit and any(serial < config.serial for serial, _ in opened)
    for endpoint in config.endpoints:
        own = named_by_test and endpoint.host in _LOOPBACK
        if endpoint.url not in test_servers and not (
            own and (endpoint.port, endpoint.socket_path) not in real
        ):
            raise InvalidArgument(
                f"a test uses a sandbox, so this client may not call {endpoint.url}; create it during the "
                "test, or replace it with the sandbox's client, as in "
                'monkeypatch.setattr(app, "client", conclave_sandbox.client), or for asyncio with a new '
                "conclave.aio.Client()"
            )
