// The driver of the conformance suite; see test/clients/conformance/README.md in the repository's root.

import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { readFileSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  Bury,
  Conclave,
  ConclaveError,
  type Hold,
  hasReason,
  type Job,
  Later,
  LostAfterBlockError,
  type Observer,
  type Queue,
  type Session,
  type View,
  type ViewState,
} from "../src/index.js";
import { ApplicationError, type BlockRequest, DriverBlock } from "./driver-blocks.js";
import { servePartitions } from "./driver-partitions.js";

interface Request extends BlockRequest {
  id: number;
  op: string;
  key: string;
  value?: string;
  of?: number;
  session?: number;
  inside?: number;
  guard?: number;
  job?: number;
  revision?: number;
  shared?: boolean;
  trace?: string;
  txn?: boolean;
  slots?: number;
  count: number;
  timeout_ms?: number;
  claim_ms?: number;
  backoff_ms?: number;
  max_backoff_ms?: number;
  skip_ms?: number;
  every_ms?: number;
  check?: string;
  ca?: string;
  background?: boolean;
  direct?: boolean;
  zone?: string;
  where?: string;
  read?: boolean;
  parse?: boolean;
  delay_ms?: number;
}

/** What later requests can refer to. */
interface State {
  controller: AbortController;
  hold?: Hold;
  session?: Session;
  /** Calls a function within the block of the lock. */
  within?: <T>(run: () => T) => T;
  release?: () => Promise<unknown>;
  /** Ends the block of a lock. */
  leave?: () => void;
  extend?: (options: { timeoutMs?: number }) => Promise<void>;
  block?: DriverBlock;
  view?: View<ViewState>;
  /** The running jobs, each with a function that ends its handler. */
  jobs: Map<number, { job: Job<string>; finish(failure?: string): void }>;
}

type Fields = Record<string, unknown>;
type Emit = (event: string, fields: Fields) => void;
type Operation = (request: Request, state: State, emit: Emit) => Promise<Fields>;

let logBlocks = false;

