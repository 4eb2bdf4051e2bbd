import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";
import { codecs } from "../src/codecs.js";
import { toValue } from "../src/values.js";
import { block, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

/** Runs a worker until it has finished a job for each body, and returns their data and the warnings. */
async function workOff(name: string, bodies: string[], block = () => {}, options = {}) {
  const data: unknown[] = [];
  const warnings: string[] = [];
  const c = node.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } });
  try {
    const queue = c.queue(name, { format: "text" });
    for (const body of bodies) await queue.enqueue(body, { maxAttempts: 1 });
    const stop = new AbortController();
    const working = c.queue(name).work(
      (job) => {
        block();
        data.push(job.data);
      },
      { ...options, signal: stop.signal },
    );
    await until(async () => {
      const { ready, claimed } = await queue.stats();
      return ready + claimed === 0;
    });
    stop.abort();
    await working;
    assert.equal((await queue.stats()).dead, 0, warnings.join("\n"));
  } finally {
    await c.close();
  }
  return { data, warnings };
}

test("a job without a body reaches its handler", async () => {
  assert.deepEqual((await workOff("empty", [""])).data, [undefined]);
});

test("a generator function is not a handler", async () => {
  await using c = node.connect();
  for (const handler of [function* () {}, async function* () {}]) {
    await assert.rejects(c.queue("generator").work(handler), /never run/);
  }
});

test("a job with an integer that a number cannot represent is dead-lettered", async () => {
  await using c = node.connect();
  const [json, text] = [c.queue("large"), c.queue("large", { format: "text" })];
  const [{ id }, small] = [await text.enqueue('{"id":9007199254740993}'), await json.enqueue(1)];
  const seen: unknown[] = [];
  const stop = new AbortController();
  const worker = json.work(
    (job) => {
      seen.push(job.data);
      job.setResult("[-9007199254740993]");
    },
    { signal: stop.signal },
  );
  const [dead, done] = [await json.wait(id), await json.wait(small.id)];
  stop.abort();
  await worker;
  assert.deepEqual([seen, dead.outcome, done.outcome, done.result], [[1], "dead", "done", "[-9007199254740993]"]);
  assert.match(dead.error, /too large for a number/);
  assert.equal((await text.get(id))?.data, '{"id":9007199254740993}');
  await assert.rejects(async () => json.wait({ dedupId: "d", timeoutMs: 1 } as never), /has no option "timeoutMs"/);
  await c.put("large", "9007199254740993");
  const kv = await c.get("large");
  for (const read of [() => dead.job?.data, () => done.value, () => done.job?.value, () => kv?.json()])
    assert.throws(read, /too large for a number/);
});

test("only integers outside strings count as rounded", () => {
  const big = "12345678901234567890";
  const cases: [string, boolean][] = [
    [big, true],
    [`["\\\\",-${big},"x"]`, true],
    [`${Number.MAX_SAFE_INTEGER}`, false],
    [`{"${big}":"\\",${big}"}`, false],
    [`[0.${big},${big}.5,1e21]`, false],
    [JSON.stringify([1799122838123 * 1e6, 1e20, -2e18, 2 ** 53, 2 ** 64]), false],
    ["9007199254740993.0", true],
    ["9.007199254740993e15", true],
    [`1${"0".repeat(400)}`, true],
  ];
  for (const [json, expected] of cases) {
    const decode = (): unknown => codecs.json.decode(toValue(json) as never);
    if (expected) assert.throws(decode, /too large for a number/, json);
    else assert.deepEqual(decode(), JSON.parse(json));
  }
});

test("synchronous jobs that together outlast the TTL keep the session", async () => {
  const block = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  const { data } = await workOff("blocking", ["1", "2", "3", "4", "5", "6"], block, { concurrency: 6, ttlMs: 5000 });
  assert.deepEqual(data.sort(), [1, 2, 3, 4, 5, 6]);
});

