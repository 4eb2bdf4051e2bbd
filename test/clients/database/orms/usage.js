// The transactions of Drizzle and Prisma keep their meaning, and a use without a fence fails.
// Each test has a new sandbox, and all use the same lock name in one database.

import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SqlFence, SqlOutbox, StaleFenceError } from "../../../../clients/typescript/build/database/src/index.js";
import { TestServer } from "../../../../clients/typescript/build/database/src/testing.js";

const style = process.argv[2];
const { orm } = await import(`./${style}.js`);
const [dialect] = process.env.DATABASE_URL.split(":");
const [fence, outbox] = [new SqlFence(orm.db, dialect), new SqlOutbox(dialect)];
const server = await TestServer.start();
after(() => Promise.all([server.close(), orm.close()]));

const pay = async (tx) => orm.write(tx, (await orm.read(tx)) + 10);
const fenced = (hold, callback) => fence.transaction(hold, callback, orm.options);

function scenario(name, balance, body) {
  test(name, async (t) => {
    const sandbox = await server.sandbox();
    t.after(() => sandbox.close());
    await orm.write(orm.db, 0);
    await body(await sandbox.client.lock("account/1", { ttlMs: 120_000 }), sandbox);
    assert.equal(await orm.read(orm.db), balance);
  });
}

const checked = (hold) => orm.transaction((tx) => fence.check(tx, hold).then(() => pay(tx)));

if (style === "drizzle") {
  scenario("two steps", 10, async (hold) => {
    await assert.rejects(checked(hold), /call `advance`/);
    await fence.advance(hold);
    await checked(hold);
  });
} else {
  // Promise R8.
  scenario("check needs a transaction of the fence", 10, async (hold) => {
    await fence.advance(hold);
    await assert.rejects(checked(hold), /`fence.transaction`/);
    await fenced(hold, (tx) => fence.check(tx, hold).then(() => pay(tx)));
  });
}

scenario("several holds, and deleted rows", 10, async (hold, sandbox) => {
  const other = await sandbox.client.lock("account/2", { ttlMs: 120_000 });
  await fenced([hold, other], pay);
  await orm.execute(orm.db, "DELETE FROM conclave_fence");
  const lose = () => Promise.all([once(other.signal, "abort"), sandbox.breakLock(other.name)]);
  await assert.rejects(
    fenced([hold, other], (tx) => pay(tx).then(lose)),
    StaleFenceError,
  );
});

scenario("rejected uses", 0, async (hold) => {
  await assert.rejects(outbox.add(orm.db, "receipts", 1), /not a transaction/);
  await assert.rejects(fence.check(orm.db, hold), /not a transaction/);
  await assert.rejects(fenced([], pay), /1 to 64/);
  await assert.rejects(
    fenced(hold, (tx) => new SqlFence(tx, dialect)),
    /pass the database/,
  );
  await assert.rejects(
    fenced(hold, (tx) => pay(tx).then(() => orm.execute(tx, "ROLLBACK"))),
    /inside its/,
  );
  const [late] = await fenced(hold, (tx) => [tx]);
  await assert.rejects(pay(late), /has ended|closed/);
});

/** Returns a copy of an object without a property. */
const without = (object, name) => new Proxy(object, { get: (target, key) => (key === name ? undefined : target[key]) });

scenario("a version without a private property", 0, async (hold) => {
  for (const name of style === "prisma" ? ["_requestHandler", "_engineConfig"] : ["session"]) {
    await assert.rejects(new SqlFence(without(orm.db, name), dialect).transaction(hold, pay), /not support this version/);
  }
});

