// Support for the tests of an application: a temporary server, namespaces on it, and jobs.

import { type ChildProcessByStdio, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { promisify } from "node:util";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Conclave } from "./client.js";
import type { ClientOptions } from "./config.js";
import { createError, hasReason, messageOf } from "./errors.js";
import { LeaseService } from "./gen/conclave/v1/lease_pb.js";
import { MutexService } from "./gen/conclave/v1/mutex_pb.js";
import { NamespaceService } from "./gen/conclave/v1/namespace_pb.js";
import { sandboxes, testEndpoints } from "./isolation.js";
import { Job } from "./job.js";
import { Scope } from "./util/abort.js";
import { checkMs, invalid } from "./util/arguments.js";
import type { Data } from "./values.js";

/** Runs `conclave server --dev` until it is closed, or this process ends. */
export class TestServer implements AsyncDisposable {
  endpoint = "";
  /** The URL of the web console. */
  console = "";
  /** The program that it runs. */
  readonly binary: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;

  private constructor(binary: string) {
    this.binary = binary;
    this.#process = spawn(binary, ["server", "--dev", "--dev-control"], { stdio: ["pipe", "pipe", "inherit"] });
    this.#process.stdin.on("error", () => {}); // the missing response reports the exit
    this.#lines = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
  }

  /** `binary` is by default CONCLAVE_TEST_BINARY, or `conclave` in PATH. */
  static async start(binary = process.env.CONCLAVE_TEST_BINARY || "conclave"): Promise<TestServer> {
    const server = new TestServer(binary);
    await once(server.#process, "spawn").catch((cause) => {
      throw new Error(`cannot run ${binary}; add it to PATH, or set CONCLAVE_TEST_BINARY: ${messageOf(cause)}`);
    });
    server.endpoint = (await server.#response()).replace(/^\S+ +/, "");
    server.console = (await server.#response()).replace(/^\S+ +/, "");
    testEndpoints.add(server.endpoint);
    return server;
  }

  async #response(): Promise<string> {
    const { done, value } = await this.#lines.next();
    if (done) throw new Error("`conclave server --dev` has exited; see its standard error");
    return value;
  }

  /** Creates a namespace. */
  async sandbox(): Promise<Sandbox> {
    const namespace = `test-${randomUUID()}`;
    await using admin = new Conclave({ endpoints: this.endpoint }, {});
    await admin.api(NamespaceService).createNamespace({ name: namespace });
    return new Sandbox(this, namespace);
  }

  /** Moves the server's clock: delayed jobs become ready, schedules run, and shorter sessions expire. */
  async skip(ms: number): Promise<void> {
    this.#process.stdin.write(`skip ${checkMs("the time to skip", ms)}ms\n`);
    const response = await this.#response();
    if (response !== "ok") throw new Error(response);
  }

