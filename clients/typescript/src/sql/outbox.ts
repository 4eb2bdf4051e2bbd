import { create, toJsonString } from "@bufbuild/protobuf";
import { codecFor, type QueueFormat } from "../codecs.js";
import { resolveLogger } from "../config.js";
import { EnqueueRequestSchema } from "../gen/conclave/v1/queue_pb.js";
import { checkJob } from "../job-limits.js";
import { Log } from "../log.js";
import { checkHook, type JobHeaders, type JobOptions, type JobRequest, newJob } from "../new-job.js";
import type { Observer } from "../observer.js";
import { checkOptions, knownOptions } from "../options.js";
import { type JobHooks, sending } from "../produce.js";
import { checkObserver, Telemetry } from "../telemetry.js";
import { checkName, invalid } from "../util/arguments.js";
import { bytesOf } from "../values.js";
import type { SqlDatabase, SqlOrm } from "./connection.js";
import { type Dialect, hex } from "./dialect.js";
import { dialectNamed } from "./dialects.js";
import { queryOf } from "./orms.js";

export interface SqlOutboxOptions {
  /** As for the client. */
  jobHeaders?: JobHeaders;
  /** As for the client. Its `conclave.job.send` ends with the insertion of the row. */
  observer?: Observer;
}

export interface OutboxJobOptions extends JobOptions {
  /** How the data is encoded, as for a queue. Default: "json". */
  format?: QueueFormat;
}

/** The server's limit. It is checked here, so that the application can still roll back. */
const maxBody = 1 << 20;

/**
 * Adds jobs that are enqueued exactly once if a database transaction commits. It does not use a client. The
 * database needs the tables and the relay of docs/outbox.md.
 */
export class SqlOutbox {
  readonly #dialect: Dialect;
  readonly #hooks: JobHooks;

  /** The dialect is "postgres" for pg, and "mysql" for mysql2/promise and mariadb. */
  constructor(dialect: "postgres" | "mysql", options: SqlOutboxOptions = {}) {
    this.#dialect = dialectNamed(dialect);
    checkOptions("SqlOutbox", options, knownOptions.outbox);
    const observer = checkObserver(options.observer);
    const telemetry = observer && new Telemetry(observer, new Log(resolveLogger(undefined)));
    this.#hooks = { jobHeaders: checkHook(options.jobHeaders), telemetry };
  }

  /** Inserts a job in the open transaction of a connection, Drizzle or Prisma, unless the server would reject it. */
  async add(
    connection: SqlDatabase | SqlOrm,
    queue: string,
    data: unknown,
    options: OutboxJobOptions = {},
  ): Promise<void> {
    const query = queryOf(connection, this.#dialect);
    checkOptions("outbox.add", options, knownOptions.outboxJob);
    const job = newJob(checkName("the name of a queue", queue), codecFor(options.format), data, options);
    await sending(this.#hooks, (withHeaders) => this.#insert(query, withHeaders(job)));
  }

  async #insert(query: ReturnType<typeof queryOf>, job: JobRequest): Promise<void> {
    const request = create(EnqueueRequestSchema, job);
    checkJob(request);
    const body = bytesOf(request.body);
    if (body.length > maxBody) {
      throw invalid(
        `the body has ${body.length} bytes, and the limit is ${maxBody}; store it elsewhere, and enqueue a reference`,
      );
    }
    const rest = toJsonString(EnqueueRequestSchema, { ...request, queue: "", body: undefined });
    await this.#dialect.addJob(query, [request.queue, body, rest].map(hex));
  }
}
