import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaseService } from "../src/gen/conclave/v1/lease_pb.js";
import { MutexService } from "../src/gen/conclave/v1/mutex_pb.js";
import { JobState, QueueService } from "../src/gen/conclave/v1/queue_pb.js";
import { RegistryService } from "../src/gen/conclave/v1/registry_pb.js";
import { Bury, BusyError, type Conclave, type Job, Later, LostError } from "../src/index.js";
import { aborted, failure, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

async function mutex(c: Conclave, name: string) {
  return (await c.api(MutexService).getMutex({ name })).mutex;
}

test("concurrent blocks exclude each other, and reuse their sessions", async () => {
  await using c = node.connect();
  const leases = new Set<bigint | undefined>();
  const tokens: bigint[] = [];
  let inside = 0;
  const contend = async () => {
    for (let i = 0; i < 5; i++) {
      await c.withLock("m", async (hold) => {
        assert.equal(++inside, 1);
        tokens.push(hold.token);
        leases.add((await mutex(c, "m"))?.hold?.leaseId);
        inside--;
      });
    }
  };
  await Promise.all([contend(), contend(), contend()]);
  assert(tokens.length === 15 && tokens.every((token, i) => token > (tokens[i - 1] ?? 0n)));
  assert(leases.size <= 3, `${leases.size} sessions`);
});

test("blocks nest deeper than a request can list", async () => {
  await using c = node.connect();
  await using session = await c.session();
  const nest = async (depth: number): Promise<number> =>
    depth === 66 ? depth : session.withLock(`nested/${depth}`, () => nest(depth + 1));
  assert.equal(await nest(0), 66);
});

test("a lock is released after an error and by await using", async () => {
  await using c = node.connect();
  const error = new Error("failed");
  await assert.rejects(
    c.withLock("e", () => Promise.reject(error)),
    (thrown) => thrown === error,
  );
  {
    await using hold = await c.tryLock("e");
    assert(hold?.held);
    assert.equal(await c.tryLock("e"), undefined);
    await assert.rejects(c.lock("e", { timeoutMs: 20 }), failure("WAIT_TIMEOUT", BusyError));
    hold.signal.addEventListener("abort", () => void hold.release());
  }
  assert.equal(await c.withLock("e", { timeoutMs: 0 }, () => 7), 7);
});

test("a block whose lock is broken rejects with the loss", async () => {
  await using c = node.connect();
  const own = new Error("interrupted");
  const block = c.withLock("b", async (hold) => {
    await c.api(MutexService).breakMutex({ name: "b", reason: "deploy" });
    await aborted(hold.signal);
    throw own;
  });
  await assert.rejects(block, (error: Error) => failure("BROKEN", LostError)(error) && error.cause === own);
});

test("nested blocks in different sessions detect a deadlock", async () => {
  await using c = node.connect();
  let entered = 0;
  const nest = (outer: string, inner: string) =>
    c.withLock(outer, async () => {
      entered++;
      await until(() => entered === 2);
      await c.withLock(inner, () => {});
    });
  const results = await Promise.allSettled([nest("x", "y"), nest("y", "x")]);
  const reasons = results.flatMap((result) => (result.status === "rejected" ? [result.reason.reason] : []));
  assert.deepEqual(reasons, ["DEADLOCK"]);
  await assert.rejects(
    c.withLock("x", () => c.lock("x")),
    failure("DEADLOCK"),
  );
});

test("a session is one holder, and a revoked idle session is replaced", async () => {
  await using c = node.connect();
  await using session = await c.session();
  await using hold = await session.lock("s");
  await assert.rejects(session.lock("s"), failure("ALREADY_HELD"));
  assert(hold.held);
  // The loss stream races with the next request.
  for (let round = 0, revoked: bigint | undefined; round < 50; round++) {
    const leaseId = await c.withLock("idle", async () => (await mutex(c, "idle"))?.hold?.leaseId);
    assert.notEqual(leaseId, revoked);
    await c.api(LeaseService).revokeLease({ leaseId });
    revoked = leaseId;
  }
});

test("a blocked event loop loses the lock", async () => {
  await using c = node.connect();
  const block = c.withLock("blocked", { ttlMs: 1000 }, (hold) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    assert.deepEqual([hold.signal.aborted, hold.held, hold.signal.aborted], [false, false, true]);
  });
  await assert.rejects(block, (error: Error) => failure("SESSION_EXPIRED", LostError)(error) && !error.cause);
});

test("an election is observed through a change of value and of leader", async () => {
  await using c = node.connect({ identity: "ada" });
  const election = c.election("e");
  const leaders = election.observe();
  assert.deepEqual(await leaders.next(), { done: false, value: undefined });
  const term = await election.campaign({ value: "one" });
  assert.deepEqual((await leaders.next()).value, { token: term.token, value: "one", identity: "ada" });
  await term.proclaim("two");
  assert.equal((await leaders.next()).value?.value, "two");
  await assert.rejects(election.campaign({ timeoutMs: 0 }), BusyError);
  let next: string | undefined;
  const successor = election.run(
    async (later) => {
      await c.put("led", "yes", { guard: later });
      next = (await election.leader())?.value;
    },
    { value: "three" },
  );
  await term.release();
  await successor;
  assert.deepEqual([next, await election.leader()], ["three", undefined]);
  await assert.rejects(
    election.run(() => Promise.reject(new RangeError())),
    RangeError,
  );
  assert.equal(await election.leader(), undefined);
  await leaders.return();
});

