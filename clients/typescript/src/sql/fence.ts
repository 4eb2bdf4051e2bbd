import { createHash } from "node:crypto";
import type { Term } from "../election.js";
import { afterStart, ConclaveError, LostError } from "../errors.js";
import { Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import { describeGrant } from "../lease/grants.js";
import type { Hold } from "../lock.js";
import { processOptions } from "../options.js";
import { Tenure } from "../tenure.js";
import { checkFunction, checkMs, invalid } from "../util/arguments.js";
import { type Borrowed, borrow, checkDatabase, lend, type SqlConnection, type SqlDatabase } from "./connection.js";
import { type Dialect, dialects, NestedError, type Row } from "./dialects.js";

/** The hold or term was lost, so the transaction was not started. */
export class StaleFenceError extends LostError {}

/** The database has a token of another namespace or cluster. The message says how to reset it. */
export class FenceOriginError extends ConclaveError {}

export interface SqlFenceOptions {
  /**
   * How long a transaction may be idle before the database closes its connection. This limits how long a
   * paused holder blocks its successor. Default: the TTL of the holder's session.
   */
  idleTimeoutMs?: number;
}

/** Below the largest idle timeout of both databases. */
const maxIdleMs = 24 * 24 * 3600 * 1000;

/** The holders that have recorded their token in some database. */
const advanced = new WeakSet<Tenure>();
/** The end of each holder's latest attempt to record its token. It never rejects. */
const advancing = new WeakMap<Tenure, Promise<unknown>>();

/**
 * Makes an SQL database reject the transactions of a former lock holder or leader. The database needs the
 * table conclave_fence, which docs/database.md defines.
 */
export class SqlFence<Database extends SqlDatabase> {
  readonly #database: Database;
  readonly #dialect: Dialect;
  readonly #idleMs: number | undefined;

  /** Takes a pool or a connection of pg ("postgres"), or of mysql2/promise or mariadb ("mysql"). */
  constructor(database: Database, dialect: "postgres" | "mysql", options: SqlFenceOptions = {}) {
    if (!Object.hasOwn(dialects, dialect)) throw invalid(`unknown dialect "${dialect}"; use "postgres" or "mysql"`);
    checkDatabase(database);
    this.#database = database;
    this.#dialect = dialects[dialect];
    processOptions.check("SqlFence", options, ["idleTimeoutMs"]);
    const { idleTimeoutMs } = options;
    if (idleTimeoutMs !== undefined) this.#idleMs = Math.min(checkMs("idleTimeoutMs", idleTimeoutMs, 1), maxIdleMs);
  }

  /**
   * Runs the callback in a fenced transaction, and commits it unless the callback throws or the hold is known to be
   * lost. The callback runs at most once. It must use only the connection that it gets, and must not end the
   * transaction. If the fence rejects the holder, this rejects with a `StaleFenceError` or a `FenceOriginError` instead.
   */
  async transaction<T>(
    hold: Hold | Term,
    callback: (connection: SqlConnection<Database>) => T | PromiseLike<T>,
  ): Promise<T> {
    if (!(hold instanceof Tenure)) throw invalid("only an exclusive hold or a term can be fenced");
    if (!hold.fencing.exclusive) {
      throw invalid(`the hold of "${hold.name}" is shared; only an exclusive hold or a term can be fenced`);
    }
    checkFunction("the callback", callback);
    const id = idOf(hold);
    // The second round records the token in another database, or after its row was deleted.
    for (const missing of [false, true]) {
      throwIfEnded(hold);
      if (missing || !advanced.has(hold)) await this.#advance(hold, id, missing);
      const outcome = await this.#run(hold, id, async ({ connection }, found) => {
        if (!isRowOf(hold, found)) return { found };
        const value = await lend(connection, (view) => callback(view as SqlConnection<Database>));
        throwIfLost(hold);
        return { value };
      });
      if ("value" in outcome) return outcome.value as T;
      await explain(hold, id, outcome.found);
    }
    throw new ConclaveError("INTERNAL", `the token of "${hold.name}" disappears from the table conclave_fence`);
  }

  /**
   * Records the token once. A second statement would wait for the holder's own transactions. So callers take turns,
   * and one that has found the token `missing` reads the row again.
   */
  #advance(hold: Tenure, id: bigint, missing: boolean): Promise<void> {
    const turn = Promise.resolve(advancing.get(hold)).then(async () => {
      throwIfEnded(hold);
      if (missing ? await this.#run(hold, id, async (_, found) => isRowOf(hold, found)) : advanced.has(hold)) return;
      const row = { origin: hold.namespace, token: hold.token };
      await this.#run(hold, undefined, ({ query }) => this.#dialect.advance(query, id, hold.name, row));
      advanced.add(hold);
    });
    advancing.set(hold, Promise.allSettled([turn]));
    return turn;
  }

  /** Runs a transaction with the idle timeout. With an ID, it first locks that row. */
  async #run<T>(
    hold: Tenure,
    id: bigint | undefined,
    body: (borrowed: Borrowed, found?: Row) => Promise<T>,
  ): Promise<T> {
    const dialect = this.#dialect;
    await using borrowed = await borrow(this.#database, dialect);
    try {
      const found = await dialect.begin(borrowed.query, this.#idleMs ?? hold.fencing.ttlMs, id);
      const result = await body(borrowed, found);
      await dialect.commit(borrowed.query);
      return result;
    } catch (error) {
      // The application's own transaction is not the fence's to roll back.
      if (error instanceof NestedError && error.query === borrowed.query) borrowed.discardIfPooled();
      else await dialect.rollback(borrowed.query).catch(borrowed.discard);
      throw error;
    }
  }
}

function isRowOf(hold: Tenure, row: Row | undefined): boolean {
  return row?.origin === hold.namespace && row.token === hold.token;
}

function idOf({ fencing: { key } }: Tenure): bigint {
  const kind = key.kind === Lost_Kind.ELECTION ? "election" : "mutex";
  return createHash("sha256").update(`${kind}\0${key.name}`).digest().readBigInt64BE();
}

function throwIfEnded(hold: Tenure): void {
  try {
    hold.check();
  } catch (cause) {
    if (!(cause instanceof LostError)) throw cause;
    throw new StaleFenceError(cause.reason, `the fencing token is stale: ${cause.message}`, { cause });
  }
}

/** Prevents a commit that the enclosing block would report as a loss. */
function throwIfLost(hold: Tenure): void {
  try {
    hold.check();
  } catch (cause) {
    if (!(cause instanceof LostError)) return; // after a release, the row lock still delays the successor
    const message = `the transaction was rolled back: ${cause.message}`;
    throw afterStart(new StaleFenceError(cause.reason, message, { cause }));
  }
}

/** Rejects, unless the holder is current and the database merely lacks its token. */
async function explain(hold: Tenure, id: bigint, found: Row | undefined): Promise<void> {
  const { namespace, token } = hold;
  const what = describeGrant(hold.fencing.key);
  try {
    // Only the server can tell a successor's token from that of another cluster.
    await hold.verify();
  } catch (cause) {
    throwIfEnded(hold);
    if (found?.origin !== namespace || found.token < token) throw cause;
    const message = `the fencing token is stale: the database has token ${found.token} for ${what}, and the holder has ${token}`;
    throw new StaleFenceError("STALE_TOKEN", message, { cause });
  }
  if (found && (found.origin !== namespace || found.token > token)) {
    const message = `the fence belongs to another namespace or cluster: ${what} is held with token ${token} of "${namespace}", but the database has token ${found.token} of "${found.origin}"; once all holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = ${id}`;
    throw new FenceOriginError("INVALID_ARGUMENT", message);
  }
}
