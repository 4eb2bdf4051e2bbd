import { AsyncLocalStorage } from "node:async_hooks";
import { randomBytes } from "node:crypto";
import { isGeneratorFunction } from "node:util/types";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { Acks } from "./acks.js";
import { Ahead } from "./ahead.js";
import { Claim, type Outcome, stopped } from "./claim.js";
import type { Codec } from "./codecs.js";
import { createError, hasReason, isTransient, LostError, messageOf, released } from "./errors.js";
import { KVService, type TxnResponse } from "./gen/conclave/v1/kv_pb.js";
import {
  type ClaimedJob,
  type ClaimJobsRequestSchema,
  type ClaimJobsResponse,
  QueueService,
} from "./gen/conclave/v1/queue_pb.js";
import { Lost_Kind } from "./gen/conclave/v1/types_pb.js";
import { outcomeOf, toJob } from "./handler.js";
import { Job, type JobHandler } from "./job.js";
import { type Acquired, acquire } from "./lease/acquire.js";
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
import { onAbort, pause, Scope, type Signal, settles } from "./util/abort.js";
import { checkCount, checkFunction, checkMs, checkSignal, invalid } from "./util/arguments.js";
import { type InContext, inBackground } from "./util/background.js";
import { Backoff } from "./util/backoff.js";

const { method } = QueueService;
const maxJobsPerCall = 1000;
/** A job that waits for its turn for this part of its time limit is returned. */
const maxTurnPart = 0.1;
const maxWaitMs = 240_000;
/** Distinguishes this process from containers that have the same host name and PID. */
const processId: string = randomBytes(6).toString("hex");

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

