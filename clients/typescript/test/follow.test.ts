import assert from "node:assert/strict";
import { test } from "node:test";
import { PartlyEnqueuedError } from "../src/index.js";
import { TestNode } from "./fixture.js";

const node = TestNode.forFile();

test("a producer gets a typed result, or the error", async () => {
  await using c = node.connect();
  const queue = c.queue<number, { text: string }>("results");
  void queue.work((job) => ({ text: "x".repeat(job.data) }), { storeResult: true });
  const { outcome, value, job } = await queue.wait((await queue.enqueue(2)).id);
  assert.deepEqual([outcome, value?.text, job?.error], ["done", "xx", ""]);
  assert.ok(Number(job?.enqueuedAt) <= Number(job?.startedAt) && Number(job?.startedAt) <= Number(job?.endedAt));
  const waiting = queue.wait({ dedupId: "huge" }, { expect: true });
  await queue.enqueue(70_000, { dedupId: "huge" });
  assert.equal((await waiting).outcome, "dead");
  assert.match((await queue.get({ dedupId: "huge" }))?.error ?? "", /cannot be stored/);
  await queue.set({ retainDoneMs: 1000, expireDeadMs: 2000 });
  const { retainDoneMs, expireDeadMs } = await queue.flow();
  assert.deepEqual(
    [retainDoneMs, expireDeadMs, (await queue.enqueue(1, { dedupId: "huge" })).duplicate],
    [1000, 2000, false],
  );
});

test("a wait times out, aborts, or reports a cancellation", async () => {
  await using c = node.connect();
  const [queue, key] = [c.queue("canceled"), { dedupId: "a" }];
  assert.equal((await queue.wait(key)).outcome, "unknown");
  const { id } = await queue.enqueue(0, key);
  await assert.rejects(queue.wait(key, { timeoutMs: 50 }), { reason: "WAIT_TIMEOUT" });
  await assert.rejects(queue.wait(id, { signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  assert.deepEqual([await queue.cancel(key, { reason: "why" }), await queue.cancel(key)], [true, false]);
  const { outcome, error } = await queue.wait(id);
  assert.deepEqual([outcome, error], ["canceled", "why"]);
});

test("only reading a lost result fails", async () => {
  await using c = node.connect();
  const queue = c.queue("lost");
  void queue.work(() => 42, { storeResult: true });
  const { id } = await queue.enqueue(0, { retainMs: 1 });
  let end = await queue.wait(id);
  while (end.job) end = await queue.wait(id);
  assert.throws(() => end.value, { reason: "RESULT_EXPIRED" });
  assert.throws(() => end.result, { reason: "RESULT_EXPIRED" });
  assert.deepEqual({ ...end }, { id, outcome: "done", error: "", job: undefined, resultLoss: "expired" });
});

test("many jobs take several commits", async () => {
  await using c = node.connect();
  const queue = c.queue("many");
  const jobs = (count: number, size: number) => Array.from({ length: count }, () => ({ data: "x".repeat(size) }));
  assert.equal((await queue.enqueueMany([...jobs(300, 1), ...jobs(3, 700_000)])).length, 303);
  await assert.rejects(
    queue.enqueueMany([...jobs(128, 1), { data: 0, priority: 9999 }]),
    (error) => error instanceof PartlyEnqueuedError && error.enqueued.length === 128,
  );
  assert.equal((await queue.stats()).ready, 431);
});

test("a job stays claimed until a transaction's comparisons are true", async () => {
  await using c = node.connect();
  const [first, second] = [c.queue("first"), c.queue("second")];
  void first.work(async (job) => {
    for (const version of [1, 0]) {
      job.setResult(String(version));
      await c.txn({ compare: [{ key: "missing", version }], ack: job, success: [{ enqueue: second.job(job.data) }] });
    }
  });
  assert.equal((await first.wait((await first.enqueue(0)).id)).value, 0);
  assert.equal((await second.stats()).ready, 1);
});
