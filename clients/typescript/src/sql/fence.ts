import { createHash } from "node:crypto";
import type { Term } from "../election.js";
import { afterStart, ConclaveError, LostError, StaleFenceError } from "../errors.js";
import { Lost_Kind } from "../gen/conclave/v1/types_pb.js";
import { describeGrant } from "../lease/grants.js";
import type { Hold } from "../lock.js";
import { checkOptions } from "../options.js";
import { Partition } from "../share.js";
import { type SqlHolder, Tenure } from "../tenure.js";
import { checkFunction, checkMs, invalid } from "../util/arguments.js";
import { exempt, forbidding } from "./bypass.js";
import {
  borrow,
  checkDatabase,
  lend,
  type OrmTransaction,
  type SqlConnection,
  type SqlDatabase,
  type SqlOrm,
} from "./connection.js";
import { type Dialect, maxHolds, NestedError, peek, type Query, type Row, type Stamp } from "./dialect.js";
import { dialectNamed } from "./dialects.js";
import { Gate } from "./gate.js";
import {
  asOrm,
  entrancesOf,
  isTransaction,
  queryOf,
  requireCheckable,
  surviveEviction,
  transact,
  warnIfUntested,
} from "./orms.js";

/** The database has a token of another namespace or cluster. The message says how to reset it. */
export class FenceOriginError extends ConclaveError {}

export interface SqlFenceOptions {
  /**
   * How long a transaction may be idle before the database closes its connection. This limits how long a
   * paused holder blocks its successor. Default: the TTL of the holder's session.
   */
  idleTimeoutMs?: number;
}

type Holds = Hold | Term | Partition | readonly (Hold | Term | Partition)[];

/** The origin of a sandbox of any client. */
const sandbox = /^test-[0-9a-f-]{32,36}@\d+$/;

/** Below the largest idle timeout of both databases. */
const maxIdleMs = 24 * 24 * 3600 * 1000;

/** The holders that have recorded their token in some database. */
const advanced = new WeakSet<SqlHolder>();
/** The end of each holder's latest attempt to record its token. It never rejects. */
const advancing = new WeakMap<SqlHolder, Promise<unknown>>();

/**
 * Makes an SQL database reject the transactions of a former lock holder, leader or owner of a partition. The
 * database needs the table conclave_fence, which docs/database.md defines.
 */
export class SqlFence<Database extends SqlDatabase | SqlOrm> {
  readonly #database: Database;
  readonly #dialect: Dialect;
  readonly #idleMs: number | undefined;

  /** Takes a pool or a connection of pg, mysql2/promise or mariadb, a Drizzle database, or a Prisma client. */
  constructor(database: Database, dialect: "postgres" | "mysql", options: SqlFenceOptions = {}) {
    this.#dialect = dialectNamed(dialect);
    const orm = asOrm(database);
    if (!orm) checkDatabase(database as SqlDatabase);
    else if (isTransaction(orm)) throw invalid("pass the database, not a transaction; `check` fences an open one");
    this.#database = database;
    checkOptions("SqlFence", options, ["idleTimeoutMs"]);
    const { idleTimeoutMs } = options;
    if (idleTimeoutMs !== undefined) this.#idleMs = Math.min(checkMs("idleTimeoutMs", idleTimeoutMs, 1), maxIdleMs);
  }

