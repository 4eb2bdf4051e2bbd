"""Runs programs in child processes, which it replaces, kills at their deadlines, and never leaves behind."""

import ctypes
import logging
import math
import mmap
import os
import select
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NoReturn

from django.core.management import CommandError

from .._clock import now
from .._log import log
from .._os_signals import STOP_SIGNALS
from .._signal import Stop
from ..errors import Error

_POLL = 0.025
_MIN_LIFETIME = 1.0
"""A child that crashes without a job is started at most this often."""

_logger = logging.getLogger("conclave")  # unlike `log`, it starts no thread that a fork could interrupt


class State(ctypes.Structure):
    """The memory that a child shares with its parent and its successor."""

    _fields_ = (
        ("deadline", ctypes.c_double),  # when the parent kills the child
        ("jobs", ctypes.c_int64),  # how many have started
        ("lease", ctypes.c_int64),
        ("job", ctypes.c_int64),  # the running one, or 0
        ("attempt", ctypes.c_int64),
        ("done", ctypes.c_bool),  # the program has returned by itself
        ("error", ctypes.c_char * 2048),  # why no successor can work either
    )


Program = Callable[[State, Stop], None]


def supervise(programs: Sequence[tuple[str, Program]], stop: Stop) -> int:
    """Runs the named programs until each has returned, and returns the number of their jobs."""
    if not hasattr(os, "fork"):
        raise CommandError("the worker needs fork; on Windows, run it in WSL or in a container")
    children = [_Child(name, program) for name, program in programs]
    try:
        while not all(child.ended for child in children):
            for child in children:
                if child.state.error:
                    stop.set()
                child.tend(stop.is_set(), children)
            select.select([], [], [], _POLL)
    finally:
        for child in children:
            child.kill()
    for child in children:
        if child.state.error:
            raise CommandError(child.state.error.decode(errors="replace"))
    return sum(child.state.jobs for child in children)


class _Child:
    """One process after another for a program. Each leads a process group, which ends with it."""

    def __init__(self, name: str, program: Program) -> None:
        self._name, self._program = name, program
        self.state = State.from_buffer(mmap.mmap(-1, ctypes.sizeof(State)))
        self.ended = False
        self._pid, self._start_at = 0, 0.0
        self._pipes: list[int] = []  # closing the last one stops the child, and closing the first kills it

    def tend(self, stopping: bool, all: list["_Child"]) -> None:
        state = self.state
        if self._pid:
            self._check()
        if not self._pid and not self.ended:
            # Also during a stop, a successor reports the end of its predecessor's job.
            if state.job or (not stopping and not state.done and not state.error):
                if state.job or now() >= self._start_at:
                    self._start(all)
            else:
                self.ended = True
        if stopping and len(self._pipes) == 2:
            os.close(self._pipes.pop())

    def _check(self) -> None:
        state, (pid, status) = self.state, os.waitpid(self._pid, os.WNOHANG)
        what = f"the process for {self._name}" + (f", which ran job {state.job}," if state.job else "")
        if pid:
            if (code := os.waitstatus_to_exitcode(status)) or state.job:
                _logger.error("%s has ended with %s %d", what, "signal" if code < 0 else "code", abs(code))
            self._clean_up()
        elif now() >= state.deadline:  # the clock first: see Slot._limited
            self.kill()
            _logger.error("%s has outlasted its claim or its time limit, and is killed", what)

    def kill(self) -> None:
        if self._pid:
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)
            self._clean_up()

    def _clean_up(self) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._pid, signal.SIGKILL)
            with suppress(ChildProcessError):
                while True:  # as the first process of a container, this one has adopted them
                    os.waitpid(-self._pid, 0)
        self._pid = 0
        self._close_pipes()

    def _close_pipes(self) -> None:
        while self._pipes:
            os.close(self._pipes.pop())

    def _start(self, all: list["_Child"]) -> None:
        self.state.deadline, self._start_at = math.inf, now() + _MIN_LIFETIME
        life, stop = os.pipe(), os.pipe()
        self._pipes = [life[1], stop[1]]
        _flush()
        if (pid := os.fork()) == 0:
            for child in all:
                child._close_pipes()
            self._run(life[0], stop[0])
        self._pid = pid
        os.close(life[0])
        os.close(stop[0])

    def _run(self, life_pipe: int, stop_pipe: int) -> NoReturn:
        code = 1
        try:
            os.setsid()  # which also keeps the terminal's Ctrl-C from a task's subprocesses
            for number in STOP_SIGNALS:
                signal.signal(number, signal.SIG_DFL)  # for the processes that a task forks
            stop = Stop.on_signals()  # systemd signals every process of a service
            _follow_parent(life_pipe, stop_pipe, stop)
            self._program(self.state, stop)
            self.state.done, code = not stop.is_set(), 0
        except (Error, CommandError) as error:
            self.state.error, code = (str(error) or repr(error)).encode(errors="replace")[:2000], 0
        except BaseException:
            traceback.print_exc()
        finally:
            try:
                log.flush()
                logging.shutdown()
                _flush()
            finally:
                os._exit(code)


def _follow_parent(life_pipe: int, stop_pipe: int, stop: Stop) -> None:
    """Stops this process when the parent closes one pipe, and kills its group when the other one closes."""
    if sys.platform == "linux":  # the kernel sends the signal, so this works while a task keeps the GIL
        import fcntl

        fcntl.fcntl(life_pipe, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(life_pipe, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(life_pipe, fcntl.F_SETFL, os.O_ASYNC)

    def follow() -> None:
        os.read(stop_pipe, 1)
        stop.set()
        os.read(life_pipe, 1)
        os.killpg(0, signal.SIGKILL)

    threading.Thread(target=follow, name="conclave-parent", daemon=True).start()


def _flush() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()
