import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Codec } from "./codecs.js";
import type { EnqueueRequestSchema } from "./gen/conclave/v1/queue_pb.js";
import { checkOptions, knownOptions } from "./options.js";
import { checkFunction, defined, optionalDuration } from "./util/arguments.js";
import { toValue } from "./values.js";

export type JobRequest = MessageInitShape<typeof EnqueueRequestSchema>;

/** A job that has not been enqueued yet, for a transaction or a schedule. */
export type NewJob = JobRequest;

/** Returns a job as plain fields, so that the missing ones get their defaults. */
export function toRequest({ $typeName: _, ...fields }: NewJob): JobRequest {
  return fields;
}

export interface JobOptions {
  /** The highest is claimed first; from -1000 to 1000. Default: 0. */
  priority?: number;
  delayMs?: number;
  /** The jobs of a group run one at a time, in order. */
  group?: string;
  /** Each lane, such as a tenant, gets a fair share of the workers. */
  lane?: string;
  /** The time limit of each attempt, after which it fails and the job's signal aborts. Default: the queue's. */
  jobTimeoutMs?: number;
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

/** Adds headers, such as a trace context, to an empty object. It runs in the context of the call that adds a job. */
export type JobHeaders = (headers: Record<string, string>) => void;

export function newJob(queue: string, codec: Codec, data: unknown, options: JobOptions): JobRequest {
  checkOptions("backoff", options.backoff, knownOptions.backoff);
  const { priority, group, lane, dedupId, maxAttempts, backoff, headers } = options;
  const encoded = codec.encodeBody(data);
  return {
    queue,
    body: toValue(encoded.body),
    priority,
    group,
    lane,
    timeout: optionalDuration("jobTimeoutMs", options.jobTimeoutMs || undefined),
    dedupId,
    maxAttempts,
    headers: { ...defined(headers), ...encoded.headers },
    delay: optionalDuration("delayMs", options.delayMs),
    retain: optionalDuration("retainMs", options.retainMs),
    backoff: backoff && {
      initial: optionalDuration("backoff.initialMs", backoff.initialMs),
      max: optionalDuration("backoff.maxMs", backoff.maxMs),
    },
  };
}

export function checkHook(hook: JobHeaders | undefined): JobHeaders | undefined {
  if (hook !== undefined) checkFunction("jobHeaders", hook);
  return hook;
}
