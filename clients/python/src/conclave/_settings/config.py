"""Settings from arguments and from the CLI's environment variables."""

import itertools
import os
import ssl
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from ..errors import InvalidArgument
from .tls import Certificates

FilePath = str | os.PathLike[str]

DEFAULT_ENDPOINT = "127.0.0.1:7400"

serials = itertools.count()
"""Orders the creation of clients and sandboxes. A test may freeze the clock."""


@dataclass(frozen=True)
class Endpoint:
    url: str
    host: str = "localhost"
    port: int = 0
    authority: str = "localhost"
    socket_path: str = ""

    @classmethod
    def parse(cls, text: str, default_scheme: str) -> "Endpoint":
        text = text.strip()
        if text.startswith("unix://") and (path := text.removeprefix("unix://")):
            return cls(text, socket_path=path)
        if "@" in text:
            raise InvalidArgument("an endpoint cannot contain credentials; set user and password")
        invalid = InvalidArgument(f"endpoint {text!r} is not a URL such as http://127.0.0.1:7400")
        try:
            url = urlsplit(text if "://" in text else f"{default_scheme}://{text}")
            port = url.port or (443 if url.scheme == "https" else 80)
            authority = url.netloc.encode("idna").decode()
        except ValueError:
            raise invalid from None
        extra = url.path.strip("/") or url.query or " " in authority
        if url.scheme not in ("http", "https") or not url.hostname or extra:
            raise invalid
        return cls(f"{url.scheme}://{url.netloc}", url.hostname, port, authority)

    @property
    def secure(self) -> bool:
        return self.url.startswith("https://")


@dataclass(frozen=True)
class Config:
    endpoints: list[Endpoint]
    namespace: str
    user: str
    password: str = field(repr=False)
    id_token_file: str
    tls: Callable[[], ssl.SSLContext] | None
    """Returns the context for a new connection."""
    identity: str
    exit_on_loss: bool
    release_on_disconnect: float
    explicit: bool
    """Whether the endpoints are an argument."""
    serial: int = field(default_factory=serials.__next__)


def _setting(value: FilePath | None, name: str) -> str:
    return os.environ.get(f"CONCLAVE_{name}", "") if value is None else os.fspath(value)


def configure(
    endpoints: str | Iterable[str] | None,
    namespace: str | None,
    user: str | None,
    password: str | None,
    files: tuple[FilePath | None, FilePath | None, FilePath | None],
    context: ssl.SSLContext | None,
    identity: str | None,
    exit_on_loss: bool,
    release_on_disconnect: float,
    id_token_file: FilePath | None = None,
) -> Config:
    if context is not None and any(files):
        raise InvalidArgument("set either ssl_context, or cacert, cert and key")
    cacert, cert, key = map(_setting, files, ("CACERT", "CERT", "KEY"))
    tls = None if context is None else _fixed(context)
    if tls is None and (cacert or cert or key):
        tls = Certificates(cacert, cert, key)
    if tls is None and _setting(None, "INSECURE_TRANSPORT").lower() in ("false", "f", "0"):
        tls = _fixed(ssl.create_default_context())

    explicit = endpoints is not None
    if endpoints is None:
        endpoints = _setting(None, "ENDPOINTS") or DEFAULT_ENDPOINT
    texts = endpoints.split(",") if isinstance(endpoints, str) else endpoints
    parsed = list(dict.fromkeys(Endpoint.parse(text, "https" if tls else "http") for text in texts))
    if not parsed:
        raise InvalidArgument("no endpoints; specify one such as http://127.0.0.1:7400")
    for endpoint in parsed:
        if tls and endpoint.url.startswith("http://"):
            raise InvalidArgument(f"the TLS settings require https:// endpoints, not {endpoint.url}")
    if tls is None and any(endpoint.secure for endpoint in parsed):
        tls = _fixed(ssl.create_default_context())

    login = _credentials(user, password, id_token_file)
    if not isinstance(identity, str | None):
        raise TypeError(f"identity must be a str, not {type(identity).__name__}")
    if not isinstance(exit_on_loss, bool):
        raise TypeError(f"exit_on_loss must be a bool, not {type(exit_on_loss).__name__}")
    namespace = _setting(namespace, "NAMESPACE") or "default"
    identity = identity or _program_name()
    return Config(parsed, namespace, *login, tls, identity, exit_on_loss, release_on_disconnect, explicit)


def _credentials(user: str | None, password: str | None, file: FilePath | None) -> tuple[str, str, str]:
    """An argument for one kind of login overrides the environment variable of the other."""
    name = (user or "") if file else _setting(user, "USER")
    path = _setting((file or "") if user else file, "ID_TOKEN_FILE")
    if name and path:
        raise InvalidArgument(
            "user (CONCLAVE_USER) and id_token_file (CONCLAVE_ID_TOKEN_FILE) cannot both be set"
        )
    secret = _setting(password, "PASSWORD")
    if not secret:
        name, _, secret = name.partition(":")
    if name and not secret:
        raise InvalidArgument(f"user {name!r} has no password; set password or CONCLAVE_PASSWORD")
    if password and not name:
        raise InvalidArgument("a password requires a user; set user or CONCLAVE_USER")
    return name, secret, path and os.path.abspath(path)


def _fixed(context: ssl.SSLContext) -> Callable[[], ssl.SSLContext]:
    return lambda: context


def _program_name() -> str:
    if spec := getattr(sys.modules.get("__main__"), "__spec__", None):  # python -m
        name = str(spec.name).removesuffix(".__main__")
    else:
        name = os.path.basename(sys.argv[0]) if sys.argv else ""
    return name[:60] if name.isprintable() and name not in ("", "-", "-c") else "python"
