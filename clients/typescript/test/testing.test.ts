import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Conclave, LostError } from "../src/index.js";
import { TestJob, TestServer } from "../src/testing.js";
import { aborted, failure, freeUrls, quiet, until } from "./fixture.js";

process.env.CONCLAVE_CACERT = "the developer's own.pem";

let server: TestServer;
before(async () => {
  server = await TestServer.start();
});
after(() => server.close());

test("each sandbox is empty", async () => {
  for (let round = 0; round < 2; round++) {
    await using sandbox = await server.sandbox();
    assert.equal(await sandbox.client.get("k"), undefined);
    await sandbox.client.put("k", "v");
  }
});

test("no client reaches another cluster during a sandbox", async () => {
  await using earlier = new Conclave({ endpoints: await freeUrls(1) }, {});
  await using sandbox = await server.sandbox();
  await assert.rejects(earlier.queue("q").enqueue(1), /using a sandbox.*sandbox\.client/);
  await assert.rejects(earlier.watch("k").ready, /using a sandbox/);
  await using later = new Conclave();
  await later.put("k", "v");
  assert.equal((await sandbox.client.get("k"))?.value, "v");
  await assert.rejects(later.txn({ ack: new TestJob(1) }), /a TestJob is unknown to the server/);
});

test("a copy of the package that is loaded later sees the sandbox", async () => {
  await using sandbox = await server.sandbox();
  const copy: typeof import("../src/isolation.js") = await import(`../src/isolation.js?${sandbox.namespace}`);
  assert.equal(copy.defaultEnvironment(), sandbox.environment);
  copy.checkIsolation(server.endpoint);
  assert.throws(() => copy.checkIsolation("http://127.0.0.1:1"), /using a sandbox/);
});

test("losses on demand", async () => {
  await using sandbox = await server.sandbox();
  const client = sandbox.connect({ logger: quiet });
  const [a, b] = [await client.lock("a"), await client.lock("b")];
  await sandbox.breakLock("a");
  failure("BROKEN", LostError)(await aborted(a.signal));
  assert(b.held);
  await sandbox.loseSessions();
  assert((await aborted(b.signal)) instanceof LostError);
});

test("a worker gets the jobs of skipped time, and reports progress, results and stack traces", async () => {
  await using sandbox = await server.sandbox();
  const warnings: string[] = [];
  const queue = sandbox.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } }).queue<number>("q");
  const { id } = await queue.enqueue(21, { delayMs: 3_600_000, retainMs: 60_000 });
  await queue.enqueue(0, { maxAttempts: 1 });
  const stop = new AbortController();
  let note: string | undefined;
  const working = queue.work(
    async function double(job) {
      assert(job.data > 0);
      await job.progress("half");
      note = (await queue.get(job.id))?.note;
      assert.throws(() => job.setResult("x".repeat(65_537)), /at most/);
      job.setResult(String(2 * job.data));
    },
    { signal: stop.signal },
  );
  await until(async () => (await queue.stats()).dead === 1);
  assert.match(warnings.join(), /\n +at .*double/);
  assert.equal((await queue.get(id))?.state, "delayed");
  await sandbox.skip(3_600_000);
  await until(async () => (await queue.get(id))?.state === "done");
  const job = await queue.get(id);
  assert.deepEqual([job?.data, job?.attempt, job?.result, note], [21, 1, "42", "half"]);
  assert.equal(await queue.get(id + 9n), undefined);
  stop.abort();
  await working;
});

test("a job without a server", async () => {
  const job = new TestJob({ to: "ada" }, { attempt: 3 });
  await job.progress("half");
  job.setResult("sent");
  assert.deepEqual([job.data.to, job.attempt, job.held, job.notes, job.result], ["ada", 3, true, ["half"], "sent"]);
  job.lose();
  assert(job.signal.aborted);
  assert.throws(() => job.check(), LostError);
});

test("a missing binary", () => assert.rejects(TestServer.start("./missing"), /CONCLAVE_TEST_BINARY/));
