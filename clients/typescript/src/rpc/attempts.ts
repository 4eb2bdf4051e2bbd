import { AuthError, type ConclaveError, createError, messageOf } from "../errors.js";
import type { Signal } from "../util/abort.js";
import { Backoff } from "../util/backoff.js";
import type { Failure } from "./failure.js";

/**
 * The effect of sending a request twice: `none` for reads, `once` for writes with a request ID, and
 * `repeated` for other writes.
 */
export type Effect = "none" | "once" | "repeated";

/** Rejections that can pass, and that a node returns before it looks up the outcome of earlier attempts. */
const beforeLookup = ["NO_SPACE", "QUOTA_EXCEEDED", "NOT_UPGRADED"];

/** The retry rules, and the state of one call across its attempts. */
export class Attempts {
  readonly effect: Effect;
  readonly backoff = new Backoff();
  /** Whether an earlier attempt may have taken effect. */
  unknown = false;
  #last: ConclaveError | undefined;
  #misconfigured = 0;

  constructor(effect: Effect) {
    this.effect = effect;
  }

  mayHaveApplied(): void {
    this.unknown ||= this.effect !== "none";
  }

  /** Records a failed attempt, and returns the pause before the next one. It throws if there is none. */
  failed(failure: Failure, nodes: number): number {
    const { error } = failure;
    if (!failure.retryable && !(this.unknown && beforeLookup.includes(error.reason))) {
      // These are returned without looking up the outcome of an earlier attempt.
      throw this.unknown && error instanceof AuthError ? outcomeUnknown(error) : error;
    }
    // A node without a quorum explains more than one that cannot be reached.
    if (this.#last?.reason !== "NO_QUORUM" || error.reason !== "UNAVAILABLE") this.#last = error;
    this.#misconfigured = failure.misconfigured ? this.#misconfigured + 1 : 0;
    if (this.#misconfigured >= nodes || (this.unknown && this.effect === "repeated")) throw this.timedOut();
    const delay = this.backoff.next(failure.failOver ? nodes - 1 : 0);
    return failure.failOver && delay === 0 ? 0 : Math.max(delay, error.retryAfterMs);
  }

  /** Returns the error of a call that has no time left. */
  timedOut(): ConclaveError {
    const last = this.#last ?? createError("UNAVAILABLE", "the call timed out before it was sent");
    if (this.unknown) return outcomeUnknown(last);
    return last.reason === "OUTCOME_UNKNOWN" ? createError("UNAVAILABLE", "the call timed out", { cause: last }) : last;
  }

  /** Returns the error of a call whose signal has aborted. */
  aborted(signal: Signal): unknown {
    return this.unknown ? outcomeUnknown(signal.reason) : signal.reason;
  }
}

function outcomeUnknown(cause: unknown): ConclaveError {
  const message = `the request may or may not have taken effect (${messageOf(cause)}); read the state before repeating it`;
  return createError("OUTCOME_UNKNOWN", message, { cause });
}
