import { setImmediate } from "node:timers";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { createError, LostError, messageOf, released } from "./errors.js";
import { type AckJobRequestSchema, type ClaimedJob, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { isGone } from "./lease/acquire.js";
import { Block } from "./lease/block.js";
import { Deadline, Stamp, slackMs } from "./lease/deadline.js";
import { describeGrant, type Grant, timedOut } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import type { ObservedJob } from "./observer.js";
import type { Observed } from "./telemetry.js";
import { onAbort, pause, Scope } from "./util/abort.js";
import { type Data, toValue } from "./values.js";

const { method } = QueueService;
const maxReasonBytes = 1024;
const maxStackBytes = 8 << 10;
/** How long a job runs before its claim is confirmed. A shorter one saves that commit. */
const confirmAfterMs = 250;

export type AckRequest = MessageInitShape<typeof AckJobRequestSchema>;

/** What becomes of a job. A job that is returned or postponed keeps its attempt. */
export type Outcome =
  | { type: "done" }
  | { type: "failed" | "buried"; reason: string; stack?: string; error?: unknown }
  | { type: "returned" | "postponed"; reason: string; delayMs?: number };

export const stopped = { type: "returned", reason: "the worker stopped" } as const;

/** What the claims of one response have in common. */
export interface Origin {
  lease: Lease;
  claimMs: number;
  sent: Stamp;
  received: Stamp;
  /** The reason with which the signal of a finished job aborts. */
  finished: unknown;
}

/** Keeps a job claimed until its outcome is reported. */
export class Claim {
  /** The claims that have begun in this turn of the event loop. Those that also end in it need no timers. */
  static readonly #begun: Claim[] = [];
  readonly job: ClaimedJob;
  readonly grant: Grant;
  /** The handler's signal. It aborts when the grant ends, or earlier if the worker stops. */
  readonly lifetime: Scope;
  /** What was left of the attempt's time limit when the job was claimed. */
  readonly limitMs: number;
  /** The time limit counts from the arrival of the claim's response. */
  readonly received: Stamp;
  result: Data | undefined;
  observed: Observed | undefined;
  readonly #origin: Origin;
  readonly #lease: Lease;
  readonly #claimMs: number;
  /** When the request was sent that has confirmed the claim before its start. */
  #confirmed: Stamp | undefined;
  #beganAt = 0;
  #deadline: Deadline | undefined;
  #started = false;
  #finished: Promise<void> | undefined;

  constructor(origin: Origin, grant: Grant, job: ClaimedJob) {
    this.job = job;
    this.grant = grant;
    this.lifetime = new Scope(grant.lifetime);
    this.received = origin.received;
    this.#origin = origin;
    this.#lease = origin.lease;
    this.#claimMs = origin.claimMs;
    this.limitMs = job.timeout ? durationMs(job.timeout) : Infinity;
    if (job.timeout) void this.#timeOut(this.#limitLeftMs);
  }

  get lease(): Lease {
    return this.#lease;
  }

  get description(): string {
    return describeGrant(this.grant.key);
  }

  get isLast(): boolean {
    return this.job.attempt >= this.job.maxAttempts;
  }

  get held(): boolean {
    this.#deadline?.poll();
    if (this.#limitLeftMs <= 0) this.#lose("timed out");
    return this.#lease.alive && !this.grant.lifetime.aborted;
  }

  get signal(): Scope {
    return this.lifetime;
  }

  /** Whether it needs `confirm` before it begins. */
  get stale(): boolean {
    return (this.job.unconfirmed && !this.job.mayStart) || this.#origin.sent.ageMs > this.#claimMs / 3;
  }

  get ack(): AckRequest {
    const ack: AckRequest = this.#receipt;
    if (this.result !== undefined) ack.result = toValue(this.result);
    return ack;
  }

  get #receipt(): { queue: string; jobId: bigint; receipt: bigint } {
    return { queue: this.grant.key.name, jobId: this.job.jobId, receipt: this.job.receipt };
  }

  get #limitLeftMs(): number {
    return this.job.timeout ? this.limitMs - this.received.ageMs : Infinity;
  }

  async confirm(): Promise<void> {
    this.#confirmed = await this.#extend(this.#claimMs);
  }

  /** Starts the claim's deadline, which counts from its last request. */
  begin(): void {
    const since = this.#confirmed ?? this.#origin.sent;
    const why = "its claim was not extended in time; the cluster was unreachable or the event loop was blocked";
    this.#deadline = new Deadline(since, this.#claimMs, () => this.#lose(why));
    this.#beganAt = performance.now();
    if (Claim.#begun.push(this) === 1) setImmediate(Claim.#keepBegun);
  }

  static #keepBegun(): void {
    for (const claim of Claim.#begun.splice(0)) {
      if (!claim.grant.lifetime.aborted) void claim.#keep(claim.#deadline as Deadline);
    }
  }

  /** Opens the block for the handler. */
  enter(job: ObservedJob): Block {
    this.#started = true;
    const { telemetry } = this.#lease.rpc;
    if (telemetry) {
      const { name } = this.grant.key;
      const { lifetime } = this.grant;
      this.observed = telemetry.start({ type: "conclave.job", name, job, token: this.job.receipt });
      onAbort(lifetime, () => {
        const lost = lifetime.reason instanceof LostError && !this.grant.acked;
        if (lost) telemetry.lost({ type: "conclave.job.lost", name, job }, lifetime.reason);
      });
    }
    const stopMs = slackMs(this.#lease.ttlMs) / 2;
    return new Block(this.#lease, this.grant, this, () =>
      this.grant.acked ? Infinity : Math.min(this.#deadline?.stopInMs ?? 0, this.#limitLeftMs + stopMs),
    );
  }

  /** Signals the handler, and keeps the claim until the handler has ended. A job that has not started is returned. */
  interrupt(): void {
    if (this.#started) this.lifetime.abort(released(`${this.description} is being returned: ${stopped.reason}`));
    else void this.finish(stopped);
  }

  /** Stops extending the claim of a handler that has ignored its signal. */
  abandon(): void {
    this.grant.end(this.lifetime.reason, { expires: true });
    this.#observeEnd();
  }

  beginAck(): (acked: boolean) => void {
    this.grant.acking++;
    return (acked) => this.grant.endAck(acked);
  }

  async progress(note: string): Promise<void> {
    await this.#extend(this.#lease.rpc.timeoutMs, clip(note, maxReasonBytes));
  }

  /** Ends the claim of a job that is done, if it needs an ack. `acked` or `ackAlone` then follows, and else `finish`. */
  complete(): boolean {
    if (this.grant.acked || !this.held) return false;
    this.grant.end(this.#origin.finished);
    return true;
  }

  acked(): void {
    this.observed?.end("done");
  }

  /** It never rejects. */
  ackAlone(): Promise<void> {
    return this.#lease.call(method.ackJob, this.ack, this.#patience).then(
      () => this.acked(),
      (error) => this.#notRecorded(error),
    );
  }

  /** Ends the claim for the handler, and then reports the first outcome. It never rejects. */
  finish(outcome: Outcome): Promise<void> {
    this.#finished ??= this.#report(outcome).catch((error) => this.#notRecorded(error));
    return this.#finished;
  }

  get #patience(): { timeoutMs: number } {
    return { timeoutMs: Math.max(this.#claimMs, this.#lease.rpc.timeoutMs) };
  }

  async #report(outcome: Outcome): Promise<void> {
    if (this.grant.acked) this.grant.end(this.#origin.finished);
    if (!this.held || outcome.type === "done") {
      this.#observeEnd();
      if (outcome.type === "done" && !this.grant.acked) throw this.grant.lifetime.reason;
      return; // a loss was logged, and the server returns the job
    }
    const request = { ...this.#receipt, reason: clip(outcome.reason, maxReasonBytes) };
    if (outcome.type === "failed" || outcome.type === "buried") {
      this.grant.end(this.#origin.finished);
      const failure = { ...request, stack: clip(outcome.stack ?? "", maxStackBytes) };
      if (outcome.type === "buried") await this.#lease.call(method.buryJob, failure, this.#patience);
      else await this.#lease.call(method.nackJob, failure, this.#patience);
      this.observed?.end(outcome.type, outcome.error);
      return;
    }
    this.grant.end(released(`${this.description} was returned: ${outcome.reason}`));
    const delay = "delayMs" in outcome && outcome.delayMs !== undefined ? durationFromMs(outcome.delayMs) : undefined;
    await this.#lease.call(method.nackJob, { ...request, delay, notFailed: true }, this.#patience);
    this.observed?.end(outcome.type);
  }

  /** Reports a claim that has ended without a request for its outcome. */
  #observeEnd(): void {
    const { reason } = this.grant.lifetime;
    if (this.grant.acked) this.acked();
    else this.observed?.end(timedOut.has(reason as object) ? "timeout" : "lost", reason);
  }

  #notRecorded(error: unknown): void {
    const message = `the outcome of ${this.description} was not recorded, so it may run again: ${messageOf(error)}`;
    this.#lease.rpc.log.warn(message);
    this.observed?.end("lost", error);
  }

  /** Ends the job when the server ends its attempt, even if that news is slow. */
  async #timeOut(ms: number): Promise<void> {
    await pause(ms, { signal: this.grant.lifetime });
    this.#lose("timed out");
  }

  /** Extends the claim whenever half of its time is left. It never rejects. */
  async #keep(deadline: Deadline): Promise<void> {
    const signal = this.grant.lifetime;
    deadline.start();
    onAbort(signal, () => deadline.stop());
    let confirmed = this.#confirmed !== undefined || !this.job.unconfirmed;
    for (let least = 0; ; least = this.#claimMs / 10) {
      const confirmInMs = confirmed ? Infinity : this.#beganAt + confirmAfterMs - performance.now();
      const dueMs = Math.min(deadline.leftMs - this.#claimMs / 2, confirmInMs);
      await pause(Math.max(least, dueMs), { signal });
      if (!this.held || this.grant.acked) return;
      using _quiet = this.#lease.rpc.log.hold();
      try {
        deadline.extend(await this.#extend(Math.max(1, deadline.leftMs)));
        confirmed = true;
      } catch (error) {
        if (!this.held) return;
        if (this.grant.acking || this.grant.acked) continue;
        this.#lease.rpc.log.warn(`extending the claim of ${this.description} failed, retrying: ${messageOf(error)}`);
      }
    }
  }

  /** Extends the claim, and returns when the request was sent. */
  async #extend(timeoutMs: number, note?: string): Promise<Stamp> {
    const sent = new Stamp();
    const request = { ...this.#receipt, claimFor: durationFromMs(this.#claimMs), note };
    try {
      await this.#lease.call(method.extendClaim, request, { signal: this.grant.lifetime, timeoutMs });
    } catch (error) {
      if (isGone(error)) this.grant.report(() => this.#lose(messageOf(error)));
      throw error;
    }
    return sent;
  }

  #lose(why: string): void {
    if (this.grant.lifetime.aborted || this.grant.acked) return;
    const loss = createError("LOST", `${this.description} was lost (${why})`);
    if (why === "timed out") timedOut.add(loss);
    this.grant.end(loss);
    this.#lease.rpc.log.warn(loss.message);
  }
}

/** Shortens a text to the server's limit, and replaces the control characters that the server rejects. */
function clip(text: string, bytes: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytes));
  return text.slice(0, read).replace(/[^\P{Cc}\n\t]/gu, " ");
}
