// The rules about application code, for the forms that only JavaScript has. The conformance suite has the matrix.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { MutexService } from "../src/gen/conclave/v1/mutex_pb.js";
import { JobState, QueueService } from "../src/gen/conclave/v1/queue_pb.js";
import {
  type Conclave,
  ConclaveError,
  InvalidArgumentError,
  type Job,
  LostAfterBlockError,
  LostError,
  SqlFence,
} from "../src/index.js";
import { aborted, block, failure, gate, quiet, runProgram, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

async function mutex(c: Conclave, name: string) {
  return (await c.api(MutexService).getMutex({ name })).mutex;
}

async function isHeld(c: Conclave, name: string): Promise<boolean> {
  return (await mutex(c, name))?.hold !== undefined;
}

function breakLock(c: Conclave, name: string): Promise<unknown> {
  return c.api(MutexService).breakMutex({ name, reason: "test" });
}

async function errorOf(call: Promise<unknown>): Promise<ConclaveError> {
  const error = await call.then(
    () => assert.fail("the call has succeeded"),
    (error) => error,
  );
  assert(error instanceof ConclaveError, String(error));
  return error;
}

function* steps(): Generator<void> {
  yield assert.fail("the generator ran");
}

async function* asyncSteps(): AsyncGenerator<void> {
  yield* steps();
}

/** Returns a thenable that is not a promise. */
function thenable<T>(promise: Promise<T>): PromiseLike<T> {
  // biome-ignore lint/suspicious/noThenProperty: that is its purpose
  return { then: (resolve, reject) => promise.then(resolve, reject) };
}

const lazyForms: Record<string, () => unknown> = {
  arrow: () => steps(),
  async: () => asyncSteps(),
  promise: async () => asyncSteps(),
  bound: steps.bind(undefined),
  thenable: () => thenable(Promise.resolve(steps())),
  compiled: () => ({ next() {}, throw() {}, return() {} }),
};

for (const [form, code] of Object.entries(lazyForms)) {
  test(`a generator is rejected by every kind of block: ${form}`, async () => {
    await using c = node.connect();
    await using session = await c.session();
    const rejected = failure("INVALID_ARGUMENT", InvalidArgumentError, /generator/);
    await assert.rejects(c.withLock("lazy", code), rejected);
    await assert.rejects(session.withLock("lazy", code), rejected);
    await assert.rejects(c.election("lazy").run(code), rejected);
    assert.deepEqual([await isHeld(c, "lazy"), await c.election("lazy").leader()], [false, undefined]);
    const queue = c.queue(`lazy/${form}`);
    const { id } = await queue.enqueue(1);
    await assert.rejects(queue.work(code), rejected);
    const { job } = await c.api(QueueService).getJob({ queue: queue.name, jobId: id });
    assert.deepEqual([job?.state, job?.attempt], [JobState.READY, 0]);
  });
}

test("a finished value may be iterable, and a thenable is awaited", async () => {
  await using c = node.connect();
  const values = [
    [1],
    new Map([[1, 2]]).keys(),
    new Set(),
    new Response("a"),
    new Response("b").body,
    { next: 1 },
    null,
  ];
  for (const value of values) assert.equal(await c.withLock("values", () => value), value);
  assert.equal(await c.withLock("values", () => thenable(isHeld(c, "values"))), true);
});

test("closing a session releases all but the locks of open blocks", async () => {
  await using c = node.connect();
  const session = await c.session({ ttlMs: 60_000 });
  await session.lock("bare");
  await using other = await c.lock("awaited");
  const waiting = errorOf(session.lock("awaited"));
  const [stubborn, entered] = [gate(), gate()];
  const disposing = (async () => {
    await using _ = await session.lock("using");
    entered.open();
    await stubborn.opened;
  })();
  const prompt = errorOf(session.withLock("prompt", (hold) => aborted(hold.signal)));
  await entered.opened;
  await until(async () => (await isHeld(c, "prompt")) && (await mutex(c, "awaited"))?.waiting === 1n);
  await session.close();
  const [ran, waited] = [await prompt, await waiting];
  assert.deepEqual([ran.reason, ran.ran, waited.reason, waited.ran], ["SESSION_CLOSED", true, "SESSION_CLOSED", false]);
  await other.release();
  assert.deepEqual(await Promise.all(["bare", "prompt", "awaited", "using"].map((name) => isHeld(c, name))), [
    false,
    false,
    false,
    true,
  ]);
  stubborn.open();
  assert.equal((await errorOf(disposing)).ran, true);
  assert.equal(await isHeld(c, "using"), false);
});

test("a block can close its client, and its end still revokes the session", async () => {
  await using observer = node.connect();
  const c = node.connect();
  const closing = c.withLock("inside", { ttlMs: 60_000 }, async (hold) => {
    await c.close();
    assert.deepEqual([hold.held, await isHeld(observer, "inside")], [false, true]);
  });
  const error = await errorOf(closing);
  assert.deepEqual([error.reason, error.ran, error instanceof LostError], ["CLOSED", true, false]);
  assert.equal(await isHeld(observer, "inside"), false);
});

test("a block that outlasts its closed session is reported", async () => {
  const errors: string[] = [];
  const c = node.connect({ logger: { ...quiet, error: (line) => errors.push(line) } });
  const closing = c.withLock("outlasts", { ttlMs: 2000 }, async () => {
    void c.close();
    await until(() => errors.length > 0);
  });
  await assert.rejects(closing, failure("CLOSED", LostAfterBlockError));
  assert.match(errors.join(), /lock "outlasts" did not stop in time/);
});

test("an open block does not keep the process alive after a close from a signal handler", async () => {
  const { code, stdout } = await runProgram(
    node,
    `const c = new Conclave({ exitOnLoss: true });
    process.once("SIGTERM", () => c.close().then(() => console.log("closed")));
    c.withLock("signal", { ttlMs: 600_000 }, () => new Promise(() => process.kill(process.pid, "SIGTERM")));`,
  );
  assert.deepEqual([code, stdout], [0, "closed\n"]);
  await using c = node.connect();
  assert.equal(await isHeld(c, "signal"), true);
});

test("code that blocked the event loop is reported afterwards, also to a logger without error", async () => {
  const warnings: string[] = [];
  await using c = node.connect({ logger: { debug() {}, warn: (line) => warnings.push(line) } });
  const error = await errorOf(c.withLock("sync", { ttlMs: 1000 }, () => block(1000) ?? 7));
  assert(error instanceof LostAfterBlockError);
  assert.deepEqual([error.reason, error.ran, error.result], ["SESSION_EXPIRED", true, 7]);
  await until(() => warnings.some((line) => /lock "sync" did not stop in time/.test(line)));
});

test("only the errors of blocks that have started have ran", async () => {
  await using c = node.connect();
  let inner: unknown;
  const failing = c.withLock("ran", async () => {
    inner = await errorOf(c.withLock("ran", { timeoutMs: 0, keeps: [] }, () => {}));
    assert.equal((inner as ConclaveError).ran, false);
    throw inner;
  });
  const own = await errorOf(failing);
  assert(own === inner && own.ran);
  assert.equal((await errorOf(c.election("ran").run(() => c.lock("")))).ran, true);

  // The holder and the waiter receive the same reason.
  const entered = gate();
  const holder = errorOf(
    c.withLock("ran", async (hold) => {
      entered.open();
      throw await aborted(hold.signal);
    }),
  );
  await entered.opened;
  const waiter = errorOf(c.withLock("ran", () => {}));
  await c.close();
  assert.deepEqual([(await holder).ran, (await waiter).ran, (await errorOf(c.get("k"))).ran], [true, false, false]);
});

test("a loss after the block refers to the block that reports it", async () => {
  await using c = node.connect();
  const disposing = async () => {
    await using _ = await c.lock("after");
    await breakLock(c, "after");
  };
  await assert.rejects(disposing, LostAfterBlockError);
  const outer = await errorOf(c.withLock("outer", disposing));
  assert.deepEqual([outer.name, outer.ran, outer.cause instanceof LostAfterBlockError], ["LostError", true, true]);
});

test("a leader can resign in its callback, and stops through a nested block", async () => {
  await using c = node.connect();
  const election = c.election("resigns");
  let succeeded = false;
  await election.run(async (term) => {
    ({ succeeded } = await c.txn({ success: [{ put: "last", value: "" }], release: [term], signal: term.signal }));
  });
  assert(succeeded);
  await election.run((term) =>
    c.withLock("nested", async () => {
      void c.close();
      throw await aborted(term.signal);
    }),
  );
});

test("a release in a transaction fences both branches", async () => {
  await using c = node.connect();
  const hold = await c.lock("branches");
  const args = ["--endpoints", node.url, "mutex", "break", "branches", "--reason", "test"];
  execFileSync(process.env.CONCLAVE_TEST_BINARY as string, args); // the client cannot hear of it
  const write = { compare: [{ key: "branch", version: 1 }], failure: [{ put: "branch", value: "" }], release: [hold] };
  await assert.rejects(c.txn(write), LostError);
  assert.equal(await c.get("branch"), undefined);
});

test("the SQL fence rolls back if the hold is lost during the callback", async () => {
  await using c = node.connect();
  const statements: string[] = [];
  const fenced = c.withLock("sql", (hold) => {
    const query = async (text: string) => {
      statements.push(text);
      return ["", "", `${hold.token} default`].map((value) => ({ rows: [[value]] }));
    };
    return new SqlFence({ query, escapeIdentifier() {} }, "postgres").transaction(hold, async () => {
      statements.length = 0;
      await breakLock(c, "sql");
      await aborted(hold.signal);
    });
  });
  const error = await errorOf(fenced);
  assert.deepEqual([error.name, error.ran, statements], ["StaleFenceError", true, ["ROLLBACK"]]);
});

test("a synchronous handler sees its time limit", async () => {
  await using c = node.connect();
  const queue = c.queue("limit");
  await queue.enqueue(1, { jobTimeoutMs: 1000 });
  const stop = new AbortController();
  const seen: boolean[] = [];
  const handle = (job: Job<unknown>) => {
    seen.push(job.held);
    block(1000);
    seen.push(job.held, job.signal.aborted);
    stop.abort();
  };
  await queue.work(handle, { signal: stop.signal });
  assert.deepEqual(seen, [true, false, true]);
});

test("a stopping worker keeps a claim until its handler has ended, and then returns the job", async () => {
  await using c = node.connect();
  const queue = c.queue("grace");
  const { id } = await queue.enqueue(1);
  const state = async () => (await c.api(QueueService).getJob({ queue: "grace", jobId: id })).job;
  const stop = new AbortController();
  let seen: unknown[] = [];
  const handle = async (job: Job<unknown>) => {
    stop.abort();
    await aborted(job.signal);
    await c.put("cleanup", ""); // it follows a premature return of the job
    seen = [job.held, (await state())?.state];
  };
  await queue.work(handle, { signal: stop.signal, graceMs: 0 });
  const job = await state();
  assert.deepEqual([...seen, job?.state, job?.attempt], [false, JobState.CLAIMED, JobState.READY, 0]);
});

test("a handler that waits for the close of its client keeps its attempt", async () => {
  await using c = node.connect();
  const closing = node.connect({ logger: quiet });
  const { id } = await c.queue("self").enqueue(1);
  await closing.queue("self").work(() => closing.close());
  const { job } = await c.api(QueueService).getJob({ queue: "self", jobId: id });
  assert.deepEqual([job?.state, job?.attempt], [JobState.READY, 0]);
});

test("abandoned handlers count only until they end", async () => {
  await using c = node.connect();
  const queue = c.queue("abandoned");
  await Promise.all(Array.from({ length: 13 }, () => queue.enqueue(1, { jobTimeoutMs: 1000, maxAttempts: 1 })));
  const running: (() => void)[] = [];
  const stop = new AbortController();
  const handle = () =>
    new Promise<void>((resolve) => {
      // The next round starts when the previous one was abandoned.
      const count = running.push(resolve);
      if (count === 12) for (const end of running.slice(0, 6)) end();
      if (count === 13) resolve();
    });
  const working = queue.work(handle, { concurrency: 6, signal: stop.signal, graceMs: 0 });
  await until(() => running.length === 13);
  stop.abort();
  await working;
});

test("a progress note is truncated and cleaned", async () => {
  await using c = node.connect();
  const queue = c.queue("notes");
  const { id } = await queue.enqueue(1);
  const stop = new AbortController();
  const notes: unknown[] = [];
  const handle = async (job: Job<unknown>) => {
    stop.abort();
    for (const note of ["€".repeat(1000), "a\r\n\0\u001b\tb", "cut 😀".slice(0, -1)]) {
      await job.progress(note);
      notes.push((await c.api(QueueService).getJob({ queue: "notes", jobId: id })).job?.note);
    }
  };
  await queue.work(handle, { signal: stop.signal });
  assert.deepEqual(notes, ["€".repeat(341), "a \n  \tb", "cut \ufffd"]);
});

test("a wait ends with an enclosing `await using` block, but not after that block", async () => {
  await using c = node.connect({ logger: quiet });
  const busy = await c.lock("enclosed/inner");
  const error = await errorOf(
    (async () => {
      await using _ = await c.lock("enclosed/outer");
      const waiting = errorOf(c.lock("enclosed/inner"));
      await until(async () => (await mutex(c, "enclosed/inner"))?.waiting);
      await breakLock(c, "enclosed/outer");
      assert.equal((await waiting).reason, "BROKEN");
      assert.equal((await errorOf(c.tryLock("enclosed/free"))).reason, "BROKEN");
    })(),
  );
  assert(error instanceof LostAfterBlockError, String(error));
  await busy.release();
  await c.withLock("enclosed/inner", () => {});
});

test("a leader that is asked to stop may wait in order to clean up", async () => {
  await using c = node.connect();
  const stop = new AbortController();
  let cleaned = false;
  const lead = async (): Promise<void> => {
    stop.abort();
    cleaned = await c.withLock("enclosed/cleanup", () => true);
  };
  await c.election("enclosed/leader").run(lead, { signal: stop.signal });
  assert(cleaned);
});