test("a handler's result decides the job's outcome", async () => {
  await using c = node.connect();
  const queue = c.queue<{ action: string }>("outcomes");
  const options = { retainMs: 60_000, maxAttempts: 2, backoff: { initialMs: 1, maxMs: 1 } };
  for (const action of ["succeed", "later", "bury", "fail"]) await queue.enqueue({ action }, options);
  await c.queue("outcomes", { format: "text" }).enqueue("{not JSON");
  const attempts: Record<string, number[]> = { succeed: [], later: [], bury: [], fail: [] };
  const stop = new AbortController();
  const handle = async (job: Job<{ action: string }>) => {
    const { action } = job.data;
    const calls = attempts[action]?.push(job.attempt);
    await c.put(`job/${job.id}`, action, { guard: job });
    if (action === "later" && calls === 1) throw new Later(5);
    if (action === "bury") throw new Bury("hopeless");
    if (action === "fail") throw new Error("failed");
  };
  const working = queue.work(handle, { concurrency: 3, signal: stop.signal });
  const idle = JSON.stringify({ ready: 0, delayed: 0, blocked: 0, claimed: 0, dead: 3 });
  await until(async () => JSON.stringify(await queue.stats()) === idle);
  stop.abort();
  await working;
  assert.deepEqual(attempts, { succeed: [1], later: [1, 1], bury: [1], fail: [1, 2] });
});

test("an outcome is recorded despite control characters or an excessive delay", async () => {
  await using c = node.connect();
  const cases: [Error, JobState, string][] = [
    [new Error("\u001b[31mfailed\r\n\tat 1"), JobState.DELAYED, " [31mfailed \n\tat 1"],
    [new Bury("bad\0\u0085byte"), JobState.DEAD, "bad  byte"],
    [new Later(1e13, "much later"), JobState.DELAYED, "much later"],
  ];
  for (const [index, [error, state, reason]] of cases.entries()) {
    const queue = c.queue(`reasons/${index}`);
    const { id } = await queue.enqueue(1, { backoff: { initialMs: 60_000 } });
    const stop = new AbortController();
    const handle = () => {
      stop.abort();
      throw error;
    };
    await queue.work(handle, { signal: stop.signal });
    const { job } = await c.api(QueueService).getJob({ queue: queue.name, jobId: id });
    assert.deepEqual([job?.state, job?.history[0]?.reason], [state, reason]);
  }
});

test("a returned Later or Bury counts as thrown", async () => {
  await using c = node.connect();
  const cases: [Later | Bury, JobState][] = [
    [new Later(3_600_000, "busy"), JobState.DELAYED],
    [new Bury("malformed"), JobState.DEAD],
  ];
  for (const storeResult of [false, true]) {
    for (const [value, state] of cases) {
      const queue = c.queue<number, string>("returned");
      const { id } = await queue.enqueue(1, { maxAttempts: 1 });
      const stop = new AbortController();
      const handle = async () => {
        stop.abort();
        return value;
      };
      await queue.work(handle, { storeResult, signal: stop.signal });
      const { job } = await c.api(QueueService).getJob({ queue: queue.name, jobId: id });
      assert.deepEqual([job?.state, job?.history[0]?.reason], [state, value.message]);
    }
  }
});

test("a duplicate is not enqueued, and closing the client returns a running job", async () => {
  await using c = node.connect();
  const queue = c.queue("closing", { format: "bytes" });
  const { id } = await queue.enqueue(Uint8Array.of(0xff), { dedupId: "d" });
  assert.deepEqual(await queue.enqueue(Uint8Array.of(1), { dedupId: "d" }), { id, duplicate: true });
  const worker = node.connect();
  let running: Job<Uint8Array> | undefined;
  const working = worker.queue("closing", { format: "bytes" }).work((job) => {
    running = job;
    return aborted(job.signal);
  });
  await until(() => running);
  await worker.close();
  await working;
  assert.deepEqual([running?.signal.aborted, running?.data[0]], [true, 0xff]);
  const { job } = await c.api(QueueService).getJob({ queue: "closing", jobId: id });
  assert.deepEqual([job?.state, job?.attempt], [JobState.READY, 0]);
});

test("a registration is updated, drained and restored with its state", async () => {
  await using c = node.connect();
  await using web = await c.register("web", "127.0.0.1:1", { id: "w", zone: "z", metadata: { a: "1" } });
  await assert.rejects(c.register("web", "127.0.0.1:2", { id: "w" }), failure("INSTANCE_EXISTS"));
  await web.update({ weight: 3, metadata: { b: "2" } });
  await web.drain();
  const instance = { service: "web", id: "w", address: "127.0.0.1:1", zone: "z" };
  const expected = [{ ...instance, status: "draining", weight: 3, metadata: { a: "1", b: "2" } }];
  assert.deepEqual(await c.instances("web"), expected);

  await using short = await c.register("short", "127.0.0.1:1", { ttlMs: 2000 });
  await short.drain();
  const { instances } = await c.api(RegistryService).listInstances({ service: "short" });
  await c.api(LeaseService).revokeLease({ leaseId: instances[0]?.leaseId });
  await until(async () => (await c.instances("short"))[0]?.status === "draining");
  await c.api(RegistryService).deregisterInstance({ service: "short", id: short.id });
  failure("LOST", LostError)(await aborted(short.signal));
  await web.close();
  assert.deepEqual(await c.instances("web"), []);
});
