"""Live views of a prefix, and the start of a watch."""

import asyncio
import random
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import conclave
from conclave import api
from conclave.txn import Delete, Put
from conftest import Node, run_program, until


def texts(state: conclave.State) -> dict[str, str]:
    return {key: entry.text for key, entry in state.items()}


def test_state_matches_a_dict_and_old_states_stay() -> None:
    state, model, rng = conclave.State(), dict[str, conclave.KeyValue](), random.Random(1)
    history = []
    for revision in range(1, 2000):
        key = str(rng.randrange(200))
        if rng.random() < 0.4:
            model.pop(key, None)
            state = state._after([key], revision)
        else:
            model[key] = conclave.KeyValue(key, b"", 1, revision, 1, 0)
            state = state._after([model[key]], revision)
        history.append((state, sorted(model.items())))
    for state, items in history[::50]:
        assert list(state.items()) == items and len(state) == len(items) and 1 not in state


def test_update_shares_all_but_a_path() -> None:
    def nodes(node: Any) -> set[int]:
        return {id(node)} | nodes(node.left) | nodes(node.right) if node else set()

    entries = [conclave.KeyValue(f"{i:05}", b"", 1, 1, 1, 0) for i in range(10_000)]
    before = conclave.State()._after(entries, 1)
    after = before._after([entries[-1], "00007"], 2)
    assert len(nodes(after._root) - nodes(before._root)) < 150


def test_one_state_for_each_revision(client: conclave.Client) -> None:
    client.put("c/a", "1")
    with client.view("c/") as view:
        states = iter(view)
        first = next(states)
        client.put("other", "x")
        revision = client.txn(then=[Put("c/b", "2"), Put("c/c", "2"), Delete("c/a")]).revision
        client.put("c/b", "3")
        assert (second := next(states)).revision == revision and texts(second) == {"c/b": "2", "c/c": "2"}
        assert texts(next(states)) == {"c/b": "3", "c/c": "2"}
        assert texts(first) == {"c/a": "1"} and view.current and view.value is view.state
    assert not view.current and list(states) == []


def test_rejected_state_is_skipped(client: conclave.Client) -> None:
    def parse(state: conclave.State) -> int:
        return int(state["c/n"].text)

    with pytest.raises(KeyError):
        client.view("c/", parse)
    client.put("c/n", "1")
    with client.view("c/", parse) as view:
        values = iter(view)
        assert next(values) == 1
        client.put("c/n", "one")
        assert isinstance(until(lambda: view.error), ValueError)
        assert (view.value, view.state["c/n"].text, view.current) == (1, "1", False)
        client.put("c/n", "2")
        assert next(values) == 2 and view.error is None and until(lambda: view.current)


def test_slow_iterator_skips_ahead(client: conclave.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("conclave._view._MAX_BEHIND", 2)
    with client.view("c/", len) as view:
        sizes = iter(view)
        assert next(sizes) == 0
        for key in "abcde":
            client.put(f"c/{key}", "")
        until(lambda: view.value == 5)
        assert [next(sizes), next(sizes)] == [4, 5]


def test_view_survives_a_restart_and_a_new_cluster(tmp_path: Path) -> None:
    node = Node(tmp_path)
    with conclave.Client(node.url) as client:
        with node:
            client.put("c/old", "1")
            view = client.view("c/")
        until(lambda: not view.current)
        with node:
            until(lambda: view.current)
            client.call(api.COMPACT, {"revision": client.put("c/old", "2")})
            until(lambda: texts(view.state) == {"c/old": "2"})
        (tmp_path / "data").rename(tmp_path / "former")
        with node:
            client.put("c/new", "1")
            until(lambda: texts(view.state) == {"c/new": "1"} and view.current)
    assert not view.current and list(view) == []


def test_view_follows_in_the_child_of_a_fork(settings: dict[str, str]) -> None:
    program = """
with conclave.Client() as client, client.view("c/", len) as view:
    if os.fork() == 0:
        client.put("c/a", "")
        os._exit(next(size for size in view if size))
    print(os.waitstatus_to_exitcode(os.wait()[1]))
"""
    assert run_program(program, settings).stdout == "1\n"


def test_view_with_asyncio(run: Callable[..., None]) -> None:
    async def test(client: conclave.aio.Client) -> None:
        seen = []
        async with client.view("c/", texts) as view:
            async for value in view:
                seen.append(value)
                await (view.aclose() if value else client.txn(then=[Put("c/a", "1"), Put("c/b", "1")]))
        assert seen == [{}, {"c/a": "1", "c/b": "1"}] and not view.current

    run(test)


def test_asyncio_watch_starts_before_its_iteration(run: Callable[..., None]) -> None:
    async def test(client: conclave.aio.Client) -> None:
        ready, unawaited = client.watch("k"), client.watch("k")
        await ready.ready
        await asyncio.to_thread(until, lambda: unawaited._sync)
        await client.put("k", "1")
        assert [(await anext(watch)).text for watch in (ready, unawaited)] == ["1", "1"]

    run(test)


def test_watch_of_a_prefix_needs_the_option(client: conclave.Client) -> None:
    with pytest.raises(conclave.InvalidArgument, match="prefix=True"):
        client.watch("config/")
    with pytest.raises(conclave.InvalidArgument, match="prefix=True"):
        conclave.aio.Client().watch("config/")
    client.watch("config/", prefix=False).close()
