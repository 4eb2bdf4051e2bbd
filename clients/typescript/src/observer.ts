/** The operations that take time. */
export type TimedType = `conclave.${"lock.wait" | "block" | "term" | "job" | "job.send"}`;

/** A loss, which ends as soon as it has started. */
export type InstantType = `conclave.${"block" | "job" | "session" | "service"}.lost`;

export type ObservedKind = "lock" | "semaphore" | "locks" | "barrier" | "partitions" | "term";

export type ObservedOutcome =
  | "granted"
  | "timeout"
  | "canceled"
  | "ok"
  | "skipped"
  | "failed"
  | "lost"
  | "done"
  | "postponed"
  | "buried"
  | "returned";

export interface ObservedJob {
  readonly id: bigint;
  readonly attempt: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly enqueued: Date;
  readonly ready: Date;
}

export interface ObservedOperation {
  readonly type: TimedType | InstantType;
  /** The name of the lock, election, queue, barrier, group or service. It is empty for a session. */
  readonly name: string;
  readonly kind?: ObservedKind;
  /** The fencing token of a block, a term or a job, or at its end that of a wait. Partitions have none. */
  readonly token?: bigint;
  /** For `conclave.job` and `conclave.job.lost`. */
  readonly job?: ObservedJob;
  /** For `conclave.job.send`: `start` may add headers for the job to this empty object. */
  readonly headers?: Record<string, string>;
}

export interface Observation {
  /** Calls the application's code of the operation at once, for example with a current span. */
  run?<T>(code: () => T): T;
  /** It is called once. */
  end?(outcome: ObservedOutcome, error?: unknown): void;
}

/** Sees a client's waits, blocks, terms, jobs and losses. Its errors are logged, and change nothing. */
export interface Observer {
  start(operation: ObservedOperation): Observation | undefined;
}
