// Drizzle and Prisma are recognized by their methods, so that the client depends on neither.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Log } from "../log.js";
import { onAbort } from "../util/abort.js";
import { invalid } from "../util/arguments.js";
import { guardPool, guardPostgresJs, rejectBypass, unsupported } from "./bypass.js";
import { checkDatabase, isKnown, isPool, type SqlDatabase, type SqlOrm } from "./connection.js";
import type { Dialect, Query } from "./dialect.js";
import { Gate, transactionEnded } from "./gate.js";

type Options = { timeout?: number } | undefined;
type Body<T> = (query: Query, tx: Orm) => Promise<T>;
type Transact = <T>(callback: (tx: Orm) => Promise<T>, options?: object) => Promise<T>;

/** The members of both ORMs. Each has only some of them. */
interface Orm {
  execute(text: string): PromiseLike<unknown>;
  select?: unknown;
  transaction: Transact;
  rollback?: unknown;
  session?: { client?: SqlDatabase & Partial<NodeJS.EventEmitter> & { destroy?(): void } };
  $queryRawUnsafe?(text: string): PromiseLike<unknown>;
  $transaction: Transact;
  $connect?: unknown;
  _requestHandler?: object;
  _engine?: object;
  _engineConfig?: { adapter?: { adapterName?: string }; transactionOptions?: Options };
}

export function asOrm(database: unknown): Orm | undefined {
  const orm = database as Orm | undefined;
  return orm?.$queryRawUnsafe || (orm?.select && typeof orm.execute === "function") ? orm : undefined;
}

export function isTransaction(orm: Orm): boolean {
  return orm.$queryRawUnsafe ? !orm.$connect : orm.rollback !== undefined;
}

/** Returns the function that runs statements in the application's transaction. */
export function queryOf(tx: unknown, dialect: Dialect): Query {
  const orm = asOrm(tx);
  if (!orm) {
    const connection = tx as SqlDatabase;
    checkDatabase(connection);
    if (isPool(connection)) throw invalid("a pool has no transaction; pass the connection of your transaction");
    return async (text, values) => (values ? connection.query(text, values) : connection.query(text));
  }
  if (!isTransaction(orm)) throw invalid("this is not a transaction; pass the `tx` that your callback gets");
  if (orm.$queryRawUnsafe && dialect.name !== "postgres") throw invalid("Prisma is supported only with PostgreSQL");
  return async (text, values) => {
    let next = 0;
    const statement = values ? text.replace(/\$\d|\?/g, () => `'${values[next++]}'`) : text;
    const result = await (orm.$queryRawUnsafe ? orm.$queryRawUnsafe(statement) : orm.execute(statement));
    return dialect.name === "postgres" && Array.isArray(result) ? { rows: result } : result;
  };
}

const tested = ["NodePgSession", "PostgresJsSession", "MySql2Session", "@prisma/adapter-pg"];

function driverOf({ session, _engineConfig: config }: Orm): string {
  const drizzle = session && Reflect.get(session.constructor, Symbol.for("drizzle:entityKind"));
  return drizzle ?? config?.adapter?.adapterName;
}

export function warnIfUntested(database: SqlDatabase | SqlOrm, log: Log | undefined): void {
  const orm = asOrm(database);
  if (!(orm ? tested.includes(driverOf(orm)) : isKnown(database as SqlDatabase))) {
    log?.warnOnce("the SQL fence is not tested with this driver, which may commit after a rollback");
  }
}

/** The transactions that a fence has begun. */
const begun = new WeakSet<Orm>();

/** Prisma and postgres.js can send statements after their transaction has ended, unless a gate stops them. */
export function requireCheckable(tx: SqlDatabase | SqlOrm): void {
  const orm = asOrm(tx);
  if (orm && !begun.has(orm) && (orm.$queryRawUnsafe || driverOf(orm) === "PostgresJsSession")) {
    throw invalid("`check` cannot fence a transaction of Prisma or postgres.js; replace it by `fence.transaction`");
  }
}

/** Returns the objects through which statements reach a database outside its transactions, and guards its pool. */
export function entrancesOf(database: SqlDatabase | SqlOrm): object[] {
  const orm = asOrm(database);
  const driver = orm ? orm.session?.client : (database as SqlDatabase);
  const own = orm?.$queryRawUnsafe ? orm._requestHandler : orm?.session;
  return [...(own ? [own] : []), ...(driver ? guardDriver(driver) : [])];
}

