import { randomBytes } from "node:crypto";
import {
  advanceRounds,
  type Dialect,
  ended,
  firstValue,
  follows,
  hasCode,
  hex,
  type Link,
  maxHolds,
  NestedError,
  noTransaction,
  parseRow,
  peek,
  type Query,
  type Stamp,
} from "./dialect.js";

/** The server's error numbers. */
const codes = { unknownThread: 1094, lockWaitTimeout: 1205, noSavepoint: 1305, inTransaction: 1568 };

async function value(query: Query, text: string): Promise<string | undefined> {
  return firstValue(await query(text));
}

/** Hexadecimal is safe in every SQL mode and character set. */
function literal(text: string): string {
  return `_utf8mb4 X'${hex(text)}'`;
}

function markOf(id: bigint, token: bigint, connection: string): string {
  return `SHA2(CONCAT_WS(' ', 'conclave', HEX(DATABASE()), ${id}, ${token}, ${connection}), 256)`;
}

/** Lets a successor find the connection without a privilege. sdk/sqlfence/mysql_advance.go explains the marks. */
function mark({ id, token }: Stamp): string {
  const added = markOf(id, token, "CONNECTION_ID()");
  const marks = "CONVERT(COALESCE(@conclave_marks, '') USING ascii)";
  const kept = (2 * maxHolds - 1) * 64;
  return `SET @conclave_marked = GET_LOCK(${added}, 0) + IF(LENGTH(${marks}) > ${kept}, RELEASE_LOCK(RIGHT(${marks}, 64)), 0),
    @conclave_marks = CONCAT(${added}, LEFT(${marks}, ${kept}))`;
}

async function evict(query: Query, id: bigint, token: bigint): Promise<void> {
  for (let last = 0n; ; ) {
    const next = `SELECT CAST(MIN(id) AS CHAR) AS marked FROM information_schema.processlist
      WHERE id > ${last} AND id <> CONNECTION_ID() AND IS_USED_LOCK(${markOf(id, token, "id")}) = id`;
    last = BigInt((await value(query, next)) ?? 0);
    if (!last) return;
    await query(`KILL ${last}`).catch((error) => {
      if (!hasCode(error, codes.unknownThread)) throw error;
    });
  }
}

async function upsert(query: Query, stamp: Stamp): Promise<unknown> {
  const { id, name, origin, token } = stamp;
  for (let round = 1; ; round++) {
    try {
      return await query(`INSERT INTO conclave_fence (id, name, origin, token)
        VALUES (${id}, ${literal(name)}, ${literal(origin)}, ${token})
        ON DUPLICATE KEY UPDATE token = IF(origin = ${literal(origin)}, GREATEST(token, ${token}), token)`);
    } catch (error) {
      if (!hasCode(error, codes.lockWaitTimeout) || round === advanceRounds) throw error;
    }
    const found = await peek(mysql, query, id);
    if (!follows(stamp, found)) return;
    await evict(query, id, found?.token ?? 0n);
  }
}

function locking({ id }: Stamp): string {
  return `SELECT CONCAT(token, ' ', origin) AS fence FROM conclave_fence WHERE id = ${id} LOCK IN SHARE MODE`;
}

/** Whether each pool or connection leads to MariaDB, whose compound statements save round trips. */
const isMariaDB = new WeakMap<object, boolean>();

async function run({ database, query }: Link, ...statements: string[]): Promise<void> {
  if (isMariaDB.get(database)) await query(`BEGIN NOT ATOMIC ${statements.join("; ")}; END`);
  else for (const statement of statements) await query(statement);
}

function timeoutOf({ database }: Link): string {
  return isMariaDB.get(database) ? "idle_transaction_timeout" : "wait_timeout";
}

function restore(link: Link): string {
  return `SET ${timeoutOf(link)} = CAST(COALESCE(@conclave_idle, @@${timeoutOf(link)}) AS SIGNED),
    autocommit = CAST(COALESCE(@conclave_autocommit, @@autocommit + 0) AS SIGNED),
    @conclave_idle = NULL, @conclave_autocommit = NULL`;
}

