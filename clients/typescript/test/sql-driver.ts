// The TypeScript worker of the database tests; see test/clients/database/doc.go in the repository's root.

import { once } from "node:events";
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import * as mariadb from "mariadb";
import mysqlCallbacks from "mysql2";
import mysql from "mysql2/promise";
import pg from "pg";
import {
  Conclave,
  FenceOriginError,
  type Hold,
  type Partition,
  type SqlDatabase,
  SqlFence,
  SqlOutbox,
  StaleFenceError,
  type Term,
} from "../src/index.js";

interface Request {
  op: string;
  namespace: string;
  style: string;
  dialect: "postgres" | "mysql";
  database: string;
  port: number;
  idle: number;
  name: string;
  kind: string;
  ttl: number;
  text: string;
  unfenced: boolean;
  escape: boolean;
}

type Database = SqlDatabase & { end(): unknown };

const overlapping = 3;
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

let settings: Request;
let client: Conclave | undefined;
let database: Database;
let hold: Hold | Term | Partition;
let last: SqlDatabase;
let prepared: mariadb.Prepare;

/** Pools have one connection by default, so that a test sees the settings that the fence leaves behind. */
async function connect({ style, port, database }: Request, size = 1): Promise<Database> {
  const forPg = { host: "127.0.0.1", port, database, user: "postgres" };
  const forMysql = { ...forPg, user: "root" };
  switch (style) {
    case "pg pool":
      return new pg.Pool({ ...forPg, max: size });
    case "pg": {
      const connection = new pg.Client(forPg);
      await connection.connect();
      return connection;
    }
    case "pg wrapped":
    case "pg wrapped-pool": {
      const inner = style === "pg wrapped" ? new pg.Client(forPg) : new pg.Pool(forPg);
      if (inner instanceof pg.Client) await inner.connect();
      (inner as NodeJS.EventEmitter).on("error", () => {});
      return { query: (text, values) => inner.query(text, values), end: () => inner.end() };
    }
    case "mysql2 pool":
      return mysql.createPool({ ...forMysql, connectionLimit: size });
    case "mysql2":
      return mysql.createConnection({ ...forMysql, rowsAsArray: true });
    case "mysql2 callbacks":
      return mysqlCallbacks.createPool(forMysql) as unknown as Database;
    case "mariadb pool":
      return mariadb.createPool({ ...forMysql, connectionLimit: size });
    case "mariadb":
      return mariadb.createConnection(forMysql);
  }
  throw new Error(`unknown style ${style}`);
}

/** Compiles only if a callback gets the typed `query` of each driver. */
export async function typed(a: pg.Pool, b: mysql.Pool, c: mariadb.Pool): Promise<unknown[]> {
  return [
    await new SqlFence(a, "postgres").transaction(hold, async (tx) => (await tx.query("", [1])).rows),
    await new SqlFence(b, "mysql").transaction(hold, async (tx) => (await tx.execute("", [1]))[0]),
    await new SqlFence(c, "mysql").transaction(hold, (tx) => tx.batch("", [[1]])),
  ];
}

function fence(on: Database): SqlFence<Database> {
  return new SqlFence(on, settings.dialect, { idleTimeoutMs: settings.idle || undefined });
}

async function firstValue(connection: SqlDatabase, text: string): Promise<string> {
  const result = await connection.query(text);
  const [driver] = settings.style.split(" ");
  const rows =
    driver === "pg" ? (result as pg.QueryResult).rows : driver === "mysql2" ? (result as [unknown])[0] : result;
  return Array.isArray(rows) && rows.length > 0 ? String(Object.values(rows[0])[0]) : "";
}

function respond(value = "", error?: unknown): void {
  const kind = error instanceof StaleFenceError ? "stale" : error instanceof FenceOriginError ? "origin" : "";
  writeSync(1, `${JSON.stringify({ value, kind, error: error === undefined ? "" : String(error) })}\n`);
}

async function block(connection: SqlDatabase): Promise<void> {
  last = connection;
  respond();
  await serve(connection);
}

async function unfenced(): Promise<void> {
  await database.query("BEGIN");
  try {
    await block(database);
  } catch (error) {
    await database.query("ROLLBACK");
    throw error;
  }
  await database.query("COMMIT");
}

/** Holds a partition, whose call lasts until its signal. */
function own(name: string, ttlMs: number): Promise<bigint> {
  return new Promise((resolve, reject) => {
    const work = (partition: Partition): Promise<unknown> => {
      hold = partition;
      resolve(partition.token);
      return once(partition.signal, "abort");
    };
    client?.partitions(name, 1).runEach(work, { ttlMs }).catch(reject);
  });
}

function barrier(): () => Promise<void> {
  const waiting: (() => void)[] = [];
  return () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) === overlapping) for (const release of waiting) release();
    });
}

