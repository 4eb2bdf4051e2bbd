import logging
import pickle
import socket

import pytest

import conclave
from conclave import api
from conftest import Node, free_url


@pytest.mark.parametrize(
    ("endpoints", "expected"),
    [
        (" a:1 , http://b:2/ ,a:1", "http://a:1,http://b:2"),
        ("[::1]:7400", "http://[::1]:7400"),
        ("HTTPS://a:1", "https://a:1"),
        ("unix:///run/c.sock", "unix:///run/c.sock"),
    ],
)
def test_settings_from_the_environment(monkeypatch, endpoints, expected):
    monkeypatch.setenv("CONCLAVE_ENDPOINTS", endpoints)
    monkeypatch.setenv("CONCLAVE_NAMESPACE", "billing")
    assert repr(conclave.Client()) == f"<Client {expected}, namespace 'billing'>"


def test_environment_requires_tls_without_files(monkeypatch):
    monkeypatch.setenv("CONCLAVE_INSECURE_TRANSPORT", "false")
    assert "https://a:1" in repr(conclave.Client("a:1"))
    with pytest.raises(conclave.InvalidArgument, match="require https://"):
        conclave.Client("http://a:1")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"endpoints": []}, "no endpoints"),
        ({"endpoints": "a:1,"}, "not a URL"),
        ({"endpoints": "a:port"}, "not a URL"),
        ({"endpoints": "ftp://a"}, "not a URL"),
        ({"endpoints": "http://a/path"}, "not a URL"),
        ({"endpoints": "http://ada:secret@a"}, "credentials"),
        ({"cacert": "missing.pem"}, "CA file 'missing.pem'"),
        ({"cert": "missing.pem"}, "certificate 'missing.pem'"),
        ({"user": "ada"}, "no password"),
        ({"timeout": 0}, "timeout"),
    ],
)
def test_invalid_settings(arguments, message):
    with pytest.raises(conclave.InvalidArgument, match=message) as raised:
        conclave.Client(**arguments)
    assert "secret" not in str(raised.value)


async def coroutine(_):
    pass


@pytest.mark.parametrize(
    ("misuse", "error", "message"),
    [
        (lambda c: c.put("k", 1), TypeError, "str or bytes"),
        (lambda c: c.put("k", "v", guard=c.lock("m")), TypeError, "not Lock"),
        (lambda c: c.put("\ud800", "v"), ValueError, "Unicode"),
        (lambda c: c.put("k", b"x" * 2_000_000), ValueError, "bytes|larger"),
        (lambda c: c.put("k", "x" * 20_000_000), ValueError, "bytes|larger"),
        (lambda c: c.get(b"k"), TypeError, "must be str"),
        (lambda c: c.lock(""), ValueError, "empty"),
        (lambda c: c.lock("x" * 300).acquire(), ValueError, "256"),
        (lambda c: c.lock("m", slots=0), ValueError, "slots"),
        (lambda c: c.lock("m", timeout=-1), ValueError, "timeout"),
        (lambda c: c.lock("m", ttl="10s"), TypeError, "seconds"),
        (lambda c: c.lock("m", stop=True), TypeError, "conclave.Stop"),
        (lambda c: c.queue("q").work(coroutine), TypeError, "aio"),
        (lambda c: c.queue("x" * 300).work(print), ValueError, "256"),
        (lambda c: c.election("e").run(coroutine), TypeError, "aio"),
        (lambda c: c.txn(when=[True]), TypeError, "Compare"),
        (lambda c: c.call(api.GET, {"spam": 1}), ValueError, "spam"),
    ],
)
def test_invalid_arguments(client, misuse, error, message):
    with pytest.raises(error, match=message):
        misuse(client)


def test_dead_server_has_no_effect():
    with conclave.Client(free_url(), timeout=0.2) as client:
        with pytest.raises(conclave.Unavailable, match="refused") as raised:
            client.put("k", "v")
        with pytest.raises(conclave.Unavailable):
            client.lock("m").acquire()
        with pytest.raises(conclave.Unavailable):
            client.watch("k")
    copy = pickle.loads(pickle.dumps(raised.value))
    assert (type(copy), copy.reason, str(copy)) == (conclave.Unavailable, "UNAVAILABLE", str(raised.value))


def test_timeout_of_a_lock_limits_the_opening_of_its_session(monkeypatch):
    monkeypatch.setattr("conclave._lease.tenure._MIN_OPEN", 0.1)
    with conclave.Client(free_url(), timeout=3600) as client, pytest.raises(conclave.Unavailable):
        client.lock("m", timeout=0.2).acquire()


def test_silent_server_leaves_only_writes_in_doubt():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        with conclave.Client(f"127.0.0.1:{silent.getsockname()[1]}", timeout=0.2) as client:
            with pytest.raises(conclave.OutcomeUnknown):
                client.call(api.CREATE_NAMESPACE, {"name": "n"})
            with pytest.raises(conclave.Unavailable):
                client.get("k")


def test_failover_ignores_proxy_variables(node, monkeypatch):
    monkeypatch.setenv("http_proxy", free_url())
    for _ in range(5):  # the first node is random
        with conclave.Client([free_url(), free_url(), node.url]) as client:
            assert client.get("missing") is None


def test_wrong_scheme_and_namespace(node):
    with conclave.Client(node.url.replace("http", "https")) as client:
        with pytest.raises(conclave.Unavailable, match="use http://"):
            client.get("k")
    with conclave.Client(node.url, namespace="missing") as client:
        with pytest.raises(conclave.NotFound, match=r"namespace 'missing'.* or the user has no permission"):
            client.get("k")


def test_login(tmp_path, caplog):
    caplog.set_level(logging.DEBUG, "conclave")
    with Node(tmp_path) as node, conclave.Client(node.url, user="root:secret") as root:
        root.call(api.ADD_USER, {"name": "root", "password": "secret", "roles": ["root"]})
        root.call(api.ENABLE_AUTH, {})
        root.put("k", "v")
        root.call(api.REVOKE_TOKENS, {"name": "root"})
        assert root.get("k").text == "v"
        for credentials in ({}, {"user": "root", "password": "wrong-secret"}):
            with conclave.Client(node.url, **credentials) as other:
                with pytest.raises(conclave.Unauthenticated, match="CONCLAVE_PASSWORD") as raised:
                    other.lock("m").acquire()
                assert "secret" not in f"{raised.value} {other!r}"
    assert "logging in" in caplog.text
    assert "secret" not in caplog.text
