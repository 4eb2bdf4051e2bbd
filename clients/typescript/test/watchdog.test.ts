import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Conclave, InvalidArgumentError } from "../src/index.js";
import { failure, type ProgramOptions, runProgram, TestNode } from "./fixture.js";

const node = TestNode.forFile();
const directory = mkdtempSync(join(tmpdir(), "conclave-"));
after(() => rmSync(directory, { recursive: true }));

const prelude = `import * as fs from "node:fs";
  import { execFileSync } from "node:child_process";
  import { once } from "node:events";
  import { setTimeout as sleep } from "node:timers/promises";
  import { MutexService } from "${new URL("../src/gen/conclave/v1/mutex_pb.js", import.meta.url)}";
  const c = new Conclave({ exitOnLoss: true });
  const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  const lose = (hold) => Promise.all([once(hold.signal, "abort"), c.api(MutexService).breakMutex({ name: hold.name, reason: "deploy" })]);
  process.on("exit", () => console.log("cleanup"));`;

let locks = 0;

/** Runs code under a lock with a TTL of 4 s. */
function underLock(code: string, options?: ProgramOptions) {
  return runProgram(node, `${prelude} await c.withLock("m${++locks}", { ttlMs: 4000 }, () => { ${code} });`, options);
}

function fifo(): string {
  const path = join(directory, `fifo${++locks}`);
  execFileSync("mkfifo", [path]);
  return path;
}

/** The C library's exit waits for this call. */
const blockThreadPool = () => `fs.open(${JSON.stringify(fifo())}, () => {});`;

const namespace = ["unshare", "--pid", "--fork", "--kill-child"];
const canUnshare = spawnSync("unshare", [...namespace.slice(1), "true"]).status === 0;

const blockers = {
  "a busy loop": "for (;;);",
  "Atomics.wait": "block();",
  // It ends when its input is closed.
  "a child process": 'execFileSync("sh", ["-c", "while echo; do sleep 0.1; done"], { stdio: "pipe" });',
};

for (const [name, code] of Object.entries(blockers)) {
  test(`exitOnLoss ends ${name}, without cleanup`, async () => {
    const result = await underLock(code);
    assert.deepEqual([result.code, result.stdout], [4, ""]);
    assert.match(result.stderr, /exiting, because code still runs under lock "m\d+": its session was not renewed/);
  });
}

async function withFullStderr(code: string, command?: string[]) {
  const stderr = openSync(fifo(), "r+");
  const fill = 'process.stderr._handle.setBlocking(true); for (;;) console.error("x".repeat(4095));';
  return await underLock(code + fill, { stderr, command }).finally(() => closeSync(stderr));
}

test("exitOnLoss does not wait for standard error", async () => {
  assert.equal((await withFullStderr("")).code, 4);
});

test("exitOnLoss kills a process that cannot exit", async () => {
  assert.match(String((await withFullStderr(blockThreadPool())).code), /^SIG/);
  assert.equal((await underLock("block();", { command: [process.execPath, "--jitless"] })).code, "SIGKILL");
});

test("exitOnLoss ends the first process of a container", { skip: !canUnshare && "unshare needs root" }, async () => {
  const command = [...namespace, process.execPath];
  const plain = await underLock("console.log(process.pid); block();", { command });
  assert.deepEqual([plain.stdout, plain.code], ["1\n", 4]);
  assert.match(String((await withFullStderr(blockThreadPool(), command)).code), /^SIG/);
  assert.equal((await underLock("block();", { command: [...command, "--jitless"] })).code, "SIGTRAP");
});

test("a lost hold without a block runs until it is released", async () => {
  const { code, stderr } = await runProgram(
    node,
    `${prelude} const holds = [];
    const session = await c.session();
    for (let i = 0; i < 70; i++) holds.push(await session.lock("bare/" + i));
    await lose(holds[69]);
    await sleep(20_000);`,
  );
  assert.equal(code, 4);
  assert.match(stderr, /still runs under lock "bare\/69": .*deploy/);
});

test("exitOnLoss spares healthy grants and code that has ended", async () => {
  const { code, stdout, stderr } = await runProgram(
    node,
    `${prelude} const short = { ttlMs: 3000 };
    await c.withLock("healthy", short, () => sleep(3500));
    await c.withLock("ended", lose).catch(() => {});
    await c.withLock("released early", async (hold) => { await hold.release(); await sleep(600); });
    const released = await c.lock("released");
    await lose(released);
    await released.release().catch(() => {});
    const committed = await c.lock("committed");
    await lose(committed);
    await c.txn({ release: [committed] }).catch(() => sleep(600));
    const session = await c.session();
    await lose(await session.lock("closed"));
    await session.close();
    await c.lock("open", short);
    await lose(await c.lock("lost"));
    await c.close();
    block(3000);`,
  );
  assert.deepEqual([code, stdout], [0, "cleanup\n"], stderr);
  assert.doesNotMatch(stderr, /exiting|did not stop/);
});

test("the watchdog does not keep a process alive", async () => {
  assert.equal((await runProgram(node, prelude)).code, 0);
  assert.equal((await underLock("")).code, 0);
});

test("a watchdog that cannot start is an error", async () => {
  const permission = process.allowedNodeEnvironmentFlags.has("--permission") ? "permission" : "experimental-permission";
  const denied = await underLock("", { command: [process.execPath, `--${permission}`, "--allow-fs-read=*"] });
  assert.match(denied.stderr, /the watchdog for exitOnLoss cannot start/);

  const failing = await runProgram(
    node,
    `import threads from "node:worker_threads";
    threads.Worker = class extends threads.Worker { constructor(_, options) { super("missing", options); } };
    (await import("node:module")).syncBuiltinESMExports();
    await new Conclave({ exitOnLoss: true }).withLock("unguarded", () => console.log("ran"));`,
  );
  assert.deepEqual([denied.code, failing.code, failing.stdout], [1, 1, ""]);
  assert.match(failing.stderr, /the watchdog for exitOnLoss cannot start: missing is not defined/);
  assert.throws(
    () => new Conclave({ exitOnLoss: "false" as never }),
    failure("INVALID_ARGUMENT", InvalidArgumentError),
  );
});
