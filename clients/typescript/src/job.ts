import { timestampDate } from "@bufbuild/protobuf/wkt";
import { formatHeader } from "./codecs.js";
import { createError } from "./errors.js";
import type { ClaimedJob } from "./gen/conclave/v1/queue_pb.js";
import type { Fence } from "./tenure.js";
import type { Scope } from "./util/abort.js";
import { checkMs, describe, invalid } from "./util/arguments.js";
import { type Data, toValue } from "./values.js";

/** The longest delay that the server accepts. */
const maxDelayMs = 366 * 86_400_000;
const maxResultBytes = 64 << 10;

/** What a job needs of its claim. */
export interface JobClaim {
  readonly job: Pick<
    ClaimedJob,
    "jobId" | "receipt" | "attempt" | "maxAttempts" | "group" | "lane" | "headers" | "enqueued" | "ready"
  >;
  readonly grant: { readonly key: { readonly name: string } };
  readonly lifetime: Scope;
  readonly held: boolean;
  result: Data | undefined;
  progress(note: string): Promise<void>;
  /** Announces a transaction that may ack the job. The function that it returns reports whether it did. */
  beginAck?(): (acked: boolean) => void;
}

/**
 * Processes a job. Returning acknowledges it, and throwing fails the attempt. The exceptions are {@link Later}
 * and {@link Bury}, which have the same effect whether they are thrown or returned.
 */
export type JobHandler<T, R = unknown> = (job: Job<T>) => R | Later | Bury | PromiseLike<R | Later | Bury>;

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
  /** For an idempotent handler. It stays the same when an outbox or a schedule repeats the job after a restore. */
  readonly key: string;
  /** The fencing token: the receipt of this claim. Every later claim of the job has a higher one. */
  readonly token: bigint;
  readonly queue: string;
  readonly data: T;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly group: string;
  readonly lane: string;
  readonly headers: Record<string, string>;
  readonly #claim: JobClaim;

  constructor(claim: JobClaim, data: T) {
    this.id = claim.job.jobId;
    this.token = claim.job.receipt;
    this.queue = claim.grant.key.name;
    this.data = data;
    this.attempt = claim.job.attempt;
    this.maxAttempts = claim.job.maxAttempts;
    this.group = claim.job.group;
    this.lane = claim.job.lane;
    const { "conclave-key": key, [formatHeader]: _, ...headers } = claim.job.headers;
    this.key = key || String(this.id);
    this.headers = headers;
    this.#claim = claim;
  }

  /** When the job was enqueued, by the cluster's clock. */
  get enqueued(): Date {
    const { enqueued } = this.#claim.job;
    return enqueued ? timestampDate(enqueued) : new Date(0);
  }

  /** When the job became ready for this attempt, as after a delay or a backoff, by the same clock. */
  get ready(): Date {
    const { ready } = this.#claim.job;
    return ready ? timestampDate(ready) : this.enqueued;
  }

  /** Aborts when the claim is lost, the time limit has passed, or the worker's grace period is over. */
  get signal(): AbortSignal {
    return this.#claim.lifetime.signal;
  }

  /** Reads the clock, and reports whether the handler may continue. */
  get held(): boolean {
    return this.#claim.held && !this.#claim.lifetime.aborted;
  }

  get guard(): Fence["guard"] {
    return { hold: { case: "claim", value: { queue: this.queue, jobId: this.id, receipt: this.token } } };
  }

  /** Stores a note, which the console and `queue.get` show. It is truncated to 1,024 bytes of printable text. */
  async progress(note: string): Promise<void> {
    this.check();
    if (typeof note !== "string") throw invalid(`the note must be a string, not ${describe(note)}`);
    await this.#claim.progress(note);
  }

  /** Sets up to 64 KiB that are stored with the acknowledgment, by default for an hour. */
  setResult(result: Data): void {
    toValue(result); // rejects other types
    if (Buffer.byteLength(result) > maxResultBytes) {
      throw createError("TOO_LARGE", `a job's result has at most ${maxResultBytes} bytes`);
    }
    this.#claim.result = result;
  }

  /** Returns the claim of a job, for a transaction that acks it. */
  static claimOf(job: Job<unknown>): JobClaim {
    if (!(job instanceof Job)) throw invalid("ack must be the job that a handler has received");
    return job.#claim;
  }

  /** Throws unless the job is still claimed. */
  check(): void {
    if (!this.held) throw this.signal.reason;
  }
}
