import base64
import json
import urllib.request

import pytest

import conclave
from conclave import api
from conclave.txn import Delete, Enqueue, Get, Key, Put


@pytest.mark.parametrize("value", [b"", b"\xff\x00", "grüße".encode(), b"x" * 1_000_000], ids=len)
def test_values_round_trip(client, value):
    revision = client.put("k", value)
    found = client.get("k")
    assert (found.key, found.value, found.mod_revision, found.version) == ("k", value, revision, 1)


def test_history_and_delete(client):
    first = client.put("k", '{"n": 1.0}')
    client.put("k", "second")
    assert client.get("k", revision=first).json() == {"n": 1.0}
    assert client.delete("k") == 1
    assert client.get("k") is None


@pytest.mark.parametrize("prefix", ["", "a/", "a\U0010ffff", "a\ud7ff"])
def test_range_pages_read_one_revision(client, prefix):
    keys = [f"{prefix}{i}" for i in range(7)]
    client.txn(then=[Put(key, "v") for key in keys + (["b", "a0"] if prefix else [])])
    found = client.range(prefix, page_size=2)
    first = next(found)
    client.delete(keys[-1])
    assert [kv.key for kv in (first, *found)] == keys


def test_range_continues_after_a_key_of_the_maximum_length(client):
    keys = ["a" * 4096, "b", "é" * 2048, "ü"]
    client.txn(then=[Put(key, "v") for key in keys])
    assert [kv.key for kv in client.range("", page_size=1)] == keys


@pytest.mark.parametrize("odd", [b"b\xff", b"b" * 5000], ids=["binary", "long"])
def test_page_ends_with_a_key_that_only_etcd_clients_can_name(node, odd):
    prefix = f"etcd/{len(odd)}/"
    keys = [prefix.encode() + key for key in (b"a", odd, b"c", b"d")]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for key in keys:
        body = json.dumps({"key": base64.b64encode(key).decode()}).encode()
        opener.open(f"{node.url}/v3/kv/put", body).close()
    with conclave.Client(node.url) as client:
        assert [kv.key.encode(errors="surrogateescape") for kv in client.range(prefix, page_size=2)] == keys


def test_spans(client):
    client.txn(then=[Put(key, "v") for key in ("a", "b", "bb", "c", "d")])
    assert [kv.key for kv in client.range("b", end="d", page_size=1)] == ["b", "bb", "c"]
    assert client.delete("b", prefix=True) == 2
    assert client.delete("a", end="d") == 2


def test_txn(client):
    revision = client.put("color", "blue")
    conditions = [
        Key("color").value == "blue",
        Key("color").mod_revision < revision + 1,
        Key("x").version == 0,
    ]
    result = client.txn(
        when=conditions, then=[Put("x", "1"), Delete("color"), Enqueue("q", "job"), Get("no")]
    )
    assert result
    assert result.results == [result.revision, 1, 1, None]

    result = client.txn(when=conditions, then=[Put("x", "2")], otherwise=[Get("x")])
    assert not result
    assert result.results[0].text == "1"


def test_all_guards_apply(client):
    with client.lock("a") as a, pytest.raises(conclave.Lost), client.election("e").campaign() as term:
        client.put("k", "v", guard=[a, term])
        client.call(api.HAND_OVER, {"name": "e", "reason": "test"})
        client.txn(then=[Delete("k")], guard=[a, term])
    assert client.get("k").text == "v"


def test_key_ends_with_its_session(client):
    with client.session() as session:
        client.put("k", "v", lease_id=session.id)
        assert client.get("k").lease_id == session.id
    assert client.get("k") is None


def test_watch_starts_when_it_is_called(client, background):
    with client.watch("k") as events:
        revision = client.put("k", "v")
        client.put("kk", "other")
        client.delete("k")
        assert next(events) == conclave.Event("put", "k", b"v", revision)
        assert next(events).type == "delete"
        rest = background(list, events)
    assert rest.result() == []


def test_snapshot_resumes_a_compacted_watch(client):
    first = client.txn(then=[Put(f"k/{i}", "v") for i in range(3)]).revision
    client.put("other", "1")
    latest = client.put("other", "2")
    client.call(api.COMPACT, {"revision": latest})
    with pytest.raises(conclave.Compacted, match=r"^[^;]*; read the current state[^;]*$"):
        next(client.watch("k/", prefix=True, start_revision=first + 1))
    assert client.snapshot("none/") == conclave.Snapshot([], latest)
    state = client.snapshot("k/", page_size=2)
    assert state == conclave.Snapshot(list(client.range("k/")), latest)
    client.delete("k/1")
    with client.watch("k/", prefix=True, start_revision=state.revision + 1) as events:
        assert next(events) == conclave.Event("delete", "k/1", b"", latest + 1)


def test_low_level_streams_restore_a_backup(client, settings):
    client.put("k", "v")
    backup = list(client.stream(api.BACKUP_NAMESPACE, {}))
    copy = settings["namespace"] + "-copy"
    client.upload(
        api.RESTORE_NAMESPACE,
        [
            {"namespace": copy, "bumpRevision": 1},
            *({"data": part["data"]} for part in backup if "data" in part),
        ],
    )
    assert client.call(api.GET, {"namespace": copy, "key": "k"})["kv"]["value"] == {"text": "v"}
