"""Signals, forks and gevent. Each program runs in a process of its own."""

import textwrap

import pytest

from conftest import Node, run_program


def run(program, settings):
    done = run_program(textwrap.dedent(program), settings)
    return done.returncode, done.stdout.split()


def test_forked_child_has_the_default_handlers():
    program = """
        stop = conclave.Stop.on_signals()
        for _ in range(20):
            if (child := os.fork()) == 0:
                sum(range(10**10))  # runs no signal handler
                os._exit(0)
            os.kill(child, signal.SIGTERM)
            print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        signal.raise_signal(signal.SIGTERM)
        print(stop.wait(10))
    """
    assert run(program, {}) == (0, ["-15"] * 20 + ["True"])


@pytest.mark.parametrize(
    "use", ["stop.is_set()", "threading.Thread(target=stop.wait).start(); time.sleep(1)"]
)
def test_forked_child_that_uses_the_stop_keeps_it(use):
    program = f"""
        import threading
        stop = conclave.Stop.on_signals()
        if (child := os.fork()) == 0:
            {use}
            signal.raise_signal(signal.SIGTERM)
            os._exit(7 if stop.wait(10) else 1)
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), stop.is_set())
    """
    assert run(program, {}) == (0, ["7", "False"])


@pytest.mark.parametrize("kind", ["TimeoutError", "ValueError", "ConnectionResetError"])
def test_exception_of_a_signal_handler_ends_a_wait(settings, kind):
    program = f"""
        def with_names(number, frame): raise {kind}("mine")
        def with_tuple(*_): with_names(0, None)
        with conclave.Client() as client, conclave.Client() as holder, holder.lock("m"):
            for handler in with_names, with_tuple:
                signal.signal(signal.SIGALRM, handler)
                work = lambda: client.queue("q").work(print)
                for call in client.lock("m").acquire, client.watch("k").__next__, work:
                    try:
                        signal.setitimer(signal.ITIMER_REAL, 0.2)
                        call()
                    except {kind} as error:
                        print(error)
    """
    assert run(program, settings) == (0, ["mine"] * 6)


def test_close_in_a_signal_handler_does_not_wait_for_its_own_thread(settings):
    program = """
        conclave._rpc.core._CLEANUP_TIMEOUT = 3600
        client = conclave.Client()
        signal.signal(signal.SIGALRM, lambda *_: client.close())
        signal.setitimer(signal.ITIMER_REAL, 1)
        try:
            client.queue("q").work(print)
        except conclave.Closed:
            print("closed")
    """
    assert run(program, settings) == (0, ["closed"])


@pytest.mark.parametrize("owner", ["client", "client.session()"])
def test_no_interruption_leaks_a_lock(settings, owner):
    program = f"""
        import contextlib, itertools
        class Interrupted(Exception): pass
        def profile(frame, event, _):  # a signal handler runs when a function starts, or a built-in returns
            if event in ("call", "c_return") and next(steps) == step:
                places[f"m/{{step}}"] = f"{{frame.f_code.co_qualname}}:{{frame.f_lineno}}"
                raise Interrupted
        sys.unraisablehook = lambda _: None  # finalizers are interrupted too
        client, places = conclave.Client(), {{}}
        owner = {owner}
        for step in itertools.count():
            with owner.lock("warm"):
                lock, steps = owner.lock(f"m/{{step}}"), itertools.count()
            with contextlib.suppress(Interrupted):
                sys.setprofile(profile)
                with lock:
                    pass
                sys.setprofile(None)
            if next(steps) <= step:
                break
        for name, place in places.items():
            for _ in range(100):
                with contextlib.suppress(conclave.AlreadyHeld, conclave.Held), owner.lock(name, timeout=0):
                    break
                time.sleep(0.05)
            else:
                print(place)
        print(len(places) > 100)
    """
    assert run(program, settings) == (0, ["True"])


def test_close_in_a_signal_handler_at_any_step(settings):
    program = """
        import itertools
        def profile(frame, event, _):
            if event == "c_return" and next(steps) == step:
                client.close()
        for step in range(0, 450, 6):
            client, steps = conclave.Client(), itertools.count()
            client.lock(f"other/{step}").acquire()
            sys.setprofile(profile)
            try:
                with client.lock(f"m/{step}"):
                    pass
            except conclave.Closed:
                pass
            sys.setprofile(None)
            client.close()
    """
    assert run(program, settings) == (0, [])


def test_signal_waits_for_the_drain(settings):
    program = """
        client = conclave.Client()
        def previous(*_):
            print(client.instances("web")[0].status, time.monotonic() - sent >= 0.3, flush=True)
            sys.exit(5)
        signal.signal(signal.SIGTERM, previous)
        client.register("web", "a:1").drain_on_signals(delay=0.3)
        sent = time.monotonic()
        signal.raise_signal(signal.SIGTERM)
        time.sleep(30)
    """
    assert run(program, settings) == (5, ["draining", "True"])


def test_second_signal_skips_the_drain(settings):
    program = """
        conclave.Client().register("web", "a:1").drain_on_signals(delay=600)
        signal.raise_signal(signal.SIGTERM)
        print("held", flush=True)
        signal.raise_signal(signal.SIGTERM)
    """
    assert run(program, settings) == (-15, ["held"])


def test_signal_of_an_event_loop_cannot_be_held_back(settings):
    program = """
        import asyncio
        async def main():
            asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, print)
            async with conclave.aio.Client() as client, client.register("web", "a:1") as web:
                try:
                    web.drain_on_signals()
                except RuntimeError:
                    print("rejected")
        asyncio.run(main())
    """
    assert run(program, settings) == (0, ["rejected"])


def test_gevent_patches_after_the_client_was_created(tmp_path):
    program = """
        import ssl
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        client = conclave.Client(ssl_context=tls)
        import gevent.monkey
        gevent.monkey.patch_all()
        def add():
            with client.lock("m") as hold:
                found = client.get("n")
                client.put("n", found.text + "x" if found else "x", guard=hold)
        gevent.joinall([gevent.spawn(add) for _ in range(8)], raise_error=True)
        print(client.get("n").text)
        client.close()
    """
    with Node(tmp_path, tls=True) as node:
        assert run(program, {"endpoints": node.url}) == (0, ["x" * 8])


def test_child_under_gevent_continues_no_background_work(settings):
    program = """
        import gevent.monkey
        gevent.monkey.patch_all()
        client = conclave.Client()
        registration = client.register("s", "127.0.0.1:1")
        def sessions():
            return client.call(conclave.api.LIST_LEASES, {})["leases"]
        client._core.threads.spawn(lambda: print("task", flush=True))
        if (child := os.fork()) == 0:
            time.sleep(1)
            with client.lock("m"):
                print(len(sessions()), registration.registered, flush=True)
            client.close()
            os._exit(0)
        os.waitpid(child, 0)
        print(registration.registered, len(client.instances("s")))
        client.close()
    """
    assert run(program, settings) == (0, ["task", "2", "False", "True", "1"])


def test_identity_is_the_programs_name(settings):
    program = """
        sys.argv[0] = "/srv/billing.py"
        for identity in None, "mine":
            with conclave.Client(identity=identity) as client, client.election("e").campaign():
                print(client.election("e").leader().identity)
    """
    assert run(program, settings) == (0, ["billing.py", "mine"])
