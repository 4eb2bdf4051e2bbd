const url = process.env.DATABASE_URL;
const isPostgres = url.startsWith("postgres");
const { drizzle } = await import(isPostgres ? "drizzle-orm/node-postgres" : "drizzle-orm/mysql2");
const core = await import(isPostgres ? "drizzle-orm/pg-core" : "drizzle-orm/mysql-core");
const [table, integer] = isPostgres ? [core.pgTable, core.integer] : [core.mysqlTable, core.int];

export const account = table("account", { id: integer().primaryKey(), balance: integer().notNull() });
export const db = drizzle(url);
db.$client.on("error", console.error);

/** Returns a database with the same pool, which no fence has seen. */
export const another = () => drizzle(db.$client);
export const connect = async () => drizzle(await (isPostgres ? db.$client.connect() : db.$client.promise().getConnection()));

export const orm = {
  db,
  transaction: async (callback) => db.transaction(callback),
  execute: (tx, text) => tx.execute(text),
  read: async (tx) => (await tx.select().from(account))[0].balance,
  write: async (tx, balance) => tx.update(account).set({ balance }),
  deposit: (tx) => orm.write(tx, 10),
  nest: (tx, callback) => tx.transaction(callback),
  close: () => db.$client.end(),
};
