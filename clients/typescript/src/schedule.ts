import { timestampDate } from "@bufbuild/protobuf/wkt";
import { hasReason } from "./errors.js";
import { Missed, ScheduleService } from "./gen/conclave/v1/schedule_pb.js";
import { type NewJob, toRequest } from "./new-job.js";
import { checkOptions, knownOptions } from "./options.js";
import { type CallOptions, callOptions, type Rpc } from "./rpc/rpc.js";
import { checkName, invalid } from "./util/arguments.js";

const { method } = ScheduleService;

export interface ScheduleDefinition extends CallOptions {
  /** Five fields as in crontab(5), or `@hourly`, `@every 90s` and the like. */
  cron: string;
  /** A name such as `Europe/Berlin`. Default: UTC. */
  timeZone?: string;
  /** From `queue.job(data)`. */
  job: NewJob;
  /** How many jobs are enqueued for the times that were missed during an outage. Default: `one`. */
  missed?: "one" | "all" | "none";
  /** Enqueue no job while an earlier one is unfinished. */
  noOverlap?: boolean;
}

export interface ScheduleInfo {
  cron: string;
  timeZone: string;
  queue: string;
  paused: boolean;
  /** The next times, up to ten. */
  next: Date[];
  last: Date | undefined;
  /** Why no job is enqueued, if something is wrong. */
  problem: string;
}

const policies = { one: Missed.UNSPECIFIED, all: Missed.ALL, none: Missed.NONE };

/** Makes the cluster enqueue a job at the times of a cron expression. */
export class Schedule {
  readonly name: string;
  readonly #rpc: Rpc;

  constructor(rpc: Rpc, name: string) {
    this.name = checkName("the name of a schedule", name);
    this.#rpc = rpc;
  }

  /** Creates or replaces the schedule, and returns its next times. */
  async set(definition: ScheduleDefinition): Promise<Date[]> {
    checkOptions("schedule.set", definition, knownOptions.schedule);
    const { cron, timeZone, job, noOverlap } = definition;
    const missed = policies[definition.missed ?? "one"];
    if (missed === undefined) throw invalid('missed must be "one", "all" or "none"');
    if (!job?.queue) throw invalid("job must be the result of queue.job(data)");
    const schedule = {
      name: this.name,
      cron: checkName("cron", cron),
      timeZone,
      job: toRequest(job),
      missed,
      noOverlap,
    };
    const { next } = await this.#rpc.call(method.createSchedule, { schedule, replace: true }, callOptions(definition));
    return next.map(timestampDate);
  }

  /** Returns the schedule, if it exists. */
  async get(options: CallOptions = {}): Promise<ScheduleInfo | undefined> {
    checkOptions("schedule.get", options, knownOptions.call);
    const found = await ifExists(this.#rpc.call(method.getSchedule, { name: this.name }, callOptions(options)));
    if (!found?.schedule) return undefined;
    const { cron, timeZone, job, paused, next, last, problem } = found.schedule;
    const times = { next: next.map(timestampDate), last: last && timestampDate(last) };
    return { cron, timeZone, queue: job?.queue ?? "", paused, problem, ...times };
  }

  async pause(options: CallOptions = {}): Promise<void> {
    checkOptions("schedule.pause", options, knownOptions.call);
    await this.#rpc.call(method.pauseSchedule, { name: this.name }, callOptions(options));
  }

  async resume(options: CallOptions = {}): Promise<void> {
    checkOptions("schedule.resume", options, knownOptions.call);
    await this.#rpc.call(method.pauseSchedule, { name: this.name, resume: true }, callOptions(options));
  }

  /** Enqueues the job now, and returns its ID. */
  async trigger(options: CallOptions = {}): Promise<bigint> {
    checkOptions("schedule.trigger", options, knownOptions.call);
    return (await this.#rpc.call(method.runSchedule, { name: this.name }, callOptions(options))).jobId;
  }

  /** Deletes the schedule but not its jobs, and reports whether it existed. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    checkOptions("schedule.delete", options, knownOptions.call);
    const deleted = await ifExists(this.#rpc.call(method.deleteSchedule, { name: this.name }, callOptions(options)));
    return deleted !== undefined;
  }
}

async function ifExists<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (hasReason(error, "SCHEDULE_NOT_FOUND")) return undefined;
    throw error;
  }
}
