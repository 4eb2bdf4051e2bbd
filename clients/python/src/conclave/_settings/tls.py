"""TLS settings from files, which may be replaced while the client runs."""

import ssl
from pathlib import Path

from .._runtime.forks import between_forks
from .._runtime.log import log
from .._runtime.os_signals import raised_by_handler
from ..errors import InvalidArgument


class Certificates:
    """Returns the context for a new connection. While the files are invalid, the last context stays."""

    def __init__(self, cacert: str, cert: str, key: str) -> None:
        if key and not cert:
            raise InvalidArgument("a key requires a client certificate; set cert or CONCLAVE_CERT")
        self._paths = cacert, cert, key
        self._files = [Path(path).absolute() if path else None for path in self._paths]  # survives a chdir
        self._loaded = self._read(), self._load()

    def __call__(self) -> ssl.SSLContext:
        (known, context), contents = self._loaded, self._read()
        if contents != known:
            try:
                context = between_forks(self._load)
            except InvalidArgument as error:
                log.warning("using the previous certificates: %s", error)
            self._loaded = contents, context
        return context

    def _read(self) -> list[bytes | None]:
        return [_contents(file) for file in self._files if file]

    def _load(self) -> ssl.SSLContext:
        (cacert, cert, key), (ca_file, cert_file, key_file) = self._paths, self._files
        try:
            context = ssl.create_default_context(cafile=ca_file)
        except OSError as error:
            raise InvalidArgument(f"cannot load the CA file {cacert!r}: {error}") from None
        # Python 3.13 sets this flag, which rejects many private CAs that the CLI accepts.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        try:
            if cert_file:
                context.load_cert_chain(cert_file, key_file, password="")
        except OSError as error:
            raise InvalidArgument(f"cannot load the certificate {cert!r} with key {key!r}: {error}") from None
        return context


def _contents(file: Path) -> bytes | None:
    """Returns None if the file is unreadable, which loading it reports. A pipe can be read only once."""
    try:
        return file.read_bytes() if file.is_file() else None
    except OSError as error:
        if raised_by_handler(error):
            raise
        return None
