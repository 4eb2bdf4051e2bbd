"""Primitives that keep working if gevent patches the standard library after a client was created.

`gunicorn --preload` causes such a late patch. A native lock, queue or TLS socket would block all greenlets.
"""

import queue
import socket
import ssl
import threading
from typing import Any, cast


class Mutex:
    """Use it as `with mutex.get():`."""

    def __init__(self) -> None:
        self._locks: dict[object, threading.Lock] = {}

    def get(self) -> threading.Lock:
        factory = threading.Lock
        return self._locks.get(factory) or self._locks.setdefault(factory, factory())


def simple_queue() -> queue.SimpleQueue[Any]:
    return queue.SimpleQueue()


def wrap_socket(context: ssl.SSLContext, sock: socket.socket, host: str) -> ssl.SSLSocket:
    """Returns a TLS socket before its handshake."""
    if isinstance(context, ssl.SSLContext) or not ssl.SSLSocket.__module__.startswith("gevent."):
        return context.wrap_socket(sock, server_hostname=host, do_handshake_on_connect=False)
    patched = cast(Any, ssl.SSLSocket)  # the context is older than the patch, and would make a native socket
    return cast(
        ssl.SSLSocket, patched(sock, server_hostname=host, do_handshake_on_connect=False, _context=context)
    )
