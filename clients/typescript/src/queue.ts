import { type Codec, codecs, type QueueFormat } from "./codecs.js";
import { hasReason } from "./errors.js";
import { QueueService } from "./gen/conclave/v1/queue_pb.js";
import type { JobHandler, NewJob } from "./job.js";
import { fencesOf, type WriteOptions } from "./keys.js";
import type { Leases } from "./lease/leases.js";
import { knownOptions } from "./options.js";
import { type CallOptions, callOptions } from "./rpc/rpc.js";
import { txn } from "./txn.js";
import { checkName, invalid, optionalDuration } from "./util/arguments.js";
import { toValue } from "./values.js";
import { Worker, type WorkOptions } from "./worker.js";

export type { QueueFormat };

export interface JobOptions {
  /** The highest is claimed first; from -1000 to 1000. Default: 0. */
  priority?: number;
  delayMs?: number;
  /** The jobs of a group run one at a time, in order. */
  group?: string;
  /** No second job is added while one with this ID is unfinished. */
  dedupId?: string;
  /** After this many failures, the job is dead-lettered. Default: 10. */
  maxAttempts?: number;
  /** The delay after a failure, which doubles each time. Default: from 1 s up to 1 min. */
  backoff?: { initialMs?: number; maxMs?: number };
  /** How long the finished job can still be read. */
  retainMs?: number;
  headers?: Record<string, string>;
}

export interface EnqueueOptions extends JobOptions, WriteOptions {}

export interface Enqueued {
  id: bigint;
  /** Whether an unfinished job has the `dedupId`. `id` is then that job's. */
  duplicate: boolean;
}

/** The number of jobs in each state. */
export type QueueStats = Record<"ready" | "delayed" | "blocked" | "claimed" | "dead", number>;

/** A job queue with at-least-once delivery. `T` is the type of the jobs' data, and is not validated. */
export class Queue<T> {
  readonly name: string;
  readonly #leases: Leases;
  readonly #codec: Codec;

  constructor(leases: Leases, name: string, format: QueueFormat) {
    if (!Object.hasOwn(codecs, format)) throw invalid('format must be "json", "text" or "bytes"');
    this.name = checkName("the name of a queue", name);
    this.#leases = leases;
    this.#codec = codecs[format];
  }

  /** Adds a job, and creates the queue if necessary. */
  async enqueue(data: T, options: EnqueueOptions = {}): Promise<Enqueued> {
    this.#leases.rpc.options.check("enqueue", options, knownOptions.enqueue);
    const { rpc } = this.#leases;
    const job = this.#job(data, options);
    const guards = fencesOf(options);
    if (guards.length === 0) {
      const { jobId, duplicate } = await rpc.call(QueueService.method.enqueue, job, callOptions(options));
      return { id: jobId, duplicate };
    }
    const { results } = await txn(rpc, { ...callOptions(options), guards, success: [{ enqueue: job }] });
    const { id, duplicate } = results[0] as Enqueued;
    return { id, duplicate };
  }

  /** Describes a job for a transaction or a schedule. It sends nothing. */
  job(data: T, options: JobOptions = {}): NewJob {
    this.#leases.rpc.options.check("queue.job", options, knownOptions.job);
    return this.#job(data, options);
  }

  #job(data: T, options: JobOptions): NewJob {
    this.#leases.rpc.options.check("backoff", options.backoff, knownOptions.backoff);
    const { priority, group, dedupId, maxAttempts, backoff, headers } = options;
    return {
      queue: this.name,
      body: toValue(this.#codec.encode(data)),
      priority,
      group,
      dedupId,
      maxAttempts,
      headers,
      delay: optionalDuration("delayMs", options.delayMs),
      retain: optionalDuration("retainMs", options.retainMs),
      backoff: backoff && {
        initial: optionalDuration("backoff.initialMs", backoff.initialMs),
        max: optionalDuration("backoff.maxMs", backoff.maxMs),
      },
    };
  }

  /**
   * Calls `handler` for each job, and continues after outages. It resolves after the signal has aborted or the
   * client has closed, and rejects if it cannot continue, for example without permission.
   */
  async work(handler: JobHandler<T>, options: WorkOptions = {}): Promise<void> {
    this.#leases.rpc.options.check("work", options, knownOptions.work);
    await this.#leases.delayClose(new Worker(this.#leases, this.name, this.#codec, handler, options).run());
  }

  async stats(options: CallOptions = {}): Promise<QueueStats> {
    this.#leases.rpc.options.check("stats", options, knownOptions.call);
    const { stats } = await this.#leases.rpc
      .call(QueueService.method.getQueue, { queue: this.name }, callOptions(options))
      .catch((error) => {
        if (hasReason(error, "QUEUE_NOT_FOUND")) return { stats: undefined };
        throw error;
      });
    const count = (state: keyof QueueStats): number => Number(stats?.[state] ?? 0);
    return {
      ready: count("ready"),
      delayed: count("delayed"),
      blocked: count("blocked"),
      claimed: count("claimed"),
      dead: count("dead"),
    };
  }
}
