// Sends new jobs.
import { create, toBinary } from "@bufbuild/protobuf";
import { messageOf, OutcomeUnknownError } from "./errors.js";
import { type JobStateName, stateName } from "./follow.js";
import { KVService } from "./gen/conclave/v1/kv_pb.js";
import { EnqueueRequestSchema, type EnqueueResponse, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { fitHeaders } from "./job-limits.js";
import { toGuards, type WriteOptions } from "./keys.js";
import { inHandler } from "./lease/enclosing.js";
import { type JobHeaders, type JobRequest, type NewJob, toRequest } from "./new-job.js";
import { callOptions, type Rpc } from "./rpc/rpc.js";
import type { Observed, Telemetry } from "./telemetry.js";
import { defined, invalid } from "./util/arguments.js";

const maxOperations = 128;
const maxBytes = 1 << 20;

export interface Enqueued {
  id: bigint;
  /** Whether an unfinished job has the `dedupId`. `id` is then that job's. */
  duplicate: boolean;
  /** The state of the job that a duplicate met. It is not enumerable, so results still equal `{ id, duplicate }`. */
  readonly state?: JobStateName;
}

/** `enqueueMany` failed after some commits. `enqueued` has their jobs, and `cause` the error. */
export class PartlyEnqueuedError extends OutcomeUnknownError {
  readonly enqueued: Enqueued[];

  constructor(enqueued: Enqueued[], cause: unknown) {
    super("OUTCOME_UNKNOWN", `only the first ${enqueued.length} jobs are known to be added: ${messageOf(cause)}`, {
      cause,
    });
    this.enqueued = enqueued;
  }
}

/** What adds headers to jobs, and observes their sending. */
export interface JobHooks {
  readonly jobHeaders: JobHeaders | undefined;
  readonly telemetry: Telemetry | undefined;
}

/**
 * Returns a job with the headers of the hook and the observer that fit. The job's own take precedence.
 * With `joins`, the job is a part of the previous one's operation.
 */
export type WithHeaders = (job: NewJob, joins?: boolean) => JobRequest;

/** Runs a call that sends jobs. It must pass each of them through `withHeaders`. `ran` gets their positions in that order. */
export function sending<T>(
  { jobHeaders, telemetry }: JobHooks,
  send: (withHeaders: WithHeaders) => Promise<T>,
  ran: (result: T, position: number) => boolean = () => true,
): Promise<T> {
  if (!jobHeaders && !telemetry) return send(toRequest);
  const started: Observed[] = [];
  let headers: Record<string, string> = {};
  const withHeaders: WithHeaders = (job, joins) => {
    if (telemetry && !joins) {
      headers = {};
      started.push(telemetry.start({ type: "conclave.job.send", name: job.queue ?? "", headers }));
    }
    const hooked: Record<string, string> = {};
    jobHeaders?.(hooked);
    return toRequest({
      ...job,
      headers: fitHeaders(defined(job.headers), { ...defined(hooked), ...defined(headers) }),
    });
  };
  const observe = async (): Promise<T> => {
    try {
      const result = await send(withHeaders);
      for (const [position, observed] of started.entries()) observed.end(ran(result, position) ? "ok" : "skipped");
      return result;
    } catch (error) {
      for (const observed of started) observed.end("failed", error);
      throw error;
    }
  };
  return observe();
}

/** Marks a handler's job, so that a backlog can drain at a limit that stops new jobs. */
export function marked(job: JobRequest): JobRequest {
  return inHandler() ? { ...job, continuing: true } : job;
}

/** Adds jobs in one commit. */
export async function send(rpc: Rpc, jobs: JobRequest[], options: WriteOptions): Promise<Enqueued[]> {
  const [guards, first = {}] = [toGuards(options), jobs[0]];
  const toEnqueued = ({ jobId: id, duplicate, state }: EnqueueResponse): Enqueued => {
    return state ? Object.defineProperty({ id, duplicate }, "state", { value: stateName(state) }) : { id, duplicate };
  };
  if (guards.length === 0 && jobs.length === 1) {
    return [toEnqueued(await rpc.call(QueueService.method.enqueue, marked(first), callOptions(options)))];
  }
  const success = jobs.map((job) => ({ op: { case: "enqueue" as const, value: marked(job) } }));
  const { responses } = await rpc.call(KVService.method.txn, { guards, success }, callOptions(options));
  return responses.map(({ response }) => toEnqueued(response.value as EnqueueResponse));
}

function sizeOf(job: JobRequest, index: number): number {
  try {
    return toBinary(EnqueueRequestSchema, create(EnqueueRequestSchema, job)).length;
  } catch (error) {
    throw invalid(`cannot encode job ${index}: ${messageOf(error)}`, error);
  }
}

function* batches(jobs: JobRequest[]): Generator<JobRequest[]> {
  let [start, total] = [0, 0];
  for (const [index, size] of jobs.map(sizeOf).entries()) {
    if (index > start && (index - start === maxOperations || total + size > maxBytes)) {
      yield jobs.slice(start, index);
      [start, total] = [index, 0];
    }
    total += size;
  }
  if (jobs.length > 0) yield jobs.slice(start);
}

/** Adds jobs in order, in as few commits as possible. */
export async function sendAll(rpc: Rpc, jobs: JobRequest[], options: WriteOptions): Promise<Enqueued[]> {
  const added: Enqueued[] = [];
  try {
    for (const batch of batches(jobs)) added.push(...(await send(rpc, batch, options)));
  } catch (error) {
    throw added.length > 0 ? new PartlyEnqueuedError(added, error) : error;
  }
  return added;
}
