import asyncio
import pickle
import re
from contextlib import suppress
from pathlib import Path

import pytest

import conclave
import conclave.aio
from conclave.txn import Ack, Enqueue
from conftest import until


def block(text, client):
    """Runs the block of the manual that has a text, and returns its names."""
    page = (Path(__file__).parents[3] / "docs/recipes/jobs.md").read_text()
    [code] = [code for code in re.findall(r"```python\n(.*?)```", page, re.S) if text in code]
    names = {"client": client}
    with suppress(conclave.Closed):  # it ends a worker
        exec(code, names)
    return names


def test_manual(client, settings, background, capsys):
    with conclave.Client(**settings) as workers:
        background(block, "def resize", workers)
        background(block, "def download", workers)
        job = block("images.wait", client)["end"].job
        assert job.enqueued_at <= job.started_at <= job.ended_at and not job.error
        downloads = client.queue("download")
        assert downloads.wait(downloads.enqueue("x")).outcome == "done"
        assert client.queue("convert").stats().ready == 1
    block("enqueue_many", client)
    block("enqueue_many", client)
    assert capsys.readouterr().out == "400\n[(False, ''), (False, '')]\n[(False, ''), (True, 'ready')]\n"


def test_fan_in_enqueues_once(client, background):
    page = (Path(__file__).parents[3] / "docs/recipes/patterns.md").read_text()
    [code] = re.findall(r"```python\n(from conclave.txn.*?)client.queue", page, re.S)
    names, stop = {"client": client}, conclave.Stop()
    photos, albums = client.queue("photos"), client.queue("albums")
    exec(code, names)

    def handle(job):
        if job.attempt == 1 and job.id % 5 == 0:
            raise RuntimeError("before the commit")
        names["resize"](job)
        if job.attempt == 1 and job.id % 7 == 0:
            raise RuntimeError("after the commit")

    worker = background(photos.work, handle, concurrency=4, stop=stop)
    until(lambda: photos.stats() == conclave.QueueStats(0, 0, 0, 0, 0, 0))
    stop.set()
    worker.result()
    assert albums.stats().ready == 1 and not client.snapshot("batch/").entries


def test_outcomes(client, background):
    queue, stop = client.queue("q"), conclave.Stop()
    queue.set(retain_done=60, expire_dead=90)
    assert queue.stats().policy == conclave.QueuePolicy(retain_done=60, expire_dead=90)
    assert queue.wait(dedup_id="a").outcome == "unknown"
    with pytest.raises(conclave.WaitTimeout):
        queue.wait(dedup_id="a", expect=True, timeout=0.05)
    id = queue.enqueue("x", dedup_id="a")
    assert queue.get(dedup_id="a").id == id
    assert queue.cancel(dedup_id="a", reason="why") and not queue.cancel(dedup_id="a")
    assert queue.wait(id) == conclave.JobEnd(id, "canceled", b"", "why", None)
    worker = background(queue.work, lambda job: {1}, store_result=True, stop=stop)
    end = queue.wait(queue.enqueue("x"))
    stop.set()
    worker.result()
    assert end.outcome == "dead" and "cannot be stored" in end.error and end.job.error == end.error


def test_only_reading_a_lost_result_fails() -> None:
    job = conclave.JobInfo(1, "done", b"body", 1, "", b"", result_loss="dropped")
    end = conclave.JobEnd(1, "done", b"", "", job, "dropped")
    for read in (lambda: end.result, lambda: end.text, end.json, lambda: job.result):
        with pytest.raises(conclave.NotFound, match="job 1 was dropped") as raised:
            read()
        assert raised.value.reason == "RESULT_DROPPED"
    assert "dropped" in repr(end) and job.text == "body"
    assert {pickle.loads(pickle.dumps(end))} == {end}


def test_many_jobs(client):
    queue = client.queue("q")
    ids = [job.id for job in queue.enqueue_many(["x"] * 300 + [b"y" * 700_000] * 3)]
    assert ids == list(range(ids[0], ids[0] + 303))
    with pytest.raises(conclave.PartlyEnqueued) as partly:
        queue.enqueue_many(["x"] * 128 + [("y", {"priority": 9999})])
    assert len(partly.value.enqueued) == 128 and queue.stats().ready == 431


def test_asyncio_handler_continues_after_its_ack(settings, caplog):
    async def main():
        async with conclave.aio.Client(**settings) as client:
            queue, continued = client.queue("q"), asyncio.Event()

            async def handle(job):
                if job.text == "step":
                    await client.txn(then=[Ack(job, "early"), Enqueue("next", "x")])
                    await asyncio.sleep(1.5)  # beyond its claim
                    continued.set()
                return [1]

            worker = asyncio.create_task(queue.work(handle, store_result=True, claim_for=1))
            step, plain = await queue.enqueue_many(["step", "plain"])
            assert (await queue.wait(step.id)).text == "early"
            assert (await queue.wait(plain.id)).json() == [1] and continued.is_set()
            worker.cancel()
            await asyncio.wait([worker])

    asyncio.run(main())
    assert not caplog.records
