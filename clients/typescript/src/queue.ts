import { type Codec, codecFor, type QueueFormat } from "./codecs.js";
import { hasReason } from "./errors.js";
import { JobState, QueueService, type QueueStats as StatsMessage } from "./gen/conclave/v1/queue_pb.js";
import type { JobHandler } from "./job.js";
import { fencesOf, type WriteOptions } from "./keys.js";
import type { Leases } from "./lease/leases.js";
import { type JobOptions, type NewJob, newJob, withHeaders } from "./new-job.js";
import { knownOptions } from "./options.js";
import {
  type Lane,
  listLanes,
  type PauseOptions,
  type PolicyOptions,
  pauseQueue,
  type QueueFlow,
  resumeQueue,
  setPolicy,
  toFlow,
} from "./queue-flow.js";
import { type CallOptions, callOptions } from "./rpc/rpc.js";
import { txn } from "./txn.js";
import { checkName, toInt64 } from "./util/arguments.js";
import { bytesOf, textOf } from "./values.js";
import { Worker, type WorkOptions } from "./worker.js";

export type { JobOptions, QueueFormat };

export interface EnqueueOptions extends JobOptions, WriteOptions {}

export interface Enqueued {
  id: bigint;
  /** Whether an unfinished job has the `dedupId`. `id` is then that job's. */
  duplicate: boolean;
}

/** The number of jobs in each state. */
export type QueueStats = Record<"ready" | "delayed" | "blocked" | "claimed" | "dead", number>;

/** The state of a job. */
export interface JobInfo<T> {
  id: bigint;
  state: keyof QueueStats | "done";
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

/** A job queue with at-least-once delivery. `T` is the type of the jobs' data, and is not validated. */
export class Queue<T> {
  readonly name: string;
  readonly #leases: Leases;
  readonly #codec: Codec;

  constructor(leases: Leases, name: string, format: QueueFormat) {
    this.#codec = codecFor(format);
    this.name = checkName("the name of a queue", name);
    this.#leases = leases;
  }

  /** Adds a job, and creates the queue if necessary. */
  async enqueue(data: T, options: EnqueueOptions = {}): Promise<Enqueued> {
    this.#leases.rpc.options.check("enqueue", options, knownOptions.enqueue);
    const { rpc } = this.#leases;
    const job = newJob(rpc.options, this.name, this.#codec, data, options);
    const guards = fencesOf(options);
    if (guards.length === 0) {
      const request = withHeaders(job, rpc.jobHeaders);
      const { jobId, duplicate } = await rpc.call(QueueService.method.enqueue, request, callOptions(options));
      return { id: jobId, duplicate };
    }
    const { results } = await txn(rpc, { ...callOptions(options), guards, success: [{ enqueue: job }] });
    const { id, duplicate } = results[0] as Enqueued;
    return { id, duplicate };
  }

  /** Describes a job for a transaction or a schedule. It sends nothing. */
  job(data: T, options: JobOptions = {}): NewJob {
    this.#leases.rpc.options.check("queue.job", options, knownOptions.job);
    return newJob(this.#leases.rpc.options, this.name, this.#codec, data, options);
  }

  /**
   * Calls `handler` for each job, and continues after outages. It resolves after the signal has aborted or the
   * client has closed, and rejects if it cannot continue, for example without permission, or with the reason
   * `HANDLERS_ABANDONED` if too many handlers ignore their signals.
   */
  async work(handler: JobHandler<T>, options: WorkOptions = {}): Promise<void> {
    this.#leases.rpc.options.check("work", options, knownOptions.work);
    await this.#leases.delayClose(new Worker(this.#leases, this.name, this.#codec, handler, options).run());
  }

  /** Returns a job, if it exists. A finished job exists only while it is retained. */
  async get(id: bigint | number, options: CallOptions = {}): Promise<JobInfo<T> | undefined> {
    const { rpc } = this.#leases;
    rpc.options.check("queue.get", options, knownOptions.call);
    const { job } = await rpc
      .call(QueueService.method.getJob, { queue: this.name, jobId: toInt64("id", id) }, callOptions(options))
      .catch((error) => {
        if (hasReason(error, "JOB_NOT_FOUND", "QUEUE_NOT_FOUND")) return { job: undefined };
        throw error;
      });
    if (!job) return undefined;
    const rounded = (): void => rpc.log.warn(`job ${id} has an integer that is too large for a number`);
    return {
      id: job.jobId,
      state: JobState[job.state].toLowerCase() as JobInfo<T>["state"],
      data: this.#codec.decode(job.body, rounded) as T,
      attempt: job.attempt,
      note: job.note,
      result: textOf(job.result),
      resultBytes: bytesOf(job.result),
      stack: job.stack,
    };
  }

  /** Changes the given limits for all workers, and keeps the others. It ends no pause, and needs `admin`. */
  set(options: PolicyOptions): Promise<void> {
    return setPolicy(this.#leases.rpc, this.name, options);
  }

  /** Stops all claims. Running jobs continue, and jobs can still be enqueued. */
  pause(options: PauseOptions = {}): Promise<void> {
    return pauseQueue(this.#leases.rpc, this.name, options);
  }

  resume(options: CallOptions = {}): Promise<void> {
    return resumeQueue(this.#leases.rpc, this.name, options);
  }

  /** Returns the lanes that have a ready or claimed job, by name. */
  lanes(options: CallOptions = {}): Promise<Lane[]> {
    return listLanes(this.#leases.rpc, this.name, options);
  }

  /** Returns the limits and the pause. */
  async flow(options: CallOptions = {}): Promise<QueueFlow> {
    this.#leases.rpc.options.check("queue.flow", options, knownOptions.call);
    return toFlow(await this.#read(options));
  }

  async stats(options: CallOptions = {}): Promise<QueueStats> {
    this.#leases.rpc.options.check("stats", options, knownOptions.call);
    const stats = await this.#read(options);
    const count = (state: keyof QueueStats): number => Number(stats?.[state] ?? 0);
    return {
      ready: count("ready"),
      delayed: count("delayed"),
      blocked: count("blocked"),
      claimed: count("claimed"),
      dead: count("dead"),
    };
  }

  async #read(options: CallOptions): Promise<StatsMessage | undefined> {
    const { stats } = await this.#leases.rpc
      .call(QueueService.method.getQueue, { queue: this.name }, callOptions(options))
      .catch((error) => {
        if (hasReason(error, "QUEUE_NOT_FOUND")) return { stats: undefined };
        throw error;
      });
    return stats;
  }
}