async function compete(): Promise<number> {
  const meet = barrier();
  let begun = 0;
  const enter = (): Promise<void> => {
    begun++;
    return meet();
  };
  await Promise.all(Array.from({ length: overlapping }, () => fence(database).transaction(hold, enter).catch(meet)));
  return begun;
}

async function overlap(): Promise<void> {
  const pooled = settings.style.endsWith(" pool");
  const databases = await Promise.all(Array.from({ length: pooled ? 1 : overlapping }, () => connect(settings, 3)));
  const meet = barrier();
  const on = (i: number): Database => databases[i % databases.length] as Database;
  await Promise.all(Array.from({ length: overlapping }, (_, i) => fence(on(i)).transaction(hold, meet)));
  await Promise.all(databases.map((each) => each.end()));
}

/** end_test.go describes this. */
async function race({ kind, text }: Request): Promise<void> {
  const writeTwice = async (tx: SqlDatabase & Partial<Pick<mariadb.Connection, "batch" | "execute">>) => {
    // The last two prepare the statement, and send it once the server has responded.
    const prepared = `${text} WHERE id = ?`;
    const calls = [() => tx.query(text), () => tx.execute?.(prepared, [1]), () => tx.batch?.(prepared, [[1], [1]])];
    for (const _ of [1, 2]) await Promise.allSettled(calls.map(async (call) => call()));
  };
  let work: Promise<void> | undefined;
  const callback = async (tx: SqlDatabase): Promise<void> => {
    if (kind === "fail") work = writeTwice(tx);
    respond();
    await lines.next();
    if (!work) return writeTwice(tx);
    respond();
    throw new Error("rolled back");
  };
  await fence(database)
    .transaction(hold, callback)
    .finally(() => work);
}

async function handle(request: Request, connection: SqlDatabase | undefined): Promise<unknown> {
  const { name, kind, ttl: ttlMs } = request;
  switch (request.op) {
    case "open":
      // There is none, or the test has ended it.
      await Promise.allSettled([client?.close(), (async () => database.end())()]);
      settings = request;
      client = new Conclave({ namespace: request.namespace });
      database = await connect(request);
      return;
    case "lock": {
      if (!client) throw new Error("not open");
      const options = { ttlMs, shared: kind === "shared", slots: kind === "semaphore" ? 2 : undefined };
      if (kind === "partition") return own(name, ttlMs);
      hold = await (kind === "election" ? client.election(name).campaign({ ttlMs }) : client.lock(name, options));
      return hold.token;
    }
    case "unlock":
      return (hold as Hold).release();
    case "await loss":
      return (
        hold.signal.aborted || new Promise((resolve) => hold.signal.addEventListener("abort", () => resolve(true)))
      );
    case "begin":
      return request.unfenced ? unfenced() : fence(database).transaction(hold, block);
    case "race":
      return race(request);
    case "overlap":
      return overlap();
    case "compete":
      return compete();
    case "enqueue": {
      const outbox = new SqlOutbox(settings.dialect, {
        jobHeaders: (headers) => Object.assign(headers, { hook: "hook", own: "hook", baggage: "b".repeat(5000) }),
      });
      const options = { priority: 5, group: "group", maxAttempts: 3, delayMs: 3_600_000, headers: { own: name } };
      return outbox.add(connection ?? database, name, Buffer.from(request.text, "hex"), {
        ...options,
        format: "bytes",
      });
    }
    case "prepare":
      prepared = await (connection as mariadb.Connection).prepare(request.text);
      return;
    case "execute":
      return prepared.execute([]);
    case "close":
      return prepared.close();
    case "bypass": {
      const pool = database as unknown as Record<string, ((text?: string) => unknown) | undefined>;
      const calls = [
        ...["query", "execute", "batch"].map((name) => pool[name]?.bind(pool, request.text)),
        ...["connect", "getConnection"].map((name) => pool[name]?.bind(pool)),
      ];
      return Promise.any(calls.filter((call) => call !== undefined).map(async (call) => call())).catch((all) => [
        ...new Set(all.errors.map(String)),
      ]);
    }
    case "late":
      return firstValue(last, request.text);
    case "sql":
      return firstValue(connection ?? database, request.text);
  }
  throw new Error(`unknown request ${request.op}`);
}

/** Handles requests until one ends the transaction. */
async function serve(connection?: SqlDatabase): Promise<void> {
  for (;;) {
    const line = await lines.next();
    if (line.done) process.exit(1);
    const request: Request = JSON.parse(line.value);
    if (request.op === "commit") return;
    if (request.op === "rollback") throw new Error("rolled back");
    try {
      respond(String((await handle(request, connection)) ?? ""));
    } catch (error) {
      if (request.escape) throw error;
      respond("", error);
    }
  }
}

await serve();
