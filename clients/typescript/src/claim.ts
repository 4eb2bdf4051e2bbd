import type { MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { createError, messageOf, released } from "./errors.js";
import { type AckJobRequestSchema, type ClaimedJob, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { isGone } from "./lease/acquire.js";
import { Block } from "./lease/block.js";
import { Deadline, Stamp, slackMs } from "./lease/deadline.js";
import { describeGrant, type Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import { onAbort, pause, Scope } from "./util/abort.js";
import { type Data, toValue } from "./values.js";

const { method } = QueueService;
const maxReasonBytes = 1024;
const maxStackBytes = 8 << 10;
/** How long a job runs before its claim is confirmed. A shorter one saves that commit. */
const confirmAfterMs = 250;

export type AckRequest = MessageInitShape<typeof AckJobRequestSchema>;

/** What becomes of a job. A job that is returned keeps its attempt. */
export type Outcome =
  | {
      type: "done";
      /** Acks the job together with a claim. It resolves to false if the job still needs its ack. */
      ackAndClaim?(ack: AckRequest): Promise<boolean>;
    }
  | { type: "failed" | "buried"; reason: string; stack?: string }
  | { type: "returned"; reason: string; delayMs?: number };

export const stopped = { type: "returned", reason: "the worker stopped" } as const;

/** Keeps a job claimed until its outcome is reported. */
export class Claim {
  readonly job: ClaimedJob;
  readonly grant: Grant;
  /** The handler's signal. It aborts when the grant ends, or earlier if the worker stops. */
  readonly lifetime: Scope;
  readonly description: string;
  /** What was left of the attempt's time limit when the job was claimed. */
  readonly limitMs: number;
  result: Data | undefined;
  readonly #lease: Lease;
  readonly #claimMs: number;
  readonly #receipt: { queue: string; jobId: bigint; receipt: bigint };
  /** The time limit counts from the arrival of the claim's response. */
  readonly #received: Stamp;
  #deadline: Deadline | undefined;
  #started = false;
  #finished: Promise<void> | undefined;

  constructor(lease: Lease, grant: Grant, job: ClaimedJob, claimMs: number, received: Stamp) {
    this.job = job;
    this.grant = grant;
    this.lifetime = new Scope(grant.lifetime);
    this.#received = received;
    this.description = describeGrant(grant.key);
    this.#lease = lease;
    this.#claimMs = claimMs;
    this.#receipt = { queue: grant.key.name, jobId: job.jobId, receipt: job.receipt };
    this.limitMs = job.timeout ? durationMs(job.timeout) : Infinity;
    if (job.timeout) void this.#timeOut(this.#limitLeftMs);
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

  get #limitLeftMs(): number {
    return this.job.timeout ? this.limitMs - this.#received.ageMs : Infinity;
  }

  /** Starts the claim's deadline, which counts from the request. The job may run once this has resolved. */
  async begin(requested: Stamp): Promise<void> {
    const { unconfirmed, mayStart } = this.job;
    const stale = (unconfirmed && !mayStart) || requested.ageMs > this.#claimMs / 3;
    const since = stale ? await this.#extend(this.#claimMs) : requested;
    const deadline = new Deadline(since, this.#claimMs, () =>
      this.#lose("its claim was not extended in time; the cluster was unreachable or the event loop was blocked"),
    );
    this.#deadline = deadline;
    onAbort(this.grant.lifetime, () => deadline.stop());
    if (!this.held) throw this.grant.lifetime.reason;
    void this.#keep(deadline, stale || !unconfirmed);
  }

  /** Opens the block for the handler. */
  enter(): Block {
    this.#started = true;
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
  }

  beginAck(): (acked: boolean) => void {
    this.grant.acking++;
    return (acked) => this.grant.endAck(acked);
  }

  async progress(note: string): Promise<void> {
    await this.#extend(this.#lease.rpc.timeoutMs, clip(note, maxReasonBytes));
  }

  /** Ends the claim for the handler, and then reports the first outcome. It never rejects. */
  finish(outcome: Outcome): Promise<void> {
    this.#finished ??= this.#report(outcome).catch((error) => {
      const message = `the outcome of ${this.description} was not recorded, so it may run again: ${messageOf(error)}`;
      this.#lease.rpc.log.warn(message);
    });
    return this.#finished;
  }

  async #report(outcome: Outcome): Promise<void> {
    if (this.grant.acked) return this.grant.end(released(`${this.description} is finished`));
    if (!this.held) {
      if (outcome.type === "done") throw this.grant.lifetime.reason;
      return; // the loss was logged, and the server returns the job
    }
    const why = outcome.type === "returned" ? `was returned: ${outcome.reason}` : "is finished";
    this.grant.end(released(`${this.description} ${why}`));
    const lease = this.#lease;
    const options = { timeoutMs: Math.max(this.#claimMs, lease.rpc.timeoutMs) };
    if (outcome.type === "done") {
      const result = this.result === undefined ? undefined : toValue(this.result);
      const ack = { ...this.#receipt, result };
      if (!(await outcome.ackAndClaim?.(ack))) await lease.call(method.ackJob, ack, options);
      return;
    }
    const request = { ...this.#receipt, reason: clip(outcome.reason, maxReasonBytes) };
    if (outcome.type === "returned") {
      const delay = outcome.delayMs === undefined ? undefined : durationFromMs(outcome.delayMs);
      await lease.call(method.nackJob, { ...request, delay, notFailed: true }, options);
      return;
    }
    const failure = { ...request, stack: clip(outcome.stack ?? "", maxStackBytes) };
    if (outcome.type === "buried") await lease.call(method.buryJob, failure, options);
    else await lease.call(method.nackJob, failure, options);
  }

  /** Ends the job when the server ends its attempt, even if that news is slow. */
  async #timeOut(ms: number): Promise<void> {
    await pause(ms, { signal: this.grant.lifetime });
    this.#lose("timed out");
  }

  /** Extends the claim whenever half of its time is left. It never rejects. */
  async #keep(deadline: Deadline, confirmed: boolean): Promise<void> {
    const signal = this.grant.lifetime;
    for (let least = 0; ; least = this.#claimMs / 10) {
      const dueMs = Math.min(deadline.leftMs - this.#claimMs / 2, confirmed ? Infinity : confirmAfterMs);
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
    this.grant.end(loss);
    this.#lease.rpc.log.warn(loss.message);
  }
}

/** Shortens a text to the server's limit, and replaces the control characters that the server rejects. */
function clip(text: string, bytes: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytes));
  return text.slice(0, read).replace(/[^\P{Cc}\n\t]/gu, " ");
}