function log(message: string): void {
  writeSync(2, `${message}\n`);
  if (logBlocks) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

const traces = new AsyncLocalStorage<string | undefined>();

function jobHeaders(headers: Record<string, string>): void {
  const trace = traces.getStore();
  if (trace) headers.traceparent = trace;
}

const reporter: Observer = {
  start: ({ type, name }) => ({
    end: (outcome) => send({ id: 0, event: "observed", message: `${type} ${name || "-"} ${outcome}` }),
  }),
};
let observer = process.env.DRIVER_OBSERVE ? reporter : undefined;
if (process.env.DRIVER_SPANS) {
  const { tracing } = await import("./driver-spans.js");
  observer = tracing((message, attributes) => send({ id: 0, event: "span", message, attributes }));
}

/** Creates the client of a case. Only that client's log causes events. */
function connect(variables: Record<string, string | undefined>): Conclave {
  const releaseOnDisconnectMs = Number(variables.DRIVER_RELEASE_ON_DISCONNECT_MS) || undefined;
  const logAs = (event: string) => (message: string) => {
    if (current === variables) send({ id: 0, event, message });
    log(message);
  };
  const logger = { debug: log, warn: releaseOnDisconnectMs ? logAs("warned") : log, error: logAs("logged") };
  const { CONCLAVE_ENDPOINTS: endpoints, CONCLAVE_NAMESPACE: namespace } = variables;
  const exitOnLoss = Boolean(variables.DRIVER_EXIT_ON_LOSS);
  current = variables;
  return new Conclave({ endpoints, namespace, logger, observer, jobHeaders, exitOnLoss, releaseOnDisconnectMs });
}

let current: object | undefined;
let client = connect(process.env);
const realTime = Date.now;
const states = new Map<number | undefined, State>();

function send(fields: Fields): void {
  console.log(JSON.stringify(fields, (_, value) => (typeof value === "bigint" ? Number(value) : value)));
}

function describe(error: unknown): Fields {
  if (error instanceof ApplicationError) return { error: "APPLICATION", message: error.message, ran: true };
  if (error instanceof ConclaveError) {
    const { reason, message, ran } = error;
    return { error: reason, message, ran, completed: error instanceof LostAfterBlockError };
  }
  return { error: (error as Error).name === "AbortError" ? "CANCELED" : "DRIVER", message: String(error) };
}

function onAbort(signal: AbortSignal, listener: () => void): void {
  if (signal.aborted) listener();
  else signal.addEventListener("abort", listener);
}

function reportLoss(signal: AbortSignal, emit: Emit): void {
  onAbort(signal, () => {
    if (!hasReason(signal.reason, "RELEASED", "SESSION_CLOSED")) emit("lost", describe(signal.reason));
  });
}

function lock(request: Request, state: State, emit: Emit): Promise<Fields> {
  const outer = states.get(request.inside);
  state.session = (outer ?? states.get(request.session))?.session;
  const { shared, slots, ttl_ms: ttlMs, timeout_ms: timeoutMs, limit_ms: timeLimitMs } = request;
  const options = { shared, slots, ttlMs, timeoutMs, timeLimitMs, signal: state.controller.signal };
  return new Promise((resolve, reject) => {
    const block = (hold: Hold): Promise<void> =>
      new Promise((leave) => {
        state.hold = hold;
        state.leave = leave;
        state.extend = (limits) => hold.extend(limits);
        state.within = AsyncResource.bind((run) => run());
        // Unlike the end of the block, an explicit release reports a failed request.
        state.release = () => Promise.all([hold.release().finally(leave), ended]);
        onAbort(hold.signal, () => hasReason(hold.signal.reason, "SESSION_CLOSED") && leave());
        resolve({ token: hold.token });
        reportLoss(hold.signal, emit);
      });
    const start = (): Promise<void> =>
      state.session?.withLock(request.name, options, block) ?? client.withLock(request.name, options, block);
    const ended = outer?.within ? outer.within(start) : start();
    ended.catch(reject);
  });
}

function queueOf(name: string, parse: boolean | undefined): Queue<string> {
  return parse ? client.queue<string>(name) : client.queue(name, { format: "text" });
}

async function spawnJobs(): Promise<undefined> {
  const next = client.queue("next");
  await next.enqueue("");
  await client.txn({ success: [{ enqueue: next.job("") }] });
}

const partitions: Operation = (...request) => servePartitions(client, ...request);

const operations: Record<string, Operation> = {
  each: partitions,
  share: partitions,
  owners: partitions,
  locate: partitions,
  async resume({ of }) {
    states.get(of)?.leave?.();
    return {};
  },
  lock,
  enter: lock,
  async put({ key, value = "", guard }) {
    return { revision: await client.put(key, value, guard ? { guard: states.get(guard)?.hold } : {}) };
  },
  async add({ name, timeout_ms }) {
    await client.counter(name).add(1, { timeoutMs: timeout_ms });
    return {};
  },
  async commit({ of, key, timeout_ms: timeoutMs }) {
    const release = [states.get(of)?.hold as Hold];
    await client.txn({ compare: [{ key, version: 0 }], success: [{ put: key, value: "" }], release, timeoutMs });
    return {};
  },
  async enqueue({ name, value = "", key, trace, txn, backoff_ms, max_backoff_ms, parse }) {
    const queue = queueOf(name, parse);
    const headers = key ? { traceparent: key } : undefined;
    const backoff = backoff_ms === undefined ? undefined : { initialMs: backoff_ms, maxMs: max_backoff_ms };
    const added = await traces.run(trace, async () =>
      txn
        ? (await client.txn({ success: [{ enqueue: queue.job(value) }] })).results[0]
        : queue.enqueue(value, { headers, backoff }),
    );
    return { job: (added as { id: bigint }).id };
  },
  async session({ ttl_ms }, state, emit) {
    const session = await client.session({ ttlMs: ttl_ms, signal: state.controller.signal });
    state.session = session;
    state.release = () => session.close();
    reportLoss(session.signal, emit);
    return {};
  },
  async check({ of }) {
    const { hold, view } = states.get(of) ?? {};
    return { held: hold?.held ?? view?.current, rejected: view?.error !== undefined };
  },
  async stall({ of, job = 0 }) {
    const state = states.get(of);
    const granted = state?.hold ?? state?.jobs.get(job)?.job;
    process.kill(process.pid, "SIGSTOP");
    return { held: granted?.held };
  },
  async skip({ of, skip_ms = 0 }) {
    Date.now = () => realTime() + skip_ms;
    return { held: states.get(of)?.hold?.held };
  },
  async block_log() {
    logBlocks = true;
    return {};
  },
  async reset() {
    current = undefined;
    for (const { controller, jobs, block, leave } of states.values()) {
      for (const job of jobs.values()) job.finish();
      block?.finish();
      leave?.();
      controller.abort();
    }
    states.clear();
    process.removeAllListeners("SIGTERM");
    await client.close();
    return {};
  },
  async release({ of }) {
    await states.get(of)?.release?.();
    return {};
  },
  async cancel({ of }) {
    states.get(of)?.controller.abort();
    return {};
  },
  async extend({ of, timeout_ms: timeoutMs }) {
    await states.get(of)?.extend?.({ timeoutMs });
    return {};
  },
  async campaign({ name, ttl_ms, limit_ms }, state, emit) {
    const term = await client.election(name).campaign({ ttlMs: ttl_ms, timeLimitMs: limit_ms });
    state.extend = (limits) => term.extend(limits);
    state.release = () => term.release();
    reportLoss(term.signal, emit);
    return { token: term.token };
  },
  async lead({ name, value, ttl_ms, limit_ms }, { controller: { signal } }, emit) {
    await client.election(name).run(
      async (term) => {
        emit("elected", { token: term.token });
        await new Promise<void>((resolve) => onAbort(term.signal, resolve));
        if (!signal.aborted) emit("lost", describe(term.signal.reason));
      },
      { value, ttlMs: ttl_ms, timeLimitMs: limit_ms, signal },
    );
    return {};
  },
  async work({ name, concurrency, claim_ms, grace_ms, ttl_ms, parse }, state, emit) {
    const { jobs } = state;
    const { signal } = state.controller;
    state.release = () => client.close();
    await queueOf(name, parse).work(
      (job) =>
        new Promise<Later | Bury | undefined>((resolve, reject) => {
          if (job.data === "fast") return resolve(undefined);
          if (job.data === "spawns") return resolve(spawnJobs());
          const lose = (): void => {
            emit("lost", { job: job.id, ...describe(job.signal.reason) });
            reject(job.signal.reason);
          };
          job.signal.addEventListener("abort", lose);
          const finish = (failure?: string): void => {
            job.signal.removeEventListener("abort", lose);
            if (failure === "Later") resolve(new Later(3_600_000));
            else if (failure === "Bury") resolve(new Bury("buried"));
            else if (failure) reject(new Error(failure));
            else resolve(undefined);
          };
          jobs.set(Number(job.id), { job, finish });
          const { attempt, token, key, headers } = job;
          emit("job", { job: job.id, value: job.data, attempt, token, key, headers });
          if (job.data === "blocks") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
        }),
      { concurrency, claimMs: claim_ms, graceMs: grace_ms, ttlMs: ttl_ms, signal },
    );
    return {};
  },
  async finish({ of, job = 0, value }) {
    states.get(of)?.jobs.get(job)?.finish(value);
    states.get(of)?.block?.finish(value);
    return {};
  },
  async step({ of, job = 0, name }) {
    await client.txn({ ack: states.get(of)?.jobs.get(job)?.job, success: [{ enqueue: client.queue(name).job(0) }] });
    return {};
  },
  async follow({ name, key, read }) {
    const end = await client.queue(name, { format: "text" }).wait({ dedupId: key });
    return { job: end.id, outcome: end.outcome, loss: end.resultLoss, value: read ? end.result : "" };
  },
  async progress({ of, job = 0, value = "" }) {
    const running = states.get(of)?.jobs.get(job);
    if (!running) throw new Error(`job ${job} is not running`);
    await running.job.progress(value);
    return {};
  },
  async block(request, state, emit) {
    state.block = new DriverBlock(request, (event) => emit(event, {}));
    await state.block.run(client, state.controller);
    return {};
  },
  async close() {
    await client.close();
    return {};
  },
  async register({ name, key, value = "", ttl_ms, check, every_ms, ca, background }, state) {
    const checking = { check, checkEveryMs: every_ms, checkCa: ca && readFileSync(ca) };
    const registration = await client.register(name, value, { id: key, ttlMs: ttl_ms, background, ...checking });
    state.release = () => registration.close();
    return {};
  },
  async request({ name, key, value: method, direct, zone, where, timeout_ms }) {
    const balancer = client.balancer(name, { zone, where: Object.fromEntries(where ? [where.split("=")] : []) });
    const response = await (direct
      ? fetch(`http://${(await balancer.pick()).address}${key}`, { method })
      : balancer.fetch(key, { method, signal: timeout_ms ? AbortSignal.timeout(timeout_ms) : null }));
    if (!response.ok) throw new Error(`status ${response.status}`);
    return { value: await response.text() };
  },
  async view({ key, parse: checks, linger_ms }, state, emit) {
    const parse = async (keys: ViewState): Promise<ViewState> => {
      if ([...keys.values()].some(({ value }) => value === "slow")) await sleep(linger_ms);
      if (checks && [...keys.values()].some(({ value }) => value === "bad")) throw new ApplicationError("a bad value");
      return keys;
    };
    state.view = await client.view(key, { parse, signal: state.controller.signal });
    for await (const keys of state.view) {
      const value = [...keys.values()].map((entry) => `${entry.key}=${entry.value}`).join(",");
      emit("state", { revision: keys.revision, value });
    }
    return {};
  },
  async watch({ key, value, revision = 0, linger_ms, delay_ms }, { controller: { signal } }, emit) {
    const events = client.watch(key, { prefix: true, fromRevision: BigInt(revision), signal });
    if (value) await client.put(key + value, value);
    if (delay_ms) {
      await events.ready;
      emit("standing", {});
      await sleep(delay_ms, undefined, { signal });
    }
    for await (const event of events) {
      emit("change", { key: event.key, value: event.value, revision: event.revision });
      if (linger_ms) await sleep(linger_ms, undefined, { signal });
    }
    return {};
  },
  async observe({ name }, { controller: { signal } }, emit) {
    for await (const leader of client.election(name).observe({ signal })) emit("leader", { token: leader?.token });
    return {};
  },
  async discover({ name }, { controller: { signal } }, emit) {
    for await (const instances of client.watchInstances(name, { signal })) {
      emit("instances", { ids: instances.map((instance) => instance.id) });
    }
    return {};
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const request: Request = JSON.parse(line);
  const { id, op } = request;
  if (op === "open") {
    client = connect(JSON.parse(line));
    continue;
  }
  const state: State = { controller: new AbortController(), jobs: new Map() };
  states.set(id, state);
  const operation = operations[op] ?? (() => Promise.reject(new Error(`unknown operation ${op}`)));
  operation(request, state, (event, fields) => send({ id, event, ...fields })).then(
    (fields) => send({ id, ...fields }),
    (error) => send({ id, ...describe(error) }),
  );
}
await client.close();
