import { InvalidArgumentError } from "../errors.js";
import { invalid } from "../util/arguments.js";

/** The limit for one transaction. */
export const maxHolds = 64;
/** How often a successor waits for the idle timeout before it gives up. */
export const advanceRounds = 5;

/** Runs a statement. All values are hexadecimal, so they need no escaping. */
export type Query = (text: string, values?: string[]) => Promise<unknown>;

/** The content of a row of conclave_fence. */
export interface Row {
  origin: string;
  token: bigint;
}

/** The row that a holder expects, with its key. */
export interface Stamp extends Row {
  id: bigint;
  name: string;
}

/** A connection on which the fence itself begins and ends a transaction. */
export interface Link {
  /** The pool or connection that the application has passed. */
  database: object;
  query: Query;
  /** Closes the connection at the end, so that nobody can commit its transaction later. */
  discard(): void;
}

/** The statements of one database. Integers are sent and read as text, because drivers round large ones. */
export interface Dialect {
  name: "postgres" | "mysql";
  /** Returns the first column of the first row. */
  value(query: Query, text: string): Promise<string | undefined>;
  literal(text: string): string;
  /** Returns a value that identifies the connection. */
  identify(query: Query): Promise<string | undefined>;
  /** Begins a transaction, or throws a `NestedError`. It also locks and returns the rows. */
  begin(link: Link, idleMs: number, stamps: Stamp[]): Promise<(Row | undefined)[]>;
  /** Commits, unless the transaction that `begin` started has ended. */
  commit(link: Link): Promise<unknown>;
  rollback(link: Link): Promise<unknown>;
  /** Raises the row's token. After the idle timeout, it ends the transactions of earlier holders. */
  advance(query: Query, idleMs: number, stamp: Stamp): Promise<void>;
  /** Locks and returns a row in a transaction that the fence did not begin. */
  lock(query: Query, idleMs: number, stamp: Stamp): Promise<Row | undefined>;
  /** Prepares such a transaction so that the fence notices an early end. */
  watch(query: Query, idleMs: number): Promise<unknown>;
  /**
   * Rejects if a watched transaction has ended. It is absent if `watch` changes the connection's settings: the fence
   * must then end the transaction with `commit` or `rollback`, which restore them.
   */
  probe?(query: Query): Promise<unknown>;
  requireTransaction(query: Query): Promise<unknown>;
  /** Inserts into the outbox, unless the connection is in autocommit mode. */
  addJob(query: Query, columns: string[]): Promise<void>;
}

const nested = "the connection is already in a transaction; commit or roll it back first, or use a pool";

/** The connection behind `query` has a transaction that the fence did not begin. */
export class NestedError extends InvalidArgumentError {
  readonly query: Query;

  constructor(query: Query) {
    super("INVALID_ARGUMENT", nested);
    this.query = query;
  }
}

export function ended(cause: unknown): Error {
  const message = "the fenced transaction was ended or aborted inside its callback, so the fence cannot commit it";
  return new InvalidArgumentError("INVALID_ARGUMENT", message, { cause });
}

/** Returns the first column of the first row, whether rows are arrays or objects. */
export function firstValue(value: unknown): string | undefined {
  if (typeof value === "string" || Buffer.isBuffer(value)) return value.toString();
  return typeof value === "object" && value ? firstValue(Object.values(value)[0]) : undefined;
}

export function parseRow(text: string | undefined): Row | undefined {
  if (text === undefined) return undefined;
  const space = text.indexOf(" ");
  return { token: BigInt(text.slice(0, space)), origin: text.slice(space + 1) };
}

export function noTransaction(cause: unknown): Error {
  return invalid("this needs a transaction, but the connection is in autocommit mode; begin one first", cause);
}

/** Looks for PostgreSQL's SQLSTATE or MySQL's error number, also where an ORM has wrapped the error. */
export function hasCode(error: unknown, wanted: string | number): boolean {
  if (typeof error !== "object" || !error) return false;
  const { code, errno, originalCode, cause, meta, driverAdapterError } = error as Record<string, unknown>;
  return [code, errno, originalCode].includes(wanted) || hasCode(cause ?? meta ?? driverAdapterError, wanted);
}

export function hex(data: string | Uint8Array): string {
  return Buffer.from(data).toString("hex");
}

/** Returns the row as the transaction's snapshot has it, without a lock. */
export async function peek(dialect: Dialect, query: Query, id: bigint): Promise<Row | undefined> {
  const text = `SELECT CONCAT(token, ' ', origin) AS fence FROM conclave_fence WHERE id = ${id}`;
  return parseRow(await dialect.value(query, text));
}

/** Whether recording a token would change what was found. */
export function follows(row: Row, found: Row | undefined): boolean {
  return !found || (found.origin === row.origin && found.token < row.token);
}