/** The loop behind `Queue.work`. */
export class Worker<T> {
  readonly #leases: Leases;
  readonly #queue: string;
  readonly #codec: Codec;
  readonly #handler: JobHandler<T>;
  readonly #options: Required<Omit<WorkOptions, "signal" | keyof LeaseSettings>> & LeaseSettings;
  readonly #stop: Scope;
  readonly #slots: Slots;
  readonly #turns = new Turns(() => this.#lease);
  readonly #ahead: Ahead;
  readonly #acks: Acks;
  /** Handlers run in the context of the call that has started the worker. */
  readonly #inCaller: InContext = AsyncLocalStorage.snapshot();
  /** The reason of each finished job's signal. An error for each job would be a tenth of its cost. */
  readonly #finished: unknown;
  /** The slots that wait for their turn to take a job that was claimed ahead. */
  #taking = 0;
  /** The jobs that were claimed ahead and are being returned. */
  #returning = 0;
  #onChange: (() => void) | undefined;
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
    const { concurrency } = this.#options;
    this.#finished = released(`the job of queue "${queue}" is finished`);
    this.#slots = new Slots(concurrency, () => this.#advance());
    this.#ahead = new Ahead(concurrency, (claims, reason) => void this.#return(claims, reason));
    this.#acks = new Acks(this.#turns, {
      send: (done) => this.#sendAcks(done),
      mayGather: (count) => this.#slots.free === 0 && count < this.#extra / 4,
      onSent: () => this.#advance(),
    });
    this.#stop = new Scope(checkSignal(options.signal), leases.rpc.closing);
  }

  async run(): Promise<void> {
    using stop = this.#stop;
    using enclosing = new WaitScope();
    onAbort(enclosing, () => stop.aborted || this.#fail(enclosing.reason));
    onAbort(stop, () => inBackground(() => this.#ahead.deny(stopped.reason)));
    await inBackground(async () => {
      await this.#claimUntilStopped();
      await this.#shutDown(enclosing.reason instanceof LostError ? 0 : this.#options.graceMs);
    });
    if (this.#failure) throw this.#failure;
  }

  async #claimUntilStopped(): Promise<void> {
    const stop = this.#stop;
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
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#stop.abort();
  }

  /** The claims without a slot: those that are requested ahead, wait, or are finished and not yet sent. */
  get #extra(): number {
    return this.#ahead.requested + this.#ahead.size + this.#acks.unsent;
  }

  /** Gives free slots to waiting jobs. It follows each change that can free one. */
  #advance(): void {
    while (this.#slots.free > 0 && this.#ahead.size > this.#taking) {
      const slot = this.#slots.occupy();
      this.#taking++;
      this.#turns.take(slot, () => this.#startAhead(slot));
    }
    this.#onChange?.();
  }

  /** Waits until a condition holds, the time is over or the signal aborts. It supports one caller at a time. */
  async #until(condition: () => boolean, ms: number, signal?: Signal): Promise<void> {
    if (condition()) return;
    const met = new Promise<void>((resolve) => {
      this.#onChange = () => condition() && resolve();
    });
    await settles(met, ms, { signal });
    this.#onChange = undefined;
  }

  /** Waits for a free slot, or claims jobs for the free slots. */
  async #step(): Promise<void> {
    // Otherwise, jobs could arrive ahead while this request has all slots.
    const mayWait = (): boolean => this.#slots.free > 0 && this.#extra === 0;
    if (!mayWait()) return this.#until(mayWait, Infinity, this.#stop);
    const max = Math.min(this.#slots.free, maxJobsPerCall);
    this.#slots.reserved += max;
    try {
      if (!this.#lease?.alive) this.#lease = await this.#leases.open(this.#options, { signal: this.#stop.signal });
      await this.#claim(this.#lease, max);
    } catch (error) {
      if (!hasReason(error, "WAIT_TIMEOUT")) throw error;
    } finally {
      this.#slots.reserved -= max;
      this.#advance();
    }
  }

  async #claim(lease: Lease, max: number): Promise<void> {
    const { claimMs } = this.#options;
    // A claim counts from its request, so a long wait would use up its time.
    const waitMs = Math.floor(Math.min(Math.max(claimMs / 3, 5000), claimMs / 2, maxWaitMs));
    const acquired = await acquire(lease, {
      method: method.claimJobs,
      request: { ...this.#request(lease, max), wait: durationFromMs(waitMs), allowEmpty: true },
      what: `queue "${this.#queue}"`,
      bySession: true,
      signal: this.#stop.signal,
      blocks: true,
      keys: ({ jobs }) => this.#keys(jobs),
    });
    for (const claim of this.#claims(lease, acquired.response.jobs, acquired)) this.#start(claim);
  }

  #request(lease: Lease, max: number): Omit<MessageInitShape<typeof ClaimJobsRequestSchema>, "$typeName"> {
    const claimFor = durationFromMs(this.#options.claimMs);
    const card = { ...lease.card, labels: { process: processId } };
    return { queue: this.#queue, leaseId: lease.id, max, claimFor, card, confirms: true };
  }

  #keys(jobs: ClaimedJob[]): GrantKey[] {
    return jobs.map(({ jobId, receipt }) => ({ kind: Lost_Kind.CLAIM, name: this.#queue, token: receipt, jobId }));
  }

  #claims(lease: Lease, jobs: ClaimedJob[], { grants, sent, received }: Omit<Acquired<never>, "response">): Claim[] {
    const origin = { lease, claimMs: this.#options.claimMs, sent, received, finished: this.#finished };
    return jobs.map((job, index) => new Claim(origin, grants[index] as Grant, job));
  }

  /** Acks jobs, and claims others for the free slots and ahead. It never rejects. */
  async #sendAcks(done: Claim[]): Promise<void> {
    const free = Math.max(0, Math.min(this.#slots.free, maxJobsPerCall));
    this.#slots.reserved += free;
    const acked = !this.#stop.aborted && (await this.#ackAndClaim(done, free));
    if (acked) for (const claim of done) claim.acked();
    else await Promise.all(done.map((claim) => claim.ackAlone()));
    this.#slots.reserved -= free;
  }

  /** It resolves to false if the jobs still need their acks. If one ack is rejected, none takes effect. */
  async #ackAndClaim(done: Claim[], free: number): Promise<boolean> {
    const { lease } = done[0] as Claim;
    const { denials } = this.#ahead;
    const ahead = Math.min(this.#ahead.toAsk(done.length, this.#extra), maxJobsPerCall - free);
    const claim = { op: { case: "claimJobs" as const, value: { ...this.#request(lease, free + ahead), ahead } } };
    const success = done.map(({ ack }) => ({ op: { case: "ackJob" as const, value: ack } }));
    let acked = false;
    const claimedBy = ({ responses }: TxnResponse): ClaimJobsResponse | undefined => {
      acked = true;
      const last = responses[done.length]?.response;
      return last?.case === "claimJobs" ? last.value : undefined;
    };
    this.#ahead.requested += ahead;
    try {
      const acquired = await acquire(lease, {
        method: KVService.method.txn,
        request: { success: free + ahead > 0 ? [...success, claim] : success },
        what: `queue "${this.#queue}"`,
        signal: undefined,
        blocks: false,
        persists: true,
        keys: (response) => this.#keys(claimedBy(response)?.jobs ?? []),
      });
      const claimed = claimedBy(acquired.response);
      if (!claimed) return true;
      const claims = this.#claims(lease, claimed.jobs, acquired);
      const allowed = claimed.allowsAhead && denials === this.#ahead.denials;
      const tripMs = acquired.sent.ageMs - acquired.received.ageMs;
      if (allowed || !claimed.allowsAhead) this.#ahead.responded(tripMs, allowed, claims.splice(free));
      else void this.#return(claims.splice(free), "the worker no longer claims ahead");
      for (const ordinary of claims) this.#start(ordinary);
    } catch (error) {
      this.#ahead.deny("a request of the worker failed");
      // The ack alone, or the next claim, reports it.
      this.#leases.rpc.log.debug(`claiming a job of "${this.#queue}" with an ack failed: ${messageOf(error)}`);
    } finally {
      this.#ahead.requested -= ahead;
    }
    return acked;
  }

  /** Returns jobs that were claimed ahead. It never rejects. */
  async #return(claims: Claim[], reason: string): Promise<void> {
    this.#returning += claims.length;
    await Promise.all(claims.map((claim) => claim.finish({ type: "returned", reason })));
    this.#returning -= claims.length;
    this.#advance();
  }

  #start(claim: Claim): void {
    void this.#prepare(this.#slots.occupy(claim), claim);
  }

  /** Starts the first waiting job in a slot that has its turn. */
  #startAhead(slot: Slot): void {
    const claim = this.#ahead.take();
    this.#taking--;
    slot.claim = claim;
    if (!claim) {
      this.#slots.vacate(slot);
    } else if (claim.stale) {
      void this.#prepare(slot, claim);
    } else {
      claim.begin();
      void this.#process(slot, claim);
    }
  }

  /** Runs a job once its claim is confirmed and it has its turn, or returns it. It never rejects. */
  async #prepare(slot: Slot, claim: Claim): Promise<void> {
    const { log } = this.#leases.rpc;
    try {
      if (await this.#awaitTurn(slot, claim)) return void this.#process(slot, claim);
      const reason = "another handler blocked the worker";
      if (claim.held) log.warn(`returning ${claim.description}: ${reason}; lower the concurrency`);
      await claim.finish({ type: "returned", reason, delayMs: 0 });
    } catch (error) {
      if (claim.held) {
        log.warn(`returning ${claim.description}, whose claim was not confirmed: ${messageOf(error)}`);
        await claim.finish({ type: "returned", reason: "the claim was not confirmed" });
        await pause(1000, { signal: this.#stop.signal }); // the next claim may fail in the same way
      }
    }
    this.#slots.vacate(slot);
  }

  /** Begins a claim, and waits until its handler may start. It resolves to false if that took too long. */
  #awaitTurn(slot: Slot, claim: Claim): Promise<boolean> {
    const patienceMs = claim.limitMs * maxTurnPart;
    const start = async (): Promise<boolean> => {
      if (claim.stale) await claim.confirm();
      claim.begin();
      const queued = new Stamp();
      await new Promise<void>((resolve) => this.#turns.take(slot, resolve));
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

  /** Runs a job that has its turn, and reports its outcome. It never rejects. */
  async #process(slot: Slot, claim: Claim): Promise<void> {
    const job = claim.held && !this.#stop.aborted ? toJob<T>(claim, this.#codec) : stopped;
    let outcome = job as Outcome;
    if (job instanceof Job) {
      const block = claim.enter(job);
      const unsubscribe = onAbort(claim.lifetime, () => void this.#abandonUnlessStopped(slot, claim, block));
      const ending = await this.#inCaller(() => block.run(() => this.#handler(job), claim.observed));
      unsubscribe();
      if (ending.type === "lazy") this.#fail(ending.error);
      outcome = outcomeOf(job, claim, ending, this.#stop, this.#options.storeResult ? this.#codec : undefined);
    }
    const needsAck = outcome.type === "done" && claim.complete();
    if (needsAck) this.#acks.add(claim);
    else await claim.finish(outcome);
    // This includes the wait for a turn, because synchronous handlers share one thread.
    this.#ahead.handled(performance.now() - slot.since);
    this.#slots.vacate(slot);
    if (!needsAck) return;
    // The next handler may crash or outlast a time limit, and results may exceed the size of a request.
    if (claim.isLast || claim.job.timeout || claim.result !== undefined) return this.#acks.sendLast();
    this.#acks.flush();
    this.#turns.pass(slot);
  }

  async #abandonUnlessStopped(slot: Slot, claim: Claim, block: Block): Promise<void> {
    if (await block.stops()) return;
    claim.abandon();
    this.#slots.abandon(slot, block);
    this.#leases.rpc.log.warn(`abandoning the handler of ${claim.description}, which ignores its signal`);
    if (!this.#slots.tooManyAbandoned || this.#stop.aborted) return;
    const message = `${this.#slots.abandoned} handlers of queue "${this.#queue}" ignore their signals; restart the process`;
    this.#fail(createError("HANDLERS_ABANDONED", message));
  }

  async #shutDown(graceMs: number): Promise<void> {
    const { rpc } = this.#leases;
    const idle = (): boolean => this.#slots.busy.size + this.#acks.open + this.#acks.unsent + this.#returning === 0;
    await this.#until(idle, graceMs, rpc.closing);
    for (const { claim } of this.#slots.busy) claim?.interrupt();
    const reported = this.#until(idle, stopWaitMs + rpc.timeoutMs);
    const lease = this.#lease;
    if (!lease) return;
    // Revoking the lease first would cost the jobs an attempt, including those of a canceled request.
    await Promise.all([reported, settles(Promise.all([...lease.endings.values()]), rpc.timeoutMs)]);
    await this.#leases.discard(lease);
  }
}
