// Books payments with Drizzle or Prisma. ../orms_test.go has the protocol.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createInterface } from "node:readline";
import * as conclave from "../../../../clients/typescript/build/database/src/index.js";

const [style, mode] = process.argv[2].split(" ");
const { orm } = await import(`./${style}.js`);
const [dialect] = process.env.DATABASE_URL.split(":");
const client = new conclave.Conclave();
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const receive = async () => JSON.parse((await lines.next()).value);
const respond = (response) => console.log(JSON.stringify(response));

async function book(hold, tx) {
  await new conclave.SqlOutbox(dialect).add(tx, "receipts", 1);
  const balance = await orm.read(tx);
  respond({ value: "read" });
  if ((await receive()).op === "await loss" && !hold.signal.aborted) await once(hold.signal, "abort");
  await orm.write(tx, balance + 10);
}

/** ../end_test.go describes this. */
async function race(fence, hold, kind) {
  const within = (tx, callback) => (mode === "savepoint" ? orm.nest(tx, callback) : callback(tx));
  const writeTwice = async (tx) => {
    for (const _ of [1, 2]) await orm.deposit(tx).catch(() => {});
  };
  let [work, isRunning] = [undefined, true];
  const fail = async (tx) => {
    work = within(tx, writeTwice).catch(() => {});
    respond({});
    await receive();
    isRunning = false;
    respond({});
    throw new Error("rolled back");
  };
  const wait = async (tx) => {
    respond({});
    await receive();
    await writeTwice(tx);
    isRunning = false;
  };
  try {
    await fence.transaction(hold, kind === "fail" ? fail : (tx) => within(tx, wait), orm.options);
  } finally {
    assert.ok(!isRunning, "the call has ended before its callback");
    await work;
  }
}

for (;;) {
  const { op, name, ttl, idle, kind } = await receive();
  const fence = new conclave.SqlFence(orm.db, dialect, { idleTimeoutMs: idle });
  try {
    await client.withLock(name, { ttlMs: ttl }, (hold) =>
      op === "race" ? race(fence, hold, kind) : fence.transaction(hold, (tx) => book(hold, tx), orm.options),
    );
    respond({});
  } catch (error) {
    if (error instanceof assert.AssertionError) throw error;
    const kind = error instanceof conclave.StaleFenceError ? "stale" : "";
    respond(error instanceof conclave.LostAfterBlockError ? {} : { error: `${error} ${error.cause}`, kind });
  }
}
