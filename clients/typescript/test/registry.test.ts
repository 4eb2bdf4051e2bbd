import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { InvalidArgumentError, UnavailableError } from "../src/index.js";
import { failure, freeUrls, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

test("a function as the check, which cannot undo a drain", async () => {
  await using c = node.connect();
  let healthy = false;
  let calls = 0;
  const check = async () => ++calls > 0 && healthy;
  await using web = await c.register("checked", "a:1", { check, checkEveryMs: 50, ttlMs: 30_000 });
  const status = async () => (await c.instances("checked"))[0]?.status;
  await until(async () => (await status()) === "down");
  healthy = true;
  for (let updating = true; updating; ) updating = (await web.update({})).status !== "serving";
  healthy = false;
  await web.drain();
  for (healthy of [false, true]) {
    const before = calls;
    await until(() => calls > before + 3);
    assert.equal(await status(), "draining");
  }
});

test("invalid checks", async () => {
  await using c = node.connect();
  for (const options of [{ check: "/healthz" }, { check: "tcp" }, { check: "http://a", checkCa: "ca.pem" }]) {
    await assert.rejects(
      c.register("web", "host", options),
      failure("INVALID_ARGUMENT", InvalidArgumentError, /check/),
    );
  }
});

test("the balancer takes a Request, and sends its body again", async () => {
  await using c = node.connect();
  const balancer = c.balancer("echo");
  await assert.rejects(balancer.fetch("/"), failure("UNAVAILABLE", UnavailableError, /no instance/));
  const server = createServer((request, response) => {
    response.writeHead(request.url === "/moved" ? 307 : 200, { location: "/" }).write(request.url);
    request.pipe(response);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    for (const address of ["127.0.0.1:1", "http://x/y"]) await c.register("echo", address, { weight: 1000 });
    await c.register("echo", `127.0.0.1:${(server.address() as AddressInfo).port}`, { status: "warning", id: "up" });
    const others = (await c.instances("echo")).map(({ id }) => id).filter((id) => id !== "up");
    await until(() => balancer.pick({ exclude: others }).catch(() => undefined));
    const response = await balancer.fetch(new Request("http://echo:9//a?b", { method: "POST", body: "c" }));
    assert.equal(await response.text(), "//a?bc");
    assert.equal((await balancer.fetch("/moved")).status, 307);
  } finally {
    server.close().closeAllConnections();
  }
});

test("an instance with the weight 0 never serves with another weight", async () => {
  await using c = node.connect();
  await using _ = await c.register("idle", "a:2", { id: "other" });
  const seen: string[] = [];
  for await (const instances of c.watchInstances("idle")) {
    const own = instances.find(({ id }) => id === "own");
    if (own) seen.push(`${own.status} ${own.weight}`);
    else void c.register("idle", "a:1", { id: "own", weight: 0 }).catch(() => {});
    if (own?.weight === 0) break;
  }
  assert.deepEqual(
    seen.filter((state) => state.startsWith("serving")),
    ["serving 0"],
  );
});

/** Registers three instances with one listener, and returns a balancer that knows them. */
async function serve(t: TestContext, service: string, listener: RequestListener) {
  const warnings: string[] = [];
  const c = node.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } });
  t.after(() => c.close());
  for (let i = 0; i < 3; i++) {
    const server = createServer(listener).listen(0, "127.0.0.1");
    t.after(() => server.close().closeAllConnections());
    await once(server, "listening");
    await c.register(service, `127.0.0.1:${(server.address() as AddressInfo).port}`);
  }
  return { fetch: c.balancer(service).fetch, warnings: () => c.close().then(() => warnings) };
}

test("an undefined option of fetch keeps its default", async (t) => {
  const { fetch } = await serve(t, "defaults", (request, response) => {
    request.pipe(response.writeHead(303, { location: "/", "x-request": `${request.method} ${request.headers.a}` }));
  });
  const request = new Request("http://defaults/", { method: "POST", body: "b", headers: { a: "1" } });
  const response = await fetch(request, {
    method: undefined,
    body: undefined,
    headers: undefined,
    redirect: undefined,
  });
  assert.deepEqual([response.status, response.headers.get("x-request"), await response.text()], [303, "POST 1", "b"]);
});

