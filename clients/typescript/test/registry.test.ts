import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { InvalidArgumentError, UnavailableError } from "../src/index.js";
import { failure, TestNode, until } from "./fixture.js";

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
  await using _ = await c.register("idle", "a:0", { id: "other" });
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
