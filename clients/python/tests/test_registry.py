import asyncio
import math
import threading

import httpx
import pytest

import conclave
from conclave import api
from conclave._rpc.call import Call
from conclave._runtime.steps import pause
from conclave.httpx import Transport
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


def test_new_registration_keeps_the_weight_0_while_starting(client):
    with client.register("web", "10.0.0.7:80", status="starting", ttl=3) as web:
        web.update(weight=0)
        before = leases(client)
        client.call(api.REVOKE_LEASE, {"leaseId": before[0]})
        until(lambda: web.registered and web._lease.id not in before)
        assert [each.weight for each in client.instances("web")] == [0]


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
    send, registered = Call.send, threading.Event()

    async def lose_response(call, deadline):
        response = await send(call, deadline)
        if call._method is api.REGISTER_INSTANCE:
            registered.set()
            await pause(math.inf, [web.lost._signal])
        return response

    with client.register("web", "a:1", ttl=300) as web:
        monkeypatch.setattr(Call, "send", lose_response)
        web._lease.ended.fire(conclave.SessionLost("expired"))
        registered.wait()
    assert client.instances("web") == []


def status(client):
    return [each.status for each in client.instances("web")]


def test_function_as_the_check(client):
    results, release = [False], threading.Event()

    def check():
        if results[0] == "hang":
            release.wait()
        return 1 / results[0] if results[0] is not False else False

    with client.register("web", "a:1", check=check, check_every=0.05):
        for result, expected in (
            (False, "down"),
            (1, "serving"),
            (0, "down"),
            (1, "serving"),
            ("hang", "down"),
        ):
            results[0] = result
            until(lambda expected=expected: status(client) == [expected])
        results[0] = 1
        release.set()
        until(lambda: status(client) == ["serving"])


def test_check_on_a_blocked_event_loop_fails(settings, client):
    async def main():
        async with conclave.aio.Client(**settings) as aio:
            await aio.register("web", "a:1", check=lambda: asyncio.sleep(0), check_every=0.05)
            await asyncio.to_thread(until, lambda: status(client) == ["serving"])
            until(lambda: status(client) == ["down"])  # blocks the loop
            await asyncio.to_thread(until, lambda: status(client) == ["serving"])

    asyncio.run(main())


@pytest.mark.parametrize(
    "options",
    [
        {"check": "/healthz"},
        {"check": "tcp"},
        {"check_cacert": "ca.pem"},
        {"check": "https://a", "check_cacert": "none"},
    ],
)
def test_invalid_check(client, options):
    with pytest.raises(conclave.InvalidArgument):
        client.register("web", "host", **options)


def test_balancer_follows_weights(client):
    balancer = client.balancer("web")
    with pytest.raises(conclave.Unavailable, match="no instance"):
        balancer.pick()
    client.register("web", "a:1", id="light")
    client.register("web", "a:2", id="heavy", weight=9)
    until(lambda: balancer._pool.listed == 2)
    assert 800 < sum(balancer.pick().id == "heavy" for _ in range(1000)) < 970
    assert client.balancer("web") is balancer and balancer.pick(exclude=["heavy"]).id == "light"


@pytest.mark.parametrize(
    ("method", "error", "arrivals", "avoided"),
    [
        ("GET", httpx.RemoteProtocolError, 3, 2),
        ("POST", httpx.ReadError, 1, 0),
        ("GET", httpx.LocalProtocolError, 1, 0),
    ],
)
def test_transport_limits_arrivals_and_blames_no_instance_for_the_caller(
    client, method, error, arrivals, avoided
):
    def fail(request):
        seen.append(request.url.port)
        raise error("failed")

    seen, balancer = [], client.balancer("web")
    for port in range(1, 6):
        client.register("web", f"a:{port}")
    with pytest.raises(error):
        httpx.Client(transport=Transport(balancer, httpx.MockTransport(fail))).request(method, "http://web")
    suspended = sum(peer.avoided_until is not None for peer in balancer._pool._peers.values())
    assert (len(set(seen)), len(seen), suspended) == (arrivals, arrivals, avoided)


def test_watch_keeps_its_lists_sorted_and_separate(client):
    with client.watch_instances("web") as lists:
        seen, registrations = [next(lists)], {}
        for name in "bca":
            registrations[name] = client.register("web", "a:1", id=name)
            seen.append(next(lists))
        registrations["c"].drain()
        assert next(lists)[2].status == "draining" and seen[-1][2].status == "serving"
        registrations["b"].close()
        seen.append(next(lists))
    assert ["".join(each.id for each in found) for found in seen] == ["", "b", "bc", "abc", "ac"]


def test_transport_keeps_to_the_callers_timeout(client):
    timeouts = []

    def slow(request):
        timeouts.append(request.extensions["timeout"]["connect"])
        threading.Event().wait(timeouts[-1])
        raise httpx.ConnectTimeout("slow")

    client.register("web", "a:1")
    transport = Transport(client.balancer("web"), httpx.MockTransport(slow), connect_timeout=0.1)
    with pytest.raises(httpx.ConnectTimeout):
        httpx.Client(transport=transport, timeout=0.5).post("http://web")
    assert timeouts[0] == 0.1 and sum(timeouts) <= 0.5
