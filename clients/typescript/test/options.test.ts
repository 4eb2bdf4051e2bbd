import assert from "node:assert/strict";
import { test } from "node:test";
import { KVService } from "../src/gen/conclave/v1/kv_pb.js";
import { type Conclave, InvalidArgumentError } from "../src/index.js";
import { failure, TestNode } from "./fixture.js";

const node = TestNode.forFile();

test("guards fences every write, alone and with guard", async () => {
  await using c = node.connect();
  await using held = await c.lock("held");
  const released = await c.lock("released");
  await released.release();
  for (const fences of [
    { guards: [released] },
    { guard: held, guards: released },
    { guard: released, guards: [held] },
  ]) {
    await assert.rejects(c.put("k", "v", fences), failure("RELEASED"));
    await assert.rejects(c.delete("k", fences), failure("RELEASED"));
    await assert.rejects(c.txn({ ...fences, success: [{ put: "k", value: "v" }] }), failure("RELEASED"));
    await assert.rejects(c.queue("fenced").enqueue(1, fences), failure("RELEASED"));
  }
  const stale = { guard: released.guard, check() {} }; // only the server can reject it
  await assert.rejects(c.queue("fenced").enqueue(1, { guards: [held, stale] }), failure("GUARD_FAILED"));
  await assert.rejects(c.put("k", "v", { guards: undefined }), failure("INVALID_ARGUMENT", InvalidArgumentError));
  assert.equal(await c.get("k"), undefined);
  await c.put("k", "v", { guards: [held] });
});

/** Passes `extra` to every method that has options, and returns how many objects have it. */
async function callAll(c: Conclave, extra: object): Promise<number> {
  let uses = 0;
  const plus = <T extends object>(options: T): T => {
    uses++;
    return { ...options, ...extra };
  };
  const stopped = { signal: AbortSignal.abort() };
  const queue = c.queue("q", plus({}));
  const [election, counter, schedule] = [c.election("e"), c.counter("c"), c.schedule("s")];
  const rate = c.rateLimit("r", plus({ tokens: 1000 }));
  await using session = await c.session(plus({}));
  await using term = await election.campaign(plus({}));
  await using registration = await c.register("web", "10.0.0.7:80", plus({}));
  await c.withLock("a", plus({}), () => session.withLock("b", plus({}), () => {}));
  await (await c.tryLock("a", plus({})))?.release();
  await (await session.tryLock("b", plus({})))?.release();
  await schedule.set(plus({ cron: "@daily", job: queue.job(1, plus({})) }));
  await Promise.all([
    ...(["get", "delete", "list", "instances"] as const).map((method) => c[method]("k", plus({}))),
    ...(["get", "pause", "resume", "trigger"] as const).map((method) => schedule[method](plus({}))),
    ...(["add", "set", "takeIds"] as const).map((method) => c.counter(method)[method](1, plus({}))),
    ...[c.watch("k", plus(stopped)), c.watchInstances("web", plus(stopped)), election.observe(plus(stopped))].map(
      (stream) => assert.rejects(stream.next(), { name: "AbortError" }),
    ),
    c.put("k", "v", plus({})),
    c.range("k", plus({})).next(),
    c.txn({ compare: [plus({ key: "k", version: 0 })], failure: [plus({ get: "k" })] }),
    c.api(KVService).txn(plus({ guards: [] }), plus({})),
    counter.get(plus({})),
    election.leader(plus({})),
    election.run(() => {}, plus(stopped)),
    term.proclaim("v", plus({})),
    queue.enqueue(1, plus({ delayMs: 1, backoff: plus({ maxMs: 5000 }) })),
    queue.work(() => {}, plus(stopped)),
    queue.stats(plus({})),
    rate.take(plus({})),
    rate.tryTake(plus({})),
    registration.update(plus({ weight: 2 }), plus({})),
  ]);
  await schedule.delete(plus({}));
  return uses;
}

test("each unknown option causes one warning", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, warn: (line: string) => warnings.push(line) };
  const typo = { gaurd: "secret" };
  await using c = node.connect({ logger, ...typo });
  assert.match(warnings.splice(0).join("\n"), /^Conclave ignores the unknown option "gaurd"; its options are .*$/);
  await callAll(c, {});
  assert.equal(warnings.join("\n"), "");
  const uses = await callAll(c, typo);
  await callAll(c, typo);
  assert.equal(warnings.filter((line) => line.includes('"gaurd"')).length, uses, warnings.join("\n"));
  assert.doesNotMatch(warnings.join(), /secret/);
});

test("misplaced and inherited options cause a warning, and Connect's callbacks do not", async () => {
  const warnings: string[] = [];
  await using c = node.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } });
  let called = false;
  await c.api(KVService).txn({}, { onHeader: () => (called = true) } as never);
  assert.ok(called);
  await using _hold = await c.lock("misplaced", 5000 as never);
  await c.get("k", new AbortController().signal as never);
  await c.put("k", "v", Object.create({ gaurd: 1 }));
  assert.match(warnings.join("\n"), /^lock ignores an argument .*\nget ignores an argument .*\nput .*"gaurd".*$/);
});
