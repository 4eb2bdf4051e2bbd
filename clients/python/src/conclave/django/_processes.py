"""Runs programs in child processes, which it replaces, kills at their deadlines, and never leaves behind."""

import ctypes
import math
import mmap
import os
import pickle
import select
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from typing import IO

from django.core.management import CommandError

from .._runtime.clock import now
from .._runtime.log import log
from .._runtime.os_signals import STOP_SIGNALS
from .._runtime.signal import Stop
from ..errors import Error

_POLL = 0.025
_MIN_LIFETIME = 1.0
"""A child that crashes without a job is started at most this often."""
_EXIT_LIMIT = 60.0
"""How long a child may take for its exit functions, and for the threads that tasks have left."""
_VARIABLE = "CONCLAVE_WORKER_FILES"
"""Gives a child the descriptors of its shared memory and its two pipes."""


class State(ctypes.Structure):
    """The memory that a child shares with its parent and its successor."""

    _fields_ = (
        ("deadline", ctypes.c_double),  # when the parent kills the child
        ("jobs", ctypes.c_int64),  # how many have started
        ("lease", ctypes.c_int64),
        ("job", ctypes.c_int64),  # the running one, or 0
        ("attempt", ctypes.c_int64),
        ("started", ctypes.c_bool),  # the program has loaded the project
        ("done", ctypes.c_bool),  # the program has returned by itself
        ("error", ctypes.c_char * 2048),  # why no successor can work either
    )


Program = Callable[[State, Stop], None]
"""A child gets it as a pickle, which follows the state in their memory."""

Launch = tuple[list[str], bytes]
"""The command line of a child, and its standard input."""


def supervise(programs: Sequence[tuple[str, Program]], stop: Stop, launch: Launch) -> int:
    """Runs the named programs until each has returned, and returns the number of their jobs."""
    if os.name != "posix":
        raise CommandError("the worker needs process groups; on Windows, run it in WSL or in a container")
    with ExitStack() as stack:
        children = []
        for name, program in programs:
            children.append(_Child(name, program, launch, stack.enter_context(_memory_file())))
            stack.callback(children[-1].kill)
        while not all(child.ended for child in children):
            for child in children:
                if child.state.error:
                    stop.set()
                child.tend(stop.is_set())
            select.select([], [], [], _POLL)
    for child in children:
        if child.state.error:
            raise CommandError(child.state.error.decode(errors="replace"))
    return sum(child.state.jobs for child in children)


def _memory_file() -> IO[bytes]:
    if hasattr(os, "memfd_create"):  # a container may have no writable directory
        return open(os.memfd_create("conclave"), "r+b")
    return tempfile.TemporaryFile()


class _Child:
    """One process after another for a program. Each leads a process group, which ends with it."""

    def __init__(self, name: str, program: Program, launch: Launch, memory: IO[bytes]) -> None:
        self._name, self._memory = name, memory.fileno()
        self._command, self._input = launch
        memory.write(bytes(State()) + pickle.dumps(program))
        memory.flush()
        self.state = State.from_buffer(mmap.mmap(self._memory, 0))
        self.ended = False
        self._process: subprocess.Popen[bytes] | None = None
        self._start_at = 0.0
        self._has_started = False  # from then on, a failure to start may pass, as a database's outage does
        self._pipes: list[int] = []  # closing the last one stops the child, and closing the first kills it

    def tend(self, stopping: bool) -> None:
        state = self.state
        if self._process:
            self._check(self._process, stopping)
        if not self._process and not self.ended:
            # Also during a stop, a successor reports the end of its predecessor's job.
            if not state.error and (state.job or not (stopping or state.done)):
                if (state.job and state.started) or now() >= self._start_at:
                    self._start()
            else:
                self.ended = True
        if stopping and len(self._pipes) == 2:
            os.close(self._pipes.pop())

    def _check(self, process: subprocess.Popen[bytes], stopping: bool) -> None:
        state, code = self.state, process.poll()
        what = f"the process for {self._name}" + (f", which ran job {state.job}," if state.job else "")
        if code is not None:
            if -code not in STOP_SIGNALS and not state.started and (stopping or not self._has_started):
                state.error = f"{what} cannot start; it has ended with code {code}".encode()
            elif code or state.job:
                log.error("%s has ended with %s %d", what, "signal" if code < 0 else "code", abs(code))
            self.kill()
        elif now() >= state.deadline:  # the clock first: see Slot._limited
            self.kill()
            log.error("%s has outlasted its claim or its time limit, and is killed", what)

    def kill(self) -> None:
        if process := self._process:
            process.kill()
            process.wait()
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
                with suppress(ChildProcessError):
                    while True:  # as the first process of a container, this one has adopted them
                        os.waitpid(-process.pid, 0)
        self._process = None
        while self._pipes:
            os.close(self._pipes.pop())

    def _start(self) -> None:
        self._has_started |= bool(self.state.started)
        self.state.started, self.state.deadline, self._start_at = False, math.inf, now() + _MIN_LIFETIME
        life, stop = os.pipe(), os.pipe()
        self._pipes, files = [life[1], stop[1]], (self._memory, life[0], stop[0])
        try:
            self._process = subprocess.Popen(
                self._command,
                stdin=subprocess.PIPE if self._input else None,
                env=os.environ | {_VARIABLE: " ".join(map(str, files))},
                pass_fds=files,
                start_new_session=True,  # which also keeps the terminal's Ctrl-C from a task's subprocesses
            )
        finally:
            os.close(life[0])
            os.close(stop[0])
        if self._process.stdin:
            with suppress(BrokenPipeError), self._process.stdin as stdin:
                stdin.write(self._input)


def serve_if_child() -> None:
    """In a process that `supervise` has started, runs its program and exits."""
    if not (files := [int(each) for each in os.environ.pop(_VARIABLE, "").split()]):
        return
    for each in files:
        os.set_inheritable(each, False)
    memory = mmap.mmap(files[0], 0)
    state = State.from_buffer(memory)
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_DFL)  # for the processes that a task forks
    stop = Stop.on_signals()  # systemd signals every process of a service
    _follow_parent(files[1], files[2], stop)
    try:
        program: Program = pickle.loads(memory[ctypes.sizeof(State) :])
        program(state, stop)
        state.done = not stop.is_set()
    except (Error, CommandError) as error:
        state.error = (str(error) or repr(error)).encode(errors="replace")[:2000]
    finally:
        state.deadline = now() + _EXIT_LIMIT
    sys.exit(0)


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