scenario("warnings", 0, async (_, sandbox) => {
  const warnings = new EventEmitter();
  const seen = on(warnings, "warn");
  const client = sandbox.connect({ logger: { debug() {}, warn: (message) => warnings.emit("warn", message) } });
  const hold = await client.lock("warned", { ttlMs: 120_000 });
  await fenced(hold, (tx) => fence.check(tx, hold));
  if (style === "drizzle") await orm.transaction((tx) => fence.check(tx, hold));
  await assert.rejects(new SqlFence({ query: () => Promise.reject(new Error("down")) }, dialect).transaction(hold, pay));
  assert.match((await seen.next()).value[0], /not tested with this driver/);
});

if (style === "prisma") {
  const { Prisma } = await import("@prisma/client");
  const { connect } = await import("./prisma.js");

  /** Lets a nested write wait for a row lock, until `meanwhile` has ended its transaction. */
  async function interrupt(hold, db, meanwhile) {
    await fence.advance(hold);
    let outcome;
    await orm.transaction(async (tx) => {
      await orm.write(tx, 0);
      let writing;
      const started = new Promise((resolve) => (writing = resolve));
      outcome = Promise.allSettled([new SqlFence(db, dialect).transaction(hold, (tx) => writing() ?? orm.deposit(tx))]);
      await started;
      await meanwhile();
    });
    const [{ reason }] = await outcome;
    assert.equal(await orm.db.entry.count(), 0);
    return reason;
  }

  // Promise R8.
  scenario("the client's timeout during a nested write", 0, async (hold) => {
    const db = connect({ transactionOptions: { timeout: 1000, maxWait: 60_000 } });
    after(() => db.$disconnect());
    const error = await interrupt(hold, db, () => setTimeout(1000)); // it follows the fence's timer
    assert.ok(error instanceof Prisma.PrismaClientKnownRequestError);
    assert.equal(error.code, "P2028");
    assert.match(error.message, /timeout of 1000 ms/);
  });

  scenario("a disconnect during a nested write", 0, async (hold) => {
    const db = connect({ transactionOptions: orm.options });
    const waiting = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
    await interrupt(hold, db, async () => {
      while ((await orm.execute(orm.db, waiting)) === 0);
      db.$disconnect();
    });
  });

  scenario("a timeout frees the rows, and the callback is awaited", 10, async (hold) => {
    const other = connect();
    after(() => other.$disconnect());
    let hasEnded = false;
    const slow = async (tx) => {
      await orm.write(tx, 1);
      await orm.write(other, 10); // waits for the rollback
      await assert.rejects(orm.write(tx, 2), /has ended|closed/);
      await assert.rejects(orm.write(orm.db, 3), /`prisma` is not fenced/);
      hasEnded = true;
    };
    await assert.rejects(fence.transaction(hold, slow, { timeout: 2000 }), { code: "P2028" });
    assert.ok(hasEnded);
  });

  // Promise R8.
  scenario("prisma instead of tx", 10, async (hold) => {
    const db = orm.db;
    for (const bypass of [
      () => db.account.findUnique({ where: { id: 1 } }),
      () => orm.write(db, 1),
      () => orm.write(db.$extends({}), 1),
      () => orm.execute(db, "UPDATE account SET balance = 1"),
      () => orm.transaction(pay),
      () => db.$transaction([1, 2].map((balance) => db.account.updateMany({ data: { balance } }))),
    ]) {
      await assert.rejects(fenced(hold, bypass), /`prisma` is not fenced/);
    }
    await fenced(hold, pay);
  });

  scenario("an extended client", 10, (hold) => {
    const extended = orm.db.$extends({ query: { $allOperations: async ({ args, query }) => query(await args) } });
    return new SqlFence(extended, dialect).transaction(hold, pay, orm.options);
  });
}