function explainEnd(error: unknown): never {
  throw hasCode(error, codes.noSavepoint) ? ended(error) : error;
}

function explainAutocommit(error: unknown): never {
  throw hasCode(error, codes.noSavepoint) ? noTransaction(error) : error;
}

/**
 * A deadlock or a DDL statement ends a transaction implicitly. The savepoint reveals that, and without autocommit
 * the statements after it can still be rolled back.
 */
export const mysql: Dialect = {
  name: "mysql",
  value,
  literal,
  identify: (query) => value(query, "SELECT CAST(CONNECTION_ID() AS CHAR) AS `connection id`"),

  async begin(link, idleMs, stamps) {
    const { database, query } = link;
    if (!isMariaDB.has(database)) {
      isMariaDB.set(database, /MariaDB/.test((await value(query, "SELECT VERSION() AS `server version`")) ?? ""));
    }
    await run(
      link,
      isMariaDB.get(database)
        ? `IF @@in_transaction THEN SIGNAL SQLSTATE '25001' SET MYSQL_ERRNO = ${codes.inTransaction}; END IF`
        : "SET TRANSACTION READ WRITE", // fails in a transaction
      `SET @conclave_idle = @@${timeoutOf(link)}, @conclave_autocommit = @@autocommit,
        ${timeoutOf(link)} = ${Math.ceil(idleMs / 1000)}, autocommit = 0`,
      "START TRANSACTION",
      "SAVEPOINT conclave_fence",
      ...stamps.map(mark),
    ).catch((error) => {
      throw hasCode(error, codes.inTransaction) ? new NestedError(query) : error;
    });
    const rows = [];
    for (const stamp of stamps) rows.push(parseRow(await value(query, locking(stamp))));
    return rows;
  },

  async commit(link) {
    const commit = ["RELEASE SAVEPOINT conclave_fence", "COMMIT"];
    if (isMariaDB.get(link.database)) return run(link, ...commit, restore(link)).catch(explainEnd);
    await run(link, ...commit).catch(explainEnd);
    await run(link, restore(link)).catch(link.discard); // an error would invite a retry of the committed transaction
  },

  rollback: (link) => run(link, "ROLLBACK", restore(link)),

  async advance(query, idleMs, stamp) {
    const found = await peek(mysql, query, stamp.id);
    if (!follows(stamp, found)) return;
    // Until this transaction commits, a successor looks for the marks of the earlier token.
    await query(`${mark({ ...stamp, token: found?.token ?? 0n })},
      @conclave_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = ${Math.ceil(idleMs / 1000)}`);
    await upsert(query, stamp).finally(() => query("SET innodb_lock_wait_timeout = @conclave_wait"));
  },

  async lock(query, _, stamp) {
    await query(mark(stamp));
    return parseRow(await value(query, locking(stamp)));
  },

  async watch(query) {
    await query("SET @conclave_autocommit = @@autocommit, autocommit = 0");
    await query("SAVEPOINT conclave_fence");
  },

  async requireTransaction(query) {
    const name = `conclave_${randomBytes(8).toString("hex")}`; // concurrent calls must not share it
    // Both are queued at once, because releasing a savepoint also releases later ones.
    await Promise.all([query(`SAVEPOINT ${name}`), query(`RELEASE SAVEPOINT ${name}`)]).catch(explainAutocommit);
  },

  async addJob(query, columns) {
    await mysql.requireTransaction(query);
    // MariaDB can check again in the insert itself, in case a ROLLBACK was queued meanwhile.
    const insert = `/*M! BEGIN NOT ATOMIC SAVEPOINT conclave_probe; RELEASE SAVEPOINT conclave_probe; */
      INSERT INTO conclave_outbox (queue, body, options)
      VALUES (CONVERT(UNHEX(?) USING utf8mb4), UNHEX(?), CONVERT(UNHEX(?) USING utf8mb4)) /*M! ; END */`;
    await query(insert, columns).catch(explainAutocommit);
  },
};
