import os
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import conclave
from conclave import api
from conclave._runtime.clock import now
from conftest import PATIENCE, Node


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("tls"), tls=True) as running:
        yield running


def test_misconfiguration_is_explained(node):
    for url, advice in ((node.url, "CONCLAVE_CACERT"), (node.url.replace("https", "http"), "use https://")):
        with conclave.Client(url) as client, pytest.raises(conclave.Unavailable, match=advice):
            client.get("k")


def test_invalid_files_do_not_replace_valid_ones(node, tmp_path, caplog):
    cacert = tmp_path / "ca.pem"
    cacert.write_bytes((node.directory / "data/fixtures/client/cert.pem").read_bytes())
    with conclave.Client(node.url, cacert=cacert) as client:
        for damage in (lambda: cacert.write_text("half"), cacert.unlink):
            damage()
            client.watch("k").close()  # a stream does not return its connection
            assert client.get("k") is None
    assert "using the previous certificates" in caplog.text


def test_interrupted_write_does_not_break_other_connections(node, monkeypatch):
    stop, sendall = conclave.Stop(), ssl.SSLSocket.sendall

    def stop_and_send(connection, data):
        stop.set()
        sendall(connection, data)

    def post(client, *signals):
        """Makes one attempt in this thread, so no retry hides a failure."""
        transport = client._core.nodes.current[0].calls.transport
        return transport.post(api.LIST_NAMESPACES.name, b"{}", "", now() + PATIENCE, signals)[0]

    with conclave.Client(node.url, ssl_context=node.tls) as client:
        with conclave.Client(node.url, ssl_context=node.tls) as other:
            post(client)
            post(other)
            with monkeypatch.context() as patch, pytest.raises(conclave.Unavailable):
                patch.setattr(ssl.SSLSocket, "sendall", stop_and_send)
                post(client, stop._signal)
            assert post(other)["namespaces"]


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize("operation", ["do_handshake", "recv"])
def test_fork_waits_for_openssl(node, monkeypatch, operation):
    """A child that inherited one of OpenSSL's locks would hang in its own handshake."""
    original, entered, forked = getattr(ssl.SSLSocket, operation), threading.Event(), threading.Event()
    inside = []

    def slowly(*args):
        if not entered.is_set():
            inside.append(True)
            entered.set()
            forked.wait(0.3)
            inside.clear()
        return original(*args)

    monkeypatch.setattr(ssl.SSLSocket, operation, slowly)
    with conclave.Client(node.url, ssl_context=node.tls) as client, ThreadPoolExecutor() as pool:
        call = pool.submit(client.get, "k")
        assert entered.wait(10)
        if (child := os.fork()) == 0:
            os._exit(len(inside))
        forked.set()
        assert os.waitpid(child, 0)[1] == 0
        call.result()
