"""Live views of a prefix, and the start of a watch."""

import asyncio
import random
import sys
import threading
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


def test_states_are_whole_revisions(client: conclave.Client) -> None:
    client.put("c/a", "1")
    with client.view("c/") as view:
        states = iter(view)
        first = next(states)
        client.put("other", "x")
        revision = client.txn(then=[Put("c/b", "2"), Put("c/c", "2"), Delete("c/a")]).revision
        assert (second := next(states)).revision == revision and texts(second) == {"c/b": "2", "c/c": "2"}
        client.put("c/b", "3")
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


def test_slow_iterator_skips_ahead(client: conclave.Client) -> None:
    with client.view("c/", len) as view:
        sizes = iter(view)
        assert next(sizes) == 0
        for key in "abcde":
            client.put(f"c/{key}", "")
        until(lambda: view.value == 5)
        assert next(sizes) == 5


def test_busy_parser_gets_only_the_newest_state(client: conclave.Client) -> None:
    def parse(state: conclave.State) -> int:
        sizes.append(len(state))
        assert not state or free.wait(60)
        return len(state)

    sizes, free = list[int](), threading.Event()
    with client.view("c/", parse) as view:
        client.put("c/a", "")
        until(lambda: sizes == [0, 1])
        for key in "bcde":
            client.put(f"c/{key}", "")
        until(lambda: len(view._newest.state) == 5)
        free.set()
        until(lambda: view.value == 5)
        assert sizes == [0, 1, 5] and view.current


def test_exit_in_the_parser_is_a_rejection(client: conclave.Client) -> None:
    with client.view("c/", lambda state: sys.exit("invalid") if state else 0) as view:
        client.put("c/a", "")
        assert isinstance(until(lambda: view.error), SystemExit) and not view.current
        client.delete("c/a")
        until(lambda: view.current)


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


@pytest.mark.parametrize(
    ("opening", "read"),
    [
        ('client.view("c/", len)', "it.value"),
        ('client.view("c/")', "len(next(iter(it)))"),
        ('client.view("c/", lambda state: len(state) if not state or it.value == 0 else -1)', "it.value"),
        ("asyncio.run(view())", "len(it.state)"),
        ('client.balancer("web"); it._require_list()', "int(it.pick().id)"),
        ('client.watch_instances("web"); next(it)', "len(next(it))"),
        ('client.election("e").observe(); next(it)', "int(next(it).text)"),
    ],
)
def test_first_read_after_a_fork_is_fresh(settings: dict[str, str], opening: str, read: str) -> None:
    program = f"""
import asyncio, conclave.aio
async def view():
    return await conclave.aio.Client(timeout=600).view("c/")
with conclave.Client(timeout=600) as client:
    it = {opening}
    changed, tell = os.pipe()
    if os.fork() == 0:
        os.read(changed, 1)
        os._exit({read})
    client.put("c/a", "")
    with client.register("web", "10.0.0.7:80", id="1"), client.election("e").campaign("1"):
        os.write(tell, b"x")
        print(os.waitstatus_to_exitcode(os.wait()[1]))
"""
    assert run_program(program, settings).stdout == "1\n"


def test_child_waits_only_once_in_an_outage(settings: dict[str, str]) -> None:
    program = """
with conclave.Client() as client, client.view("c/", len) as view:
    if os.fork() == 0:
        async def silent(*_):
            await conclave._runtime.steps.until(())
        conclave._keys.view_feed.ViewFeed.read, view._caller.timeout = silent, 0.01
        value, view._caller.timeout = view.value, 600
        os._exit(value + view.value + view.current)
    print(os.waitstatus_to_exitcode(os.wait()[1]))
"""
    assert run_program(program, settings).stdout == "0\n"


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
        watches = [client.watch("k") for _ in range(20)]
        await client.txn(then=[Put("k", "1")])
        await client.put("k", "2")
        async with asyncio.timeout(60):
            assert [(await anext(watch)).text for watch in watches] == ["1"] * 20

    run(test)


def test_call_behind_a_watch_keeps_its_timeout() -> None:
    async def test() -> None:
        async with conclave.aio.Client("http://127.0.0.1:1", timeout=600) as client, asyncio.timeout(60):
            client.watch("k")
            with pytest.raises(conclave.Unavailable):
                await client.with_timeout(0.02).put("k", "")

    asyncio.run(test())


def test_watch_of_a_prefix_needs_the_option(client: conclave.Client) -> None:
    with pytest.raises(conclave.InvalidArgument, match="prefix=True"):
        client.watch("config/")
    with pytest.raises(conclave.InvalidArgument, match="prefix=True"):
        conclave.aio.Client().watch("config/")
    client.watch("config/", prefix=False).close()