if (style === "drizzle") {
  const { account, another, connect } = await import("./drizzle.js");
  scenario("a late prepared statement, and a single connection", 0, async (hold) => {
    const late = await fenced(hold, (tx) => tx.update(account).set({ balance: 1 }).prepare());
    await assert.rejects(async () => late.execute(), /has ended/);
    const single = await connect();
    await assert.rejects(new SqlFence(single, dialect).transaction(hold, pay), /needs a pool/);
    single.$client.release();
  });

  scenario("a statement that was prepared on db", 0, async (hold) => {
    const db = another();
    const early = db.update(account).set({ balance: 1 }).prepare();
    await assert.rejects(
      new SqlFence(db, dialect).transaction(hold, () => early.execute()),
      (error) => /is not fenced/.test((error.cause ?? error).message),
    );
  });

  scenario("$client instead of tx", 0, (hold) =>
    assert.rejects(
      fenced(hold, () => orm.db.$client.query("UPDATE account SET balance = 1")),
      /is not fenced/,
    ),
  );

  scenario("read only", 10, async (hold) => {
    const options = { accessMode: "read only", isolationLevel: "repeatable read" };
    assert.equal(await fence.transaction(hold, orm.read, options), 0);
    await assert.rejects(fence.transaction(hold, pay, options), (error) => /read.only/i.test((error.cause ?? error).message));
    await fenced(hold, pay);
  });
}

if (style === "postgresjs") {
  const { drizzle } = await import("drizzle-orm/postgres-js");
  const { default: postgres } = await import("postgres");
  const sql = postgres(process.env.DATABASE_URL);
  after(() => sql.end());

  // Promise R8.
  scenario("sql instead of tx", 30, async (hold) => {
    const db = drizzle(sql);
    const fenced = (callback) => new SqlFence(db, dialect).transaction(hold, callback);
    const add = (sql) => sql`UPDATE account SET balance = balance + ${10}`;
    const early = db.update((await import("./drizzle.js")).account).set({ balance: 1 }).prepare("early");
    for (const bypass of [
      () => add(sql),
      () => db.$client.unsafe("UPDATE account SET balance = 1").execute(),
      () => sql.begin(add),
      () => sql.reserve(),
      () => early.execute(),
    ]) {
      await assert.rejects(fenced(bypass), (error) => /is not fenced/.test((error.cause ?? error).message));
    }
    const events = new EventEmitter();
    const beside = once(events, "begun").then(() => add(sql));
    await fenced(async () => {
      events.emit("begun");
      await beside;
      await add(orm.db.$client); // another instance
      await fenced(pay);
    });
  });
}

// postgres.js has only one connection here.
if (style !== "postgresjs") {
  scenario("other tasks, later work and nested fences can use the database", 20, async (hold) => {
    const events = new EventEmitter();
    const beside = once(events, "begun").then(() => orm.read(orm.db));
    let later;
    await fenced(hold, async () => {
      later = once(events, "ended").then(() => pay(orm.db));
      events.emit("begun");
      await beside;
      await fenced(hold, pay);
      await assert.rejects(pay(orm.db), /is not fenced/);
    });
    events.emit("ended");
    await later;
  });
}

if (style !== "prisma") {
  scenario("savepoints, and db instead of tx", 10, (hold) =>
    fenced(hold, async (tx) => {
      await assert.rejects(pay(orm.db), /`db` is not fenced/);
      await assert.rejects(orm.transaction(pay), /`db` is not fenced/);
      await assert.rejects(
        tx.transaction((inner) => pay(inner).then(() => inner.rollback())),
        /Rollback/,
      );
      await tx.transaction(pay);
      await Promise.all([1, 2, 3].map((n) => outbox.add(tx, "receipts", n)));
    }),
  );
}

