import assert from "node:assert/strict";
import { test } from "node:test";
import { codecs } from "../src/codecs.js";
import { toValue } from "../src/values.js";
import { TestNode, until } from "./fixture.js";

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

test("a worker warns once about large integers", async () => {
  const { data, warnings } = await workOff("large", ["1", '{"id":9007199254740993}', "[-9007199254740993]"]);
  assert.equal(data.length, 3);
  assert.equal(warnings.filter((line) => /too large for a number/.test(line)).length, 1, warnings.join("\n"));
});

test("only integers outside strings count as rounded", () => {
  const big = "12345678901234567890";
  const cases: [string, boolean][] = [
    [big, true],
    [`["\\\\",-${big},"x"]`, true],
    [`${Number.MAX_SAFE_INTEGER}`, false],
    [`{"${big}":"\\",${big}"}`, false],
    [`[0.${big},${big}.5,1e21]`, false],
  ];
  for (const [json, expected] of cases) {
    let rounded = false;
    codecs.json.decode(toValue(json) as never, () => {
      rounded = true;
    });
    assert.equal(rounded, expected, json);
  }
});

test("synchronous jobs that together outlast the TTL keep the session", async () => {
  const block = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  const { data } = await workOff("blocking", ["1", "2", "3", "4", "5", "6"], block, { concurrency: 6, ttlMs: 5000 });
  assert.deepEqual(data.sort(), [1, 2, 3, 4, 5, 6]);
});
