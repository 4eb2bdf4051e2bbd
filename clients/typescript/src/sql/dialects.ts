import { InvalidArgumentError, messageOf } from "../errors.js";
import { invalid } from "../util/arguments.js";

export type Query = (text: string, values?: string[]) => Promise<unknown>;

/** The content of a row of conclave_fence. */
export interface Row {
  origin: string;
  token: bigint;
}

/** The statements of one database. Integers are sent and read as text, because drivers round large ones. */
export interface Dialect {
  /** Returns a value that identifies the connection. */
  identify(query: Query): Promise<string | undefined>;
  /** Begins a transaction, or throws a `NestedError`. With an ID, it also locks and returns that row. */
  begin(query: Query, idleMs: number, id?: bigint): Promise<Row | undefined>;
  advance(query: Query, id: bigint, name: string, row: Row): Promise<unknown>;
  /** Commits, unless the transaction that `begin` started has ended. */
  commit(query: Query): Promise<unknown>;
  rollback(query: Query): Promise<unknown>;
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

function ended(cause: unknown): Error {
  const message = "the fenced transaction was ended or aborted inside its callback, so the fence cannot commit it";
  return new InvalidArgumentError("INVALID_ARGUMENT", message, { cause });
}

/** Returns the first column of the first row, whether rows are arrays or objects. */
function firstValue(value: unknown): string | undefined {
  if (typeof value === "string" || Buffer.isBuffer(value)) return value.toString();
  return typeof value === "object" && value ? firstValue(Object.values(value)[0]) : undefined;
}

function parseRow(text: string | undefined): Row | undefined {
  if (text === undefined) return undefined;
  const space = text.indexOf(" ");
  return { token: BigInt(text.slice(0, space)), origin: text.slice(space + 1) };
}

/** Returns the first value of each statement. */
function postgresValues(results: unknown): (string | undefined)[] {
  return ([results].flat() as { rows?: unknown }[]).map((result) => {
    if (!Array.isArray(result?.rows)) throw invalid('the dialect "postgres" needs a connection with the results of pg');
    return firstValue(result.rows);
  });
}

/**
 * Advancing and checking take two locks. The advisory lock is fair, whereas new FOR SHARE readers overtake a waiting
 * update. The row lock detects an update after the statement's snapshot.
 */
const postgres: Dialect = {
  identify: async (query) => postgresValues(await query("SELECT pg_backend_pid()::text"))[0],

  async begin(query, idleMs, id) {
    // The two times are equal only in the message that began the transaction.
    const isNew = "transaction_timestamp() = statement_timestamp()";
    let text = `BEGIN; SELECT set_config('idle_in_transaction_session_timeout', '${Math.ceil(idleMs)}', true) AS idle,
      set_config('conclave.fenced', 'true', true) AS fenced WHERE ${isNew}`;
    if (id !== undefined) {
      // The select list is evaluated before the row is locked, and costs less than a join.
      text += `; SELECT token || ' ' || origin AS fence, pg_advisory_xact_lock_shared(id) AS locked
        FROM conclave_fence WHERE id = ${id} AND ${isNew} FOR SHARE`;
    }
    const results = await query(text).catch((error) => {
      throw error?.code === "25P02" ? new NestedError(query) : error; // an aborted transaction is open too
    });
    const [, idle, row] = postgresValues(results);
    if (idle === undefined) throw new NestedError(query);
    return parseRow(row);
  },

  advance: (query, id, name, { origin, token }) =>
    query(
      `INSERT INTO conclave_fence (id, name, origin, token)
      SELECT $1::bigint, $2::text, $3::text, $4::bigint FROM pg_advisory_xact_lock($1::bigint)
      ON CONFLICT (id) DO UPDATE SET token = excluded.token
      WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token`,
      [`${id}`, name.replaceAll("\0", "\ufffd"), origin, `${token}`], // text cannot contain NUL
    ),

  // The setting is local, so the cast fails in any other transaction.
  commit: (query) =>
    query("SELECT current_setting('conclave.fenced')::boolean; COMMIT").catch((error) => {
      const gone = error?.code === "25P02" || (error?.code === "22P02" && messageOf(error).includes("boolean"));
      throw gone ? ended(error) : error;
    }),

  rollback: (query) => query("ROLLBACK"),
};

const restore = `/*M! ; IF @conclave_idle IS NOT NULL THEN
  SET idle_transaction_timeout = @conclave_idle, autocommit = @conclave_autocommit, @conclave_idle = NULL;
  END IF; END */`;

/**
 * Only MariaDB executes the text in comments that start with M!. Its compound statements save round trips.
 *
 * A deadlock or a DDL statement ends a transaction implicitly. The savepoint reveals that, and without autocommit
 * the statements after it can still be rolled back.
 */
const mysql: Dialect = {
  identify: async (query) => firstValue(await query("SELECT CAST(CONNECTION_ID() AS CHAR) AS `connection id`")),

  async begin(query, idleMs, id) {
    await query(`/*M! BEGIN NOT ATOMIC
      IF @@in_transaction THEN SIGNAL SQLSTATE '25001' SET MESSAGE_TEXT = '${nested}'; END IF;
      SET @conclave_idle = @@idle_transaction_timeout, @conclave_autocommit = @@autocommit;
      SET idle_transaction_timeout = ${Math.ceil(idleMs / 1000)}, autocommit = 0; */
      START TRANSACTION /*M! ; SAVEPOINT conclave_fence; END */`).catch((error) => {
      throw error?.sqlState === "25001" ? new NestedError(query) : error;
    });
    if (id === undefined) return undefined;
    const text = `SELECT CONCAT(token, ' ', origin) AS fence FROM conclave_fence WHERE id = ${id} LOCK IN SHARE MODE`;
    return parseRow(firstValue(await query(text)));
  },

  // Drivers escape parameters themselves. Hexadecimal is safe in every SQL mode and character set.
  advance: (query, id, name, { origin, token }) =>
    query(
      `INSERT INTO conclave_fence (id, name, origin, token) VALUES (${id}, CONVERT(UNHEX(?) USING utf8mb4), ?, ${token})
      ON DUPLICATE KEY UPDATE token = IF(origin = ?, GREATEST(token, ${token}), token)`,
      [Buffer.from(name).toString("hex"), origin, origin],
    ),

  commit: (query) =>
    query(`/*M! BEGIN NOT ATOMIC RELEASE SAVEPOINT conclave_fence; */ COMMIT ${restore}`).catch((error) => {
      throw error?.errno === 1305 ? ended(error) : error; // the savepoint does not exist
    }),

  rollback: (query) => query(`/*M! BEGIN NOT ATOMIC */ ROLLBACK ${restore}`),
};

export const dialects = { postgres, mysql };
