import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { hasReason } from "./errors.js";
import { HeldBy, type QueueStats } from "./gen/conclave/v1/queue_pb.js";
import { QueueFlowService } from "./gen/conclave/v1/queueflow_pb.js";
import { checkOptions, knownOptions } from "./options.js";
import { type Rate, toRate } from "./rate.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { checkMs, optionalDuration, toInt64 } from "./util/arguments.js";

const { method } = QueueFlowService;
const pageSize = 1000;

/** What a queue does with jobs that have ended. */
export interface Retention {
  /** How long a done job is kept, unless it has its own `retainMs`. */
  retainDoneMs?: number;
  /** How long the jobs that die from now on are kept. Default: until they are kicked or removed. */
  expireDeadMs?: number;
}

/** The limits of a queue. An absent one is kept, and 0 removes one. */
export interface PolicyOptions extends CallOptions, Retention {
  /** The most claimed jobs, for all workers together. */
  maxRunning?: number;
  /** The most claimed jobs of each lane. It does not apply to jobs without a lane. */
  maxRunningPerLane?: number;
  /** Each claim of a job takes one token. */
  rate?: Rate | 0;
  /** The time limit of each attempt, for jobs without their own. */
  jobTimeoutMs?: number;
}

export interface PauseOptions extends CallOptions {
  reason?: string;
  /** Default: until `resume`. */
  durationMs?: number;
}

/** The number of jobs in a lane. The name is empty for the jobs without one. */
export interface Lane {
  name: string;
  ready: number;
  claimed: number;
  paused?: true;
}

/** The limits and the pause of a queue. 0 is no limit. */
export interface QueueFlow extends Required<Omit<PolicyOptions, keyof CallOptions | keyof Retention>>, Retention {
  /** Absent unless the queue is paused. A pause until `resume` has no `resumesInMs`. */
  pause?: { reason: string; resumesInMs?: number };
  /** What holds the ready jobs back, if anything does. The pause can be that of their lanes. */
  heldBy?: "pause" | "maxRunning" | "maxRunningPerLane" | "rate" | "space";
}

const heldBy: Record<HeldBy, QueueFlow["heldBy"]> = {
  [HeldBy.UNSPECIFIED]: undefined,
  [HeldBy.PAUSE]: "pause",
  [HeldBy.MAX_RUNNING]: "maxRunning",
  [HeldBy.MAX_RUNNING_PER_LANE]: "maxRunningPerLane",
  [HeldBy.RATE]: "rate",
  [HeldBy.LANE_PAUSE]: "pause",
  [HeldBy.SPACE]: "space",
};

export function toFlow(stats: QueueStats | undefined): QueueFlow {
  const { policy, pause } = stats ?? {};
  const rate = policy?.rate;
  return {
    maxRunning: Number(policy?.maxRunning ?? 0),
    maxRunningPerLane: Number(policy?.maxRunningPerLane ?? 0),
    rate: rate?.tokens
      ? {
          tokens: Number(rate.tokens),
          periodMs: rate.period && durationMs(rate.period),
          burst: Number(rate.burst || rate.tokens),
        }
      : 0,
    jobTimeoutMs: policy?.jobTimeout ? durationMs(policy.jobTimeout) : 0,
    ...(policy?.retainDone && { retainDoneMs: durationMs(policy.retainDone) }),
    ...(policy?.expireDead && { expireDeadMs: durationMs(policy.expireDead) }),
    pause: pause && { reason: pause.reason, resumesInMs: pause.resumesIn && durationMs(pause.resumesIn) },
    heldBy: stats && heldBy[stats.heldBy],
  };
}

export async function setPolicy(rpc: Rpc, queue: string, options: PolicyOptions): Promise<void> {
  checkOptions("queue.set", options, knownOptions.policy);
  const { rate } = options;
  if (rate) checkOptions("a rate", rate, knownOptions.rate);
  const count = (name: "maxRunning" | "maxRunningPerLane"): bigint | undefined =>
    options[name] === undefined ? undefined : toInt64(name, options[name]);
  const request = {
    queue,
    maxRunning: count("maxRunning"),
    maxRunningPerLane: count("maxRunningPerLane"),
    rate: rate === 0 ? {} : rate && toRate(rate),
    jobTimeout: optionalDuration("jobTimeoutMs", options.jobTimeoutMs),
    retainDone: optionalDuration("retainDoneMs", options.retainDoneMs),
    expireDead: optionalDuration("expireDeadMs", options.expireDeadMs),
  };
  await rpc.call(method.setQueuePolicy, request, callOptions(options));
}

export async function pauseQueue(rpc: Rpc, queue: string, options: PauseOptions): Promise<void> {
  checkOptions("queue.pause", options, knownOptions.pause);
  const { reason, durationMs: ms } = options;
  const duration = ms === undefined ? undefined : durationFromMs(checkMs("durationMs", ms, 1));
  await rpc.call(method.pauseQueue, { queue, reason, duration }, callOptions(options));
}

export async function resumeQueue(rpc: Rpc, queue: string, options: CallOptions): Promise<void> {
  checkOptions("queue.resume", options, knownOptions.call);
  await rpc.call(method.resumeQueue, { queue }, callOptions(options));
}

export async function listLanes(rpc: Rpc, queue: string, options: CallOptions): Promise<Lane[]> {
  checkOptions("queue.lanes", options, knownOptions.call);
  const all: Lane[] = [];
  for (;;) {
    const request = { queue, after: all.at(-1)?.name, limit: pageSize };
    const { lanes, more } = await rpc.call(method.listLanes, request, callOptions(options)).catch((error) => {
      if (hasReason(error, "QUEUE_NOT_FOUND")) return { lanes: [], more: false };
      throw error;
    });
    all.push(
      ...lanes.map(({ lane, ready, claimed, paused }) => ({
        name: lane,
        ready: Number(ready),
        claimed: Number(claimed),
        ...(paused && { paused }),
      })),
    );
    if (!more) return all;
  }
}
