import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { Conclave } from "../src/index.js";
import { until } from "./fixture.js";

test("each connection uses the last valid certificate files", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "conclave-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  for (const words of ["ca", "node n1 127.0.0.1", "client old", "client new"]) {
    execFileSync(process.env.CONCLAVE_TEST_BINARY as string, ["cert", ...words.split(" ")], { cwd, stdio: "pipe" });
  }
  const path = (name: string): string => join(cwd, `${name}.pem`);
  const [ca, cert, key] = ["ca", "n1", "n1-key"].map((name) => readFileSync(path(name)));
  let peer = "";
  const server = createServer({ ca, cert, key, requestCert: true }, (request, response) => {
    const socket = request.socket as TLSSocket;
    peer = `${socket.getPeerCertificate().subject.CN}${socket.isSessionReused() ? ", resumed" : ""}`;
    response.writeHead(200, { "content-type": "application/proto", connection: "close" }).end();
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");

  const warnings: string[] = [];
  const endpoints = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  await using c = new Conclave(
    { endpoints, logger: { debug() {}, warn: (line) => warnings.push(line) } },
    { CONCLAVE_CACERT: path("ca"), CONCLAVE_CERT: path("old"), CONCLAVE_KEY: path("old-key") },
  );
  const connect = (): Promise<string> => c.get("k").then(() => peer);
  assert.equal(await connect(), "old");
  copyFileSync(path("new"), path("old"));
  assert.equal(await connect(), "old, resumed");
  rmSync(path("old-key"));
  assert.equal(await connect(), "old, resumed");
  copyFileSync(path("new-key"), path("old-key"));
  assert.equal(await connect(), "new");
  writeFileSync(path("ca"), String(ca).slice(0, 100));
  assert.deepEqual([await connect(), await connect()], ["new, resumed", "new, resumed"]);
  await until(() => warnings.length >= 3);
  assert.match(warnings.join("\n"), /^.*not match.*\n.*CONCLAVE_KEY.*\n.*incomplete$/);
});