  /** Runs the callback in a fenced transaction of Drizzle or Prisma, with that ORM's `options`. */
  transaction<T>(
    hold: [Database] extends [SqlDatabase] ? never : Holds,
    callback: (tx: OrmTransaction<Database>) => T | PromiseLike<T>,
    options?: object,
  ): Promise<T>;
  /**
   * Runs the callback in a fenced transaction, and commits it unless the callback throws or the hold is known to be
   * lost. The callback runs at most once. It must use only the connection that it gets, and must not end the
   * transaction. If the fence rejects the holder, this rejects with a `StaleFenceError` or a `FenceOriginError` instead.
   */
  transaction<T>(hold: Holds, callback: (connection: SqlConnection<Database>) => T | PromiseLike<T>): Promise<T>;
  async transaction<T>(hold: Holds, callback: (tx: never) => T | PromiseLike<T>, options?: object): Promise<T> {
    const holds = checkHolds(hold);
    checkFunction("the callback", callback);
    if (options && !asOrm(this.#database)) throw invalid("only the transaction of an ORM takes options");
    warnIfUntested(this.#database, holds[0]?.fencing.log);
    const guarded = forbidding(entrancesOf(this.#database));
    // The second round records the token in another database, or after its row was deleted.
    for (const trust of [true, false]) {
      for (const each of holds) await this.#advance(each, trust);
      const outcome = await this.#run(this.#idleOf(...holds), holds, options, async (_, tx, gate, rows) => {
        for (const [i, each] of holds.entries()) if (!isRowOf(each, rows[i])) return { rejected: each, found: rows[i] };
        const value = await gate.run(() => guarded(() => callback(tx as never)));
        holds.forEach(throwIfLost);
        return { value };
      });
      if (!outcome.rejected) return outcome.value as T;
      await explain(outcome.rejected, outcome.found);
    }
    throw new ConclaveError("INTERNAL", "the token disappears from the table conclave_fence");
  }

  /** Waits for the transactions of earlier holders, and records the token. Call it before you begin a transaction. */
  async advance(hold: Holds): Promise<void> {
    for (const each of checkHolds(hold)) await this.#advance(each, false);
  }

  /**
   * Fences the rest of a transaction that the caller has begun after `advance`. Roll back if this rejects. Reads
   * before it are not fenced. Call it again before the commit, to roll back after a known loss. It rejects the
   * transactions of Prisma and postgres.js, which need `transaction`.
   */
  async check(tx: SqlDatabase | SqlOrm, hold: Holds): Promise<void> {
    const [holds, dialect] = [checkHolds(hold), this.#dialect];
    const query = queryOf(tx, dialect);
    requireCheckable(tx);
    holds.forEach(throwIfEnded);
    warnIfUntested(tx, holds[0]?.fencing.log);
    surviveEviction(tx);
    await dialect.requireTransaction(query);
    for (const each of holds) {
      // A snapshot without the token may also lack the predecessor's last commit.
      let found = await peek(dialect, query, idOf(each));
      if (isRowOf(each, found)) found = await dialect.lock(query, this.#idleOf(each), stampOf(each));
      if (isRowOf(each, found)) continue;
      await explain(each, found);
      throw invalid(`the transaction's snapshot lacks the token of "${each.name}"; call \`advance\` before it begins`);
    }
  }

  #idleOf(...holds: SqlHolder[]): number {
    return this.#idleMs ?? Math.min(...holds.map((hold) => hold.fencing.ttlMs));
  }

  /**
   * Records the token. With `trust`, any earlier recording suffices. Callers take turns, because a second statement
   * would wait for the holder's own transactions.
   */
  async #advance(hold: SqlHolder, trust: boolean): Promise<void> {
    throwIfEnded(hold);
    if (trust && advanced.has(hold)) return;
    const [dialect, stamp, idleMs] = [this.#dialect, stampOf(hold), this.#idleOf(hold)];
    const read = () => this.#run(idleMs, [], undefined, (query) => peek(dialect, query, stamp.id));
    // Recording a group's token again would wait for the transactions of its other partitions.
    if ((advanced.has(hold) || hold.row === "group") && isRowOf(hold, await read())) return void advanced.add(hold);
    const turn = Promise.resolve(advancing.get(hold)).then(async () => {
      throwIfEnded(hold);
      if (advanced.has(hold)) {
        const found = trust ? stamp : await read();
        if (isRowOf(hold, found)) return;
        await explain(hold, found);
      }
      await this.#run(idleMs, [], undefined, async (query) => {
        if (sandbox.test(stamp.origin) && inherits(hold, await peek(dialect, query, stamp.id))) {
          const origin = dialect.literal(stamp.origin);
          await query(
            `UPDATE conclave_fence SET origin = ${origin}, token = 0 WHERE id = ${stamp.id} AND origin <> ${origin}`,
          );
        }
        await dialect.advance(query, idleMs, stamp);
      });
      advanced.add(hold);
    });
    advancing.set(hold, Promise.allSettled([turn]));
    return turn;
  }

  /** Runs a transaction that first locks some rows. */
  async #run<T>(
    idleMs: number,
    holds: SqlHolder[],
    options: object | undefined,
    body: (query: Query, tx: object, gate: Gate, rows: (Row | undefined)[]) => Promise<T>,
  ): Promise<T> {
    const [dialect, orm, stamps, gate] = [this.#dialect, asOrm(this.#database), holds.map(stampOf), new Gate()];
    if (orm) {
      // PostgreSQL cannot lock a row in a read-only transaction, so that mode begins after the check.
      // Drizzle's `deferrable` then has no effect.
      const readOnly = dialect.name === "postgres" && options && Reflect.get(options, "accessMode") === "read only";
      const given = readOnly ? { ...options, accessMode: "read write" } : options;
      const fenced = async (query: Query, tx: object) => {
        await dialect.watch(query, idleMs);
        const rows = [];
        for (const stamp of stamps) rows.push(await dialect.lock(query, idleMs, stamp));
        if (readOnly) await query("SET TRANSACTION READ ONLY");
        const result = await body(query, tx, gate, rows);
        await dialect.probe?.(query);
        return result;
      };
      return exempt(() => transact(orm, dialect, given, gate, fenced));
    }
    await using borrowed = await exempt(() => borrow(this.#database as SqlDatabase, dialect));
    try {
      const rows = await dialect.begin(borrowed, idleMs, stamps);
      const result = await body(borrowed.query, lend(borrowed.connection, gate), gate, rows);
      await dialect.commit(borrowed);
      return result;
    } catch (error) {
      // The application's own transaction is not the fence's to roll back.
      if (error instanceof NestedError && error.query === borrowed.query) borrowed.discardIfPooled();
      else await dialect.rollback(borrowed).catch(borrowed.discard);
      throw error;
    }
  }
}

function checkHolds(given: Holds): SqlHolder[] {
  const holds = [given].flat().flatMap((hold: unknown): SqlHolder[] => {
    if (hold instanceof Partition) return hold.rows;
    if (!(hold instanceof Tenure)) throw invalid("only an exclusive hold, a term or a partition can be fenced");
    if (!hold.fencing.exclusive) {
      throw invalid(`the hold of "${hold.name}" is shared; only an exclusive hold or a term can be fenced`);
    }
    return [hold];
  });
  if (holds.length < 1 || holds.length > maxHolds) throw invalid(`pass 1 to ${maxHolds} holds, not ${holds.length}`);
  return holds;
}

function stampOf(hold: SqlHolder): Stamp {
  return { id: idOf(hold), name: hold.name, origin: hold.namespace, token: hold.token };
}

/** Whether this is a test, and an earlier test has left the row. */
function inherits({ namespace }: SqlHolder, found: Row | undefined): boolean {
  return !!found && found.origin !== namespace && sandbox.test(found.origin) && sandbox.test(namespace);
}

function isRowOf(hold: SqlHolder, row: Row | undefined): boolean {
  return row?.origin === hold.namespace && row.token === hold.token;
}

function idOf({ row, name, fencing: { key } }: SqlHolder): bigint {
  const kind = row ?? (key.kind === Lost_Kind.ELECTION ? "election" : "mutex");
  return createHash("sha256").update(`${kind}\0${name}`).digest().readBigInt64BE();
}

function throwIfEnded(hold: SqlHolder): void {
  try {
    hold.check();
  } catch (cause) {
    if (!(cause instanceof LostError)) throw cause;
    throw new StaleFenceError(cause.reason, `the fencing token is stale: ${cause.message}`, { cause });
  }
}

/** Prevents a commit that the enclosing block would report as a loss. */
function throwIfLost(hold: SqlHolder): void {
  try {
    hold.check();
  } catch (cause) {
    if (!(cause instanceof LostError)) return; // after a release, the row lock still delays the successor
    const message = `the transaction was rolled back: ${cause.message}`;
    throw afterStart(new StaleFenceError(cause.reason, message, { cause }));
  }
}

/** Rejects, unless the holder is current and the database merely lacks its token. */
async function explain(hold: SqlHolder, found: Row | undefined): Promise<void> {
  const { namespace, token } = hold;
  const what = hold.row ? `${hold.row} "${hold.name}"` : describeGrant(hold.fencing.key);
  try {
    // Only the server can tell a successor's token from that of another cluster.
    await hold.verify();
  } catch (cause) {
    throwIfEnded(hold);
    if (found?.origin !== namespace || found.token < token) throw cause;
    const message = `the fencing token is stale: the database has token ${found.token} for ${what}, and the holder has ${token}`;
    throw new StaleFenceError("STALE_TOKEN", message, { cause });
  }
  if (found && !inherits(hold, found) && (found.origin !== namespace || found.token > token)) {
    const message = `the fence belongs to another namespace or cluster: ${what} is held with token ${token} of "${namespace}", but the database has token ${found.token} of "${found.origin}"; once all holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = ${idOf(hold)}`;
    throw new FenceOriginError("INVALID_ARGUMENT", message);
  }
}
