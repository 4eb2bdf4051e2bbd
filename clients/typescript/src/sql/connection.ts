import { invalid } from "../util/arguments.js";
import type { Dialect, Link, Query } from "./dialect.js";
import type { Gate } from "./gate.js";

/** A pool of pg, mysql2/promise or mariadb, or a single connection. */
export interface SqlDatabase {
  query(text: string, values?: string[]): PromiseLike<unknown>;
}

/** A database or transaction of Drizzle, or a client or transaction of Prisma. */
export type SqlOrm =
  | { execute(text: string): PromiseLike<unknown>; select: unknown; query?: unknown }
  | { $queryRawUnsafe(text: string): PromiseLike<unknown>; query?: unknown };

/** The transaction that an ORM gives its callback. */
export type OrmTransaction<Database> = Database extends { $queryRawUnsafe: unknown }
  ? Omit<Database, "$connect" | "$disconnect" | "$on" | "$extends">
  : Database extends { transaction(callback: (tx: infer Tx) => never): unknown }
    ? Tx
    : never;

/** The connection that a fenced transaction on `Database` gets. */
export type SqlConnection<Database extends SqlDatabase | SqlOrm> = Database extends {
  getConnection(): PromiseLike<infer C>;
}
  ? C
  : Database extends { totalCount: number }
    ? Pick<Database, "query">
    : Database;

/** The members of the drivers' pools and connections. Each has only some of them. */
interface Driver extends SqlDatabase {
  getConnection?(): Promise<Driver>;
  connect?(): Promise<Driver>;
  totalCount?: number;
  promise?: unknown;
  beginTransaction?: unknown;
  escapeIdentifier?: unknown;
  release?(destroy?: boolean): unknown;
  destroy?(): unknown;
  end?(): unknown;
  on?(event: "error", listener: () => void): unknown;
  off?(event: "error", listener: () => void): unknown;
}

/** A connection for one transaction. Disposing of it returns it to its pool. */
export interface Borrowed extends Link, AsyncDisposable {
  connection: SqlDatabase;
  discardIfPooled(): void;
}

export function checkDatabase(database: Driver): void {
  if (typeof database?.query !== "function") throw invalid("the database must be a pool or a connection");
  if (typeof database.promise === "function") throw invalid("the database must return promises; use mysql2/promise");
}

export function isPool(database: Driver): boolean {
  return typeof database.totalCount === "number" || typeof database.getConnection === "function";
}

/** Whether it belongs to pg, mysql2 or mariadb. */
export function isKnown(database: Driver): boolean {
  return isPool(database) || !!(database.beginTransaction || database.escapeIdentifier);
}

const wrongDialect =
  'the dialect does not fit the database; use "postgres" for PostgreSQL, and "mysql" for MariaDB and MySQL';

/** The objects of unknown drivers that have turned out to be single connections. */
const single = new WeakSet<Driver>();

/** A wrapper can hide a pool, which would run the statements of a transaction on different connections. */
async function requireSingle(connection: Driver, query: Query, dialect: Dialect): Promise<void> {
  if (isKnown(connection) || single.has(connection)) return;
  const [first, second] = await Promise.all([dialect.identify(query), dialect.identify(query)]);
  if (first === undefined || first !== second) {
    throw invalid("the database is not a single connection; pass the driver's pool itself, or a connection from it");
  }
  single.add(connection);
}

/** The connections with a transaction of a fence. Its rollback could otherwise end the next one. */
const inUse = new WeakSet<Driver>();

export async function borrow(database: Driver, dialect: Dialect): Promise<Borrowed> {
  const isPgPool = typeof database.totalCount === "number";
  const pooled = await (isPgPool ? database.connect?.() : database.getConnection?.());
  const connection = pooled ?? database;
  const query: Query = async (text, values) => {
    const pending = values ? connection.query(text, values) : connection.query(text);
    if (typeof pending?.then !== "function") throw invalid("the database's query method must return a promise");
    return await Promise.resolve(pending).catch((error) => {
      const isSyntaxError = error?.code === "42601" || error?.errno === 1064;
      throw isSyntaxError ? invalid(wrongDialect, error) : error;
    });
  };
  if (!pooled) await requireSingle(connection, query, dialect);
  if (inUse.has(connection)) throw invalid("the connection is already in a transaction of a fence; use a pool");
  inUse.add(connection);

  let broken = false;
  const discard = (): void => {
    broken = true;
  };
  // Without a listener, the idle timeout would crash the process. The next query reports the error.
  connection.on?.("error", discard);
  return {
    database,
    connection,
    query,
    discard,
    discardIfPooled() {
      if (pooled) discard();
    },
    async [Symbol.asyncDispose]() {
      inUse.delete(connection);
      if (!broken) {
        connection.off?.("error", discard);
        await pooled?.release?.();
      } else if (isPgPool) connection.release?.(true);
      else if (connection.destroy) connection.destroy();
      else await connection.end?.();
    },
  };
}

/** Returns a view of a connection that ends with the gate, as do the statements that it has prepared. */
export function lend(lent: object, gate: Gate, isStatement = false): object {
  return new Proxy(lent, {
    get(target, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== "function" || name in Object.prototype) return member;
      // A prepared statement can still be closed, or it would leak on the server.
      const isAllowed = isStatement && (name === "close" || name === "isClose");
      return (...args: unknown[]) => {
        const result = gate.pass<PromiseLike<unknown>>(() => Reflect.apply(member, target, args), isAllowed);
        if (name !== "prepare" || typeof result?.then !== "function") return result;
        return result.then((made) => (made && typeof made === "object" ? lend(made, gate, true) : made));
      };
    },
    set: (target, name, value) => Reflect.set(target, name, value),
  });
}
