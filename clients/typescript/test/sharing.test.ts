import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AuthService } from "../src/gen/conclave/v1/auth_pb.js";
import { LeaseService } from "../src/gen/conclave/v1/lease_pb.js";
import { Rpc } from "../src/rpc/rpc.js";
import { runProgram, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();
const secured = TestNode.forFile();

function many<T>(count: number, run: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => run(index)));
}

/** Starts a server, and tracks its connections. */
async function listen(t: TestContext, server: Server) {
  const open = new Set<Socket>();
  server.on("connection", (socket) => open.add(socket.on("close", () => open.delete(socket))));
  await once(server.listen(0, "127.0.0.1", 2048), "listening");
  t.after(() => {
    server.close();
    for (const socket of open) socket.destroy();
  });
  return { endpoints: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, open };
}

function tcpProxy(to: TestNode = node): Server {
  return createServer((client) => {
    const upstream = connect(Number(new URL(to.url).port), "127.0.0.1");
    const close = (): void => void [client.destroy(), upstream.destroy()];
    for (const socket of [client, upstream]) socket.on("error", close).on("close", close);
    client.pipe(upstream).pipe(client);
  });
}

/** Forwards requests without their upgrade, as nginx does by default. */
function httpProxy(): Server {
  return http.createServer((request, response) => {
    const { upgrade: _upgrade, connection: _connection, ...headers } = request.headers;
    const upstream = http.request(`${node.url}${request.url}`, { method: request.method, headers }, (incoming) => {
      incoming
        .on("error", () => response.destroy())
        .pipe(response.writeHead(incoming.statusCode ?? 0, incoming.headers));
    });
    request.pipe(upstream).on("error", () => response.destroy());
    response.on("close", () => response.writableEnded || upstream.destroy());
  });
}

test("a burst that exceeds a frame uses one connection", async (t) => {
  const { endpoints, open } = await listen(t, tcpProxy());
  await using c = node.connect({ endpoints, timeoutMs: 60_000 });
  const revisions = await many(5000, (index) => c.put(`burst/${index}`, "v".repeat(1000)));
  assert.equal(new Set(revisions).size, 5000);
  assert.equal(open.size, 1);
});

test("a value shares no memory with the other responses of its frame", async () => {
  await using c = node.connect();
  await c.put("small", new Uint8Array([1]));
  await c.put("large", new Uint8Array(500_000).fill(7));
  const [small, large] = await Promise.all([c.get("small"), c.get("large")]);
  assert((small?.bytes.buffer.byteLength ?? Infinity) < 100);
  assert.deepEqual(large?.bytes, new Uint8Array(500_000).fill(7));
});

test("a watch continues beyond what a node sends ahead", async () => {
  await using c = node.connect();
  const fromRevision = await c.put("ahead", "");
  for (let count = 0; count < 40; count++) await c.put("ahead", "v".repeat(100_000));
  const began = performance.now();
  let seen = 0;
  for await (const _ of c.watch("ahead", { fromRevision })) if (++seen === 41) break;
  assert(performance.now() - began < 10_000, "the stream was reopened after a silence");
});

test("a call that times out on a silent connection is retried on a new one", async (t) => {
  const { endpoints, open } = await listen(t, tcpProxy());
  await using c = node.connect({ endpoints, timeoutMs: 8000 });
  await c.put("silent", "1");
  for (const socket of open) socket.unpipe();
  await c.put("silent", "2");
});

test("a wait leaves a silent connection", async (t) => {
  const { endpoints, open } = await listen(t, tcpProxy());
  await using c = node.connect({ endpoints });
  await c.put("silent", "1");
  for (const socket of open) socket.unpipe();
  await c.withLock("silent", { timeoutMs: 30_000 }, () => {});
});

test("idle connections and sessions do not keep the process alive", async () => {
  const source = `const c = new Conclave();
    await c.withLock("idle", () => c.put("idle", "v"));
    const done = performance.now();
    process.on("exit", () => console.log(performance.now() - done < 2500));`;
  assert.deepEqual(await runProgram(node, source), { code: 0, stdout: "true\n", stderr: "" });
});

test("without upgrades, calls share few connections, and each watch has its own", async (t) => {
  const { endpoints, open } = await listen(t, httpProxy());
  await using c = node.connect({ endpoints, timeoutMs: 60_000 });
  await many(500, (index) => c.put(`plain/${index}`, "v"));
  assert(open.size <= 65, `${open.size} connections`);
  const fromRevision = await c.put("watched", "1");
  const watches = Array.from({ length: 200 }, () => c.watch("watched", { fromRevision }));
  for (const value of ["1", "2"]) {
    for (const event of await Promise.all(watches.map((watch) => watch.next()))) {
      assert.equal(event.value?.entry?.value, value);
    }
    await c.withLock("watched", () => c.put("watched", "2"));
  }
});