/** Works off jobs in rounds, whose handlers all return together after `last` has run. It returns their tokens. */
async function inRounds(name: string, concurrency: number, rounds: number, last = () => {}) {
  await using c = node.connect();
  const queue = c.queue(name);
  await Promise.all(Array.from({ length: concurrency * rounds }, (_, i) => queue.enqueue(i)));
  const tokens: bigint[] = [];
  const waiting: (() => void)[] = [];
  const stop = new AbortController();
  const working = queue.work(
    (job) =>
      new Promise<void>((resolve) => {
        tokens.push(job.token);
        if (waiting.push(resolve) < concurrency) return;
        last();
        for (const finish of waiting.splice(0)) finish();
      }),
    { concurrency, signal: stop.signal },
  );
  await until(async () => {
    const { ready, claimed, delayed, dead } = await queue.stats();
    return ready + claimed + delayed + dead === 0;
  });
  stop.abort();
  await working;
  assert.equal(tokens.length, concurrency * rounds);
  return tokens;
}

test("handlers that finish together share transactions of up to 127 acks", async () => {
  const tokens = await inRounds("together", 300, 2);
  assert.equal(new Set(tokens).size, 1 + 3); // the jobs of one commit have the same token
});

test("a job that was canceled does not prevent the acks of the others", async () => {
  const args = ["--endpoints", node.url, "queue", "cancel", "canceled", "2"];
  await inRounds("canceled", 5, 1, () => execFileSync(process.env.CONCLAVE_TEST_BINARY as string, args));
});

test("a synchronous handler does not use up the time limits of other jobs", async () => {
  await using c = node.connect();
  const queue = c.queue<string>("limits");
  // Open connections, so that no request waits for a handshake.
  await Promise.all(Array.from({ length: 5 }, () => queue.stats()));
  for (const [data, jobTimeoutMs] of Object.entries({ before: 2000, blocks: 60_000, after: 10_000 })) {
    await queue.enqueue(data, { jobTimeoutMs });
  }
  const started: string[] = [];
  const tokens = new Set<bigint>();
  const stop = new AbortController();
  const working = queue.work(
    ({ data, attempt, token }) => {
      started.push(`${data} ${attempt}`);
      tokens.add(token);
      if (data === "blocks") block(2500);
    },
    { concurrency: 3, signal: stop.signal },
  );
  await until(async () => {
    const { ready, claimed, delayed } = await queue.stats();
    return ready + claimed + delayed === 0;
  });
  stop.abort();
  await working;
  assert.deepEqual(started, ["before 1", "blocks 1", "after 1"]);
  assert.equal(tokens.size, 2, "the last job was not claimed again");
});

test("a job that crashes its workers does not dead-letter those behind it", async () => {
  await using c = node.connect();
  const queue = c.queue("poison");
  for (let i = 0; i < 5; i++) await queue.enqueue(i, { maxAttempts: 2 });
  const program = `
    const { Conclave } = await import(${JSON.stringify(new URL("../src/index.js", import.meta.url))});
    const queue = new Conclave({ endpoints: ${JSON.stringify(node.url)} }).queue("poison");
    await queue.work(() => process.kill(process.pid, "SIGKILL"), { concurrency: 5, ttlMs: 2000 });`;
  for (let crashes = 0; crashes < 2; crashes++) {
    const { signal, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program], { timeout: 30_000 });
    assert.equal(signal, "SIGKILL", String(stderr));
    await until(async () => (await queue.stats()).claimed === 0);
  }
  const { dead, ready, delayed } = await queue.stats();
  assert.deepEqual([dead, ready + delayed], [1, 4]); // suspects take turns (Q24)
});

test("a finished job's signal has a reason, and other errors keep their stack traces", async () => {
  await using c = node.connect();
  const queue = c.queue<string>("released");
  await queue.enqueue("a");
  const stop = new AbortController();
  let signal: AbortSignal | undefined;
  const handler = (job: { signal: AbortSignal }) => {
    signal = job.signal;
  };
  const working = queue.work(handler, { signal: stop.signal });
  await until(() => signal?.aborted);
  stop.abort();
  await working;
  assert.equal(signal?.reason.reason, "RELEASED");
  assert.match(new Error("later").stack ?? "", /\n +at /);
});
