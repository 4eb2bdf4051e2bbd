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

/** Calls every method that has options, with a typo in one of those objects. It returns their number. */
async function callAll(c: Conclave, misspelled: number): Promise<number> {
  let uses = 0;
  const plus = <T extends object>(options: T): T => {
    return uses++ === misspelled ? { ...options, gaurd: "secret" } : options;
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
  for (const method of ["get", "delete", "list", "instances"] as const) await c[method]("k", plus({}));
  for (const method of ["get", "pause", "resume", "trigger"] as const) await schedule[method](plus({}));
  for (const method of ["add", "set", "takeIds"] as const) await c.counter(method)[method](1, plus({}));
  const aborted = (error: Error): void => {
    if (error.name !== "AbortError") throw error;
  };
  await c.watch("k", plus(stopped)).next().catch(aborted);
  await c.watchInstances("web", plus(stopped)).next().catch(aborted);
  await election.observe(plus(stopped)).next().catch(aborted);
  await c.put("k", "v", plus({}));
  await c.range("k", plus({})).next();
  await c.txn({ compare: [plus({ key: "k", version: 0 })], failure: [plus({ get: "k" })] });
  await c.api(KVService).txn(plus({ guards: [] }), plus({}));
  await counter.get(plus({}));
  await election.leader(plus({}));
  await election.run(() => {}, plus(stopped));
  await term.proclaim("v", plus({}));
  await queue.enqueue(1, plus({ delayMs: 1, backoff: plus({ maxMs: 5000 }) }));
  await queue.work(() => {}, plus(stopped));
  await queue.stats(plus({}));
  await rate.take(plus({}));
  await rate.tryTake(plus({}));
  await registration.update(plus({ weight: 2 }), plus({}));
  await schedule.delete(plus({}));
  return uses;
}

test("each unknown option is an error, which does not show its value", async () => {
  assert.throws(() => node.connect({ gaurd: 1 } as never), /^InvalidArgumentError: Conclave has no option "gaurd"/);
  await using c = node.connect();
  const uses = await callAll(c, -1);
  for (let misspelled = 0; misspelled < uses; misspelled++)
    await assert.rejects(
      callAll(c, misspelled),
      /has no option "gaurd"; its options are (?!.*secret)/,
      `${misspelled}`,
    );
});

test("misplaced and inherited options are errors, and Connect's callbacks are not", async () => {
  await using c = node.connect();
  let called = false;
  await c.api(KVService).txn({}, { onHeader: () => (called = true) } as never);
  assert.ok(called);
  await assert.rejects(c.lock("misplaced", 5000 as never), /lock takes an object of options/);
  await assert.rejects(c.get("k", new AbortController().signal as never), /get takes an object of options/);
  await assert.rejects(c.put("unfenced", "v", Object.create({ gaurd: 1 })), /put has no option "gaurd"/);
  assert.equal(await c.get("unfenced"), undefined);
});
