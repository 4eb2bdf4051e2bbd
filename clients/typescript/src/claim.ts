import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { createError, messageOf } from "./errors.js";
import { type ClaimedJob, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { isGone } from "./lease/acquire.js";
import { Deadline, Stamp } from "./lease/deadline.js";
import { describeGrant, type Grant } from "./lease/grants.js";
import type { Lease } from "./lease/lease.js";
import { onAbort, pause } from "./util/abort.js";
import { type Data, toValue } from "./values.js";

const { method } = QueueService;
const maxReasonBytes = 1024;

/** What becomes of a job. A job that is returned keeps its attempt. */
export type Outcome =
  | { type: "done" }
  | { type: "failed" | "buried"; reason: string }
  | { type: "returned"; reason: string; delayMs?: number };

/** Keeps a job claimed until its outcome is reported. */
export class Claim {
  readonly job: ClaimedJob;
  readonly grant: Grant;
  readonly description: string;
  result: Data | undefined;
  readonly #lease: Lease;
  readonly #claimMs: number;
  readonly #receipt: { queue: string; jobId: bigint; receipt: bigint };
  #deadline: Deadline | undefined;
  #finished: Promise<void> | undefined;

  constructor(lease: Lease, grant: Grant, job: ClaimedJob, claimMs: number) {
    this.job = job;
    this.grant = grant;
    this.description = describeGrant(grant.key);
    this.#lease = lease;
    this.#claimMs = claimMs;
    this.#receipt = { queue: grant.key.name, jobId: job.jobId, receipt: job.receipt };
  }

  get held(): boolean {
    this.#deadline?.poll();
    return this.#lease.alive && !this.grant.lifetime.aborted;
  }

  /** Starts the claim's deadline, which counts from the request. The job may run once this has resolved. */
  async begin(requested: Stamp): Promise<void> {
    const stale = this.job.unconfirmed || requested.ageMs > this.#claimMs / 3;
    const since = stale ? await this.#extend(this.#claimMs) : requested;
    const deadline = new Deadline(since, this.#claimMs, () =>
      this.#lose("its claim was not extended in time; the cluster was unreachable or the event loop was blocked"),
    );
    this.#deadline = deadline;
    onAbort(this.grant.lifetime, () => deadline.stop());
    if (!this.held) throw this.grant.lifetime.reason;
    void this.#keep(deadline);
  }

  async progress(note: string): Promise<void> {
    await this.#extend(this.#lease.rpc.timeoutMs, note);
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
    if (!this.held) {
      if (outcome.type === "done") throw this.grant.lifetime.reason;
      return; // the loss was logged, and the server returns the job
    }
    const why = outcome.type === "returned" ? `was returned: ${outcome.reason}` : "is finished";
    this.grant.end(createError("RELEASED", `${this.description} ${why}`));
    const lease = this.#lease;
    const options = { timeoutMs: Math.max(this.#claimMs, lease.rpc.timeoutMs) };
    if (outcome.type === "done") {
      const result = this.result === undefined ? undefined : toValue(this.result);
      await lease.call(method.ackJob, { ...this.#receipt, result }, options);
      return;
    }
    const request = { ...this.#receipt, reason: toReason(outcome.reason) };
    if (outcome.type === "returned") {
      const delay = outcome.delayMs === undefined ? undefined : durationFromMs(outcome.delayMs);
      await lease.call(method.nackJob, { ...request, delay, notFailed: true }, options);
    } else if (outcome.type === "buried") {
      await lease.call(method.buryJob, request, options);
    } else {
      await lease.call(method.nackJob, request, options);
    }
  }

  /** Extends the claim whenever half of its time is left. It never rejects. */
  async #keep(deadline: Deadline): Promise<void> {
    const signal = this.grant.lifetime;
    for (let least = 0; ; least = this.#claimMs / 10) {
      await pause(Math.max(least, deadline.leftMs - this.#claimMs / 2), { signal });
      if (!this.held) return;
      using _quiet = this.#lease.rpc.log.hold();
      try {
        deadline.extend(await this.#extend(Math.max(1, deadline.leftMs)));
      } catch (error) {
        if (!this.held) return;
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
      if (isGone(error)) this.#lose(messageOf(error));
      throw error;
    }
    return sent;
  }

  #lose(why: string): void {
    if (this.grant.lifetime.aborted) return;
    const loss = createError("LOST", `${this.description} was lost (${why})`);
    this.grant.end(loss);
    this.#lease.rpc.log.warn(loss.message);
  }
}

/** Shortens a reason to the server's limit, and replaces the control characters that the server rejects. */
function toReason(text: string): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(maxReasonBytes));
  return text.slice(0, read).replace(/[^\P{Cc}\n\t]/gu, " ");
}
