"""The setting exit_on_loss, and the end of a process. Each program runs in a process of its own."""

import shutil
import subprocess
import textwrap

import pytest

from conftest import run_program

PRELUDE = """
    import ctypes, faulthandler, threading
    client = conclave.Client(exit_on_loss=True)
    def break_lock(hold):
        client.call(conclave.api.BREAK_MUTEX, {"name": hold.name, "reason": "test"})
        hold.lost.wait()
    def keep_the_gil():
        ctypes.PyDLL(None).sleep(40)
"""


def run(program, settings, **options):
    return run_program(textwrap.dedent(PRELUDE) + textwrap.dedent(program), settings, **options)


def test_hold_without_a_block_counts_as_running(settings):
    done = run('break_lock(client.lock("m").acquire()); time.sleep(40)', settings)
    assert done.returncode == 4 and "running under lock 'm'" in done.stderr and "broken" in done.stderr


@pytest.mark.parametrize("pid_1", [False, True])
def test_call_that_keeps_the_gil(settings, pid_1):
    wrapper = ["unshare", "--user", "--pid", "--fork", "--kill-child"] if pid_1 else []
    if pid_1 and (not shutil.which("unshare") or subprocess.run([*wrapper, "true"]).returncode):
        pytest.skip("PID namespaces are not available")
    program = """
        with client.lock("100%s", ttl=3):
            faulthandler.dump_traceback_later(60)
            faulthandler.cancel_dump_traceback_later()
            print(os.getpid() == 1, flush=True)
            keep_the_gil()
    """
    done = run(program, settings, wrapper=wrapper)
    assert (done.returncode, done.stdout.split()) == (4, [str(pid_1)]) and "lock '100%s'" in done.stderr


@pytest.mark.parametrize("timers", [True, False])
def test_blocked_standard_error(settings, timers):
    program = f"""
        if not {timers}:
            conclave._grant.exit.load_timers = lambda: None
        _, full = os.pipe()
        os.dup2(full, 2)
        threading.Thread(target=os.write, args=(2, bytes(1 << 22)), daemon=True).start()
        with client.lock("m") as hold:
            break_lock(hold)
            time.sleep(40)
    """
    assert run(program, settings).returncode == 4


def test_ended_code_and_healthy_grants_are_spared(settings):
    program = """
        from contextlib import suppress
        other = conclave.Client(exit_on_loss=True)
        with suppress(conclave.LockLost), client.lock("block", ttl=3) as hold:
            hold.release()
            lost = client.lock("released", ttl=30).acquire()
            break_lock(lost)
            lost.release()
        with client.session(ttl=30) as session:
            break_lock(session.lock("closed").acquire())
        other.lock("closed client", ttl=3).acquire()
        other.close()
        with client.lock("healthy", ttl=3):
            if (child := os.fork()) == 0:
                time.sleep(3.5)
                os._exit(0)
            print(os.waitpid(child, 0)[1])
    """
    done = run(program, settings)
    assert (done.returncode, done.stdout.split()) == (0, ["0"]) and "still running" not in done.stderr


def test_end_of_the_interpreter(settings):
    program = """
        import atexit
        def suspended():
            with client.lock("suspended"):
                yield
        next(block := suspended())
        other = conclave.Client()
        other.lock("m", ttl=300).acquire()
        atexit.register(other.close)
    """
    assert run(program, settings).returncode == 0
    assert run('client.lock("m", timeout=0).acquire()', settings).returncode == 0


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ('cut(); client.put("k", "v", guard=hold)', "OutcomeUnknown"),
        ('cut(); client.queue("q").enqueue("job", guard=iter([hold]))', "OutcomeUnknown"),
        ('with client.lock("a", ttl=300), client.lock("b", ttl=300): cut()', "LockLostAfterBlock"),
    ],
)
def test_code_that_is_blocked_in_the_client_is_spared(settings, code, error):
    program = f"""
        import socket
        def cut():
            socket.socket.sendall = socket.socket.send = lambda _, data: len(data)
        try:
            with client.lock("m", ttl=6) as hold:
                {code}
        except conclave.Error as error:
            print(type(error).__name__)
    """
    done = run(program, settings)
    assert (done.returncode, done.stdout.split()) == (0, [error]), done.stderr
