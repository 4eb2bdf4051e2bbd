// Books payments with Drizzle or Prisma. ../orms_test.go has the protocol.

import { once } from "node:events";
import { createInterface } from "node:readline";
import * as conclave from "../../../../clients/typescript/build/database/src/index.js";

const { orm } = await import(`./${process.argv[2]}.js`);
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

for (;;) {
  const { name, ttl, idle } = await receive();
  const fence = new conclave.SqlFence(orm.db, dialect, { idleTimeoutMs: idle });
  try {
    await client.withLock(name, { ttlMs: ttl }, (hold) => fence.transaction(hold, (tx) => book(hold, tx), orm.options));
    respond({});
  } catch (error) {
    const kind = error instanceof conclave.StaleFenceError ? "stale" : "";
    respond(error instanceof conclave.LostAfterBlockError ? {} : { error: `${error} ${error.cause}`, kind });
  }
}
