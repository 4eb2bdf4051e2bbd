import type { ErrorInfo, ErrorReason } from "./gen/conclave/v1/errors_pb.js";

/** Identifies an error. Reasons are stable, while messages may change. */
export type Reason =
  | Exclude<keyof typeof ErrorReason, "UNSPECIFIED">
  | "UNAVAILABLE"
  | "UNIMPLEMENTED"
  | "CLUSTER_REPLACED"
  | "SESSION_EXPIRED"
  | "SESSION_CLOSED"
  | "LOST"
  | "BROKEN"
  | "TIME_LIMIT"
  | "RELEASED"
  | "PARTITIONS_CHANGED"
  | "HANDLERS_ABANDONED"
  | `RESULT_${"DROPPED" | "EXPIRED"}`
  | "CLOSED";

export interface ConclaveErrorOptions {
  cause?: unknown;
  info?: ErrorInfo;
}

/** The base class of the client's errors. */
export class ConclaveError extends Error {
  readonly reason: Reason;
  /** Whether the error comes from a callback that had started. If so, a retry may repeat the callback's effects. */
  readonly ran: boolean = false;
  readonly #info: ErrorInfo | undefined;

  constructor(reason: Reason, message: string, options: ConclaveErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.reason = reason;
    this.#info = options.info;
  }

  override get name(): string {
    return this.constructor.name;
  }

  /** The server's details, such as the `holder` of a lock or the compaction `revision`. */
  get info(): ErrorInfo | undefined {
    return this.#info;
  }

  /** How long the server asks the caller to wait before a retry, or 0. */
  get retryAfterMs(): number {
    const after = this.#info?.retryAfter;
    return after ? Number(after.seconds) * 1000 + Math.ceil(after.nanos / 1e6) : 0;
  }
}

/** No node could serve the request in time. The request had no effect, but see `ran`. */
export class UnavailableError extends ConclaveError {}

/** A write may or may not have taken effect. Read the state before repeating it. */
export class OutcomeUnknownError extends ConclaveError {}

/** A session, lock, term, claim or registration was lost. Stop the work that depends on it. */
export class LostError extends ConclaveError {}

/** The hold or term was lost, so the fenced transaction was not started, or was rolled back. */
export class StaleFenceError extends LostError {}

/** A block ran to its end, but its lock was lost before the release. Do not run the block again. */
export class LostAfterBlockError extends LostError {
  override readonly ran: boolean = true;
  readonly #result: unknown;

  constructor(reason: Reason, message: string, options: ConclaveErrorOptions & { result?: unknown } = {}) {
    super(reason, message, options);
    this.#result = options.result;
  }

  /** What the callback has returned. */
  get result(): unknown {
    return this.#result;
  }
}

/** A lock or a rate limit was not available in time. Retry later. */
export class BusyError extends ConclaveError {}

/** The credentials are wrong, or the user lacks a permission. */
export class AuthError extends ConclaveError {}

/** An argument or a setting is invalid. A retry cannot succeed. */
export class InvalidArgumentError extends ConclaveError {}

const classes: Partial<Record<Reason, typeof ConclaveError>> = {
  UNAVAILABLE: UnavailableError,
  NO_QUORUM: UnavailableError,
  SHUTTING_DOWN: UnavailableError,
  OVERLOADED: UnavailableError,
  OUTCOME_UNKNOWN: OutcomeUnknownError,
  STALE_REQUEST: OutcomeUnknownError,
  LOST: LostError,
  BROKEN: LostError,
  TIME_LIMIT: LostError,
  SESSION_LOST: LostError,
  SESSION_EXPIRED: LostError,
  GUARD_FAILED: LostError,
  STALE_TOKEN: LostError,
  STALE_RECEIPT: LostError,
  NOT_HELD: LostError,
  HELD: BusyError,
  LOCK_DELAY: BusyError,
  WAIT_TIMEOUT: BusyError,
  DEADLOCK: BusyError,
  RATE_LIMITED: BusyError,
  UNAUTHENTICATED: AuthError,
  PERMISSION_DENIED: AuthError,
  NOT_OWNER: AuthError,
  INVALID_ARGUMENT: InvalidArgumentError,
  DUPLICATE_KEY: InvalidArgumentError,
  TOO_LARGE: InvalidArgumentError,
  TOO_MANY_OPERATIONS: InvalidArgumentError,
};

