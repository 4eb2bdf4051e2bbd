import { type Codec, codecFor, type QueueFormat } from "./codecs.js";
import { hasReason } from "./errors.js";
import {
  type JobDetails,
  type JobEnd,
  type JobSelector,
  type JobStateName,
  select,
  toDetails,
  toEnd,
  type WaitOptions,
  waitForJob,
} from "./follow.js";
import { LaneService } from "./gen/conclave/v1/lane_pb.js";
import { QueueService, type QueueStats as StatsMessage } from "./gen/conclave/v1/queue_pb.js";
import type { JobHandler } from "./job.js";
import type { WriteOptions } from "./keys.js";
import { WaitScope } from "./lease/enclosing.js";
import type { Leases } from "./lease/leases.js";
import { type JobOptions, type NewJob, newJob } from "./new-job.js";
import { checkOptions, knownOptions } from "./options.js";
import { type Enqueued, send, sendAll, sending } from "./produce.js";
import { type KickOptions, kickJobs, listJobs, purgeLane } from "./queue-admin.js";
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
import { checkName, checkSignal, checkString, invalid } from "./util/arguments.js";
import { Worker, type WorkOptions } from "./worker.js";

export type { JobOptions, QueueFormat };

export interface EnqueueOptions extends JobOptions, WriteOptions {}

/** The number of jobs in each state. */
export type QueueStats = Record<"ready" | "delayed" | "blocked" | "claimed" | "dead", number>;

export interface CancelOptions extends CallOptions {
  /** For the job's handler, and for those who wait for it. */
  reason?: string;
}

/** A job queue with at-least-once delivery. `T` and `R` are the types of data and results, and are not validated. */
export class Queue<T, R = unknown> {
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
    checkOptions("enqueue", options, knownOptions.enqueue);
    const { rpc } = this.#leases;
    const job = newJob(this.name, this.#codec, data, options);
    const [added] = await sending(rpc, (withHeaders) => send(rpc, [withHeaders(job)], options));
    return added as Enqueued;
  }

  /**
   * Adds jobs in order. Up to 128 jobs or 1 MiB are one commit, and `timeoutMs` applies to each commit. A failure
   * after the first one is a `PartlyEnqueuedError`.
   */
  async enqueueMany(jobs: Iterable<{ data: T } & JobOptions>, options: WriteOptions = {}): Promise<Enqueued[]> {
    const { rpc } = this.#leases;
    checkOptions("enqueueMany", options, knownOptions.write);
    const requests = [...jobs].map((job) => {
      if (job?.data === undefined) throw invalid("each job must be an object with its data and options: { data, ... }");
      const { data, ...own } = job;
      return this.job(data, own);
    });
    return await sending(rpc, (withHeaders) => {
      const batch = requests.map((job, position) => withHeaders(job, position > 0));
      return sendAll(rpc, batch, options);
    });
  }

  /** Describes a job for a transaction or a schedule. It sends nothing. */
  job(data: T, options: JobOptions = {}): NewJob {
    checkOptions("queue.job", options, knownOptions.job);
    return newJob(this.name, this.#codec, data, options);
  }

  /**
   * Calls `handler` for each job, and continues after outages. It resolves after the signal has aborted or the
   * client has closed, and rejects if it cannot continue, for example without permission, or with the reason
   * `HANDLERS_ABANDONED` if too many handlers ignore their signals.
   */
  async work(handler: JobHandler<T, R>, options: WorkOptions = {}): Promise<void> {
    checkOptions("work", options, knownOptions.work);
    await this.#leases.delayClose(new Worker(this.#leases, this.name, this.#codec, handler, options).run());
  }

  /** Returns a job, if it exists. A finished job exists only while it is retained. */
  async get(id: JobSelector, options: CallOptions = {}): Promise<JobDetails<T, R> | undefined> {
    const { rpc } = this.#leases;
    checkOptions("queue.get", options, knownOptions.call);
    const { job } = await rpc
      .call(QueueService.method.getJob, select(this.name, id), callOptions(options))
      .catch((error) => {
        if (hasReason(error, "JOB_NOT_FOUND", "QUEUE_NOT_FOUND")) return { job: undefined };
        throw error;
      });
    return job && toDetails(this.#codec, job);
  }

  /** Waits for a job to end, across failovers. A job that did not succeed is no error, so check the outcome. */
  async wait(id: JobSelector, options: WaitOptions = {}): Promise<JobEnd<T, R>> {
    const { rpc } = this.#leases;
    checkOptions("queue.wait", options, knownOptions.wait);
    using signal = new WaitScope(checkSignal(options.signal));
    return toEnd(this.#codec, await waitForJob(rpc, select(this.name, id), options, signal));
  }

  /**
   * Removes a job and signals its handler. It resolves to false if there is no such job. A deduplication ID selects
   * only an unfinished or dead job. A job's ID needs the admin permission.
   */
  async cancel(id: JobSelector, options: CancelOptions = {}): Promise<boolean> {
    const { rpc } = this.#leases;
    checkOptions("queue.cancel", options, knownOptions.cancel);
    try {
      await rpc.call(
        QueueService.method.cancelJob,
        { ...select(this.name, id), reason: options.reason },
        callOptions(options),
      );
      return true;
    } catch (error) {
      if (hasReason(error, "JOB_NOT_FOUND")) return false;
      throw error;
    }
  }

  /** Yields all jobs in a state. It reads them in pages, so it may miss one that changes its state meanwhile. */
  async *jobs(state: JobStateName = "ready", options: CallOptions = {}): AsyncGenerator<JobDetails<T, R>, void> {
    checkOptions("queue.jobs", options, knownOptions.call);
    for await (const job of listJobs(this.#leases.rpc, this.name, state, options)) yield toDetails(this.#codec, job);
  }

  /** Makes all dead jobs ready, or the selected ones, and returns how many. It needs `admin`. */
  async kick(options: KickOptions = {}): Promise<number> {
    checkOptions("queue.kick", options, knownOptions.kick);
    return await kickJobs(this.#leases.rpc, this.name, options);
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

  /** Stops the claims of one lane until `resumeLane`. */
  async pauseLane(lane: string, options: CallOptions = {}): Promise<void> {
    checkOptions("queue.pauseLane", options, knownOptions.call);
    const request = { queue: this.name, lane: checkString("the lane", lane) };
    await this.#leases.rpc.call(LaneService.method.pauseLane, request, callOptions(options));
  }

  async resumeLane(lane: string, options: CallOptions = {}): Promise<void> {
    checkOptions("queue.resumeLane", options, knownOptions.call);
    const request = { queue: this.name, lane: checkString("the lane", lane) };
    await this.#leases.rpc.call(LaneService.method.resumeLane, request, callOptions(options));
  }

  /** Removes the unclaimed jobs of a lane, and returns how many. */
  async purgeLane(lane: string, options: CancelOptions = {}): Promise<number> {
    checkOptions("queue.purgeLane", options, knownOptions.cancel);
    return await purgeLane(this.#leases.rpc, this.name, lane, options);
  }

  /** Returns the lanes that are paused or have a ready or claimed job, by name. */
  lanes(options: CallOptions = {}): Promise<Lane[]> {
    return listLanes(this.#leases.rpc, this.name, options);
  }

  /** Returns the limits and the pause. */
  async flow(options: CallOptions = {}): Promise<QueueFlow> {
    checkOptions("queue.flow", options, knownOptions.call);
    return toFlow(await this.#read(options));
  }

  async stats(options: CallOptions = {}): Promise<QueueStats> {
    checkOptions("stats", options, knownOptions.call);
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
