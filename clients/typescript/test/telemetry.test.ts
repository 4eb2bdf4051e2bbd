import assert from "node:assert/strict";
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, context, metrics, propagation, ROOT_CONTEXT, trace } from "@opentelemetry/api";
import { LeaseService } from "../src/gen/conclave/v1/lease_pb.js";
import { Bury, type Conclave, type Job, Later, type Observer, type Share } from "../src/index.js";
import { observer as otel } from "../src/otel.js";
import { aborted, TestNode, until } from "./fixture.js";

const node = TestNode.forFile();

function observed(): { c: Conclave; expect(...lines: string[]): Promise<void> } {
  const seen: string[] = [];
  const observer: Observer = {
    start: ({ type, kind }) => ({
      end: (outcome) => seen.push([type.slice(9), kind, outcome].filter(Boolean).join(" ")),
    }),
  };
  const expect = async (...lines: string[]): Promise<void> => {
    await until(() => seen.length >= lines.length);
    assert.deepEqual(seen.splice(0).sort(), lines.sort());
  };
  return { c: node.connect({ observer }), expect };
}

test("waits, blocks and terms have their true outcomes", async () => {
  const { c, expect } = observed();
  await using _ = c;
  await c.withLock("a", async () => {
    await c.tryLock("a");
    await assert.rejects(c.lock("a", { keeps: [], signal: AbortSignal.timeout(50) }));
  });
  await expect("lock.wait lock granted", "lock.wait lock timeout", "lock.wait lock canceled", "block lock ok");
  await assert.rejects(c.withLock("a", { slots: 2 }, () => assert.fail()));
  await expect("lock.wait semaphore granted", "block semaphore failed");
  await assert.rejects(c.withLocks(["a", "b"], () => c.breakLock("b", "test")));
  await expect("lock.wait locks granted", "block locks lost", "block.lost locks lost");
  await c.election("e").run(() => {});
  await c.barrier("b", 1).run(() => {});
  await c.partitions("p", 1).run(() => {});
  await expect("term ok", "block barrier ok", "block partitions ok");
  await c.election("e").campaign({ ttlMs: 77_000 });
  const { leases } = await c.api(LeaseService).listLeases({});
  await c.api(LeaseService).revokeLease({ leaseId: leases.find(({ ttl }) => ttl?.seconds === 77n)?.leaseId });
  await expect("term lost", "block.lost term lost", "session.lost lost");
});

test("jobs have their true outcomes", async () => {
  const { c, expect } = observed();
  await using _ = c;
  const queue = c.queue<string>("outcomes");
  const stop = new AbortController();
  const handlers: [string[], (job: Job<string>) => unknown][] = [
    [["job done"], () => {}],
    [["job done"], (job) => c.txn({ ack: job })],
    [["job failed"], () => assert.fail()],
    [["job postponed"], () => new Later(60_000)],
    [["job buried"], () => new Bury()],
    [["job timeout", "job.lost lost"], (job) => aborted(job.signal)],
    [["job lost", "job.lost lost"], (job) => queue.cancel(job.id).then(() => aborted(job.signal))],
    [["job returned"], (job) => Promise.all([stop.abort(), aborted(job.signal)])],
  ];
  const working = queue.work((job) => handlers[Number(job.data)]?.[1](job), { signal: stop.signal, graceMs: 0 });
  for (const [index, [lines]] of handlers.entries()) {
    await queue.enqueue(String(index), { maxAttempts: 1, jobTimeoutMs: lines[0] === "job timeout" ? 1000 : 0 });
    await expect("job.send ok", ...lines);
  }
  await working;
  await assert.rejects(queue.enqueue("", { priority: 5000 }));
  await expect("job.send failed");
});

test("an observer that fails changes nothing", async () => {
  const fail = (): never => assert.fail("broken");
  const observers: Observer[] = [
    { start: fail },
    { start: () => ({ run: fail, end: async () => fail() }) },
    { start: () => ({ run: (code) => [code(), code(), undefined as never][2] as never, end: fail }) },
  ];
  for (const observer of observers) {
    const warnings: string[] = [];
    await using c = node.connect({ observer, logger: { debug() {}, warn: (line) => warnings.push(line) } });
    let runs = 0;
    assert.equal(await c.withLock("a", async () => ++runs), 1);
    await assert.rejects(
      c.withLock("a", () => assert.fail("own")),
      /own/,
    );
    await until(() => warnings.some((line) => /the observer failed.*broken/.test(line)));
  }
});