test("a caller's mistake is neither repeated nor blamed on an instance", async (t) => {
  const [closed] = await freeUrls(1);
  let arrivals = 0;
  const { fetch, warnings } = await serve(t, "mistakes", (request, response) => {
    if (request.method === "POST") return;
    if (request.url !== "/loop") arrivals++;
    response.writeHead(302, { location: request.url === "/away" ? closed : "/loop" }).end();
  });
  async function* brokenUpload(): AsyncGenerator<Uint8Array> {
    yield Uint8Array.of(1);
    throw Object.assign(new Error("aborted"), { code: "ECONNRESET" });
  }
  const mistakes: [string, RequestInit][] = [
    ["/", { headers: { "keep-alive": "timeout=5" } }],
    ["/", { headers: { expect: "100-continue" } }],
    ["/", { redirect: "error" }],
    ["/", { redirect: "follow" }],
    ["/away", { redirect: "follow" }],
    ["/", { method: "POST", body: brokenUpload(), duplex: "half" }],
  ];
  for (const [path, options] of mistakes) await assert.rejects(fetch(path, options));
  assert.deepEqual([arrivals, await warnings()], [3, []]);
});

test("an instance that drops a connection or does not speak HTTP is avoided", async (t) => {
  const faults = [(s: Socket) => s.destroy(), (s: Socket) => s.resetAndDestroy(), (s: Socket) => s.end("nonsense\r\n")];
  const { fetch, warnings } = await serve(t, "faults", (request) => faults.pop()?.(request.socket));
  await assert.rejects(fetch("/"));
  assert.deepEqual([faults.length, (await warnings()).length], [0, 3]);
});

test("an instance that resets a streamed request is avoided", async (t) => {
  const { fetch, warnings } = await serve(t, "streams", (request) => request.socket.resetAndDestroy());
  await assert.rejects(fetch("/", { method: "POST", body: new Blob(["text"]).stream(), duplex: "half" }));
  assert.equal((await warnings()).length, 1);
});

test("a streamed body arrives whole, and only once", async (t) => {
  const { fetch } = await serve(t, "uploads", (request, response) => void request.pipe(response));
  const chunks = ["a", "", "b"].map((text) => Buffer.from(text));
  for (const body of [Readable.from(chunks), Readable.toWeb(Readable.from(chunks))]) {
    const options = { method: "PUT", body, duplex: "half" } as RequestInit;
    assert.equal(await (await fetch("/", options)).text(), "ab");
    await assert.rejects(fetch("/", options), TypeError);
  }
});

test("undefined metadata and headers override nothing", async () => {
  await using c = node.connect({ jobHeaders: (headers) => Object.assign(headers, { a: "hook", b: undefined }) });
  const absent = undefined as never;
  await using web = await c.register("metadata", "a:1", { metadata: { a: "1", b: absent } });
  assert.deepEqual((await web.update({ metadata: { a: absent, c: "2" } })).metadata, { a: "1", c: "2" });
  const stop = new AbortController();
  await c.queue("headers").enqueue(1, { headers: { a: absent } });
  await c.queue("headers").work((job) => stop.abort(job.headers), { signal: stop.signal });
  assert.deepEqual(stop.signal.reason, { a: "hook" });
});

test("a watcher's lists are sorted, and independent of each other", async () => {
  await using c = node.connect();
  const register = (id: string) => c.register("sorted", "a:1", { id });
  const m = await register("m");
  const watcher = c.watchInstances("sorted");
  const lists = [(await watcher.next()).value];
  for (const change of [() => register("z"), () => register("a"), () => m.update({ weight: 2 }), () => m.close()]) {
    await change();
    lists.push((await watcher.next()).value);
  }
  await watcher.return();
  assert.deepEqual(
    lists.map((list) => list?.map(({ id, weight }) => id + weight).join()),
    ["m1", "m1,z1", "a1,m1,z1", "a1,m2,z1", "a1,z1"],
  );
});