  /** Stops the server, and deletes its data. */
  async close(): Promise<void> {
    testEndpoints.delete(this.endpoint);
    for (const sandbox of sandboxes) if (sandbox.CONCLAVE_ENDPOINTS === this.endpoint) sandboxes.delete(sandbox);
    if (this.#process.kill()) await once(this.#process, "exit");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * A new namespace on a server, with a client. Use the server's `sandbox`. While it is open, it is the default of new
 * clients, and all calls of this process to another cluster fail.
 */
export class Sandbox implements AsyncDisposable {
  readonly server: TestServer;
  readonly namespace: string;
  readonly client: Conclave;
  /** The variables with which a client or the CLI uses the namespace. */
  readonly environment: Record<string, string>;
  readonly #admin: Conclave;
  readonly #clients: Conclave[] = [];

  constructor(server: TestServer, namespace: string) {
    this.server = server;
    this.namespace = namespace;
    this.environment = { CONCLAVE_ENDPOINTS: server.endpoint, CONCLAVE_NAMESPACE: namespace };
    for (const name of ["USER", "PASSWORD", "ID_TOKEN_FILE", "CACERT", "CERT", "KEY"]) {
      this.environment[`CONCLAVE_${name}`] = "";
    }
    this.environment.CONCLAVE_INSECURE_TRANSPORT = "true";
    this.#admin = this.connect();
    this.client = this.connect();
    sandboxes.add(this.environment);
  }

  /** Returns another client, which is closed with the sandbox. */
  connect(options: ClientOptions = {}): Conclave {
    const client = new Conclave(options, this.environment);
    this.#clients.push(client);
    return client;
  }

  /** Ends all sessions in the namespace, with their locks, terms, jobs and instances. */
  async loseSessions(): Promise<void> {
    const service = this.#admin.api(LeaseService);
    const ids: bigint[] = [];
    for (let more = true; more; ) {
      const page = await service.listLeases({ afterLeaseId: ids.at(-1) });
      ids.push(...page.leases.map(({ leaseId }) => leaseId));
      more = page.more;
    }
    for (const leaseId of ids) {
      await service.revokeLease({ leaseId }).catch((error) => {
        if (!hasReason(error, "LEASE_NOT_FOUND")) throw error;
      });
    }
  }

  /** Takes a lock from its holders, as an administrator would. */
  async breakLock(name: string): Promise<void> {
    await this.#admin.api(MutexService).breakMutex({ name, reason: "test", now: true });
  }

  /**
   * Moves the committed rows of a database's outbox to this namespace, and returns their number. It fails if a
   * row is not a valid job, or if the table belongs to a real relay.
   */
  async drainOutbox(databaseUrl: string): Promise<number> {
    const args = ["outbox", "relay", "--once", "--rebind", "--keep=0", "--name=sandbox", "--write-out=json"];
    const env = { ...process.env, ...this.environment, DATABASE_URL: databaseUrl };
    const { stdout, stderr } = await promisify(execFile)(this.server.binary, args, { env });
    process.stderr.write(stderr);
    return JSON.parse(stdout).rows;
  }

  /** Calls the server's `skip`, which affects all of its namespaces. */
  skip(ms: number): Promise<void> {
    return this.server.skip(ms);
  }

  /** Closes the clients, and deletes the namespace. */
  async close(): Promise<void> {
    sandboxes.delete(this.environment);
    const [admin, ...others] = this.#clients.splice(0);
    await using last = admin;
    await Promise.all(others.map((client) => client.close()));
    await last?.api(NamespaceService).deleteNamespace({ name: this.namespace });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export type TestJobOptions = Partial<
  Pick<Job<unknown>, "id" | "queue" | "attempt" | "maxAttempts" | "group" | "lane" | "headers" | "enqueued">
>;

/** A job for calling a handler without a server. It cannot guard a write, or be acked in a transaction. */
export class TestJob<T> extends Job<T> {
  /** What the handler has passed to `progress`. */
  readonly notes: string[];
  readonly #lifetime: Scope;
  readonly #claim: { result?: Data };

  constructor(data: T, options: TestJobOptions = {}) {
    const { id = 1n, queue = "test", attempt = 1, maxAttempts = 10, group = "", lane = "", headers = {} } = options;
    const enqueued = timestampFromDate(options.enqueued ?? new Date());
    const lifetime = new Scope();
    const notes: string[] = [];
    const claim = {
      job: { jobId: id, receipt: 1n, attempt, maxAttempts, group, lane, headers, enqueued },
      grant: { key: { name: queue } },
      lifetime,
      get held(): boolean {
        return !lifetime.aborted;
      },
      progress: async (note: string): Promise<void> => void notes.push(note),
      result: undefined,
    };
    super(claim, data);
    this.notes = notes;
    this.#lifetime = lifetime;
    this.#claim = claim;
  }

  override get guard(): Job<T>["guard"] {
    throw invalid(
      "a TestJob is unknown to the server, so it cannot guard a write or be acked in a transaction; enqueue a job in a sandbox, and run the handler with queue.work",
    );
  }

  /** What the handler has passed to `setResult`. */
  get result(): Data | undefined {
    return this.#claim.result;
  }

  /** Ends the claim, as if it had expired. */
  lose(): void {
    this.#lifetime.abort(createError("LOST", `job ${this.id} was lost (the test has ended its claim)`));
  }
}
