import assert from "node:assert/strict";
import { test } from "node:test";
import { TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

test("a queue has limits, lanes and a pause", async () => {
  await using c = node.connect();
  const queue = c.queue("flow");
  const none = { maxRunning: 0, maxRunningPerLane: 0, rate: 0, jobTimeoutMs: 0, pause: undefined, heldBy: undefined };
  assert.deepEqual(await queue.flow(), none);
  const limits = { maxRunning: 1, rate: { tokens: 1000, periodMs: 2000, burst: 5 }, jobTimeoutMs: 60_000 };
  await queue.set(limits);
  assert.deepEqual(await queue.flow(), { ...none, ...limits });
  await queue.set({ rate: 0 });
  await queue.pause({ reason: "outage", durationMs: 600_000 });
  for (const lane of ["big", "big", "big", "small"]) await queue.enqueue(0, { lane });
  const lanes: string[] = [];
  const stop = new AbortController();
  const working = queue.work((job) => lanes.push(job.lane), { concurrency: 3, signal: stop.signal });
  assert.deepEqual(await queue.lanes(), [
    { name: "big", ready: 3, claimed: 0 },
    { name: "small", ready: 1, claimed: 0 },
  ]);
  const { rate, pause, heldBy } = await queue.flow();
  assert.deepEqual([rate, pause?.reason, heldBy], [0, "outage", "pause"]);
  assert.ok(pause?.resumesInMs && pause.resumesInMs > 500_000);
  await queue.resume();
  await until(async () => (await queue.lanes()).length === 0);
  stop.abort();
  await working;
  assert.deepEqual(lanes, ["big", "small", "big", "big"]);
});

test("a failed job keeps its stack, and a long time limit does not fire early", async () => {
  await using c = node.connect();
  const queue = c.queue("stack");
  const { id } = await queue.enqueue(0, { maxAttempts: 1, jobTimeoutMs: 300 * 86_400_000 });
  const stop = new AbortController();
  async function parseLines() {
    await queue.stats();
    throw new TypeError("no lines", { cause: new Error("empty file") });
  }
  const working = queue.work(parseLines, { signal: stop.signal });
  await until(async () => (await queue.stats()).dead === 1);
  stop.abort();
  await working;
  assert.match((await queue.get(id))?.stack ?? "", /no lines\n +at .*parseLines.*\ncaused by: empty file\n +at /s);
});

for (const applies of [true, false]) {
  test(`a transaction ends a hold and a term, if its comparison is ${applies}`, async () => {
    await using c = node.connect();
    const name = `release-${applies}`;
    await using hold = await c.lock(name);
    await using term = await c.election(name).campaign();
    const { succeeded, results } = await c.txn({
      compare: [{ key: name, version: applies ? 0 : 1 }],
      success: [{ put: name, value: "v" }],
      release: [hold, term],
      signal: hold.signal,
    });
    assert.deepEqual([succeeded, results.length, hold.held, term.held], [applies, Number(applies), false, false]);
    await using next = await c.tryLock(name);
    assert.ok(next);
    assert.equal(await c.election(name).leader(), undefined);
  });
}

test("a transaction that fails releases its hold separately", async () => {
  await using c = node.connect();
  await using hold = await c.lock("rejected");
  await assert.rejects(c.txn({ success: [{ put: "k".repeat(5000), value: "v" }], release: [hold] }));
  await using next = await c.tryLock("rejected");
  assert.ok(next && !hold.held);
});
