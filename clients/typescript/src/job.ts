import type { Claim } from "./claim.js";
import type { Fence } from "./tenure.js";
import { checkMs } from "./util/arguments.js";

/** The longest delay that the server accepts. */
const maxDelayMs = 366 * 86_400_000;

/**
 * Processes a job. Returning acknowledges it. Throwing fails the attempt, unless the error is a {@link Later}
 * or a {@link Bury}.
 */
export type JobHandler<T> = (job: Job<T>) => unknown;

/** Thrown by a handler to run its job again after a delay of at most 366 days. The attempt does not count. */
export class Later extends Error {
  override readonly name = "Later";
  readonly delayMs: number;

  constructor(delayMs: number, message = "postponed by its handler", options?: ErrorOptions) {
    super(message, options);
    this.delayMs = Math.min(checkMs("the delay", delayMs, 0, Number.MAX_SAFE_INTEGER), maxDelayMs);
  }
}

/** Thrown by a handler to dead-letter its job without further attempts. */
export class Bury extends Error {
  override readonly name = "Bury";
}

/** A job that this process has claimed. The client extends the claim while the handler runs. */
export class Job<T> implements Fence {
  readonly id: bigint;
  /** The fencing token: the receipt of this claim. Every later claim of the job has a higher one. */
  readonly token: bigint;
  readonly queue: string;
  readonly data: T;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly group: string;
  readonly headers: Record<string, string>;
  readonly #claim: Claim;

  constructor(claim: Claim, data: T) {
    this.id = claim.job.jobId;
    this.token = claim.job.receipt;
    this.queue = claim.grant.key.name;
    this.data = data;
    this.attempt = claim.job.attempt;
    this.maxAttempts = claim.job.maxAttempts;
    this.group = claim.job.group;
    this.headers = claim.job.headers;
    this.#claim = claim;
  }

  /** Aborts when the claim is lost, or the worker's grace period is over. Another worker may then get the job. */
  get signal(): AbortSignal {
    return this.#claim.grant.lifetime.signal;
  }

  /** Reads the clock, and reports whether the job is still claimed. */
  get held(): boolean {
    return this.#claim.held;
  }

  get guard(): Fence["guard"] {
    return { hold: { case: "claim", value: { queue: this.queue, jobId: this.id, receipt: this.token } } };
  }

  /** Throws unless the job is still claimed. */
  check(): void {
    if (!this.held) throw this.signal.reason;
  }
}
