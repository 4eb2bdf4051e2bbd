// Lists, retries and removes many jobs. `timeoutMs` applies to each request.

import { hasReason } from "./errors.js";
import type { JobStateName } from "./follow.js";
import { LaneService } from "./gen/conclave/v1/lane_pb.js";
import { type Job, JobState, QueueService } from "./gen/conclave/v1/queue_pb.js";
import { type JobCursor, QueueAdminService } from "./gen/conclave/v1/queueadmin_pb.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { checkString, invalid, toInt64 } from "./util/arguments.js";

/** A page is small, because jobs come with their bodies. */
const pageSize = 100;
const maxIds = 1000;

export interface KickOptions extends CallOptions {
  /** Only these jobs. Those that do not exist or are in another state are skipped. */
  ids?: Iterable<bigint | number>;
  /** Default: `dead`, and with `ids` also `delayed`. A claimed job is taken from its worker, and keeps its attempt. */
  state?: "dead" | "delayed" | "claimed";
}

function toState(state: JobStateName, known: JobStateName[]): JobState {
  if (!known.includes(state)) throw invalid(`the state must be one of ${known.join(", ")}`);
  return JobState[state.toUpperCase() as keyof typeof JobState];
}

/** Yields nothing if the queue does not exist. */
export async function* listJobs(
  rpc: Rpc,
  queue: string,
  name: JobStateName,
  options: CallOptions,
): AsyncGenerator<Job, void> {
  const state = toState(name, ["ready", "delayed", "blocked", "claimed", "dead", "done"]);
  try {
    yield* peekJobs(rpc, queue, state, options);
  } catch (error) {
    if (!hasReason(error, "QUEUE_NOT_FOUND")) throw error;
  }
}

async function* peekJobs(rpc: Rpc, queue: string, state: JobState, options: CallOptions): AsyncGenerator<Job, void> {
  for (let last: Job | undefined; ; ) {
    const request = { queue, state, afterJobId: last?.jobId, afterPriority: last?.priority, limit: pageSize };
    const { jobs, more } = await rpc.call(QueueService.method.peekJobs, request, callOptions(options));
    yield* jobs;
    last = jobs.at(-1);
    if (!more || !last) return;
  }
}

export async function kickJobs(rpc: Rpc, queue: string, options: KickOptions): Promise<number> {
  // A variable that is undefined by mistake must not select all jobs.
  if ("ids" in options && !options.ids?.[Symbol.iterator]) throw invalid("ids must be a list of job IDs");
  const state = options.state && toState(options.state, ["dead", "delayed", "claimed"]);
  let ids = options.ids && [...new Set([...options.ids].map((id) => toInt64("an ID", id)))];
  if (!ids && state === JobState.CLAIMED) {
    ids = [];
    for await (const { jobId } of peekJobs(rpc, queue, state, options)) ids.push(jobId);
  }
  let total = 0;
  let cursor: JobCursor | undefined;
  for (let more = ids?.length !== 0; more; more = ids ? ids.length > 0 : cursor !== undefined) {
    const request = ids
      ? { jobIds: ids.splice(0, maxIds), onlyState: state }
      : { state: state ?? JobState.DEAD, cursor };
    const step = await rpc.call(QueueAdminService.method.kickSelectedJobs, { queue, ...request }, callOptions(options));
    total += Number(step.kicked);
    cursor = step.cursor;
  }
  return total;
}

export async function purgeLane(
  rpc: Rpc,
  queue: string,
  lane: string,
  options: CallOptions & { reason?: string },
): Promise<number> {
  const request = { queue, lane: checkString("the lane", lane), reason: options.reason };
  let total = 0;
  let cursor: JobCursor | undefined;
  do {
    const step = await rpc.call(LaneService.method.purgeLane, { ...request, cursor }, callOptions(options));
    total += Number(step.removed);
    cursor = step.cursor;
  } while (cursor);
  return total;
}
