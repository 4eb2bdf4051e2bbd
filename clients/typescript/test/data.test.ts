import assert from "node:assert/strict";
import { test } from "node:test";
import { AuthService } from "../src/gen/conclave/v1/auth_pb.js";
import { ClusterService } from "../src/gen/conclave/v1/cluster_pb.js";
import { KVService } from "../src/gen/conclave/v1/kv_pb.js";
import { NamespaceService } from "../src/gen/conclave/v1/namespace_pb.js";
import { WatchService } from "../src/gen/conclave/v1/watch_pb.js";
import { BusyError, InvalidArgumentError, LostError } from "../src/index.js";
import { failure, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

test("keys keep text, bytes and history", async () => {
  await using c = node.connect();
  assert.equal(await c.get("a"), undefined);
  const first = await c.put("a", '{"größe":1}');
  await c.put("a", Uint8Array.of(0xff, 0));
  const entry = await c.get("a");
  assert.deepEqual([...(entry?.bytes ?? [])], [0xff, 0]);
  assert.deepEqual([entry?.version, entry?.createRevision], [2n, first]);
  assert.deepEqual((await c.get("a", { revision: first }))?.json(), { größe: 1 });
  assert.deepEqual([await c.delete("a"), await c.delete("a")], [1, 0]);
});

test("a range reads all pages at one revision", async () => {
  await using c = node.connect();
  const keys = ["r/1", "r/2", "r/3", "r/é", "r/😀"];
  await c.txn({ success: [...keys, "r0"].map((key) => ({ put: key, value: "v" })) });
  const limited = await c.list("r/", { limit: 3, pageSize: 2, keysOnly: true });
  assert.deepEqual(
    limited.entries.map(({ key, value }) => key + value),
    keys.slice(0, 3),
  );
  assert.equal((await c.list("r/2", { end: "r/é", pageSize: 1 })).entries.length, 2);
  const seen = [];
  for await (const { key } of c.range("r/", { pageSize: 2 })) {
    if (seen.push(key) === 1) assert.equal(await c.delete("r/", { prefix: true }), 5);
  }
  assert.deepEqual(seen, keys);
});

test("a range continues after a key of the maximum length", async () => {
  await using c = node.connect();
  const keys = [`l/${"a".repeat(4094)}`, "l/b", `l/${"é".repeat(2047)}`, "l/😀"];
  await c.txn({ success: keys.map((key) => ({ put: key, value: "v" })) });
  const list = async (limit?: number) => (await c.list("l/", { pageSize: 1, limit })).entries.map(({ key }) => key);
  assert.deepEqual([await list(), await list(2)], [keys, keys.slice(0, 2)]);
});

test("a compacted watch gives its advice once", async () => {
  await using admin = node.connect();
  await admin.api(NamespaceService).createNamespace({ name: "advice" });
  await using c = node.connect({ namespace: "advice" });
  const fromRevision = await c.put("k", "1");
  await c.api(KVService).compact({ revision: await c.put("k", "2") });
  const once = /^[^;]*; read the current state[^;]*$/;
  await assert.rejects(c.watch("k", { fromRevision }).next(), failure("COMPACTED", undefined, once));
});

test("a transaction compares, writes and enqueues atomically", async () => {
  await using c = node.connect();
  const outbox = c.queue<number>("outbox");
  const create = () =>
    c.txn({
      compare: [{ key: "t", version: 0 }],
      success: [{ put: "t", value: "b" }, { enqueue: outbox.job(1) }, { delete: "missing" }],
      failure: [{ get: "t" }],
    });
  assert.deepEqual((await create()).results, [
    { type: "put" },
    { type: "enqueue", id: 1n, duplicate: false },
    { type: "delete", deleted: 0 },
  ]);
  const again = await create();
  assert(!again.succeeded && again.results[0]?.type === "get");
  assert.equal(again.results[0].entries[0]?.value, "b");
  assert.equal((await outbox.stats()).ready, 1);
  for (const [is, expected] of [
    ["=", false],
    ["!=", true],
    [">", true],
    ["<", false],
  ] as const) {
    assert.equal((await c.txn({ compare: [{ key: "t", is, value: "a" }] })).succeeded, expected, is);
  }
  const misspelled = { compares: [], success: [{ put: "t", value: "c" }] };
  await assert.rejects(c.txn(misspelled), failure("INVALID_ARGUMENT", InvalidArgumentError, /compares/));
});

test("the server checks the guards of transactions, deletes and jobs", async () => {
  await using c = node.connect();
  const hold = await c.lock("fence");
  await c.txn({ guard: hold, success: [{ put: "fenced", value: "1" }] });
  const guard = { guard: hold.guard, check() {} }; // a holder that has not noticed its loss
  await hold.release();
  const rejected = failure("GUARD_FAILED", LostError);
  await assert.rejects(c.txn({ guard, success: [{ delete: "fenced" }] }), rejected);
  await assert.rejects(c.delete("fenced", { guard }), rejected);
  await assert.rejects(c.queue("fenced").enqueue(1, { guard }), rejected);
  await assert.rejects(c.put("fenced", "2", { guard: undefined }), failure("INVALID_ARGUMENT"));
  assert.equal((await c.get("fenced"))?.value, "1");
});

test("a watch continues a snapshot, and reports the end of a session", async () => {
  await using c = node.connect();
  const { revision } = await c.list("w/");
  const session = await c.session();
  await c.put("w/1", "alive", { session });
  await session.close();
  const events = [];
  for await (const event of c.watch("w/", { prefix: true, fromRevision: revision + 1n, previous: true })) {
    if (events.push([event.type, event.key, event.entry?.value, event.previous?.value]) === 2) break;
  }
  assert.deepEqual(events, [
    ["put", "w/1", "alive", undefined],
    ["delete", "w/1", undefined, "alive"],
  ]);
});

test("a counter has bounds, conditional writes and 64 bits", async () => {
  await using c = node.connect();
  const counter = c.counter("c");
  assert.deepEqual([await counter.get(), await counter.add(), await counter.add(2)], [0n, 1n, 3n]);
  await assert.rejects(counter.add(5, { max: 4 }), failure("OUT_OF_BOUNDS"));
  assert.equal(await counter.add(-5, { min: 0, clamp: true }), 0n);
  await assert.rejects(counter.set(1, { ifValue: 7 }), failure("VALUE_CHANGED"));
  await counter.set(2n ** 60n + 1n, { ifValue: 0 });
  assert.equal(await counter.get(), 2n ** 60n + 1n);
  assert.deepEqual(await c.counter("ids").takeIds(10), { first: 1n, last: 10n });
});

test("a rate limit rejects, waits, and returns the tokens of an aborted wait", async () => {
  await using c = node.connect();
  const hourly = c.rateLimit("hourly", { tokens: 1, periodMs: 3_600_000 });
  assert.deepEqual([await hourly.tryTake(), await hourly.tryTake()], [true, false]);
  const retryAfterMs = () =>
    hourly.take({ timeoutMs: 10 }).then(
      () => assert.fail("the limit was not enforced"),
      (error) => failure("RATE_LIMITED", BusyError)(error) && error.retryAfterMs,
    );
  const stop = new AbortController();
  const waiting = hourly.take({ signal: stop.signal });
  await until(async () => (await retryAfterMs()) > 3_600_000);
  stop.abort();
  await assert.rejects(waiting, { name: "AbortError" });
  assert((await retryAfterMs()) <= 3_600_000);

  const fast = c.rateLimit("fast", { tokens: 1, periodMs: 100 });
  const began = performance.now();
  await Promise.all([fast.take(), fast.take(), fast.take()]);
  assert(performance.now() - began > 150);
});

test("a schedule is set, paused, triggered and deleted", async () => {
  await using c = node.connect();
  const queue = c.queue<string>("scheduled");
  const schedule = c.schedule("yearly");
  assert.equal(await schedule.get(), undefined);
  await schedule.set({ cron: "@daily", job: queue.job("old") });
  const [next] = await schedule.set({ cron: "0 3 1 6 *", timeZone: "Asia/Tokyo", job: queue.job("new") });
  assert.equal(next?.getUTCHours(), 18);
  await schedule.pause();
  assert.equal((await schedule.get())?.paused, true);
  await schedule.resume();
  assert.deepEqual((await schedule.get())?.next[0], next);
  assert.equal(await schedule.trigger(), 1n);
  assert.equal((await queue.stats()).ready, 1);
  assert.deepEqual([await schedule.delete(), await schedule.delete()], [true, false]);
});

test("the low-level client adds the namespace, and supports waits and streams", async () => {
  await using root = node.connect();
  await root.api(NamespaceService).createNamespace({ name: "other" });
  await using c = node.connect({ namespace: "other" });
  const span = { key: "low" };
  const polled = c.api(WatchService).pollWatch({ span, startRevision: 1n, wait: { seconds: 20n } });
  await c.api(KVService).put({ key: "low", value: { kind: { case: "text", value: "level" } } });
  assert.equal((await polled).events.length, 1);
  assert.deepEqual([(await c.get("low"))?.value, await root.get("low")], ["level", undefined]);
  for await (const { events } of c.api(WatchService).watch({ span, startRevision: 1n })) {
    if (events[0]?.kv?.key === "low") break;
  }
  await assert.rejects(c.api(AuthService).deleteUser({ name: "nobody" }), failure("USER_NOT_FOUND"));

  const cluster = root.api(ClusterService);
  await root.api(NamespaceService).createNamespace({ name: "copy" });
  async function* backup() {
    yield { namespace: "copy", bumpRevision: 1n };
    for await (const { data } of cluster.backupNamespace({ namespace: "other" })) yield { data };
  }
  await cluster.restoreNamespace(backup());
  await using copy = node.connect({ namespace: "copy" });
  assert.equal((await copy.get("low"))?.value, "level");
});
