// Compiles only if a callback gets the typed transaction of each ORM.

import type { PrismaClient } from "@prisma/client";
import type { MySql2Database } from "drizzle-orm/mysql2";
import type { NodePgDatabase } from "drizzle-orm/node-postgres";
import { integer, pgTable } from "drizzle-orm/pg-core";
import { type Hold, SqlFence, type SqlOutbox } from "../../../../clients/typescript/src/index.js";

const account = pgTable("account", { balance: integer().notNull() });
declare const hold: Hold, outbox: SqlOutbox;
declare const db: NodePgDatabase<{ account: typeof account }>, mysql: MySql2Database, prisma: PrismaClient;

export const balances: { balance: number }[][] = [
  await new SqlFence(db, "postgres").transaction([hold], async (tx) => {
    await outbox.add(tx, "receipts", 1);
    return tx.query.account.findMany();
  }),
  await new SqlFence(prisma, "postgres").transaction(hold, async (tx) => {
    await outbox.add(tx, "receipts", 1);
    // @ts-expect-error: the model does not exist
    await tx.invoice.findMany();
    return tx.account.findMany();
  }),
];
await new SqlFence(mysql, "mysql").transaction(hold, (tx) => tx.rollback());
await db.transaction((tx) => new SqlFence(db, "postgres").check(tx, hold));
await new SqlFence(prisma, "postgres").transaction(hold, (tx) => new SqlFence(prisma, "postgres").check(tx, hold));