function guardDriver(driver: SqlDatabase): object[] {
  if (typeof driver === "function" && "unsafe" in driver) return guardPostgresJs(driver);
  if (!isPool(driver)) return [];
  // mysql2 wraps a pool with callbacks, which is Drizzle's `$client`. That calls its own `getConnection` at any time.
  const inner = Reflect.get(driver, "pool");
  return [guardPool(driver), ...(inner?.promise ? [guardPool(inner, ["query", "execute"])] : [])];
}

/** The fenced transaction. `isOwn` marks the fence's queries. */
const running = new AsyncLocalStorage<{ gate: Gate; isOwn?: boolean }>();
const guarded = new WeakSet<object>();

/** Wraps a private method, because neither ORM has a hook that sees all statements. */
function wrap<A>(target: object | undefined, name: string, around: (call: (a?: A) => object, a: A) => unknown): void {
  const method = target && Reflect.get(target, name);
  if (!target || typeof method !== "function") throw unsupported(name);
  Reflect.set(target, name, (a: A, ...rest: unknown[]) => around((b = a) => method.call(target, b, ...rest), a));
}

/** pg reports a closed connection as an event, which would crash the process. The next query fails too. */
function survive(): void {}

export function surviveEviction(tx: unknown): void {
  const orm = asOrm(tx);
  const client = orm ? orm.session?.client : (tx as Partial<NodeJS.EventEmitter>);
  const isPg = client && "escapeIdentifier" in client;
  if (isPg && !client.listeners?.("error").includes(survive)) client.on?.("error", survive);
}

/** Runs a transaction of the ORM. It ends after the callback's operations, and this returns after the callback. */
export function transact<T>(orm: Orm, dialect: Dialect, options: Options, gate: Gate, body: Body<T>): Promise<T> {
  const begin = orm.$queryRawUnsafe ? inPrisma<T> : inDrizzle<T>;
  const noted: Body<T> = (query, tx) => {
    begun.add(tx);
    return body(query, tx);
  };
  return running.run({ gate }, begin, orm, dialect, options, gate, noted).finally(() => gate.end());
}

function ownQuery(tx: Orm, dialect: Dialect, gate: Gate): Query {
  return (text, values) => running.run({ gate, isOwn: true }, queryOf(tx, dialect), text, values);
}

/** The gates of Prisma's open transactions by their IDs, for each client. */
const prismaGates = new WeakMap<object, Map<unknown, Gate>>();

function guardPrisma({ _requestHandler: handler = {}, _engine: engine }: Orm): Map<unknown, Gate> {
  const gates = prismaGates.get(handler) ?? new Map<unknown, Gate>();
  if (prismaGates.has(handler)) return gates;
  wrap<{ transaction?: { id?: unknown } }>(handler, "request", async (send, { transaction: { id } = {} }) => {
    const scope = running.getStore();
    if (scope?.isOwn && id && !gates.has(id)) {
      gates.set(id, scope.gate);
      onAbort(scope.gate.ended, () => gates.delete(id)); // Prisma then rejects the ID itself
    }
    const gate = gates.get(id);
    if (gate) return gate.pass(send, scope?.isOwn);
    const isLate = typeof id === "string" && scope?.gate.ended.aborted;
    if (!isLate) rejectBypass(handler, "prisma");
    return send();
  });
  // `$disconnect` rolls back all transactions.
  wrap(engine, "stop", (stop) => Promise.all([...gates.values()].map((gate) => gate.close())).then(() => stop()));
  prismaGates.set(handler, gates);
  return gates;
}