if (style === "drizzle" && dialect === "mysql") {
  const { drizzle } = await import("drizzle-orm/mysql2");
  const { createPool } = await import("mysql2/promise");
  // With one connection, a test sees the settings that the fence leaves behind.
  const pool = createPool({ uri: process.env.DATABASE_URL, connectionLimit: 1 });
  after(() => pool.end());
  const session = async () => (await pool.query("SELECT CONNECTION_ID() AS id, @@autocommit AS auto, @@wait_timeout"))[0][0];

  // Promise R8.
  scenario("a write after a deadlock", 0, async (hold) => {
    await pool.query("CREATE TABLE contended (id int PRIMARY KEY)");
    const insert = (...ids) => `INSERT INTO contended VALUES (${ids.join("), (")})`;
    await pool.query("BEGIN");
    await pool.query(insert(...Array(100).keys())); // the smaller transaction is the victim
    const deadlock = async (tx) => {
      await tx.execute(insert(-1));
      await Promise.all([pool.query(insert(-1)), tx.execute(insert(0)), orm.write(tx, 1)]);
    };
    await assert.rejects(fenced(hold, deadlock), (error) => (error.cause ?? error).code === "ER_LOCK_DEADLOCK");
    await pool.query("ROLLBACK");
  });

  scenario("a write after a ROLLBACK", 0, (hold) =>
    assert.rejects(
      fenced(hold, (tx) => tx.execute("ROLLBACK").then(() => pay(tx))),
      /inside its/,
    ),
  );

  scenario("writes that outlive a failed callback", 0, async (hold) => {
    let writing;
    const fail = (tx) => {
      const write = () => orm.write(tx, 1).then(write);
      writing = assert.rejects(write, /has ended/);
      tx.rollback();
    };
    await assert.rejects(fenced(hold, fail), /Rollback/);
    await writing;
  });

  scenario("the connection gets its settings back", 20, async (hold) => {
    const fence = new SqlFence(drizzle(pool), dialect);
    for (const autocommit of [0, 1]) {
      await pool.query(`SET autocommit = ${autocommit}`);
      const before = await session();
      for (const end of [() => {}, (tx) => tx.rollback(), (tx) => tx.execute("ROLLBACK")]) {
        await Promise.allSettled([fence.transaction(hold, (tx) => pay(tx).then(() => end(tx)))]);
        assert.deepEqual(await session(), before);
      }
    }
  });

  scenario("a connection that cannot be restored is closed, and its commit is reported", 10, async (hold) => {
    const fence = new SqlFence(drizzle(pool), dialect);
    const spoil = (tx) => pay(tx).then(() => tx.execute("SET @conclave_autocommit = 2"));
    assert.equal(await fence.transaction(hold, (tx) => spoil(tx).then(() => "paid")), "paid");
    assert.equal((await session()).auto, 1);
    await assert.rejects(
      fence.transaction(hold, (tx) => spoil(tx).then(() => tx.rollback())),
      /Rollback/,
    );
    assert.equal((await session()).auto, 1);
  });
}

scenario("the limits are those of the server", 0, (hold, sandbox) =>
  fenced(hold, async (tx) => {
    const [queue, day] = [sandbox.client.queue("receipts"), 86_400_000];
    for (const [name, valid, invalid] of [
      ...["group", "lane", "dedupId"].map((name) => [name, "é".repeat(128), "é".repeat(129)]),
      ...["delayMs", "retainMs", "jobTimeoutMs"].map((name) => [name, 366 * day, 366 * day + 1]),
      ["group", "a b", "a\nb"],
      ["jobTimeoutMs", 100, 99],
      ["priority", -1000, 1001],
      ["maxAttempts", 2 ** 20, 2 ** 20 + 1],
      ["backoff", { initialMs: day }, { initialMs: day + 1 }],
      ["backoff", { maxMs: day }, { maxMs: day + 1 }],
      ["headers", { k: "v".repeat(4095) }, { k: "v".repeat(4096) }],
      ["headers", { k: "\n\t" }, { k: "\r" }],
      ["headers", { ...Array(64).fill("") }, { ...Array(65).fill("") }],
    ]) {
      await queue.enqueue(1, { [name]: valid });
      await outbox.add(tx, "receipts", 1, { [name]: valid });
      await assert.rejects(queue.enqueue(1, { [name]: invalid }));
      await assert.rejects(outbox.add(tx, "receipts", 1, { [name]: invalid }), new RegExp(name));
    }
  }),
);
