"""Asks the kernel when the peer has closed a connection.

The thread that reads a socket can wait long for the GIL, while other threads rely on a grant.
"""

import math
import socket
import struct
import sys

from ._clock import now
from ._os_signals import raised_by_handler

_TCP_INFO = struct.Struct("B55xI")  # Linux's tcpi_state, and tcpi_last_ack_recv in milliseconds
_CLOSE, _CLOSE_WAIT = 7, 8


def hangup_time(sock: socket.socket | None) -> float:
    """Returns infinity if the connection is open, or the platform cannot tell. It keeps the GIL."""
    if sys.platform != "linux" or sock is None:
        return math.inf
    before = now()
    try:
        state, age = _TCP_INFO.unpack(sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
    except (OSError, struct.error) as error:  # it is closed, or a Unix socket
        if raised_by_handler(error):
            raise
        return math.inf
    if state == _CLOSE_WAIT:  # the last segment was the FIN
        return before - int(age) / 1000
    return before if state == _CLOSE else math.inf  # the time of a reset is not recorded
