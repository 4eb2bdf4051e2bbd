import { randomBytes } from "node:crypto";
import { isGeneratorFunction } from "node:util/types";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { type AckRequest, Claim, type Outcome, stopped } from "./claim.js";
import type { Codec } from "./codecs.js";
import { createError, framesOf, hasReason, isTransient, LostError, messageOf } from "./errors.js";
import { KVService, type TxnResponse } from "./gen/conclave/v1/kv_pb.js";
import { type ClaimedJob, type ClaimJobsRequestSchema, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { Bury, Job, type JobHandler, Later } from "./job.js";
import { acquire } from "./lease/acquire.js";
import { type Block, stopWaitMs } from "./lease/block.js";
import { Stamp } from "./lease/deadline.js";
import { WaitScope } from "./lease/enclosing.js";
import type { Grant, GrantKey } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { Leases } from "./lease/leases.js";
import { defaultTtlMs, type LeaseSettings } from "./lease/settings.js";
import type { SessionOptions } from "./session.js";
import { type Slot, Slots } from "./slots.js";
import { Turns } from "./turns.js";
import { causedBy, onAbort, pause, Scope, settles } from "./util/abort.js";
import { checkCount, checkFunction, checkMs, checkSignal, invalid } from "./util/arguments.js";
import { Backoff } from "./util/backoff.js";

const { method } = QueueService;
const maxJobsPerCall = 1000;
/** How many acks fit in a transaction beside a claim. */
const maxAcksPerClaim = 127;
/** A job that waits for its turn for this part of its time limit is returned. */
const maxTurnPart = 0.1;
const maxWaitMs = 240_000;
/** Distinguishes this process from containers that have the same host name and PID. */
const processId: string = randomBytes(6).toString("hex");
/** Numbers the requests that no cancellation can hit, so that each has a wait queue of its own. */
let acks = 0;

export interface WorkOptions extends SessionOptions {
  /** The number of jobs that run at a time. Default: 1. */
  concurrency?: number;
  /** Stops the worker: it claims no more jobs, and waits for the running ones. */
  signal?: AbortSignal;
  /**
   * How long running jobs get after the signal. Then their signals abort. The job of a handler that ends within 2 s
   * is returned and keeps its attempt, and the other claims expire. Default: 20 s.
   */
  graceMs?: number;
  /** The visibility timeout of a claim, which the client extends. Default: 30 s. Above 10 s, it is the default `ttlMs`. */
  claimMs?: number;
  /** Stores the handler's return value as the job's result, in the queue's format. If that fails, the job is buried. */
  storeResult?: boolean;
}

/** The acks of handlers that have finished together. They share a request. */
interface AckBatch {
  lease: Lease;
  done: { slot: Slot; ack: AckRequest }[];
  acked: Promise<boolean>;
}

/** The loop behind `Queue.work`. */
export class Worker<T> {
  readonly #leases: Leases;
  readonly #queue: string;
  readonly #codec: Codec;
  readonly #handler: JobHandler<T>;
  readonly #options: Required<Omit<WorkOptions, "signal" | keyof LeaseSettings>> & LeaseSettings;
  readonly #stop: Scope;
  readonly #slots: Slots;
  readonly #turns = new Turns();
  /** The batch that has not been sent yet. */
  #batch: AckBatch | undefined;
  /** Settles when the most recent of the retries that are last attempts has its turn. */
  #lastAttempt: Promise<unknown> = Promise.resolve();
  #lease: Lease | undefined;
  /** The error with which the worker ends. */
  #failure: unknown;

  constructor(leases: Leases, queue: string, codec: Codec, handler: JobHandler<T>, options: WorkOptions) {
    checkFunction("the handler", handler);
    if (isGeneratorFunction(handler)) throw invalid("the handler is a generator function, so it would never run");
    leases.rpc.closing.throwIfAborted();
    this.#leases = leases;
    this.#queue = queue;
    this.#codec = codec;
    this.#handler = handler;
    const claimMs = checkMs("claimMs", options.claimMs ?? 30_000, 100, 86_400_000);
    this.#options = {
      concurrency: checkCount("concurrency", options.concurrency ?? 1),
      graceMs: checkMs("graceMs", options.graceMs ?? 20_000),
      claimMs,
      storeResult: options.storeResult ?? false,
      ...leases.settings(options, Math.max(claimMs, defaultTtlMs)),
    };
    this.#slots = new Slots(this.#options.concurrency);
    this.#stop = new Scope(checkSignal(options.signal), leases.rpc.closing);
  }

  async run(): Promise<void> {
    using stop = this.#stop;
    using enclosing = new WaitScope();
    onAbort(enclosing, () => stop.aborted || this.#fail(enclosing.reason));
    for (const backoff = new Backoff(); !stop.aborted; ) {
      try {
        await this.#step();
        backoff.reset();
      } catch (error) {
        if (!stop.aborted && !isTransient(error)) this.#fail(error);
        if (stop.aborted) break;
        this.#leases.rpc.log.warn(`claiming jobs of "${this.#queue}" failed, retrying: ${messageOf(error)}`);
        await pause(backoff.next(), { signal: stop.signal });
      }
    }
    await this.#shutDown(enclosing.reason instanceof LostError ? 0 : this.#options.graceMs);
    if (this.#failure) throw this.#failure;
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#stop.abort();
  }

  /** Waits for a free slot, or claims jobs for the free slots. */
  async #step(): Promise<void> {
    const { free } = this.#slots;
    if (free <= 0) return this.#slots.awaitFree(1, Infinity, this.#stop);
    if (!this.#lease?.alive) {
      this.#lease = await this.#leases.open(this.#options, { signal: this.#stop.signal });
    }
    try {
      await this.#claim(this.#lease, Math.min(free, maxJobsPerCall));
    } catch (error) {
      if (!hasReason(error, "WAIT_TIMEOUT")) throw error;
    }
  }

  async #claim(lease: Lease, max: number): Promise<void> {
    const queue = this.#queue;
    const { claimMs } = this.#options;
    // A claim counts from its request, so a long wait would use up its time.
    const waitMs = Math.floor(Math.min(Math.max(claimMs / 3, 5000), claimMs / 2, maxWaitMs));
    const { response, grants, sent, received } = await acquire(lease, {
      method: method.claimJobs,
      request: { ...this.#request(lease, max), wait: durationFromMs(waitMs), allowEmpty: true },
      line: `queue "${queue}"`,
      signal: this.#stop.signal,
      cancel: () => lease.call(method.cancelClaim, { queue, leaseId: lease.id }),
      keys: ({ jobs }) => this.#keys(jobs),
      giveBack: (key) => giveBack(lease, key),
    });
    for (const [index, job] of response.jobs.entries()) {
      const slot = { claim: new Claim(lease, grants[index] as Grant, job, claimMs, received), requested: sent };
      this.#slots.busy.add(slot);
      void this.#fill(lease, slot);
    }
  }

  #request(lease: Lease, max: number): Omit<MessageInitShape<typeof ClaimJobsRequestSchema>, "$typeName"> {
    const claimFor = durationFromMs(this.#options.claimMs);
    const card = { ...lease.card, labels: { process: processId } };
    return { queue: this.#queue, leaseId: lease.id, max, claimFor, card, confirms: true };
  }

  #keys(jobs: ClaimedJob[]): GrantKey[] {
    return jobs.map(({ jobId, receipt }) => ({ kind: Lost_Kind.CLAIM, name: this.#queue, token: receipt, jobId }));
  }

  /** Acks a job, and puts the next one into its slot. It resolves to false if the job still needs its ack. */
  #ackAndClaim(lease: Lease, slot: Slot, ack: AckRequest): Promise<boolean> {
    // The next handler may crash or outlast a time limit, and results may exceed the size of a request.
    if (slot.claim.isLast || slot.claim.job.timeout || ack.result) return this.#sendAcks(lease, [{ slot, ack }]);
    if (this.#batch?.lease !== lease || this.#batch.done.length === maxAcksPerClaim) {
      const done: AckBatch["done"] = [];
      this.#batch = { lease, done, acked: this.#turns.lull().then(() => this.#sendAcks(lease, done)) };
    }
    this.#batch.done.push({ slot, ack });
    return this.#batch.acked;
  }

  /** Acks the jobs of a batch, and claims as many. If one ack is rejected, none takes effect. */
  async #sendAcks(lease: Lease, done: AckBatch["done"]): Promise<boolean> {
    if (this.#batch?.done === done) this.#batch = undefined;
    if (this.#stop.aborted) return false;
    let acked = false;
    const jobsOf = ({ responses }: TxnResponse): ClaimedJob[] => {
      acked = true;
      const claim = responses[done.length];
      return claim?.response.case === "claimJobs" ? claim.response.value.jobs : [];
    };
    try {
      const { response, grants, sent, received } = await acquire(lease, {
        method: KVService.method.txn,
        request: {
          success: [
            ...done.map(({ ack }) => ({ op: { case: "ackJob" as const, value: ack } })),
            { op: { case: "claimJobs", value: this.#request(lease, done.length) } },
          ],
        },
        line: `queue "${this.#queue}" (ack ${++acks})`,
        signal: undefined,
        cancel: undefined,
        keys: (response) => this.#keys(jobsOf(response)),
        giveBack: (key) => giveBack(lease, key),
      });
      const jobs = jobsOf(response);
      for (const [index, { slot }] of done.entries()) {
        const job = jobs[index];
        if (!job) break;
        slot.claim = new Claim(lease, grants[index] as Grant, job, this.#options.claimMs, received);
        slot.requested = sent;
      }
    } catch (error) {
      // The ack alone, or the next claim, reports it.
      this.#leases.rpc.log.debug(`claiming a job of "${this.#queue}" with an ack failed: ${messageOf(error)}`);
    }
    return acked;
  }

  async #fill(lease: Lease, slot: Slot): Promise<void> {
    for (let last: Claim | undefined; slot.claim !== last; ) {
      last = slot.claim;
      await this.#process(lease, slot);
    }
    this.#slots.vacate(slot);
  }

  /** Runs a slot's job, and reports its outcome. It never rejects. */
  async #process(lease: Lease, slot: Slot): Promise<void> {
    const { claim } = slot;
    let inTime: boolean;
    try {
      inTime = await this.#awaitTurn(lease, slot);
    } catch (error) {
      if (!claim.held) return;
      this.#leases.rpc.log.warn(`returning ${claim.description}, whose claim was not confirmed: ${messageOf(error)}`);
      await claim.finish({ type: "returned", reason: "the claim was not confirmed" });
      return pause(1000, { signal: this.#stop.signal }); // the next claim may fail in the same way
    }
    if (!claim.held) return;
    if (!inTime) {
      const reason = "another handler blocked the worker";
      this.#leases.rpc.log.warn(`returning ${claim.description}: ${reason}; lower the concurrency`);
      return claim.finish({ type: "returned", reason, delayMs: 0 });
    }
    const outcome: Outcome = this.#stop.aborted ? stopped : await this.#handle(slot);
    if (outcome.type === "done") outcome.ackAndClaim = (ack) => this.#ackAndClaim(lease, slot, ack);
    await claim.finish(outcome);
  }

  /** Begins a claim, and waits until its handler may start. It resolves to false if that took too long. */
  #awaitTurn(lease: Lease, { claim, requested }: Slot): Promise<boolean> {
    const patienceMs = claim.limitMs * maxTurnPart;
    const start = async (): Promise<boolean> => {
      await claim.begin(requested);
      const queued = new Stamp();
      await this.#turns.take(lease);
      return queued.ageMs <= patienceMs;
    };
    if (claim.job.attempt === 1 || !claim.isLast) return start();
    // Another job may have crashed the earlier workers before this one had its turn. So last attempts count
    // only once the previous one has started.
    const waitMs = Math.min(patienceMs, this.#options.claimMs / 6);
    const started = settles(this.#lastAttempt, waitMs, { signal: this.#stop.signal }).then(start);
    this.#lastAttempt = started;
    return started;
  }

  async #handle(slot: Slot): Promise<Outcome> {
    const { claim } = slot;
    const { log } = this.#leases.rpc;
    let data: T;
    try {
      data = this.#codec.decode(claim.job.body) as T;
    } catch (error) {
      if (hasReason(error, "INVALID_ARGUMENT")) {
        log.warn(`burying ${claim.description}: ${messageOf(error)}`);
        return { type: "buried", reason: messageOf(error) };
      }
      log.warn(`burying ${claim.description}, which is not JSON; for other data, set the queue's format`);
      return { type: "buried", reason: "the job's body is not valid JSON" };
    }
    const block = claim.enter();
    const unsubscribe = onAbort(claim.lifetime, () => void this.#abandonUnlessStopped(slot, block));
    const job = new Job(claim, data);
    const ending = await block.run(() => this.#handler(job));
    unsubscribe();
    if (ending.type === "lazy") this.#fail(ending.error);
    // A handler that returns after its signal may have ended early.
    if (ending.type === "lazy" || (claim.lifetime.aborted && claim.held)) return stopped;
    if (ending.type !== "returned") return this.#outcomeOf(claim, ending.error);
    const { value } = ending;
    return value instanceof Later || value instanceof Bury ? this.#outcomeOf(claim, value) : this.#store(job, value);
  }

  #store(job: Job<T>, value: unknown): Outcome {
    try {
      if (this.#options.storeResult && value !== undefined) job.setResult(this.#codec.encode(value));
      return { type: "done" };
    } catch (error) {
      // A retry would fail in the same way.
      return { type: "buried", reason: `the handler succeeded, but its result cannot be stored: ${messageOf(error)}` };
    }
  }

  #outcomeOf(claim: Claim, error: unknown): Outcome {
    const reason = messageOf(error);
    if (error instanceof Later) return { type: "returned", reason, delayMs: error.delayMs };
    const frames = framesOf(error);
    const text = reason.slice(0, 1024) + frames;
    const stack = frames && text;
    if (error instanceof Bury) return { type: "buried", reason, stack };
    if (causedBy(error, this.#stop.signal)) return stopped;
    if (claim.held) this.#leases.rpc.log.warn(`${claim.description} failed in attempt ${claim.job.attempt}: ${text}`);
    return { type: "failed", reason, stack };
  }

  async #abandonUnlessStopped(slot: Slot, block: Block): Promise<void> {
    if (await block.stops()) return;
    slot.claim.abandon();
    this.#slots.abandon(slot, block);
    this.#leases.rpc.log.warn(`abandoning the handler of ${slot.claim.description}, which ignores its signal`);
    if (!this.#slots.tooManyAbandoned || this.#stop.aborted) return;
    const message = `${this.#slots.abandoned} handlers of queue "${this.#queue}" ignore their signals; restart the process`;
    this.#fail(createError("HANDLERS_ABANDONED", message));
  }

  async #shutDown(graceMs: number): Promise<void> {
    const { rpc } = this.#leases;
    const { concurrency } = this.#options;
    await this.#slots.awaitFree(concurrency, graceMs, rpc.closing);
    for (const { claim } of this.#slots.busy) claim.interrupt();
    const reported = this.#slots.awaitFree(concurrency, stopWaitMs + rpc.timeoutMs);
    const lease = this.#lease;
    if (!lease) return;
    // Revoking the lease first would cost the jobs an attempt, including those of a canceled request.
    await Promise.all([reported, settles(Promise.all([...lease.lines.values()]), rpc.timeoutMs)]);
    await this.#leases.discard(lease);
  }
}

function giveBack(lease: Lease, { name, jobId, token }: GrantKey): Promise<unknown> {
  return lease.call(method.nackJob, { queue: name, jobId, receipt: token, reason: stopped.reason, notFailed: true });
}
