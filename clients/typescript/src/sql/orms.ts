// Drizzle and Prisma are recognized by their methods, so that the client depends on neither.

import { AsyncLocalStorage } from "node:async_hooks";
import { invalid } from "../util/arguments.js";
import { checkDatabase, isPool, type SqlDatabase, transactionEnded } from "./connection.js";
import { advanceRounds, type Dialect, type Query } from "./dialect.js";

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

/** Prisma would end a transaction after 5 s, while it still waits for a paused holder. */
export function advanceOptions(orm: Orm, idleMs: number): object | undefined {
  return orm.$queryRawUnsafe && { timeout: Math.min(Math.ceil(advanceRounds * idleMs) + 5000, 2 ** 31 - 1) };
}

/** The fenced callback that is running, with the session of Drizzle that it must not use. */
const running = new AsyncLocalStorage<{ outer?: object }>();
/** Takes the callback's place while the fence itself ends a transaction. */
const ending = {};
const guarded = new WeakSet<object>();

/** Runs `check` before each statement of a session of Drizzle, which has no hook for that. */
function guard(session: object, check: (sql?: string) => void): void {
  if (guarded.has(session)) return;
  guarded.add(session);
  precede(session, "transaction", check);
  const prepare = Reflect.get(session, "prepareQuery");
  Reflect.set(session, "prepareQuery", (query: { sql?: string }, ...rest: unknown[]) => {
    check(query.sql);
    const prepared: object = prepare.call(session, query, ...rest);
    for (const name of ["execute", "all", "iterator"]) precede(prepared, name, () => check(query.sql));
    return prepared;
  });
}

function precede(target: object, name: string, check: () => void): void {
  const method = Reflect.get(target, name);
  if (typeof method !== "function") return;
  Reflect.set(target, name, (...args: unknown[]) => {
    check();
    return Reflect.apply(method, target, args);
  });
}

/** pg reports a closed connection as an event, which would crash the process. The next query fails too. */
function survive(): void {}

export function surviveEviction(tx: unknown): void {
  const orm = asOrm(tx);
  const client = orm ? orm.session?.client : (tx as Partial<NodeJS.EventEmitter>);
  const isPg = client && "escapeIdentifier" in client;
  if (isPg && !client.listeners?.("error").includes(survive)) client.on?.("error", survive);
}

/** Ends the transaction before Drizzle does, which would return the connection to its pool with the fence's settings. */
async function endAfter<T>(work: Promise<T>, tx: Orm, dialect: Dialect): Promise<T> {
  const query: Query = (text) => running.run(ending, queryOf(tx, dialect), text);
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

/** Runs a transaction of the ORM. */
export async function transact<T>(
  orm: Orm,
  dialect: Dialect,
  options: object | undefined,
  body: (tx: Orm) => Promise<T>,
): Promise<T> {
  if (orm.$queryRawUnsafe) return orm.$transaction(body, options);
  const outer = orm.session;
  if (typeof outer?.client === "object" && !isPool(outer.client)) {
    throw invalid("Drizzle needs a pool, because on one connection `db` and `tx` cannot be told apart");
  }
  let failure: { error: unknown } | undefined;
  let committed: { value: T } | undefined;
  const scope: { outer?: object } = {};
  const callback = async (tx: Orm): Promise<T> => {
    surviveEviction(tx);
    if (outer && tx.session && tx.session !== outer) {
      scope.outer = outer;
      // Work can outlive the callback, and its statements would be committed without a fence.
      guard(tx.session, (sql) => {
        const isEnd = sql === "commit" || sql === "rollback" || running.getStore() === ending;
        if (!scope.outer && !isEnd) throw transactionEnded();
      });
      guard(outer, () => {
        if (running.getStore()?.outer === outer) throw invalid("`db` is not fenced; use the callback's `tx`");
      });
    }
    try {
      const work = body(tx).finally(() => {
        scope.outer = undefined;
      });
      if (dialect.probe) return await work;
      committed = { value: await endAfter(work, tx, dialect) };
      return committed.value;
    } catch (error) {
      failure = { error };
      throw error;
    }
  };
  return await running
    .run(scope, () => orm.transaction(callback, options))
    .catch((error) => {
      if (committed) return committed.value; // an error would invite a retry
      throw failure ? failure.error : error; // Drizzle would report the failed rollback on a closed connection instead
    });
}
