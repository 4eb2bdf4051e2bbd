"""Notices forks, and keeps them out of calls into OpenSSL.

Those calls release the GIL and take OpenSSL's global locks. The child would inherit such a lock without
its owner, and hang in its first handshake.

A fork by C code that skips Python's hooks is not noticed. Its child keeps the presence streams open,
and so delays a takeover.
"""

import os
from collections.abc import Callable
from threading import RLock, get_ident
from time import monotonic, sleep
from typing import TypeVar

T = TypeVar("T")

_MAX_DELAY = 2.0
_POLL = 0.0005

# Only atomic operations change these, because a signal handler may fork or make a call.
_calls: dict[object, int] = {}
"""The thread of each call in progress."""
_forking: set[int] = set()

in_child: list[Callable[[], object]] = [_calls.clear, _forking.clear]
"""The functions that reset the state that the child of a fork has inherited."""
_pid = os.getpid()
_resets: dict[int, RLock] = {}  # by process ID, because an inherited lock may be held
_resetting = 0


def notice_fork() -> None:
    """Runs `in_child` in a new process. Servers such as uWSGI fork without Python's hooks."""
    global _pid, _resetting
    if (pid := os.getpid()) == _pid:
        return
    with _resets.setdefault(pid, RLock()):
        if pid not in (_pid, _resetting):
            try:
                _resetting = pid
                for reset in in_child:
                    reset()
                _pid = pid
            finally:
                _resetting = 0


def between_forks(call: Callable[[], T]) -> T:
    """Makes a call that no other thread's fork overlaps. It must not block."""
    token, thread = object(), get_ident()
    try:
        _calls[token] = thread
        while _forking and thread not in _forking:
            del _calls[token]
            sleep(_POLL)
            _calls[token] = thread
        return call()
    finally:
        _calls.pop(token, None)


def _before_fork() -> None:
    thread, deadline = get_ident(), monotonic() + _MAX_DELAY
    _forking.add(thread)
    while set(_calls.copy().values()) - {thread} and monotonic() < deadline:
        sleep(_POLL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_before_fork,
        after_in_parent=lambda: _forking.discard(get_ident()),
        after_in_child=notice_fork,
    )
