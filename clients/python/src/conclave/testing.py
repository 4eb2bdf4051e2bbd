"""Support for the tests of an application: a temporary server, namespaces on it, and jobs.

conclave.pytest_plugin has fixtures for them.
"""

import json
import os
import subprocess
import sys
import uuid
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from typing import Self

from . import aio, api
from ._client import Client
from ._grant.grants import Expiring, Grant, Key
from ._queue import job as _job
from ._settings import isolation as _isolation
from ._settings.config import FilePath
from ._values import Body, Data, Seconds, check_seconds, format_headers, to_body, to_value
from .errors import InvalidArgument, SessionLost

__all__ = ["AsyncJob", "Job", "Sandbox", "Server"]


class Server:
    """Runs `conclave server --dev` until `close`, or until this process ends.

    `binary` is by default CONCLAVE_TEST_BINARY, or `conclave` in PATH.
    """

    def __init__(self, binary: FilePath | None = None) -> None:
        self._binary = binary = binary or os.environ.get("CONCLAVE_TEST_BINARY") or "conclave"
        command, pipe = [binary, "server", "--dev", "--dev-control"], subprocess.PIPE
        try:
            self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, bufsize=1)
        except FileNotFoundError:
            raise RuntimeError(
                f"{binary} does not exist; add it to PATH, or set CONCLAVE_TEST_BINARY"
            ) from None
        try:
            self.endpoint, self.console = (self._response().split()[1] for _ in range(2))
        except BaseException:
            self.close()
            raise
        _isolation.test_servers.add(self.endpoint)

    def _response(self) -> str:
        if not (line := self._process.stdout and self._process.stdout.readline()):
            raise RuntimeError("`conclave server --dev` has exited; see its standard error")
        return str(line).strip()

    def skip(self, seconds: Seconds) -> None:
        """Moves the server's clock: delayed jobs become ready, schedules run, and shorter sessions expire."""
        print(f"skip {check_seconds('seconds', seconds):.3f}s", file=self._process.stdin, flush=True)
        if (response := self._response()) != "ok":
            raise RuntimeError(response)

    def close(self) -> None:
        """Stops the server, and deletes its data."""
        with self._process:  # closes the pipes, and waits
            self._process.terminate()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Sandbox:
    """A new namespace on a server, with a client. While it is open, calls to a real cluster fail."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.namespace = f"test-{uuid.uuid4().hex}"
        self.environment = {"CONCLAVE_ENDPOINTS": server.endpoint, "CONCLAVE_NAMESPACE": self.namespace}
        """The variables with which a client or the CLI uses the namespace."""
        self.environment |= {
            f"CONCLAVE_{name}": "" for name in ("USER", "PASSWORD", "ID_TOKEN_FILE", "CACERT", "CERT", "KEY")
        }
        self.environment["CONCLAVE_INSECURE_TRANSPORT"] = "true"
        with ExitStack() as self._cleanups:
            _isolation.add_sandbox(self)
            self._cleanups.callback(_isolation.sandboxes.pop, self)
            self._admin = self.connect()
            self._admin.call(api.CREATE_NAMESPACE, api.CreateNamespaceRequest(name=self.namespace))
            self._cleanups.callback(
                self._admin.call, api.DELETE_NAMESPACE, api.DeleteNamespaceRequest(name=self.namespace)
            )
            self.client = self.connect()
            self._cleanups = self._cleanups.pop_all()

    def connect(self) -> Client:
        """Returns another client, which is closed with the sandbox."""
        client = Client(
            self.server.endpoint,
            namespace=self.namespace,
            user="",
            password="",
            id_token_file="",
            cacert="",
            cert="",
            key="",
        )
        return self._cleanups.enter_context(client)

    def lose_sessions(self) -> None:
        """Ends all sessions in the namespace, with their locks, terms, jobs and instances."""
        request, leases = api.ListLeasesRequest(), list[api.Lease]()
        while True:
            page = self._admin.call(api.LIST_LEASES, request)
            leases += page.get("leases", [])
            if not page.get("more"):
                break
            request["afterLeaseId"] = leases[-1]["leaseId"]
        for lease in leases:
            with suppress(SessionLost):  # it has ended meanwhile
                self._admin.call(api.REVOKE_LEASE, api.RevokeLeaseRequest(leaseId=lease["leaseId"]))

    def break_lock(self, name: str) -> None:
        """Takes a lock from its holders, as an administrator would."""
        self._admin.call(api.BREAK_MUTEX, api.BreakMutexRequest(name=name, reason="test", now=True))

    def drain_outbox(self, database_url: str) -> int:
        """Moves the committed rows of a database's outbox to this namespace, and returns their number.

        It raises RuntimeError if a row is not a valid job, or if the table belongs to a real relay.
        """
        if not isinstance(database_url, str):
            raise TypeError("database_url must be a string such as postgres://app@localhost/test")
        arguments = [
            "outbox",
            "relay",
            "--once",
            "--rebind",
            "--keep=0",
            "--name=sandbox",
            "--write-out=json",
        ]
        env = {**os.environ, **self.environment, "DATABASE_URL": database_url}
        done = subprocess.run([self.server._binary, *arguments], env=env, capture_output=True, check=False)
        log = done.stderr.decode(errors="replace")
        if done.returncode:
            raise RuntimeError(f"cannot drain the outbox: {log.strip()}")
        sys.stderr.write(log)
        return int(json.loads(done.stdout)["rows"])

    def skip(self, seconds: Seconds) -> None:
        """Calls `Server.skip`, which affects all of its namespaces."""
        self.server.skip(seconds)

    def close(self) -> None:
        """Closes the clients, and deletes the namespace."""
        self._cleanups.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Job(_job.Job):
    """A job for calling a handler without a server. It cannot be a guard, or be acked."""

    def __init__(
        self,
        body: Body = "",
        *,
        queue: str = "test",
        id: int = 1,
        attempt: int = 1,
        max_attempts: int = 10,
        group: str = "",
        lane: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> None:
        claimed: api.ClaimedJob = {
            "body": to_value(to_body(body)),
            "attempt": attempt,
            "maxAttempts": max_attempts,
        }
        claimed |= {"group": group, "lane": lane, "headers": format_headers(body) | dict(headers or {})}
        claimed["enqueued"] = datetime.now(UTC).isoformat()
        self.notes: list[str] = []
        """What the handler has passed to `progress`."""
        super().__init__(Grant(Key("KIND_CLAIM", queue, 1, id), Expiring()), claimed, self._note)

    async def _note(self, note: str) -> None:
        self.notes.append(note)

    def _guard(self) -> api.Guard:
        raise InvalidArgument(
            "a conclave.testing.Job has no claim, so it cannot be a guard, or be acked in a transaction; "
            "enqueue the job in a sandbox, and run the handler with `work(handler, until_idle=True)`"
        )

    @property
    def result(self) -> Data | None:
        """What the handler has passed to `set_result`."""
        return self._result

    def lose(self) -> None:
        """Ends the claim, as if it had expired."""
        self._grant.ended.fire(self._grant.key.loss("the test has ended its claim"))


class AsyncJob(aio.Job):
    """The view of a test's Job that a handler for conclave.aio gets."""

    def __init__(self, job: Job) -> None:
        super().__init__(None, job)  # type: ignore[arg-type]  # only `progress` needs a client

    async def progress(self, note: str) -> None:
        self._sync.progress(note)
