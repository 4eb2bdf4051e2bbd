// How a producer reads its job, and waits for its end.
import { durationFromMs, type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import type { Codec } from "./codecs.js";
import { createError, hasReason, isTransient, messageOf } from "./errors.js";
import { JobOutcome, JobService, ResultLoss, type WaitJobResponse } from "./gen/conclave/v1/job_pb.js";
import { type Job as JobMessage, JobState } from "./gen/conclave/v1/queue_pb.js";
import { checkOptions } from "./options.js";
import { NoDescriptorError } from "./rpc/quota.js";
import type { Rpc } from "./rpc/rpc.js";
import { pause, Scope } from "./util/abort.js";
import { checkMs, checkName, toInt64 } from "./util/arguments.js";
import { bytesOf, textOf } from "./values.js";

/** The limit of one request. Without a session, only a missing response reveals a silent node. */
const maxWaitMs = 5000;
/** How long after the timeout the response may arrive. */
const lastResponseMs = 1000;
const retryMs = 100;

/** A job's ID, or a deduplication ID. That selects the unfinished job with it or, without one, the last that had it. */
export type JobSelector = bigint | number | { dedupId: string };

export type JobStateName = "ready" | "delayed" | "blocked" | "claimed" | "dead" | "done";

/** The state of a job. */
export interface JobInfo<T> {
  id: bigint;
  state: JobStateName;
  data: T;
  attempt: number;
  /** What its handler has last passed to `progress`. */
  note: string;
  /** What its handler has passed to `setResult`, as text and as bytes. */
  result: string;
  resultBytes: Uint8Array;
  /** The stack trace of its last failed attempt. */
  stack: string;
}

/** The state of a job with its error and times. `R` is the type of its result, and is not validated. */
export interface JobDetails<T, R = unknown> extends JobInfo<T> {
  /** The result, decoded like the data. It is undefined without a result in the queue's format. */
  value: R | undefined;
  /** Why its last failed attempt ended. A done job has none. */
  error: string;
  dedupId: string;
  lane: string;
  enqueuedAt: Date | undefined;
  /** When its current or last attempt began. */
  startedAt: Date | undefined;
  /** When it became done or dead. */
  endedAt: Date | undefined;
}

/** How a job has ended. */
export interface JobEnd<T, R = unknown> extends Pick<JobDetails<T, R>, "value" | "result"> {
  /** 0 if no job is known to have had the deduplication ID. */
  id: bigint;
  /** A job is unknown if it never existed, or if the queue no longer has its outcome. */
  outcome: "done" | "dead" | "canceled" | "unknown";
  /** The last error of a dead job, or the reason of a cancellation. */
  error: string;
  /** Undefined if the queue has removed the job. */
  job: JobDetails<T, R> | undefined;
  /** Set if the result is lost. Reading it then throws, with the reason `RESULT_DROPPED` or `RESULT_EXPIRED`. */
  resultLoss?: "dropped" | "expired";
}

export interface WaitOptions {
  signal?: AbortSignal;
  /** After this time, the wait rejects with the reason `WAIT_TIMEOUT`. Default: no limit. */
  timeoutMs?: number;
  /** With a deduplication ID, also waits for the job to be enqueued, for example by an outbox relay. */
  expect?: boolean;
}

interface Selection {
  queue: string;
  jobId?: bigint;
  dedupId?: string;
}

export function select(queue: string, job: JobSelector): Selection {
  if (typeof job !== "object" || !job) return { queue, jobId: toInt64("id", job) };
  const dedupId = checkName("dedupId", job.dedupId);
  checkOptions("a job's selector", job, ["dedupId"]);
  return { queue, dedupId };
}

export function stateName(state: JobState): JobStateName {
  return JobState[state].toLowerCase() as JobStateName;
}

/** Decodes into a property. If that would round an integer, reading it throws, and the others can still be read. */
function decoded(decode: () => unknown): PropertyDescriptor {
  try {
    return { value: decode() };
  } catch (error) {
    // `setResult` takes any text, and a worker buries a job in another format.
    if (!hasReason(error, "INVALID_ARGUMENT")) return { value: undefined };
    const get = (): never => {
      throw error;
    };
    return { get, enumerable: false };
  }
}

export function toDetails<T, R>(codec: Codec, job: JobMessage): JobDetails<T, R> {
  const date = (time: Timestamp | undefined): Date | undefined => time && timestampDate(time);
  const [state, last] = [stateName(job.state), job.history.at(-1)];
  const failed = state === "done" ? undefined : job.history.filter(({ outcome }) => outcome !== "returned").at(-1);
  const details: JobDetails<T, R> = {
    id: job.jobId,
    state,
    data: undefined as T,
    attempt: job.attempt,
    note: job.note,
    result: textOf(job.result),
    resultBytes: bytesOf(job.result),
    value: undefined,
    stack: job.stack,
    error: failed?.reason || failed?.outcome || "",
    dedupId: job.dedupId,
    lane: job.lane,
    enqueuedAt: date(job.enqueued),
    startedAt: date((job.worker ?? last?.worker)?.since),
    endedAt: state === "done" || state === "dead" ? date(last?.ended) : undefined,
  };
  if (job.result)
    Object.defineProperty(
      details,
      "value",
      decoded(() => codec.decode(job.result)),
    );
  return Object.defineProperty(
    details,
    "data",
    decoded(() => codec.decodeBody(job)),
  );
}

const outcomes: Partial<Record<JobOutcome, JobEnd<unknown>["outcome"]>> = {
  [JobOutcome.DONE]: "done",
  [JobOutcome.DEAD]: "dead",
  [JobOutcome.CANCELED]: "canceled",
};

export function toEnd<T, R>(codec: Codec, response: WaitJobResponse): JobEnd<T, R> {
  const job = response.job && toDetails<T, R>(codec, response.job);
  const outcome = outcomes[response.outcome] ?? "unknown";
  const end = { id: response.jobId, outcome, value: undefined, result: job?.result ?? "", error: response.error, job };
  if (response.job?.result)
    Object.defineProperty(
      end,
      "value",
      decoded(() => codec.decode(response.job?.result)),
    );
  if (response.resultLoss === ResultLoss.UNSPECIFIED) return end;
  return withLoss(end, response.resultLoss === ResultLoss.DROPPED ? "dropped" : "expired");
}

/** Makes reading the result throw. Its properties are not enumerable, so the rest can be logged and copied. */
function withLoss<T, R>(end: JobEnd<T, R>, resultLoss: "dropped" | "expired"): JobEnd<T, R> {
  const get = (): never => {
    const subject = `the result of job ${end.id}`;
    throw resultLoss === "dropped"
      ? createError("RESULT_DROPPED", `${subject} was dropped at a disk limit or size quota; free space before a rerun`)
      : createError("RESULT_EXPIRED", `${subject} has expired; read results sooner, or retain jobs for longer`);
  };
  const lost = { get, enumerable: false };
  if (end.job) Object.defineProperties(end.job, { value: lost, result: lost, resultBytes: lost });
  return Object.defineProperties({ ...end, resultLoss }, { value: lost, result: lost });
}

export async function waitForJob(
  rpc: Rpc,
  job: Selection,
  { timeoutMs, expect }: WaitOptions,
  signal: Scope,
): Promise<WaitJobResponse> {
  const deadline = performance.now() + (timeoutMs === undefined ? Infinity : checkMs("timeoutMs", timeoutMs));
  let request = { ...job, expect };
  // The first request by deduplication ID only finds the job, so that no retry follows a later one.
  for (let limitMs = job.dedupId ? 0 : maxWaitMs; ; ) {
    const leftMs = Math.max(Math.ceil(deadline - performance.now()), 0);
    const waitMs = Math.min(leftMs, limitMs);
    const options = {
      signal,
      blocks: waitMs > 0,
      timeoutMs: Math.min(waitMs + rpc.attemptTimeoutMs, leftMs + lastResponseMs),
    };
    let cause = "";
    try {
      const response = await rpc.call(JobService.method.waitJob, { ...request, wait: durationFromMs(waitMs) }, options);
      if (response.outcome !== JobOutcome.PENDING) return response;
      if (response.jobId) request = { queue: job.queue, jobId: response.jobId, expect: false };
      limitMs = maxWaitMs;
    } catch (error) {
      if (signal.aborted || !isTransient(error) || error instanceof NoDescriptorError) throw error;
      cause = `, or its end could not be read: ${messageOf(error)}`;
      rpc.log.debug(`waiting for a job of "${job.queue}" failed: ${messageOf(error)}`);
      using stop = new Scope(signal, rpc.closing);
      await pause(retryMs, { signal: stop });
    }
    if (performance.now() >= deadline) {
      throw createError(
        "WAIT_TIMEOUT",
        `job ${job.jobId ?? job.dedupId} of queue "${job.queue}" has not ended in time${cause}`,
      );
    }
  }
}
