import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LeaseService } from "../src/gen/conclave/v1/lease_pb.js";
import { PartitionService } from "../src/gen/conclave/v1/partition_pb.js";
import { Bury, BusyError, type Conclave, LostAfterBlockError, LostError, type Share } from "../src/index.js";
import { aborted, failure, gate, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

async function memberOf(c: Conclave, name: string): Promise<bigint> {
  return (await c.api(PartitionService).getGroup({ name })).group?.members[0]?.leaseId ?? 0n;
}

test("a rebalance waits for the work, whose guards stay valid", async () => {
  const lines: string[] = [];
  await using c = node.connect({ logger: { debug() {}, warn: (line) => lines.push(line) }, exitOnLoss: true });
  const stop = new AbortController();
  const owned = new Set<number>();
  const sizes: number[] = [];
  const work = async (share: Share): Promise<void> => {
    assert(share.partitions.every((partition) => !owned.has(partition) && owned.add(partition)));
    sizes.push(share.partitions.length);
    await aborted(share.signal);
    if (!stop.signal.aborted) await sleep(700); // longer than the time to stop after a loss
    for (const partition of share.partitions) {
      await c.put(`offset/${partition}`, "1", { guard: share.guard(partition) });
      owned.delete(partition);
    }
    assert.throws(() => share.guard(4), /not in this share/);
  };
  const members = [c.partitions("crawl", 4).run(work, { signal: stop.signal })];
  await until(() => owned.size === 4);
  members.push(c.partitions("crawl", 4).run(work, { signal: stop.signal }));
  await until(() => sizes.length >= 3 && owned.size === 4);
  await assert.rejects(c.partitions("crawl", 5).run(work), failure("PARTITIONS_DIFFER", undefined, /"crawl"/));
  stop.abort();
  await Promise.all(members);
  assert.deepEqual([sizes.slice(0, 3), lines, await memberOf(c, "crawl")], [[4, 2, 2], [], 0n]);
});

test("a member joins again after a lost session, and learns of its removal during a rebalance", async () => {
  await using c = node.connect();
  const shares: Share[] = [];
  const done = gate();
  const first = c.partitions("lossy", 2).run(async (share) => {
    await (shares.push(share) === 1 ? aborted(share.signal) : done.opened);
  });
  await until(() => shares.length === 1);
  await c.api(LeaseService).revokeLease({ leaseId: await memberOf(c, "lossy") });
  await until(() => shares.length === 2);
  const [lost, share] = shares as [Share, Share];
  await assert.rejects(c.put("k", "v", { guard: lost.guard(0) }), LostError);
  const second = c.partitions("lossy", 2).run(() => {});
  failure("PARTITIONS_CHANGED")(await aborted(share.signal));
  assert(share.held);
  await c.api(PartitionService).breakMembership({ name: "lossy", leaseId: await memberOf(c, "lossy"), reason: "test" });
  await until(() => !share.held);
  done.open();
  await Promise.all([assert.rejects(first, failure("BROKEN", LostError)), second]);
});

test("several locks are held, guarded and lost together", async () => {
  await using c = node.connect({ identity: "ada" });
  const block = c.withLocks(["a", "b"], async (holds) => {
    await assert.rejects(c.withLock("b", assert.fail as never), failure("DEADLOCK"));
    await assert.rejects(c.lock("b", { timeoutMs: 50, keeps: [] }), failure("WAIT_TIMEOUT", BusyError, /^lock "b"/));
    await assert.rejects(c.lock("a", { timeoutMs: 0 }), failure("HELD", BusyError, /^lock "a": .*held by ada/));
    await c.put("k", "v", { guard: holds });
    const { holders } = await c.lockInfo("b");
    assert.deepEqual([holders.length, holders[0]?.identity, holders[0]?.token], [1, "ada", holds.token]);
    await c.breakLock("b", "deploy");
    const stale = holds.fences.map(({ guard }) => ({ guard, check() {} }));
    await assert.rejects(c.put("k", "v", { guard: stale }), failure("GUARD_FAILED"));
    failure("BROKEN", LostError, /lock "b".*deploy/)(await aborted(holds.signal));
    assert.equal((await c.lockInfo("a")).holders.length, 1);
  });
  await assert.rejects(block, LostAfterBlockError);
  await (await c.locks(["b", "a"], { timeoutMs: 5000 })).release();
  await assert.rejects(c.breakLock("misspelled", "test"), /lock "misspelled"/);
});

test("the parties of a barrier begin and end together", async () => {
  await using c = node.connect();
  const events: string[] = [];
  const party = async (ms: number): Promise<void> => {
    await sleep(ms);
    events.push("arrived");
    await c.barrier("phase", 2).run(async () => {
      events.push("began");
      await sleep(ms);
      events.push("worked");
    });
    events.push("left");
  };
  await Promise.all([party(0), party(200)]);
  assert.deepEqual(
    [events.slice(0, 2), events.slice(-2)],
    [
      ["arrived", "arrived"],
      ["left", "left"],
    ],
  );

  const barrier = c.barrier("fragile", 3, { onLoss: "break" });
  await assert.rejects(c.barrier("alone", 2).enter({ timeoutMs: 50 }), BusyError);
  await Promise.all([
    assert.rejects(
      barrier.run(() => sleep(200).then(() => assert.fail("declined"))),
      /declined/,
    ),
    assert.rejects(
      barrier.run(() => {}),
      LostAfterBlockError,
    ),
    assert.rejects(
      barrier.run((round) => aborted(round.signal)),
      LostAfterBlockError,
    ),
  ]);
});

test("a barrier's timeout also limits the wait to leave", async () => {
  await using c = node.connect();
  const barrier = c.barrier("slow", 2, { onLoss: "break" });
  const entering = barrier.enter();
  const options = { timeoutMs: 2000, signal: AbortSignal.timeout(30_000) };
  await assert.rejects(
    barrier.run(() => {}, options),
    { reason: "WAIT_TIMEOUT", ran: true, message: /barrier "slow"/ },
  );
  await (await entering).leave(); // the round is not broken
});

test("counters can be awaited and deleted", async () => {
  await using c = node.connect();
  const counter = c.counter("run/a");
  await assert.rejects(counter.wait(2, { timeoutMs: 50 }), failure("WAIT_TIMEOUT", BusyError, /"run\/a"/));
  await assert.rejects(counter.wait(2, { timeoutMs: 0 }), BusyError);
  await assert.rejects(counter.wait(2, { signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  const waits = Promise.all([counter.wait(2), counter.wait(2)]);
  await counter.add(3);
  assert.deepEqual(await waits, [3n, 3n]);
  await c.counter("run/b").takeIds();
  assert.deepEqual(await c.counter("run/").delete({ prefix: true }), { deleted: 1, kept: 1 });
});

test("a term is handed over", async () => {
  await using c = node.connect();
  const term = await c.election("e").campaign();
  const next = c.election("e").campaign();
  await until(() =>
    c
      .election("e")
      .handOver({ reason: "deploy" })
      .then(
        () => true,
        () => false,
      ),
  );
  failure("BROKEN", LostError, /deploy/)(await aborted(term.signal));
  await assert.rejects(term.release());
  await (await next).release();
});

test("a missing queue is empty, and changes to its jobs fail", async () => {
  await using c = node.connect();
  const queue = c.queue("misspelled");
  assert.deepEqual([(await queue.stats()).ready, (await queue.jobs().next()).done, await queue.lanes()], [0, true, []]);
  for (const options of [{}, { ids: [1] }, { state: "claimed" as const }]) {
    await assert.rejects(queue.kick(options), { reason: "QUEUE_NOT_FOUND" });
  }
  await assert.rejects(queue.purgeLane("a"), { reason: "QUEUE_NOT_FOUND" });
});

test("all jobs are listed, retried and purged", async () => {
  await using c = node.connect();
  const queue = c.queue<number>("admin");
  const jobs = Array.from({ length: 1100 }, (_, data) => ({ data, delayMs: 60_000, lane: "a", priority: data % 3 }));
  const [first] = await queue.enqueueMany(jobs);
  await assert.rejects(queue.kick({ ids: undefined }), /ids must be/);
  assert.deepEqual(
    [await queue.kick(), await queue.kick({ ids: [] }), await queue.kick({ ids: [first?.id ?? 0] })],
    [0, 0, 1],
  );
  assert.equal(await queue.kick({ state: "delayed" }), 1099);
  const listed = new Set<number>();
  for await (const job of queue.jobs()) listed.add(job.data);
  assert.equal(listed.size, 1100);
  await queue.pauseLane("a");
  assert.equal((await queue.lanes())[0]?.paused, true);
  await queue.resumeLane("a");
  assert.equal(await queue.purgeLane("a"), 1100);

  await queue.enqueue(1);
  const stop = new AbortController();
  let runs = 0;
  const working = queue.work((job) => (++runs === 1 ? aborted(job.signal) : new Bury("no")), { signal: stop.signal });
  await until(() => runs === 1);
  assert.equal(await queue.kick({ state: "claimed" }), 1);
  await until(async () => (await queue.stats()).dead === 1);
  stop.abort();
  await working;
  assert.equal(await queue.kick(), 1);
});

test("a string is stored as its text, and read as it was sent", async () => {
  await using c = node.connect();
  const [queue, text] = [c.queue("bodies"), c.queue("bodies", { format: "text" })];
  for (const data of ["album-7", "7", "null", '"a"', "{a", '{"a":1}', " [1] ", "", "12345678901234567890"]) {
    const { id } = await queue.enqueue(data);
    assert.deepEqual([(await queue.get(id))?.data, (await text.get(id))?.data], [data, data]);
  }
  assert.deepEqual(queue.job("7").headers, { "conclave-format": "string" }); // Python's job.json() does not parse it
  assert.equal((await queue.get((await queue.enqueue("\ud800")).id))?.data, "\ud800");
  const { id: broken } = await text.enqueue("{a");
  const { id: binary } = await c.queue("bodies", { format: "bytes" }).enqueue(Uint8Array.of(0xff));
  const began = Date.now();
  const stop = new AbortController();
  const seen: unknown[] = [];
  const working = queue.work(
    (job) => void seen.push([job.headers, Math.abs(job.enqueued.getTime() - began) < 60_000]),
    { signal: stop.signal },
  );
  for (const id of [broken, binary]) assert.equal((await queue.wait(id)).outcome, "dead");
  stop.abort();
  await working;
  assert.deepEqual(seen, Array(10).fill([{}, true]));
  for (const [guess, name] of Object.entries({ delay: "delayMs", jobId: "dedupId", attempts: "maxAttempts" })) {
    await assert.rejects(queue.enqueue(1, { [guess]: 1 }), new RegExp(`; use ${name};`));
  }
});