test("watches return to a pipeline once upgrades work again", async (t) => {
  const [plain, upgrading] = [httpProxy(), tcpProxy()];
  let declines = true;
  const router = createServer((socket) => {
    socket.once("data", (chunk) => {
      socket.pause().unshift(chunk);
      if (declines && chunk.includes("conclave-pipeline")) socket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n");
      else (declines ? plain : upgrading).emit("connection", socket);
      socket.resume();
    });
  });
  const { endpoints, open } = await listen(t, router);
  await using c = node.connect({ endpoints });
  const fromRevision = await c.put("return", "1");
  const watches = Array.from({ length: 20 }, () => c.watch("return", { fromRevision }));
  await Promise.all(watches.map((watch) => watch.next()));
  const changes = Promise.all(watches.map((watch) => watch.next()));
  assert(open.size >= 20);
  declines = false;
  await until(async () => (await c.get("return")) && open.size < 5);
  await c.put("return", "2");
  await changes;
});

test("watches stay on one connection when their token is revoked", async (t) => {
  const login = { user: "root", password: "a password for the test" };
  await using root = secured.connect(login);
  await root.api(AuthService).addUser({ name: login.user, password: login.password, roles: ["root"] });
  await root.api(AuthService).enableAuth({});
  const proxy = tcpProxy(secured);
  let connections = 0;
  const { endpoints } = await listen(
    t,
    proxy.on("connection", () => connections++),
  );
  await using c = secured.connect({ endpoints, ...login });
  const fromRevision = await c.put("token", "1");
  const watches = Array.from({ length: 50 }, () => c.watch("token", { fromRevision }));
  await Promise.all(watches.map((watch) => watch.next()));
  const changes = Promise.all(watches.map((watch) => watch.next()));
  await root.api(AuthService).revokeTokens({ name: login.user });
  await c.put("token", "2");
  for (const { value } of await changes) assert.equal(value?.entry?.value, "2");
  assert(connections < 10, `${connections} connections`);
});

test("locks share one session, also beyond the grants that a renewal can check", async () => {
  await using c = node.connect();
  const ttlMs = 123_000;
  await many(1500, (index) => c.lock(`many/${index}`, { ttlMs }));
  const { leases } = await c.api(LeaseService).listLeases({});
  assert.equal(leases.filter(({ ttl }) => ttl?.seconds === 123n).length, 1);
});

test("a node that drops the field separate is reported as not upgraded", async () => {
  await using c = node.connect();
  const hold = await c.lock("old");
  const { send } = Rpc.prototype;
  using _old = { [Symbol.dispose]: () => void Object.assign(Rpc.prototype, { send }) };
  Rpc.prototype.send = function (method, prepared, options) {
    const message = { ...prepared.message, separate: false };
    return send.call(this, method, { ...prepared, message }, options) as never;
  };
  for (const slots of [undefined, 2]) await assert.rejects(c.lock("old", { slots }), { reason: "NOT_UPGRADED" });
  assert(hold.held);
});

test("tasks in shared sessions exclude each other, also if some give up", async () => {
  await using c = node.connect();
  const inside = new Map<string, number>();
  await many(60, async (task) => {
    const name = `contended/${task % 6}`;
    const slots = task % 2 === 0 ? undefined : 2;
    for (let round = 0; round < 10; round++) {
      const signal = round % 2 === 0 ? undefined : AbortSignal.timeout(task % 7);
      const work = async (): Promise<void> => {
        inside.set(name, (inside.get(name) ?? 0) + 1);
        assert((inside.get(name) ?? 0) <= (slots ?? 1), `too many holders of ${name}`);
        await sleep(1);
        inside.set(name, (inside.get(name) ?? 0) - 1);
      };
      await c.withLock(name, { slots, signal }, work).catch((error) => assert.equal(error, signal?.reason));
    }
  });
  for (const name of inside.keys()) await c.withLock(name, { timeoutMs: 5000 }, () => {});
});

test("a caller that gives up does not fail those that wait for the same new session", async () => {
  await using c = node.connect();
  const stop = new AbortController();
  const [first, second] = [c.lock("opening/1", { signal: stop.signal }), c.lock("opening/2")];
  stop.abort();
  await assert.rejects(first, { name: "AbortError" });
  assert((await second).held);
});