/** Creates an error of the class that belongs to the reason. */
export function createError(reason: Reason, message: string, options?: ConclaveErrorOptions): ConclaveError {
  return new (classes[reason] ?? ConclaveError)(reason, message, options);
}

/** Creates the reason for a normal end. It has no stack trace, which would be a tenth of the cost of a short job. */
export function released(message: string): ConclaveError {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", 0); // an assignment would throw if Error is frozen
  const error = createError("RELEASED", message);
  Reflect.set(Error, "stackTraceLimit", limit);
  return error;
}

/** Returns an error like `error` that names its subject, such as `lock "orders"`, and a holder if one is known. */
export function named(subject: string, error: ConclaveError): ConclaveError {
  const { reason, info, cause } = error;
  const holder = info?.holder?.identity;
  const held = holder && !error.message.includes(`held by ${holder}`) ? `; held by ${holder}` : "";
  return createError(reason, `${subject}: ${error.message}${held}`, { info, cause });
}

/** Applies `named` to the errors of the server. Others name their subject, or belong to the caller. */
export function namedIfRejected(subject: string, error: unknown): unknown {
  return error instanceof ConclaveError && error.info && !originals.has(error) ? named(subject, error) : error;
}

/** Maps each error that several callers can receive, and each copy of it, to the original. */
const originals = new WeakMap<ConclaveError, ConclaveError>();

/** Records that several callers can receive an error, so that it is never modified. */
export function share<E>(error: E): E {
  if (error instanceof ConclaveError && !originals.has(error)) originals.set(error, error);
  return error;
}

/** Returns the error that `afterStart` has copied, or else its argument. */
export function originalOf(error: unknown): unknown {
  return (error instanceof ConclaveError && originals.get(error)) || error;
}

/** Returns the error to throw for a block that had started: a {@link ConclaveError} gets `ran`. */
export function afterStart(error: unknown): unknown {
  if (!(error instanceof ConclaveError)) return error;
  const { reason, message, info } = error;
  // Only an inner block has run to its end.
  if (error instanceof LostAfterBlockError) return afterStart(new LostError(reason, message, { cause: error, info }));
  if (error.ran || (!originals.has(error) && Reflect.set(error, "ran", true))) return error;
  const copy: ConclaveError = Reflect.construct(ConclaveError, [reason, message, { info }], error.constructor);
  originals.set(copy, originals.get(error) ?? error);
  if ("cause" in error)
    Object.defineProperty(copy, "cause", { value: error.cause, writable: true, configurable: true });
  return Object.assign(copy, error, { stack: error.stack, ran: true });
}

/** Reports whether `error` is a {@link ConclaveError} with one of the reasons. */
export function hasReason<R extends Reason>(error: unknown, ...reasons: R[]): error is ConclaveError & { reason: R } {
  return error instanceof ConclaveError && (reasons as Reason[]).includes(error.reason);
}

/** Reports whether a long-running loop should pause and continue after `error`. */
export function isTransient(error: unknown): boolean {
  return (
    error instanceof UnavailableError ||
    error instanceof OutcomeUnknownError ||
    error instanceof LostError ||
    hasReason(error, "LEASE_NOT_FOUND", "WAIT_CANCELED", "NO_SPACE", "QUOTA_EXCEEDED", "TOO_MANY")
  );
}

/** Returns the message of any thrown value. It never throws. */
export function messageOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message || error.name : error);
  } catch {
    return "an error that cannot be converted to a string";
  }
}

/** Returns up to 20 lines of a thrown value's stack trace, each after a line break, and its causes. It never throws. */
export function framesOf(error: unknown, depth = 0): string {
  try {
    const { stack, message, cause } = Object(error);
    const frames = String(stack)
      .replace(message, "")
      .match(/\n +at .{1,300}/g);
    const own = frames?.slice(0, 20).join("") ?? "";
    if (cause === undefined || depth === 3) return own;
    return `${own}\ncaused by: ${messageOf(cause).slice(0, 1024)}${framesOf(cause, depth + 1)}`;
  } catch {
    return "";
  }
}
