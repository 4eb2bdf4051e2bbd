import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ClientOptions, Conclave, ConclaveError, type Reason } from "../src/index.js";

// The tests must never reach the cluster of the developer's environment.
for (const name of Object.keys(process.env)) {
  if (name.startsWith("CONCLAVE_") && name !== "CONCLAVE_TEST_BINARY") delete process.env[name];
}

export const quiet = { debug() {}, warn() {} };

/** Listens on a loopback port, or returns undefined if it is in use. */
function listen(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, "127.0.0.1").unref();
  return once(server, "listening").then(
    () => server,
    () => undefined,
  );
}

/** Yields free ports below the ephemeral range, in blocks reserved as in internal/dev/testport. */
async function* reservedPorts(): AsyncGenerator<number, never> {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const first = 100 * randomInt(120, 310);
    if (!(await listen(first))) continue;
    for (let port = first + 1; port < first + 100; port++) {
      const server = await listen(port);
      if (!server) continue;
      await once(server.close(), "close");
      yield port;
    }
  }
  throw new Error("other test processes have all ports");
}

const ports = reservedPorts();

/** Returns loopback URLs on which nothing listens. */
export function freeUrls(count: number): Promise<string[]> {
  return Promise.all(Array.from({ length: count }, async () => `http://127.0.0.1:${(await ports.next()).value}`));
}

/** A real node. */
export class TestNode {
  url = "";
  readonly #directory = mkdtempSync(join(tmpdir(), "conclave-"));
  readonly socket = `unix://${join(this.#directory, "client.sock")}`;
  #peerUrl = "";
  #process: ChildProcess | undefined;

  async start(): Promise<void> {
    const binary = process.env.CONCLAVE_TEST_BINARY;
    assert(binary, "set CONCLAVE_TEST_BINARY to the path of the conclave binary");
    if (!this.url) [this.url = "", this.#peerUrl = ""] = await freeUrls(2);
    const flags = {
      "data-dir": join(this.#directory, "data"),
      "listen-client-urls": `${this.url},${this.socket}`,
      "listen-peer-urls": this.#peerUrl,
      "listen-etcd-urls": "",
    };
    const args = ["server", ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)];
    const child = spawn(binary, args, { env: {}, stdio: ["ignore", "ignore", "pipe"], timeout: 300_000 });
    this.#process = child;
    let log = "";
    child.stderr.on("data", (chunk) => {
      log += chunk;
    });
    await once(child, "spawn");
    await until(async () => {
      assert.equal(child.exitCode, null, `the node has exited:\n${log}`);
      return (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok;
    });
  }

  async kill(): Promise<void> {
    if (this.#process?.kill("SIGKILL")) await once(this.#process, "exit");
  }

  connect(options: ClientOptions = {}): Conclave {
    return new Conclave({ endpoints: this.url, logger: quiet, ...options });
  }

  /** Returns a node that runs during the tests of the current file. */
  static forFile(): TestNode {
    const node = new TestNode();
    before(() => node.start());
    after(async () => {
      await node.kill();
      rmSync(node.#directory, { recursive: true, force: true });
    });
    return node;
  }
}

/** Polls a condition. */
export async function until(condition: () => unknown): Promise<void> {
  for (const deadline = Date.now() + 20_000; !(await condition()); await sleep(10)) {
    assert(Date.now() < deadline, `timed out waiting for ${condition}`);
  }
}

/** Returns a validator for `assert.rejects` and `assert.throws`. */
export function failure(reason: Reason, type = ConclaveError, message = /./): (error: unknown) => true {
  return (error) => {
    assert(error instanceof type, `${error} is not a ${type.name}`);
    assert.equal(error.reason, reason, error.message);
    assert.match(error.message, message);
    return true;
  };
}

export async function aborted(signal: AbortSignal): Promise<unknown> {
  if (!signal.aborted) await once(signal, "abort");
  return signal.reason;
}

/** Blocks the event loop. */
export function block(ms: number): undefined {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Returns a promise, and the function that resolves it. */
export function gate(): { opened: Promise<void>; open(): void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

export interface ProgramOptions {
  /** The command that runs Node.js, with its flags. */
  command?: string[];
  /** A file descriptor for standard error. */
  stderr?: number;
}

/** Runs an ES module that can use `Conclave`, for at most 30 s. The code is the exit code, or the name of a signal. */
export async function runProgram(node: TestNode, source: string, options: ProgramOptions = {}) {
  const [command = process.execPath, ...flags] = options.command ?? [];
  const program = `import { Conclave } from "${new URL("../src/index.js", import.meta.url)}";\n${source}`;
  const child = spawn(command, [...flags, "--input-type=module", "-e", program], {
    env: { PATH: process.env.PATH, CONCLAVE_ENDPOINTS: node.url },
    stdio: ["ignore", "pipe", options.stderr ?? "pipe"],
    timeout: 30_000,
    killSignal: "SIGKILL",
  });
  const [stdout, stderr, [code, signal]] = await Promise.all([
    child.stdout && text(child.stdout),
    child.stderr && text(child.stderr),
    once(child, "exit"),
  ]);
  assert(!child.killed, `the program has timed out: ${stderr}`);
  return { code: code ?? signal, stdout: stdout ?? "", stderr: stderr ?? "" };
}
