import { messageOf } from "../errors.js";
import { invalid } from "../util/arguments.js";
import {
  advanceRounds,
  type Dialect,
  ended,
  firstValue,
  hasCode,
  hex,
  NestedError,
  noTransaction,
  parseRow,
  type Query,
} from "./dialect.js";

/** Returns the first value of each statement. */
function valuesOf(results: unknown): (string | undefined)[] {
  return ([results].flat() as { rows?: unknown }[]).map((result) => {
    if (!Array.isArray(result?.rows)) throw invalid('the dialect "postgres" needs a connection with the results of pg');
    return firstValue(result.rows);
  });
}

async function value(query: Query, text: string): Promise<string | undefined> {
  return valuesOf(await query(text))[0];
}

function literal(text: string): string {
  return `convert_from(decode('${hex(text.replaceAll("\0", "\ufffd"))}', 'hex'), 'UTF8')`; // text cannot contain NUL
}

function settings(idleMs: number): string {
  return `set_config('idle_in_transaction_session_timeout', '${Math.ceil(idleMs)}', true) AS idle,
    set_config('conclave.fenced', 'true', true) AS fenced`;
}

/** The select list is evaluated before the row is locked, and costs less than a join. */
const locking = "SELECT token || ' ' || origin AS fence, pg_advisory_xact_lock_shared(id)::text AS locked";

/** The setting is local, so the cast fails in any other transaction. */
function probe(query: Query, then = ""): Promise<unknown> {
  return query(`SELECT current_setting('conclave.fenced')::boolean${then}`).catch((error) => {
    const failedCast = hasCode(error, "22P02") && messageOf(error).includes("boolean");
    throw failedCast || hasCode(error, "25P02") ? ended(error) : error;
  });
}

/**
 * Advancing and checking take two locks. The advisory lock is fair, whereas new FOR SHARE readers overtake a waiting
 * update. The row lock detects an update after the statement's snapshot.
 */
export const postgres: Dialect = {
  name: "postgres",
  value,
  literal,
  identify: (query) => value(query, "SELECT pg_backend_pid()::text"),

  async begin({ query }, idleMs, stamps) {
    // The two times are equal only in the message that began the transaction.
    const isNew = "transaction_timestamp() = statement_timestamp()";
    const locks = stamps.map(({ id }) => `; ${locking} FROM conclave_fence WHERE id = ${id} AND ${isNew} FOR SHARE`);
    const results = await query(`BEGIN; SELECT ${settings(idleMs)} WHERE ${isNew}${locks.join("")}`).catch((error) => {
      throw hasCode(error, "25P02") ? new NestedError(query) : error; // an aborted transaction is open too
    });
    const [, idle, ...rows] = valuesOf(results);
    if (idle === undefined) throw new NestedError(query);
    return rows.map(parseRow);
  },

  commit: ({ query }) => probe(query, "; COMMIT"),
  rollback: ({ query }) => query("ROLLBACK"),

  async advance(query, idleMs, { id, name, origin, token }) {
    const insert = `INSERT INTO conclave_fence (id, name, origin, token)
      SELECT ${id}, ${literal(name)}, ${literal(origin)}, ${token}`;
    const raise = `ON CONFLICT (id) DO UPDATE SET token = excluded.token
      WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token`;
    if (await value(query, `${insert} WHERE pg_try_advisory_xact_lock(${id}) ${raise} RETURNING origin`)) return;
    // sdk/sqlfence/postgres.go explains this block.
    await query(`DO $$ DECLARE
      half int := ceil(extract(epoch FROM current_setting('statement_timeout')::interval) * 500);
      acting text;
    BEGIN
      FOR attempt IN 1..${advanceRounds} LOOP
        PERFORM FROM conclave_fence WHERE id = ${id} AND (origin <> ${literal(origin)} OR token >= ${token});
        IF FOUND THEN RETURN; END IF;
        FOREACH acting IN ARRAY ARRAY['none', current_setting('role')] LOOP
          EXIT WHEN attempt = 1;
          PERFORM set_config('role', acting, true);
          BEGIN
            PERFORM pg_terminate_backend(pid) FROM pg_locks
            WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()
            AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = ${id}
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
          EXCEPTION WHEN insufficient_privilege THEN RAISE WARNING USING MESSAGE = SQLERRM;
          END;
        END LOOP;
        BEGIN
          PERFORM set_config('lock_timeout', least(${Math.ceil(idleMs)}, nullif(half, 0))::text, true);
          ${insert} FROM pg_advisory_xact_lock(${id}) ${raise};
          RETURN;
        EXCEPTION WHEN lock_not_available THEN NULL;
        END;
      END LOOP;
      RAISE lock_not_available USING MESSAGE =
        'cannot end the transaction that blocks the fence; use one role, or grant pg_signal_backend';
    END $$`);
  },

  lock: async (query, idleMs, { id }) =>
    parseRow(await value(query, `${locking}, ${settings(idleMs)} FROM conclave_fence WHERE id = ${id} FOR SHARE`)),

  watch: (query, idleMs) => query(`SELECT ${settings(idleMs)}`),
  probe,

  requireTransaction: (query) =>
    query("LOCK TABLE conclave_fence IN ROW SHARE MODE").catch((error) => {
      throw hasCode(error, "25P01") ? noTransaction(error) : error;
    }),

  async addJob(query, columns) {
    // The insert itself checks the setting, because a ROLLBACK may be queued between the two statements.
    await query("SELECT set_config('conclave.outbox', 'true', true)");
    const insert = `INSERT INTO conclave_outbox (queue, body, options)
      SELECT convert_from(decode($1, 'hex'), 'UTF8'), decode($2, 'hex'), convert_from(decode($3, 'hex'), 'UTF8')
      WHERE coalesce(current_setting('conclave.outbox', true), '')::boolean`;
    await query(insert, columns).catch((error) => {
      throw hasCode(error, "22P02") ? noTransaction(error) : error;
    });
  },
};
