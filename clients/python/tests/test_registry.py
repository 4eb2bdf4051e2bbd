import threading

import pytest

import conclave
from conclave import api
from conclave._call import Caller
from conftest import leases, until


def test_register_update_and_discover(client):
    with client.watch_instances("web") as updates:
        assert next(updates) == []
        with client.register("web", "10.0.0.7:80", id="a", weight=3, zone="z", metadata={"v": "1"}) as web:
            expected = conclave.Instance("web", "a", "10.0.0.7:80", "serving", 3, "z", {"v": "1"})
            assert next(updates) == client.instances("web") == [web.instance] == [expected]
            with pytest.raises(conclave.AlreadyExists):
                client.register("web", "10.0.0.8:80", id="a")
            web.drain()
            assert next(updates)[0].status == "draining"
        assert next(updates) == []


def test_new_registration_keeps_updates_and_a_drain(client):
    with client.register("web", "10.0.0.7:80", ttl=3) as web:
        web.update(weight=0, metadata={"v": "2"})
        web.drain()
        before = client.instances("web")
        client.call(api.REVOKE_LEASE, {"leaseId": leases(client)[0]})
        until(lambda: client.instances("web") == before)


def test_deregistration_by_another_client_is_final(client):
    with (
        pytest.raises(conclave.Lost, match="deregistered"),
        client.register("web", "a:1", id="a", ttl=3) as web,
    ):
        client.call(api.DEREGISTER_INSTANCE, {"service": "web", "id": "a"})
        assert web.lost.wait(30)
    assert client.instances("web") == []


def test_instance_of_a_lapsed_session_is_replaced(client):
    def owners():
        return [each["leaseId"] for each in client.call(api.LIST_INSTANCES, {}).get("instances", [])]

    with client.register("web", "a:1", ttl=300) as web:
        before = owners()
        web._lease.ended.fire(conclave.SessionLost("expired in the client, but not yet in the server"))
        until(lambda: owners() not in ([], before))
    assert owners() == []


def test_close_removes_a_registration_that_is_in_flight(client, monkeypatch):
    call, registered = Caller.__call__, threading.Event()

    def lose_response(caller, method, request):
        response = call(caller, method, request)
        if method is api.REGISTER_INSTANCE:
            registered.set()
            web.lost.wait()
            raise web.lost.error
        return response

    with client.register("web", "a:1", ttl=300) as web:
        monkeypatch.setattr(Caller, "__call__", lose_response)
        web._lease.ended.fire(conclave.SessionLost("expired"))
        registered.wait()
    assert client.instances("web") == []