/** The fence enforces the timeout, because Prisma would roll back between the statements of a nested write. */
async function inPrisma<T>(orm: Orm, dialect: Dialect, options: Options, gate: Gate, body: Body<T>): Promise<T> {
  const [gates, config] = [guardPrisma(orm), orm._engineConfig];
  if (!config?.transactionOptions?.timeout) throw unsupported("transactionOptions");
  gate.timeoutMs = options?.timeout ?? config.transactionOptions.timeout;
  let query: Query;
  const callback = async (tx: Orm): Promise<T> => {
    query = ownQuery(tx, dialect, gate);
    const value = await running.run({ gate }, body, query, tx).catch(async (error) => {
      // Beside an unfinished nested transaction, Prisma can roll back only the savepoint, and then commit.
      await query("ROLLBACK AND CHAIN").catch(() => {}); // it fails only if the transaction has ended
      throw error;
    });
    if (![...gates.values()].includes(gate)) throw unsupported("request");
    return value;
  };
  return orm.$transaction(callback, { ...options, timeout: 2 ** 31 - 1 }).catch(async (error) => {
    if (!gate.hasExpired) throw error;
    await gate.end();
    // Applications recognize a timeout by the class and code of Prisma's error for a closed transaction.
    const closed = await query("SELECT 1").catch((reason: Error) => reason);
    throw Object.assign(closed as Error, { message: `the transaction exceeded its timeout of ${gate.timeoutMs} ms` });
  });
}

/** Lets `admit` start or reject each statement of a session of Drizzle. */
function guardSession(session: object, admit: (start: () => object, sql?: string) => object): void {
  if (guarded.has(session)) return;
  wrap(session, "transaction", (start) => admit(start));
  wrap<{ sql?: string }>(session, "prepareQuery", (prepare, { sql }) => {
    const prepared = admit(prepare, sql);
    for (const name of ["execute", "all", "iterator"]) {
      if (name === "execute" || name in prepared) wrap(prepared, name, (start) => admit(start, sql));
    }
    return prepared;
  });
  guarded.add(session);
}

/** After a callback, postgres.js 3 sends its rollback even if another transaction has the connection by then. */
const never = (): Promise<never> => new Promise(() => {});

/** Guards a transaction of Drizzle and its savepoints, which with postgres.js have their own sessions. */
function guardDrizzle(tx: Orm, gate: Gate): Orm {
  if (!tx.session?.client) throw unsupported("session.client");
  const isEnd = (sql?: string) => sql === "commit" || sql === "rollback";
  guardSession(tx.session, (start, sql) => gate.pass(start, isEnd(sql) || running.getStore()?.isOwn));
  wrap<(tx: Orm) => unknown>(tx, "transaction", async (nest, callback) => {
    if (!gate.isOpen) throw transactionEnded();
    const savepoint = new Gate();
    const run = (inner: Orm) => savepoint.run(() => callback(guardDrizzle(inner, gate)));
    const result = nest((inner) => run(inner).finally(() => gate.isOpen || never()));
    return gate.unlessEnded(result as Promise<unknown>).finally(() => savepoint.end());
  });
  return tx;
}

/** Ends the transaction before Drizzle does, which would return the connection to its pool with the fence's settings. */
async function endAfter<T>(work: Promise<T>, tx: Orm, dialect: Dialect, query: Query): Promise<T> {
  const link = { database: tx, query, discard: () => tx.session?.client?.destroy?.() };
  try {
    const value = await work;
    await dialect.commit(link);
    return value;
  } catch (error) {
    await dialect.rollback(link).catch(link.discard);
    throw error;
  }
}

async function inDrizzle<T>(orm: Orm, dialect: Dialect, options: Options, gate: Gate, body: Body<T>): Promise<T> {
  const outer = orm.session;
  if (!outer?.client) throw unsupported("session.client");
  if (typeof outer.client === "object" && !isPool(outer.client)) {
    throw invalid("Drizzle needs a pool, because on one connection `db` and `tx` cannot be told apart");
  }
  let failure: { error: unknown } | undefined;
  let committed: { value: T } | undefined;
  const callback = async (tx: Orm): Promise<T> => {
    try {
      surviveEviction(guardDrizzle(tx, gate));
      const query = ownQuery(tx, dialect, gate);
      const work = running.run({ gate }, body, query, tx);
      if (dialect.probe) return await work;
      committed = { value: await endAfter(work, tx, dialect, query) };
      return committed.value;
    } catch (error) {
      failure = { error };
      if (gate.ended.aborted) await never();
      throw error;
    }
  };
  guardSession(outer, (start) => {
    rejectBypass(outer, "db");
    return start();
  });
  return orm.transaction(callback, options).catch((error) => {
    if (committed) return committed.value; // an error would invite a retry
    throw failure ? failure.error : error; // Drizzle would report the failed rollback on a closed connection instead
  });
}
