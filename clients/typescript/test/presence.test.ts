import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { LeaseService } from "../src/gen/conclave/v1/lease_pb.js";
import { InvalidArgumentError, LostError, UnavailableError } from "../src/index.js";
import { aborted, failure, freeUrls, quiet, runProgram, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();
const ttlMs = 300_000;

/** Starts a TCP proxy for the node. After `cut`, it closes every connection that has a presence stream. */
async function startProxy(t: TestContext) {
  const streams = new Set<Socket>();
  let cutting = false;
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(node.url).port), "127.0.0.1");
    const close = (): void => {
      streams.delete(client);
      client.destroy();
      upstream.destroy();
    };
    for (const socket of [client, upstream]) socket.on("error", close).on("close", close);
    upstream.pipe(client);
    client.on("data", (chunk) => {
      if (chunk.includes("/WatchLease")) streams.add(client);
      if (cutting && streams.has(client)) close();
      else upstream.write(chunk);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  const cut = (): void => {
    cutting = true;
    for (const socket of streams) socket.destroy();
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, streams, cut };
}

test("releaseOnDisconnectMs is from 50 ms to half the TTL", async () => {
  const invalid = failure("INVALID_ARGUMENT", InvalidArgumentError, /releaseOnDisconnectMs/);
  for (const value of [0, 49, NaN, Infinity, "100", true]) {
    assert.throws(() => node.connect({ releaseOnDisconnectMs: value as number }), invalid);
  }
  await using c = node.connect({ releaseOnDisconnectMs: 5001 });
  await assert.rejects(c.session(), invalid);
  await assert.rejects(c.lock("m", { releaseOnDisconnectMs: 49 }), invalid);
  await assert.rejects(
    c.election("e").run(() => {}),
    invalid,
  );
  await assert.rejects(
    c.queue("q").work(() => {}, { claimMs: 1000 }),
    invalid,
  );
  await assert.rejects(c.register("web", "10.0.0.7:80", { background: true }), invalid);
  await c.session({ releaseOnDisconnectMs: 5000 });
});

test("a single node and a dead endpoint cause no warning", async () => {
  const warnings: string[] = [];
  const logger = { ...quiet, warn: (message: string) => warnings.push(message) };
  await using c = node.connect({ endpoints: [node.socket, ...(await freeUrls(1))], logger });
  const session = await c.session({ releaseOnDisconnectMs: 2000 });
  const { lease } = await c.api(LeaseService).getLease({ leaseId: session.id });
  await c.close();
  assert.deepEqual([lease?.releaseOnDisconnect?.seconds, warnings], [2n, []]);
});

test("a pooled session keeps its streams, and serves only locks with its grace period", async (t) => {
  const proxy = await startProxy(t);
  await using c = node.connect({ endpoints: proxy.url });
  const streamsWith = (releaseOnDisconnectMs: number): Promise<unknown[]> =>
    c.withLock("pooled", { releaseOnDisconnectMs }, () => [...proxy.streams].map((socket) => socket.remotePort));
  const first = await streamsWith(100);
  assert.equal(first.length, 2);
  assert.deepEqual(await streamsWith(100), first);
  assert.equal((await streamsWith(200)).filter((port) => !first.includes(port)).length, 2);
  await c.close();
  await until(() => proxy.streams.size === 0);
});

test("a disconnect expires a session, and none opens without its streams", async (t) => {
  const proxy = await startProxy(t);
  await using c = node.connect({ endpoints: proxy.url, releaseOnDisconnectMs: 100 });
  const hold = await c.lock("cut", { ttlMs });
  proxy.cut();
  failure("SESSION_EXPIRED", LostError, /disconnect/)(await aborted(hold.signal));
  await assert.rejects(c.session({ timeoutMs: 1000 }), failure("UNAVAILABLE", UnavailableError, /not attached/));
});

test("a program ends by itself, without a lock-delay", async () => {
  const { code, stdout, stderr } = await runProgram(
    node,
    `const c = new Conclave({ releaseOnDisconnectMs: 50 });
    await c.withLock("ends", { lockDelayMs: 60_000 }, () => {});
    setTimeout(() => console.log("kept alive"), 2500).unref();`,
  );
  assert.deepEqual([code, stdout, stderr], [0, "", ""]);
  await using c = node.connect();
  assert(await c.tryLock("ends"));
});

test("a child process inherits no stream", async (t) => {
  const { stdout } = await runProgram(
    node,
    `import { spawn } from "node:child_process";
    await new Conclave({ releaseOnDisconnectMs: 50 }).lock("parent", { ttlMs: ${ttlMs} });
    console.log(String(spawn("sleep", ["60"], { stdio: "ignore" }).pid));
    process.kill(process.pid, "SIGKILL");`,
  );
  assert.match(stdout, /^[1-9]\d*\n$/);
  t.after(() => process.kill(Number(stdout)));
  await using c = node.connect();
  await c.lock("parent", { timeoutMs: 20_000 });
});

test("exitOnLoss ends code that blocks the event loop during the grace period", async (t) => {
  const proxy = await startProxy(t);
  await using c = node.connect();
  const program = runProgram(
    node,
    `const c = new Conclave({ endpoints: "${proxy.url}", releaseOnDisconnectMs: 1500, exitOnLoss: true });
    await c.withLock("blocked", { ttlMs: ${ttlMs} }, async () => {
      await c.put("entered", "");
      while (!(await c.get("cut")));
      await c.get("cut");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    });`,
  );
  await until(() => c.get("entered"));
  proxy.cut();
  await c.put("cut", "");
  assert.match(String((await program).code), /^(4|SIGKILL)$/);
});
