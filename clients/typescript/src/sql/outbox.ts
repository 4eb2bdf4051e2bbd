import { create, toJsonString } from "@bufbuild/protobuf";
import { codecFor, type QueueFormat } from "../codecs.js";
import { EnqueueRequestSchema } from "../gen/conclave/v1/queue_pb.js";
import { checkHook, type JobHeaders, type JobOptions, newJob, withHeaders } from "../new-job.js";
import { knownOptions, processOptions } from "../options.js";
import { checkName, invalid } from "../util/arguments.js";
import { bytesOf } from "../values.js";
import { checkDatabase, isPool, type SqlDatabase } from "./connection.js";

export interface SqlOutboxOptions {
  /** As for the client. */
  jobHeaders?: JobHeaders;
}

export interface OutboxJobOptions extends JobOptions {
  /** How the data is encoded, as for a queue. Default: "json". */
  format?: QueueFormat;
}

/** The server's limit. It is checked here, so that the application can still roll back. */
const maxBody = 1 << 20;

/** Values are sent as hexadecimal, which needs no escaping in any SQL mode or character set. */
const values = {
  postgres: "(convert_from(decode($1, 'hex'), 'UTF8'), decode($2, 'hex'), convert_from(decode($3, 'hex'), 'UTF8'))",
  mysql: "(CONVERT(UNHEX(?) USING utf8mb4), UNHEX(?), CONVERT(UNHEX(?) USING utf8mb4))",
};

/**
 * Adds jobs that are enqueued exactly once if a database transaction commits. It does not use a client. The
 * database needs the tables and the relay of docs/outbox.md.
 */
export class SqlOutbox {
  readonly #insert: string;
  readonly #jobHeaders: JobHeaders | undefined;

  /** The dialect is "postgres" for pg, and "mysql" for mysql2/promise and mariadb. */
  constructor(dialect: "postgres" | "mysql", options: SqlOutboxOptions = {}) {
    if (!Object.hasOwn(values, dialect)) throw invalid(`unknown dialect "${dialect}"; use "postgres" or "mysql"`);
    processOptions.check("SqlOutbox", options, knownOptions.outbox);
    this.#insert = `INSERT INTO conclave_outbox (queue, body, options) VALUES ${values[dialect]}`;
    this.#jobHeaders = checkHook(options.jobHeaders);
  }

  /** Inserts a job in the open transaction of a connection. */
  async add(connection: SqlDatabase, queue: string, data: unknown, options: OutboxJobOptions = {}): Promise<void> {
    checkDatabase(connection);
    if (isPool(connection)) throw invalid("a pool has no transaction; pass the connection of your transaction");
    processOptions.check("outbox.add", options, knownOptions.outboxJob);
    const job = newJob(
      processOptions,
      checkName("the name of a queue", queue),
      codecFor(options.format),
      data,
      options,
    );
    const request = create(EnqueueRequestSchema, withHeaders(job, this.#jobHeaders));
    const body = bytesOf(request.body);
    if (body.length > maxBody) {
      throw invalid(
        `the body has ${body.length} bytes, and the limit is ${maxBody}; store it elsewhere, and enqueue a reference`,
      );
    }
    const rest = toJsonString(EnqueueRequestSchema, { ...request, queue: "", body: undefined });
    const columns = [Buffer.from(queue), Buffer.from(body), Buffer.from(rest)];
    await connection.query(
      this.#insert,
      columns.map((column) => column.toString("hex")),
    );
  }
}
