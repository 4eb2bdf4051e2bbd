// Drizzle on postgres.js.

import { drizzle } from "drizzle-orm/postgres-js";
import postgres from "postgres";
import { orm as onPg } from "./drizzle.js";

// With one connection, a late statement would reach the next transaction.
const db = drizzle(postgres(process.env.DATABASE_URL, { max: 1, prepare: false, onnotice() {} }));

export const orm = { ...onPg, db, transaction: async (callback) => db.transaction(callback), close: () => db.$client.end() };