test("background work does not run in a caller's context, but handlers do", async () => {
  const request = new AsyncLocalStorage<string>();
  await using c = node.connect();
  const stop = new AbortController();
  const options = { signal: stop.signal, ttlMs: 1500 };
  const seen: unknown[] = [];
  const hold = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    seen.push(request.getStore());
    await aborted(signal);
  };
  await c.queue("context").enqueue(1);
  const loops = await request.run("first", async () => {
    await c.lock("context", { ttlMs: 1500 });
    await c.view("context/");
    await c.register("context", "10.0.0.7:80", { ttlMs: 1500 });
    const worker = c.queue("context").work(hold, { ...options, graceMs: 0 });
    return [worker, c.election("context").run(hold, options), c.partitions("context", 1).run(hold, options)];
  });
  await until(() => seen.length === 3);
  let joined = 0;
  const hook = createHook({ init: () => void (request.getStore() && joined++) }).enable();
  await sleep(2200);
  hook.disable();
  stop.abort();
  await Promise.all(loops);
  assert.deepEqual([joined, seen.slice(0, 3)], [0, ["first", "first", "first"]]);
});

test("the OpenTelemetry adapter passes a trace on to a job, and records metrics", async () => {
  await using c = node.connect({ observer: otel() }); // before the providers are registered
  const active = new AsyncLocalStorage<Context>();
  const spans: string[] = [];
  const records: string[] = [];
  const spanOf = (path: string) => ({ path, setAttribute() {}, setStatus() {}, end: () => spans.push(path) });
  const pathOf = (of: Context): string => Reflect.get(trace.getSpan(of) ?? {}, "path") ?? "";
  const instrument = (name: string) => ({
    record: (_: number, attributes: object) => records.push(`${name} ${Object.values(attributes)}`),
  });
  const startSpan = (name: string, _: unknown, parent: Context) => spanOf(`${pathOf(parent)}/${name}`);
  context.setGlobalContextManager({
    active: () => active.getStore() ?? ROOT_CONTEXT,
    with: active.run.bind(active),
  } as never);
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) } as never);
  metrics.setGlobalMeterProvider({ getMeter: () => ({ createHistogram: instrument }) } as never);
  propagation.setGlobalPropagator({
    inject: (from, headers) => Object.assign(headers as object, { path: pathOf(from) }),
    extract: (into, headers) => trace.setSpan(into, spanOf(Reflect.get(headers as object, "path")) as never),
    fields: () => [],
  });
  const queue = c.queue("traced");
  await c.withLock("traced", () => c.txn({ success: [{ enqueue: queue.job(1) }] }));
  const stop = new AbortController();
  let inside = "";
  const handler = (): void => {
    inside = pathOf(context.active());
    stop.abort();
  };
  await queue.work(handler, { signal: stop.signal });
  assert.deepEqual([inside, spans.at(-1)], Array(2).fill("/conclave.block/conclave.job.send/conclave.job"));
  assert.deepEqual(records, [
    "conclave.lock.wait lock,granted",
    "conclave.job.send traced,ok",
    "conclave.block lock,ok",
    "conclave.job.delay traced",
    "conclave.job traced,done",
  ]);
});

test("a job's delay counts from when it became ready", async () => {
  const delays: number[] = [];
  const createHistogram = (name: string) => ({
    record: (seconds: number) => name === "conclave.job.delay" && delays.push(1000 * seconds),
  });
  await using c = node.connect({
    observer: otel({ meterProvider: { getMeter: () => ({ createHistogram }) } as never }),
  });
  const [queue, stop, began] = [c.queue("delayed"), new AbortController(), Date.now()];
  await queue.enqueue(1, { delayMs: 400 });
  await queue.work(() => stop.abort(), { signal: stop.signal });
  assert.equal(delays.filter((ms) => ms < Date.now() - began - 300).length, 1, `the delays are ${delays}`);
});

test("an enqueue in a branch that did not run is skipped", async () => {
  const { c, expect } = observed();
  await using _ = c;
  const job = { enqueue: { queue: "branches" } };
  await c.txn({ success: [job], failure: [job, job] });
  await expect("job.send ok", "job.send skipped", "job.send skipped");
  await c.txn({ compare: [{ key: "absent", version: 1 }], success: [job], failure: [job, job] });
  await expect("job.send skipped", "job.send ok", "job.send ok");
});

test("a batch is one send", async () => {
  const { c, expect } = observed();
  await using _ = c;
  const [queue, jobs] = [c.queue("batches"), Array(129).fill({ data: "x" })];
  await queue.enqueueMany(jobs);
  await assert.rejects(queue.enqueueMany([...jobs, { data: "x", priority: 5000 }]));
  await expect("job.send ok", "job.send failed");
});

test("a member joins again if its own write finds the loss of its session", async () => {
  await using c = node.connect();
  const api = c.api(LeaseService);
  // The write races with the signal.
  for (let round = 0; round < 3; round++) {
    let runs = 0;
    const work = async (share: Share): Promise<void> => {
      if (++runs > 1) return;
      const { leases } = await api.listLeases({});
      const write = async (): Promise<void> => {
        for (;;) await c.put("offset", "0", { guard: share.guard(0) });
      };
      const leaseId = leases.find(({ ttl }) => ttl?.seconds === 3n)?.leaseId;
      await Promise.all([write(), api.revokeLease({ leaseId })]);
    };
    await c.partitions("rejoin", 1).run(work, { ttlMs: 3000 });
    assert.equal(runs, 2);
  }
});
